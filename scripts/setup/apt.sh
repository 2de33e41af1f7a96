#!/usr/bin/env bash
# Installs as many of these packages as possible with apt-get, without starting or enabling a service.
# usage: apt.sh PACKAGE...
set -euo pipefail

sudo=
if [[ $(id -u) != 0 ]]; then
	sudo=sudo
	if ! command -v sudo >/dev/null; then
		echo "Only root can install packages, and there is no sudo." >&2
		exit 1
	fi
fi

cat >&2 <<-END
	Installing these packages and their dependencies with ${sudo:+sudo }apt-get. No service is started or enabled.
	  $*
END
$sudo true # ends here if sudo refuses, instead of asking again for each command

# One broken source fails the update, but the others may have all that is needed.
$sudo apt-get update -qq || true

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
		/etc/rc?.d/*) $sudo mv "$link" "${link/.d\/S/.d/K}" ;; # as update-rc.d disable does
		*) $sudo rm "$link" ;;
		esac
	done
}
trap finish EXIT

# --no-remove protects what is installed: Debian's npm, for example, conflicts with the Node.js of other makers.
install() {
	$sudo env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends --no-remove \
		-o DPkg::Path="$inert:/usr/sbin:/usr/bin:/sbin:/bin" "$@" >/dev/null
}

# apt-get installs nothing if it lacks one of the packages.
if ! install "$@" && (($# > 1)); then
	for package in "$@"; do
		install "$package" || true
	done
fi
