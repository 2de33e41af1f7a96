#!/bin/sh
# Prints the version of a build that no tag names: the version after the last one in releases.txt, with the
# time and hash of the commit, as in Go's pseudo-versions: v0.5.1-0.20261230194920-d301c647abcd.
#
# It prints nothing if the commit has a tag, or if there is one after the last release, because Go then
# derives the version from that tag. It also prints nothing without git.
set -eu
cd "$(dirname "$0")/../.."

# Sources from an archive can be inside of another project's repository.
[ -e .git ] && git rev-parse HEAD >/dev/null 2>&1 || exit 0

last=$(grep -E '^[0-9a-f]+ +[0-9]+\.[0-9]+\.[0-9]+$' scripts/releases.txt | tail -n 1)
commit=${last%% *}
release=${last##* }

tags() { git tag --list 'v[0-9]*.[0-9]*.[0-9]*' "$@" 2>/dev/null || true; } # a shallow clone may lack the commit
[ -z "$(tags --points-at HEAD)$(tags --merged HEAD --contains "$commit")" ] || exit 0

next=${release%.*}.$((${release##*.} + 1))
time=$(TZ=UTC0 git log -1 --no-show-signature --format=%cd --date=format-local:%Y%m%d%H%M%S)
hash=$(git rev-parse HEAD | cut -c 1-12)
changes=$(git status --porcelain)

echo "v$next-0.$time-$hash${changes:++dirty}"
