package docs

import (
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// onlyInStory is the guide that needs two versions.
const onlyInStory = "upgrade.md"

// story returns the commands of a maintainer who begins with the last release, and follows the guides in a row.
func story(t *testing.T) string {
	t.Helper()
	return strings.Join([]string{
		"old='" + harness.Released(t, harness.PreviousRelease(t)) + "'",
		storySetup,

		guide(t, "first-release.md"),
		guide(t, "backup-and-restore.md", "Keep an archive", "Keep daily files"),
		guide(t, growingGuide, "2. Prepare the first node"),
		"add_node us1; add_node ap1",
		"echo 'join: [us1.example.org, ap1.example.org]' >>etc/config.yaml",
		guide(t, growingGuide, "4. Check the cluster", "6. Try losing one"),
		"all_is_well; before_upgrade=$downloads",

		guide(t, onlyInStory, "Upgrade"),
		"tallygate create organization name=later",
		guide(t, onlyInStory, "Go back"),
		"downloads=$before_upgrade; all_is_well; tallygate get organization | grep later && false",
		`offered=$new; on_each "eu1 us1 ap1" upgrade download; all_is_well`,

		guide(t, growingGuide, "Replace a lost server"),
		"all_is_well; /etc/cron.daily/tallygate-backup; lose us1; lose ap1",

		guide(t, "backup-and-restore.md", "Restore on a new server"),
		"add_node us1; add_node ap1; all_is_well",
	}, "\n")
}

// guide returns the commands in some sections of a guide, or in all.
func guide(t *testing.T, name string, titles ...string) string {
	t.Helper()
	page := string(read(t, filepath.Join(harness.Root(), "docs", "guides", name)))
	all := extractCommands(t, page)
	if len(titles) == 0 {
		return all
	}

	var chosen strings.Builder
	byTitle := maps.Collect(sections(page, all))
	for _, title := range titles {
		if byTitle[title] == "" {
			t.Fatalf("%s has no commands under %q", name, title)
		}
		chosen.WriteString(byTitle[title])
	}
	return chosen.String()
}

// storySetup adapts guideSetup. Each server has its own version, and the expected figures add up over the whole story.
const storySetup = `
wrap() { eval "plain_$(declare -f $1)"; } # keeps a function under another name

new=$TALLYGATE_E2E_BINARY offered=$old
TALLYGATE_E2E_BINARY=/proc/self/cwd/program
ln -sf $TALLYGATE_E2E_BINARY "$HOME/root/bin/tallygate"
wrap server
server() { plain_server $1; [ -e program ] || ln -s "$offered" program; }
apt() {
	case $* in */new/*) ln -sf "$new" program ;; *) ln -sf "$old" program ;; esac
	[ ! -e node.pid ] || systemctl restart
}
on_each() { # SERVERS COMMAND...
	local here=${PWD##*/} name command
	for name in $1; do
		server $name
		for command in "${@:2}"; do $command; done
	done
	server $here
}

downloads=0
wrap curl
curl() { plain_curl "$@"; [[ $* != *.tar.gz ]] || downloads=$((downloads + 1)); }
wrap has
has() { plain_has $downloads downloads; }
wrap tallygate
tallygate() { # unless asked, the last release leaves today out of its statistics
	[ $1 != stats ] || set -- "$@" --to "$(date -u +%F)"
	plain_tallygate "$@"
}
wrap shows
shows() { plain_shows "${1/#Downloads ?/Downloads $downloads}"; }
add_release() { :; }

is_healthy() { tallygate health >health; grep -q 'All healthy' health; }
settles() { eventually complete; eventually has; eventually is_healthy || { cat health; false; }; }
all_is_well() { on_each "${PWD##*/} us1 ap1" settles; }

server eu1
`

// putBehindNAT leaves each server only a private address, which the others can't reach. As in a cloud, a router
// translates the public one.
func putBehindNAT(t *testing.T, servers []*harness.Host) {
	t.Helper()
	const script = `
		echo 1 >/proc/sys/net/ipv4/ip_forward
		for setting in /proc/sys/net/ipv4/conf/*/send_redirects /proc/sys/net/bridge/bridge-nf-call-iptables; do
			[ ! -e $setting ] || echo 0 >$setting
		done

		ip addr add $private.1/24 dev tallygate
		ip -n $name addr flush eth0
		ip -n $name addr add $private.5/24 dev eth0
		ip -n $name route add default via $private.1
		ip -n $name route add unreachable 172.31.0.0/16

		iptables -t nat -A PREROUTING -d $public -j DNAT --to-destination $private.5
		iptables -t nat -A POSTROUTING -s $private.5 -j SNAT --to-source $public`

	for i, s := range servers {
		harness.Command(t, "sh", "-ec", fmt.Sprintf("name=%s public=%s private=172.31.%d%s", s.Name, s.Address, i, script))
	}
}
