// Package docs runs the commands in the README, CONTRIBUTING.md and every page in docs. Each guide
// runs on a server with the Debian package. The sections of operations.md run separately, while
// users download. Blocks in these pages mean:
//
//   - ```sh runs after the page's earlier blocks, in the same directory;
//   - ```sh later NAME runs where a comment has the command NAME;
//   - ```sh last runs at the end of the page;
//   - ```sh skip: REASON doesn't run;
//   - ```console has commands after "$ ", each followed by lines of its output;
//   - <!-- sh: COMMAND --> runs, but readers don't see it.
package docs

import (
	"cmp"
	"iter"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.MainInSandbox(m)) }

// shellSetup is the start of each session, on the machine eu1.
const shellSetup = `
unset BASH_ENV
set -eE
exec 2>&1
trap failed ERR
trap 'stop_all' EXIT

failed() {
	grep -h 'level=[WE]' "$HOME"/*/node.log | tail -n 20
	for i in ${!BASH_SOURCE[@]}; do
		[ "${BASH_SOURCE[i]}" != "$0" ] || { line=${BASH_LINENO[i-1]}; echo "$0:$line failed: $(sed -n "${line}p" "$0")"; return; }
	done
	echo "failed before the first command: $BASH_COMMAND"
}

on() { mkdir -p "$HOME/$1" && cd "$HOME/$1" && machine="nsenter --net=/run/netns/$1"; } # go to a machine
run() {
	stop
	$machine "$TALLYGATE_E2E_BINARY" "$@" >node.log 2>&1 & echo $! >node.pid
	until $machine curl --fail-with-body --silent --output ready http://localhost:8090/readyz; do
		kill -0 $(<node.pid) 2>/dev/null || { cat node.log ready; return 1; }
		sleep 0.05
	done
}
await_exit() { while grep -qs '^State:.[^Z]' /proc/$1/task/*/status; do sleep 0.05; done; } # also of another shell's child
stop() { [ ! -e node.pid ] || { kill $(<node.pid) && await_exit $(<node.pid) || :; rm node.pid; }; }
stop_all() {
	local pid nodes=$(cat "$HOME"/*/node.pid 2>/dev/null || :)
	kill $(printf '%s\n' $(jobs -pr) $nodes | sort -u) || :
	wait
	for pid in $nodes; do await_exit $pid; done
}
tallygate() { if [ "$1" = run ]; then run "$@"; else "$TALLYGATE_E2E_BINARY" "$@"; fi; }
bin/tallygate() { tallygate "$@"; }
scp() {
	case $2 in
	*:) mkdir -p "$HOME/${2%%.*}" && cp "$1" "$HOME/${2%%.*}" ;;
	*) cp "$HOME/${1/.example.org:/\/}" "$2" ;;
	esac
}
make() { grep -q "^$1:" "$REPOSITORY/Makefile"; }
.ci/run() { [ -x "$REPOSITORY/.ci/run" ]; }
go() { ls -d $(printf '%s\n' "$@" | sed -n "s|^\./\([a-z0-9/]*\).*|$REPOSITORY/\1|p") >/dev/null; }
docker() { podman --root "$HOME/images" --storage-driver vfs --cgroup-manager cgroupfs --events-backend file "$@"; }
shows() { tr -s ' \t' ' ' <<<"$output" | grep -qF -- "$(tr -s ' \t' ' ' <<<"$1")" || { echo "not in the output: $1"; echo "$output"; return 1; }; }
add_release() {
	tallygate create package acme type=file name=rocket domains=get.acme.org 'incoming_path=/rocket/{version}/{file}' \
		'outgoing_url=https://github.com/acme/rocket/releases/download/v{version}/{file}'
}

on eu1
echo fail-with-body >"$HOME/.curlrc"
`

// pageSetup is the start of a page that is no guide: the reader has the README's catalog file.
// Except for the README and CONTRIBUTING.md, a node is running with this catalog and the package of first-release.md.
const pageSetup = `
cp "$CATALOG" catalog.yaml
case $0 in *README.md | *CONTRIBUTING.md) ;; *)
	tallygate run
	tallygate apply -f catalog.yaml
	add_release
	TOKEN=$(tallygate token create docs) ;;
esac
`

