// Arriving events. The server sends each as a finished table row; the list keeps
// its length. Moving content must be stoppable (WCAG 2.2, 2.2.2): the button holds
// rows back, and they come in when it is pressed again.
const held = [];
let list;
let source;
let paused = false;
let connected = false;

const limit = () => Number(list.dataset.limit);

function show() {
  const state = document.getElementById("live-state");
  list.closest("section").dataset.state = paused ? "paused" : connected ? "live" : "lost";
  state.textContent = paused
    ? held.length ? `Paused, ${held.length} new` : "Paused"
    : connected ? "Live" : "Reconnecting…";
  document.getElementById("live-pause").setAttribute("aria-pressed", String(paused));
}

function add(row) {
  list.prepend(row);
  while (list.rows.length > limit()) list.lastElementChild.remove();
}

function parse(html) {
  const template = document.createElement("template");
  template.innerHTML = html;
  return template.content.querySelector("tr");
}

function connect() {
  held.length = 0;
  connected = false;
  source = new EventSource(list.dataset.live);
  source.addEventListener("open", () => {
    connected = true;
    show();
  });
  source.addEventListener("error", () => {
    connected = false;
    show();
  });
  source.addEventListener("latest", (event) => {
    const row = parse(event.data);
    // An event may come twice: in the page and, a moment later, in the stream. The
    // figures may know nothing of it yet.
    if (document.getElementById(row.id) || held.some((other) => other.id === row.id)) {
      document.dispatchEvent(new CustomEvent("tallygate:arrived"));
      return;
    }
    row.classList.add("arrived");
    const empty = document.getElementById("live-empty");
    if (empty) {
      empty.hidden = true;
      list.closest("[hidden]")?.removeAttribute("hidden");
    }
    if (paused) {
      held.push(row);
      if (held.length > limit()) held.shift();
    } else {
      add(row);
    }
    show();
    document.dispatchEvent(new CustomEvent("tallygate:arrived"));
  });
  // The session, or the right to see this, has ended: don't knock for ever.
  source.addEventListener("end", () => {
    source.close();
    connected = false;
    list.closest("section").dataset.state = "ended";
    document.getElementById("live-state").textContent = "Ended: reload the page";
  });
}

// The list comes with the page, later, or again with other filters.
document.addEventListener("htmx:after:process", (event) => {
  if (list?.isConnected && !event.target.contains(list)) return;
  source?.close();
  list = document.querySelector("tbody[data-live]");
  if (!list) return;
  connect();
  if (paused) show();
});

document.addEventListener("click", (event) => {
  if (!event.target.closest("#live-pause")) return;
  paused = !paused;
  if (!paused) held.splice(0).forEach(add);
  show();
});
