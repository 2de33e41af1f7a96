package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"html"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/mail"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/certificates/certtest"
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

// startWithoutAddress starts a node with the default base domain and an HTTPS listener. mail may be nil.
func startWithoutAddress(t *testing.T, mail *config.Mail) *testNode {
	settings := testSettings(t)
	settings.Mail = mail
	settings.BaseDomain, settings.GatewayTLS, settings.AllowPrivate = catalog.LocalBase, &config.GatewayTLS{Listen: "127.0.0.1:0"}, true
	return startWith(t, settings)
}

func call(t *testing.T, n *testNode, method, path, body string) pageResponse {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, "http://node"+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := n.local.Do(req)
	return readResponse(t, resp, err)
}

func mustCall(t *testing.T, n *testNode, method, path, body string) string {
	t.Helper()
	got := call(t, n, method, path, body)
	if got.StatusCode >= http.StatusMultipleChoices {
		t.Fatalf("%s %s: %s %s", method, path, got.Status, got.text)
	}
	return got.text
}

func readResponse(t *testing.T, resp *http.Response, err error) pageResponse {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return pageResponse{resp, string(text)}
}

// linksForOthers returns every page that links lead to, and all that is made for other people, by its name.
func linksForOthers(t *testing.T, n *testNode, b *browser, mails mailbox) map[string]string {
	texts := map[string]string{}
	links := regexp.MustCompile(`\s(?:href|hx-get)="(/[^"]*)"`)
	for queue := []string{"/", "/pixels?owner=acme", "/badge?package=p-file", "/collections/edit?owner=acme"}; len(queue) > 0; queue = queue[1:] {
		path, _, _ := strings.Cut(queue[0], "?")
		if _, seen := texts[path]; seen || strings.HasPrefix(path, "/assets/") {
			continue
		}
		got := b.ask(n, http.MethodGet, queue[0], nil)
		texts[path] = got.text
		queue = append(queue, cmp.Or(got.Header.Get("Location"), "/"))
		for _, m := range links.FindAllStringSubmatch(got.text, -1) {
			queue = append(queue, html.UnescapeString(m[1]))
		}
	}
	if len(texts) < 30 || texts["/cluster"] == "" {
		t.Fatalf("found only %d pages", len(texts))
	}
	texts["shared link"] = b.ask(n, http.MethodPost, "/shares", url.Values{"owner": {"acme"}, "package": {"p-file"}}).text
	texts["invitation"] = b.ask(n, http.MethodPost, "/organizations/acme/invitations", url.Values{"role": {"member"}}).text
	texts["sign-in link"] = mustCall(t, n, http.MethodPost, "/v1/sign-in-links", `{"user": "kim"}`)
	texts["pixels"] = mustCall(t, n, http.MethodGet, "/v1/pixels", "")
	texts["API"] = mustCall(t, n, http.MethodGet, "/v2/packages/acme/p-file/domains", "")

	messages := make(chan []byte, 10)
	chat := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		messages <- body
	}))
	defer chat.Close()
	var made struct{ ID string }
	subscription := mustCall(t, n, http.MethodPost, "/v1/users/operator/notifications", `{"owner": "acme", "channel": "slack", "address": "`+chat.URL+`"}`)
	if err := json.Unmarshal([]byte(subscription), &made); err != nil {
		t.Fatal(err)
	}
	mustCall(t, n, http.MethodPost, "/v1/users/operator/notifications/"+made.ID+"/test", "")
	texts["message"] = string(<-messages)
	mustCall(t, n, http.MethodDelete, "/v1/users/operator/notifications/"+made.ID, "")

	subscription = mustCall(t, n, http.MethodPost, "/v1/users/operator/notifications", `{"owner": "acme", "channel": "email", "address": "kim@example.org"}`)
	if err := json.Unmarshal([]byte(subscription), &made); err != nil {
		t.Fatal(err)
	}
	texts["confirmation"] = <-mails
	link := regexp.MustCompile(`/notifications/confirm\?secret=(\S+)`).FindStringSubmatch(texts["confirmation"])
	if link == nil {
		t.Fatalf("no link in %s", texts["confirmation"])
	}
	b.ask(n, http.MethodPost, link[0], url.Values{"secret": {link[1]}})
	mustCall(t, n, http.MethodPost, "/v1/users/operator/notifications/"+made.ID+"/test", "")
	if texts["mail"] = <-mails; !strings.Contains(texts["mail"], "List-Unsubscribe") {
		t.Fatalf("not a notification: %s", texts["mail"])
	}
	mustCall(t, n, http.MethodDelete, "/v1/users/operator/notifications/"+made.ID, "")
	return texts
}

