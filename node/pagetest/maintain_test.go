package pagetest

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/net/html"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/pagetest/fake"
	"github.com/tallygate/tallygate/routing/draft"
	"github.com/tallygate/tallygate/ui/manage"
)

func init() {
	for _, v := range []struct {
		path   string
		status map[string]int
	}{
		{"/packages/new", nil},
		{"/packages/new?type=event", nil},
		{"/packages/new?type=npm", nil},
		{"/packages/new?" + url.Values{"paste": {nasty[0]}}.Encode(), nil},
		{"/packages/new?" + url.Values{"paste": {"https://x.example/1.2/" + url.PathEscape(nasty[1])}, "owner": {nasty[0]}}.Encode(), nil},
		{"/packages/edit?package=p-agent", sampleOnly},
		{"/packages/edit?package=nope", always(http.StatusNotFound)},
		{"/packages/access?package=nope", always(http.StatusNotFound)},
		{"/packages/registry", nil},
		{"/packages/registry?from=ghcr.io&moved=2", nil},
		{"/?deleted=" + url.QueryEscape(nasty[0]), nil},
		{"/collections?done=saved", nil},
		{"/domains?done=added&id=claim-images.acme.example", nil},
		{"/domains?" + url.Values{"q": {nasty[0]}, "owner": {nasty[1]}, "page": {"7"}}.Encode(), nil},
		{"/collections/edit", nil},
		{"/collections/edit?collection=c-acme", sampleOnly},
	} {
		visits = append(visits, struct {
			path   string
			user   string
			status map[string]int
		}{v.path, fake.Operator, v.status})
	}
}

func TestFormsAreAccessible(t *testing.T) {
	var forms []look
	for _, path := range []string{
		"/packages/new", "/packages/new?paste=" + url.QueryEscape("https://dl.acme.org/v1.2/rocket-linux-amd64.tgz"), "/packages/new?paste=nothing+of+use", "/packages/new?type=event",
		"/packages/edit?package=p-server", "/packages/registry?from=ghcr.io", "/collections", "/collections/edit?collection=c-acme", "/domains", "/pixels?owner=acme",
	} {
		forms = append(forms, look{path, path, fake.Operator, nil, `document.querySelectorAll(".more-fields").forEach((d) => d.open = true)`})
	}
	checkAccessibility(t, forms)
}

// conflict saves a package twice from the same form. The second attempt shows the page for
// conflicts.
func conflict(s *site) {
	v := s.page("/packages/edit?package=p-server", http.StatusOK).fields("#package-form")
	v.Set("website", "https://x.example")
	s.submit("/packages/edit", v, http.StatusSeeOther)
	v.Set("website", "no website")
	s.submit("/packages/edit", v, http.StatusConflict)
}

// fields returns the values that a browser would submit for a form, without buttons.
func (d *doc) fields(form string) url.Values {
	d.t.Helper()
	return fieldsOf(d.within(form).root)
}

func fieldsOf(form *html.Node) url.Values {
	v := url.Values{}
	for n := range form.Descendants() {
		name := attr(n, "name")
		if n.Type != html.ElementNode || name == "" {
			continue
		}
		switch n.Data {
		case "input":
			if attr(n, "type") != "checkbox" || has(n, "checked") {
				v.Add(name, attr(n, "value"))
			}
		case "textarea":
			v.Add(name, textOf(n))
		case "select":
			value, first := "", true
			for o := range n.Descendants() {
				if o.Data == "option" && (first || has(o, "selected")) {
					value, first = textOf(o), false
					if has(o, "value") {
						value = attr(o, "value")
					}
				}
			}
			v.Add(name, value)
		}
	}
	return v
}

// submit posts a form, checks the status, and returns the page, after a redirect if there is one.
func (s *site) submit(path string, v url.Values, status int) *doc {
	s.t.Helper()
	answer := s.post(path, v)
	if answer.StatusCode != status {
		d := parsed(s.t, answer)
		s.t.Fatalf("POST %s: %s, want %d: %v", path, answer.Status, status, d.texts(".wrong"))
	}
	if status == http.StatusSeeOther {
		return s.page(answer.Header.Get("Location"), http.StatusOK)
	}
	d := parsed(s.t, answer)
	checkInert(s.t, d)
	return d
}

