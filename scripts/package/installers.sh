#!/usr/bin/env bash
# Writes install.sh and the Homebrew formula tallygate.rb for the archives in DIRECTORY. Both have the
# archives' SHA-256, and download them from RELEASE_URL: by default, the version's page on GitHub.
# They install the whole program on Linux, and the client on macOS.
# usage: installers.sh DIRECTORY VERSION
set -euo pipefail
directory=${1:?usage: installers.sh DIRECTORY VERSION} version=${2:?usage: installers.sh DIRECTORY VERSION}
base=${RELEASE_URL:-https://github.com/tallygate/tallygate/releases/download/${version//+/%2B}}
if [[ ! $base =~ ^https?://[A-Za-z0-9._~:/%+-]+$ ]]; then
	echo "installers.sh: RELEASE_URL must be the URL of a folder without a query, such as https://get.example.org/$version, not $base" >&2
	exit 2
fi

fill=(-e "s|@VERSION@|$version|g" -e "s|@NUMBER@|${version#v}|g")
for build in {linux,client-darwin}-{amd64,arm64}; do
	archive=tallygate-$version-$build.tar.gz
	sum=$(sha256sum <"$directory/$archive")
	fill+=(-e "s|@URL_$build@|${base%/}/${archive//+/%2B}|" -e "s|@SHA256_$build@|${sum%% *}|")
done
for file in install.sh tallygate.rb; do
	sed "${fill[@]}" "$(dirname "$0")/$file.in" >"$directory/$file"
done
