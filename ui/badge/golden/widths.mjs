// Writes the character widths from npm anafanafo to ../widths.bin.gz, and writes anafanafo's notice.
//
// For each font, the file has the number of runs of equally wide characters. Each run is the number of characters skipped before
// it, its length minus one, and its width in hundredths of a pixel. All numbers are unsigned varints.
import { readFile, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";

const source = dirname(createRequire(import.meta.url).resolve("anafanafo"));
const target = join(import.meta.dirname, "..");
const bytes = [];

function varint(n) {
  if (!Number.isInteger(n) || n < 0) throw new Error(`not a whole number: ${n}`);
  for (; n > 0x7f; n >>>= 7) bytes.push((n & 0x7f) | 0x80);
  bytes.push(n);
}

for (const font of ["verdana-10px-normal", "verdana-10px-bold", "verdana-11px-normal", "helvetica-11px-bold"]) {
  const runs = [];
  for (const [first, last, width] of JSON.parse(await readFile(join(source, "data", `${font}.json`)))) {
    const before = runs.at(-1);
    if (before && before.last + 1 === first && before.width === width) before.last = last;
    else runs.push({ first, last, width });
  }
  varint(runs.length);
  let at = 0;
  for (const { first, last, width } of runs) {
    const hundredths = Math.round(width * 100);
    if (hundredths / 100 !== width) throw new Error(`${font}: ${width} has more than two decimals`);
    varint(first - at);
    varint(last - first);
    varint(hundredths);
    at = last + 1;
  }
}

await writeFile(join(target, "widths.bin.gz"), gzipSync(Buffer.from(bytes), { level: 9 }));
const { name, version } = JSON.parse(await readFile(join(source, "package.json")));
const notice = await readFile(join(source, "LICENSE"), "utf8");
await writeFile(join(target, "widths.LICENSE"), `widths.bin.gz holds the widths of npm ${name} ${version}, under this license:\n\n${notice}`);
