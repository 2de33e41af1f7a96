#!/bin/sh
# Prints the version of a build. That is the commit's tag, or else the version after the last one in releases.txt, with the
# time and hash of the commit, as in Go's pseudo-versions: v0.5.1-0.20261230194920-d301c647abcd.
#
# It prints nothing without git, or if an earlier commit has a tag after the last release: Go derives the version from that.
set -eu
CDPATH= cd "$(dirname "$0")/../.."

# Sources from an archive can be inside of another project's repository.
[ -e .git ] && git rev-parse HEAD >/dev/null 2>&1 || exit 0

last=$(grep -E '^[0-9a-f]+ +[0-9]+\.[0-9]+\.[0-9]+$' scripts/releases.txt | tail -n 1)
commit=${last%% *}
release=${last##* }
changes=$(git status --porcelain)

# newest_tag prints the highest version among some tags. A shallow clone may lack the commit that selects them.
newest_tag() {
	git -c versionsort.suffix=- tag --sort=version:refname "$@" 2>/dev/null |
		grep -E '^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$' | tail -n 1
}

tag=$(newest_tag --points-at HEAD)
if [ -n "$tag" ]; then
	echo "$tag${changes:++dirty}"
	exit 0
fi
[ -z "$(newest_tag --merged HEAD --contains "$commit")" ] || exit 0

next=${release%.*}.$((${release##*.} + 1))
time=$(TZ=UTC0 git log -1 --no-show-signature --format=%cd --date=format-local:%Y%m%d%H%M%S)
hash=$(git rev-parse HEAD | cut -c 1-12)

echo "v$next-0.$time-$hash${changes:++dirty}"
