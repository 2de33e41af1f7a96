#!/usr/bin/env bash
# Puts small faults into the code with gremlins, one at a time, and fails if the tests of their package
# miss one. It takes the lines that differ from BASE, or all lines of the PACKAGEs.
set -euo pipefail
gremlins=${1:?usage: mutants.sh GREMLINS BASE [PACKAGE...]}
base=${2:?usage: mutants.sh GREMLINS BASE [PACKAGE...]}
shift 2
cd "$(dirname "$0")/.."
base=$(git merge-base "$base" HEAD)

# gremlins copies the whole module for each worker, so give it a copy without data, tools and binaries.
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
git clone --quiet --shared --no-checkout . "$dir/tree"
git ls-files -coz --exclude-standard | tar --create --null --files-from - --ignore-failed-read 2>/dev/null | tar --extract -C "$dir/tree"
cd "$dir/tree"
git add --all

packages=("$@")
lines=()
if [ $# -eq 0 ]; then
	mapfile -t packages < <(git diff --name-only --diff-filter=d "$base" -- '*.go' ':!*_test.go' ':!scripts' | xargs -r dirname | sort -u)
	lines=(--diff "$base")
	[ ${#packages[@]} -gt 0 ] || echo "mutants: no changes since ${base:0:8}; PACKAGE=routing/table/template takes a whole package"
fi

# A mutant's time limit is a multiple of the first run's time, which a cached result would spoil.
export GOFLAGS="${GOFLAGS:-} -buildvcs=false -short -count=1 -vet=off '-ldflags=-s -w ${LINKER_FLAGS:-}'"
# gremlins reads a diff correctly only without context, and with paths relative to the package.
export GIT_CONFIG_COUNT=2 GIT_CONFIG_KEY_0=diff.context GIT_CONFIG_VALUE_0=0 GIT_CONFIG_KEY_1=diff.relative GIT_CONFIG_VALUE_1=true

missed=0
for package in "${packages[@]}"; do
	if ! compgen -G "$package/*.go" >/dev/null; then
		echo "mutants: $package is not a package; give its folder, such as routing/table/template" >&2
		exit 2
	fi
	echo "== $package"
	# gremlins would also run the tests of all packages below this one.
	find "$package" -mindepth 2 -name '*_test.go' -delete
	(cd "$package" && TMPDIR=$dir "$gremlins" unleash "${lines[@]}" --exclude-files / --invert-logical --invert-loopctrl \
		--timeout-coefficient 5 --output-statuses lc) | tee "$dir/output"
	if grep -q ' LIVED ' "$dir/output"; then
		missed=1
	fi
	git checkout --quiet -- .
done
if [ $missed = 1 ]; then
	echo "mutants: no test fails with the faults marked LIVED; add one, unless the fault changes no behavior" >&2
fi
exit $missed
