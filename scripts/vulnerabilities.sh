#!/usr/bin/env bash
# Runs govulncheck. If its database can't be reached, prints a note and succeeds, so that `make
# check` works offline. With REQUIRE_VULNERABILITY_DATABASE=1, that fails too.
set -euo pipefail
govulncheck=${1:?usage: vulnerabilities.sh GOVULNCHECK}
out=$(mktemp)
trap 'rm -f "$out"' EXIT
if timeout 300 "$govulncheck" ./... >"$out" 2>&1; then
	tail -n 3 "$out"
	exit 0
fi
if [[ -z ${REQUIRE_VULNERABILITY_DATABASE:-} ]] && grep -qE 'fetching vulnerabilities|no such host|connection refused|dial tcp|403 Forbidden|i/o timeout' "$out"; then
	echo "govulncheck skipped: can't reach the vulnerability database"
	exit 0
fi
cat "$out"
exit 1
