package cluster

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

var seed = flag.Uint64("seed", 0, "random seed; 0: choose one and log it")

func randomSeed(t *testing.T) uint64 {
	number := *seed
	if number == 0 {
		number = uint64(time.Now().UnixNano())
	}
	t.Logf("-seed %d", number)
	return number
}

// TestInvalidDataOnEveryPort sends invalid data to all ports of all nodes while they serve
// downloads.
func TestInvalidDataOnEveryPort(t *testing.T) {
	c := startCluster(t, []nodeSpec{{"eu1", "eu"}, {"us1", "us"}, {"ap1", "ap"}})
	c.awaitMembers(3, 3)
	c.nodes[0].createOrganization(t)
	ctx := context.Background()
	_, err := c.nodes[0].write(ctx, "steady", "before")
	require.NoError(t, err)
	for _, m := range c.nodes {
		require.NoError(t, m.awaitRedirect(ctx, "steady", "before"))
	}
	before := map[string]resources{}
	for _, m := range c.nodes {
		before[m.name] = m.resources(t)
	}
	logged, logStart := time.Now(), map[string]int{}
	for _, m := range c.nodes {
		logStart[m.name] = len(m.Log())
	}

	number := randomSeed(t)
	foreign := harness.NewAuthority(t)
	cert, key := foreign.Issue("node.tallygate.internal")
	pair, err := tls.LoadX509KeyPair(cert, key)
	require.NoError(t, err)
	l := startLoad(t, c.nodes, "steady", false)
	start := time.Now()
	var fuzzers sync.WaitGroup
	sent := 0
	for i, m := range c.nodes {
		for j, port := range []string{"8080", "8090", "7946", "7947", "7948"} {
			forTCP, forUDP := rand.New(rand.NewPCG(number, uint64(i*8+j))), rand.New(rand.NewPCG(^number, uint64(i*8+j)))
			n := shortOrLong(40, 1500)
			sent += 2 * n
			fuzzers.Go(func() {
				for range n {
					sendGarbage(m.host.Address+":"+port, forTCP, pair)
				}
			})
			fuzzers.Go(func() {
				for range n {
					sendPacket(m.host.Address+":"+port, forUDP)
				}
			})
		}
	}
	changes, repeated := 0, 0
	done := make(chan struct{})
	go func() { fuzzers.Wait(); close(done) }()
	for fuzzing := true; fuzzing; changes++ {
		// A busy machine can cost the leader its term, so a change may have to be repeated.
		harness.WaitFor(t, fmt.Sprint("change ", changes), func() error {
			_, err := c.nodes[changes%3].write(ctx, fmt.Sprint("moving", changes%3), fmt.Sprint("v", changes))
			if err != nil {
				repeated++
			}
			return err
		})
		select {
		case <-done:
			fuzzing = false
		case <-time.After(50 * time.Millisecond):
		}
	}
	took := time.Since(start)
	l.end(t)
	c.awaitEqualCatalogs()
	c.awaitMembers(3, 3)

	for _, m := range c.nodes {
		m.http.CloseIdleConnections()
		var now resources
		harness.WaitFor(t, m.name+" to release its connections", func() error {
			// Recording and replication open a few connections. Leaks would be in the hundreds.
			now = m.resources(t)
			if was := before[m.name]; now.descriptors > was.descriptors+16 || now.goroutines > was.goroutines+40 {
				return fmt.Errorf("before %+v, now %+v", was, now)
			}
			return nil
		})
		m.checkLogRate(t, logStart[m.name], logged)
	}
	report(t, "%d invalid messages to 15 ports in %v under %d downloads, of which 0 failed, and %d changes with %d repetitions; descriptors and goroutines before %v, after %v",
		sent, took.Round(time.Second), l.served.Load(), changes, repeated, before["eu1"], c.nodes[0].resources(t))
}