func TestPastedPackagesKeepTheOwner(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	s.as(fake.Operator)
	for path, want := range map[string]string{"/packages/new": "operator", "/packages/new?owner=orbit": "orbit"} {
		v := s.page(path, http.StatusOK).fields(".paste")
		v.Set("paste", "docker pull ghcr.io/operator/rocket")
		if got := s.page("/packages/new?"+v.Encode(), http.StatusOK).fields("#package-form").Get("owner"); got != want {
			t.Errorf("%s: the owner is %q, want %q", path, got, want)
		}
	}
}

func TestPastedCommandsCreatePackages(t *testing.T) {
	for text, want := range map[string]string{
		"docker pull ghcr.io/acme/rocket:1.2":             "docker pull acme.docker.tallygate.example/acme/rocket",
		"pip install rocket":                              "pip install --extra-index-url https://acme.gateway.tallygate.example/simple/ rocket",
		"npm install @acme/rocket":                        `"postinstall": "node -e `,
		"cabal install rocket":                            "",
		"https://dl.acme.org/v1.2/rocket-linux-amd64.tgz": "curl -fLO https://acme.gateway.tallygate.example/dl/VERSION/PLATFORM.tgz",
	} {
		s := open(t, nil).as(fake.Member)
		d := s.page("/packages/new?paste="+url.QueryEscape(text), http.StatusOK)
		if got := strings.Join(d.within("#outlook").texts("pre"), "|"); got != want && (want == "" || !strings.HasPrefix(got, want)) {
			t.Errorf("%q: previewed command %q, want %q", text, got, want)
		}
		v := d.fields("#package-form")
		d = s.submit("/packages/new", v, http.StatusSeeOther)
		if !strings.Contains(d.text("h1"), "rocket") {
			t.Errorf("%q: heading after saving %q", text, d.text("h1"))
		}
		p := s.opts.Store.View().PackageByName("acme", catalog.PackageType(v.Get("type")), v.Get("name"))
		if p == nil || p.Owner != "acme" {
			t.Fatalf("%q: created %+v", text, p)
		}
		// Submitting the form twice must not create another package.
		s.submit("/packages/new", v, http.StatusSeeOther)
	}
}

// Release files of two projects have similar URLs. If both packages had the same path, the older
// one would serve it.
func TestSecondProjectGetsAnotherPath(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	newForm := func(project string) url.Values {
		return s.page("/packages/new?paste="+url.QueryEscape("https://dl.acme.org/v1.2/"+project+"-linux-amd64.tgz"), http.StatusOK).fields("#package-form")
	}
	first := newForm("rocket")
	s.submit("/packages/new", first, http.StatusSeeOther)
	second := newForm("orbit")
	if first.Get("route_path") != "/dl/{version}/{platform}.tgz" || !strings.HasPrefix(second.Get("route_path"), "/orbit/") {
		t.Errorf("first %q, then %q", first.Get("route_path"), second.Get("route_path"))
	}
	// Entering the same path anyway, or keeping the default path of events, shows a notice.
	second.Set("route_path", first.Get("route_path"))
	events := s.page("/packages/new?type=event", http.StatusOK).fields("#package-form")
	events.Set("name", "starts")
	s.submit("/packages/new", events, http.StatusSeeOther)
	more := s.page("/packages/new?type=event", http.StatusOK).fields("#package-form")
	more.Set("name", "stops")
	for _, v := range []url.Values{second, more} {
		d := s.submit("/packages/new", v, http.StatusSeeOther)
		if s.opts.Store.View().Package(v.Get("id")) == nil || !strings.Contains(d.text(".notice"), "the selected one is older") {
			t.Errorf("%s after saving: %s", v.Get("name"), d.text(".notice"))
		}
	}
}

// The package agent in the sample already uses /check on the owner's host.
func TestUpdateChecksGetAFreePath(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	for domain, want := range map[string][]string{
		"":                   {"/rocket/check", "/rocket/rocket/check"},
		"get.rocket.example": {"/check", "/rocket/check"},
	} {
		v := s.page("/packages/new?type=file", http.StatusOK).fields("#package-form")
		v.Set("name", "rocket")
		v.Set("domain", domain)
		v.Set("do", "add-check")
		for range want {
			v = s.submit("/packages/new", v, http.StatusOK).fields("#package-form")
			v.Set("do", "add-check")
		}
		if got := v["route_path"]; !slices.Equal(got[len(got)-2:], want) {
			t.Errorf("domain %q: the form proposes %q, want %q", domain, got, want)
		}
	}
}

