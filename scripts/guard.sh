#!/usr/bin/env bash
# Compares allocations on hot paths and at startup, memory per package and disk space per event with
# another commit, and fails if one of them grew by more than LIMIT percent. These don't depend on the
# machine or its load. Times do, so they are only shown.
set -euo pipefail
base=${1:?usage: guard.sh BASE BENCHSTAT [FLAGS OF GO TEST]}
benchstat=${2:?usage: guard.sh BASE BENCHSTAT [FLAGS OF GO TEST]}
test_flags=("${@:3}")
limit=${LIMIT:-5}
cd "$(dirname "$0")/.."

if [ "$(git rev-parse "$base^{commit}")" = "$(git rev-parse HEAD)" ] && git diff --quiet HEAD; then
	echo "guard: no changes since $base"
	exit 0
fi
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
mkdir "$dir/tree"
git archive "$base" | tar -x -C "$dir/tree"

measure() { # FOLDER FILE PACKAGE PATTERN TIMES
	local output
	# A benchmark may be missing on one side, if it was added or removed.
	if ! output=$(cd "$1" && go test "${test_flags[@]}" -run '^$' -bench "$4" -benchmem -benchtime "$5" -count 6 "./$3"); then
		printf '%s\nguard: the benchmarks of %s failed (%s)\n' "$output" "$3" "${2##*/}" >&2
		exit 1
	fi
	echo "$output" >>"$2"
}

has_package() { # FOLDER PACKAGE
	compgen -G "$1/$2/*.go" >/dev/null
}

skipped=()
while read -r package pattern times; do
	if ! has_package . "$package"; then
		echo "guard: there is no package $package: correct the list in scripts/guard.sh" >&2
		exit 1
	fi
	if ! has_package "$dir/tree" "$package"; then
		skipped+=("$package")
		continue
	fi

	measure "$dir/tree" "$dir/base" "$package" "$pattern" "${times:-2000x}"
	measure . "$dir/here" "$package" "$pattern" "${times:-2000x}"
done <<-'BENCHMARKS'
	routing ^Benchmark(Redirect|Collect)$
	node ^BenchmarkRecordedRedirect$ 20000x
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
if [ ! -e "$dir/base" ]; then
	echo "guard: $base has none of the packages: choose a later commit" >&2
	exit 1
fi

cd "$dir" # the file names are in the table headings
"$benchstat" base here
for package in "${skipped[@]}"; do
	echo "guard: $package was not compared: $base has no such package (it is new, or has moved)" >&2
done
"$benchstat" -format csv base here 2>/dev/null | awk -F, -v limit="$limit" '
	$1 == "" { unit = $2; next }
	$1 == "geomean" || (unit != "B/op" && unit != "allocs/op" && unit != "B/package" && unit != "B/row") { next }
	unit == "B/op" && $4 - $2 < 16 { next } # the runtime itself allocates a few bytes
	$6 ~ /^\+/ && $6 + 0 > limit || $2 == 0 && $4 > 0 {
		printf "guard: %s has %s %s, was %s\n", $1, $4, unit, $2
		grown = 1
	}
	END { exit grown }' >&2
