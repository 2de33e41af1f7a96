package docs

import (
	"path/filepath"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// isServerGuide reports whether a page is a guide whose reader works on the gateway's server.
func isServerGuide(page string) bool {
	return filepath.Dir(page) == filepath.Join(harness.Root(), "docs", "guides") && filepath.Base(page) != "command-line.md"
}

// guideSetup is the start of each guide: servers on which the Debian package is installed. Except
// for first-release.md, eu1 is as that guide leaves it, without the package of the release.
//
// The session has its own mount namespace, so nothing here changes the machine. Each server is a
// directory, and the package's paths are links into the working directory of the process that
// follows them.
const guideSetup = `
mkdir "$HOME/root"
mount -t tmpfs tmpfs "$HOME/root"
mkdir "$HOME/root/bin"
cp -a /etc "$HOME/root/etc"
mount --bind "$HOME/root/etc" /etc
for dir in /var/lib /var/cache /var/log /mnt /etc/apt; do mount -t tmpfs tmpfs $dir; done

rm -rf /etc/tallygate
ln -s /proc/self/cwd/etc /etc/tallygate
ln -s /proc/self/cwd/data /var/lib/tallygate
ln -s "$TALLYGATE_E2E_BINARY" "$HOME/root/bin/tallygate"
sed -i '/^tallygate:/d' /etc/passwd /etc/group
echo tallygate:x:0:0::/:/bin/false >>/etc/passwd
echo tallygate:x:0: >>/etc/group
PATH=$HOME/root/bin:$HOME/root/usr/bin:$PATH

# apt installs into $HOME/root.
mkdir -p /etc/cron.daily /etc/apt/{apt.conf,preferences,sources.list}.d /var/lib/apt/lists /var/cache/apt /var/log/apt "$HOME/root/var/lib/dpkg"
touch "$HOME/root/var/lib/dpkg/status"
cat >/etc/apt/apt.conf <<END
Dir::State::status "$HOME/root/var/lib/dpkg/status";
DPkg::Options { "--root=$HOME/root"; "--force-bad-path"; };
Acquire::https::CAInfo "$CURL_CA_BUNDLE";
APT::Sandbox::User "root";
END

server() { # go to a server, and install the package there
	on $1
	[ -d etc ] || { mkdir etc data; cp "$REPOSITORY/scripts/package/config.yaml" etc; }
}
rm "$HOME/.curlrc" # guides pass -f, which conflicts with it
sudo() { [ $1 != -u ] || shift 2; "$@"; }
curl() { $machine curl "$@"; }
sh() { $machine sh "$@"; }
address_of() { grep " $1.example.org" /etc/hosts | cut -d' ' -f1; }
systemctl() {
	[ $1 != stop ] || { stop; return; }
	sed -i "s/^advertise: .*/advertise: $(address_of ${PWD##*/})/" etc/config.yaml # the reader's own address
	run run --config /etc/tallygate/config.yaml
}
lose() { # a server with its disk
	local pid=$(<"$HOME/$1/node.pid")
	kill -9 $pid
	await_exit $pid
	rm -r "$HOME/$1"/*
}
eventually() { local end=$((SECONDS + 120)); until "$@"; do [ $SECONDS -lt $end ] || return 1; sleep 0.1; done; }
has() { [ "$(tallygate sql --format csv "SELECT count(*) FROM $2" | tail -1)" = $1 ]; } # has 2 downloads
set_address() { tallygate setup get.acme.org --no-lets-encrypt -o json; }
download() { curl -fsSLO "$@" https://get.acme.org/rocket/1.2/rocket-linux-amd64.tar.gz; }
script_for() { # write join.sh on another server
	mkdir -p "$HOME/$1"
	tallygate add-node $1 --region ${1%1} --address ${2:-$(address_of $1)} >"$HOME/$1/join.sh"
}
add_node() { eventually script_for $1; (server $1; sh join.sh); } # it may replace the leader, which takes an election
while_eu1_is_down() { :; }

# systemd, for programs that run on a server.
cat >"$HOME/root/bin/systemctl" <<END
#!/bin/bash
$(declare -f run stop await_exit)
case \$1 in
enable) touch enabled ;;
restart) run run --config /etc/tallygate/config.yaml >/dev/null 2>&1 ;;
stop) stop 2>/dev/null ;;
show) sed -n "s/^\${3#*=}=//p" "$REPOSITORY/scripts/package/tallygate.service" ;;
*) exit 1 ;;
esac
END
printf '#!/bin/sh\ntail node.log\n' >"$HOME/root/bin/journalctl"
chmod +x "$HOME"/root/bin/{systemctl,journalctl}

server eu1
case $0 in *first-release.md | *story) ;; *)
	systemctl start tallygate
	set_address
	tallygate create organization name=acme ;;
esac

# The reader may have applied the README's catalog before.
case $0 in *access-logs.md) tallygate apply -f "$CATALOG" ;; esac
`
