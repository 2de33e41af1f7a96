package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
)

// Clients have addresses in 198.18.0.0/15, which is for benchmarks. Clients that really connect use the corresponding addresses in
// 127.18.0.0/15.
const (
	loggedOctet   = 198
	loopbackOctet = 127

	networkCount = 2048
	hostBits     = 6
	versionCount = 300
)

// agentFormats are format strings for User-Agents, each with a verb for a version number. None of them names a bot, so that every
// request counts as a download.
var agentFormats = []string{
	"curl/8.%d.0",
	"Wget/1.%d.4",
	"Mozilla/5.0 (Windows NT 10.0; Win64; x64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/1%02d.0.0.0 Safari/537.36",
	"python-requests/2.%d.3",
	"Homebrew/4.%d.1 (Macintosh; arm64 Mac OS X 15.1) curl/8.7.1",
	"Mozilla/5.0 (X11; Linux x86_64; rv:1%02[1]d.0) Gecko/20100101 Firefox/1%02[1]d.0",
	"Mozilla/5.0 (Windows NT 10.0; Microsoft Windows 10.0.22631; en-US) PowerShell/7.%d.1",
	"Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/17.%d Safari/605.1.15",
	"axios/1.%d.2",
	"Bazel/release 7.%d.0",
}

// visit is a request for a file.
type visit struct {
	client      int // see clientAddress
	agent, path string
}

// audience generates requests. As in real traffic, a few networks, User-Agents, versions and files are frequent, and most are rare.
// Identical requests would make caches and compression look unrealistically good.
type audience struct {
	random                        *rand.Rand
	network, agent, version, file *rand.Zipf
	agents, files                 []string
}

// newAudience returns an audience whose requests depend only on the seed.
func newAudience(seed int) *audience {
	a := &audience{random: rand.New(rand.NewPCG(uint64(seed), 1))}

	for version := 40; version > 0; version-- {
		for _, format := range agentFormats {
			a.agents = append(a.agents, fmt.Sprintf(format, version))
		}
	}
	for _, variant := range []string{"", "-static", "-debug"} {
		for _, arch := range []string{"amd64", "arm64", "386", "riscv64"} {
			for _, system := range []string{"linux", "darwin", "windows", "freebsd"} {
				a.files = append(a.files, system+"-"+arch+variant+".tgz")
			}
		}
	}

	skewed := func(choices int) *rand.Zipf { return rand.NewZipf(a.random, 1.1, 2, uint64(choices-1)) }
	a.network, a.agent = skewed(networkCount), skewed(len(a.agents))
	a.version, a.file = skewed(versionCount), skewed(len(a.files))
	return a
}

func (a *audience) next() visit {
	version := versionCount - 1 - a.version.Uint64()
	return visit{
		client: int(a.network.Uint64())<<hostBits + a.random.IntN(1<<hostBits),
		agent:  a.agents[a.agent.Uint64()],
		path:   fmt.Sprintf("%s1.%d.%d/%s", downloadPrefix, version/5, version%5, a.files[a.file.Uint64()]),
	}
}

func clientAddress(firstOctet byte, client int) net.IP {
	return net.IP{firstOctet, byte(18 + client>>16), byte(client >> 8), byte(client)}
}

// dialer connects from the client's address.
func (v visit) dialer() *net.Dialer {
	return &net.Dialer{Timeout: sendTimeout, LocalAddr: &net.TCPAddr{IP: clientAddress(loopbackOctet, v.client)}}
}

// writeNetworks writes a database with the country and the autonomous system of each client.
func writeNetworks(path string) error {
	tree, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: "Bench-Country-ASN", RecordSize: 24, IncludeReservedNetworks: true})
	if err != nil {
		return err
	}

	for n := range networkCount {
		for _, octet := range []byte{loggedOctet, loopbackOctet} {
			network := &net.IPNet{IP: clientAddress(octet, n<<hostBits), Mask: net.CIDRMask(32-hostBits, 32)}
			if err := tree.Insert(network, networkRecord(n)); err != nil {
				return err
			}
		}
	}

	// h2load can't choose its address.
	localhost := &net.IPNet{IP: net.IP{127, 0, 0, 1}, Mask: net.CIDRMask(32, 32)}
	if err := tree.Insert(localhost, networkRecord(0)); err != nil {
		return err
	}

	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = tree.WriteTo(f)
	return errors.Join(err, f.Close())
}

func networkRecord(n int) mmdbtype.Map {
	const firstPrivateASN = 4_200_000_000
	countries := strings.Fields("US DE CN IN GB FR JP NL BR CA SG KR AU SE PL IE CH ES IT FI TW CZ UA ID VN TR MX AT NO ZA AR")
	kinds := []string{"hosting", "residential", "hosting", "residential", "business", "cellular", "business", "college"}

	return mmdbtype.Map{
		"country": mmdbtype.Map{"iso_code": mmdbtype.String(countries[n%len(countries)])},
		"traits": mmdbtype.Map{
			"autonomous_system_number":       mmdbtype.Uint32(firstPrivateASN + uint32(n)),
			"autonomous_system_organization": mmdbtype.String(fmt.Sprintf("Example Networks %d", n)),
			"user_type":                      mmdbtype.String(kinds[n%len(kinds)]),
		},
	}
}

// writeAccessLog writes downloads in the combined format, spread evenly over a period.
func writeAccessLog(path string, lines int, over period) error {
	return writeVisits(path, lines, over, func(w io.Writer, v visit, at time.Time) {
		fmt.Fprintf(w, "%s - - [%s] \"GET %s HTTP/1.1\" 200 4378624 \"-\" \"%s\"\n",
			clientAddress(loggedOctet, v.client), at.Format("02/Jan/2006:15:04:05 -0700"), v.path, v.agent)
	})
}

// writeAccountEvents is like writeAccessLog, but writes JSON lines. Each has the variable "account", which differs between clients.
func writeAccountEvents(path string, lines int, over period) error {
	return writeVisits(path, lines, over, func(w io.Writer, v visit, at time.Time) {
		version, file, _ := strings.Cut(strings.TrimPrefix(v.path, downloadPrefix), "/")
		fmt.Fprintf(w, `{"$time":%q,"$remote_address":%q,"$user_agent":%q,"$version":%q,"file":%q,"account":"customer-%d"}`+"\n",
			at.Format(time.RFC3339), clientAddress(loggedOctet, v.client), v.agent, version, file, v.client)
	})
}

func writeVisits(path string, lines int, over period, writeLine func(io.Writer, visit, time.Time)) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}

	visitors := newAudience(0)
	start := over.first()
	step := time.Duration(over.days) * 24 * time.Hour / time.Duration(lines)

	w := bufio.NewWriter(f)
	for i := range lines {
		writeLine(w, visitors.next(), start.Add(step*time.Duration(i)))
	}
	return errors.Join(w.Flush(), f.Close())
}

// writeInputs writes what is needed to repeat the import of the benchmark "logs" by hand, such as for a profile.
func writeInputs(dir string, lines int) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return errors.Join(
		os.WriteFile(filepath.Join(dir, "catalog.yaml"), []byte(catalog), 0o644),
		writeNetworks(filepath.Join(dir, networksFile)),
		writeAccessLog(filepath.Join(dir, accessLog), lines, lastMonth),
	)
}
