package accesslog

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// describe returns all fields of a request as text.
func describe(r *Request) string {
	text := fmt.Sprintf("%s %s %s %s %s %d %d", r.Time.Format(time.RFC3339Nano), r.Addr, r.Method, r.Host, r.Target, r.Status, r.Size)
	for _, name := range slices.Sorted(maps.Keys(r.Header)) {
		if name != "X-Forwarded-For" { // it would differ between lines for the same request
			text += fmt.Sprintf(" [%s: %s]", name, r.Header[name][0])
		}
	}
	return text
}

// parseLast returns the description of a text's last line, or its error.
func parseLast(f Format, text string) string {
	p, got := NewParser(f), ""
	for line := range strings.Lines(text) {
		if r, err := p.Parse(strings.TrimSuffix(line, "\n"), false); err != nil {
			got = err.Error()
		} else {
			got = describe(r)
		}
	}
	return got
}

const (
	when     = "[02/Nov/2026:10:30:00 +0100]"
	combined = when + ` "GET /dl/1.2.tgz HTTP/1.1" 200 4000 "-" "curl/8"`

	bare        = "2026-11-02T09:30:00Z invalid IP GET  /a 200 -1"
	withoutHost = "2026-11-02T09:30:00Z 198.51.100.4 GET  /dl/1.2.tgz 200 4000 [User-Agent: curl/8]"
	withHost    = "2026-11-02T09:30:00Z 198.51.100.4 GET get.acme.test /dl/1.2.tgz 200 4000 [User-Agent: curl/8]"

	cloudFront = "#Version: 1.0\n#Fields: date time sc-bytes c-ip cs-method cs(Host) cs-uri-stem sc-status cs(User-Agent) cs-uri-query x-host-header sc-range-start sc-range-end\n"
	s3         = "0a1b get.acme.test " + when + " 198.51.100.4 - 3E57 "
)

// inJournal returns a line of journalctl with a message, which is JSON.
func inJournal(message string) string {
	return `{"_HOSTNAME":"web","MESSAGE":` + message + `,"__REALTIME_TIMESTAMP":"1793612340000000"}`
}

