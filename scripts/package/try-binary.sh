#!/usr/bin/env bash
# Starts a node and runs one query. Releases are linked statically, unlike the binary of the tests, and a binary that
# prints its version may still fail in DuckDB.
# usage: try-binary.sh BINARY
set -euo pipefail
binary=${1:?usage: try-binary.sh BINARY}
time_limit=300 # seconds

# These settings may be for another node.
unset "${!TALLYGATE_@}"

dir=$(mktemp -d) any=127.0.0.1:0
"$binary" run --data-dir "$dir/data" --gateway-listen $any --admin-listen $any \
	--gossip-listen $any --cluster-listen $any --nats-listen $any >"$dir/log" 2>&1 &
node=$!

clean_up() {
	kill -KILL $node || true
	wait $node || true
	rm -rf "$dir"
} 2>/dev/null
trap clean_up EXIT

fail() {
	printf '%s %s.\nThe query printed:\n%s\nThe node logged:\n%s\n' "$binary" "$1" "$answer" "$(<"$dir/log")" >&2
	exit 1
}

until answer=$(timeout $time_limit "$binary" sql --data-dir "$dir/data" --format csv 'select count(*) as n from downloads' 2>&1); do
	kill -0 $node 2>/dev/null || fail "stopped before it answered a query"
	((SECONDS < time_limit)) || fail "answered no query in $time_limit seconds"
	sleep 0.5
done
[[ $answer == $'n\n0' ]] || fail "didn't count 0 downloads on a new node"
echo "$binary starts and answers a query."
