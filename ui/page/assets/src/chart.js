// Interactive time series. The server has drawn each chart as SVG and put its
// figures beside it; uPlot takes the SVG's place, with a cursor and a selection
// that becomes the page's period.
import uPlot from "uplot";
import { offerPicture } from "./picture.js";

const number = new Intl.NumberFormat("en");

// Colours come from the style sheet: an element of the class is asked for its
// colour, since a canvas knows nothing of custom properties.
function colour(host, name) {
  const probe = document.createElement("i");
  probe.className = `paint-${name}`;
  probe.hidden = true;
  host.append(probe);
  const value = getComputedStyle(probe).color;
  probe.remove();
  return value;
}

function compact(value) {
  if (value >= 1e9) return `${+(value / 1e9).toFixed(1)}B`;
  if (value >= 1e6) return `${+(value / 1e6).toFixed(1)}M`;
  if (value >= 1e4) return `${+(value / 1e3).toFixed(1)}k`;
  return number.format(value);
}

// tip is a box that follows the cursor. Positions are set through the CSSOM, which
// the content security policy allows, unlike style attributes.
function tip(host, data) {
  let box;
  const line = (kind, label, value) => {
    const row = document.createElement("div");
    let mark = host.closest("section").querySelector(`.line-key:has(.${kind})`)?.cloneNode(true);
    if (!mark) {
      mark = document.createElement("i");
      mark.className = `mark mark-${kind}`;
    }
    const name = document.createElement("span");
    name.textContent = label;
    const figure = document.createElement("b");
    figure.textContent = value;
    row.append(mark, name, figure);
    return row;
  };
  return {
    hooks: {
      init: (plot) => {
        box = document.createElement("div");
        box.className = "chart-tip";
        box.hidden = true;
        plot.over.append(box);
      },
      setCursor: (plot) => {
        const { left, idx } = plot.cursor;
        if (idx == null || left < 0) {
          box.hidden = true;
          return;
        }
        const title = document.createElement("div");
        title.className = "chart-tip-title";
        title.textContent = data.labels[idx] + (data.partial && idx === data.labels.length - 1 ? " (so far)" : "");
        const rows = [title];
        const share = (n) => (data.all[idx] ? ` (${Math.round((1000 * n) / data.all[idx]) / 10}%)` : "");
        for (const l of data.lines?.toSorted((a, b) => b.counts[idx] - a.counts[idx]) ?? []) {
          rows.push(line(`line-${l.slot}`, l.label, number.format(l.counts[idx]) + share(l.counts[idx])));
        }
        if (data.now?.[idx] != null) rows.push(line("now", data.measure, number.format(data.now[idx])));
        if (data.before?.[idx] != null) rows.push(line("before", data.beforeLabels[idx], number.format(data.before[idx])));
        const version = data.releases?.find((r) => r.bucket === idx)?.version;
        if (version) {
          const first = document.createElement("div");
          first.textContent = `First download of ${version}`;
          rows.push(first);
        }
        for (const note of data.notes ?? []) if (note.bucket === idx) rows.push(line("note", note.text, ""));
        box.replaceChildren(...rows);
        box.hidden = false;
        // On the side of the cursor where there is room.
        const right = left > plot.over.clientWidth / 2;
        box.style.left = right ? "" : `${left + 12}px`;
        box.style.right = right ? `${plot.over.clientWidth - left + 12}px` : "";
      },
    },
  };
}

// open shows the period from one bucket to another. The server knows how to write
// it: the address has a place for either end.
function open(host, data, from, to) {
  const address = new URL(host.dataset.zoom, location);
  address.searchParams.set("from", data.starts[from]);
  address.searchParams.set("to", data.ends[to]);
  const link = document.createElement("a"); // update.js follows links in place
  link.href = address;
  host.append(link);
  link.click();
}

// select turns a dragged range into the page's period.
function select(host, data) {
  return (plot) => {
    const { left, width } = plot.select;
    if (width < 8) return;
    const from = plot.posToIdx(left);
    const to = plot.posToIdx(left + width);
    plot.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false);
    open(host, data, from, to);
  };
}

// bucket opens the day, week or month that is clicked. An hour has no page.
function bucket(host, data) {
  return {
    hooks: {
      ready: (plot) => {
        if (data.starts[0].includes("T")) return;
        plot.over.classList.add("opens");
        let pressed = 0;
        plot.over.addEventListener("pointerdown", (event) => (pressed = event.clientX));
        plot.over.addEventListener("click", (event) => {
          const idx = plot.cursor.idx;
          if (idx != null && Math.abs(event.clientX - pressed) < 8) open(host, data, idx, idx);
        });
      },
    },
  };
}

// releases draws a line with its name at the first download of each version.
function releases(data, paint, family) {
  return {
    hooks: {
      draw: ({ ctx, bbox, valToPos }) => {
        const scale = devicePixelRatio;
        ctx.save();
        ctx.font = `${11 * scale}px ${family}`;
        ctx.fillStyle = ctx.strokeStyle = paint("axis");
        ctx.lineWidth = scale;
        ctx.setLineDash([2 * scale, 3 * scale]);
        for (const { version, bucket } of data.releases ?? []) {
          const x = Math.round(valToPos(bucket, "x", true));
          const left = x + ctx.measureText(version).width + 6 * scale > bbox.left + bbox.width;
          ctx.beginPath();
          ctx.moveTo(x, bbox.top);
          ctx.lineTo(x, bbox.top + bbox.height);
          ctx.stroke();
          ctx.textAlign = left ? "right" : "left";
          ctx.fillText(version, x + (left ? -4 : 4) * scale, bbox.top + 10 * scale);
        }
        ctx.restore();
      },
    },
  };
}