var recognized = []struct{ name, text, want string }{
	{"combined", "198.51.100.4 - - " + combined, withoutHost},
	{"common", "198.51.100.4 - - " + when + ` "HEAD /a?b=c HTTP/1.0" 304 -`, "2026-11-02T09:30:00Z 198.51.100.4 HEAD  /a?b=c 304 -1"},
	{"host first", "Get.Acme.Test:443 198.51.100.4 - - " + combined, withHost},
	{"user with a space", "198.51.100.4 - Kim Lee " + combined, withoutHost},
	{"ident", "get.acme.test 198.51.100.4 kim kim " + combined, withHost},
	{"list of addresses", "10.0.0.7, 198.51.100.4, 203.0.113.1 - - " + combined, withoutHost},
	{"IPv6", "2001:db8::1 - - " + combined, strings.Replace(withoutHost, "198.51.100.4", "2001:db8::1", 1)},
	{"name of the client", "crawl.example.net - - " + combined, strings.Replace(withoutHost, "198.51.100.4", "invalid IP", 1)},
	{"behind a proxy", "10.0.0.2 - - " + combined + ` "192.0.2.66, 198.51.100.4, 10.0.0.1"`, withoutHost},
	{"forwarded by a stranger", "198.51.100.4 - - " + combined + ` "192.0.2.66" 0.003`, withoutHost},
	{"syslog", "Nov  2 10:30:00 web nginx: 198.51.100.4 - - " + combined, withoutHost},
	{"whole URL", "198.51.100.4 - - " + when + ` "GET http://get.acme.test/dl/1.2.tgz HTTP/1.1" 200 4000 "-" "curl/8"`, withHost},
	{
		"escapes of nginx and Apache", "::1 - - " + when + ` "GET /a b HTTP/1.1" 200 1 "x\\" "pip {\x22a\x22: \"b\" \x5C} \q"`,
		`2026-11-02T09:30:00Z ::1 GET  /a b 200 1 [Referer: x\] [User-Agent: pip {"a": "b" \} \q]`,
	},
	{"TLS on the port of HTTP", "198.51.100.4 - - " + when + ` "\x16\x03\x01" 400 0 "-" "-"`, ErrNoRequest.Error()},
	{"OPTIONS", "::1 - - " + when + ` "OPTIONS * HTTP/1.0" 200 - "-" "-"`, ErrNoRequest.Error()},
	{"cut in the User-Agent", "198.51.100.4 - - " + strings.TrimSuffix(combined, `8"`), errIncomplete.Error()},
	{"other month names", `198.51.100.4 - - [02/Okt/2026:10:30:00 +0100] "GET / HTTP/1.1" 200 1`, "the time is not like 17/May/2015:10:05:03 +0000"},
	{"error log", `2026/11/02 10:30:00 [error] 7#7: *1 open() "/x" failed, client: 198.51.100.4`, ErrNoRequest.Error()},
	{"other text", `198.51.100.4 has fetched a file`, errUnknown.Error()},
	{"lighttpd", "198.51.100.4 get.acme.test - " + combined, withHost},
	{"time without an offset", `198.51.100.4 - - [02/Nov/2026:09:30:00.000] "GET /dl/1.2.tgz HTTP/1.1" 200 4000 "-" "curl/8"`, withoutHost},
	{"Kubernetes", "2026-11-02T09:30:00.123456789Z stdout F 198.51.100.4 - - " + combined, withoutHost},
	{"Docker", `{"log":` + strconv.Quote("198.51.100.4 - - "+combined+"\n") + `,"stream":"stdout","time":"2026-11-02T09:39:00Z"}`, withoutHost},
	{"RFC 5424", "<190>1 2026-11-02T09:39:00Z web nginx - - -  198.51.100.4 - - " + combined, withoutHost},
	{"RFC 5424 with data", `99 <190>1 - 10.0.0.1 nginx 7 a [x@1 a="b\] \"c"][y@1] ` + "\uFEFFget.acme.test 198.51.100.4 - - " + combined, withHost},
	{"another message of syslog", "<30>1 2026-11-02T09:39:00Z web systemd 1 - - Started nginx.service", ErrNoRequest.Error()},
	{"unknown request in syslog", "Nov  2 10:30:00 web app[7]: GET /a 200", errUnknown.Error()},
	{"journald", inJournal(strconv.Quote("198.51.100.4 - - " + combined)), withoutHost},
	{"journald's bytes", inJournal(strings.ReplaceAll(fmt.Sprintf("%d", []byte("198.51.100.4 - - "+combined)), " ", ",")), withoutHost},
	{"journald without --all", inJournal("null"), errOmitted.Error()},
	{"JSON in journald", inJournal(strconv.Quote(`{"ts":1793611800,"path":"/a","status":200}`)), bare},
	{"another message of journald", inJournal(`"Journal started"`), ErrNoRequest.Error()},

	{"dashes in JSON", `{"ts":1793611800,"path":"/a","status":200,"request":{"headers":{"User-Agent":["-"],"Referer":[" - "]}}}`, bare},
	{"quoted dashes", "#Fields: time cs-uri-stem sc-status cs(User-Agent) cs(Referer)\n" + `1793611800 /a 200 "-" "-"`, bare},
	{"encoded dash", "#Fields: time cs-uri-stem sc-status cs(User-Agent) cs(Referer)\n1793611800\t/a\t200\t%2D\t-", bare},
	{
		"Caddy's console", "2026/11/02 09:30:00.000\tINFO\thttp.log.access.log0\thandled request\t" + `{"request": {"remote_ip": "198.51.100.4", "method": "GET", ` +
			`"host": "get.acme.test", "uri": "/dl/1.2.tgz", "headers": {"User-Agent": ["curl/8"]}}, "size": 4000, "status": 200}`, withHost,
	},

	{
		"Caddy", `{"level":"info","ts":1793611800.25,"logger":"http.log.access.log0","request":{"remote_ip":"10.0.0.1","client_ip":"198.51.100.4",` +
			`"method":"GET","host":"get.acme.test:8443","uri":"/a","headers":{"Dnt":["1"],"Cookie":["secret"],"Range":["bytes=1-"]}},"size":9,"status":206}`,
		"2026-11-02T09:30:00.25Z 198.51.100.4 GET get.acme.test /a 206 9 [Dnt: 1] [Range: bytes=1-]",
	},
	{"Caddy's start", `{"level":"info","ts":1793611800,"msg":"serving"}`, ErrNoRequest.Error()},
	{"Caddy's error", `{"level":"error","ts":1793611800,"logger":"http.log.error","request":{"method":"GET","uri":"/a"},"status":502}`, ErrNoRequest.Error()},
	{
		"Traefik", `{"ClientAddr":"10.0.0.1:80","ClientHost":"198.51.100.4","DownstreamContentSize":4000,"DownstreamStatus":200,"RequestHost":"get.acme.test",` +
			`"RequestMethod":"GET","RequestPath":"/dl/1.2.tgz","StartUTC":"2026-11-02T09:30:00Z","request_User-Agent":"curl/8","time":"2026-11-02T09:39:00Z"}`, withHost,
	},
	{
		"Cloudflare", `{"ClientIP":"198.51.100.4","ClientRequestHost":"get.acme.test","ClientRequestMethod":"GET","ClientRequestURI":"/dl/1.2.tgz",` +
			`"ClientRequestUserAgent":"curl/8","EdgeResponseStatus":200,"EdgeResponseBodyBytes":4000,"EdgeStartTimestamp":1793611800000000000}`, withHost,
	},
	{
		"nginx's JSON", `{"time_local":"02/Nov/2026:10:30:00 +0100","remote_addr":"198.51.100.4","request":"GET /dl/1.2.tgz HTTP/1.1","uri":"/rewritten",` +
			`"status":"200","body_bytes_sent":"4000","http_referer":"-","http_user_agent":"curl\x2F8"}`, withoutHost,
	},
	{
		"JSON after syslog", `<134>2026-11-02T09:30:00Z cache logs[1]: {"date_time":"2026-11-02T09:30:00Z","ip":"198.51.100.4","method":"GET","status":200,` +
			`"bytes":4000,"url":"https://get.acme.test/dl/1.2.tgz","http":{"referer":null,"useragent":"curl/8"},"version":"1"}`, withHost,
	},
	{"event", `{"$time":"2026-11-02T09:30:00Z","time":"2026-11-02T09:30:00Z","path":"/a","status":200}`, errEvent.Error()},
	{"JSON without a time", `{"path":"/a","status":200}`, errNoTime.Error()},
	{"saved by another program", `{"ts":1793611800,"method":"get ","path":"/a","status":200.0}`, "2026-11-02T09:30:00Z invalid IP GET  /a 200 -1"},
	{"no method", `{"ts":1793611800,"method":"n/a","path":"/a","status":200}`, "the method is not a word such as GET"},
	{"cut JSON", `{"path":"/a","sta`, errJSON.Error()},

	{"CloudFront", cloudFront + "2026-11-02\t09:30:00\t4000\t198.51.100.4\tGET\td1.cloudfront.test\t/dl/1.2.tgz\t200\tcurl/8\t-\tget.acme.test\t-\t-", withHost},
	{
		"CloudFront's encoding", cloudFront + "2026-11-02\t09:30:00\t1\t::1\tGET\td1.test\t/1%252Ba\t206\ta%2520b%20c\tv=1\t-\t5\t9",
		"2026-11-02T09:30:00Z ::1 GET d1.test /1%2Ba?v=1 206 1 [Range: bytes=5-9] [User-Agent: a b c]",
	},
	{
		"IIS", "#Fields: date time s-ip cs-method cs-uri-stem c-ip cs(User-Agent) sc-status\n2026-11-02 09:30:00 10.0.0.1 GET /a 198.51.100.4 a+b 200",
		"2026-11-02T09:30:00Z 198.51.100.4 GET  /a 200 -1 [User-Agent: a b]",
	},
	{"S3", s3 + `REST.GET.OBJECT dl/1.2.tgz "GET /dl/1.2.tgz HTTP/1.1" 200 - 4000 4000 1 1 "-" "curl/8" - abc SigV4`, withHost},
	{"S3 with the bucket in the path", s3 + `REST.GET.OBJECT dl/1.2.tgz "GET /get.acme.test/dl/1.2.tgz HTTP/1.1" 200 - 4000 4000 1 1 "-" "curl/8"`, withHost},
	{"S3's permissions", s3 + `REST.GET.ACL dl/1.2.tgz "GET /dl/1.2.tgz?acl HTTP/1.1" 200 - 40 - 1 1 "-" "curl/8"`, ErrNoRequest.Error()},
	{"Bunny", "HIT|200|1793611800000|4000|390|198.51.100.4|-|https://get.acme.test/dl/1.2.tgz|WA|curl/8|0a|DE|4000||Bearer secret", withHost},
}

