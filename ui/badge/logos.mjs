// Writes badge/dist/logos.bin, the logos of npm simple-icons (CC0 1.0), for the Go
// package to embed: the length of the index, four bytes, big-endian; the index,
// deflated; and the logos' paths one after the other, each deflated by itself, so
// that one can be read without the others.
//
// A line of the index is slug, alias, colour, title as XML and bytes of its path,
// with tabs between. An alias is the name with - for spaces, where that isn't the
// slug and no other logo's.
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { deflateRaw } from "pako";
import * as icons from "simple-icons";
import data from "simple-icons/icons.json" with { type: "json" };

// Not node:zlib, whose bytes depend on the zlib that Node.js was built with.
const deflate = (text) => deflateRaw(Buffer.from(text), { level: 9 });

// Companies run the gateway, and a badge changes a logo's color. scripts/licenses has the same rule.
const forbidsOurUse = /\b(nc|nd)\b/i;

export async function buildLogos() {
  const restricted = new Set(data.filter(({ license }) => forbidsOurUse.test(`${license?.type} ${license?.url}`)).map(({ slug }) => slug));
  const all = Object.values(icons).filter(({ slug }) => !restricted.has(slug));
  all.sort((a, b) => (a.slug < b.slug ? -1 : 1));
  const slugs = new Set(all.map(({ slug }) => slug));
  const aliases = new Map();
  for (const { title } of all) {
    const alias = title.toLowerCase().replaceAll(" ", "-");
    aliases.set(alias, (aliases.get(alias) ?? 0) + 1);
  }

  const lines = [];
  const paths = [];
  for (const { slug, hex, title, svg } of all) {
    const [, name, path] =
      /^<svg role="img" viewBox="0 0 24 24" xmlns="http:\/\/www\.w3\.org\/2000\/svg"><title>([^<\t\n]*)<\/title><path d="([^"]*)"\/><\/svg>$/.exec(svg) ??
      [];
    if (path === undefined || !/^[\da-f]{6}$/i.test(hex)) throw new Error(`${slug} is not as expected`);
    let alias = title.toLowerCase().replaceAll(" ", "-");
    if (slugs.has(alias) || aliases.get(alias) > 1 || /[\t\n]/.test(alias)) alias = "";
    const deflated = deflate(path);
    lines.push([slug, alias, hex, name, deflated.length].join("\t"));
    paths.push(deflated);
  }

  const index = deflate(lines.join("\n"));
  const length = Buffer.alloc(4);
  length.writeUInt32BE(index.length);
  const file = Buffer.concat([length, index, ...paths]);
  const dist = join(dirname(fileURLToPath(import.meta.url)), "dist");
  await mkdir(dist, { recursive: true });
  await writeFile(join(dist, "logos.bin"), file);
  console.log(`${all.length} logos`.padEnd(28), String(file.length).padStart(7), "B");
}