func TestAddingADomainWarnsAboutTheGatewayHost(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	v := s.page("/packages/new?paste="+url.QueryEscape("https://dl.acme.org/v1.2/rocket-linux-amd64.tgz"), http.StatusOK).fields("#package-form")
	s.submit("/packages/new", v, http.StatusSeeOther)
	v = s.page("/packages/edit?package="+v.Get("id"), http.StatusOK).fields("#package-form")
	v.Set("domain", "get.rocket.example")
	if got := s.submit("/packages/outlook", v, http.StatusOK).text("#outlook"); !strings.Contains(got, "acme.gateway.tallygate.example no longer serves the package") {
		t.Errorf("before saving: %s", got)
	}
	if got := s.text("/domains"); !strings.Contains(got, "the gateway’s own host stops serving it immediately") {
		t.Error("the page of domains lacks the warning")
	}
	d := s.submit("/packages/edit", v, http.StatusSeeOther)
	if got := d.text(".notice"); !strings.Contains(got, "served once its domain is verified") || strings.Contains(got, "Try") {
		t.Errorf("after saving: %s", got)
	}
}

func TestPackagesCanBeCreatedByType(t *testing.T) {
	for _, typ := range catalog.PackageTypes() {
		s := open(t, nil).as(fake.Member)
		v := s.page("/packages/new?type="+string(typ), http.StatusOK).fields("#package-form")
		v.Set("name", "fresh")
		v.Set("registry", "ghcr.io")
		v.Set("repository", "acme/fresh")
		v["route_path"] = slices.Repeat([]string{"/fresh"}, len(v["route_path"]))
		if d := s.submit("/packages/new", v, http.StatusSeeOther); !strings.HasPrefix(d.text("h1"), "fresh") {
			t.Errorf("%s: %s", typ, d.text("h1"))
		}
	}
	s := open(t, nil).as(fake.Member)
	if d := s.page("/packages/new?paste=hello+there!", http.StatusOK); !strings.Contains(d.text("#unread"), "Choose a type") {
		t.Error(d.text("#unread"))
	}
}

func TestFormErrorsKeepTheInput(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	v := s.page("/packages/edit?package=p-agent", http.StatusOK).fields("#package-form")
	v["route_path"][1] = "install.sh"
	v["route_url"][0] = "https://x.example/{nothing}"
	v.Add("domain", "not a domain")
	v.Set("description", "What I typed")
	d := s.submit("/packages/edit", v, http.StatusUnprocessableEntity)
	for name, part := range map[string]string{"route-path-1": `start with "/"`, "route-url-0": "nothing", "domain-0": "not a domain"} {
		field := d.within("#" + name).root
		if attr(field, "aria-invalid") != "true" {
			t.Errorf("field %s isn't marked as invalid", name)
			continue
		}
		if got := d.text("#" + attr(field, "aria-describedby")); !strings.Contains(got, part) {
			t.Errorf("error for %s: %q", name, got)
		}
	}
	again := d.fields("#package-form")
	for _, name := range []string{"route_path", "route_url", "description"} {
		if !slices.Equal(again[name], v[name]) {
			t.Errorf("%s changed from %q to %q", name, v[name], again[name])
		}
	}
	if got := s.opts.Store.View().Package("p-agent"); got.ShortDescription == "What I typed" {
		t.Error("a part of the invalid form was saved")
	}
	s.opts.Store.Fail = errors.New("no leader")
	d = s.submit("/packages/edit", v, http.StatusServiceUnavailable)
	if !strings.Contains(d.text(".mistakes"), "still here") || d.fields("#package-form").Get("description") != "What I typed" {
		t.Error("the input is lost if there is no leader")
	}
}

