package address

import (
	"bufio"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/remedy"
	"github.com/tallygate/tallygate/routing/clientaddress"
	"github.com/tallygate/tallygate/routing/domains"
)

const (
	name = "get.acme.org"
	here = "203.0.113.7"
)

var operator = catalog.Actor{Kind: "local", Operator: true}

// world is a service with a made-up network.
type world struct {
	*Service
	t       *testing.T
	store   *catalog.Store
	dns     map[string][]string
	servers map[string]server // by IP address and port
	cert    domains.Certificate
	ordered bool

	plain, secure server // of the node
}

// server answers one request on each connection.
type server struct {
	http.Handler
	tls *tls.Config // nil: plain HTTP
}

func (s server) serve(conn net.Conn) {
	defer conn.Close()
	var state *tls.ConnectionState
	if s.tls != nil {
		conn, state = tls.Server(conn, s.tls), new(tls.ConnectionState)
	}
	if r, err := http.ReadRequest(bufio.NewReader(conn)); err == nil {
		w := httptest.NewRecorder()
		r.TLS, r.RemoteAddr = state, here+":50000"
		s.ServeHTTP(w, r)
		w.Result().Write(conn)
	}
}

func selfSigned() tls.Certificate {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{DNSNames: []string{name}, NotAfter: time.Date(2100, 3, 4, 0, 0, 0, 0, time.UTC)}
	der, _ := x509.CreateCertificate(rand.Reader, template, template, public, private)
	leaf, _ := x509.ParseCertificate(der)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private, Leaf: leaf}
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, store: catalog.NewStore(), dns: map[string][]string{}, cert: domains.Certificate{State: "none"}}
	w.Service = New(Options{
		View: w.store.View,
		Propose: func(_ context.Context, cmd *catalog.Command) (catalog.Result, error) {
			result, _ := w.store.Apply(cmd)
			return result, nil
		},
		BaseDomain: catalog.LocalBase, Members: func() []netip.Addr { return []netip.Addr{netip.MustParseAddr("10.0.0.2")} },
		Lookup: func(_ context.Context, name string) (ips []netip.Addr, _ catalog.DomainFinding) {
			for _, ip := range w.dns[name] {
				ips = append(ips, netip.MustParseAddr(ip))
			}
			return ips, catalog.DomainFinding{Outcome: map[bool]catalog.DomainOutcome{true: catalog.RecordMissing, false: catalog.RecordRight}[ips == nil]}
		},
		Listen: func(int) error { return nil }, Issues: func() bool { return true },
		Certificate: func(string) domains.Certificate { return w.cert }, Order: func(context.Context, string) { w.ordered = true },
		Authorities: x509.NewCertPool(),
		Dial: func(_ context.Context, _, address string) (net.Conn, error) {
			s, ok := w.servers[address]
			if !ok {
				return nil, errors.New("timeout")
			}
			client, conn := net.Pipe()
			go s.serve(conn)
			return client, nil
		},
	})
	node := w.gateway(nil)
	w.plain, w.secure = server{node, nil}, server{node, &tls.Config{Certificates: []tls.Certificate{selfSigned()}, SessionTicketsDisabled: true}}
	w.servers = map[string]server{here + ":80": w.plain, here + ":443": w.secure}
	w.apply(catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}}, catalog.Op{Organization: &catalog.Organization{ID: "b", Name: "beta"}})
	return w
}

// gateway returns a handler that uses the service as a node does, and has no routes.
func (w *world) gateway(admin http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		client, at := clientaddress.New(nil).Resolve(r), w.store.View().Address()
		w.Visit(r, client, at)
		cmp.Or(w.Handler(r, client, at, admin), http.NotFoundHandler()).ServeHTTP(out, r)
	})
}

func (w *world) apply(ops ...catalog.Op) {
	w.t.Helper()
	result, _ := w.store.Apply(catalog.NewCommand(time.Now(), operator, ops...))
	require.NoError(w.t, result.Err())
}

func (w *world) set(in Answer) {
	w.t.Helper()
	require.NoError(w.t, w.Set(w.t.Context(), operator, in))
}

// file returns the operation for a package with one route, which is called like its owner.
func file(owner, path string, domains ...string) catalog.Op {
	p := &catalog.Package{ID: owner, Owner: owner, Name: owner, Type: catalog.File, Routes: []catalog.Route{
		{ID: "r", Kind: catalog.TemplateRoute, IncomingPath: path, OutgoingURL: new("https://origin.example/dl")},
	}}
	for _, d := range domains {
		p.Domains = append(p.Domains, catalog.PackageDomain{ID: d, Name: d})
	}
	return catalog.Op{Package: p}
}

