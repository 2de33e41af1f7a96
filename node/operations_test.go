package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/node/certificates"
	"github.com/tallygate/tallygate/node/certificates/certtest"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/routing/origin"
)

func TestNodesWorkTogether(t *testing.T) {
	t.Parallel()
	private, authority := servePrivately(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Etag", "7")
		w.WriteHeader(http.StatusAccepted)
		fmt.Fprint(w, "for ", r.Header.Get("Accept"))
	})
	databases, available := databaseOrigin(t, swiss)
	cert, key := certtest.Files(t, time.Now().Add(time.Hour), "files.acme.test")
	both := func(c *config.Config) {
		c.AllowPrivate, c.CheckFiles, c.GeoCountryURL, c.GeoASNURL, c.DNSListen, c.DNSTTL = true, true, databases, databases, "127.0.0.1:0", time.Minute
	}
	first := startTestNode(t, both, func(c *config.Config) { c.PublicAddress = []string{"192.0.2.1"} })
	second := startJoined(t, first, "n2", both, func(c *config.Config) {
		c.PublicAddress, c.OriginCA, c.GatewayTLSListen, c.GatewayTLSCert, c.GatewayTLSKey = []string{"192.0.2.2"}, authority, "127.0.0.1:0", cert, key
	})
	operator := first.operator()
	// serving returns the nodes to which the name server sends clients.
	serving := func() (names string) {
		for _, g := range first.namedGateways() {
			if g.Serves {
				names += g.Name + " "
			}
		}
		return "[ " + names + "]"
	}

	t.Run("reports of all nodes", func(t *testing.T) {
		for range 2 {
			first.get("get.nobody.test", "/install/1.2.3.sh")
			second.get("get.nobody.test", "/install/1.2.4.sh")
		}
		second.origins.Failed("files.example", errors.New("no route"))
		testwait.ForAssertions(t, "the reports of both nodes", func(check *assert.Assertions) {
			c := first.operations.Cluster(t.Context())
			if !check.Len(c.Members, 2, "members") {
				return
			}
			check.Equal("n1", c.Leader, "leader")
			check.NotZero(c.Term, "term")

			for _, m := range c.Members {
				check.NotNil(m.Recording, "recording state of %s", m.Name)
				check.True(m.Probe.Up, "probe of %s", m.Name)
				if check.NotNil(m.Report, "report of %s", m.Name) {
					check.NotZero(m.Report.Vitals.DiskTotal, "disk size of %s", m.Name)
				}
			}

			if unmatched := c.Unmatched; check.Len(unmatched, 1, "unmatched URLs") {
				check.Equal("get.nobody.test/install/{version}.sh", unmatched[0].Host+unmatched[0].Path, "unmatched URL")
				check.EqualValues(4, unmatched[0].Count, "unmatched requests")
			}

			if origins := first.operations.Nodes(t.Context())[1].Origins; check.Len(origins, 1, "origins of the second node") {
				check.Equal("files.example", origins[0].Host, "host of the origin")
				check.Equal("no route", origins[0].Error, "error of the origin")
			}
		})
		for _, n := range []*testNode{first, second} {
			awaitText(t, "All systems operational", func() string { return n.get("gateway.test", "/").text })
			page := n.get("gateway.test", "/").text
			assert.NotContains(t, page, n.id, "the status page of %s names nodes", n.settings.Name)
			assert.NotContains(t, page, "n2", "the status page of %s names nodes", n.settings.Name)
		}
	})

	t.Run("nodes learn which settings differ", func(t *testing.T) {
		awaitText(t, "[origin-ca]", func() string {
			var differing []string
			nodes := first.operations.Nodes(t.Context())
			for name, own := range nodes[0].Settings {
				if other, ok := nodes[1].Settings[name]; ok && other != own {
					differing = append(differing, name)
				}
			}
			return fmt.Sprint(differing)
		})
	})

	t.Run("any node tells whether an origin responds to it", func(t *testing.T) {
		for status, want := range map[int]bool{http.StatusNotFound: true, http.StatusInternalServerError: false} {
			address := startServer(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
			awaitText(t, fmt.Sprint(want), func() string { return fmt.Sprint(first.operations.Reaches(t.Context(), second.id, address)) })
		}
	})

	t.Run("another node sends a request that fails here", func(t *testing.T) {
		got := send(t, &http.Client{Transport: relay{first.cluster, first.origins.Transport()}}, "GET", "https://"+private, "", "Accept", "releases")
		assert.Equal(t, http.StatusAccepted, got.StatusCode, "status")
		assert.Equal(t, "7", got.Header.Get("Etag"), "Etag")
		assert.Equal(t, "for releases", got.text, "body")
	})

	t.Run("problems of one node are listed by all", func(t *testing.T) {
		second.must("POST", "/v1/cluster/backup", `{"no_passphrase":true,"statistics":true}`)
		second.exportErr.Store(new(errors.New("access denied")))
		awaitText(t, "Scheduled exports fail on n2", first.shows("/v1/health"))
		awaitText(t, "Scheduled exports fail on n2", first.shows("/v1/status"))
		awaitText(t, `tallygate_problems{check="backups",severity="warning"} 1`, first.shows("/metrics"))
		awaitText(t, "Key:"+problems.ExportFails, func() string {
			list, err := (failures{first.problems}).ofCluster(t.Context())
			return fmt.Sprintf("%+v %v", list, err)
		})
		assert.True(t, first.Status().Ready, "the problem made n1 unready")
		assert.True(t, second.Status().Ready, "the problem made n2 unready")

		second.exportErr.Store(nil)
		testwait.For(t, "the problem to end", func() error {
			for _, s := range first.problems.Find(t.Context(), problems.Fresh).Summaries(first.Status().NeedsAttention) {
				if s.Check == problems.Backups && !strings.HasPrefix(s.Text, "last at") {
					return fmt.Errorf("%+v", s)
				}
			}
			return nil
		})
	})

	t.Run("databases are downloaded to all nodes", func(t *testing.T) {
		step := func() string { return fmt.Sprintf("%+v", first.operations.Steps(t.Context())[2]) }
		awaitText(t, "Servers n1 and n2 lack the databases of countries and networks (", step)
		available.Store(true)
		testwait.For(t, "both nodes with databases", func() error {
			operator.submit(first, "/steps/networks").expect(t, http.StatusSeeOther, "") // a busy node may miss the request
			if s := step(); !strings.Contains(s, "Done:true") || len(second.analytics.Networks().Missing()) > 0 {
				return errors.New(s)
			}
			return nil
		})
	})

	t.Run("each node tells which certificate it serves", func(t *testing.T) {
		first.apply(`{organizations: [{name: acme}], domains: [{owner: acme, name: files.acme.test}, {owner: acme, name: get.acme.test}]}`)
		second.catchUp(first)
		for domain, before := range map[string]string{"get.acme.test": "None. This gateway doesn't request", "files.acme.test": "from the node's --gateway-tls-cert file"} {
			if got := second.certificateOf(domain); !strings.Contains(got.Text, before) {
				t.Errorf("%s: got %+v, want %q", domain, got, before)
			}
		}
		var info certificates.Info
		require.NoError(t, json.Unmarshal([]byte(upload(first, "get.acme.test")), &info))
		if len(info.Nodes) != 2 {
			t.Errorf("got answers %+v, want two", info.Nodes)
		}
		served := func() string {
			return fmt.Sprintf("%+v", first.servedEverywhere(t.Context(), "get.acme.test", info.Serial))
		}
		awaitText(t, "has no HTTPS listener", served)
		awaitText(t, "serves the new certificate", served)
		awaitText(t, "still serves certificate "+info.Serial, func() string { return fmt.Sprint(first.servedEverywhere(t.Context(), "get.acme.test", "another")) })
		got := second.certificateOf("get.acme.test")
		assert.Equal(t, "valid", got.State, "after the upload: State")
		assert.Contains(t, got.Text, "You set this certificate", "after the upload: Text")
	})

	t.Run("drained nodes get no new clients", func(t *testing.T) {
		awaitText(t, "[ n1 n2 ]", serving)
		operator.submit(first, "/cluster/n2/drain", "on", "yes").expect(t, http.StatusSeeOther, "")
		(&browser{t: t}).submit(first, "/cluster/n2/drain", "on", "no")
		assert.True(t, second.draining.Load(), "n2 must be drained, also after an anonymous request to end that")
		assert.False(t, first.draining.Load(), "n1 must not be drained")

		awaitText(t, "[ n1 ]", serving)
		operator.submit(first, "/cluster/n2/drain", "on", "no").expect(t, http.StatusSeeOther, "")
		awaitText(t, "[ n1 n2 ]", serving)
		operator.submit(first, "/cluster/n1/remove", "name", "n1").expect(t, http.StatusConflict, "tallygate leave")
	})

	t.Run("all nodes avoid origins that refuse the leader", func(t *testing.T) {
		refusals := origin.FileChecks{Changed: time.Now().UTC(), Refusals: []origin.Refusal{{PackageID: "p", Origin: "busy.example", Status: http.StatusTooManyRequests}}}
		awaitText(t, "busy.example", func() string {
			first.origins.SetFileChecks(refusals) // again, because the leader's own checks replace them
			return fmt.Sprint(second.origins.FileChecks().Refusals)
		})
	})

	t.Run("probes notice a stopped node", func(t *testing.T) {
		require.NoError(t, second.Stop())
		testwait.ForAssertions(t, "the probes", func(check *assert.Assertions) {
			gateways := first.prober.Gateways()
			check.Len(gateways, 2, "probed gateways")
			check.False(gateways[second.id].Up, "whether the stopped node is up")
			check.True(gateways[first.id].Up, "whether the running node is up")
		})
		awaitText(t, "[ n1 ]", serving)
	})
}

// upload stores a new certificate for a domain, and returns the response.
func upload(n *testNode, domain string) string {
	cert, key := certtest.New(n.t, time.Now().Add(24*time.Hour), domain)
	return n.must("POST", "/v1/certificates", fmt.Sprintf(`{"domain": %q, "certificate": %q, "key": %q}`, domain, cert, key))
}
