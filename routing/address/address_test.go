package address

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/domains"
	"github.com/tallygate/tallygate/routing/source"
)

const (
	name = "get.acme.org"
	here = "203.0.113.7"
)

var operator = catalog.Actor{Kind: "local", Operator: true}

// world is a service with a made-up network.
type world struct {
	*Service
	store   *catalog.Store
	dns     map[string][]string
	servers map[string]*httptest.Server // by IP address and port
	cert    domains.Certificate
	ordered bool

	plain, secure, other *httptest.Server
}

func newWorld(t *testing.T) *world {
	w := &world{store: catalog.NewStore(), dns: map[string][]string{}, cert: domains.Certificate{State: "none"}}
	w.Service = New(Options{
		View: w.store.View, Served: func() *catalog.Address { return w.store.View().Address() },
		Propose: func(_ context.Context, cmd *catalog.Command) (catalog.Result, error) {
			result, _ := w.store.Apply(cmd)
			return result, nil
		},
		BaseDomain: catalog.LocalBase, Members: func() []netip.Addr { return []netip.Addr{netip.MustParseAddr("10.0.0.2")} }, Sources: source.New(nil),
		Lookup: func(_ context.Context, name string) (ips []netip.Addr, _ catalog.DomainFinding) {
			for _, ip := range w.dns[name] {
				ips = append(ips, netip.MustParseAddr(ip))
			}
			return ips, catalog.DomainFinding{Outcome: map[bool]catalog.DomainOutcome{true: catalog.RecordMissing, false: catalog.RecordRight}[ips == nil]}
		},
		Listen: func(int) error { return nil }, Issues: func() bool { return true },
		Certificate: func(string) domains.Certificate { return w.cert }, Order: func(context.Context, string) { w.ordered = true },
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if s := w.servers[address]; s != nil {
				return new(net.Dialer).DialContext(ctx, network, s.Listener.Addr().String())
			}
			return nil, errors.New("timeout")
		},
	})
	node := w.Handler(nil, http.NotFoundHandler())
	w.plain, w.secure, w.other = httptest.NewServer(node), httptest.NewTLSServer(node), httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(func() { w.plain.Close(); w.secure.Close(); w.other.Close() })
	w.servers = map[string]*httptest.Server{here + ":80": w.plain, here + ":443": w.secure}
	return w
}

func (w *world) visit(from, url string) {
	r := httptest.NewRequest(http.MethodGet, url, nil)
	r.RemoteAddr = from + ":50000"
	w.Watch(http.NotFoundHandler()).ServeHTTP(httptest.NewRecorder(), r)
}

func TestChecksSayWhatToChange(t *testing.T) {
	behindRouter := func(w *world) { w.servers = map[string]*httptest.Server{here + ":80": w.other} }
	for title, tt := range map[string]struct {
		change       func(*world)
		states, text string
		noOrder      bool // one would use up the issuer's limit
	}{
		"no record":       {func(w *world) { w.dns = nil }, "waiting", "Waiting for the record", true},
		"another server":  {func(w *world) { w.dns[name] = []string{"198.51.100.1"} }, "failed", "change the record to " + here, true},
		"private address": {func(w *world) { w.dns[name] = []string{"10.0.0.2"} }, "failed", "public IP address", true},
		"old AAAA record": {func(w *world) { w.dns[name] = []string{here, "2001:db8::1"} }, "failed", "delete the AAAA record with 2001:db8::1", true},
		"ordered":         {func(*world) {}, "done done done waiting", "Requested", false},
		"issued":          {func(w *world) { w.cert.State = "valid" }, "done done done done", "", true},
		"refused":         {func(w *world) { w.cert.Failed = true }, "done done done failed", "firewall", false},
		"behind a CDN": {func(w *world) {
			w.dns[name], w.servers = []string{"198.51.100.1"}, map[string]*httptest.Server{"198.51.100.1:80": w.plain, "198.51.100.1:443": w.secure}
		}, "done done done waiting", "", false},
		"behind a CDN that needs the name": {func(w *world) {
			cdn := httptest.NewUnstartedServer(w.secure.Config.Handler)
			cdn.Config.ErrorLog = log.New(io.Discard, "", 0)
			cdn.TLS = &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
				return nil, map[string]error{"": errors.New("no name")}[hello.ServerName]
			}}
			cdn.StartTLS()
			t.Cleanup(cdn.Close)
			w.dns[name], w.servers = []string{"198.51.100.1"}, map[string]*httptest.Server{"198.51.100.1:443": cdn}
		}, "done waiting done waiting", "", false},
		"proxy that hides HTTPS": {func(w *world) {
			proxy := httptest.NewTLSServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
				r.Out.URL.Scheme, r.Out.URL.Host = "http", w.plain.Listener.Addr().String()
			}})
			t.Cleanup(proxy.Close)
			w.servers[here+":443"] = proxy
		}, "done done failed waiting", "X-Forwarded-Proto", false},
		"ports that can't be opened": {func(w *world) {
			w.servers, w.opts.Listen = nil, func(port int) error { return fmt.Errorf("another program uses port %d; stop it", port) }
		}, "done failed failed", "Another program uses port 443. Stop it.", true},
		"router without hairpinning": {func(w *world) {
			behindRouter(w)
			w.visit("192.168.1.9", "http://"+name+"/")
			w.visit("198.51.100.9", "http://"+here+"/")
		}, "done waiting waiting waiting", "Can’t be checked from here. Waiting for the first request from outside. In your router or firewall, forward TCP port 443", false},
		"request from outside": {func(w *world) {
			behindRouter(w)
			w.visit("198.51.100.9", "https://"+name+"/")
		}, "done waiting done waiting", "A request from outside has arrived", false},
	} {
		t.Run(title, func(t *testing.T) {
			w := newWorld(t)
			if err := w.Set(t.Context(), operator, Answer{Name: "https://Get.Acme.org/", IP: here}); err != nil {
				t.Fatal(err)
			}
			w.dns[name] = []string{here}
			tt.change(w)
			status, err := w.Status(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			var states, texts []string
			for _, c := range status.Checks {
				states, texts = append(states, string(c.State)), append(texts, c.Text, c.Todo)
			}
			if strings.Join(states, " ") != tt.states || !strings.Contains(strings.Join(texts, " "), tt.text) || w.ordered == tt.noOrder {
				t.Errorf("got %v, ordered: %v, %q; want %s with %q", states, w.ordered, texts, tt.states, tt.text)
			}
			if answers := w.Answers(t.Context(), name); !answers && strings.Contains(title, "CDN") || answers && title == "another server" {
				t.Errorf("answers: %v", answers)
			}
			if !slices.Equal(status.Records, []Record{{"A", "get", here}}) || status.Done != (title == "issued") || status.LacksRecords() != (len(states) == 1) {
				t.Errorf("got the records %v, done: %v", status.Records, status.Done)
			}
		})
	}
}

