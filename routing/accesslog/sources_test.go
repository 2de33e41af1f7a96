package accesslog

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The lines of the servers that were run are for one request, with a User-Agent that has quotes and spaces, like pip's.
const (
	realAgent = `pip/24.0 {"ci":null,"openssl_version":"OpenSSL 3.0.2"}`

	realTarget      = "/dl/1.2.tgz?os=linux"
	realWithoutHost = "2026-11-02T09:30:00Z 198.51.100.4 GET  " + realTarget + " 200 4000"
	realWithHost    = "2026-11-02T09:30:00Z 198.51.100.4 GET get.acme.test " + realTarget + " 200 4000"

	fromPip     = " [User-Agent: " + realAgent + "]"
	fromCurl    = " [User-Agent: curl/7.88.1]"
	fromFirefox = " [User-Agent: Mozilla/5.0 (X11; Linux x86_64; rv:140.0) Gecko/20100101 Firefox/140.0]"

	nginxLine = `198.51.100.4 - - [02/Nov/2026:09:30:00 +0000] "GET /dl/1.2.tgz?os=linux HTTP/1.1" 200 4000 "-" ` +
		`"pip/24.0 {\x22ci\x22:null,\x22openssl_version\x22:\x22OpenSSL 3.0.2\x22}"`
)

