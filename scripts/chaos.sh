#!/usr/bin/env bash
# Runs the tests of a test binary side by side: chaos.sh BINARY JOBS SHARD FLAG...
# Each test gets its own process, and so its own namespaces. SHARD, such as 2/3, selects every third test, from the second one on.
set -euo pipefail
binary=$(realpath "${1:?usage: chaos.sh BINARY JOBS SHARD FLAG...}") jobs=$2 shard=$3
shift 3

if ! [[ $shard =~ ^([1-9][0-9]*)/([1-9][0-9]*)$ ]] || ((BASH_REMATCH[1] > BASH_REMATCH[2])); then
	echo "SHARD=$shard is invalid; write 2/3 for the second of three parts" >&2
	exit 2
fi
part=${BASH_REMATCH[1]} parts=${BASH_REMATCH[2]}

cd "$(dirname "$0")/e2e/cluster"
logs=$(mktemp -d)
trap 'rm -r "$logs"' EXIT

# run_test prints a test's output when it has ended, so that the outputs of two tests don't mix.
run_test() {
	local name=$1 status=0
	shift
	"$binary" -test.v -test.run "^$name\$" "$@" >"$logs/$name" 2>&1 || status=$?
	flock "$logs" cat "$logs/$name"
	((status == 0)) || echo "$name" >>"$logs/failed"
}
export -f run_test
export binary logs

# The longest test comes first, so that it doesn't run alone at the end.
longest=TestPairsOfOperations
"$binary" -test.list '^Test' >"$logs/all"
{ grep -x "$longest" "$logs/all" && grep -vx "$longest" "$logs/all"; } |
	awk -v part="$part" -v parts="$parts" '(NR - 1) % parts == part - 1' |
	xargs -P "$jobs" -I {} bash -c 'run_test "$@"' run_test {} "$@"

if [[ -e $logs/failed ]]; then
	sed 's/^/FAIL /' "$logs/failed"
	exit 1
fi
echo "ok: $(grep -l '^--- PASS' "$logs"/Test* | wc -l) tests passed"
