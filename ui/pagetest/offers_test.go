package pagetest

import (
	"cmp"
	"io"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/html"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// TestReadersMayUseWhatPagesOffer follows the links and submits the forms that each kind of reader finds. None may be
// refused for lack of rights, or lead to nothing.
func TestReadersMayUseWhatPagesOffer(t *testing.T) {
	// All packages belong to orbit, which has problems of many kinds, on a gateway without an address.
	world := with(staffed, withNotes, withExclusions, fake.Released, withRepository, troubled, ownedByOrbit, func(o *fake.World) {
		o.Gateway.BaseDomain = "localhost"
		o.Cluster.First = fake.SampleSteps()
	})
	guest := func(role catalog.Role) func(*fake.World) {
		return with(granting("u7", "p-agent", role), granting("u7", "p-server", role), granting("u7", "p-telemetry", role))
	}
	as := func(user string) func(*site) *site { return func(s *site) *site { return s.as(user) } }

	for _, reader := range []struct {
		name   string
		change func(*fake.World)
		signIn func(*site) *site
	}{
		{"guest as member", guest(catalog.RoleMember), as("stranger")},
		{"guest as admin", guest(catalog.RoleAdmin), as("stranger")},
		{"member", nil, as("reader")},
		{"admin", nil, as(fake.Organizer)},
		{"owner", nil, as("kim")},
		{"operator", nil, as(fake.Operator)},
		{"read-only token", nil, (*site).readOnly},
	} {
		t.Run(reader.name, func(t *testing.T) {
			hasFewRights := reader.name == "member" || strings.HasPrefix(reader.name, "guest")
			if testing.Short() && !hasFewRights {
				t.Skip("runs in make e2e-full: it repeats the crawl with other rights")
			}

			s := reader.signIn(open(t, with(world, reader.change)))
			c := &crawler{site: s, seen: map[string]bool{}}
			c.add(offer{method: http.MethodGet, target: "/"})
			c.run()

			if !c.seen["GET /releases?package=p-agent"] {
				t.Errorf("the crawl has missed the releases: %q", slices.Sorted(maps.Keys(c.seen)))
			}
		})
	}
}

func TestOnlyOperatorsGetALinkToSetTheAddress(t *testing.T) {
	const path = agentPage + "?tab=install"
	s := open(t, func(o *fake.World) { o.Gateway.BaseDomain = "localhost" })
	equal(t, "the operator's link", s.as(fake.Operator).see(path).link("sets the gateway’s address"), "/setup")

	note := s.as(fake.Member).see(path).within(".local").want("until an operator sets")
	equal(t, "the member's links", note.linkTexts(), nil)
}

func TestTokensKeepTheFormsOfTheirScopes(t *testing.T) {
	isDisabled := func(n *html.Node) bool { return has(n, "disabled") || has(n, "aria-disabled") }
	for token, want := range map[string]bool{fake.OperatorToken: false, fake.ReadingToken: true} {
		d := open(t, nil).signIn("/sign-in", url.Values{"token": {token}}).see("/domains")
		equal(t, token+": a button is disabled", slices.ContainsFunc(d.within("main").all("button"), isDisabled), want)
		equal(t, token+": the link to SQL is disabled", slices.ContainsFunc(d.all("a"), isDisabled), want)
		equal(t, token+": signing out is disabled", slices.ContainsFunc(d.within(".site").all("button"), isDisabled), false)
	}
}

// trafficOfOrbit gives orbit all events of the sample, and failed pulls.
var trafficOfOrbit = havingAll(func() []event.Event {
	events := slices.Concat(fake.Traffic(), failedPulls(214, fake.Request("p-server", 0), "ghcr.io"))
	for i := range events {
		events[i].Owner = "orbit"
	}
	return events
})

// ownedByOrbit gives orbit the packages of acme, with their events.
func ownedByOrbit(o *fake.World) {
	trafficOfOrbit(o)
	for p := range o.Store.View().PackagesOf(fake.Member) {
		moved := *p
		moved.Owner, moved.Domains = "orbit", nil
		o.Store.Must(catalog.Op{Package: &moved})
	}
}

// An offer is a link, or a form with one of its buttons.
type offer struct {
	method, target string
	values         url.Values // of a POST
	page           string     // that has it
}

// identifying are the parameters whose values decide who may use a page.
var identifying = []string{"owner", "package", "in", "tab", "id", "do"}

// aboutOnePackage are the beginnings of paths whose parameter "package" isn't a filter.
var aboutOnePackage = []string{"/packages/", "/releases", "/badge", "/history", "/notifications", "/domains", "/pixels", "/shares"}

func hasPrefix(s string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
}

// key is equal for offers that differ only in periods, filters and other values.
func (o offer) key() string {
	path, query, _ := strings.Cut(o.target, "?")
	values, _ := url.ParseQuery(query) // the server reports an invalid one
	maps.Copy(values, o.values)
	if strings.HasPrefix(path, "/pixels") {
		values.Del("id") // the sample has dozens
	}
	if !hasPrefix(path, aboutOnePackage) {
		values.Del("package")
	}

	var parts []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if slices.Contains(identifying, name) {
			parts = append(parts, name+"="+values.Get(name))
		} else if o.method == http.MethodPost {
			parts = append(parts, name)
		}
	}

	for _, prefix := range []string{"/companies/", "/manual/", "/download/top/", "/download/over/", "/panel/top/"} {
		if strings.HasPrefix(path, prefix) {
			path = prefix
		}
	}
	return o.method + " " + path + "?" + strings.Join(parts, "&")
}

