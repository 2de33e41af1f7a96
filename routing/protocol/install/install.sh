#!/bin/sh
# Downloads one program, checks its SHA-256 and installs it. Changes no other file.
#
#   curl ... | VERSION=1.2.3 sh       another version than the latest (or: sh -s -- --version 1.2.3)
#   curl ... | BIN_DIR=/opt/bin sh    another directory than ~/.local/bin
#   curl ... | DO_NOT_TRACK=1 sh      don't count this download
#
# The braces keep the shell from running a script that was cut off.
{
set -eu
name='@NAME@'
program='@PROGRAM@'
script='@URL@'

say() { printf '%s\n' "$@"; }
fail() { say "Cannot install $name: $1" >&2; exit 1; }
has() { command -v "$1" >/dev/null 2>&1; }
quote() { say "'$(say "$1" | sed "s/'/'\\\\''/g")'"; }
field() { say "$answer" | sed -n "s/^# $1=//p"; }

# fetch URL REDIRECTS prints what is at the URL.
fetch() {
	address=$1 redirects=$2
	set --
	case ${DO_NOT_TRACK:-0} in 0 | false) ;; *) set -- --header 'DNT: 1' ;; esac
	if has curl; then
		curl -gfsSL --proto "=https,$scheme" --max-redirs "$redirects" "$@" "$address"
	else
		case $(wget --help 2>&1) in *--max-redirect*) set -- "$@" "--max-redirect=$redirects" ;; esac
		wget -q -O - "$@" "$address"
	fi
}

detect_system() {
	os=$(uname -s) arch=$(uname -m) libc=
	case $os in
	Linux)
		# Without glibc, only the static programs that are built for musl have a chance.
		case $(getconf GNU_LIBC_VERSION 2>&1 || ldd --version 2>&1) in *glibc* | *GLIBC* | *'GNU libc'*) libc=/gnu ;; *) libc=/musl ;; esac
		# uname describes the kernel, which may have more bits than the programs.
		case $arch/$(getconf LONG_BIT 2>/dev/null) in x86_64/32) arch=386 ;; aarch64/32) arch=armv7 ;; esac
		;;
	Darwin) case $(PATH=$PATH:/usr/sbin; sysctl -n hw.optional.arm64 2>/dev/null) in 1) arch=arm64 ;; esac ;; # also in Rosetta
	MINGW* | MSYS* | CYGWIN*) os=windows program=$program.exe ;;
	esac
	system=$os/$arch$libc
}

sha256() {
	if has sha256sum; then sha256sum
	elif has shasum; then shasum -a 256
	elif has openssl; then openssl dgst -sha256 -r
	else fail 'checking the download needs sha256sum, shasum or openssl.'
	fi
}

# unpack puts the contents of $tmp/download into $tmp/files.
unpack() {
	lower=$(say "$file" | tr '[:upper:]' '[:lower:]')
	case $lower in
	*.zip) tool=unzip ;;
	*.gz | *.tgz) tool=gzip ;;
	*.xz | *.txz) tool=xz ;;
	*.bz2 | *.tbz | *.tbz2) tool=bzip2 ;;
	*.zst) tool=zstd ;;
	*) tool= ;;
	esac
	if [ -n "$tool" ] && ! has "$tool"; then
		# The tar of macOS and BSD needs no other tool.
		tar -xof "$tmp/download" -C "$tmp/files" 2>/dev/null || fail "unpacking $file needs $tool. Install it and try again."
		return
	fi
	case $tool in
	unzip) unzip -q "$tmp/download" -d "$tmp/files"; return ;;
	?*) "$tool" -dc <"$tmp/download" >"$tmp/plain" && mv -f "$tmp/plain" "$tmp/download" || return ;;
	esac
	case $lower in
	*.tar | *.tar.* | *.tgz | *.txz | *.tbz | *.tbz2)
		has tar || fail "unpacking $file needs tar. Install it and try again."
		tar -xof "$tmp/download" -C "$tmp/files" # without the owners, which root in a container can't always set
		;;
	*) mv "$tmp/download" "$tmp/files/$program" ;;
	esac
}

# search TEST... lists the unpacked files that pass find's tests, without documentation and completions.
search() (
	cd "$tmp/files"
	find . -type d \( -name '*complet*' -o -name doc -o -name docs -o -name man \) ! -name "$program*" -prune -o \
		-type f ! -name '._*' ! -name "$program.[1-8]" ! -name '*.md' ! -name '*.txt' ! -name 'LICENSE*' \
		! -name '*install.sh' ! -name setup.sh "$@" -print
)

# only TEST... sets $found, and succeeds if exactly one file passes.
only() { found=$(search "$@") && [ -f "$tmp/files/$found" ]; }

