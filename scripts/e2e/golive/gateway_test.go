package golive

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const adminURL = "https://get.acme.org/admin"

// gateway is a single node that its owner leaves alone.
type gateway struct {
	*walk
	*outside
	t      *testing.T
	issuer *issuer

	process *harness.Process
	node    *harness.Node // only to read its state through the socket
	fileURL string
	counted int // downloads, when the server was lost
}

// moveTo continues on an empty server, whose home directory has a small disk.
func (g *gateway) moveTo(host *harness.Host) {
	g.server = newMachine(g.t, host, g.issuer.roots)
	home := g.server.root + "/root"
	require.NoError(g.t, syscall.Mount(harness.SmallDisk(g.t, "640m"), home, "", syscall.MS_BIND, ""))
	g.t.Cleanup(func() { _ = syscall.Unmount(home, syscall.MNT_DETACH) })

	g.node = &harness.Node{Dir: home + "/data"}
}

func (g *gateway) start() {
	g.process = g.time.Start(g.server.Host, "the node on "+g.server.Name, harness.Binary(), runCommand(g.server)...)
	g.countDownloads()
}

// countDownloads waits until the statistics can be read.
func (g *gateway) countDownloads() int {
	var rows []struct{ N int }
	harness.WaitFor(g.t, "the statistics", func() error {
		g.process.Alive()
		return g.node.Call(http.MethodPost, "/v1/sql", map[string]string{"query": "SELECT count(*) AS n FROM downloads", "format": "json"}, &rows)
	})
	return rows[0].N
}

// download waits until a request is counted. Otherwise, the next step of time could delay it by days.
func (g *gateway) download() {
	g.t.Helper()
	before := g.countDownloads()
	g.request()

	harness.WaitFor(g.t, "the download to be counted", func() error {
		if g.countDownloads() <= before {
			return fmt.Errorf("there are still %d", before)
		}
		return nil
	})
}

// request asks for the project's file, and returns the gateway's certificate, which must be valid.
func (g *gateway) request() *x509.Certificate {
	g.t.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(g.issuer.roots)
	transport := &http.Transport{
		TLSClientConfig:   &tls.Config{RootCAs: roots, Time: g.time.Now},
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, g.server.Address+":443")
		},
	}

	ctx, cancel := context.WithTimeout(g.t.Context(), harness.Patience)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, g.fileURL, nil)
	require.NoError(g.t, err)
	req.Header.Set("User-Agent", "curl/8.5.0")

	resp, err := transport.RoundTrip(req)
	require.NoError(g.t, err)
	defer resp.Body.Close()
	if !strings.Contains(resp.Header.Get("Location"), forge) {
		g.t.Fatalf("%s: got %s to %q, want a redirect to the forge", g.fileURL, resp.Status, resp.Header.Get("Location"))
	}
	return resp.TLS.PeerCertificates[0]
}

// run lets at least roundInterval pass, and waits until the archive is up to date.
func (g *gateway) run(d time.Duration) {
	g.t.Helper()
	due := g.time.Now().Add(d)
	g.time.Pass(d)
	g.awaitRound(due)
}

// awaitRound waits for a round of the archive after a time. It needs a further step only if the last one came just before the
// archive began its pause.
func (g *gateway) awaitRound(due time.Time) {
	g.t.Helper()
	g.passAfter(20*time.Second, "a round of the archive", roundInterval, func() error {
		return checkSafeguard(g.node, "archive", func(s safeguard) bool { return s.LastSuccess.After(due) })
	})
}

// runWell is [gateway.run] for a node that must send a heartbeat, and have no problem.
func (g *gateway) runWell(d time.Duration) {
	g.t.Helper()
	beats := g.beats.from(g.server.Host)
	g.run(d)

	g.awaitMore("a heartbeat", g.beats, g.server.Host, beats)
	harness.WaitFor(g.t, "no problems", func() error { return checkProblems(g.node) })
}

// awaitRecovery waits until the node is well again, without its owner's help.
func (g *gateway) awaitRecovery() {
	g.t.Helper()
	g.passUntil("the end of all problems", time.Hour, func() error { return checkProblems(g.node) })
	g.runWell(roundInterval)
	g.runWell(roundInterval)
}

// expectSilence waits until the node holds back its heartbeat, and checks that the monitor would raise its alarm.
func (g *gateway) expectSilence() {
	g.t.Helper()
	isHeldBack := func() error {
		return checkSafeguard(g.node, "heartbeat", func(s safeguard) bool { return strings.HasPrefix(s.Problem, "no heartbeat is sent") })
	}
	g.passUntil("the heartbeat to stop", beatInterval, isHeldBack)

	beats, alarm := g.beats.from(g.server.Host), g.time.Now().Add(beatInterval+monitorGrace)
	g.passUntil("the monitor's alarm", monitorGrace, func() error {
		if g.time.Now().Before(alarm) {
			return errors.New("it isn't due")
		}
		return isHeldBack()
	})
	if n := g.beats.from(g.server.Host) - beats; n > 0 {
		g.t.Errorf("%d heartbeats arrived although the node says that it sends none", n)
	}
}

// expectNoOtherMail empties the mailbox. It may have statistics, and subjects that match some regular expressions.
func (g *gateway) expectNoOtherMail(allowed ...string) {
	g.t.Helper()
	expected := regexp.MustCompile(strings.Join(append(allowed, `^acme: .* downloads? (last week|in \w+)`), "|"))

	for _, m := range g.mail.takeAll() {
		if expected.MatchString(m.subject) {
			g.t.Logf("also: %s\n%.600s", m.subject, m.text)
		} else {
			g.t.Errorf("unexpected message: %s\n%s", m.subject, m.text)
		}
	}
}