// operationsSetup is the start of each section of operations.md: a gateway whose users find its
// nodes over DNS. In the end, no download may have failed, and no data may be lost.
const operationsSetup = `
dns() { # set the nodes in DNS and wait until users know; without nodes, downloads pause
	echo "$*" >"$HOME/dns.new"
	mv "$HOME/dns.new" "$HOME/dns"
	until cmp -s "$HOME/dns" "$HOME/dns.known"; do sleep 0.05; done
}
users() {
	while :; do
		cp "$HOME/dns" "$HOME/dns.known"
		read -r nodes <"$HOME/dns.known"
		case $nodes in closed) return ;; "") sleep 0.1; continue ;; esac
		at=$(for node in $nodes; do grep " $node.example.org" /etc/hosts; done | cut -d' ' -f1 | paste -sd,)
		curl --silent --show-error --resolve "get.acme.org:443:$at" --output /dev/null --write-out "%{http_code} from $nodes\n" \
			https://get.acme.org/dl/1.2/linux.tgz || :
		sleep 0.1 # limits the rate
	done
}
member() { # start another machine as a member, and stay on this one
	local here=$PWD before=$machine
	on $1
	scp eu1.example.org:data/cluster.key .
	tallygate run --name $1 --region ${1%1} --join eu1.example.org --cluster-key-file cluster.key
	cd "$here"
	machine=$before
}
voters() { until [ $(tallygate members | grep -cE ' (leader|voter) +alive .* complete$') = $1 ]; do sleep 0.2; done; } # with all events
lose() { kill -9 $(<"$HOME/$1/node.pid"); }
state() {
	tallygate export | grep -v '^#' # comments have the version
	tallygate user list | cut -d' ' -f1
	$machine "$TALLYGATE_E2E_BINARY" get package acme --addr http://localhost:8090 --token $TOKEN
}
check_service() { # check downloads and data on the current machine
	dns closed
	wait $users
	[ -s "$HOME/downloads" ]
	! grep -v '^302 ' "$HOME/downloads" || { echo "these downloads failed"; return 1; }
	for ((i = 0; ; i++)); do
		counted=$(tallygate sql --format csv "SELECT count(*) FROM downloads WHERE package = 'rocket-cli'" | tail -1)
		[ "$counted" != $(wc -l <"$HOME/downloads") ] || break
		if [ $i = 1000 ]; then
			echo "$counted downloads counted, want $(wc -l <"$HOME/downloads")"
			tallygate sql "SELECT node, uncounted, count(*) FROM events GROUP BY ALL"
			return 1
		fi
		sleep 0.2
	done
	state | diff "$HOME/state" -
}

certificate=$TALLYGATE_GATEWAY_TLS_CERT key=$TALLYGATE_GATEWAY_TLS_KEY
unset TALLYGATE_GATEWAY_TLS_CERT TALLYGATE_GATEWAY_TLS_KEY
tallygate run --name eu1 --region eu
tallygate certificate set --domain get.acme.org --cert $certificate --key $key
tallygate user create kim
state >"$HOME/state"
echo eu1 >"$HOME/dns"
users >"$HOME/downloads" 2>&1 & users=$!
`

func TestDocumentedCommandsWork(t *testing.T) {
	harness.NeedsSandbox(t)
	harness.Needs(t, "bash", "curl", "dig", "podman", "pip", "apt", "dpkg-deb")
	harness.NeedsOneDay(t)
	network := harness.NewNetwork(t, map[string]string{
		"get.acme.org":    "127.0.0.1",
		"eu1.example.org": "10.77.0.2", "eu2.example.org": "10.77.0.3", "us1.example.org": "10.77.0.4", "ap1.example.org": "10.77.0.5",
		"github.com": "10.77.1.1", "ghcr.io": "10.77.1.2", "pypi.org": "10.77.1.3",
		"api.github.com": "10.77.1.4", "download.db-ip.com": "10.77.1.5", "api.scarf.sh": "10.77.1.6",
		mailServer: "10.77.1.7",
	})
	authority := harness.NewAuthority(t)
	serveInternet(t, network, authority)

	cert, key := authority.Issue("get.acme.org")
	nextCert, nextKey := authority.Issue("get.acme.org")
	dir := t.TempDir()
	readme, err := os.ReadFile(harness.Root() + "/README.md")
	require.NoError(t, err)
	_, catalog, _ := strings.Cut(string(readme), "```yaml\n")
	catalog, _, _ = strings.Cut(catalog, "```")
	write(t, dir+"/catalog.yaml", catalog)
	write(t, dir+"/session", shellSetup+pageSetup)
	write(t, dir+"/guide", shellSetup+guideSetup)
	write(t, dir+"/service", shellSetup+pageSetup+operationsSetup)
	run := slices.Concat([]string{"env", "-i"}, authority.Env(), []string{
		"PATH=" + os.Getenv("PATH"), "TALLYGATE_E2E_BINARY=" + harness.Binary(),
		"CURL_CA_BUNDLE=" + authority.File, "PIP_CERT=" + authority.File, "PIP_CONFIG_FILE=/dev/null", "PIP_TARGET=" + dir + "/python",
		"CATALOG=" + dir + "/catalog.yaml", "REPOSITORY=" + harness.Root(),
		"TALLYGATE_ALLOW_PRIVATE_ORIGINS=true", "TALLYGATE_GATEWAY_TLS_LISTEN=:443", "TALLYGATE_GATEWAY_TLS_CERT=" + cert, "TALLYGATE_GATEWAY_TLS_KEY=" + key,
		"NEXT_CERT=" + nextCert, "NEXT_KEY=" + nextKey,
	})
	reader := network.Host("eu1", "10.77.0.2")
	servers := []*harness.Host{reader, network.Host("eu2", "10.77.0.3"), network.Host("us1", "10.77.0.4"), network.Host("ap1", "10.77.0.5")}
	try := func(t *testing.T, session, file, commands string) {
		t.Helper()
		write(t, file, commands)
		home, err := os.MkdirTemp("", "home") // the path of t.TempDir is too long for sockets
		require.NoError(t, err)
		defer os.RemoveAll(home)
		_, err = reader.TryWithin(3*harness.Patience, nil, slices.Concat(run, []string{"BASH_ENV=" + dir + "/" + session, "HOME=" + home, "bash", file})...)
		assert.NoError(t, err)
	}

	var pages []string
	for _, pattern := range []string{"/README.md", "/CONTRIBUTING.md", "/docs/*.md", "/docs/*/*.md"} {
		found, err := filepath.Glob(harness.Root() + pattern)
		require.NoError(t, err)
		pages = append(pages, found...)
	}
	for _, page := range pages {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		commands := extractCommands(t, string(text))
		runsBehindNAT := filepath.Base(page) == onlyInStory || filepath.Base(page) == growingGuide
		if strings.TrimSpace(commands) == "" || runsBehindNAT {
			continue
		}

		t.Run(strings.ReplaceAll(strings.TrimPrefix(page, harness.Root()+"/"), "/", "-"), func(t *testing.T) {
			file := filepath.Join(dir, filepath.Base(page))
			switch name := filepath.Base(page); {
			case name == "operations.md":
				harness.Long(t, "adds, moves and removes many nodes")
				for title, section := range sections(string(text), commands) {
					t.Run(title, func(t *testing.T) { try(t, "service", file, section+"check_service") })
				}
			case isServerGuide(page):
				try(t, "guide", file, commands)
			default:
				try(t, "session", file, commands)
			}
		})
	}

	// These come last, because they change the network.
	var nat sync.Once
	tryBehindNAT := func(t *testing.T, name, commands string) {
		t.Helper()
		harness.Needs(t, "iptables")
		nat.Do(func() { putBehindNAT(t, servers) })
		try(t, "guide", filepath.Join(dir, name), commands)
	}
	t.Run("docs-guides-"+growingGuide, func(t *testing.T) {
		harness.Long(t, "starts three nodes")
		tryBehindNAT(t, growingGuide, growing(t, network, authority))
	})
	t.Run("mistakes while joining", func(t *testing.T) {
		harness.Long(t, "waits for joins that fail")
		tryBehindNAT(t, "mistakes", joinMistakes)
	})
	t.Run("joining over IPv6 and other ports", func(t *testing.T) {
		harness.Long(t, "starts two nodes")
		tryBehindNAT(t, "ipv6", joinOverIPv6)
	})
	t.Run("story", func(t *testing.T) {
		harness.Long(t, "follows the guides from the last release through an upgrade and two losses")
		tryBehindNAT(t, "story", story(t))
	})
}