func domain(owner, name string) catalog.Op {
	return catalog.Op{Domain: &catalog.Domain{ID: name, Owner: owner, Name: name, State: catalog.Asserted}}
}

func (w *world) visit(from, url string) {
	r := httptest.NewRequest(http.MethodGet, url, nil)
	r.RemoteAddr = from + ":50000"
	w.gateway(nil).ServeHTTP(httptest.NewRecorder(), r)
}

func TestChecksSayWhatToChange(t *testing.T) {
	behindRouter := func(w *world) { w.servers = map[string]server{here + ":80": {Handler: http.NotFoundHandler()}} }
	for title, tt := range map[string]struct {
		change       func(*world)
		states, text string
		noOrder      bool // no certificate is ordered, which spares the issuer's rate limit
	}{
		"no record": {change: func(w *world) { w.dns = nil }, states: "waiting", text: "Waiting for the DNS record", noOrder: true},
		"another server": {
			change: func(w *world) { w.dns[name] = []string{"198.51.100.1"} },
			states: "failed", text: "change the record to " + here, noOrder: true,
		},
		"private address": {change: func(w *world) { w.dns[name] = []string{"10.0.0.2"} }, states: "failed", text: "public IP address", noOrder: true},
		"old AAAA record": {
			change: func(w *world) { w.dns[name] = []string{here, "2001:db8::1"} },
			states: "failed", text: "delete the AAAA record with 2001:db8::1", noOrder: true,
		},
		"our private address": {
			change: func(w *world) {
				w.dns[name], w.servers = []string{"10.0.0.2"}, map[string]server{"10.0.0.2:80": w.plain}
			},
			states: "failed", text: "can’t be reached from the internet", noOrder: true,
		},
		"another node": {
			change: func(w *world) {
				w.dns[name], w.opts.Members = []string{here, "198.51.100.1"}, func() []netip.Addr { return []netip.Addr{netip.MustParseAddr("198.51.100.1")} }
			},
			states: "done done done waiting", text: here + " and 198.51.100.1",
		},
		"another server that redirects to HTTPS": {
			change: func(w *world) {
				w.dns[name], w.servers["198.51.100.1:80"] = []string{"198.51.100.1"}, server{Handler: http.RedirectHandler("https://"+name+probePath, http.StatusFound)}
			},
			states: "failed", text: "not to this gateway", noOrder: true,
		},
		"only port 443": {
			change: func(w *world) {
				delete(w.servers, here+":80")
				w.opts.Listen = func(port int) error { return map[int]error{80: errors.New("it is in use")}[port] }
			},
			states: "done failed done waiting", text: "It is in use.",
		},
		"ordered": {change: func(*world) {}, states: "done done done waiting", text: "Requested"},
		"issued":  {change: func(w *world) { w.cert.State = "valid" }, states: "done done done done", noOrder: true},
		"refused": {change: func(w *world) { w.cert.Failed = true }, states: "done done done failed", text: "firewall"},
		"untrusted": {
			change: func(w *world) { w.cert.State, w.cert.Todo = "valid", "Renew it." },
			states: "done done done done", text: "Renew it.", noOrder: true,
		},
		"behind a CDN": {
			change: func(w *world) {
				w.dns[name], w.servers = []string{"198.51.100.1"}, map[string]server{"198.51.100.1:80": w.plain, "198.51.100.1:443": w.secure}
			},
			states: "done done done waiting",
		},
		"behind a CDN that needs the name": {
			change: func(w *world) {
				w.secure.tls.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
					return nil, map[string]error{"": errors.New("no name")}[hello.ServerName]
				}
				w.dns[name], w.servers = []string{"198.51.100.1"}, map[string]server{"198.51.100.1:443": w.secure}
			},
			states: "done waiting done waiting",
		},
		"proxy that hides HTTPS": {
			change: func(w *world) {
				w.servers[here+":443"] = server{http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
					r.TLS = nil
					w.plain.ServeHTTP(out, r)
				}), w.secure.tls}
			},
			states: "done done failed waiting", text: "X-Forwarded-Proto",
		},
		"proxy that redirects to HTTPS": {
			change: func(w *world) {
				w.servers[here+":80"] = server{Handler: http.RedirectHandler("https://"+name+probePath, http.StatusFound)}
			},
			states: "done done done waiting",
		},
		"certificate of a proxy": {
			change: func(w *world) { w.opts.Authorities.AddCert(w.secure.tls.Certificates[0].Leaf) },
			states: "done done done done", text: "Valid until 4 March 2100", noOrder: true,
		},
		"no issuer": {
			change: func(w *world) { w.opts.Issues = func() bool { return false } },
			states: "done done done failed", text: "accept the terms", noOrder: true,
		},
		"nothing is ordered by a handshake": {
			change: func(w *world) {
				w.secure.tls.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
					w.cert.Failed = w.cert.Failed || hello.ServerName != ""
					return nil, nil
				}
			},
			states: "done done done waiting",
		},
		"server that hangs": {
			change: func(w *world) {
				w.servers[here+":80"] = server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-w.t.Context().Done() })}
			},
			states: "done waiting done waiting", text: "another server answers",
		},
		"ports that can't be opened": {
			change: func(w *world) {
				w.servers = nil
				w.opts.Listen = func(port int) error { return remedy.Add(fmt.Errorf("another program uses port %d", port), "stop it") }
			},
			states: "done failed failed", text: "Another program uses port 443. Stop it.", noOrder: true,
		},
		"router without hairpinning": {
			change: func(w *world) {
				behindRouter(w)
				w.visit("192.168.1.9", "http://"+name+"/")
				w.visit("198.51.100.9", "https://"+name+probePath)
				w.opts.Members = func() []netip.Addr { return []netip.Addr{netip.MustParseAddr("198.51.100.2")} }
				w.visit("198.51.100.2", "https://"+name+"/")
				w.visit("198.51.100.9", "http://"+here+"/")
			},
			states: "done waiting waiting waiting",
			text:   "Can’t be checked from here. Waiting for the first request from outside. In your router or firewall, forward TCP port 443",
		},
		"request from outside": {
			change: func(w *world) {
				behindRouter(w)
				w.visit("198.51.100.9", "https://"+name+"/")
			},
			states: "done waiting done waiting", text: "A request from outside has arrived",
		},
		"requests at both ports": {
			change: func(w *world) {
				behindRouter(w)
				w.visit("198.51.100.9", "http://"+name+"/")
				w.visit("198.51.100.9", "https://"+name+"/")
			},
			states: "done done done waiting",
		},
	} {
		t.Run(title, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				w.set(Answer{Name: "https://Get.Acme.org/", IP: here})
				w.dns[name] = []string{here}
				tt.change(w)

				status, err := w.Status(t.Context())
				require.NoError(t, err)
				var states, texts []string
				for _, c := range status.Checks {
					states, texts = append(states, string(c.State)), append(texts, c.Text, c.Todo)
				}
				assert.Equal(t, tt.states, strings.Join(states, " "), "states of the checks")
				assert.Contains(t, strings.Join(texts, " "), tt.text, "texts of the checks")
				assert.Equal(t, !tt.noOrder, w.ordered, "whether a certificate was ordered")

				answers := w.Answers(t.Context(), name)
				if strings.Contains(title, "CDN") {
					assert.True(t, answers, "the gateway must answer at its name")
				}
				if strings.HasPrefix(title, "another server") || strings.Contains(title, "private") {
					assert.False(t, answers, "the gateway must not seem to answer at its name")
				}

				assert.Equal(t, []Record{{"A", "get", here}}, status.Records, "Records")
				assert.Equal(t, tt.states == "done done done done", status.Done, "Done")
				assert.Equal(t, len(states) == 1, status.LacksRecords(), "LacksRecords")
			})
		})
	}
}

