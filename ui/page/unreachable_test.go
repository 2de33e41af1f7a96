package page

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

const refusedDial = "dial tcp 192.0.2.1:443: connect: connection refused"

func TestFailedConnectionsNameTheirHost(t *testing.T) {
	const fetch = ".mmdb from db.test: " + refusedDial
	for _, tt := range []struct{ name, host, message, want string }{
		{name: "address", message: "Dial tcp [2001:db8::1]:25: i/o timeout.", want: "Can’t reach [2001:db8::1]:25."},
		{name: "known host", host: "mail.test", message: refusedDial, want: "Can’t reach mail.test"},
		{name: "URL", message: `Not read. Get "https://kim:***@a.test/b?c": ` + refusedDial + ".", want: "Not read. Can’t reach a.test."},
		{name: "named host", message: "Connect to a.test: " + refusedDial, want: "Can’t reach a.test"},
		{name: "semicolon", host: "a.test", message: "Not read; " + refusedDial, want: "Not read. Can’t reach a.test"},
		{
			name:    "next attempt",
			host:    "a.test",
			message: "None; next attempt at 13:00Z: " + refusedDial,
			want:    "None; next attempt at 13:00Z. Can’t reach a.test",
		},
		{name: "timeout", message: `Get "https://a.test": origin did not respond in time`, want: "Can’t reach a.test"},
		{name: "proxy", host: "a.test", message: `Get "https://a.test": proxyconnect tcp: ` + refusedDial, want: "Can’t reach 192.0.2.1:443"},
		{
			name:    "remedy",
			message: "The test failed: dial tcp: lookup a.test on 192.0.2.53:53: no such host; check it.",
			want:    "The test failed. Can’t reach a.test; check it.",
		},
		{
			name:    "twice",
			message: "Both are missing (fetch a" + fetch + "; fetch b" + fetch + "). Try again.",
			want:    "Both are missing. Can’t reach db.test. Try again.",
		},
		{name: "beside a refusal", message: "fetch a" + fetch + "; fetch b: 403 Forbidden", want: "Can’t reach db.test; fetch b: 403 Forbidden"},
	} {
		if got := briefAt(tt.host, tt.message); got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestOtherFailuresKeepTheirReason(t *testing.T) {
	for _, message := range []string{
		"",
		"The test failed: list the bucket: Access Denied (403). Again. Again.",
		`Get "https://a.test": tls: failed to verify certificate: x509: certificate is valid for b.test, not a.test`,
		"dial tcp 10.0.0.1:443: origin has a private IP address",
		"the mail server answered: 451 " + refusedDial,
		"urn:ietf:params:acme:error:connection: " + refusedDial,
	} {
		if got := brief(message) + string(folded(message)); got != message {
			t.Errorf("the failure's brief text, followed by its folded text: got %q, want %q", got, message)
		}
	}
}

func TestFoldedDetailsAreEscaped(t *testing.T) {
	assert.Contains(t, string(folded("<b>: "+refusedDial)), "&lt;b&gt;: "+refusedDial)
}