func TestRecognizedFormats(t *testing.T) {
	for _, tt := range recognized {
		if got := parseLast(Format{}, tt.text); got != tt.want {
			t.Errorf("%s:\n got %s\nwant %s", tt.name, got, tt.want)
		}
	}
}

func TestHintsOfALine(t *testing.T) {
	const line = `{"ts":1793611800,"request":{"remote_ip":"198.51.100.4","host":"get.acme.test","uri":"/a","headers":{"Cf-Connecting-Ip":["%s"]}},` +
		`"status":302,"resp_headers":{"Location":["%s"]}}`

	for _, tt := range []struct {
		client, location string
		want             bool
	}{
		{"203.0.113.9", "/b", true},
		{"2001:db8::1", "https://get.acme.test/a", true},
		{"198.51.100.4", "https://files.acme.test/a", false},
		{"", "http://get.acme.test:9000/bucket/a", false},
		{"", "", false},
	} {
		t.Run(fmt.Sprintf("client %q, location %q", tt.client, tt.location), func(t *testing.T) {
			r, err := NewParser(Format{}).Parse(fmt.Sprintf(line, tt.client, tt.location), false)
			require.NoError(t, err)
			assert.Equal(t, tt.want, r.Forwarded, "Forwarded")
			assert.Equal(t, tt.want, r.LeadsBack, "LeadsBack")
			assert.Equal(t, "198.51.100.4", r.Addr.String(), "Addr")
		})
	}
}

