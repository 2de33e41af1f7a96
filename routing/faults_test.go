package routing_test

import (
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/event"
)

// panickingRecorder panics when an event is recorded.
type panickingRecorder struct{ recorder }

func (*panickingRecorder) Record(*event.Event) { panic("recorder failed") }

func TestPanicsInRecordingDoNotFailRequests(t *testing.T) {
	for name, change := range map[string]func(*routing.Options){
		"recorder": func(o *routing.Options) { o.Recorder = &panickingRecorder{} },
		"enricher": func(o *routing.Options) { o.Enricher = faultyEnricher{} },
	} {
		for request, tt := range map[string]struct {
			target, host string
			status       int
		}{
			"redirect": {"/files/1/skates-linux.tar.gz", ownHost, http.StatusFound},
			"image":    {"/v2/acme/app/manifests/latest", "Host: acme.docker." + base, http.StatusTeapot},
			"index":    {"/simple/onlypy/", ownHost, http.StatusTeapot},
			"pixel":    {"/a.png?x-pxid=px-1", "Host: static." + base, http.StatusOK},
		} {
			t.Run(name+" fails, "+request, func(t *testing.T) {
				g := newTestGateway(t, change)
				if res := send(t, g, http.MethodGet, tt.target, "", tt.host); res.StatusCode != tt.status {
					t.Errorf("got status %d, want %d", res.StatusCode, tt.status)
				}
				if n := gather(t, g.registry)["lost_events_total"]; n != 1 {
					t.Errorf("got %v lost events, want 1", n)
				}
			})
		}
	}
}

// faultyEnricher panics with a nil pointer.
type faultyEnricher struct{}

//go:noinline
func (faultyEnricher) Enrich(e *event.Event, from routing.Source) {
	countries := map[netip.Addr]*string{}
	e.Country = *countries[from.Addr]
}

// Arguments in a stack trace could reveal the client's address.
func TestPanicLogHasNoClientAddress(t *testing.T) {
	var log strings.Builder
	g := newTestGateway(t, func(o *routing.Options) {
		o.Enricher = faultyEnricher{}
		o.Logger = slog.New(slog.NewTextHandler(&log, nil))
	})
	send(t, g, http.MethodGet, "/files/1/skates-linux.tar.gz", "", ownHost) // from 203.0.113.9

	assert.Contains(t, log.String(), "faultyEnricher.Enrich", "the log must name the function")
	assert.NotContains(t, log.String(), "cb007109", "the log must omit arguments, such as the client's address in hex")
}

// The container handler serves logins, but only on hosts with images that allow private pulls.
func TestLoginsOnHostsWithPrivateImages(t *testing.T) {
	ops := testCatalog()
	for i := range ops {
		if p := ops[i].Package; p != nil && p.Image != nil {
			p.Image.AllowPrivatePulls = true
		}
	}
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		g := newTestGateway(t, withCatalog(t, ops))
		if res := send(t, g, method, "/token", "", "Host: acme.docker."+base); res.Header.Get("X-Part") == "" {
			t.Errorf("%s: got %s %v, want the response of the container handler", method, res.Status, res.Header)
		}
	}
	for i := range ops {
		if p := ops[i].Package; p != nil && p.Image != nil {
			p.Domains = []catalog.PackageDomain{{ID: "pd-go", Name: "go.acme.com"}, {ID: "pd-dl", Name: "dl.acme.com"}}
		} else if p != nil && p.Name == "downloads" {
			p.Routes[0].IncomingPath = "/token"
		}
	}
	g := newTestGateway(t, withCatalog(t, ops))
	for url, want := range map[string]int{"go.acme.com/token": http.StatusTeapot, "dl.acme.com/token": http.StatusFound, "dl.acme.com/v2/_token": http.StatusTeapot} {
		if res := send(t, g, http.MethodGet, "http://"+url, ""); res.StatusCode != want {
			t.Errorf("%s: got %s, want %d: only a route of its own takes the path", url, res.Status, want)
		}
	}
	g = newTestGateway(t)
	if res := send(t, g, http.MethodGet, "/token", "", "Host: acme.docker."+base); res.StatusCode != http.StatusNotFound {
		t.Errorf("without private images: got %s, want 404", res.Status)
	}
}
