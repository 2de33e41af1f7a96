package node

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/maxmind/mmdbwriter/mmdbtype"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/node/certificates/certtest"
	"github.com/tallygate/tallygate/node/config"
)

var swiss = map[string]mmdbtype.Map{"9.9.9.0/24": {"country_code": mmdbtype.String("CH"), "autonomous_system_number": mmdbtype.Uint32(64500)}}

func TestFirstSteps(t *testing.T) {
	t.Parallel()
	var records atomic.Bool
	origin, databases := databaseOrigin(t, swiss)
	cert, key := certtest.Files(t, time.Now().Add(time.Hour), "*.docker.gateway.test")
	n := startTestNode(t, func(c *config.Config) {
		c.DNSResolver, c.GeoCountryURL, c.GeoASNURL = []string{nameServer(t, &records, io.Discard)}, origin, origin
		c.GatewayTLSListen, c.GatewayTLSCert, c.GatewayTLSKey, c.OriginCA = "127.0.0.1:0", cert, key, cert
	})

	// expect waits until exactly these steps are done.
	expect := func(done string) {
		t.Helper()
		testwait.For(t, "the steps "+done, func() error {
			list := n.operations.Steps(t.Context())
			var got []string
			for _, s := range list {
				if s.Done {
					got = append(got, s.Name)
				}
				if s.Busy {
					return errors.New("in progress")
				}
			}
			if got := strings.Join(got, " "); got != done || len(list) != 6 {
				return fmt.Errorf("done: %q of %+v", got, list)
			}
			return nil
		})
	}
	expect("")
	for _, want := range []string{"first_steps", "gateway.test has no records yet", "503 Service Unavailable"} {
		awaitText(t, want, n.shows("/v1/status"))
	}

	b := n.operator()
	databases.Store(true)
	b.submit(n, "/steps/networks").expect(t, http.StatusSeeOther, "")
	expect("networks")
	records.Store(true)
	n.apply(actorsCatalog)
	expect("domain https networks package")
	awaitText(t, "No downloads have been counted", func() string { return b.ask(n, http.MethodGet, "/panel/steps", nil).text })

	n.get(acmeHost, "/dl/1.tgz").expect(t, http.StatusFound, "")
	expect("domain https networks package download")
	_, err := n.call("PATCH", "/v1/setup", `{"dismiss": ["account", "backup"]}`)
	require.NoError(t, err)

	testwait.For(t, "the status without first steps", func() error {
		if text, err := n.call("GET", "/v1/status", ""); err != nil || strings.Contains(text, "first_steps") {
			return fmt.Errorf("%s %w", text, err)
		}
		return nil
	})
	testwait.For(t, "the page without first steps", func() error { // a slow page has their heading
		if got := b.ask(n, http.MethodGet, "/", nil); got.StatusCode != http.StatusOK || strings.Contains(got.text, "First steps") {
			return errors.New(got.Status)
		}
		return nil
	})
}
