package clientaddress

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Without this, an operator only sees that twenty machines are counted as one.
func TestProxiesThatHideClientsAreFound(t *testing.T) {
	const setting = "--trusted-proxies "
	type request struct {
		peer   string
		header []string // names and values
	}
	tests := map[string]struct {
		trusted  string
		requests []request
		want     string // part of the only problem; empty: none
	}{
		"a private peer that forwards for two clients": {
			requests: []request{{"172.18.0.3:99", []string{"X-Forwarded-For", "203.0.113.1"}}, {"172.18.0.3:98", []string{"X-Forwarded-For", "203.0.113.2"}}},
			want:     setting + "172.18.0.3",
		},
		"the same with the standard header": {
			requests: []request{{"[fd00::3]:99", []string{"Forwarded", "for=203.0.113.1"}}, {"[fd00::3]:99", []string{"Forwarded", "for=203.0.113.2;proto=https"}}},
			want:     setting + "fd00::3",
		},
		"a second proxy in front of a trusted one": {
			trusted:  "172.18.0.0/24",
			requests: []request{{"172.18.0.3:99", []string{"X-Forwarded-For", "203.0.113.1, 100.64.7.7"}}, {"172.18.0.4:99", []string{"X-Forwarded-For", "203.0.113.2, 100.64.7.7"}}},
			want:     setting + "172.18.0.0/24,100.64.7.7",
		},
		"a second proxy in front of a trusted address": {
			trusted:  "172.18.0.3/32",
			requests: []request{{"172.18.0.3:99", []string{"X-Forwarded-For", "203.0.113.1, 10.0.0.7"}}, {"172.18.0.3:99", []string{"X-Forwarded-For", "203.0.113.2, 10.0.0.7"}}},
			want:     setting + "172.18.0.3,10.0.0.7",
		},
		"a trusted proxy that sends only X-Real-IP": {
			trusted:  "172.18.0.3/32",
			requests: []request{{"172.18.0.3:99", []string{"X-Real-Ip", "203.0.113.1"}}, {"172.18.0.3:99", []string{"X-Real-Ip", "203.0.113.2"}}},
			want:     "proxy_set_header X-Forwarded-For",
		},
		"a link-local peer": {
			requests: []request{{"169.254.0.3:99", []string{"X-Forwarded-For", "203.0.113.1"}}, {"169.254.0.3:99", []string{"X-Forwarded-For", "203.0.113.2"}}},
			want:     setting + "169.254.0.3",
		},
		"private clients of a trusted proxy": {
			trusted:  "172.18.0.3/32",
			requests: []request{{"172.18.0.3:99", []string{"X-Forwarded-For", "10.0.0.7"}}, {"172.18.0.3:99", []string{"X-Forwarded-For", "172.18.0.3"}}},
		},
		"one client, and hops without an address": {
			requests: []request{{"172.18.0.3:99", []string{"X-Forwarded-For", "203.0.113.1"}}, {"172.18.0.3:99", []string{"X-Forwarded-For", "unknown"}}, {"172.18.0.3:99", []string{"X-Real-Ip", "172.18.0.3"}}},
		},
		"a trusted proxy": {
			trusted:  "172.18.0.3/32",
			requests: []request{{"172.18.0.3:99", []string{"X-Forwarded-For", "203.0.113.1"}}, {"172.18.0.3:99", []string{"X-Forwarded-For", "203.0.113.2"}}},
		},
		"one client that sends the header itself": {
			requests: []request{{"172.18.0.3:99", []string{"X-Forwarded-For", "203.0.113.1"}}, {"172.18.0.3:99", []string{"X-Forwarded-For", "203.0.113.1"}}},
		},
		"a public peer, which may be anybody": {
			requests: []request{{"198.51.100.3:99", []string{"X-Forwarded-For", "203.0.113.1"}}, {"198.51.100.3:99", []string{"X-Forwarded-For", "203.0.113.2"}}},
		},
		"clients that ask not to be tracked": {
			requests: []request{{"172.18.0.3:99", []string{"X-Forwarded-For", "203.0.113.1", "Dnt", "1"}}, {"172.18.0.3:99", []string{"X-Forwarded-For", "203.0.113.2", "Dnt", "1"}}},
		},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			var trusted []netip.Prefix
			if tt.trusted != "" {
				trusted = append(trusted, netip.MustParsePrefix(tt.trusted))
			}
			var log bytes.Buffer
			s := New(trusted)
			p := NewProxies(s, slog.New(slog.NewTextHandler(&log, nil)))
			for range 2 { // the second time, nothing new is found
				for _, rq := range tt.requests {
					r := httptest.NewRequest("GET", "/", nil)
					r.RemoteAddr = rq.peer
					for i := 0; i < len(rq.header); i += 2 {
						r.Header.Add(rq.header[i], rq.header[i+1])
					}
					p.Handler(http.NotFoundHandler()).ServeHTTP(httptest.NewRecorder(), r)
				}
			}
			got := strings.Join(slicesx.Map(p.Problems(), error.Error), "\n")
			lines := 0
			if tt.want != "" {
				lines = 1
			}

			assert.Equal(t, tt.want != "", got != "", "whether there are problems: %q", got)
			assert.Contains(t, got, tt.want, "problems")
			assert.Equal(t, lines, strings.Count(log.String(), "\n"), "lines in the log %q", log.String())

			if strings.Contains(got+log.String(), "203.0.113.") {
				t.Errorf("a client's address is shown: %s\n%s", got, &log)
			}
		})
	}
}

func TestRememberedProxiesAreLimited(t *testing.T) {
	p := NewProxies(New(nil), slog.New(slog.DiscardHandler))
	for _, client := range []string{"203.0.113.1", "203.0.113.2"} {
		for i, peer := 0, netip.MustParseAddr("10.0.0.1"); i <= maxProxies; i, peer = i+1, peer.Next() {
			p.See(&http.Request{RemoteAddr: peer.String(), Header: http.Header{"X-Forwarded-For": {client}}}, peer)
		}
	}
	if got := len(p.with(untrusted)); got != maxProxies {
		t.Errorf("got %d proxies, want %d", got, maxProxies)
	}
}