// lines returns the series of a divided chart with their values: counts, or shares as in its levels.
function lines(svg, data) {
  return data.lines.map((l) => {
    const path = svg.querySelector(`.line-${l.slot}`);
    const dash = getComputedStyle(path).strokeDasharray;
    return {
      values: l.counts.map((n, i) => (!data.shares ? n : data.all[i] ? (10_000 * n) / data.all[i] : null)),
      stroke: () => getComputedStyle(path).stroke,
      dash: dash === "none" ? undefined : dash.split(",").map(parseFloat),
    };
  });
}

// notes draws a dot below each bucket with a note.
function notes(data, paint) {
  return {
    hooks: {
      draw: ({ ctx, bbox, valToPos }) => {
        ctx.save();
        ctx.fillStyle = paint("note");
        ctx.strokeStyle = paint("surface");
        ctx.lineWidth = 1.5 * devicePixelRatio;
        for (const { bucket } of data.notes ?? []) {
          ctx.beginPath();
          ctx.arc(valToPos(bucket, "x", true), bbox.top + bbox.height, 5 * devicePixelRatio, 0, 2 * Math.PI);
          ctx.fill();
          ctx.stroke();
        }
        ctx.restore();
      },
    },
  };
}

function draw(host) {
  const data = JSON.parse(host.dataset.chart);
  const svg = host.querySelector("svg");
  const height = host.clientHeight || 240;
  const count = data.labels.length;
  const xs = data.labels.map((_, i) => i);
  const paint = (name) => colour(host, name);

  const all = data.lines ? lines(svg, data) : [{ values: data.now, stroke: () => paint("now"), fill: () => paint("area") }];
  const series = [{}];
  const values = [xs];
  if (data.before) {
    series.push({ stroke: () => paint("before"), width: 1.5, dash: [4, 4], points: { show: false } });
    values.push(data.before);
  }
  for (const l of all) {
    // A bucket that isn't over is a dot: a line to it would look like a fall.
    const whole = data.partial ? l.values.map((v, i) => (i < count - 1 ? v : null)) : l.values;
    series.push({ stroke: l.stroke, fill: l.fill, dash: l.dash, width: 2, spanGaps: true, points: { show: whole.filter((v) => v != null).length === 1 } });
    series.push({ stroke: l.stroke, points: { show: true, size: 7, fill: l.stroke } });
    values.push(whole, l.values.map((v, i) => (data.partial && i === count - 1 ? v : null)));
  }
  const font = `11px ${getComputedStyle(host).fontFamily}`;

  const plot = new uPlot(
    {
      width: host.clientWidth,
      height,
      padding: [8, 28, 0, 0],
      legend: { show: false },
      cursor: {
        x: true,
        y: false,
        points: { size: 7, width: 2 },
        drag: { x: true, y: false, setScale: false },
      },
      scales: {
        x: { time: false, range: [0, Math.max(count - 1, 1)] },
        y: { range: [0, data.top] },
      },
      axes: [
        {
          stroke: () => paint("axis"),
          font,
          size: 28,
          gap: 6,
          grid: { show: false },
          ticks: { show: false },
          // Every other one where there is little room; the last stays.
          splits: (plot) => (plot.width < 560 ? data.ticks.filter((_, i) => (data.ticks.length - 1 - i) % 2 === 0) : data.ticks),
          values: (_, splits) => splits.map((i) => data.short[i]),
        },
        {
          stroke: () => paint("axis"),
          font,
          size: 44,
          gap: 8,
          grid: { stroke: () => paint("grid"), width: 1 },
          ticks: { show: false },
          splits: () => data.levels,
          values: (_, splits) => splits.map((n) => (data.shares ? `${n / 100}%` : compact(n))),
        },
      ],
      series,
      plugins: [tip(host, data), bucket(host, data), releases(data, paint, getComputedStyle(host).fontFamily), notes(data, paint)],
      hooks: { setSelect: [select(host, data)] },
    },
    values,
    host,
  );

  // The canvas is a picture; what it shows is said in words here and in full in the
  // table below.
  plot.ctx.canvas.setAttribute("role", "img");
  plot.ctx.canvas.setAttribute("aria-label", svg.getAttribute("aria-label"));
  host.classList.add("drawn");
  offerPicture(host);

  const resize = new ResizeObserver(() => {
    if (!host.isConnected) return resize.disconnect();
    plot.setSize({ width: host.clientWidth, height });
  });
  resize.observe(host);
  const repaint = () => {
    if (host.isConnected) plot.redraw();
    else document.removeEventListener("tallygate:theme", repaint);
  };
  document.addEventListener("tallygate:theme", repaint);
}

function drawAll(root) {
  for (const host of root.querySelectorAll("[data-chart]:not(.drawn)")) draw(host);
}

drawAll(document);
document.addEventListener("htmx:load", (event) => drawAll(event.detail.elt.parentElement ?? document));
