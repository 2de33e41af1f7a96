package routing_test

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/event"
)

// describe returns the fields of an event that are set.
func describe(e *event.Event) string {
	var b strings.Builder
	put := func(name, value string) {
		if value != "" {
			fmt.Fprintf(&b, " %s=%s", name, value)
		}
	}
	b.WriteString(e.Type)
	put("package", e.Package)
	put("pixel", e.Pixel)
	put("reference", e.Reference)
	put("version", e.Version)
	put("platform", e.Platform)
	put("arch", e.Arch)
	put("page", e.Page)
	put("referer", e.Referer)
	put("client", e.Client)
	put("origin", e.OriginHost)
	put("unique", e.UniqueID)
	if !e.Time.Equal(now) {
		put("time", e.Time.Format("2006-01-02T15:04:05Z07:00"))
	}
	if e.Bot {
		b.WriteString(" bot")
	}
	if e.Countable {
		b.WriteString(" counted")
	}
	fmt.Fprintf(&b, " %d", e.Status)
	for _, v := range e.Variables {
		fmt.Fprintf(&b, " {%s:%s}", v.Name, v.Value)
	}
	return b.String()
}

func describeAll(events []*event.Event) string {
	lines := make([]string, len(events))
	for i, e := range events {
		lines[i] = describe(e)
	}
	return strings.Join(lines, "\n")
}

// send sends a request to a handler after parsing it with net/http. headers have the form
// "Name: value" and must include Host.
func send(tb testing.TB, h http.Handler, method, target, body string, headers ...string) *http.Response {
	tb.Helper()
	var b strings.Builder
	fmt.Fprintf(&b, "%s %s HTTP/1.1\r\n", method, target)
	for _, h := range headers {
		b.WriteString(h + "\r\n")
	}
	if body != "" {
		fmt.Fprintf(&b, "Content-Length: %d\r\n", len(body))
	}
	b.WriteString("\r\n" + body)

	r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(b.String())))
	require.NoError(tb, err)
	r.RemoteAddr = "203.0.113.9:4711"
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Result()
}

func read(t *testing.T, res *http.Response) string {
	t.Helper()
	body, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	return string(body)
}