// mailbox is a mail server's session. It receives each message with its header, decoded.
type mailbox chan string

func (mailbox) Mail(string, *smtp.MailOptions) error { return nil }
func (mailbox) Rcpt(string, *smtp.RcptOptions) error { return nil }
func (mailbox) Reset()                               {}
func (mailbox) Logout() error                        { return nil }

func (b mailbox) Data(r io.Reader) error {
	text, err := io.ReadAll(r)
	b <- strings.NewReplacer("=\r\n", "", "=3D", "=").Replace(string(text))
	return err
}

func startMailbox(t *testing.T) (mailbox, *config.Mail) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	box := make(mailbox, 10)
	server := smtp.NewServer(smtp.BackendFunc(func(*smtp.Conn) (smtp.Session, error) { return box, nil }))
	go server.Serve(listener) //nolint:errcheck // returns when closed
	t.Cleanup(func() { _ = server.Close() })
	return box, &config.Mail{Host: "127.0.0.1", Port: listener.Addr().(*net.TCPAddr).Port, From: &mail.Address{Address: "downloads@example.org"}}
}

func TestNoLinkIsLocalOnceTheAddressIsSet(t *testing.T) {
	mails, server := startMailbox(t)
	n, b := startWithoutAddress(t, server), &browser{t: t}
	mustCall(t, n, http.MethodPost, "/v1/apply?name=c.yaml", addressCatalog)
	mustCall(t, n, http.MethodPost, "/v1/users", `{"name": "kim"}`)
	b.followLink(n)
	before := linksForOthers(t, n, b, mails)
	for _, name := range []string{"/badge", "/pixels", "shared link", "invitation", "message", "confirmation", "mail"} {
		if !strings.Contains(before[name], "machine until") || !strings.Contains(before[name], "/setup") {
			t.Errorf("%s doesn't say that its links are local: %.500s", name, before[name])
		}
	}
	for name, text := range before {
		if regexp.MustCompile(`<pre.*localhost`).MatchString(text) && !strings.Contains(text, "Works only on this machine") {
			t.Errorf("%s has a local command, and doesn't say so", name)
		}
	}

	mustCall(t, n, http.MethodPut, "/v1/address", `{"name": "get.acme.org"}`)
	listeners := regexp.MustCompile(`[^/]127\.0\.0\.1:\d+`) // operators see where nodes listen, but never in a URL
	local := regexp.MustCompile(`.{0,60}(localhost|127\.0\.0\.1|\[::1\]|//(10|192\.168|172\.(1[6-9]|2\d|3[01]))\.|machine until).{0,60}`)
	for name, text := range linksForOthers(t, n, b, mails) {
		if strings.Contains(name, "/cluster") {
			text = listeners.ReplaceAllString(text, "")
		}
		if found := local.FindString(text); found != "" {
			t.Errorf("%s: %s", name, found)
		}
		if name[0] != '/' && !strings.Contains(text, "get.acme.org") {
			t.Errorf("%s doesn't have the address: %.500s", name, text)
		}
	}
}

func TestTheAddressHidesNoRoute(t *testing.T) {
	n := startWithoutAddress(t, nil)
	file := func(domain, path string) string {
		return `{owner: acme, organizations: [{name: acme}], packages: [{name: tool, type: file, domains: [` + domain +
			`], routes: [{incoming_path: "` + path + `", outgoing_url: "https://origin.example/"}]}]}`
	}
	refused := func(method, path, body, want string) {
		t.Helper()
		if got := call(t, n, method, path, body); got.StatusCode < http.StatusBadRequest || !strings.Contains(got.text, want) {
			t.Fatalf("%s: got %s without %q: %s", body, got.Status, want, got.text)
		}
	}
	const apply = "/v1/apply?name=c.yaml"
	mustCall(t, n, http.MethodPost, apply, file("", "/status"))
	refused(http.MethodPut, "/v1/address", `{"name": "get.acme.org"}`, "hide the route /status of acme/tool")
	mustCall(t, n, http.MethodPost, apply, file("static.acme.org", "/admin/tool.tgz"))
	refused(http.MethodPut, "/v1/address", `{"name": "static.acme.org"}`, "hide the route /admin/tool.tgz")
	refused(http.MethodPut, "/v1/address", `{"name": "acme.org"}`, "take static.acme.org from acme")
	mustCall(t, n, http.MethodPut, "/v1/address", `{"name": "get.acme.org"}`)
	refused(http.MethodPost, apply, file("get.acme.org", "/admin/tool.tgz"), "choose another path")
	mustCall(t, n, http.MethodPost, apply, file("get.acme.org", "/{name}"))
	if got := mustCall(t, n, http.MethodGet, "/v1/explain?url=get.acme.org/admin", ""); !strings.Contains(got, "uses this path itself") {
		t.Errorf("explanation: %s", got)
	}
}

