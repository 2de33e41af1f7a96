// Writes ../testdata/golden.ndjson.gz with npm badge-maker's output for a set of badges, for the Go test to compare with. Every
// run writes the same bytes.
//
// A case is {badge, logo, svg}. badge is badge-maker's input, and svg its output. logo has a name in simple-icons and a colour,
// and is converted to the badge's logoBase64 as shields.io does it.
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { makeBadge } from "badge-maker";
import * as icons from "simple-icons";
import { colors, greys, labels, logos, messages, ranges } from "./inputs.mjs";

const styles = ["flat", "flat-square", "plastic", "for-the-badge", "social"];
const bySlug = new Map(Object.values(icons).map((icon) => [icon.slug, icon]));
const seen = new Set();
const lines = [];

// fill returns a logo's default colour. The rule is implemented here because it belongs to shields.io, not to badge-maker.
function fill({ hex }, style) {
  const [r, g, b] = [0, 2, 4].map((i) => parseInt(hex.slice(i, i + 2), 16));
  const light = +((r * 299 + g * 587 + b * 114) / 255000).toFixed(2);
  if (style === "social") return light >= 0.6 ? "#333" : `#${hex}`;
  return light <= 0.4 ? "whitesmoke" : `#${hex}`;
}

function add(badge, logo) {
  const key = JSON.stringify([badge, logo]);
  if (seen.has(key)) return;
  seen.add(key);
  const input = { ...badge };
  if (logo) {
    const icon = bySlug.get(logo.name);
    const svg = icon.svg.replace("<svg", `<svg fill="${logo.fill ?? fill(icon, badge.style)}"`);
    input.logoBase64 = `data:image/svg+xml;base64,${Buffer.from(svg).toString("base64")}`;
  }
  lines.push(JSON.stringify({ badge, logo, svg: makeBadge(input) }));
}

for (const style of styles) {
  for (const message of messages) add({ label: "downloads", message, style });
  for (const label of labels) add({ label, message: "1.2k", style });
  add({ message: "no label given", style });
  add({ label: "", message: "", style });
  add({ label: "", message: "", labelColor: "blue", style });

  for (const [label, message] of [["build", "passing"], ["", "alone"], ["label", ""], ["", ""]]) {
    add({ label, message, style });
    add({ label, message, style, color: "#fff", labelColor: "gold" });
    add({ label, message, style }, { name: "github" });
  }
  for (const { name, color, fill } of logos) {
    add({ label: "made by", message: "us", style }, { name, color, fill });
    add({ label: "", message: "us", style }, { name, color, fill });
  }
  for (const labelColor of [undefined, "red", "white", "nonsense"]) {
    for (const [label, message] of [["", ""], ["", "m"], ["l", ""], ["l", "m"]]) {
      const badge = { label, message, style };
      if (labelColor) badge.labelColor = labelColor;
      add(badge);
      add(badge, { name: "simpleicons" });
    }
  }
}
for (const color of colors) {
  add({ label: "color", message: "of message", color, style: "flat" });
  add({ label: "color", message: "of label", labelColor: color, style: "for-the-badge" });
  add({ label: "", message: "of both", color, labelColor: color, style: "flat-square" });
}
for (const grey of greys) add({ label: "grey", message: grey, color: grey, style: "plastic" });

// The remaining cases are pseudorandom (xorshift32), with a fixed seed.
let state = 0x2545f491;
function random(n) {
  state ^= state << 13;
  state ^= state >>> 17;
  state ^= state << 5;
  return (state >>> 0) % n;
}
const pick = (list) => list[random(list.length)];
function text() {
  const length = random(12);
  let s = "";
  for (let i = 0; i < length; i++) {
    const [first, last] = pick(ranges);
    s += String.fromCodePoint(first + random(last - first + 1));
  }
  return s.replace(/[\u019b\u0264]/g, ""); // their capitals are newer than Unicode 15
}
for (let i = 0; i < 600; i++) {
  const badge = { label: random(4) ? text() : pick(labels), message: random(4) ? text() : pick(messages), style: pick(styles) };
  if (random(2)) badge.color = pick(colors);
  if (random(3) === 0) badge.labelColor = pick(colors);
  add(badge, random(4) ? undefined : pick(logos));
}

const target = join(import.meta.dirname, "../testdata/golden.ndjson.gz");
await writeFile(target, gzipSync(lines.join("\n") + "\n", { level: 9 }));
console.log(`${lines.length} cases`);