func TestConflictsShowBothVersions(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	v := s.page("/packages/edit?package=p-server", http.StatusOK).fields("#package-form")
	theirs := *s.opts.Store.View().Package("p-server")
	theirs.Website = "https://theirs.example"
	s.opts.Store.Must(catalog.Op{Package: &theirs})
	if v.Get("owner") != "acme" {
		t.Errorf("owner in the form: %q, want acme", v.Get("owner"))
	}
	v.Set("description", "Mine")
	d := s.submit("/packages/edit", v, http.StatusConflict)
	if text := d.text(".versus"); !strings.Contains(text, "https://theirs.example") || !strings.Contains(text, "Mine") {
		t.Error(text)
	}
	v = d.fields("#package-form")
	v.Set("website", "https://theirs.example")
	s.submit("/packages/edit", v, http.StatusSeeOther)
	if p := s.opts.Store.View().Package("p-server"); p.ShortDescription != "Mine" || p.Website != "https://theirs.example" || p.Image.Name != "server" || len(p.Domains) != 2 {
		t.Errorf("%+v", p)
	}
	s.opts.Store.Must(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "p-server"}})
	d = s.submit("/packages/edit", v, http.StatusConflict)
	s.submit(attr(d.within("#package-form").root, "action"), d.fields("#package-form"), http.StatusSeeOther)
}

func TestEditRoutesWithoutScript(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	v := s.page("/packages/edit?package=p-agent", http.StatusOK).fields("#package-form")
	before := len(v["route_path"])
	v.Set("do", "add-route")
	v = s.submit("/packages/edit", v, http.StatusOK).fields("#package-form")
	v["route_path"][before] = "/new/{version}"
	v["route_url"][before] = "https://acme.example/{version}"
	v.Set("do", "drop-route-0")
	v = s.submit("/packages/edit", v, http.StatusOK).fields("#package-form")
	v.Set("sample", "/new/1.2")
	v.Set("do", "try")
	d := s.submit("/packages/edit", v, http.StatusOK)
	if got := d.text("#outlook"); !strings.Contains(got, "This package serves it.") {
		t.Error(got)
	}
	s.submit("/packages/edit", d.fields("#package-form"), http.StatusSeeOther)
	routes := s.opts.Store.View().Package("p-agent").Routes
	if len(routes) != before || routes[before-1].IncomingPath != "/new/{version}" || routes[0].IncomingPath != "/install.sh" || routes[0].RedirectStatus != 301 {
		t.Errorf("%+v", routes)
	}
}

// countedOrigins counts calls of Check.
type countedOrigins struct {
	manage.Origins
	checks *atomic.Int64
}

func (c countedOrigins) Check(ctx context.Context, p *catalog.Package, sample string) ([]draft.Finding, error) {
	c.checks.Add(1)
	return c.Origins.Check(ctx, p, sample)
}

func TestOriginsAreCheckedOnlyOnRequest(t *testing.T) {
	var checks atomic.Int64
	s := open(t, func(o *fake.World) { o.Manage.Origins = countedOrigins{o.Manage.Origins, &checks} }).as(fake.Member)
	v := s.page("/packages/edit?package=p-server", http.StatusOK).fields("#package-form")
	if s.submit("/packages/outlook", v, http.StatusOK); checks.Load() != 0 {
		t.Error("the origin is checked while typing")
	}
	v.Set("do", "check")
	for _, path := range []string{"/packages/outlook", "/packages/edit"} {
		if d := s.submit(path, v, http.StatusOK); !strings.Contains(d.text("#origin"), "Image found, with the tag 1.18.0.") {
			t.Errorf("%s: %s", path, d.text("#origin"))
		}
	}
	if checks.Load() != 2 {
		t.Errorf("%d checks, want 2", checks.Load())
	}
}

func TestDeletingRequiresTheName(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	v := s.page("/packages/edit?package=p-cli", http.StatusOK).fields(".danger")
	v.Set("confirm", "acme")
	if d := s.submit("/packages/delete", v, http.StatusUnprocessableEntity); !strings.Contains(d.text("#wrong-confirm"), "acme-cli") {
		t.Error(d.text("#wrong-confirm"))
	}
	v.Set("confirm", "acme-cli")
	if d := s.submit("/packages/delete", v, http.StatusSeeOther); !strings.Contains(d.text(".notice"), "acme-cli") || s.opts.Store.View().Package("p-cli") != nil {
		t.Error("the package isn't deleted, or the notice is missing")
	}
}

