#!/usr/bin/env bash
# Installs the Debian packages that a make target needs, unless their programs exist. It starts and
# enables no service: tests and benchmarks run their own servers.
#
# usage: packages.sh [--advise] GROUP
#   build         for `make run`, in addition to Go
#   amd64, arm64  to build a static binary for this architecture
#   ui            Node.js, to build the styles and scripts of the admin pages
#   test          clients, registry, web server and browser for `make test-integration`
#   clients       the container clients in docs/reference/clients.md that Debian has, promtool, and Postfix unless there is another mail server
#   load          wrk, for benchmarks without other servers
#   bench         load generators and other servers
#   logs          GoAccess, to compare imports of access logs
#   pictures      the browser, a font and pngquant, for screenshots
#   package       to install the Debian package in a clean system
#   release       to build images, pack clients and sign files
#
# Tests skip themselves if a program is missing. So the groups test and clients succeed with what can be
# installed, unless REQUIRE_PACKAGES is set. --advise installs nothing, and only prints what is missing.
#
# This script also runs on macOS, whose bash is version 3.2.
set -euo pipefail
CDPATH= cd "$(dirname "$0")/../.."
PATH=$PATH:/usr/sbin:/sbin

advise=
if [[ ${1:-} == --advise ]]; then
	advise=yes
	shift
fi

# Each need is PACKAGE=PROGRAM, or one name for both. Instead of a program, it can name a folder or a function.
optional=
case ${1:-} in
build) needs=("gcc=${CC:-gcc}" "g++=${CXX:-g++}") ;;
amd64) needs=(g++-x86-64-linux-gnu=x86_64-linux-gnu-g++) ;;
arm64) needs=(g++-aarch64-linux-gnu=aarch64-linux-gnu-g++ mold) ;;
ui) needs=(nodejs=node npm) ;;
test)
	optional=yes
	needs=(git curl wget aria2=aria2c skopeo podman docker-registry nginx chromium-headless-shell=has_browser nodejs=node npm
		python3 python3-pip=pip ruby busybox zsh zip unzip xz-utils=xz bzip2 zstd dnf zypper rpm=rpmbuild
		iproute2=ip bind9-dnsutils=dig unbound libcap2-bin=setcap e2fsprogs=mkfs.ext4 mold strace)
	;;
clients)
	optional=yes
	needs=(docker.io=dockerd containerd containerd=ctr runc podman buildah skopeo docker-registry iproute2=ip iptables postfix=sendmail
		prometheus=promtool)
	;;
load) needs=(wrk util-linux=taskset) ;;
bench) needs=(wrk nghttp2-client=h2load util-linux=taskset nginx) ;;
logs) needs=(goaccess) ;;
pictures) needs=(chromium-headless-shell=has_browser pngquant fonts-inter=/usr/share/fonts/opentype/inter) ;;
package) needs=(debootstrap util-linux=nsenter) ;;
release) needs=(podman gpg zip ca-certificates=update-ca-certificates) ;;
*)
	echo "usage: packages.sh [--advise] build|amd64|arm64|ui|test|clients|load|bench|logs|pictures|package|release" >&2
	exit 2
	;;
esac
[[ -z ${REQUIRE_PACKAGES:-} ]] || optional=

if [[ $1 == build ]] && ! go version >/dev/null; then # prints its own error, for example if Go is too old to download a newer release
	echo "Tallygate is built with Go $(sed -n 's/^go //p' go.mod) or newer: install it from https://go.dev/dl/" >&2
	exit 1
fi

# has_browser finds a browser as the package scripts/browser does.
has_browser() {
	local program
	while read -r program; do
		if "$program" --version >/dev/null 2>&1 </dev/null; then
			return 0
		fi
	done <scripts/browser/programs.txt
	return 1
}

is_met() {
	case $1 in
	has_*) "$1" ;;
	/*) [[ -e ${1%% *} ]] ;;
	*) command -v "${1%% *}" >/dev/null ;; # CC can have arguments
	esac
}

# is_unknown reports whether apt has lists of packages, and a package isn't in them.
is_unknown() {
	[[ -n $(apt-get indextargets 2>/dev/null) ]] && ! LC_ALL=C apt-cache policy "$1" | grep 'Candidate: [0-9]' >/dev/null
}

# find_missing sets missing to the packages whose need isn't met, and installable to the missing packages that apt may offer.
find_missing() {
	local need package
	missing= installable=
	for need in "${needs[@]}"; do
		package=${need%%=*}
		if is_met "${need#*=}" || [[ "$missing " == *" $package "* ]]; then
			continue
		fi

		missing="$missing $package"
		if command -v apt-get >/dev/null && ! is_unknown "$package"; then
			installable="$installable $package"
		fi
	done
}

print_advice() {
	local package others=
	for package in $missing; do
		[[ "$installable " == *" $package "* ]] || others="$others $package"
	done

	[[ -z $installable ]] || echo "  sudo apt-get install$installable"
	[[ -z $others ]] || echo "  from your system or their makers, what Debian calls:$others"
	[[ $others != *chromium* ]] || echo "  Any Chrome or Chromium will do instead of chromium-headless-shell."
}

find_missing
[[ -n $missing ]] || exit 0

if [[ -n $advise ]]; then
	echo "To run more tests, install these packages:"
	print_advice
	exit 0
fi

# A package that this system doesn't have must not make each run of the tests ask for a password. Required ones are
# tried anyway, because apt's lists may be out of date.
attempted=$installable
if [[ -z $optional ]] && command -v apt-get >/dev/null; then
	attempted=$missing
fi

if [[ -n $attempted ]]; then
	missing_before=$missing
	scripts/setup/apt.sh $attempted || true # the programs are checked again
	find_missing

	# Go would repeat the cached results of tests that were skipped without the new programs.
	[[ $missing == "$missing_before" ]] || go clean -testcache 2>/dev/null || true
	[[ -n $missing ]] || exit 0
fi

if [[ -n $optional ]]; then
	echo "cannot install$missing; the tests that need them are skipped" >&2
	exit 0
fi
echo "These packages are missing. Install them, and run this again:" >&2
print_advice >&2
exit 1