func TestAWrongAddressLocksNobodyOut(t *testing.T) {
	n := startWithoutAddress(t, nil)
	second := startJoined(t, n, "n2", func(c *config.Config) { c.BaseDomain = catalog.LocalBase })
	cert, key := certtest.New(t, time.Now().Add(time.Hour), "get.acme.org")
	upload, _ := json.Marshal(map[string]string{"domain": "get.acme.org", "certificate": string(cert), "key": string(key)})
	mustCall(t, n, http.MethodPost, "/v1/certificates", string(upload))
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
	open := func(address string, form url.Values, want string) pageResponse {
		t.Helper()
		send := func() (*http.Response, error) { return client.PostForm(address, form) }
		if form == nil {
			send = func() (*http.Response, error) { return client.Get(address) }
		}
		resp, err := send()
		got := readResponse(t, resp, err)
		if !strings.Contains(got.text, want) {
			t.Fatalf("%s: got %s without %q: %s", address, got.Status, want, got.text)
		}
		return got
	}
	signIn := func(field, want string) {
		t.Helper()
		var link map[string]string
		if err := json.Unmarshal([]byte(mustCall(t, n, http.MethodPost, "/v1/sign-in-links", "{}")), &link); err != nil {
			t.Fatal(err)
		}
		address, secret, _ := strings.Cut(link[field], "?secret=")
		open(address, url.Values{"secret": {secret}}, want)
	}
	listener, public := "http://"+n.AdminAddress(), "https://get.acme.org/admin"

	signIn("url", "Where will people reach this gateway?")
	open(listener+"/setup", url.Values{"local": {""}}, "Sign out")
	signIn("url", "Sign out") // asked once
	open(listener+"/setup", url.Values{"name": {"get.acme.org"}}, "What is the public IP address")
	open(listener+"/setup", url.Values{"name": {"get.acme.org"}, "ip": {"203.0.113.7"}}, ">203.0.113.7</code>")
	mustCall(t, n, http.MethodPost, "/v1/apply?name=c.yaml", strings.Replace(addressCatalog, " type: ", " domains: [get.acme.org], type: ", 2))

	// The gateway's own paths take precedence over a route for everything, on all nodes.
	open("http://get.acme.org/admin/", nil, `action="/admin/sign-in"`)
	open("https://get.acme.org/status", nil, "Status")
	open("https://get.acme.org/package/installs-badge/p-file", nil, "<svg")
	if got := open(public+"/metrics", nil, ""); got.StatusCode != http.StatusUnauthorized {
		t.Errorf("metrics without a token: %s", got.Status)
	}
	open(public+"/readyz", nil, `"checks": []`)
	for _, address := range []string{"https://get.acme.org/v2/", "http://acme.docker.get.acme.org/v2/"} {
		if got := open(address, nil, ""); !strings.HasPrefix(got.Header.Get("Content-Security-Policy"), "sandbox") {
			t.Errorf("%s can run scripts beside the admin pages: %v", address, got.Header)
		}
	}
	if err := second.publisher.Wait(t.Context(), n.cluster.View().Version()); err != nil {
		t.Fatal(err)
	}
	plain := newClient()
	defer plain.CloseIdleConnections()
	if status, _ := askHost(t, plain, second.GatewayAddress(), "get.acme.org", "/1.2.tgz"); status != http.StatusFound {
		t.Errorf("download from another node: status %d", status)
	}

	signIn("url", "Sign out")
	open(public+"/v2/organizations", nil, public+"/v2/")
	open(public+"/setup", url.Values{"name": {"get.amce.org"}}, "Point get.amce.org here")
	open(public+"/setup?change", nil, `value="get.amce.org"`)
	signIn("listener_url", "Sign out")
	open(listener+"/setup", url.Values{"name": {"get.acme.org"}}, "Point get.acme.org here")
}