func TestDescribedFormats(t *testing.T) {
	for _, tt := range []struct{ logFormat, fields, line, want string }{
		{
			logFormat: "log_format main escape=default '$time_local $upstream_addr $remote_addr '\n  '$host $request $status ${body_bytes_sent}B \"$http_user_agent\"';",
			line:      `02/Nov/2026:10:30:00 +0100 10.0.0.1:80, 10.0.0.2:80 198.51.100.4 get.acme.test GET /dl/1.2.tgz HTTP/1.1 200 4000B "curl/8" more`,
			want:      withHost,
		},
		{
			logFormat: `$msec\t$http_x_forwarded_for\t$scheme://$host$request_uri\t$status\t$bytes_sent\t$http_user_agent`,
			line:      "1793611800.000\t198.51.100.4\thttps://get.acme.test/dl/1.2.tgz\t200\t4000\tcurl/8",
			want:      withHost,
		},
		{
			logFormat: `$time_iso8601 $host $program: $remote_addr "$request" $status $bytes_sent "$http_user_agent"`,
			line:      `2026-11-02T09:30:00Z get.acme.test nginx: 198.51.100.4 "GET /dl/1.2.tgz HTTP/1.1" 200 4000 "curl/8"`,
			want:      withHost,
		},
		{fields: "address=x_forwarded_for", line: "203.0.113.1 - - " + combined + ` "198.51.100.4"`, want: withoutHost},
		{logFormat: `[$time_local] "$request" $status`, line: "another format", want: errMismatch.Error()},
		{
			fields: "time=started, path=req.URL, status=res.code, size=res.n, address=req.headers.CF-Connecting-IP, user-agent=ua",
			line: `{"started":"2026-11-02 09:30:00","ip":"203.0.113.1","path":"/var/www","ua":"curl/8","res":{"code":200,"n":4000},` +
				`"req":{"URL":"/dl/1.2.tgz","headers":{"CF-Connecting-IP":["198.51.100.4"]}}}`,
			want: withoutHost,
		},
	} {
		f, err := NewFormat(tt.logFormat, tt.fields)
		require.NoError(t, err)
		if got := parseLast(f, tt.line); got != tt.want {
			t.Errorf("%s%s:\n got %s\nwant %s", tt.logFormat, tt.fields, got, tt.want)
		}
	}
}