// sections returns the commands of each section that has any, with the line numbers of the page.
func sections(page, commands string) iter.Seq2[string, string] {
	return func(yield func(title, commands string) bool) {
		lines, before, title := strings.Split(commands, "\n"), 0, ""
		end := func(at int) bool {
			section := strings.Join(lines[before:at], "\n")
			return strings.TrimSpace(section) == "" || yield(title, strings.Repeat("\n", before)+section+"\n")
		}
		for i, line := range strings.Split(page, "\n") {
			if next, ok := strings.CutPrefix(line, "## "); ok {
				if !end(i) {
					return
				}
				before, title = i, next
			}
		}
		end(len(lines))
	}
}

var (
	hiddenCommand = regexp.MustCompile(`^<!-- sh: (.*) -->$`)
	// unfencedCommand matches a command in an indented block.
	unfencedCommand = regexp.MustCompile(`^( {4}|\t)\s*(\$ )?(sudo |bin/)?(tallygate|curl|docker|make|go|apt) `)
)

// extractCommands returns a page's commands on the same lines as in the page.
func extractCommands(t *testing.T, page string) string {
	t.Helper()
	var out strings.Builder
	block, end := "", "" // language of the current block, and the replacement for its last line
	last := ""
	for i, line := range strings.Split(page, "\n") {
		info, fence := strings.CutPrefix(line, "```")
		switch {
		case fence && block != "":
			line, block, end = end, "", ""
		case fence:
			line, block = "", cmp.Or(info, "text")
			if name, later := strings.CutPrefix(info, "sh later "); later {
				line, block, end = name+"() {", "sh", "}"
			}
			if info == "sh last" {
				line, block, end = "last_block() {", "sh", "}"
				last = "last_block\n"
			}
		case block == "sh":
		case block == "console" && strings.HasPrefix(line, "$ "):
			line = "output=$(" + line[2:] + " 2>&1) || :"
		case block == "console":
			line = "shows '" + strings.ReplaceAll(line, "'", `'\''`) + "'"
		case block == "" && hiddenCommand.MatchString(line):
			line = hiddenCommand.FindStringSubmatch(line)[1]
		default:
			if unfencedCommand.MatchString(line) {
				t.Errorf("line %d: put commands into a block that begins with ```sh", i+1)
			}
			line = ""
		}
		out.WriteString(line + "\n")
	}
	return out.String() + last
}

func write(t *testing.T, file, text string) {
	t.Helper()
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
}
