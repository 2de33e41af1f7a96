#!/usr/bin/env bash
# Installs conda-forge packages into a directory next to LINK, and symlinks LINK to one of their programs.
# It succeeds without micromamba or conda-forge, because tests skip themselves if their program is missing.
# usage: conda.sh LINK PROGRAM NAME=VERSION [PACKAGE...]
set -euo pipefail
usage='usage: conda.sh LINK PROGRAM NAME=VERSION [PACKAGE...]'
link=${1:?$usage} program=${2:?$usage} package=${3:?$usage}
shift 2

name=${package%%=*}
folder=${package/=/-}

if ! command -v micromamba >/dev/null; then
	echo "cannot install $name without micromamba; its tests are skipped" >&2
	exit 0
fi
if ! micromamba create --quiet --yes --prefix "$(dirname "$link")/$folder" --override-channels --channel conda-forge "$@"; then
	echo "cannot install $name with micromamba; its tests are skipped" >&2
	exit 0
fi

ln -sf "$folder/bin/$program" "$link"
touch "$link" # the program has the date of its package, and make would install it again
