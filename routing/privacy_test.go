package routing_test

import (
	"bytes"
	"log/slog"
	"reflect"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/routing"
)

// Clients that send Do Not Track or Global Privacy Control get the same responses. Their requests
// cause no event, no lookup of the address and no log line.
func TestUntrackedRequestsAreServedAndNotRecorded(t *testing.T) {
	tests := map[string]struct {
		method, target, host, body string
		sameBody                   bool // the response has no ids of events
	}{
		"a redirect":                      {method: "GET", target: "/files/1/skates-linux.tar.gz?a=1", host: ownHost, sameBody: true},
		"a catch-all":                     {method: "GET", target: "/x?y", host: "Host: go.acme.com", sameBody: true},
		"a route without an outgoing URL": {method: "GET", target: "/ping/1", host: ownHost},
		"collected events":                {method: "POST", target: "/collect/app", host: ownHost, body: `{"a":1}{"a":2}`},
		"a pixel":                         {method: "GET", target: "/a.png?x-pxid=px-1", host: "Host: static." + base, sameBody: true},
		"an npm install":                  {method: "POST", target: "/package-event/install/npm-1", host: "Host: localhost", body: `{"$version":"1"}`},
		"an image":                        {method: "GET", target: "/v2/acme/app/manifests/latest", host: "Host: acme.docker." + base, sameBody: true},
		"a package index":                 {method: "GET", target: "/simple/onlypy/", host: ownHost, sameBody: true},
		"a closed event":                  {method: "POST", target: "/closed", host: ownHost, body: "{}", sameBody: true},
		"an unknown address":              {method: "GET", target: "/nope", host: ownHost, sameBody: true},
	}
	for name, tt := range tests {
		for _, header := range []string{"DNT: 1", "Sec-GPC: 1", "dnt:  1 "} {
			t.Run(name+" with "+header, func(t *testing.T) {
				var log bytes.Buffer
				g := newTestGateway(t, func(o *routing.Options) {
					o.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
				})

				tracked := send(t, g, tt.method, tt.target, tt.body, tt.host)
				g.recorder.take()
				if log.Len() == 0 {
					t.Error("tracked request was not logged")
				}

				log.Reset()
				lookups := len(g.enricher.sources)
				res := send(t, g, tt.method, tt.target, tt.body, tt.host, header)
				if res.StatusCode != tracked.StatusCode {
					t.Errorf("got status %d, want %d as for tracked requests", res.StatusCode, tracked.StatusCode)
				}

				got, want := res.Header.Clone(), tracked.Header.Clone()
				if !tt.sameBody {
					got.Del("Content-Length")
					want.Del("Content-Length")
					if body := read(t, res); body != `{"stored":0,"ids":[]}`+"\n" {
						t.Errorf("got body %s, want no stored events", body)
					}
				} else if a, b := read(t, res), read(t, tracked); a != b {
					t.Errorf("got body %q, want %q as for tracked requests", a, b)
				}
				if !reflect.DeepEqual(got, want) {
					t.Errorf("got headers %v, want the same headers as for tracked requests: %v", got, want)
				}

				if events := g.recorder.take(); len(events) != 0 {
					t.Errorf("got events %s, want none", describeAll(events))
				}
				if len(g.enricher.sources) != lookups {
					t.Error("the client's address was looked up")
				}
				if log.Len() > 0 {
					t.Errorf("got log %s, want none", &log)
				}
			})
		}
	}

	t.Run("DNT: 0", func(t *testing.T) {
		g := newTestGateway(t)
		send(t, g, "GET", "/plain", "", ownHost, "DNT: 0", "Sec-GPC: 0")
		if n := len(g.recorder.take()); n != 1 {
			t.Errorf("got %d events, want 1", n)
		}
	})
}

// The debug log has the path of a request, but no address, query or credential.
func TestLogHasNoAddressesOrSecrets(t *testing.T) {
	var out bytes.Buffer
	g := newTestGateway(t, func(o *routing.Options) {
		o.Logger = slog.New(slog.NewJSONHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	send(t, g, "GET", "/plain?key=hidden", "", ownHost, "Authorization: Bearer hidden", "X-Forwarded-For: 198.51.100.1")
	send(t, g, "POST", "/collect/app", `{"$remote_address":"198.51.100.1"}`, ownHost)

	text := out.String()
	for _, secret := range []string{"hidden", "198.51.100.1", "203.0.113.9"} {
		if strings.Contains(text, secret) {
			t.Errorf("log contains %s:\n%s", secret, text)
		}
	}
	for _, part := range []string{`"component":"routing"`, `"kind":"file"`, `"path":"/plain"`, `"status":302`, `"elapsed"`} {
		if !strings.Contains(text, part) {
			t.Errorf("log does not contain %s:\n%s", part, text)
		}
	}
}

// Only one of the two addresses is taken for the client's, but both may be.
func TestEventsHaveNeitherTheClaimedAddressNorThatOfTheSender(t *testing.T) {
	const body = `{"$remote_address":"198.51.100.7","$user_agent":"probe/1 (198.51.100.7 via 203.0.113.9)"}`
	for _, target := range []string{"/collect/app", "/closed"} {
		g := newTestGateway(t)
		headers := []string{ownHost}
		if target == "/closed" {
			headers = append(headers, "Authorization: Bearer "+validToken)
		}
		send(t, g, "POST", target, body, headers...)

		events := g.recorder.take()
		if len(events) != 1 {
			t.Fatalf("%s: got %d events, want 1", target, len(events))
		}
		if got, want := events[0].UserAgent, "probe/1 ({address} via {address})"; got != want {
			t.Errorf("%s: got the agent %q, want %q", target, got, want)
		}
	}
}
