package page

import (
	"strings"
	"testing"
)

const refusedDial = "dial tcp 192.0.2.1:443: connect: connection refused"

func TestFailedConnectionsNameTheirHost(t *testing.T) {
	const fetch = ".mmdb from db.test: " + refusedDial
	for _, tt := range []struct{ name, host, message, want string }{
		{"address", "", "Dial tcp [2001:db8::1]:25: i/o timeout.", "Can’t reach [2001:db8::1]:25."},
		{"known host", "mail.test", refusedDial, "Can’t reach mail.test"},
		{"URL", "", `Not read. Get "https://kim:***@a.test/b?c": ` + refusedDial + ".", "Not read. Can’t reach a.test."},
		{"named host", "", "Connect to a.test: " + refusedDial, "Can’t reach a.test"},
		{"semicolon", "a.test", "Not read; " + refusedDial, "Not read. Can’t reach a.test"},
		{"next attempt", "a.test", "None; next attempt at 13:00Z: " + refusedDial, "None; next attempt at 13:00Z. Can’t reach a.test"},
		{"timeout", "", `Get "https://a.test": origin did not respond in time`, "Can’t reach a.test"},
		{"proxy", "a.test", `Get "https://a.test": proxyconnect tcp: ` + refusedDial, "Can’t reach 192.0.2.1:443"},
		{"remedy", "", "The test failed: dial tcp: lookup a.test on 192.0.2.53:53: no such host; check it.", "The test failed. Can’t reach a.test; check it."},
		{"twice", "", "Both are missing (fetch a" + fetch + "; fetch b" + fetch + "). Try again.", "Both are missing. Can’t reach db.test. Try again."},
		{"beside a refusal", "", "fetch a" + fetch + "; fetch b: 403 Forbidden", "Can’t reach db.test; fetch b: 403 Forbidden"},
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
			t.Errorf("got %q, want %q", got, message)
		}
	}
}

func TestFoldedDetailsAreEscaped(t *testing.T) {
	if got := string(folded("<b>: " + refusedDial)); !strings.Contains(got, "&lt;b&gt;: "+refusedDial) {
		t.Errorf("got %s", got)
	}
}
