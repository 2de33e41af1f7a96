#!/usr/bin/env bash
# Installs the Debian packages that a make target needs, unless their commands exist. It starts and
# enables no service: tests and benchmarks run their own servers.
#   build         for `make run`, in addition to Go
#   amd64, arm64  to build a static binary for this architecture
#   ui            Node.js, to build the styles and scripts of the admin pages
#   test          clients, registry, web server and browser for the end-to-end tests
#   clients       the container clients in docs/reference/clients.md that Debian has, and Postfix unless there is another mail server
#   load          wrk, for benchmarks without other servers
#   bench         load generators and other servers
#   logs          GoAccess, to compare imports of access logs
#   pictures      the browser, a font and pngquant, for screenshots
#   package       to install the Debian package in a clean system
#   release       to build images, pack clients and sign files
set -euo pipefail

declare -A package_of
case "${1:?usage: packages.sh build|amd64|arm64|ui|test|clients|load|bench|logs|pictures|package|release}" in
build) package_of=([gcc]=gcc [g++]=g++ [git]=git) ;;
amd64) package_of=([x86_64-linux-gnu-g++]=g++-x86-64-linux-gnu) ;;
arm64) package_of=([aarch64-linux-gnu-g++]=g++-aarch64-linux-gnu [mold]=mold) ;;
ui) package_of=([node]=nodejs [npm]=npm) ;;
test) package_of=([curl]=curl [skopeo]=skopeo [docker-registry]=docker-registry [chromium-headless-shell]=chromium-headless-shell [wget]=wget [aria2c]=aria2 [python3]=python3 [pip]=python3-pip [podman]=podman [ip]=iproute2 [dig]=bind9-dnsutils [mold]=mold
	[busybox]=busybox [zsh]=zsh [zip]=zip [unzip]=unzip [xz]=xz-utils [bzip2]=bzip2 [zstd]=zstd [nginx]=nginx) ;;
clients) package_of=([dockerd]=docker.io [containerd]=containerd [ctr]=containerd [runc]=runc [podman]=podman [buildah]=buildah [skopeo]=skopeo
	[docker-registry]=docker-registry [ip]=iproute2 [iptables]=iptables [sendmail]=postfix) ;;
load) package_of=([wrk]=wrk [taskset]=util-linux) ;;
bench) package_of=([wrk]=wrk [h2load]=nghttp2-client [taskset]=util-linux [etcd]=etcd-server [strace]=strace [dnsperf]=dnsperf [nginx]=nginx) ;;
logs) package_of=([goaccess]=goaccess) ;;
pictures) package_of=([chromium-headless-shell]=chromium-headless-shell [pngquant]=pngquant [/usr/share/fonts/opentype/inter]=fonts-inter) ;;
package) package_of=([debootstrap]=debootstrap [nsenter]=util-linux) ;;
release) package_of=([podman]=podman [gpg]=gpg [zip]=zip [update-ca-certificates]=ca-certificates) ;;
*) echo "packages.sh: unknown group $1: use build, amd64, arm64, ui, test, clients, load, bench, logs, pictures, package or release" >&2; exit 2 ;;
esac

if [[ $1 == build ]] && ! go version >/dev/null; then # prints its own error, for example if Go is too old to download a newer release
	echo "Tallygate is built with Go $(sed -n 's/^go //p' go.mod) or newer: install it from https://go.dev/dl/" >&2
	exit 1
fi

PATH=$PATH:/usr/sbin
missing=()
for command in "${!package_of[@]}"; do # or folder
	command -v "$command" >/dev/null || [[ $command == /* && -d $command ]] || missing+=("${package_of[$command]}")
done
((${#missing[@]})) || exit 0

if ! command -v apt-get >/dev/null; then
	echo "missing: ${missing[*]}. Install them with your system's package manager and run this again." >&2
	exit 1
fi
sudo=()
[[ $(id -u) == 0 ]] || sudo=(sudo)
cat >&2 <<-END
	Installing these packages and their dependencies with ${sudo[*]:+sudo }apt-get. No service is started or enabled.
	  $(printf '%s\n' "${missing[@]}" | sort -u | xargs)
END
"${sudo[@]}" apt-get update -qq

# Packages start their services through two programs, which do nothing in this installation. A
# policy-rc.d would apply to the whole machine, and stay if this script is killed.
inert=$(mktemp -d)
ln -s /bin/true "$inert"/invoke-rc.d
ln -s /bin/true "$inert"/deb-systemd-invoke

# Packages enable their services with links. Once those are removed, upgrades leave them disabled.
enabled() { find /etc/systemd/{system,user}/*.wants /etc/rc[2-5].d/S* -type l 2>/dev/null | sort || true; }
before=$(enabled)
finish() {
	rm -r "$inert"
	for link in $(comm -13 <(echo "$before") <(enabled)); do
		case $link in
		/etc/rc?.d/*) "${sudo[@]}" mv "$link" "${link/.d\/S/.d/K}" ;; # as update-rc.d disable does
		*) "${sudo[@]}" rm "$link" ;;
		esac
	done
}
trap finish EXIT
"${sudo[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends \
	-o DPkg::Path="$inert:/usr/sbin:/usr/bin:/sbin:/bin" "${missing[@]}" >/dev/null
