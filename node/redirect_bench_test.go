package node

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/maxmind/mmdbwriter/mmdbtype"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/config"
)

// discardWriter is a ResponseWriter that keeps only the header and the status.
type discardWriter struct {
	header http.Header
	status int
}

func (w *discardWriter) Header() http.Header         { return w.header }
func (w *discardWriter) Write(b []byte) (int, error) { return len(b), nil }
func (w *discardWriter) WriteHeader(status int)      { w.status = status }

// BenchmarkRecordedRedirect measures what a node does for a download over HTTPS, from its first middleware to the
// spool: with an address, a certificate and network databases. It leaves out net/http and TLS, whose allocations would
// hide ours.
func BenchmarkRecordedRedirect(b *testing.B) {
	const host = "get.acme.test"
	database := filepath.Join(b.TempDir(), "networks.mmdb")
	require.NoError(b, os.WriteFile(database, networkDatabase(b, map[string]mmdbtype.Map{"9.9.9.0/24": {
		"country_code":                   mmdbtype.String("CH"),
		"autonomous_system_number":       mmdbtype.Uint32(64500),
		"autonomous_system_organization": mmdbtype.String("Example AG"),
	}}), 0o600))

	n := startTestNode(b, noStore, func(c *config.Config) {
		c.GatewayTLSListen, c.GeoCountry, c.GeoASN = "127.0.0.1:0", database, database
	})
	n.apply(`
organizations: [{name: acme}]
owner: acme
packages:
  - {name: rocket, type: file, domains: [get.acme.test], incoming_path: "/dl/{version}/{platform}.tgz", outgoing_url: "https://origin.test/{version}/{platform}.tgz"}
  - {name: tool, type: file, domains: [get.acme.test], incoming_path: "/tool/{version}/{file}", outgoing_url: "https://origin.test/acme/tool/releases/download/v{version}/{file}"}
  - {name: mirror, type: file, domains: [get.acme.test], incoming_path: "/files/{+path}", outgoing_url: "https://origin.test/{+path}"}
`)
	upload(n, host)
	n.propose(catalog.Op{Address: &catalog.Address{ID: catalog.AddressObject, Name: "gate.acme.test"}})
	n.catchUp(n)
	handler := n.newMiddleware(n.handlers.atAddress).wrap(n.routes)

	const browser = "Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/131.0.0.0 Safari/537.36"
	for _, tt := range []struct{ name, path, agent string }{
		{"template", "/dl/1.2/linux.tgz", "curl/8.5.0"},
		{"release", "/tool/1.4.2/tool_1.4.2_darwin_arm64.tar.gz", browser},
		{"folder", "/files/stable/rocket-1.4.2-linux-amd64.tar.gz", "Wget/1.21.4"},
	} {
		b.Run(tt.name, func(b *testing.B) {
			r := httptest.NewRequest(http.MethodGet, "https://"+host+tt.path, nil)
			r.RequestURI, r.RemoteAddr = tt.path, "9.9.9.9:4711"
			r.Header = http.Header{"User-Agent": {tt.agent}, "Accept": {"*/*"}}
			w := &discardWriter{header: http.Header{}}

			b.ReportAllocs()
			for b.Loop() {
				clear(w.header)
				handler.ServeHTTP(w, r)
			}
			if w.status != http.StatusFound {
				b.Fatalf("got status %d, want 302", w.status)
			}
		})
	}
}
