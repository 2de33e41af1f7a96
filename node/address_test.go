package node

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/config"
)

const addressCatalog = `
owner: acme
organizations: [{name: acme}]
packages:
  - {id: p-file, name: rocket, type: file, installer: {}, routes: [{incoming_path: "/*", kind: catch-all, outgoing_url: "https://origin.example/"}]}
  - {id: p-image, name: image, type: docker, backend_registry: registry.invalid}
  - {id: p-py, name: py, type: python, project: rocket, repository_url: "https://index.invalid/simple/"}
  - {id: p-npm, name: js, type: npm}
pixels: [{name: docs}]
`

// withoutAddress gives a node the default base domain and an HTTPS listener.
func withoutAddress(c *config.Config) {
	c.BaseDomain, c.GatewayTLSListen, c.AllowPrivate = catalog.LocalBase, "127.0.0.1:0", true
}

// linksForOthers returns every page that links lead to, and all that is made for other people, by its name.
func linksForOthers(t *testing.T, n *testNode, b *browser, mails *safeBuffer) map[string]string {
	texts := map[string]string{}
	get := func(path string) response { return b.ask(n, http.MethodGet, path, nil) }
	for path, page := range crawl(t, "href|src|hx-get", get, "/", "/pixels?owner=acme", "/badge?package=p-file", "/collections/edit?owner=acme") {
		isExample := strings.HasPrefix(path, "/manual/") // it doesn't describe this node
		if !strings.HasPrefix(path, "/assets/") && !isExample {
			texts[path] = page.text
		}
	}
	if texts["/cluster"] == "" {
		t.Fatal("no link leads to the cluster")
	}
	texts["shared link"] = b.submit(n, "/shares", "owner", "acme", "package", "p-file").text
	texts["invitation"] = b.submit(n, "/organizations/acme/invitations", "role", "member").text
	texts["sign-in link"] = n.must(http.MethodPost, "/v1/sign-in-links", `{"user": "kim"}`)
	texts["pixels"] = n.must(http.MethodGet, "/v1/pixels", "")
	texts["API"] = n.must(http.MethodGet, "/v2/packages/acme/p-file/domains", "")

	const subscriptions = "/v1/users/operator/notifications"
	var chat safeBuffer
	webhook := startServer(t, func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(&chat, r.Body) })
	path := subscriptions + "/" + n.post(subscriptions, `{"owner": "acme", "channel": "slack", "address": "`+webhook+`"}`).ID
	n.must(http.MethodPost, path+"/test", "")
	texts["message"] = chat.String()
	n.must(http.MethodDelete, path, "")

	read := len(mails.String())
	nextMail := func(want string) (text string) {
		awaitText(t, want, func() string { text = mails.String()[read:]; return text })
		read += len(text)
		return text
	}
	path = subscriptions + "/" + n.post(subscriptions, `{"owner": "acme", "channel": "email", "address": "kim@example.org"}`).ID
	texts["confirmation"] = nextMail("/notifications/confirm?secret=")
	link := regexp.MustCompile(`/notifications/confirm\?secret=(\S+)`).FindStringSubmatch(texts["confirmation"])
	b.submit(n, link[0], "secret", link[1])
	n.must(http.MethodPost, path+"/test", "")
	texts["mail"] = nextMail("List-Unsubscribe")
	n.must(http.MethodDelete, path, "")
	return texts
}

func TestNoLinkIsLocalOnceTheAddressIsSet(t *testing.T) {
	t.Parallel()
	mails := new(safeBuffer)
	n := startTestNode(t, withoutAddress, func(c *config.Config) {
		c.SMTPURL, c.SMTPFrom = "smtp://"+mailServer(t, mails), "downloads@example.org"
	})
	n.apply(addressCatalog)
	n.post("/v1/users", `{"name": "kim"}`)
	b := n.operator()
	before := linksForOthers(t, n, b, mails)
	for _, name := range []string{"/badge", "/pixels", "shared link", "invitation", "message", "confirmation", "mail"} {
		assert.Contains(t, before[name], "machine until", "%s must say that its links are local", name)
		assert.Contains(t, before[name], "/setup", "%s must link to the setup", name)
	}
	for name, text := range before {
		if regexp.MustCompile(`<pre.*localhost`).MatchString(text) && !strings.Contains(text, "Works only on this machine") {
			t.Errorf("%s has a local command, and doesn't say so", name)
		}
	}

	n.must(http.MethodPut, "/v1/address", `{"name": "get.acme.org"}`)
	listeners := regexp.MustCompile(`[^/]127\.0\.0\.1:\d+`) // operators see where nodes listen, but never in a URL
	local := regexp.MustCompile(`localhost|127\.0\.0\.1|\[::1\]|//(10|192\.168|172\.(1[6-9]|2\d|3[01]))\.|machine until`)
	for name, text := range linksForOthers(t, n, b, mails) {
		if strings.Contains(name, "/cluster") {
			text = listeners.ReplaceAllString(text, "")
		}
		if strings.Contains(name, "/exclusions/network") {
			text = strings.ReplaceAll(text, "127.0.0.1/32", "") // the visitor's own network, which is no link
		}
		if at := local.FindStringIndex(text); at != nil {
			t.Errorf("%s has a local link: %.150s", name, text[max(0, at[0]-60):])
		}
		if name[0] != '/' && !strings.Contains(text, "get.acme.org") {
			t.Errorf("%s doesn't have the address: %.500s", name, text)
		}
	}
}

