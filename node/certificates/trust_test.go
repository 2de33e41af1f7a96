package certificates

import (
	"crypto/x509"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/certificates/certtest"
)

func TestIssuedCertificatesAreVerifiedWithTheNodesRoots(t *testing.T) {
	const name = "get.acme.org"
	tc := newTestCluster(t)
	tc.domain(t, "acme", name, catalog.Asserted)
	tc.store.opts.Roots = x509.NewCertPool()

	id := catalog.NewID()
	issue := func(trusted bool) {
		certPEM, keyPEM := certtest.New(t, tc.now.Add(24*time.Hour), name)
		if trusted {
			tc.store.opts.Roots.AppendCertsFromPEM(certPEM)
		}
		plain, _ := json.Marshal(stored{Certificate: string(certPEM), Key: string(keyPEM)})
		sealed, err := tc.store.opts.Sealer.Seal(tc.catalog.View(), acmePrefix+name, plain)
		if err != nil {
			t.Fatal(err)
		}
		tc.put(t, catalog.Op{Secret: &catalog.Secret{ID: id, Name: acmePrefix + name, Sealed: sealed}})
	}

	for _, step := range []struct {
		name string
		do   func()
		want string
	}{
		{"a staging issuer", func() { issue(false) }, name},
		{"renewed by a real one", func() { issue(true) }, ""},
		{"the staging issuer again", func() { issue(false) }, name},
		{"a self-signed upload", func() { tc.upload(t, name, name) }, ""},
	} {
		step.do()
		if got := strings.Join(tc.store.Untrusted(), " "); got != step.want {
			t.Errorf("%s: got %q, want %q", step.name, got, step.want)
		}
	}
}