func TestRedirectsToHTTPSEnd(t *testing.T) {
	w := newWorld(t)
	if err := w.Set(t.Context(), operator, Answer{Name: name}); err != nil {
		t.Fatal(err)
	}
	h := w.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "admin ", r.URL.RequestURI()) }), nil)
	for _, tt := range []struct {
		method, path string
		hidden       bool // a proxy passes all requests on over HTTP, and adds no header
		want         string
	}{
		{"GET", "/admin", false, "admin /admin"},
		{"GET", "/admin/a%2Fb?from=1&to=2", false, "admin /admin/a%2Fb?from=1&to=2"},
		{"GET", "/admin/", true, "X-Forwarded-Proto."},
		{"POST", "/admin/v1/sql", false, "need HTTPS."},
	} {
		got, at := httptest.NewRecorder(), "http://"+name+tt.path
		for i := 0; i < 3 && at != ""; i++ {
			r := httptest.NewRequest(tt.method, at, nil)
			if tt.hidden {
				r.TLS = nil
			}
			got = httptest.NewRecorder()
			h.ServeHTTP(got, r)
			at = got.Header().Get("Location")
		}
		if at != "" || !strings.Contains(got.Body.String()+" ", tt.want+" ") {
			t.Errorf("%+v: got %s", tt, got.Body)
		}
	}
}

func TestWrongAnswersAreRefused(t *testing.T) {
	w := newWorld(t)
	for want, in := range map[string]Answer{
		"is missing":           {},
		"is an IP address":     {Name: "http://203.0.113.7:8080"},
		"has a port or a path": {Name: name + "/admin"},
		"only on this machine": {Name: "gate.localhost"},
		"only in this network": {Name: "nas.local"},
		"not a complete name":  {Name: "get"},
		"not a domain name":    {Name: "get acme.org"},
		"from the internet":    {Name: name, IP: "192.168.1.5"},
	} {
		if err := w.Set(t.Context(), operator, in); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: got %v, want %q", in, err, want)
		}
	}
}

func TestPackagesFollowTheAddress(t *testing.T) {
	w := newWorld(t)
	result, _ := w.store.Apply(catalog.NewCommand(time.Now(), operator,
		catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}},
		catalog.Op{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "rocket", Type: catalog.File, Routes: []catalog.Route{
			{ID: "r", Kind: catalog.TemplateRoute, IncomingPath: "/dl", OutgoingURL: new("https://origin.example/dl")},
		}}}))
	if err := result.Err(); err != nil {
		t.Fatal(err)
	}
	w.dns[name] = []string{here}
	for _, want := range [][]string{
		{"get.amce.org"},      // it only worked on this machine
		{name},                // a name without a record goes
		{"dl.acme.org", name}, // one that people may use stays
	} {
		if err := w.Set(t.Context(), operator, Answer{Name: want[0]}); err != nil {
			t.Fatal(err)
		}
		view := w.store.View()
		if got := view.Package("p").DomainNames(); !slices.Equal(got, want) || view.Count(catalog.KindDomain) != len(want) || view.ServingDomain(want[0]) == nil {
			t.Errorf("got %v and %d domains, want %v", got, view.Count(catalog.KindDomain), want)
		}
	}
}
