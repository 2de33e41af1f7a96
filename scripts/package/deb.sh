#!/usr/bin/env bash
# Builds a Debian package of bin/linux-ARCH/tallygate. The binary for this machine generates the
# manual page and the completions.
set -euo pipefail
nfpm=${1:?usage: deb.sh NFPM ARCH DIRECTORY} directory=${3:?usage: deb.sh NFPM ARCH DIRECTORY}
export ARCH=$2 VERSION STAGE
tool=bin/linux-$(go env GOARCH)/tallygate
# v1.2.0 becomes 1.2.0. A build between releases, v1.2.1-0.DATE-COMMIT, becomes
# 1.2.1~0.DATE.COMMIT, which sorts before 1.2.1 and by date (deb-version(7)). A build without git is
# called dev, and Debian's versions must begin with a digit.
VERSION=$("$tool" version)
VERSION=${VERSION#v} VERSION=${VERSION/#dev/0.0.1-dev}
VERSION=${VERSION/-/\~} VERSION=${VERSION//-/.}
STAGE=$(mktemp -d)
trap 'rm -r "$STAGE"' EXIT
"$tool" --man | gzip -9n >"$STAGE"/tallygate.1.gz
for shell in bash zsh fish; do
	# The completions have the path of the binary that generated them.
	"$tool" completion "$shell" -c | sed "s|$PWD/${tool%tallygate}|/usr/bin/|g" >"$STAGE"/tallygate.$shell
done
# compinit only loads files with a #compdef line. _bash_complete makes the first completion work.
sed -i -e '1i #compdef tallygate' -e 's/^complete \(.*\) tallygate$/_bash_complete \1/' "$STAGE"/tallygate.zsh
"$nfpm" package --config scripts/package/nfpm.yaml --packager deb --target "$directory"