// notCrawled are the beginnings of paths that end the session, lead to the identity provider, or belong to the API.
var notCrawled = []string{"/sign-out", "/sign-in/openid", "/openapi.json", "/v1/"}

// crawler tries each offer once.
type crawler struct {
	*site
	seen  map[string]bool
	queue []offer
}

func (c *crawler) add(o offer) {
	o.target, _, _ = strings.Cut(o.target, "#")
	isLocal := strings.HasPrefix(o.target, "/") && !strings.HasPrefix(o.target, "//")
	if isLocal && !hasPrefix(o.target, notCrawled) && !c.seen[o.key()] {
		c.seen[o.key()] = true
		c.queue = append(c.queue, o)
	}
}

func (c *crawler) run() {
	for len(c.queue) > 0 {
		o := c.queue[0]
		c.queue = c.queue[1:]
		c.try(o)
	}
}

// try sends an offer's request, and adds the offers of the response.
func (c *crawler) try(o offer) {
	var answer *http.Response
	if o.method == http.MethodPost {
		answer = c.postAndUndo(o)
	} else {
		answer = c.get(o.target)
	}
	defer answer.Body.Close()

	switch status := answer.StatusCode; {
	case status == http.StatusForbidden, status == http.StatusNotFound:
		c.t.Errorf("%s offers %s %s %s: %s: %q", o.page, o.method, o.target, o.values.Encode(), answer.Status, refusal(parsed(c.t, answer)))
	case strings.HasPrefix(answer.Header.Get("Location"), "/sign-in?"):
		c.t.Fatalf("%s %s: the session has ended", o.method, o.target)
	case status == http.StatusUnprocessableEntity:
		why := strings.Join(refusal(parsed(c.t, answer)), " ")
		if aboutRights.MatchString(why) {
			c.t.Errorf("%s offers %s %s %s: %s", o.page, o.method, o.target, o.values.Encode(), why)
		}
	case o.method == http.MethodGet && status == http.StatusSeeOther:
		c.add(offer{method: http.MethodGet, target: answer.Header.Get("Location"), page: o.page})
	case o.method == http.MethodGet && strings.HasPrefix(answer.Header.Get("Content-Type"), "text/html"):
		c.addOffers(parsed(c.t, answer), o.target)
	default:
		_, _ = io.Copy(io.Discard, answer.Body) // lets the client reuse the connection
	}
}

// postAndUndo submits a form, and then restores the catalog, the cluster and the session for the other offers.
func (c *crawler) postAndUndo(o offer) *http.Response {
	view, members := c.view(), slices.Clone(c.opts.Cluster.State.Members)
	home, _ := url.Parse(c.server.URL) // it is valid
	cookies := c.client.Jar.Cookies(home)

	answer := c.post(o.target, o.values)

	c.client.Jar.SetCookies(home, cookies)
	c.opts.Store.Store, c.opts.Cluster.State.Members = catalog.StoreAt(view), members
	return answer
}

// aboutRights matches the messages of forms that answer a lack of rights like invalid input.
var aboutRights = regexp.MustCompile(`(?i)\bonly (an? |its |the )?(admin|owner|operator)|permission|\bscope\b|read-only|not allowed|may not`)

// refusal returns a page's headings and error messages, which may explain why a request was refused.
func refusal(d *doc) []string {
	return slices.Concat(d.texts("h1"), d.texts(".wrong"), d.texts(".mistakes"), d.texts(".notice-bad"))
}

func (c *crawler) addOffers(d *doc, page string) {
	for n := range d.root.Descendants() {
		if n.Type != html.ElementNode {
			continue
		}
		target := attr(n, "href")
		sendsFields := has(n, "name") || has(n, "hx-include") || n.Data == "form"
		if !sendsFields {
			target = cmp.Or(target, attr(n, "hx-get"))
		}
		if target != "" {
			c.add(offer{method: http.MethodGet, target: target, page: page})
		}
		if n.Data == "form" {
			c.addForm(n, page)
		}
	}
}

// addForm adds an offer for each button of a form that isn't disabled.
func (c *crawler) addForm(form *html.Node, page string) {
	for button := range form.Descendants() {
		if button.Data != "button" || attr(button, "type") == "button" || has(button, "disabled") {
			continue
		}

		values := filledIn(form)
		if name := attr(button, "name"); name != "" {
			values.Set(name, attr(button, "value"))
		}

		action := cmp.Or(attr(button, "formaction"), attr(form, "action"))
		if cmp.Or(attr(button, "formmethod"), attr(form, "method")) == "post" {
			c.add(offer{method: http.MethodPost, target: action, values: values, page: page})
		} else {
			path, _, _ := strings.Cut(action, "?")
			c.add(offer{method: http.MethodGet, target: path + "?" + values.Encode(), page: page})
		}
	}
}

// filledIn returns the values of a form whose required fields have text, so that it gets as far as the check of rights.
func filledIn(form *html.Node) url.Values {
	values := fieldsOf(form)
	for n := range form.Descendants() {
		name := attr(n, "name")
		switch {
		case attr(n, "type") == "password":
			values.Set(name, fake.Password)
		case has(n, "required") && values.Get(name) == "":
			values.Set(name, "sam")
		}
	}
	return values
}
