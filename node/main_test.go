package node

import (
	"encoding/pem"
	"errors"
	"log"
	"net/http/httptest"
	"os"
	"testing"

	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/cluster/keys"
)

// TestMain makes the certificate of package httptest one of the system's authorities. They are read only once.
func TestMain(m *testing.M) {
	keys.UseCheapPassphrases()

	server := httptest.NewTLSServer(nil)
	server.Close()
	f, err := os.CreateTemp("", "authorities")
	if err != nil {
		log.Fatal(err)
	}
	err = pem.Encode(f, &pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err = errors.Join(err, f.Close(), os.Setenv("SSL_CERT_FILE", f.Name())); err != nil {
		log.Fatal(err)
	}
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		_ = os.Remove(f.Name())
		os.Exit(code)
	}))
}
