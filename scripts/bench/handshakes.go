package main

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

// handshakePlan configures a load in which every request opens a new connection.
type handshakePlan struct {
	Address string
	Resume  bool // whether to resume TLS sessions
	Length  turnLength
	Seed    int
}

func sendOnNewConnections(address string, length turnLength, seed int) (traffic, error) {
	return handshakePlan{Address: address, Length: length, Seed: seed}.start()
}

func sendOnResumedSessions(address string, length turnLength, seed int) (traffic, error) {
	return handshakePlan{Address: address, Length: length, Seed: seed, Resume: true}.start()
}

// start runs the plan in another process, on the core for load generators, and waits for its result.
func (p handshakePlan) start() (traffic, error) {
	self, err := os.Executable()
	if err != nil {
		return traffic{}, err
	}
	plan, err := json.Marshal(p)
	if err != nil {
		return traffic{}, err
	}

	cmd := pinned(1, self, "-handshakes")
	cmd.Stdin = bytes.NewReader(plan)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return traffic{}, fmt.Errorf("load generator: %w", err)
	}

	var result traffic
	err = json.Unmarshal(out, &result)
	return result, err
}

// runHandshakes reads a [handshakePlan] as JSON, runs it, and writes the resulting [traffic]. h2load and wrk can't do this: they
// have no option to control session resumption, and don't report which handshakes were resumed.
func runHandshakes(in io.Reader, out io.Writer) error {
	const clients = 8

	var plan handshakePlan
	if err := json.NewDecoder(in).Decode(&plan); err != nil {
		return err
	}

	var redirects atomic.Int64
	var working errgroup.Group
	begin := time.Now()
	isOver := func(sent int) bool {
		if plan.Length.Redirects > 0 {
			return sent*clients >= plan.Length.Redirects
		}
		return time.Since(begin) >= plan.Length.Duration
	}

	for client := range clients {
		visitors := newAudience(plan.Seed*clients + client)
		config := clientTLS()
		if plan.Resume {
			config.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		}

		working.Go(func() error {
			for sent := 0; !isOver(sent); sent++ {
				hasSession := plan.Resume && sent > 0
				if err := requestOnce(plan.Address, config, visitors.next(), hasSession); err != nil {
					return err
				}
				redirects.Add(1)
			}
			return nil
		})
	}
	if err := working.Wait(); err != nil {
		return err
	}

	return json.NewEncoder(out).Encode(traffic{Redirects: int(redirects.Load()), Elapsed: time.Since(begin)})
}

func clientTLS() *tls.Config {
	return &tls.Config{
		ServerName:         downloadHost,
		InsecureSkipVerify: true, // self-signed
		MinVersion:         tls.VersionTLS13,
		NextProtos:         []string{"http/1.1"},
		// Go servers would choose a post-quantum key exchange, which costs more, and which
		// nginx lacks before OpenSSL 3.5.
		CurvePreferences: []tls.CurveID{tls.X25519},
	}
}

// requestOnce connects, sends one request and checks the response. An http.Client would take more
// CPU time than the servers that it measures.
func requestOnce(address string, config *tls.Config, v visit, wantResumed bool) error {
	request := "GET " + v.path + " HTTP/1.1\r\n" +
		"Host: " + downloadHost + "\r\n" +
		"User-Agent: " + v.agent + "\r\n" +
		"Connection: close\r\n\r\n"

	plain, err := v.dialer().Dial("tcp", address)
	if err != nil {
		return err
	}
	conn := tls.Client(plain, config)
	defer conn.Close() //nolint:errcheck // the server may have closed it first
	if err := conn.SetDeadline(time.Now().Add(sendTimeout)); err != nil {
		return err
	}

	if _, err := io.WriteString(conn, request); err != nil {
		return err
	}
	resumed := conn.ConnectionState().DidResume
	if resumed != wantResumed {
		return fmt.Errorf("session resumed: %t, want %t", resumed, wantResumed)
	}

	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.Proto != "HTTP/1.1" {
		return fmt.Errorf("got %s, want HTTP/1.1", resp.Proto)
	}
	return checkRedirect(resp, v)
}

// checkRedirect fails unless a response is the redirect that all servers are configured to return. It reads
// the body, because a transport otherwise closes a connection of HTTP/1.1.
func checkRedirect(resp *http.Response, v visit) error {
	if _, err := io.Copy(io.Discard, resp.Body); err != nil {
		return err
	}

	location, want := resp.Header.Get("Location"), locationOf(v.path)
	if resp.StatusCode != http.StatusFound || location != want {
		return fmt.Errorf("got %s with Location %q, want 302 with %q", resp.Status, location, want)
	}
	return nil
}