func TestTheAddressHidesNoRoute(t *testing.T) {
	t.Parallel()
	n := startTestNode(t, withoutAddress, noStore)
	file := func(domain, path string) string {
		return `{owner: acme, organizations: [{name: acme}], packages: [{name: tool, type: file, domains: [` + domain +
			`], routes: [{incoming_path: "` + path + `", outgoing_url: "https://origin.example/"}]}]}`
	}
	refused := func(method, path, body, want string) {
		t.Helper()
		_, err := n.call(method, path, body)
		require.ErrorContains(t, err, want, body)
	}
	const apply = "/v1/apply?name=c.yaml"
	n.apply(file("", "/status"))
	refused(http.MethodPut, "/v1/address", `{"name": "get.acme.org"}`, "hide the route /status of acme/tool")
	n.apply(file("static.acme.org", "/admin/tool.tgz"))
	refused(http.MethodPut, "/v1/address", `{"name": "static.acme.org"}`, "hide the route /admin/tool.tgz")
	refused(http.MethodPut, "/v1/address", `{"name": "acme.org"}`, "take static.acme.org from acme")
	n.must(http.MethodPut, "/v1/address", `{"name": "get.acme.org"}`)
	refused(http.MethodPost, apply, file("get.acme.org", "/admin/tool.tgz"), "choose another path")
	n.apply(file("get.acme.org", "/{name}"))
	assert.Contains(t, n.must(http.MethodGet, "/v1/explain?url=get.acme.org/admin", ""), "uses this path itself", "explanation")
}

func TestAWrongAddressLocksNobodyOut(t *testing.T) {
	t.Parallel()
	n := startTestNode(t, withoutAddress)
	second := startJoined(t, n, "n2", func(c *config.Config) { c.BaseDomain = catalog.LocalBase })
	upload(n, "get.acme.org")
	jar, _ := cookiejar.New(nil) // never fails
	client := &http.Client{Jar: jar, Transport: &http.Transport{
		DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			at := map[string]string{
				"get.acme.org:80": n.GatewayAddress(), "acme.docker.get.acme.org:80": n.GatewayAddress(), "get.acme.org:443": n.GatewayTLSAddress(), n.AdminAddress(): n.AdminAddress(),
			}
			return new(net.Dialer).DialContext(ctx, network, at[address])
		},
	}}
	// open expects a page with a text. It submits the form, if there is one.
	open := func(address string, form url.Values, want string) response {
		t.Helper()
		method := http.MethodPost
		if form == nil {
			method = http.MethodGet
		}
		got := send(t, client, method, address, form.Encode(), "Content-Type", "application/x-www-form-urlencoded")
		if !strings.Contains(got.text, want) {
			t.Fatalf("%s: got %s without %q: %s", address, got.Status, want, got.text)
		}
		return got
	}
	signIn := func(field, want string) {
		t.Helper()
		var link map[string]string
		require.NoError(t, json.Unmarshal([]byte(n.must(http.MethodPost, "/v1/sign-in-links", "{}")), &link))
		address, secret, _ := strings.Cut(link[field], "?secret=")
		open(address, url.Values{"secret": {secret}}, want)
	}
	listener, public := "http://"+n.AdminAddress(), "https://get.acme.org/admin"

	signIn("url", "Choose a password")
	open(listener+"/setup", url.Values{"local": {""}}, "Recognize countries")
	signIn("url", "Sign out") // asked once
	open(listener+"/setup", url.Values{"name": {"get.acme.org"}}, "What is the public IP address")
	open(listener+"/setup", url.Values{"name": {"get.acme.org"}, "ip": {"203.0.113.7"}}, ">203.0.113.7</code>")
	n.apply(strings.Replace(addressCatalog, " type: ", " domains: [get.acme.org], type: ", 2))

	// The gateway's own paths take precedence over a route for everything, on all nodes.
	open("http://get.acme.org/admin/", nil, `action="/admin/sign-in"`)
	open("https://get.acme.org/status", nil, "Status")
	open("https://get.acme.org/package/installs-badge/p-file", nil, "<svg")
	assert.Equal(t, http.StatusUnauthorized, open(public+"/metrics", nil, "").StatusCode, "status of the metrics without a token")
	open(public+"/readyz", nil, `"checks": []`)
	for _, address := range []string{"https://get.acme.org/v2/", "http://acme.docker.get.acme.org/v2/"} {
		if got := open(address, nil, ""); !strings.HasPrefix(got.Header.Get("Content-Security-Policy"), "sandbox") {
			t.Errorf("%s can run scripts beside the admin pages: %v", address, got.Header)
		}
	}
	second.catchUp(n)
	second.get("get.acme.org", "/1.2.tgz").expect(t, http.StatusFound, "")

	signIn("url", "Sign out")
	open(public+"/v2/organizations", nil, public+"/v2/")
	open(public+"/setup", url.Values{"name": {"get.amce.org"}}, "Point get.amce.org here")
	open(public+"/setup?change", nil, `value="get.amce.org"`)
	signIn("listener_url", "Sign out")
	open(listener+"/setup", url.Values{"name": {"get.acme.org"}}, "Point get.acme.org here")
}

