#!/usr/bin/env bash
# Turns the output of `go build -v`, which names each package that it compiles, into a count every ten seconds.
# Other lines, such as downloads and errors, pass through.
#
# usage: go build -v PACKAGE 2>&1 | progress.sh PACKAGE
set -euo pipefail
program=${1:?usage: go build -v PACKAGE 2>&1 | progress.sh PACKAGE}

import_path='^[A-Za-z0-9._/~-]+$'
compiled=0 total=
SECONDS=0

while IFS= read -r line || [[ -n $line ]]; do
	if [[ ! $line =~ $import_path ]]; then
		printf '%s\n' "$line" >&2
		continue
	fi

	compiled=$((compiled + 1))
	if ((SECONDS >= 10)); then
		# Go doesn't say in advance how many of these it finds in its cache.
		[[ -n $total ]] || total=$(CGO_ENABLED=1 go list -e -deps "$program" | grep -c .)
		echo "compiling package $compiled of at most $total" >&2
		SECONDS=0
	fi
done
