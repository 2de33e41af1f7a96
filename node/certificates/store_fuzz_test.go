package certificates

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/node/certificates/certtest"
)

// FuzzPut uploads arbitrary data as a certificate and key. Every node must be able to read what Put
// accepts, and Put must return a [Mistake] for everything else.
func FuzzPut(f *testing.F) {
	tc := newTestCluster(f)
	certPEM, keyPEM := certtest.New(f, tc.now.Add(24*time.Hour), "get.acme.org", "*.acme.org")
	otherPEM, _ := certtest.New(f, tc.now.Add(24*time.Hour), "get.acme.org")
	f.Add("get.acme.org", certPEM, keyPEM)
	f.Add("*.acme.org", certPEM, append([]byte("-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n"), keyPEM...))
	f.Add("get.acme.org.", append(otherPEM, certPEM...), keyPEM)
	f.Add("GET.acme.org", append(certPEM, otherPEM...), append(keyPEM, certPEM...))
	f.Fuzz(func(t *testing.T, domain string, certPEM, keyPEM []byte) {
		op, info, err := tc.store.Put(domain, certPEM, keyPEM)
		var wrong *Mistake
		switch {
		case errors.As(err, &wrong):
			assert.NotEmpty(t, wrong.Field, "field of the Mistake %+v", *wrong)
			assert.NotEmpty(t, wrong.Message, "message of the Mistake %+v", *wrong)
		case err != nil:
			t.Errorf("got %v, want a Mistake", err)
		default:
			tc.put(t, op)
			if secret := tc.catalog.View().SecretByName(ownPrefix + info.Domain); secret == nil {
				t.Errorf("the certificate for %q wasn't stored", domain)
			} else if _, ok := tc.otherStore.read(tc.catalog.View(), secret); !ok {
				t.Errorf("the certificate for %q can't be read", domain)
			}
		}
	})
}
