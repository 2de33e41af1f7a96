package accesslog

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// formatsOfReference returns the log formats that the reference prints, by the comment above each.
func formatsOfReference(t *testing.T) map[string]string {
	page, err := os.ReadFile("../../docs/reference/access-logs.md")
	require.NoError(t, err)

	formats := map[string]string{}
	for _, m := range regexp.MustCompile(`(?m)^# (.+)\ntallygate import .* --log-format '(.+)'$`).FindAllStringSubmatch(string(page), -1) {
		formats[m[1]] = m[2]
	}
	return formats
}

func usageLine(host, uri, agent string) string {
	return `"1793611800000000","198.51.100.4","1","","GET","` + uri + `","200","0","4000","900","` + host + `","","` + agent +
		`,gzip(gfe)","r1","GET_Object","get.acme.test","dl/1.2.tgz"`
}

func TestFormatsOfTheReference(t *testing.T) {
	const (
		google   = "Google Cloud Storage"
		captured = "HAProxy with captured headers"
		haproxy  = ":5480 [02/Nov/2026:09:30:00.000] front files/web1 0/0/0/2/104 200 4000 - - ---- 1/1/0/0/0 0/0 "
		request  = `"GET /dl/1.2.tgz HTTP/1.1"`
	)
	byPip := strings.Replace(withHost, "curl/8", `pip {"a":"","b":"|#"}`, 1)
	formats := formatsOfReference(t)

	for _, tt := range []struct{ server, line, want string }{
		{
			"AWS Application Load Balancer", `h2 2026-11-02T09:30:00.000000Z app/front/1a 198.51.100.4:40100 10.0.0.3:80 0.001 0.009 0.000 200 200 120 4000 ` +
				`"GET https://get.acme.test:443/dl/1.2.tgz HTTP/2.0" "curl/8" TLS_AES_128_GCM_SHA256 TLSv1.3 - "Root=1-2-3" "get.acme.test" "-" 0`, withHost,
		},
		{"Envoy", `[2026-11-02T09:30:00.000Z] ` + request + ` 200 - 0 4000 9 8 "198.51.100.4,172.70.3.4" "curl/8" "r1" "get.acme.test" "10.0.0.3:80"`, withHost},
		{"HAProxy", "2001:db8::4" + haproxy + request, "2026-11-02T09:30:00Z 2001:db8::4 GET  /dl/1.2.tgz 200 4000"},
		{
			"Nginx Proxy Manager", `[02/Nov/2026:09:30:00 +0000] - 200 200 - GET https get.acme.test "/dl/1.2.tgz" [Client 198.51.100.4] [Length 4000] ` +
				`[Gzip -] [Sent-to files] "curl/8" "-"`, withHost,
		},
		{captured, "172.70.3.4" + haproxy + "{get.acme.test|198.51.100.4|curl/8} " + request, withHost},
		{captured, "198.51.100.4" + haproxy + "{get.acme.test||pip #7B#22a#22:#22#22,#22b#22:#22#7C#23#22#7D} " + request, byPip},
		{google, usageLine("get.acme.test", "/dl/1.2.tgz", `pip {""a"":"""",""b"":""|#""}`), byPip},
		{google, usageLine("storage.googleapis.com", "/get.acme.test/dl/1.2.tgz", "curl/8"), withHost},
		{google, usageLine("get.acme.test.storage.googleapis.com", "/dl/1.2.tgz", "curl/8"), withHost},
		{
			google, usageLine("storage.googleapis.com", "/download/storage/v1/b/get.acme.test/o/dl%2F1.2.tgz?alt=media", "-"),
			"2026-11-02T09:30:00Z 198.51.100.4 GET get.acme.test /dl/1.2.tgz?alt=media 200 4000",
		},
	} {
		f, err := NewFormat(formats[tt.server], "")
		require.NoError(t, err)

		for _, line := range []string{
			tt.line,
			"Nov  2 09:39:00 web server[7]: " + tt.line,
			"2026-11-02T09:39:00+00:00 web server[7]: " + tt.line,
			"<134>1 2026-11-02T09:39:00+00:00 web server 7 - -  " + tt.line,
			inJournal(strconv.Quote(tt.line)),
		} {
			if got := parseLast(f, line); got != tt.want {
				t.Errorf("%s:\n got %s\nwant %s", line, got, tt.want)
			}
		}

		server, logFormat := Suggest(tt.line)
		assert.NotEmpty(t, server, "%s: suggested server", tt.server)
		assert.Regexp(t, "^"+regexp.QuoteMeta(server), tt.server, "%s: the name must begin with the suggested server", tt.server)
		assert.Equal(t, formats[server], logFormat, "%s: suggested format, compared with the reference", tt.server)
	}
}

func TestNamesOfColumnsAreNoRequest(t *testing.T) {
	f, _ := NewFormat(`"$msec","$request_uri","$status"`, "")
	if got := parseLast(f, `"time_micros","cs_uri","sc_status"`); got != ErrNoRequest.Error() {
		t.Errorf("result of parsing a line of column names: got %s, want %v", got, ErrNoRequest)
	}
}

func TestCloudFrontsJSONIsDecodedWithoutChangingItsID(t *testing.T) {
	const line = `{"date":"2026-11-02","time":"09:30:00","c-ip":"198.51.100.4","cs-method":"GET","cs-uri-stem":"/a%252Bb.tgz","sc-status":"200",` +
		`"cs(User-Agent)":"Debian%20APT-HTTP/1.3%20(2.6.1)"}`
	format, _ := NewFormat("", "")

	r, err := NewParser(format).Parse(line, false)
	require.NoError(t, err)
	assert.Equal(t, "Debian APT-HTTP/1.3 (2.6.1)", r.UserAgent(), "UserAgent")
	assert.Equal(t, "/a%2Bb.tgz", r.Target, "Target")

	const risk = "lines that version 0.5.0 has imported would count again"
	assert.Equal(t, "Debian%20APT-HTTP/1.3%20(2.6.1)", r.identity.agent, "user agent in the ID: %s", risk)
	assert.Equal(t, "/a%252Bb.tgz", r.identity.path, "path in the ID: %s", risk)
}
