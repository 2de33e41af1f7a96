package trust

import (
	"crypto/x509"
	"strings"
	"testing"
)

func TestOnlyUnknownAuthoritiesGetTheRemedy(t *testing.T) {
	unknown := "connect: " + x509.UnknownAuthorityError{}.Error()
	for text, want := range map[string]int{unknown: 1, Explain(unknown): 1, unknown + "; set --smtp-ca": 0, "connection refused": 0} {
		if got := Explain(text); !strings.HasPrefix(got, text) || strings.Count(got, "SSL_CERT_FILE") != want {
			t.Errorf("%q: got %q", text, got)
		}
	}
}
