#!/usr/bin/env bash
# Prints the packages with Go files that differ from where HEAD left the branch or commit BASE, except those in scripts.
# If no file differs, as on main itself, the change is the last commit.
set -euo pipefail
base=${1:?usage: changed.sh BASE}
CDPATH= cd "$(dirname "$0")/.."

if ! start=$(git merge-base "$base" HEAD); then
	echo "changed.sh: HEAD has no commit in common with $base, so it is compared with itself" >&2
	start=HEAD
fi
files=$(git diff --name-only --no-renames "$start" && git ls-files --others --exclude-standard)
[[ -n $files ]] || files=$(git show --name-only --no-renames --first-parent --format= HEAD)

module=$(go list -m)
folders=$(sed -n "/^scripts\//d; s,^\(.*\)/[^/]*\.go\$,$module/\1,p" <<<"$files" | sort -u)
go list -e -find ./... | sort | comm -12 - <(echo "$folders")