# linked sets $found, and succeeds if exactly one link has the program's name.
linked() { found=$(cd "$tmp/files" && find . -type l -name "$program") && [ -f "$tmp/files/$found" ]; }

main() {
	wanted=${VERSION:-}
	while [ $# -gt 0 ]; do
		case $1 in
		--version=*) wanted=${1#*=} ;;
		--version) [ $# -gt 1 ] || fail '--version needs a value, such as 1.2.3.'; wanted=$2; shift ;;
		*) fail "unknown option $1. Use --version 1.2.3, or the variables VERSION, BIN_DIR and DO_NOT_TRACK." ;;
		esac
		shift
	done
	case $wanted in *[!A-Za-z0-9._+@/-]*) fail "$wanted is not a version." ;; esac
	chosen= # build jobs often have a VERSION of their own
	[ -z "$wanted" ] || [ "$wanted" != "${VERSION:-}" ] || chosen=" The variable VERSION asks for $wanted."

	dir=${BIN_DIR:-}
	if [ -z "$dir" ]; then
		case ${HOME:-/} in /) fail 'there is no home directory. Choose a directory: curl ... | BIN_DIR=/usr/local/bin sh' ;; esac
		dir=$HOME/.local/bin
	fi
	case $dir in /) ;; /*) dir=${dir%/} ;; '~/'*) dir=${HOME:?}/${dir#??} ;; *) dir=$PWD/${dir%/} ;; esac

	has curl || has wget || fail 'downloading needs curl or wget.'
	sha256 </dev/null >/dev/null
	scheme=${script%%:*}
	detect_system
	answer=$(fetch "$script?system=$system${wanted:+&version=$(say "$wanted" | sed 's/+/%2B/g')}" 0) || fail "no answer from $script."
	[ -z "$(field error)" ] || fail "$(field error)$chosen"
	version=$(field version) file=$(field file) url=$(field url) expected=$(field sha256)
	[ ${#expected} -eq 64 ] || fail "the answer from $script has no SHA-256."
	case $url in https://* | "$scheme"://*) ;; *) fail "$url is not an HTTPS address." ;; esac

	# Working in the target directory makes the last step a rename, which also replaces a running program.
	target=$dir/$program
	[ ! -d "$target" ] || fail "$target is a directory."
	mkdir -p "$dir" && tmp=$(mktemp -d "$dir/.install.XXXXXX") || fail "cannot write to $dir. Choose another directory with BIN_DIR."
	trap 'rm -rf "$tmp"' EXIT
	trap 'exit 1' HUP INT TERM
	mkdir "$tmp/files"

	say "Downloading $file"
	# A curl from Snap can write to a pipe, but not to hidden directories.
	{ fetch "$url" 10 || : >"$tmp/failed"; } | cat >"$tmp/download"
	[ ! -e "$tmp/failed" ] || fail "the download failed: $url"
	actual=$(sha256 <"$tmp/download" | cut -c 1-64)
	[ "$actual" = "$expected" ] || fail "the SHA-256 of $file is $actual, but should be $expected. Nothing was installed."

	unpack || fail "cannot unpack $file."
	chmod -R u+rwX "$tmp/files" # read-only directories couldn't be removed
	only -name "$program" -perm -100 || only -name "$program" || linked || only -perm -100 ||
		only -name "$program*" -perm -100 || only -name "$program*" || fail "cannot tell which file in $file is $program."
	[ -z "$(search \( -name '*.so' -o -name '*.so.*' -o -name '*.dylib' -o -name '*.dll' -o -path '*/lib/*' -o -path '*/libexec/*' -o -path '*/runtime/*' \))" ] ||
		fail "$file contains libraries, and this script installs only one file. Unpack it yourself: $url"
	# The copy belongs to this user, whoever owns the file in the archive.
	cp "$tmp/files/$found" "$tmp/program"
	chmod 755 "$tmp/program"
	mv -f "$tmp/program" "$target"
	rm -f "$tmp/files/$found"

	say "Installed $name $version as $target"
	[ -z "$(field note)" ] || say "Warning: $(field note)" >&2
	others=$(search -perm -100 | sed 's|.*/||' | tr '\n' ' ')
	[ -z "$others" ] || say "Also in $file, but not installed: ${others% }"
	case :$PATH: in
	*:"$dir":*) [ "$(command -v "$program")" = "$target" ] || say "Another $program comes first in your PATH: $(command -v "$program")" ;;
	*) say "To add it to your PATH, put this line in your shell's profile:" "  export PATH=$(quote "$dir"):\"\$PATH\"" ;;
	esac
	say 'To upgrade, run the same command again.' "To remove it: rm $(quote "$target")"
}

main "$@"
}