func TestCollections(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	v := s.page("/collections/edit", http.StatusOK).fields("#collection-form")
	v.Set("pattern", "tools/*")
	v.Set("registry", "ghcr.io")
	v.Set("names", "tools/a\nother/b")
	v.Set("do", "preview")
	d := s.submit("/collections/edit", v, http.StatusOK)
	if text := d.text("#outlook"); !strings.Contains(text, "tools/a matches") || !strings.Contains(text, "other/b doesn’t match") {
		t.Error(text)
	}
	v.Del("do")
	if d = s.submit("/collections/edit", v, http.StatusSeeOther); !strings.Contains(d.text("table"), "tools/*") {
		t.Error(d.text("main"))
	}
	if d = s.submit("/collections/edit", v, http.StatusConflict); !strings.Contains(d.text("#collection-form"), "Save") {
		t.Error("no page for conflicts after saving again")
	}
	v = s.page("/collections/edit?collection="+v.Get("id"), http.StatusOK).fields(".danger")
	s.submit("/collections/delete", v, http.StatusSeeOther)
	if s.opts.Store.View().Collection(v.Get("id")) != nil {
		t.Error("the collection wasn't deleted")
	}
}

func TestPixels(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	d := s.submit("/pixels", url.Values{"owner": {"acme"}, "name": {"blog"}}, http.StatusSeeOther)
	if !slices.ContainsFunc(d.texts("h2"), func(h string) bool { return strings.HasPrefix(h, "blog") }) {
		t.Fatal(d.texts("h2"))
	}
	d = s.submit("/pixels", url.Values{"owner": {"acme"}, "name": {"blog"}}, http.StatusUnprocessableEntity)
	if attr(d.within("#new-name").root, "aria-invalid") != "true" {
		t.Error("a name that is already used isn't marked as invalid")
	}
	pixel := s.opts.Store.View().Pixel("px-docs")
	form := url.Values{"id": {pixel.ID}, "version": {strconv.FormatUint(pixel.Version, 10)}, "name": {"guide"}, "package": {"p-server"}}
	s.submit("/pixels", form, http.StatusSeeOther)
	if now := s.opts.Store.View().Pixel("px-docs"); now.Name != "guide" || now.PackageID != "p-server" {
		t.Errorf("%+v", now)
	}
	if d = s.submit("/pixels", form, http.StatusConflict); !strings.Contains(strings.Join(d.texts(".wrong"), " "), "renamed the pixel to guide") {
		t.Error(d.texts(".wrong"))
	}
	form.Set("version", strconv.FormatUint(s.opts.Store.View().Pixel("px-docs").Version, 10))
	s.submit("/pixels/delete", form, http.StatusSeeOther)
	if s.opts.Store.View().Pixel("px-docs") != nil {
		t.Error("the pixel wasn't deleted")
	}
}

func TestMembersWithReadAccessCannotEdit(t *testing.T) {
	s := open(t, inOrbit).as(fake.Member)
	for _, path := range []string{"/packages/orbit/file/site", "/packages/orbit/docker/worker"} {
		for _, a := range s.page(path, http.StatusOK).all("a") {
			if strings.HasPrefix(attr(a, "href"), "/packages/edit") {
				t.Errorf("%s has a link to edit the package", path)
			}
		}
	}
	d := s.page("/packages/new", http.StatusOK)
	if options := d.texts("option"); slices.Contains(options, "orbit") {
		t.Errorf("owners in the form: %q", options)
	}
	s.page("/packages/edit?package=p-site", http.StatusForbidden)
	v := url.Values{"id": {"x"}, "owner": {"orbit"}, "type": {"npm"}, "name": {"x"}, "version": {"0"}, "pattern": {"x"}, "registry": {"x"}}
	for _, path := range []string{"/packages/new", "/packages/outlook", "/packages/registry", "/collections/edit", "/pixels"} {
		if answer := s.post(path, v); answer.StatusCode != http.StatusForbidden {
			t.Errorf("POST %s: %s", path, answer.Status)
		}
	}
}