func TestInvalidDescriptionsNameTheRemedy(t *testing.T) {
	for _, tt := range []struct{ logFormat, fields, want string }{
		{logFormat: `%h %l %u %t "%r" %>s`, want: "no variables of nginx"},
		{logFormat: `$request $status`, want: "needs $time_local"},
		{logFormat: `$msec $status`, want: "needs $request"},
		{logFormat: `$msec $request`, want: "needs $status"},
		{logFormat: `$msec$request $status`, want: "no text after $msec"},
		{fields: "when=t", want: "FIELD is one of: time, date, address"},
		{fields: "=t", want: "FIELD=NAME"},
		{logFormat: "$msec", fields: "time=t", want: "either"},
	} {
		_, err := NewFormat(tt.logFormat, tt.fields)
		assert.ErrorContains(t, err, tt.want, "%s%s", tt.logFormat, tt.fields)
	}
}

// A line that is cut must not be read as another request, or it would count twice once it is complete.
func TestCutLinesAreNotRead(t *testing.T) {
	whole := "198.51.100.4 - - " + combined
	for n := 1; n < len(whole); n++ {
		p := NewParser(Format{})
		_, err := p.Parse(whole, false)
		require.NoError(t, err)
		if r, err := p.Parse(strings.TrimSpace(whole[:n]), true); err == nil {
			t.Errorf("%q was read as %s", whole[:n], describe(r))
		}
	}
}

func TestDetection(t *testing.T) {
	for text, want := range map[string]bool{
		"198.51.100.4 - - " + combined:                    true,
		"starting\n198.51.100.4 - - " + combined:          true,
		`{"level":"info","logger":"tls","ts":1793611800}`: true,
		cloudFront: true,
		`{"log":"starting\n"}` + "\n198.51.100.4 - - " + combined:                    true,
		`{"started":"2026-11-02T09:30:00Z","method":"GET","path":"/a","status":200}`: true,
		`{"$time":"2026-11-02T09:30:00Z"}` + "\n198.51.100.4 - - " + combined:        false,
		`{"id":"1","time":"2026-11-02T09:30:00Z","path":"/dl/1.2.tgz","status":302}`: false,
		`{"id":"1","time":"2026-11-02T09:30:00Z","path":null,"status":null}`:         false,
		"# a comment\nid,time\n1,2026-11-02":                                         false,
	} {
		d := NewDetector(Format{})
		for line := range strings.Lines(text) {
			if d.Add(strings.TrimSpace(line)) {
				break
			}
		}
		assert.Equal(t, want, d.IsLog, "whether %q is a log", text)
	}
}

func FuzzParse(f *testing.F) {
	for _, tt := range recognized {
		f.Add(tt.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		p := NewParser(Format{})
		for line := range strings.Lines(text) {
			r, err := p.Parse(line, false)
			switch {
			case err == nil && !strings.HasPrefix(r.Target, "/"):
				t.Errorf("got the target %q", r.Target)
			case err != nil && !errors.Is(err, ErrNoRequest) && strings.Contains(err.Error(), "198.51"):
				t.Errorf("the error quotes the line: %v", err)
			}
		}
	})
}

func TestTextsWithoutTheClient(t *testing.T) {
	r := Request{Addr: netip.MustParseAddr("198.51.100.4"), Header: http.Header{"X-Forwarded-For": {"2001:db8::1,127.0.0.1"}}}
	for text, want := range map[string]string{
		"/ip/198.51.100.4?again=198.51.100.4": "/ip/0.0.0.0?again=0.0.0.0",
		"/a?q=from%20198.51.100.4":            "/a?q=from%200.0.0.0",
		"/a?ip=2001%3Adb8%3A%3A1":             "/a?ip=0.0.0.0",
		"/198.51.100.41/1.198.51.100.4":       "/198.51.100.41/1.198.51.100.4",
		"http://127.0.0.1:9000/a":             "http://127.0.0.1:9000/a",
	} {
		if got := r.WithoutClient(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