func TestRedirectsToHTTPSEnd(t *testing.T) {
	w := newWorld(t)
	w.set(Answer{Name: name})
	h := w.gateway(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "admin ", r.URL.RequestURI()) })
	for _, tt := range []struct {
		method, path string
		hidden       bool // a proxy passes all requests on over HTTP, and adds no header
		want         string
	}{
		{method: "GET", path: "/admin", want: "admin /admin"},
		{method: "HEAD", path: "/admin", want: "admin /admin"},
		{method: "GET", path: "/admin/a%2Fb?from=1&to=2", want: "admin /admin/a%2Fb?from=1&to=2"},
		{method: "GET", path: "/admin/", hidden: true, want: "X-Forwarded-Proto."},
		{method: "POST", path: "/admin/v1/sql", want: "need HTTPS."},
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
		assert.Empty(t, at, "%s %s: location after three redirects", tt.method, tt.path)
		assert.Contains(t, got.Body.String()+" ", tt.want+" ", "%s %s: last response", tt.method, tt.path)
	}
	got := httptest.NewRecorder()
	if h.ServeHTTP(got, httptest.NewRequest("POST", "https://"+name+"/admin?"+redirected, nil)); got.Code != http.StatusOK {
		t.Errorf("a form on a page with the mark of the redirect: got %d", got.Code)
	}
}

