#!/usr/bin/env bash
# Compares allocations on hot paths and at startup, memory per package and disk space per event with
# another commit, and fails if one of them grew by more than LIMIT percent. These don't depend on the
# machine or its load. Times do, so they are only shown.
set -euo pipefail
base=${1:?usage: guard.sh BASE BENCHSTAT [LIMIT]}
benchstat=${2:?usage: guard.sh BASE BENCHSTAT [LIMIT]}
limit=${3:-5}
cd "$(dirname "$0")/.."

if [ "$(git rev-parse "$base^{commit}")" = "$(git rev-parse HEAD)" ] && git diff --quiet HEAD; then
	echo "guard: no changes since $base"
	exit 0
fi
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
mkdir "$dir/tree"
git archive "$base" | tar -x -C "$dir/tree"

measure() { # FOLDER FILE
	while read -r package pattern times; do
		# A benchmark may be missing on one side, if it was added or removed.
		(cd "$1" && go test -run '^$' -bench "$pattern" -benchmem -benchtime "${times:-2000x}" -count 6 "./$package") >>"$2"
	done <<-'BENCHMARKS'
		routing ^Benchmark(Redirect|Collect)$
		node/server ^BenchmarkQuick$
		routing/table ^BenchmarkMatch$/^rules=100$/^packages=1000$
		routing/table ^BenchmarkCompile$
		cluster/catalog ^BenchmarkSnapshot$/^packages=1000$/^restore$ 100x
		routing/event/useragent ^BenchmarkRecognize$
		routing/event ^BenchmarkAppendBatch256$
		routing/protocol/container ^Benchmark(Redirect|ManifestWithToken)$
		analytics/enrich ^BenchmarkEnrich$
		analytics/recorder ^BenchmarkRecord$
		analytics/store ^BenchmarkDisk$ 1x
	BENCHMARKS
}
measure "$dir/tree" "$dir/base"
measure . "$dir/here"

cd "$dir" # the file names are in the table headings
"$benchstat" base here
"$benchstat" -format csv base here 2>/dev/null | awk -F, -v limit="$limit" '
	$1 == "" { unit = $2; next }
	$1 == "geomean" || (unit != "B/op" && unit != "allocs/op" && unit != "B/package" && unit != "B/row") { next }
	unit == "B/op" && $4 - $2 < 16 { next } # the runtime itself allocates a few bytes
	$6 ~ /^\+/ && $6 + 0 > limit || $2 == 0 && $4 > 0 {
		printf "guard: %s has %s %s, was %s\n", $1, $4, unit, $2
		grown = 1
	}
	END { exit grown }' >&2