func TestRequests(t *testing.T) {
	const (
		images = "Host: acme.docker." + base
		static = "Host: static." + base
		curl   = "User-Agent: curl/8.5"
	)
	type want struct {
		status   int
		location string
		headers  string // lines "Name: value"; "Name:" for a header that must be missing
		body     string // part of the body
		events   string // in the format of describe
	}
	tests := map[string]struct {
		method, target string
		headers        []string
		body           string
		want           want
	}{
		// Redirects.
		"a template route redirects and records": {
			target: "/files/1.10/skates-linux-amd64.tar.gz", headers: []string{ownHost, curl, "Referer: https://acme.com/get"},
			want: want{
				status: 302, location: "https://origin.example/linux-amd64/skates-1.10.tar.gz",
				headers: "Cache-Control: no-store\nContent-Type: text/plain; charset=utf-8\nAccess-Control-Allow-Origin: *\nContent-Length:",
				body:    "This address redirects (curl follows with -L): https://origin.example/linux-amd64/skates-1.10.tar.gz\n",
				events:  "binary-download package=skates version=1.10 platform=linux arch=amd64 page=https://acme.com/get referer=https://acme.com/get client=curl origin=origin.example counted 302 {platform:linux-amd64} {version:1.10}",
			},
		},
		"a package on a catch-all has the name and version of its file": {
			target: "/deb/pool/rocket_1.2.0-1_arm64.deb", headers: []string{"Host: go.acme.com"},
			want: want{
				status: 302, location: "https://other.example/deb/pool/rocket_1.2.0-1_arm64.deb",
				events: "binary-download package=site version=1.2.0-1 platform=linux arch=arm64 origin=other.example counted 302 {package_name:rocket}",
			},
		},
		"a route's own version takes precedence over the version in the file's name": {
			target: "/rpm/stable/rocket-1.2.0-1.x86_64.rpm", headers: []string{ownHost},
			want: want{
				status: 302, location: "https://origin.example/stable/rocket-1.2.0-1.x86_64.rpm",
				events: "binary-download package=skates version=stable platform=linux arch=amd64 origin=origin.example counted 302 {file:rocket-1.2.0-1.x86_64.rpm} {package_name:rocket} {version:stable}",
			},
		},
		"HEAD is redirected and not counted": {
			method: "HEAD", target: "/plain", headers: []string{ownHost},
			want: want{
				status: 302, location: "https://origin.example/plain.txt", headers: "Access-Control-Allow-Origin: *",
				events: "binary-download package=skates origin=origin.example 302",
			},
		},
		"POST keeps its method and is not counted": {
			method: "POST", target: "/plain", headers: []string{ownHost}, body: "{}",
			want: want{status: 307, location: "https://origin.example/plain.txt", events: "binary-download package=skates origin=origin.example 307"},
		},
		"other methods are redirected like POST": {
			method: "PROPFIND", target: "/plain", headers: []string{ownHost},
			want: want{status: 307, location: "https://origin.example/plain.txt", events: "binary-download package=skates origin=origin.example 307"},
		},
		"a route's own status is used and not cached": {
			target: "/moved/a/b.txt", headers: []string{ownHost},
			want: want{
				status: 301, location: "https://origin.example/new/a/b.txt", headers: "Cache-Control: no-store",
				events: "binary-download package=skates origin=origin.example 301 {path:a/b.txt}",
			},
		},
		"query parameters are passed on and recorded": {
			target: "/plain?ref=news&b=%41&ref=2", headers: []string{ownHost},
			want: want{
				status: 302, location: "https://origin.example/plain.txt?ref=news&b=%41&ref=2",
				events: "binary-download package=skates origin=origin.example counted 302 {b:A} {ref:news} {ref.1:2}",
			},
		},
		"the outgoing URL's own parameters win": {
			target: "/q?x=1&fixed=2&file=a", headers: []string{ownHost},
			want: want{
				status: 302, location: "https://origin.example/by/a?fixed=1&x=1",
				events: "binary-download package=skates origin=origin.example counted 302 {file:a} {fixed:2} {x:1}",
			},
		},
		"custom names fill the default columns": {
			target: "/rx/2.1/windows", headers: []string{ownHost},
			want: want{
				status: 302, location: "https://origin.example/windows/2.1",
				events: "binary-download package=skates version=2.1 platform=windows origin=origin.example counted 302 {os:windows} {release:2.1}",
			},
		},
		"a query parameter is a default variable too": {
			target: "/plain?version=9&platform=osx&page=%2Fget", headers: []string{ownHost},
			want: want{
				status: 302, location: "https://origin.example/plain.txt?version=9&platform=osx&page=%2Fget",
				events: "binary-download package=skates version=9 platform=macos page=/get origin=origin.example counted 302 {page:/get} {platform:osx} {version:9}",
			},
		},
		"a bot is recorded as a bot": {
			target: "/plain", headers: []string{ownHost, "User-Agent: examplebot"},
			want: want{status: 302, location: "https://origin.example/plain.txt", events: "binary-download package=skates client=Examplebot origin=origin.example bot counted 302"},
		},
		"details of the client are recorded as variables": {
			target: "/plain?ci=false", headers: []string{ownHost, "User-Agent: pip/24"},
			want: want{
				status: 302, location: "https://origin.example/plain.txt?ci=false",
				events: "binary-download package=skates client=pip origin=origin.example counted 302 {ci:false} {python:3.12}",
			},
		},
		"the host's case, port and trailing dot don't matter": {
			target: "/plain", headers: []string{"Host: ACME.Gateway." + base + ".:8080"},
			want: want{status: 302, location: "https://origin.example/plain.txt", events: "binary-download package=skates origin=origin.example counted 302"},
		},
		"an absolute target names the host": {
			target: "http://acme.gateway." + base + "/plain?a=1", headers: []string{"Host: elsewhere.example"},
			want: want{status: 302, location: "https://origin.example/plain.txt?a=1", events: "binary-download package=skates origin=origin.example counted 302 {a:1}"},
		},
		"an untrusted client can't choose the host": {
			target: "/plain", headers: []string{"Host: elsewhere.example", "X-Forwarded-Host: acme.gateway." + base},
			want: want{status: 404, body: "Nothing is served on this host"},
		},

		"a long redirect has a Content-Length": {
			target: "/plain?q=" + strings.Repeat("x", 2048), headers: []string{ownHost},
			want: want{
				status: 302, location: "https://origin.example/plain.txt?q=" + strings.Repeat("x", 2048), headers: "Content-Length: 2131",
				events: "binary-download package=skates origin=origin.example counted 302 {q:" + strings.Repeat("x", 2048) + "}",
			},
		},
		"a preflight request for a redirect is accepted": {
			method: "OPTIONS", target: "/plain", headers: []string{ownHost, "Origin: https://acme.com", "Access-Control-Request-Method: GET", "Access-Control-Request-Headers: x-a,x-b"},
			want: want{
				status:  204,
				headers: "Access-Control-Allow-Origin: *\nAccess-Control-Allow-Methods: GET\nAccess-Control-Allow-Headers: x-a,x-b\nAccess-Control-Allow-Credentials:",
			},
		},
		"other OPTIONS requests are redirected": {
			method: "OPTIONS", target: "/plain", headers: []string{ownHost},
			want: want{status: 307, location: "https://origin.example/plain.txt", events: "binary-download package=skates origin=origin.example 307"},
		},

		// Catch-alls.
		"a catch-all keeps path and query byte for byte": {
			target: "/a%2Fb/%7Ec//d;e=f/é?x=%zz&y=+&z", headers: []string{"Host: go.acme.com"},
			want: want{
				status: 302, location: "https://other.example/a%2Fb/%7Ec//d;e=f/%C3%A9?x=%zz&y=+&z",
				events: "binary-download package=site origin=other.example 302 {x:%zz} {y: } {z:}",
			},
		},
		"a catch-all serves the root": {
			target: "/", headers: []string{"Host: go.acme.com"},
			want: want{status: 302, location: "https://other.example/", events: "binary-download package=site origin=other.example 302"},
		},
		"a catch-all serves /v2/ on hosts without images": {
			target: "/v2/app/manifests/latest", headers: []string{"Host: go.acme.com"},
			want: want{status: 302, location: "https://other.example/v2/app/manifests/latest", events: "binary-download package=site origin=other.example 302"},
		},

		// Routes without an outgoing URL.
		"a route without an outgoing URL returns the id of its event": {
			target: "/ping/3?plan=pro", headers: []string{ownHost, curl, "Referer: https://acme.com/"},
			want: want{
				status: 200, body: `{"stored":1,"ids":["`, headers: "Content-Type: application/json\nX-Content-Type-Options: nosniff\nCache-Control: no-store",
				events: "binary-download package=skates version=3 platform=linux arch=amd64 page=https://acme.com/ referer=https://acme.com/ client=curl counted 200 {plan:pro} {version:3}",
			},
		},
		"a route without an outgoing URL records the objects in a body": {
			method: "POST", target: "/ping/3?plan=pro", headers: []string{ownHost}, body: `{"a":{"b":1.50}}` + "\n" + `{"$version":"4","plan":"free"}`,
			want: want{
				status: 200, body: `{"stored":2,"ids":["`,
				events: "binary-download package=skates version=3 counted 200 {a.b:1.50} {plan:pro} {version:3}\nbinary-download package=skates version=4 counted 200 {plan:free} {version:3}",
			},
		},
		"HEAD on a route without an outgoing URL is recorded and not counted": {
			method: "HEAD", target: "/ping/3", headers: []string{ownHost},
			want: want{status: 200, events: "binary-download package=skates version=3 200 {version:3}"},
		},
		"DELETE on a route without an outgoing URL returns the allowed methods": {
			method: "DELETE", target: "/ping/3", headers: []string{ownHost},
			want: want{status: 405, headers: "Allow: GET, HEAD, POST, OPTIONS", body: "takes GET, HEAD, POST, OPTIONS only"},
		},

		// Event packages.
		"a GET on an event route records its parameters": {
			target: "/collect/app?version=2&platform=Darwin&arch=arm64", headers: []string{ownHost},
			want: want{status: 200, events: "event package=telemetry version=2 platform=macos arch=arm64 counted 200 {app:app} {arch:arm64} {platform:Darwin} {version:2}"},
		},
		"all special properties": {
			method: "POST", target: "/collect/cli", headers: []string{ownHost},
			body: `{"$version":"7","$type":"login","$user_agent":"curl/9","$referrer":"https://r/","$domain":"Shop.Example:80","$unique_id":"u1","$time":"2026-11-24T11:00:00Z","os":"win32"}`,
			want: want{
				status: 200,
				events: "login package=telemetry version=7 platform=windows page=https://r/ referer=https://r/ client=curl unique=u1 time=2026-11-24T11:00:00Z counted 200 {app:cli} {os:win32}",
			},
		},
		"a body sent by curl -d is read as JSON": {
			method: "POST", target: "/collect/cli", headers: []string{ownHost, "Content-Type: application/x-www-form-urlencoded"}, body: `[{"a":1},{"a":2}]`,
			want: want{status: 200, body: `"stored":2`, events: "event package=telemetry counted 200 {a:1} {app:cli}\nevent package=telemetry counted 200 {a:2} {app:cli}"},
		},
		"the headers of an object describe its client": {
			method: "POST", target: "/collect/cli", headers: []string{ownHost}, body: `{"$headers":{"User-Agent":"pip/24","Referer":"https://r/"}}`,
			want: want{status: 200, events: "event package=telemetry page=https://r/ referer=https://r/ client=pip counted 200 {app:cli} {ci:true} {python:3.12}"},
		},
		"an object's own properties take precedence over its headers, and the path over both": {
			method: "POST", target: "/collect/cli", headers: []string{ownHost}, body: `{"app":"x","$user_agent":"examplebot","$referrer":"https://a/","$headers":{"User-Agent":"pip/24","Referer":"https://r/"}}`,
			want: want{status: 200, events: "event package=telemetry page=https://a/ referer=https://a/ client=Examplebot bot counted 200 {app:cli}"},
		},
		"an empty POST is one event": {
			method: "POST", target: "/collect/cli?a=1", headers: []string{ownHost},
			want: want{status: 200, body: `"stored":1`, events: "event package=telemetry counted 200 {a:1} {app:cli}"},
		},
		"an empty array has no events": {
			method: "POST", target: "/collect/cli?a=1", headers: []string{ownHost}, body: " [] ",
			want: want{status: 200, body: `{"stored":0,"ids":[]}`},
		},
		"an invalid body stores the objects before the error, and returns its position": {
			method: "POST", target: "/collect/cli", headers: []string{ownHost}, body: `{"a":1}{"a":2}{"a":`,
			want: want{
				status: 400, body: `"error":"expected a value","at":19,"object":2}`,
				events: "event package=telemetry counted 200 {a:1} {app:cli}\nevent package=telemetry counted 200 {a:2} {app:cli}",
			},
		},
		"an oversized body stores the objects within the limit": {
			method: "POST", target: "/collect/cli", headers: []string{ownHost}, body: `{"a":1}{"a":"` + strings.Repeat("x", 1<<20) + `"}`,
			want: want{
				status: 413, body: `"error":"the body is larger than 1048576 bytes","at":1048576,"object":1}`,
				events: "event package=telemetry counted 200 {a:1} {app:cli}",
			},
		},
		"a body that isn't JSON stores nothing": {
			method: "POST", target: "/collect/cli", headers: []string{ownHost}, body: `hello`,
			want: want{status: 400, body: `{"stored":0,"ids":[],"error":"expected a JSON object, or an array of objects","at":0,"object":0}`},
		},
		"an unsupported encoding is refused": {
			method: "POST", target: "/collect/cli", headers: []string{ownHost, "Content-Encoding: br"}, body: `hello`,
			want: want{status: 415, body: `"error":"unsupported Content-Encoding; use gzip or none"`},
		},
		"an object whose client asked not to be tracked is left out": {
			method: "POST", target: "/collect/cli", headers: []string{ownHost}, body: `{"a":1,"$headers":{"sec-gpc":"1"}}{"a":2}`,
			want: want{status: 200, body: `"stored":1`, events: "event package=telemetry counted 200 {a:2} {app:cli}"},
		},
		"a preflight request is answered": {
			method: "OPTIONS", target: "/collect/cli", headers: []string{ownHost, "Origin: https://acme.com", "Access-Control-Request-Method: POST"},
			want: want{status: 204, headers: "Access-Control-Allow-Origin: https://acme.com\nAccess-Control-Allow-Credentials: true\nAccess-Control-Allow-Methods: POST\nAllow: GET, HEAD, POST, OPTIONS"},
		},
		"events from another origin may have cookies": {
			method: "POST", target: "/collect/cli", headers: []string{ownHost, "Origin: https://acme.com"}, body: `{"a":1}`,
			want: want{
				status: 200, headers: "Access-Control-Allow-Origin: https://acme.com\nAccess-Control-Allow-Credentials: true\nVary: Origin\nCross-Origin-Resource-Policy: cross-origin",
				events: "event package=telemetry counted 200 {a:1} {app:cli}",
			},
		},
		"events without an Origin header": {
			method: "POST", target: "/collect/cli", headers: []string{ownHost}, body: `{"a":1}`,
			want: want{status: 200, headers: "Access-Control-Allow-Origin: *\nAccess-Control-Allow-Credentials:", events: "event package=telemetry counted 200 {a:1} {app:cli}"},
		},
		"restricted events require a token": {
			method: "POST", target: "/closed", headers: []string{ownHost}, body: `{"a":1}`,
			want: want{status: 401, headers: `Www-Authenticate: Bearer realm="events"`, body: "require a token"},
		},
		"restricted events reject a wrong token": {
			method: "POST", target: "/closed", headers: []string{ownHost, "Authorization: Bearer nope"}, body: `{"a":1}`,
			want: want{status: 401, headers: `Www-Authenticate: Bearer realm="events"`},
		},
		"restricted events accept a valid token": {
			method: "POST", target: "/closed", headers: []string{ownHost, "Authorization: Bearer " + validToken}, body: `{"a":1}`,
			want: want{status: 200, events: "event package=closed counted 200 {a:1}"},
		},

		// Pixels.
		"a pixel's page comes from the parameter page": {
			target: "/a.png?x-pxid=px-1&page=/docs&utm=x", headers: []string{static, "Referer: https://acme.com/other"},
			want: want{
				status: 200, headers: "Content-Type: image/png\nCache-Control: no-cache, no-store, max-age=0, must-revalidate, private\nX-Content-Type-Options: nosniff\nContent-Length: 67",
				events: "pixel-fetch package=skates pixel=docs page=/docs referer=https://acme.com/other counted 200 {page:/docs} {utm:x}",
			},
		},
		"a pixel's page comes from the parameter Page": {
			target: "/a.png?Page=%2Fdocs&x-pxid=px-1", headers: []string{static},
			want: want{status: 200, events: "pixel-fetch package=skates pixel=docs page=/docs counted 200 {Page:/docs}"},
		},
		"a pixel's page comes from a variable override": {
			target: "/a.png?x-pxid=px-1&screen=home", headers: []string{static},
			want: want{status: 200, events: "pixel-fetch package=skates pixel=docs page=home counted 200 {screen:home}"},
		},
		"a pixel's page defaults to the Referer": {
			target: "/a.png?x-pxid=px-1", headers: []string{static, "Referer: https://acme.com/docs"},
			want: want{status: 200, events: "pixel-fetch package=skates pixel=docs page=https://acme.com/docs referer=https://acme.com/docs counted 200"},
		},
		"a pixel on a custom domain": {
			target: "/a.png?x-pxid=px-1", headers: []string{"Host: px.acme.com"},
			want: want{status: 200, events: "pixel-fetch package=skates pixel=docs counted 200"},
		},
		"a pixel's host needs the pixel's id": {target: "/a.png?other=px-1", headers: []string{"Host: px.acme.com"}, want: want{status: 404}},
		"a pixel's host has no other images":  {target: "/b.png?x-pxid=px-1", headers: []string{"Host: px.acme.com"}, want: want{status: 404}},
		"a host without pixels leaves their path to its routes": {
			target: "/a.png?x-pxid=px-1", headers: []string{"Host: go.acme.com"},
			want: want{status: 302, location: "https://other.example/a.png?x-pxid=px-1", events: "binary-download package=site origin=other.example 302 {x-pxid:px-1}"},
		},
		"the pixel host refuses install events": {method: "POST", target: "/package-event/install/npm-1", headers: []string{static}, body: `{}`, want: want{status: 404}},
		"HEAD of a pixel is recorded and not counted": {
			method: "HEAD", target: "/a.png?x-pxid=px-1", headers: []string{static},
			want: want{status: 200, headers: "Content-Length: 67", events: "pixel-fetch package=skates pixel=docs 200"},
		},
		"an unknown pixel still gets the image": {
			target: "/a.png?x-pxid=nope", headers: []string{static}, want: want{status: 200, headers: "Content-Type: image/png", body: "PNG"},
		},
		"a pixel without an id still gets the image": {
			target: "/a.png", headers: []string{static}, want: want{status: 200, headers: "Content-Type: image/png"},
		},
		"any page may embed a pixel": {
			target: "/a.png", headers: []string{static},
			want: want{status: 200, headers: "Access-Control-Allow-Origin: *\nCross-Origin-Resource-Policy: cross-origin"},
		},
		"a pixel loads with either value of the attribute crossorigin": {
			target: "/a.png?x-pxid=px-1", headers: []string{static, "Origin: https://acme.com"},
			want: want{
				status: 200, headers: "Access-Control-Allow-Origin: https://acme.com\nAccess-Control-Allow-Credentials: true\nVary: Origin",
				events: "pixel-fetch package=skates pixel=docs counted 200",
			},
		},
		"the preflight of a pixel is no view": {
			method: "OPTIONS", target: "/a.png?x-pxid=px-1", headers: []string{static, "Origin: https://acme.com", "Access-Control-Request-Method: GET"},
			want: want{status: 204, headers: "Access-Control-Allow-Origin: https://acme.com\nAccess-Control-Allow-Methods: GET"},
		},
		"POST to a pixel is refused": {
			method: "POST", target: "/a.png?x-pxid=px-1", headers: []string{static}, want: want{status: 405, headers: "Allow: GET, HEAD"},
		},
		"other paths on the pixel host return 404": {
			target: "/b.png", headers: []string{static}, want: want{status: 404, body: "Nothing is published"},
		},

		// npm installs.
		"an install event by name": {
			method: "POST", target: "/package-event/install", headers: []string{"Host: " + base},
			body: `{"libraryType":"npm","rawPlatform":"darwin","rawArch":"x64","nodeVersion":"22.1.0","dependencyInfo":{"parent":{"name":"rocket-skates","version":"2.0.1"}}}`,
			want: want{
				status: 200, body: `"stored":1`,
				events: "package-install package=rocket-skates version=2.0.1 platform=macos arch=amd64 client=node counted 200 {dependencyInfo.parent.name:rocket-skates} {dependencyInfo.parent.version:2.0.1} {libraryType:npm} {nodeVersion:22.1.0} {rawArch:x64} {rawPlatform:darwin}",
			},
		},
		"an install event on localhost, as sent with the SDK's port setting": {
			method: "POST", target: "/package-event/install", headers: []string{"Host: localhost:8080"},
			body: `{"dependencyInfo":{"parent":{"name":"rocket-skates","version":"1"}}}`,
			want: want{status: 200, events: "package-install package=rocket-skates version=1 counted 200 {dependencyInfo.parent.name:rocket-skates} {dependencyInfo.parent.version:1}"},
		},
		"an install event by id": {
			method: "POST", target: "/package-event/install/npm-1", headers: []string{ownHost}, body: `{"$version":"3"}`,
			want: want{status: 200, events: "package-install package=rocket-skates version=3 counted 200"},
		},
		"an install event by name on the owner's host": {
			method: "POST", target: "/package-event/install", headers: []string{ownHost}, body: `{"dependencyInfo":{"parent":{"name":"rocket-skates","version":"1"}}}`,
			want: want{status: 200, events: "package-install package=rocket-skates version=1 counted 200 {dependencyInfo.parent.name:rocket-skates} {dependencyInfo.parent.version:1}"},
		},
		"an install event of another owner's package": {
			method: "POST", target: "/package-event/install", headers: []string{ownHost}, body: `{"dependencyInfo":{"parent":{"name":"roller-skates","version":"1"}}}`,
			want: want{status: 404, body: "No npm package"},
		},
		"an install event by the id of a file package": {
			method: "POST", target: "/package-event/install/file-1", headers: []string{ownHost}, body: `{}`,
			want: want{status: 404, body: "No npm package"},
		},
		"an install event of an unknown package": {
			method: "POST", target: "/package-event/install", headers: []string{"Host: localhost"}, body: `{"dependencyInfo":{"parent":{"name":"left-pad"}}}`,
			want: want{status: 404, body: "No npm package"},
		},
		"an install event that isn't JSON": {
			method: "POST", target: "/package-event/install", headers: []string{"Host: localhost"}, body: `name=x`,
			want: want{status: 400, body: `"error":"expected a JSON object`},
		},
		"GET of install events is refused": {
			target: "/package-event/install", headers: []string{"Host: localhost"}, want: want{status: 405, headers: "Allow: POST"},
		},
		"GET of install events is served by a catch-all": {
			target: "/package-event/install", headers: []string{"Host: go.acme.com"},
			want: want{status: 302, location: "https://other.example/package-event/install", events: "binary-download package=site origin=other.example 302"},
		},
		"image hosts refuse install events": {
			method: "POST", target: "/package-event/install", headers: []string{images}, body: `{}`, want: want{status: 404, body: "Nothing is published"},
		},

		// Images and the package index.
		"images are served by the container handler": {
			target: "/v2/acme/app/manifests/latest", headers: []string{images, curl},
			want: want{
				status: 418, headers: "X-Part: containers", body: "acme.docker." + base,
				events: "manifest-fetch package=containers reference=latest platform=macos client=curl counted 418 {os:darwin}",
			},
		},
		"image hosts serve images only": {
			target: "/plain", headers: []string{images}, want: want{status: 404, body: "Nothing is published"},
		},
		"the list of repositories is refused": {
			target: "/v2/_catalog", headers: []string{images}, want: want{status: 404, headers: "Content-Type: application/json", body: `"code":"NAME_UNKNOWN"`},
		},
		"gateway hosts serve no images": {
			target: "/v2/acme/app/manifests/latest", headers: []string{ownHost}, want: want{status: 404, headers: "Content-Type: application/json", body: `"code":"NAME_UNKNOWN"`},
		},
		"/v2/ on an unknown host returns a registry error": {
			target: "/v2/", headers: []string{"Host: nobody.example"}, want: want{status: 404, headers: "Content-Type: application/json\nX-Content-Type-Options: nosniff", body: `"code":"NAME_UNKNOWN"`},
		},
		"a package index is served by the Python handler": {
			target: "/simple/onlypy/", headers: []string{ownHost},
			want: want{status: 418, headers: "X-Part: python\nAccess-Control-Allow-Origin: *", events: "manifest-fetch package=python reference=latest platform=macos counted 418 {os:darwin}"},
		},
		"a preflight request for the package index is accepted": {
			method: "OPTIONS", target: "/simple/onlypy/", headers: []string{ownHost, "Origin: https://acme.com", "Access-Control-Request-Method: GET", "Access-Control-Request-Headers: x-a"},
			want: want{status: 204, headers: "Access-Control-Allow-Origin: *\nAccess-Control-Allow-Headers: x-a"},
		},
		"an unknown project is left to the Python handler": {
			target: "/simple/nope/", headers: []string{ownHost},
			want: want{status: 418, headers: "X-Part: python", events: "manifest-fetch package=python reference=latest platform=macos counted 418 {os:darwin}"},
		},
		"a template takes precedence over the package index": {
			target: "/simple/pyskates/extra.txt", headers: []string{"Host: dl.acme.com"},
			want: want{status: 302, location: "https://origin.example/extra.txt", events: "binary-download package=downloads origin=origin.example counted 302"},
		},
		"the package index takes precedence over a catch-all": {
			target: "/simple/PySkates/x.whl", headers: []string{"Host: dl.acme.com"},
			want: want{status: 418, headers: "X-Part: python", events: "manifest-fetch package=python reference=latest platform=macos counted 418 {os:darwin}"},
		},
		"an unknown project is not served by a catch-all": {
			target: "/simple/nope/", headers: []string{"Host: dl.acme.com"},
			want: want{status: 418, headers: "X-Part: python", events: "manifest-fetch package=python reference=latest platform=macos counted 418 {os:darwin}"},
		},

		// Nothing.
		"an unknown path": {
			target: "/nope/<script>", headers: []string{ownHost},
			want: want{
				status: 404, headers: "Content-Type: text/plain; charset=utf-8\nX-Content-Type-Options: nosniff\nAccess-Control-Allow-Origin: *\nCache-Control: no-store",
				body: "Nothing is published at this URL",
			},
		},
		"a preflight request for an unknown path": {method: "OPTIONS", target: "/nope", headers: []string{ownHost, "Access-Control-Request-Method: GET"}, want: want{status: 204, headers: "Access-Control-Max-Age: 86400\nContent-Type:"}},
		"/v2 without a slash":                     {target: "/v2", headers: []string{ownHost}, want: want{status: 404, headers: "Docker-Distribution-Api-Version: registry/2.0", body: "repository name not known"}},
		"an unknown host": {
			target: "/", headers: []string{"Host: nobody.example"},
			want: want{status: 404, headers: "Content-Type: text/plain; charset=utf-8", body: "add it to a package, tracking pixel or collection and verify it"},
		},
		"an invalid host": {target: "/", headers: []string{"Host: a_b..c"}, want: want{status: 404, body: "Nothing is served on this host"}},
		"no host":         {target: "/", headers: []string{"Host:"}, want: want{status: 404, body: "Nothing is served on this host"}},
		"a missing page of the base domain": {
			target: "/", headers: []string{"Host: " + base}, want: want{status: 404, body: "404 page not found"},
		},
		"CONNECT":   {method: "CONNECT", target: "acme.gateway." + base + ":443", headers: []string{ownHost}, want: want{status: 405, headers: "Allow: GET, HEAD, POST"}},
		"TRACE":     {method: "TRACE", target: "/plain", headers: []string{ownHost, "Cookie: secret"}, want: want{status: 405, body: "takes GET, HEAD, POST only"}},
		"OPTIONS *": {method: "OPTIONS", target: "*", headers: []string{ownHost}, want: want{status: 404}},
		"a path with two slashes": {target: "//plain", headers: []string{ownHost}, want: want{
			status: 302, location: "https://origin.example/plain.txt", events: "binary-download package=skates origin=origin.example counted 302",
		}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			g := newTestGateway(t)
			res := send(t, g, cmp.Or(tt.method, "GET"), tt.target, tt.body, tt.headers...)

			body := check(t, res, tt.want.status, tt.want.location, tt.want.headers, tt.want.body)
			redirectsHead := tt.method == "HEAD" && tt.want.location != ""
			if redirectsHead && body != "" {
				t.Errorf("got body %q for HEAD, want none", body)
			}

			events := g.recorder.take()
			assert.Equal(t, tt.want.events, describeAll(events), "recorded events")
			for _, e := range events {
				assert.Equal(t, "acme", e.Owner, "Owner")
				assert.Equal(t, "node-1", e.Node, "Node")
				assert.Equal(t, "eu", e.Region, "Region")
				assert.Equal(t, "NL", e.Country, "Country")
				assert.NotZero(t, e.ID, "ID")
			}
			if len(g.enricher.sources) != len(events) {
				t.Errorf("got %d events and %d lookups, want the same number", len(events), len(g.enricher.sources))
			}
		})
	}
}

// check compares a response with the expected one, and returns its body.
func check(t *testing.T, res *http.Response, status int, location, headers, body string) string {
	t.Helper()
	if res.StatusCode != status {
		t.Errorf("got status %d, want %d", res.StatusCode, status)
	}
	if got := res.Header.Get("Location"); got != location {
		t.Errorf("got location %s, want %s", got, location)
	}
	for line := range strings.Lines(headers) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), ":")
		if got := res.Header.Get(name); got != strings.TrimSpace(value) {
			t.Errorf("got header %s: %q, want %q", name, got, strings.TrimSpace(value))
		}
	}

	got := read(t, res)
	if !strings.Contains(got, body) {
		t.Errorf("got body %s, want %s", got, body)
	}
	if strings.Contains(got, "<") {
		t.Errorf("got HTML in the body: %s", got)
	}
	return got
}
