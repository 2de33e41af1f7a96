#!/usr/bin/env bash
# Installs the Debian packages that a make target needs, unless their commands exist.
#   build         for `make run`, in addition to Go
#   amd64, arm64  to build a static binary for this architecture
#   ui            Node.js, to build the styles and scripts of the admin pages
#   test          clients, registry and browser for the end-to-end tests
#   clients       the container clients in docs/clients.md that Debian has, and Postfix unless there is another mail server
#   bench         load generators and other servers
#   pictures      the browser and pngquant, for screenshots
#   package       to install the Debian package in a clean system
#   release       to build images and sign files
set -euo pipefail

declare -A package_of
case "${1:?usage: packages.sh build|amd64|arm64|ui|test|clients|bench|pictures|package|release}" in
build) package_of=([gcc]=gcc [g++]=g++ [git]=git) ;;
amd64) package_of=([x86_64-linux-gnu-g++]=g++-x86-64-linux-gnu) ;;
arm64) package_of=([aarch64-linux-gnu-g++]=g++-aarch64-linux-gnu [mold]=mold) ;;
ui) package_of=([node]=nodejs [npm]=npm) ;;
test) package_of=([curl]=curl [skopeo]=skopeo [docker-registry]=docker-registry [chromium-headless-shell]=chromium-headless-shell [wget]=wget [aria2c]=aria2 [python3]=python3 [pip]=python3-pip [podman]=podman [ip]=iproute2 [dig]=bind9-dnsutils [mold]=mold
	[busybox]=busybox [zsh]=zsh [unzip]=unzip [xz]=xz-utils [bzip2]=bzip2 [zstd]=zstd) ;;
clients) package_of=([dockerd]=docker.io [containerd]=containerd [ctr]=containerd [runc]=runc [podman]=podman [buildah]=buildah [skopeo]=skopeo
	[docker-registry]=docker-registry [ip]=iproute2 [iptables]=iptables [sendmail]=postfix) ;;
bench) package_of=([wrk]=wrk [taskset]=util-linux [etcd]=etcd-server [strace]=strace [dnsperf]=dnsperf [nginx]=nginx) ;;
pictures) package_of=([chromium-headless-shell]=chromium-headless-shell [pngquant]=pngquant) ;;
package) package_of=([debootstrap]=debootstrap [nsenter]=util-linux) ;;
release) package_of=([podman]=podman [gpg]=gpg [update-ca-certificates]=ca-certificates) ;;
*) echo "packages.sh: unknown group $1: use build, amd64, arm64, ui, test, clients, bench, pictures, package or release" >&2; exit 2 ;;
esac

if [[ $1 == build ]] && ! go version >/dev/null; then # prints its own error, for example if Go is too old to download a newer release
	echo "Tallygate is built with Go $(sed -n 's/^go //p' go.mod) or newer: install it from https://go.dev/dl/" >&2
	exit 1
fi

missing=()
for command in "${!package_of[@]}"; do
	command -v "$command" >/dev/null || missing+=("${package_of[$command]}")
done
((${#missing[@]})) || exit 0

if ! command -v apt-get >/dev/null; then
	echo "missing: ${missing[*]}. Install them with your system's package manager and run this again." >&2
	exit 1
fi
sudo=()
[[ $(id -u) == 0 ]] || sudo=(sudo)
echo "installing ${missing[*]}" >&2
"${sudo[@]}" apt-get update -qq
DEBIAN_FRONTEND=noninteractive "${sudo[@]}" apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