// sendGarbage connects to a TCP port and sends invalid data of a random kind.
func sendGarbage(address string, random *rand.Rand, foreign tls.Certificate) {
	conn, err := net.DialTimeout("tcp", address, 2*time.Second)
	if err != nil {
		return
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(300 * time.Millisecond))
	b := make([]byte, random.IntN(2048))
	for i := range b {
		b[i] = byte(random.Uint32())
	}
	switch random.IntN(8) {
	case 0: // random bytes
	case 1: // a TLS record header
		b = append([]byte{0x16, 3, 1, byte(random.Uint32()), byte(random.Uint32()), 1}, b...)
	case 2: // the start of a gossip label
		b = append([]byte{244, 36}, b...)
	case 3: // the gossip label of another cluster
		b = append([]byte("\xf4\x24"+"01234567-89ab-cdef-0123-456789abcdef"), b...)
	case 4: // HTTP
		b = fmt.Appendf(nil, "POST /join HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s", len(b), b)
	case 5: // HTTP/2 without TLS
		b = append([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), b...)
	case 6: // a certificate of another authority
		protocols := [][]string{{"h2"}, {"tallygate-raft/1"}, {"tallygate-join/1"}, {"x"}, nil}
		c := tls.Client(conn, &tls.Config{
			Certificates: []tls.Certificate{foreign}, InsecureSkipVerify: true, // an attacker accepts any server
			NextProtos: protocols[random.IntN(len(protocols))],
		})
		c.Write(b)
		io.Copy(io.Discard, io.LimitReader(c, 1<<20))
		return
	case 7: // nothing, until the deadline
		b = nil
	}
	conn.Write(b)
	io.Copy(io.Discard, io.LimitReader(conn, 1<<20))
}

// sendPacket sends a random UDP packet.
func sendPacket(address string, random *rand.Rand) {
	conn, err := net.Dial("udp", address)
	if err != nil {
		return
	}
	defer conn.Close()
	b := make([]byte, 1+random.IntN(1400))
	for i := range b {
		b[i] = byte(random.Uint32())
	}
	if random.IntN(2) == 0 {
		copy(b, "\xf4\x24")
	}
	conn.Write(b)
}

// resources are what a process has in use.
type resources struct{ descriptors, goroutines int }

func (m *member) resources(t *testing.T) resources {
	t.Helper()
	body, err := m.api(context.Background(), http.MethodGet, "/metrics", "")
	require.NoError(t, err)
	r := resources{descriptors: m.OpenFiles()}
	for line := range strings.Lines(string(body)) {
		if value, ok := strings.CutPrefix(line, "go_goroutines "); ok {
			fmt.Sscan(value, &r.goroutines)
		}
	}
	if r.goroutines == 0 {
		t.Fatal("/metrics has no go_goroutines")
	}
	return r
}

// checkLogRate fails the test if the node logs the same warning more than three times a minute, or a
// panic. It reads the log from an offset, which it had at the time since. Warnings about other members
// don't count: a busy machine causes them, too.
func (m *member) checkLogRate(t *testing.T, from int, since time.Time) {
	t.Helper()
	log, took := m.Log(), time.Since(since)
	lines := map[string]int{}
	for line := range strings.Lines(log[min(from, len(log)):]) {
		var entry struct{ Level, Msg, Component, Reason, Detail, Peer string }
		if json.Unmarshal([]byte(line), &entry) != nil {
			t.Errorf("%s: log line isn't JSON: %.200s", m.name, line)
			continue
		}
		if (entry.Level == "WARN" || entry.Level == "ERROR") && entry.Peer == "" {
			lines[entry.Component+": "+entry.Msg+" "+entry.Reason+messageKind(entry.Detail)]++
		}
		if strings.Contains(line, "panic") {
			t.Errorf("%s logged a panic: %s", m.name, line)
		}
	}
	for line, n := range lines {
		if n > 3*(int(took/time.Minute)+2) {
			t.Errorf("%s logged %d times in %v: %s", m.name, n, took.Round(time.Second), line)
		}
	}
}

// messageKind returns the constant beginning of a message, before addresses and numbers.
func messageKind(detail string) string {
	if i := strings.IndexAny(detail, ":'\"(0123456789"); i >= 0 {
		detail = detail[:i]
	}
	return detail
}
