package node

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
	"github.com/miekg/dns"

	"github.com/tallygate/tallygate/node/certificates/certtest"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/ui/figures"
)

// databaseOrigin serves a database of countries and networks. It returns 503 until up is set.
func databaseOrigin(t *testing.T) (address string, up *atomic.Bool) {
	t.Helper()
	tree, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: "test"})
	if err != nil {
		t.Fatal(err)
	}
	_, network, err := net.ParseCIDR("9.9.9.0/24")
	if err != nil {
		t.Fatal(err)
	}
	if err := tree.Insert(network, mmdbtype.Map{"country_code": mmdbtype.String("CH"), "autonomous_system_number": mmdbtype.Uint32(64500)}); err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if _, err := tree.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	up = new(atomic.Bool)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !up.Load() {
			http.Error(w, "maintenance", http.StatusServiceUnavailable)
			return
		}
		_, _ = w.Write(b.Bytes()) // the node will retry
	}))
	t.Cleanup(server.Close)
	return server.URL, up
}

// nameServer returns 127.0.0.1 for every name. Until up is set, no name exists.
func nameServer(t *testing.T, up *atomic.Bool) (address string) {
	t.Helper()
	packets, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ready := make(chan struct{})
	server := &dns.Server{PacketConn: packets, NotifyStartedFunc: func() { close(ready) }, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		m := new(dns.Msg).SetReply(q)
		if !up.Load() {
			m.Rcode = dns.RcodeNameError
		} else if q.Question[0].Qtype == dns.TypeA {
			m.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.IPv4(127, 0, 0, 1)}}
		}
		_ = w.WriteMsg(m) // the node will retry
	})}
	go server.ActivateAndServe() //nolint:errcheck // ends with the test
	<-ready
	t.Cleanup(func() { server.Shutdown() }) //nolint:errcheck // the test is over
	return packets.LocalAddr().String()
}

func TestFirstSteps(t *testing.T) {
	var records atomic.Bool
	origin, databases := databaseOrigin(t)
	settings := testSettings(t)
	settings.Domains.Resolvers = []string{nameServer(t, &records)}
	settings.Geo.Country.URL, settings.Geo.ASN.URL = origin, origin
	cert, key := certtest.Files(t, time.Now().Add(time.Hour), "*.docker.gateway.test")
	trusted, err := os.ReadFile(cert)
	if err != nil {
		t.Fatal(err)
	}
	settings.OriginCAs = x509.NewCertPool()
	settings.OriginCAs.AppendCertsFromPEM(trusted)
	settings.GatewayTLS = &config.GatewayTLS{Listen: "127.0.0.1:0", Certificate: cert, Key: key}
	n := startWith(t, settings)

	// expect waits until exactly these steps are done, and returns all steps.
	expect := func(done string) map[string]figures.Step {
		t.Helper()
		var steps map[string]figures.Step
		eventually(t, "the steps "+done, func() error {
			list := n.operations.Steps(t.Context())
			steps = map[string]figures.Step{}
			var got []string
			for _, s := range list {
				if steps[s.Name] = s; s.Done {
					got = append(got, s.Name)
				}
				if s.Busy {
					return errors.New("in progress")
				}
			}
			if got := strings.Join(got, " "); got != done || len(steps) != 5 {
				return fmt.Errorf("done: %q of %+v", got, list)
			}
			return nil
		})
		return steps
	}
	steps := expect("")
	if text, err := n.call("GET", "/v1/status", ""); err != nil || !strings.Contains(text, "first_steps") {
		t.Errorf("the status doesn't contain the steps: %s %v", text, err)
	}
	for name, want := range map[string]string{"domain": "gateway.test has no records yet", "networks": "503 Service Unavailable"} {
		if got := steps[name].Detail; !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}

	b := &browser{t: t}
	b.followLink(n)
	databases.Store(true)
	if got := b.ask(n, http.MethodPost, "/steps/networks", url.Values{}); got.StatusCode != http.StatusSeeOther {
		t.Fatalf("download the databases: %s", got.Status)
	}
	expect("networks")
	records.Store(true)
	if _, err := n.call("POST", "/v1/apply?name=c.yaml", actorsCatalog); err != nil {
		t.Fatal(err)
	}
	expect("domain https networks package")
	if got := b.ask(n, http.MethodGet, "/panel/steps", nil); !strings.Contains(got.text, "4 of 5 done") {
		t.Errorf("steps on the page: %s %s", got.Status, got.text)
	}

	client := newClient()
	defer client.CloseIdleConnections()
	if status, _, err := ask(client, n.GatewayAddress(), "GET", "/dl/1.tgz", ""); err != nil || status != http.StatusFound {
		t.Fatalf("download: %d %v", status, err)
	}
	eventually(t, "the status without first steps", func() error {
		if text, err := n.call("GET", "/v1/status", ""); err != nil || strings.Contains(text, "first_steps") {
			return fmt.Errorf("%s %w", text, err)
		}
		return nil
	})
	if got := b.ask(n, http.MethodGet, "/", nil); got.StatusCode != http.StatusOK || strings.Contains(got.text, "First steps") {
		t.Errorf("the page still shows the steps: %s", got.Status)
	}
}

func TestDatabasesAreDownloadedToAllNodes(t *testing.T) {
	origin, up := databaseOrigin(t)
	settings := testSettings(t)
	settings.Geo.Country.URL, settings.Geo.ASN.URL = origin, origin
	first := startWith(t, settings)
	second := startJoined(t, first, "n2", func(c *config.Config) { c.GeoCountryURL, c.GeoASNURL = origin, origin })
	step := func() figures.Step {
		steps := first.operations.Steps(t.Context())
		return steps[slices.IndexFunc(steps, func(s figures.Step) bool { return s.Name == "networks" })]
	}
	eventually(t, "both nodes without databases", func() error {
		s := step()
		for _, want := range []string{"n1 lacks the databases of countries and networks (", "n2 lacks the databases of countries and networks ("} {
			if s.Done || !strings.Contains(s.Detail, want) {
				return fmt.Errorf("%+v", s)
			}
		}
		return nil
	})
	up.Store(true)
	b := &browser{t: t}
	b.followLink(first)
	if got := b.ask(first, http.MethodPost, "/steps/networks", url.Values{}); got.StatusCode != http.StatusSeeOther {
		t.Fatalf("download the databases: %s", got.Status)
	}
	eventually(t, "both nodes with databases", func() error {
		if s := step(); !s.Done || len(second.analytics.Networks().Missing()) > 0 {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
}