func TestWrongAnswersAreRefused(t *testing.T) {
	w := newWorld(t)
	w.apply(domain("beta", "beta.test"), domain("acme", "cr.acme.org"), domain("acme", "static.acme.org"), file("acme", "/admin/{file}", "cr.acme.org"), file("beta", "/status?v={v}", "beta.test"))
	for want, in := range map[string]Answer{
		"is missing":                           {},
		"is an IP address":                     {Name: "http://203.0.113.7:8080"},
		"has a port or a path":                 {Name: name + "/admin"},
		"only on this machine":                 {Name: "gate.localhost"},
		"only in this network":                 {Name: "nas.local"},
		"not a complete name":                  {Name: "get"},
		"not a domain name":                    {Name: "get acme.org"},
		"only used on its":                     {Name: name, Local: true},
		"without a port":                       {Name: name, IP: here + ":80"},
		"hosting provider":                     {Name: name, IP: "100.64.0.1"},
		"hide the route /admin/{file} of acme": {Name: "cr.acme.org"},
		"hide the route /status?v={v} of beta": {Name: "beta.test"},
		"would take static.acme.org from acme": {Name: "acme.org"},
		"from the internet":                    {Name: name, IP: "192.168.1.5"},
	} {
		assert.ErrorContains(t, w.Set(t.Context(), operator, in), want, "%+v", in)
	}
	for _, path := range []string{"/readyz", "/healthz"} {
		w.apply(file("beta", path))
		if err := w.Set(t.Context(), operator, Answer{Name: name}); err == nil {
			t.Errorf("%s would move to the address and be hidden there, but it was accepted", path)
		}
	}

	err := w.Set(t.Context(), catalog.Actor{Kind: "user", ID: "u"}, Answer{Local: true})
	assert.Error(t, err, "a user must not set the address")
	assert.Nil(t, w.store.View().Address(), "address after a user's attempt")
}

func TestPackagesFollowTheAddress(t *testing.T) {
	w := newWorld(t)
	w.apply(file("acme", "/dl"), catalog.Op{Pixel: &catalog.Pixel{ID: "x", Owner: "acme", Name: "x"}},
		catalog.Op{Collection: &catalog.Collection{ID: "c", Owner: "acme", Pattern: "a/*", Registry: "ghcr.io"}},
		catalog.Op{Package: &catalog.Package{ID: "n", Owner: "beta", Name: "sdk", Type: catalog.NPM}})
	w.apply(domain("beta", "beta.test"), file("beta", "/dl", "beta.test"), // these stay, and don't count as a second owner's
		catalog.Op{Package: &catalog.Package{ID: "h", Owner: "beta", Name: "lib", Type: catalog.Hackage}},
		catalog.Op{Pixel: &catalog.Pixel{ID: "y", Owner: "beta", Name: "y", Domains: []string{"beta.test"}}},
		catalog.Op{Collection: &catalog.Collection{ID: "d", Owner: "beta", Pattern: "a/*", Registry: "ghcr.io", Domain: "beta.test"}})
	w.dns[name] = []string{here}
	for _, want := range [][]string{
		{"get.amce.org"},      // the package leaves its first host, which only worked on this machine
		{name},                // a former name without a DNS record is removed
		{"dl.acme.org", name}, // a former name that people may use is kept
	} {
		w.set(Answer{Name: want[0]})
		view := w.store.View()

		assert.Equal(t, want, view.Package("acme").DomainNames(), "at %s: domains of the package", want[0])
		assert.Equal(t, len(want)+1, view.Count(catalog.KindDomain), "at %s: number of domains", want[0])
		assert.NotNil(t, view.ServingDomain(want[0]), "at %s: the name must be served", want[0])

		x, c := view.Pixel("x"), view.Collection("c")
		assert.Equal(t, want, x.Domains, "at %s: domains of the pixel", want[0])
		assert.Equal(t, want[len(want)-1], c.Domain, "at %s: domain of the collection", want[0])
	}
	w.cert.State = "valid" // it has worked, although it has no record at the moment
	if w.set(Answer{Name: "new.acme.org"}); w.store.View().ServingDomain("dl.acme.org") == nil {
		t.Error("a name with a certificate was deleted")
	}
}