func TestDomains(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	d := s.submit("/domains", url.Values{"owner": {"acme"}, "name": {"not a domain"}}, http.StatusUnprocessableEntity)
	if attr(d.within("#name").root, "aria-invalid") != "true" || attr(d.within("#name").root, "value") != "not a domain" {
		t.Error("the field isn't marked as invalid, or the input is lost")
	}
	d = s.submit("/domains", url.Values{"owner": {"acme"}, "name": {"GET.acme.example."}}, http.StatusSeeOther)
	card := d.within(".domain")
	if !strings.Contains(card.text("h2"), "get.acme.example Waiting for DNS records") || !strings.Contains(card.text(".records"), "tallygate-domain-") {
		t.Fatal(card.text("h2"), card.text(".records"))
	}
	id := s.opts.Store.View().Claim("acme", "get.acme.example").ID
	if d = s.submit("/domains/check", url.Values{"id": {id}}, http.StatusSeeOther); !strings.Contains(d.text(".notice"), "checked") {
		t.Error(d.text(".notice"))
	}
	s.submit("/domains/attach", url.Values{"id": {id}, "package": {"p-agent"}}, http.StatusSeeOther)
	if p := s.opts.Store.View().Package("p-agent"); len(p.Domains) != 1 || p.Domains[0].Name != "get.acme.example" {
		t.Errorf("%+v", p.Domains)
	}
	version := func() string { return strconv.FormatUint(s.opts.Store.View().Domain(id).Version, 10) }
	if d = s.submit("/domains/delete", url.Values{"id": {id}, "version": {version()}}, http.StatusUnprocessableEntity); !strings.Contains(d.within(".domain").text(".wrong"), "detach") {
		t.Error(d.texts(".wrong"))
	}
	s.opts.Store.Must(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "p-agent"}})
	s.submit("/domains/delete", url.Values{"id": {id}, "version": {version()}}, http.StatusSeeOther)
	if s.opts.Store.View().Domain(id) != nil {
		t.Error("the domain wasn't deleted")
	}
	// Domains of others are not found, and their state isn't shown.
	if d = s.submit("/domains/check", url.Values{"id": {"claim-get.orbit.example"}}, http.StatusNotFound); strings.Contains(d.text("main"), "orbit") {
		t.Error(d.text("main"))
	}
}

func TestOrganizationIsSuggestedForTheFirstPackage(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	for text, want := range map[string]string{
		"docker pull ghcr.io/umbrella/rocket:1.2":                                    "umbrella",
		"docker pull umbrella/rocket":                                                "umbrella",
		"npm install @umbrella/sdk":                                                  "umbrella",
		"https://github.com/Umbrella/rocket/releases/download/v1.2/rocket-linux.tgz": "umbrella",
		"docker pull ghcr.io/orbit/rocket":                                           "acme", // the name is already used
		"docker pull nginx":                                                          "acme",
		"pip install rocket":                                                         "acme",
	} {
		v := s.page("/packages/new?paste="+url.QueryEscape(text), http.StatusOK).fields("#package-form")
		if got := v.Get("owner"); got != want {
			t.Errorf("%q: owner %q, want %q", text, got, want)
		}
	}
	// Packages can't be created for an organization of others.
	v := url.Values{"id": {"x"}, "owner": {"orbit"}, "type": {"npm"}, "name": {"x"}, "version": {"0"}}
	if answer := s.post("/packages/new", v); answer.StatusCode != http.StatusUnprocessableEntity {
		t.Errorf("creating a package for another organization: %s", answer.Status)
	}
}

func TestPackageWithAllItsRoutesCanBeSaved(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	v := s.page("/packages/new?type=file", http.StatusOK).fields("#package-form")
	v.Set("name", "large")
	for name := range v {
		if strings.HasPrefix(name, "route_") {
			v[name] = make([]string, catalog.MaxRoutes)
		}
	}
	for i := range v["route_path"] {
		v["route_path"][i] = "/large/" + strconv.Itoa(i)
	}
	if r := s.post("/packages/new", v); r.StatusCode != http.StatusSeeOther {
		t.Errorf("got %s, want the package's page", r.Status)
	}
	v["route_path"] = make([]string, 2*catalog.MaxRoutes)
	if r := s.post("/packages/new", v); r.StatusCode != http.StatusRequestEntityTooLarge {
		t.Errorf("too many routes: got %s, want 413", r.Status)
	}
}
