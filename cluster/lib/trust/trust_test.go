package trust

import (
	"crypto/x509"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestOnlyUnknownAuthoritiesGetTheRemedy(t *testing.T) {
	unknown := "connect: " + x509.UnknownAuthorityError{}.Error()
	for text, want := range map[string]int{unknown: 1, Explain(unknown): 1, unknown + "; set --smtp-ca": 0, "connection refused": 0} {
		got := Explain(text)
		assert.Regexp(t, "^"+regexp.QuoteMeta(text), got, "the explanation must start with the error")
		assert.Equal(t, want, strings.Count(got, "SSL_CERT_FILE"), "remedies in %q, which explains %q", got, text)
	}
}