// realLines has a whole line of each format in docs/reference/access-logs.md. Other tests shorten them.
//
// To add one, run the server, or find a sample, and name that source:
//
//   - "written by" is real output. Only times, the client's address and the machine's name are replaced.
//   - Any other source has a sample or a format, which the line follows field by field, with our values.
//   - "no source" marks a fixture without an authoritative source, and names the substitute.
var realLines = []struct {
	source    string
	described string // the comment above the --log-format in the reference; empty if the format is recognized
	text      string
	want      string
}{
	// The common and the combined format.
	{source: "written by nginx 1.22.1", text: nginxLine, want: realWithoutHost + fromPip},
	{
		source: "written by Apache 2.4.72 in the common format",
		text:   `198.51.100.4 - - [02/Nov/2026:09:30:00 +0000] "GET /dl/1.2.tgz?os=linux HTTP/1.1" 200 4000`,
		want:   realWithoutHost,
	},
	{
		source: "written by Apache 2.4.72 with %v:%p first, and with %O, which includes the headers",
		text: `get.acme.test:80 198.51.100.4 - - [02/Nov/2026:09:30:00 +0000] "GET /dl/1.2.tgz?os=linux HTTP/1.1" 200 4205 "-" ` +
			`"pip/24.0 {\"ci\":null,\"openssl_version\":\"OpenSSL 3.0.2\"}"`,
		want: withSize(realWithHost, "4205") + fromPip,
	},
	{
		source: "written by lighttpd 1.4.69",
		text: `198.51.100.4 get.acme.test - [02/Nov/2026:09:30:00 +0000] "GET /dl/1.2.tgz?os=linux HTTP/1.1" 200 4000 "-" ` +
			`"pip/24.0 {\"ci\":null,\"openssl_version\":\"OpenSSL 3.0.2\"}"`,
		want: realWithHost + fromPip,
	},
	{
		source: "written by Traefik 3.7.1, which doesn't escape quotes",
		text: `198.51.100.4 - - [02/Nov/2026:09:30:00 +0000] "GET /dl/1.2.tgz?os=linux HTTP/1.1" 200 4000 "-" ` +
			`"pip/24.0 {"ci":null,"openssl_version":"OpenSSL 3.0.2"}" 1 "files@file" "http://127.0.0.1:51869" 4ms`,
		want: realWithoutHost + fromPip,
	},

	// JSON.
	{
		source: "written by nginx 1.22.1 with escape=json",
		text: `{"time_iso8601":"2026-11-02T09:30:00+00:00","remote_addr":"198.51.100.4","host":"get.acme.test",` +
			`"request":"GET /dl/1.2.tgz?os=linux HTTP/1.1","status":"200","body_bytes_sent":"4000","http_referer":"",` +
			`"http_user_agent":"pip/24.0 {\"ci\":null,\"openssl_version\":\"OpenSSL 3.0.2\"}"}`,
		want: realWithHost + fromPip,
	},
	{
		source: "written by Caddy 2.11.2",
		text: `{"level":"info","ts":1793611800.0,"logger":"http.log.access.a","msg":"handled request","request":{"remote_ip":"198.51.100.4",` +
			`"remote_port":"48062","client_ip":"198.51.100.4","proto":"HTTP/1.1","method":"GET","host":"get.acme.test","uri":"/dl/1.2.tgz?os=linux",` +
			`"headers":{"User-Agent":["pip/24.0 {\"ci\":null,\"openssl_version\":\"OpenSSL 3.0.2\"}"],"Accept":["*/*"]}},"bytes_read":0,"user_id":"",` +
			`"duration":0.007144366,"size":4000,"status":200,"resp_headers":{"Server":["Caddy"],"Vary":["Accept-Encoding"],"Etag":["\"dnykrcu1qm67334\""],` +
			`"Content-Type":["application/x-compressed-tar"],"Last-Modified":["Mon, 02 Nov 2026 09:00:00 GMT"],"Accept-Ranges":["bytes"],"Content-Length":["4000"]}}`,
		want: realWithHost + " [Accept: */*]" + fromPip,
	},
	{
		source: "written by Caddy 2.11.2 in its console format, which has colours even in a file",
		text: "2026/11/02 09:30:00.000\t\x1b[34mINFO\x1b[0m\thttp.log.access.b\thandled request\t" +
			`{"request": {"remote_ip": "198.51.100.4", "remote_port": "43906", "client_ip": "198.51.100.4", "proto": "HTTP/1.1", "method": "GET", ` +
			`"host": "get.acme.test", "uri": "/dl/1.2.tgz?os=linux", "headers": {"User-Agent": ["pip/24.0 {\"ci\":null,\"openssl_version\":\"OpenSSL 3.0.2\"}"], ` +
			`"Accept": ["*/*"]}}, "bytes_read": 0, "user_id": "", "duration": 0.013962972, "size": 4000, "status": 200, "resp_headers": ` +
			`{"Last-Modified": ["Mon, 02 Nov 2026 09:00:00 GMT"], "Accept-Ranges": ["bytes"], "Content-Length": ["4000"], "Server": ["Caddy"], ` +
			`"Vary": ["Accept-Encoding"], "Etag": ["\"dnykrcu1qm67334\""], "Content-Type": ["application/x-compressed-tar"]}}`,
		want: realWithHost + " [Accept: */*]" + fromPip,
	},
	{
		source: "written by Traefik 3.7.1",
		text: `{"ClientAddr":"198.51.100.4:58234","ClientHost":"198.51.100.4","ClientPort":"58234","ClientUsername":"-","DownstreamContentSize":4000,` +
			`"DownstreamStatus":200,"Duration":1553062,"OriginContentSize":4000,"OriginDuration":1446281,"OriginStatus":200,"Overhead":106781,` +
			`"RequestAddr":"get.acme.test","RequestContentSize":0,"RequestCount":1,"RequestHost":"get.acme.test","RequestMethod":"GET",` +
			`"RequestPath":"/dl/1.2.tgz?os=linux","RequestPort":"-","RequestProtocol":"HTTP/1.1","RequestScheme":"http","RetryAttempts":0,` +
			`"RouterName":"files@file","ServiceAddr":"127.0.0.1:51869","ServiceName":"files@file","ServiceURL":"http://127.0.0.1:51869",` +
			`"StartLocal":"2026-11-02T09:30:00Z","StartUTC":"2026-11-02T09:30:00Z","entryPointName":"web","level":"info","msg":"",` +
			`"request_User-Agent":"pip/24.0 {\"ci\":null,\"openssl_version\":\"OpenSSL 3.0.2\"}","time":"2026-11-02T09:30:00Z"}`,
		want: realWithHost + fromPip,
	},
	{
		source: "Cloudflare, whose users choose the fields: some of those in elastic/integrations: test-pipeline-http-request.log",
		text: `{"CacheCacheStatus":"dynamic","CacheResponseBytes":4900,"CacheResponseStatus":200,"ClientIP":"198.51.100.4","ClientRequestBytes":580,` +
			`"ClientRequestHost":"get.acme.test","ClientRequestMethod":"GET","ClientRequestPath":"/dl/1.2.tgz","ClientRequestProtocol":"HTTP/1.1",` +
			`"ClientRequestReferer":"","ClientRequestScheme":"https","ClientRequestURI":"/dl/1.2.tgz?os=linux","ClientRequestUserAgent":"curl/7.88.1",` +
			`"EdgeEndTimestamp":"2026-11-02T09:30:06Z","EdgeRequestHost":"origin.acme.test","EdgeResponseBodyBytes":4000,"EdgeResponseBytes":4700,` +
			`"EdgeResponseContentType":"application/gzip","EdgeResponseStatus":200,"EdgeServerIP":"192.0.2.1","EdgeStartTimestamp":"2026-11-02T09:30:00Z",` +
			`"OriginIP":"203.0.113.1","OriginResponseStatus":200,"RayID":"0123456789abcdef","ZoneName":"acme.test"}`,
		want: realWithHost + fromCurl,
	},
	{
		source: "Google Cloud's load balancer: the entry in issue 1192 of allinurl/goaccess, as far as severity; other published entries have timestamp after it",
		text: `{"httpRequest":{"cacheLookup":true,"referer":"https://acme.test/","remoteIp":"198.51.100.4","requestMethod":"GET","requestSize":"127",` +
			`"requestUrl":"https://get.acme.test/dl/1.2.tgz?os=linux","responseSize":"4000","serverIp":"10.0.0.3","status":200,"userAgent":"curl/7.88.1"},` +
			`"insertId":"1a2b3c","jsonPayload":{"@type":"type.googleapis.com/google.cloud.loadbalancing.type.LoadBalancerLogEntry",` +
			`"statusDetails":"response_sent_by_backend"},"logName":"projects/acme/logs/requests","receiveTimestamp":"2026-11-02T09:30:01.708181828Z",` +
			`"resource":{"labels":{"backend_service_name":"","forwarding_rule_name":"front","project_id":"acme","target_proxy_name":"proxy",` +
			`"url_map_name":"files","zone":"global"},"type":"http_load_balancer"},"severity":"INFO","timestamp":"2026-11-02T09:30:00Z"}`,
		want: realWithHost + " [Referer: https://acme.test/]" + fromCurl,
	},
	{
		source: "no source: no sample of AWS was found for CloudFront's JSON; these are columns of its text format, as strings",
		text: `{"date":"2026-11-02","time":"09:30:00","sc-bytes":"4000","c-ip":"198.51.100.4","cs-method":"GET","cs(Host)":"d1.cloudfront.test",` +
			`"cs-uri-stem":"/dl/1.2.tgz","sc-status":"200","cs(Referer)":"-",` +
			`"cs(User-Agent)":"Mozilla/5.0%20(X11;%20Linux%20x86_64;%20rv:140.0)%20Gecko/20100101%20Firefox/140.0","cs-uri-query":"os=linux",` +
			`"x-edge-request-id":"RXhhbXBsZQ==","x-host-header":"get.acme.test"}`,
		want: realWithHost + fromFirefox,
	},

	// Other formats of CDNs and servers.
	{
		source: "CloudFront: elastic/integrations: test-cloudfront.log",
		text: "#Version: 1.0\n#Fields: date time x-edge-location sc-bytes c-ip cs-method cs(Host) cs-uri-stem sc-status cs(Referer) cs(User-Agent) " +
			"cs-uri-query cs(Cookie) x-edge-result-type x-edge-request-id x-host-header cs-protocol cs-bytes time-taken x-forwarded-for ssl-protocol " +
			"ssl-cipher x-edge-response-result-type cs-protocol-version fle-status fle-encrypted-fields c-port time-to-first-byte " +
			"x-edge-detailed-result-type sc-content-type sc-content-len sc-range-start sc-range-end\n" +
			"2026-11-02\t09:30:00\tLAX1\t4000\t198.51.100.4\tGET\td1.cloudfront.test\t/dl/1.2.tgz\t200\t-\t" +
			"Mozilla/5.0%20(X11;%20Linux%20x86_64;%20rv:140.0)%20Gecko/20100101%20Firefox/140.0\tos=linux\t-\tHit\tRXhhbXBsZQ==\tget.acme.test\thttps\t" +
			"23\t0.001\t-\tTLSv1.3\tTLS_AES_128_GCM_SHA256\tHit\tHTTP/2.0\t-\t-\t40100\t0.001\tHit\tapplication/gzip\t3700\t-\t-",
		want: realWithHost + fromFirefox,
	},
	{
		source: "IIS 10: elastic/beats: filebeat/module/iis/access/test/test.log; these columns lack the host and the size",
		text: "#Software: Microsoft Internet Information Services 10.0\n#Version: 1.0\n#Date: 2026-11-02 09:30:00\n" +
			"#Fields: date time s-ip cs-method cs-uri-stem cs-uri-query s-port cs-username c-ip cs(User-Agent) cs(Referer) sc-status sc-substatus " +
			"sc-win32-status time-taken\n2026-11-02 09:30:00 10.0.0.3 GET /dl/1.2.tgz os=linux 80 - 198.51.100.4 " +
			"Mozilla/5.0+(X11;+Linux+x86_64;+rv:140.0)+Gecko/20100101+Firefox/140.0 - 200 0 0 12",
		want: withSize(realWithoutHost, "-1") + fromFirefox,
	},
	{
		source: "Amazon S3: awsdocs/amazon-s3-userguide: doc_source/LogFormat.md; quotes aren't escaped, see issue 1 of cocoonlife/s3-log-parse",
		text: `0a1b2c3d get.acme.test [02/Nov/2026:09:30:00 +0000] 198.51.100.4 - 0123456789ABCDEF REST.GET.OBJECT dl/1.2.tgz ` +
			`"GET /get.acme.test/dl/1.2.tgz?os=linux HTTP/1.1" 200 - 4000 4000 70 10 "-" "` + realAgent + `" - RXhhbXBsZQ== - ` +
			`ECDHE-RSA-AES128-GCM-SHA256 - s3.us-west-1.amazonaws.com TLSv1.2`,
		want: realWithHost + fromPip,
	},
	{
		source: "Bunny: the sample on docs.bunny.net/cdn/logging",
		text:   "HIT|200|1793611800000|4000|390|198.51.100.4|-|https://get.acme.test/dl/1.2.tgz?os=linux|WA|curl/7.88.1|0123456789abcdef0123456789abcdef|DE",
		want:   realWithHost + fromCurl,
	},

	// Lines inside other logs.
	{source: "written by rsyslog 8.2302 for nginx", text: "2026-11-02T09:30:00+00:00 web nginx: " + nginxLine, want: realWithoutHost + fromPip},
	{
		source: "written by rsyslog 8.2302 with RSYSLOG_TraditionalFileFormat",
		text:   "Nov  2 09:30:00 web nginx: " + nginxLine,
		want:   realWithoutHost + fromPip,
	},
	{
		source: "written by rsyslog 8.2302 with RSYSLOG_SyslogProtocol23Format",
		text:   "<190>1 2026-11-02T09:30:00+00:00 web nginx - - -  " + nginxLine,
		want:   realWithoutHost + fromPip,
	},
	{
		source: "Docker: the sample in its manual on the json-file logging driver",
		text:   `{"log":` + strconv.Quote(nginxLine+"\n") + `,"stream":"stdout","time":"2026-11-02T09:30:00.111111111Z"}`,
		want:   realWithoutHost + fromPip,
	},
	{
		source: "kubernetes/kubernetes: the sample in pkg/kubelet/kuberuntime/logs/logs.go",
		text:   "2026-11-02T09:30:00.669794202Z stdout F " + nginxLine,
		want:   realWithoutHost + fromPip,
	},
	{
		source: "journald: some fields of the samples in systemd/systemd: docs/JOURNAL_EXPORT_FORMATS.md",
		text: `{"__CURSOR":"s=0a1b;i=4e;b=2c3d;m=4f;t=4c;x=d3","__REALTIME_TIMESTAMP":"1793611800416409","__MONOTONIC_TIMESTAMP":"21415215982",` +
			`"_BOOT_ID":"2c3d","_TRANSPORT":"syslog","PRIORITY":"6","SYSLOG_FACILITY":"23","SYSLOG_IDENTIFIER":"nginx",` +
			`"MESSAGE":` + strconv.Quote(nginxLine) + `,"_PID":"587","_UID":"33","_GID":"33","_COMM":"nginx","_HOSTNAME":"web"}`,
		want: realWithoutHost + fromPip,
	},

	// Formats that the reference describes.
	{
		source:    "written by HAProxy 2.6.12, whose size includes the headers",
		described: "HAProxy",
		text:      `198.51.100.4:45236 [02/Nov/2026:09:30:00.000] web files/s1 0/0/0/0/0 200 4203 - - ---- 1/1/0/0/0 0/0 "GET /dl/1.2.tgz?os=linux HTTP/1.1"`,
		want:      withSize(realWithoutHost, "4203"),
	},
	{
		source:    "written by HAProxy 2.6.12",
		described: "HAProxy with captured headers",
		text: `198.51.100.4:52814 [02/Nov/2026:09:30:00.000] cap files/s1 0/0/0/0/0 200 4203 - - ---- 1/1/0/0/0 0/0 ` +
			`{get.acme.test||pip/24.0 #7B#22ci#22:null,#22openssl_version#22:#22OpenSSL 3.0.2#22#7D} "GET /dl/1.2.tgz?os=linux HTTP/1.1"`,
		want: withSize(realWithHost, "4203") + fromPip,
	},
	{
		source:    "awsdocs/elb-application-load-balancers-user-guide: doc_source/load-balancer-access-logs.md",
		described: "AWS Application Load Balancer",
		text: `http 2026-11-02T09:30:00.000000Z app/front/0123456789abcdef 198.51.100.4:40100 10.0.0.3:80 0.000 0.001 0.000 200 200 34 4000 ` +
			`"GET http://get.acme.test:80/dl/1.2.tgz?os=linux HTTP/1.1" "curl/7.88.1" - - ` +
			`arn:aws:elasticloadbalancing:us-east-2:123456789012:targetgroup/files/0123456789abcdef "Root=1-0a1b2c3d-0123456789abcdef01234567" ` +
			`"-" "-" 0 2026-11-02T09:29:59.998000Z "forward" "-" "-"`,
		want: realWithHost + fromCurl,
	},
	{
		source:    "the sample of the default format in Envoy's manual",
		described: "Envoy",
		text: `[2026-11-02T09:30:00.000Z] "GET /dl/1.2.tgz?os=linux HTTP/2" 200 - 0 4000 22 10 "198.51.100.4" "curl/7.88.1" ` +
			`"01234567-89ab-4def-8123-456789abcdef" "get.acme.test" "tcp://10.0.0.3:80"`,
		want: realWithHost + fromCurl,
	},
	{
		source:    "NginxProxyManager/nginx-proxy-manager: the log_format proxy in docker/rootfs/etc/nginx/nginx.conf",
		described: "Nginx Proxy Manager",
		text: `[02/Nov/2026:09:30:00 +0000] - 200 200 - GET https get.acme.test "/dl/1.2.tgz?os=linux" [Client 198.51.100.4] [Length 4000] ` +
			`[Gzip -] [Sent-to 10.0.0.3] "curl/7.88.1" "-"`,
		want: realWithHost + fromCurl,
	},
	{
		source:    "the usage log in onlyskin/kanjiapi.dev: popularity-contest/test_main.py",
		described: "Google Cloud Storage",
		text: `"time_micros","c_ip","c_ip_type","c_ip_region","cs_method","cs_uri","sc_status","cs_bytes","sc_bytes","time_taken_micros",` +
			`"cs_host","cs_referer","cs_user_agent","s_request_id","cs_operation","cs_bucket","cs_object"` + "\n" +
			`"1793611800000000","198.51.100.4","1","","GET","/dl/1.2.tgz?os=linux","200","0","4000","48000","get.acme.test","","curl/7.88.1",` +
			`"RXhhbXBsZQ","GET_Object","get.acme.test","dl/1.2.tgz"`,
		want: realWithHost + fromCurl,
	},
}

// withSize returns the description of a request with another size.
func withSize(description, size string) string { return strings.TrimSuffix(description, "4000") + size }

func TestRealLines(t *testing.T) {
	formats := formatsOfReference(t)
	tested := map[string]bool{}

	for _, tt := range realLines {
		f, err := NewFormat(formats[tt.described], "")
		require.NoError(t, err)
		if got := parseLast(f, tt.text); got != tt.want {
			t.Errorf("%s:\n got %s\nwant %s", tt.source, got, tt.want)
		}
		tested[tt.described] = true
	}

	for name := range formats {
		if !tested[name] {
			t.Errorf("the reference describes the format of %s; add a real line of it to realLines", name)
		}
	}
}