func TestPackagesStayUnlessTheyAreOneOwnersOnThisMachine(t *testing.T) {
	for title, prepare := range map[string]func(*world){
		"two owners":            func(w *world) { w.apply(file("beta", "/dl")) },
		"another owner's pixel": func(w *world) { w.apply(catalog.Op{Pixel: &catalog.Pixel{ID: "x", Owner: "beta", Name: "x"}}) },
		"another owner's collection": func(w *world) {
			w.apply(catalog.Op{Collection: &catalog.Collection{ID: "c", Owner: "beta", Pattern: "a/*", Registry: "ghcr.io"}})
		},
		"a change in the meantime": func(w *world) {
			propose := w.opts.Propose
			w.opts.Propose = func(ctx context.Context, cmd *catalog.Command) (catalog.Result, error) {
				w.apply(file("acme", "/other"))
				return propose(ctx, cmd)
			}
		},
		"a base domain": func(w *world) { w.opts.BaseDomain = "gate.test" },
		"a taken name":  func(w *world) { w.apply(domain("beta", name)) },
	} {
		w := newWorld(t)
		w.apply(file("acme", "/dl"))
		prepare(w)

		w.set(Answer{Name: name})
		assert.Nil(t, w.store.View().Package("acme").Domains, "%s: the package must not move", title)
		assert.Equal(t, name, w.store.View().Address().Host(), "%s: address", title)
	}
}

func TestStatusFollowsAnswersAndFlags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		type summary struct {
			adminURL    string
			letsEncrypt bool
			records     []Record
			overrides   int
			checks      []State
		}
		expect := func(when string, want summary) {
			t.Helper()
			s, err := w.Status(t.Context())
			require.NoError(t, err, when)

			got := summary{adminURL: s.AdminURL, letsEncrypt: s.LetsEncrypt, overrides: len(s.Overrides)}
			got.records = append(got.records, s.Records...)
			for _, c := range s.Checks {
				got.checks = append(got.checks, c.State)
			}
			assert.Equal(t, want, got, when)
		}
		expect("without an address", summary{})

		w.dns[name], w.servers = []string{here}, nil
		w.set(Answer{Name: name, LetsEncrypt: new(true)})
		want := summary{adminURL: "https://get.acme.org/admin", letsEncrypt: true, checks: []State{Waiting}}
		expect("with a name", want)

		w.visit("198.51.100.9", "http://"+name+"/")
		expect("just after a visit, while callers share the last result", want)

		time.Sleep(statusAge)
		want.checks = []State{Done, Done, Waiting, Waiting}
		expect("a while after the visit", want)

		w.apply(file("acme", "/dl"), file("beta", "/dl"))
		w.dns["acme.org"] = []string{here}
		w.set(Answer{Name: name, IP: "[::ffff:" + here + "]"})
		w.set(Answer{Name: "acme.org"})
		want.adminURL = "https://acme.org/admin"
		want.records = []Record{{"A", "@", "203.0.113.7"}, {"A", "*", "203.0.113.7"}}
		want.checks = []State{Done, Waiting, Waiting, Waiting, Waiting}
		expect("with two owners", want)
		if !(Status{Records: []Record{{}}, Checks: []Check{{Name: "hosts", State: Waiting}}}).LacksRecords() {
			t.Error("the record for other hosts isn't asked for")
		}

		w.dns["acme.gateway.acme.org"], w.dns["beta.gateway.acme.org"] = []string{here}, []string{here}
		time.Sleep(statusAge)
		want.checks = []State{Done, Waiting, Waiting, Waiting, Done}
		expect("with records for the owners' hosts", want)

		w.opts.AdminURL, w.opts.BaseDomain, w.opts.Public = "https://admin.test", "gate.test", []netip.Addr{netip.MustParseAddr("2001:db8::7")}
		w.set(Answer{Name: "acme.org", LetsEncrypt: new(false)})
		expect("with flags that differ from the answer", summary{
			adminURL: "https://admin.test", records: []Record{{"AAAA", "@", "2001:db8::7"}}, overrides: 2, checks: []State{Failed},
		})

		w.opts.AdminURL, w.opts.BaseDomain = "https://acme.org/admin", "acme.org"
		time.Sleep(statusAge)
		expect("with flags that agree with the answer", summary{
			adminURL: "https://acme.org/admin",
			records:  []Record{{"AAAA", "@", "2001:db8::7"}, {"AAAA", "*", "2001:db8::7"}},
			checks:   []State{Failed},
		})
	})
}