func TestRequestsOverHTTPAtTheAddress(t *testing.T) {
	t.Parallel()
	issuer, _ := servePrivately(t, http.NotFound)
	n := startTestNode(t, withoutAddress, noStore, func(c *config.Config) {
		c.HTTPSRedirect, c.ACMEDirectory, c.Proxies = true, []string{"https://" + issuer}, []string{"127.0.0.1"}
	})
	upload(n, "get.acme.org")
	n.must(http.MethodPut, "/v1/address", `{"name": "get.acme.org"}`)
	n.apply(strings.Replace(addressCatalog, " type: ", " domains: [get.acme.org], type: ", 1))

	client := newClient()
	defer client.CloseIdleConnections()
	for _, path := range []string{"/1.2.tgz", "/admin/"} {
		got := send(t, client, "GET", "http://"+n.GatewayAddress()+path, "", "Host", "get.acme.org:8080")
		got.expect(t, http.StatusFound, "https://get.acme.org:"+portText(n.GatewayTLSAddress())+path)
	}

	// After a redirect, a proxy that hides the scheme passes the request on as before.
	send(t, client, "GET", "http://"+n.GatewayAddress()+"/admin/?from=http", "", "Host", "get.acme.org").expect(t, http.StatusForbidden, "X-Forwarded-Proto")

	// A challenge isn't redirected, and shows that port 80 is open. The test reads the field because the checks of
	// the address would connect to a public IP address.
	awaitText(t, "tok3n.", func() string {
		return n.get("get.acme.org", "/.well-known/acme-challenge/tok3n", "X-Forwarded-For", "198.51.100.9").text
	})
	if reflect.ValueOf(n.address).Elem().FieldByName("visited").Index(0).IsZero() {
		t.Error("the challenge doesn't count as a request from outside")
	}
}

// The test can't have port 80, so it lets the node open another one.
func TestPortOpensOnceThereIsAnAddress(t *testing.T) {
	t.Parallel()
	other, err := net.Listen("tcp", "127.0.0.21:0")
	require.NoError(t, err)
	defer other.Close()
	port := other.Addr().(*net.TCPAddr).Port
	settings := testSettings(t, noStore, func(c *config.Config) { c.BaseDomain, c.GatewayListen = catalog.LocalBase, "127.0.0.21:0" })
	settings.LaterPorts = []int{port}
	n := startWith(t, settings)
	assert.NotContains(t, n.log.String(), "cannot open a port", "the node must not try the port without an address")
	assert.True(t, n.asksForAddress(), "the node must ask for an address")

	n.must(http.MethodPut, "/v1/address", `{"name": "get.acme.org"}`)
	awaitText(t, fmt.Sprint("another program uses port ", port), n.log.String)
	for port, want := range map[int]string{80: "this node listens on " + n.GatewayAddress() + " instead", 443: "this node has no HTTPS listener"} {
		assert.ErrorContains(t, n.listenAt(port), want, "port %d", port)
	}
	require.NoError(t, n.Stop())
	require.NoError(t, other.Close())

	n = startWith(t, settings)
	send(t, nil, "GET", "http://"+other.Addr().String()+"/healthz", "").expect(t, http.StatusOK, "ok")
	require.NoError(t, n.listenAt(port)) // the checks of the address ask again and again
	awaitText(t, other.Addr().String(), n.shows("/v1/status"))
	require.NoError(t, n.Stop())
	if _, err := try(nil, "GET", "http://"+other.Addr().String()+"/healthz", ""); err == nil {
		t.Error("the port is open after the stop")
	}
}
