package e2e

import (
	"fmt"
	"net"
	"net/http"
	"testing"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// failingOrigin is an origin that can stop and restart at the same address.
type failingOrigin struct {
	address string
	server  *http.Server
}

func (o *failingOrigin) start(t *testing.T) {
	t.Helper()
	var l net.Listener
	harness.WaitFor(t, "the address of the origin to be free", func() (err error) {
		l, err = net.Listen("tcp", o.address)
		return err
	})
	o.address = l.Addr().String()
	o.server = &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "%s of %s", r.URL.Path, o.address)
	})}
	go func(s *http.Server) { _ = s.Serve(l) }(o.server)
}

func (o *failingOrigin) stop() { _ = o.server.Close() }

func TestDownloadsFailOverToTheNextOriginAndBack(t *testing.T) {
	t.Parallel()
	first, second := &failingOrigin{address: harness.FreeAddress(t)}, &failingOrigin{address: harness.FreeAddress(t)}
	first.start(t)
	second.start(t)
	t.Cleanup(func() { first.stop(); second.stop() })
	n := harness.StartNode(t)
	n.Apply(fmt.Sprintf(`
organizations: [{name: acme}]
packages:
  - owner: acme
    name: rocket
    type: file
    domains: [get.acme.test]
    routes:
      - incoming_path: /dl/{version}
        outgoing_url: http://%s/a/{version}
        failover_origins: ["http://%s/b/{version}"]
`, first.address, second.address))

	awaitRedirect := func(version, location string) {
		t.Helper()
		harness.WaitFor(t, "redirects to "+location, func() error {
			resp := n.Get("GET", "get.acme.test", "/dl/"+version)
			if got := resp.Header.Get("Location"); resp.StatusCode != http.StatusFound || got != location {
				return fmt.Errorf("status %d, location %q", resp.StatusCode, got)
			}
			return nil
		})
	}
	awaitRedirect("1", "http://"+first.address+"/a/1")
	first.stop()
	awaitRedirect("2", "http://"+second.address+"/b/2")
	second.stop()
	// If all origins are down, clients are sent to the first.
	awaitRedirect("3", "http://"+first.address+"/a/3")
	second.start(t)
	awaitRedirect("4", "http://"+second.address+"/b/4")
	first.start(t)
	awaitRedirect("5", "http://"+first.address+"/a/5")

	n.AwaitEvents()
	for version, want := range map[string]string{"1": first.address, "2": second.address, "4": second.address, "5": first.address} {
		if got := n.Count(`select count(*) from events where version = '%s' and origin_host = '%s'`, version, want); got == 0 {
			t.Errorf("version %s has no event with origin %s", version, want)
		}
	}
}