func TestOnlyTheAddressHasAdminPages(t *testing.T) {
	w := newWorld(t)
	h := w.gateway(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "admin ", Arrived(r)) })
	expect := func(url, want string) {
		t.Helper()
		got := httptest.NewRecorder()
		if h.ServeHTTP(got, httptest.NewRequest(http.MethodGet, "https://"+url, nil)); got.Body.String() != want {
			t.Errorf("%s: got %q, want %q", url, got.Body, want)
		}
	}
	const routed = "404 page not found\n"
	expect(name+"/admin", routed)
	w.set(Answer{Name: "old.acme.org"})
	w.set(Answer{Name: name})
	expect(name+"/admin/", "admin true")
	expect("old.acme.org/admin", "admin true")
	expect(name+"/administrator", routed)
	expect("other.acme.org/admin", routed)
	expect("other.acme.org"+probePath, routed)
	w.opts.AdminURL = "https://admin.test"
	expect(name+"/admin/", routed)
}

func TestReachOfLinksAndCommands(t *testing.T) {
	for text, want := range map[string]Reach{
		"curl https://get.acme.org/x": Everyone, "http://203.0.113.7:8080/": Everyone, "localhost is only a word": Everyone,
		"http://10.0.0.2/ https://get.acme.org/": OwnNetwork, "docker pull 'nas.local:5000/a'": OwnNetwork,
		"docker pull acme.docker.localhost/a": OwnMachine, "http://[::1]:80/ http://10.0.0.2/": OwnMachine, "http://0.0.0.0/": OwnMachine,
	} {
		if got := ReachIn(text); got != want {
			t.Errorf("%s: got %d, want %d", text, got, want)
		}
	}
}

func TestAddressesThatHideNothingAreAccepted(t *testing.T) {
	for title, prepare := range map[string]func(*world){
		"the route is at another domain": func(w *world) { w.apply(file("acme", "/status", "cr.acme.org")) },
		"it is only for another domain": func(w *world) {
			op := file("acme", "/status", name, "cr.acme.org")
			op.Package.Routes[0].Domain = "cr.acme.org"
			w.apply(op)
		},
		"it is another owner's": func(w *world) {
			claim := catalog.Op{Domain: &catalog.Domain{ID: "claim", Owner: "beta", Name: name, State: catalog.Pending}}
			w.apply(claim, file("beta", "/status", name))
		},
		"the admin pages are elsewhere": func(w *world) {
			w.apply(file("acme", "/admin/x", name))
			w.opts.AdminURL = "https://admin.test"
		},
		"pixels are elsewhere": func(w *world) {
			w.apply(domain("acme", "static."+name))
			w.opts.BaseDomain = "gate.test"
		},
	} {
		w := newWorld(t)
		w.apply(domain("acme", name), domain("acme", "cr.acme.org"))
		prepare(w)
		if err := w.Set(t.Context(), operator, Answer{Name: name}); err != nil {
			t.Errorf("%s: %v", title, err)
		}
	}
}

func TestHostsBelowTheAddressNeedARecordOnlyIfUsed(t *testing.T) {
	for _, tt := range []struct {
		op   catalog.Op
		want string
	}{
		{catalog.Op{Package: &catalog.Package{ID: "i", Owner: "acme", Name: "i", Type: catalog.Docker, Image: &catalog.Image{Registry: "ghcr.io", Repository: "a/b"}}}, "acme.docker." + name},
		{catalog.Op{Collection: &catalog.Collection{ID: "c", Owner: "acme", Pattern: "a/*", Registry: "ghcr.io"}}, "acme.docker." + name},
		{catalog.Op{Pixel: &catalog.Pixel{ID: "x", Owner: "acme", Name: "x"}}, "static." + name},
		{catalog.Op{Collection: &catalog.Collection{ID: "c", Owner: "acme", Pattern: "a/*", Registry: "ghcr.io", Domain: name}}, ""},
		{catalog.Op{Pixel: &catalog.Pixel{ID: "x", Owner: "acme", Name: "x", Domains: []string{name}}}, ""},
		{catalog.Op{Package: &catalog.Package{ID: "h", Owner: "acme", Name: "h", Type: catalog.Hackage}}, ""},
		{file("acme", "/dl", name), ""},
	} {
		w := newWorld(t)
		if w.apply(domain("acme", name), tt.op); defaultHost(w.store.View(), name) != tt.want {
			t.Errorf("%+v: got %q, want %q", tt.op, defaultHost(w.store.View(), name), tt.want)
		}
	}
}
