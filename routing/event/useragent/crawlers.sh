#!/bin/sh
# Makes crawlers.json and crawlers.LICENSE from the npm package crawler-user-agents. To move to a newer
# version, change it here, run `go generate ./routing/event/useragent` and the tests, and read the difference.
set -eu
package=crawler-user-agents version=1.60.0

work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
tar -xzf "$work/$(npm pack --silent --pack-destination "$work" "$package@$version")" -C "$work"
cp "$work/package/LICENSE" crawlers.LICENSE

# One pattern a line, in the original order: where two match, the first names the crawler. The patterns of HTTP
# libraries and downloaders, such as curl and wget, are left out, because their downloads are real.
node - "$work/package/$package.json" "$package" "$version" >crawlers.json <<'SCRIPT'
const [file, name, version] = process.argv.slice(2);
const patterns = require(file)
	.filter(({ tags = [] }) => !tags.includes("http-library"))
	.map(({ pattern, tags = [] }) => JSON.stringify({ pattern, kind: tags[0] ?? "" }));
console.log(`{
"package": "${name}",
"version": "${version}",
"license": "MIT, see crawlers.LICENSE",
"patterns": [
${patterns.join(",\n")}
]
}`);
SCRIPT
