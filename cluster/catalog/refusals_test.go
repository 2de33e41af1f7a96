package catalog

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// withSamples returns a store with the objects that the tables below refer to.
func withSamples(t *testing.T) *Store {
	s := NewStore()
	mustApply(t, s, org("acme"), org("other"), user("robot"),
		claim("acme", "get.acme.dev", Asserted), claim("acme", "two.acme.dev", Pending), claim("other", "other.dev", Verified),
		put(image("acme", "acme/app")), put(image("acme", "acme/lib", "get.acme.dev")),
		put(&Package{ID: "python", Owner: "acme", Name: "skates", Type: Python, Index: &PythonProject{Project: "skates", RepositoryURL: "https://pypi.org/simple/"}}),
		Op{Pixel: &Pixel{ID: "pixel", Owner: "acme", Name: "docs"}},
		Op{Collection: &Collection{ID: "collection", Owner: "acme", Pattern: "acme/*", Registry: "ghcr.io"}},
		Op{Membership: &Membership{ID: "robot", OrganizationID: "org-acme", UserID: "user-robot", Role: RoleAdmin}},
		Op{Token: &Token{ID: "token", UserID: "user-robot", Name: "t", Hash: strings.Repeat("a", 64)}},
	)
	return s
}

// refusalCase is an operation with one mistake, and the expected error.
type refusalCase struct {
	name  string
	op    Op
	code  Code
	field string
}

func checkRefusals(t *testing.T, actor Actor, table []refusalCase) {
	t.Helper()
	checkCases(t, withSamples(t), actor, table)
}

// accepted is the code of a case without a mistake.
const accepted Code = ""

// checkCases applies each case to its own copy of a store.
func checkCases(t *testing.T, s *Store, actor Actor, table []refusalCase) {
	t.Helper()
	for _, tc := range table {
		cmd := command("x", tc.op)
		cmd.Actor = actor
		r, _ := StoreAt(s.View()).Apply(cmd)
		if tc.code == accepted {
			assert.Empty(t, r.Errors, "%s: want it accepted", tc.name)
			continue
		}

		if assert.Equal(t, []Code{tc.code}, codes(r.Errors), "%s: codes of the errors\n%s", tc.name, describe(r.Errors)) {
			assert.Equal(t, tc.field, r.Errors[0].Field, "%s: field of the error %q", tc.name, r.Errors[0])
		}
	}
}

func describe(errs []*Error) string {
	var lines []string
	for _, e := range errs {
		lines = append(lines, fmt.Sprintf("%s in %q: %s", e.Code, e.Field, e))
	}
	return strings.Join(lines, "\n")
}

// putWith returns an operation that puts a package after changing it.
func putWith(p *Package, change func(*Package)) Op { change(p); return put(p) }

func TestMistakesInOwners(t *testing.T) {
	o := func(change func(*Organization)) Op {
		op := org("new")
		change(op.Organization)
		return op
	}
	checkRefusals(t, operator(), []refusalCase{
		{"no ID", o(func(o *Organization) { o.ID = "" }), CodeFieldIsEmpty, "id"},
		{"an ID that is too long", o(func(o *Organization) { o.ID = strings.Repeat("x", 256) }), CodeFieldTooLong, "id"},
		{"an ID with a zero byte", o(func(o *Organization) { o.ID = "a\x00b" }), CodeTextInvalid, "id"},
		{"no name", o(func(o *Organization) { o.Name = "" }), CodeInvalidOrganizationName, "name"},
		{"a name in capitals", o(func(o *Organization) { o.Name = "Acme" }), CodeInvalidOrganizationName, "name"},
		{"a name with a dot", o(func(o *Organization) { o.Name = "a.b" }), CodeInvalidOrganizationName, "name"},
		{"a name that ends in a hyphen", o(func(o *Organization) { o.Name = "a-" }), CodeInvalidOrganizationName, "name"},
		{"a name too long for a label", o(func(o *Organization) { o.Name = strings.Repeat("a", 64) }), CodeInvalidOrganizationName, "name"},
		{"another organization's name", o(func(o *Organization) { o.Name = "acme" }), CodeEntityAlreadyExists, "name"},
		{"a user's name", o(func(o *Organization) { o.Name = "robot" }), CodeEntityAlreadyExists, "name"},
		{"a website with another scheme", o(func(o *Organization) { o.Website = "ftp://acme.dev" }), CodeInvalidWebsiteURL, "website"},
		{"a website with a password", o(func(o *Organization) { o.Website = "https://a:b@acme.dev" }), CodeInvalidWebsiteURL, "website"},
		{"a website with a script", o(func(o *Organization) { o.Website = "javascript://acme.dev/%0aalert(1)" }), CodeInvalidWebsiteURL, "website"},
		{"an invalid email address", o(func(o *Organization) { o.BillingEmail = "acme" }), CodeInvalidBillingEmail, "billing_email"},
		{"an email address with a name", o(func(o *Organization) { o.BillingEmail = "A <a@acme.dev>" }), CodeInvalidBillingEmail, "billing_email"},
		{"a description that is too long", o(func(o *Organization) { o.Description = strings.Repeat("x", MaxLongTextBytes+1) }), CodeFieldTooLong, "description"},
		{"an override of an unknown variable", o(func(o *Organization) { o.VariableOverrides = map[string]string{"v": "colour"} }), CodeOverrideInvalid, "variable_overrides.v"},

		{"a user with a space", Op{User: &User{ID: "u", Name: "a b"}}, CodeInvalidUserName, "name"},
		{"another user's name", Op{User: &User{ID: "u", Name: "robot"}}, CodeEntityAlreadyExists, "name"},
		{"an organization's name for a user", Op{User: &User{ID: "u", Name: "acme"}}, CodeEntityAlreadyExists, "name"},
	})
	s := withSamples(t)
	refuse(t, s, []Code{CodeOwnerInUse, CodeOwnerInUse, CodeOwnerInUse, CodeOwnerInUse}, remove(KindOrganization, "org-acme"))
	refuse(t, s, []Code{CodeOwnerInUse}, remove(KindOrganization, "org-other"))
}

func TestSettingsReservedForOperators(t *testing.T) {
	relay := func(pattern, registry string) Op {
		return Op{Collection: &Collection{ID: "c", Owner: "acme", Pattern: pattern, Registry: registry}}
	}
	checkRefusals(t, Actor{Kind: "user", ID: "user-robot"}, []refusalCase{
		{"a user who is an operator", Op{User: &User{ID: "u", Name: "u", Operator: true}}, CodeOperatorOnly, "operator"},
		{"an asserted domain", claim("acme", "new.dev", Asserted), CodeOperatorOnly, "state"},
		{"a verified domain", claim("acme", "two.acme.dev", Verified), CodeOperatorOnly, "state"},
		{"another name for a domain", Op{Domain: &Domain{ID: "domain-acme-two.acme.dev", Owner: "acme", Name: "victim.dev", State: Pending}}, CodeOperatorOnly, "name"},
		{"a chosen validation code", Op{Domain: &Domain{ID: "domain-acme-two.acme.dev", Owner: "acme", Name: "two.acme.dev", State: Pending, Code: "v=spf1 -all"}}, CodeOperatorOnly, "code"},
		{"plain http to a registry", putWith(image("acme", "x"), func(p *Package) { p.Image.PlainHTTP = true }), CodeOperatorOnly, "image.plain_http"},
		{"plain http to an index", put(&Package{
			ID: "p", Owner: "acme", Name: "p", Type: Python,
			Index: &PythonProject{Project: "p", RepositoryURL: "http://pypi.org/simple/", PlainHTTP: true},
		}), CodeOperatorOnly, "index.plain_http"},
		{"every image of a registry", relay("**", "ghcr.io"), CodeOperatorOnly, "pattern"},
		{"every image with two segments", relay("*/*", "ghcr.io"), CodeOperatorOnly, "pattern"},
		{"every image, with a list of letters", relay("{a,b,c}*/**", "ghcr.io"), CodeOperatorOnly, "pattern"},
		{"every image, with several lists of letters", relay("{a,b}{a,b}{a,b}{a,b}*/**", "ghcr.io"), CodeOperatorOnly, "pattern"},
		{"every image, with a list of a name and a letter", relay("{acme, a}*/**", "ghcr.io"), CodeOperatorOnly, "pattern"},
		{"a token server without private pulls", putWith(image("acme", "x"), func(p *Package) { p.Image.TokenHost = "auth.example" }), CodeFieldNotForType, "image.token_host"},
		{"a token server that is a URL", putWith(image("acme", "x"), func(p *Package) {
			p.Image.PrivatePulls = PrivatePulls{AllowPrivatePulls: true, TokenHost: "https://auth.example"}
		}), CodeRegistryInvalidCharacters, "image.token_host"},
		{"plain http for a collection", Op{Collection: &Collection{ID: "c", Owner: "acme", Pattern: "x/*", Registry: "ghcr.io", PlainHTTP: true}}, CodeOperatorOnly, "plain_http"},
	})
	// Others can change an object if they keep what an operator has set.
	s := withSamples(t)
	set := putWith(image("acme", "x"), func(p *Package) { p.Image.PlainHTTP = true })
	mustApply(t, s, set, relay("{a,b}*/**", "ghcr.io"))
	by := func(id string, ops ...Op) Result {
		return applyAs(t, s, Actor{Kind: "user", ID: "user-robot"}, ops...)
	}
	proxied := relay("{a,b}*/**", "ghcr.io")
	proxied.Collection.AlwaysProxy = true
	r := by("by a user", set, proxied, claim("acme", "get.acme.dev", Asserted))
	assert.NoError(t, r.Err())

	r = by("another registry", relay("{a,b}*/**", "quay.io"))
	require.Equal(t, []Code{CodeOperatorOnly}, codes(r.Errors), "all images of another registry: %v", r.Err())
	assert.Contains(t, r.Errors[0].Message, "start the pattern with a name, such as acme/*", "remedy")

	// Patterns that start with a name are allowed.
	for i, pattern := range []string{"acme*/**", "{acme, initech}-*/*", "ab{c, d}*", "{a, b}/**", "acme/*"} {
		op := relay(pattern, "quay.io")
		op.Collection.ID = fmt.Sprint("own-", i)
		op.Collection.Domain = "get.acme.dev"
		assert.NoError(t, by(pattern, op).Err(), "pattern %s", pattern)
	}
}

func TestMistakesInDomains(t *testing.T) {
	named := func(name string) Op { return claim("acme", name, Pending) }
	checkRefusals(t, operator(), []refusalCase{
		{"no name", named(""), CodeDomainIsEmpty, "name"},
		{"capitals", named("Get.dev"), CodeDomainInvalidCharacters, "name"},
		{"a trailing dot", named("get.dev."), CodeDomainInvalidCharacters, "name"},
		{"not in ASCII", named("bücher.example"), CodeDomainInvalidCharacters, "name"},
		{"a port", named("get.dev:8080"), CodeDomainInvalidCharacters, "name"},
		{"a URL", named("https://get.dev"), CodeDomainInvalidCharacters, "name"},
		{"an empty label", named("get..dev"), CodeDomainInvalidCharacters, "name"},
		{"a wildcard", named("*.get.dev"), CodeDomainInvalidCharacters, "name"},
		{"a label of 64", named(strings.Repeat("a", 64) + ".dev"), CodeDomainInvalidCharacters, "name"},
		{"a megabyte", Op{Domain: &Domain{ID: "d", Owner: "acme", Name: strings.Repeat("a.", 1<<19) + "dev", State: Pending}}, CodeDomainInvalidCharacters, "name"},
		{"an unknown state", claim("acme", "new.dev", "fine"), CodeDomainState, "state"},
		{"a domain the owner already has", Op{Domain: &Domain{ID: "d", Owner: "acme", Name: "get.acme.dev", State: Pending}}, CodeDomainInUse, "name"},
		{"a name that another owner serves", claim("acme", "other.dev", Asserted), CodeDomainInUse, "name"},
		{"no owner", claim("unknown", "new.dev", Pending), CodeOwnerNotFound, "owner"},
		{"a domain renamed while in use", Op{Domain: &Domain{ID: "domain-acme-get.acme.dev", Owner: "acme", Name: "new.dev", State: Asserted}}, CodeDomainStillInUse, ""},
	})
}

func TestUnverifiedDomainsAreLimited(t *testing.T) {
	s := withSamples(t)
	user := Actor{Kind: "user", ID: "user-robot"}
	add := func(i int, actor Actor) Result {
		return applyAs(t, s, actor, claim("acme", fmt.Sprintf("d%d.dev", i), Pending))
	}
	refused := -1
	for i := range 2 * MaxUnprovedDomains {
		if r := add(i, user); len(r.Errors) > 0 {
			refused = i
			assertFirstCode(t, CodeTooMany, r.Errors)
			assert.Contains(t, r.Errors[0].Message, "100 unverified domains", "refusal of domain %d", i)
			break
		}
	}
	if refused != 99 { // acme had one before
		t.Fatalf("domain %d was refused first, want 99", refused)
	}
	if r := add(1000, operator()); r.Err() != nil {
		t.Errorf("added by an operator: %v", r.Err())
	}
	mustApply(t, s, claim("acme", "d1.dev", Ready), claim("acme", "d2.dev", Ready), claim("acme", "d3.dev", Ready))
	if r := add(1001, user); r.Err() == nil {
		t.Error("ready domains don't count as unverified")
	}
	mustApply(t, s, claim("acme", "d1.dev", Verified), claim("acme", "d2.dev", Verified), remove(KindDomain, "domain-acme-d3.dev"))
	if r := add(1001, user); r.Err() != nil {
		t.Errorf("below the limit again: %v", r.Err())
	}
}

func TestMistakesInPackages(t *testing.T) {
	p := func(change func(*Package)) Op { return putWith(pkg("acme", "new"), change) }
	checkRefusals(t, operator(), []refusalCase{
		{"no owner", p(func(p *Package) { p.Owner = "unknown" }), CodeOwnerNotFound, "owner"},
		{"no name", p(func(p *Package) { p.Name = "" }), CodePackageNameIsEmpty, "name"},
		{"a name that ends in a space", p(func(p *Package) { p.Name = "a " }), CodeTextInvalid, "name"},
		{"a name too long", p(func(p *Package) { p.Name = strings.Repeat("a", 256) }), CodeFieldTooLong, "name"},
		{"an unknown type", p(func(p *Package) { p.Type = "gem" }), CodeTypeIsInvalid, "type"},
		{"the name of another package", put(&Package{ID: "p", Owner: "acme", Name: "skates", Type: Python, Index: &PythonProject{Project: "x", RepositoryURL: "https://pypi.org/simple/"}}), CodePackageAlreadyExists, "name"},
		{"routes on an image", putWith(image("acme", "x"), func(p *Package) { p.Routes = []Route{{ID: "r", IncomingPath: "/"}} }), CodeNotAFilePackage, "routes"},
		{"an image in a file package", p(func(p *Package) { p.Image = &Image{Registry: "ghcr.io", Repository: "x"} }), CodeFieldNotForType, "image"},
		{"a docker package without an image", p(func(p *Package) { p.Type = Docker }), CodeRegistryIsEmpty, "image"},
		{"a python package without an index", p(func(p *Package) { p.Type = Python }), CodeFieldIsMissing, "index"},
		{"a domain the owner doesn't have", p(func(p *Package) { p.Domains = []PackageDomain{{ID: "d", Name: "unknown.dev"}} }), CodeDomainNotClaimed, "domains[0].name"},
		{"another owner's domain", p(func(p *Package) { p.Domains = []PackageDomain{{ID: "d", Name: "other.dev"}} }), CodePublicDomainInUse, "domains[0].name"},
		{"an empty domain", p(func(p *Package) { p.Domains = []PackageDomain{{ID: "d"}} }), CodePublicDomainIsEmpty, "domains[0].name"},
		{"a domain in capitals", p(func(p *Package) { p.Domains = []PackageDomain{{ID: "d", Name: "GET.acme.dev"}} }), CodePublicDomainInvalidCharacters, "domains[0].name"},
		{"a domain without an id", p(func(p *Package) { p.Domains = []PackageDomain{{Name: "get.acme.dev"}} }), CodeFieldIsEmpty, "domains[0].id"},
		{"a domain twice", p(func(p *Package) {
			p.Domains = []PackageDomain{{ID: "d", Name: "get.acme.dev"}, {ID: "e", Name: "get.acme.dev"}}
		}), CodeDuplicate, "domains[1].name"},
		{"an image that another package serves", put(&Package{
			ID: "p", Owner: "acme", Name: "p", Type: Docker,
			Image: &Image{Name: "acme/app", Registry: "ghcr.io", Repository: "x"},
		}), CodePackageIsConflicting, "image"},
		{"an image that another package serves on a domain", put(&Package{
			ID: "p", Owner: "acme", Name: "p", Type: Docker,
			Domains: []PackageDomain{{ID: "d", Name: "get.acme.dev"}},
			Image:   &Image{Registry: "quay.io", Repository: "acme/lib"},
		}), CodePackageIsConflicting, "image"},
		{"a project that another package serves", put(&Package{
			ID: "p", Owner: "acme", Name: "p", Type: Python,
			Index: &PythonProject{Project: "skates", RepositoryURL: "https://pypi.org/simple/"},
		}), CodePackageIsConflicting, "index.project"},
		{"events on a file package", p(func(p *Package) { p.Events = &EventAccess{} }), CodeFieldNotForType, "events"},
		{"an event token that isn't a hash", p(func(p *Package) {
			p.Type, p.Events = Event, &EventAccess{Restricted: true, TokenHashes: []string{"secret"}}
		}), CodeHashInvalid, "events.token_hashes[0]"},
		{"event tokens of unrestricted events", p(func(p *Package) {
			p.Type, p.Events = Event, &EventAccess{TokenHashes: []string{strings.Repeat("a", 64)}}
		}), CodeFieldNotForType, "events.token_hashes"},
	})
	// The same image can be served on another host and by another owner.
	s := withSamples(t)
	mustApply(t, s,
		put(&Package{
			ID: "p", Owner: "acme", Name: "p", Type: Docker, Domains: []PackageDomain{{ID: "d", Name: "two.acme.dev"}},
			Image: &Image{Registry: "quay.io", Repository: "acme/lib"},
		}),
		put(image("other", "acme/app")))
}

func TestMistakesInRoutes(t *testing.T) {
	r := func(in string, out ...string) Op {
		route := Route{ID: "r", IncomingPath: in}
		if len(out) > 0 {
			route.OutgoingURL = &out[0]
			route.FailoverOrigins = out[1:]
		}
		return putWith(pkg("acme", "new"), func(p *Package) { p.Routes = []Route{route} })
	}
	kind := func(op Op, k RouteKind) Op { op.Package.Routes[0].Kind = k; return op }
	const in, out, failover = "routes[0].incoming_path", "routes[0].outgoing_url", "routes[0].failover_origins"
	checkRefusals(t, operator(), []refusalCase{
		{"no path", r(""), CodeIncomingPathIsEmpty, in},
		{"a path without a slash", r("a"), CodeIncomingPathWithoutSlash, in},
		{"a URL for a path", r("https://acme.dev/a"), CodeIncomingPathNotRelative, in},
		{"a brace that isn't closed", r("/{v"), CodeIncomingPathInvalidTemplate, in},
		{"a brace that isn't opened", r("/v}"), CodeIncomingPathInvalidTemplate, in},
		{"a variable without a name", r("/{}"), CodeIncomingPathInvalidTemplate, in},
		{"a variable with a hyphen", r("/{a-b}"), CodeIncomingPathInvalidTemplate, in},
		{"a reserved operator", r("/{=v}"), CodeIncomingPathInvalidTemplate, in},
		{"a fragment", r("/{#v}"), CodeIncomingPathInvalidTemplate, in},
		{"a literal fragment", r("/a#b"), CodeIncomingPathInvalidTemplate, in},
		{"a prefix", r("/{v:3}"), CodeIncomingPathInvalidTemplate, in},
		{"an explode", r("/{v*}"), CodeIncomingPathInvalidTemplate, in},
		{"a bad percent", r("/100%"), CodeIncomingPathInvalidTemplate, in},
		{"a path too long", r("/" + strings.Repeat("a", MaxURLBytes)), CodeFieldTooLong, in},
		{"too many variables", r("/" + strings.Repeat("{v}/", MaxVariables+1)), CodeIncomingPathInvalidTemplate, in},
		{"an empty URL", r("/", ""), CodeOutgoingURLIsEmpty, out},
		{"a URL without a scheme", r("/", "acme.dev/a"), CodeOutgoingURLNotAbsolute, out},
		{"a URL without a host", r("/", "https:///a"), CodeOutgoingURLNotAbsolute, out},
		{"a URL of a file", r("/", "file:///etc/passwd"), CodeOutgoingURLNotAbsolute, out},
		{"a URL with a password", r("/", "https://me:secret@acme.dev/"), CodeOutgoingURLNotAbsolute, out},
		{"a variable for a scheme", r("/{s}", "{s}://acme.dev/"), CodeOutgoingURLNotAbsolute, out},
		{"a variable in the host", r("/{h}", "https://{h}.acme.dev/"), CodeOutgoingAuthority, out},
		{"a variable for a port", r("/{p}", "https://acme.dev:{p}/"), CodeOutgoingAuthority, out},
		{"a variable right after the host", r("/{p}", "https://acme.dev{p}"), CodeOutgoingAuthority, out},
		{"a reserved variable right after the host", r("/{+p}", "https://acme.dev{+p}"), CodeOutgoingAuthority, out},
		{"a broken template", r("/", "https://acme.dev/{"), CodeOutgoingURLInvalidTemplate, out},
		{"a variable that the path lacks", r("/{v}", "https://acme.dev/{v}/{os}"), CodeIncomingPathMissingVariables, out},
		{"a failover without an origin", putWith(pkg("acme", "new"), func(p *Package) {
			p.Routes = []Route{{ID: "r", IncomingPath: "/", FailoverOrigins: []string{"https://acme.dev/"}}}
		}), CodeOutgoingURLIsEmpty, failover},
		{"a failover with a variable that the path lacks", r("/", "https://acme.dev/", "https://acme.dev/{v}"), CodeIncomingPathMissingVariables, failover + "[0]"},
		{"too many failovers", r("/", slices.Repeat([]string{"https://acme.dev/"}, MaxFailovers+2)...), CodeTooMany, failover},
		{"an unknown kind", kind(r("/"), "glob"), CodeRouteKind, "routes[0].kind"},
		{"an invalid expression", kind(r("("), RegexpRoute), CodeRegexpInvalid, in},
		{"an empty expression", kind(r(""), RegexpRoute), CodeIncomingPathIsEmpty, in},
		{"too many groups", kind(r(strings.Repeat("(?<v>a)", MaxVariables+1)), RegexpRoute), CodeRegexpInvalid, in},
		{"an invalid modifier", r("/{v}", "https://acme.dev/{v:0}"), CodeOutgoingURLInvalidTemplate, out},
		{"a lookahead", kind(r("(?=a)"), RegexpRoute), CodeRegexpInvalid, in},
		{"an expression that compiles to too much", kind(r(`((\pL{30}){30})`), RegexpRoute), CodeRegexpInvalid, in},
		{"an expression too long", kind(r(strings.Repeat("a", MaxRegexpBytes+1)), RegexpRoute), CodeFieldTooLong, in},
		{"a variable that the expression lacks", kind(r("^/(?<v>.*)$", "https://acme.dev/{w}"), RegexpRoute), CodeIncomingPathMissingVariables, out},
		{"a catch-all without a star", kind(r("/a"), CatchAllRoute), CodeCatchAllInvalid, in},
		{"a catch-all with a variable", kind(r("/{a}/*"), CatchAllRoute), CodeCatchAllInvalid, in},
		{"a catch-all to a query", kind(r("/*", "https://acme.dev/?a=*"), CatchAllRoute), CodeCatchAllInvalid, out},
		{"update checks without a version", kind(r("/check"), CheckRoute), CodeFieldIsMissing, "routes[0].latest_version"},
		{"update checks of an event package", putWith(pkg("acme", "new"), func(p *Package) {
			p.Type, p.Routes = Event, []Route{{ID: "r", Kind: CheckRoute, IncomingPath: "/", LatestVersion: "1"}}
		}), CodeRouteKind, "routes[0].kind"},
		{"update checks that count as downloads", putWith(pkg("acme", "new"), func(p *Package) {
			p.Routes = []Route{{ID: "r", Kind: CheckRoute, IncomingPath: "/", LatestVersion: "1", Counts: new(true)}}
		}), CodeFieldNotForType, "routes[0].counts"},
		{"latest as the newest version", putWith(pkg("acme", "new"), func(p *Package) {
			p.Routes = []Route{{ID: "r", Kind: CheckRoute, IncomingPath: "/", LatestVersion: "latest"}}
		}), CodeFieldNotForType, "routes[0].latest_version"},
		{"a newest version for downloads", putWith(pkg("acme", "new"), func(p *Package) { p.Routes = []Route{{ID: "r", IncomingPath: "/", LatestVersion: "1"}} }), CodeFieldNotForType, "routes[0].latest_version"},
		{"a route without an id", putWith(pkg("acme", "new"), func(p *Package) { p.Routes = []Route{{IncomingPath: "/"}} }), CodeFieldIsEmpty, "routes[0].id"},
		{"an id twice", putWith(pkg("acme", "new"), func(p *Package) { p.Routes = []Route{{ID: "r", IncomingPath: "/"}, {ID: "r", IncomingPath: "/a"}} }), CodeDuplicate, "routes[1].id"},
		{"a domain that isn't the package's", putWith(pkg("acme", "new"), func(p *Package) { p.Routes = []Route{{ID: "r", IncomingPath: "/", Domain: "get.acme.dev"}} }), CodeDomainNotAttached, "routes[0].domain"},
		{"a status that isn't a redirect's", putWith(pkg("acme", "new"), func(p *Package) { p.Routes = []Route{{ID: "r", IncomingPath: "/", RedirectStatus: 200}} }), CodeRedirectStatus, "routes[0].redirect_status"},
		{"too many routes", putWith(pkg("acme", "new"), func(p *Package) { p.Routes = make([]Route, MaxRoutes+1) }), CodeTooMany, "routes"},
	})

	s := withSamples(t)
	for i, op := range []Op{
		r("/"), r("/{v}", "HTTPS://acme.dev:8443/{v:3}{?v*}"), r("/{v}", "https://acme.dev{/v}"), r("/{v}", "https://acme.dev{?v}"),
		r("/{v}", "https://[2001:db8::1]:80/{v}"), r("/a b/é+?q={q}", "https://acme.dev"), r("/{a.b}/{%41}", "https://acme.dev/{a.b}{%41}"),
		kind(r("/docs/*", "https://acme.dev/*"), CatchAllRoute), kind(r("/*"), CatchAllRoute), kind(r("/*", "https://acme.dev"), CatchAllRoute),
		kind(r(`^/(?P<a>x)/(?<b>\d{1,20})$`, "https://acme.dev/{a}/{b}"), RegexpRoute),
	} {
		op.Package.ID, op.Package.Name = fmt.Sprint("fine-", i), fmt.Sprint("fine-", i)
		mustApply(t, s, op)
	}
}

func TestErrorNamesMissingVariables(t *testing.T) {
	s := withSamples(t)
	errs := refuse(t, s, []Code{CodeIncomingPathMissingVariables}, putWith(pkg("acme", "rocket"), func(p *Package) {
		p.Routes = []Route{{ID: "a", IncomingPath: "/"}, {ID: "b", IncomingPath: "/{v}", OutgoingURL: new("https://acme.dev/{v}/{os}-{arch}")}}
	}))
	want := `package acme/rocket: routes[1].outgoing_url: uses {os}, {arch}, which is not in the incoming path; add them there`
	if got := errs[0].Error(); got != want {
		t.Errorf("error for variables that the incoming path lacks: got %q, want %q", got, want)
	}
}

func TestMistakesInImages(t *testing.T) {
	named := func(name string) Op {
		return putWith(image("acme", "x"), func(p *Package) { p.Image.Repository = name })
	}
	on := func(registry string) Op {
		return putWith(image("acme", "x"), func(p *Package) { p.Image.Registry = registry })
	}
	const repository, registry = "image.repository", "image.registry"
	checkRefusals(t, operator(), []refusalCase{
		{"no name", named(""), CodeImageNameEmptySegments, repository},
		{"an empty segment", named("a//b"), CodeImageNameEmptySegments, repository},
		{"a slash at the end", named("a/"), CodeImageNameEmptySegments, repository},
		{"capitals", named("Acme/app"), CodeImageNameInvalidCharacters, repository},
		{"a tag", named("acme/app:1"), CodeImageNameInvalidCharacters, repository},
		{"a digest", named("acme/app@sha256:" + strings.Repeat("a", 64)), CodeImageNameInvalidCharacters, repository},
		{"a hyphen at the end", named("acme/app-"), CodeImageNameInvalidCharacters, repository},
		{"256 bytes", named(strings.Repeat("a", 256)), CodeImageNameTooLong, repository},
		{"a public name in capitals", putWith(image("acme", "x"), func(p *Package) { p.Image.Name = "X" }), CodeImageNameInvalidCharacters, "image.name"},
		{"no registry", on(""), CodeRegistryIsEmpty, registry},
		{"a registry with a scheme", on("https://ghcr.io"), CodeRegistryInvalidCharacters, registry},
		{"a registry with a path", on("ghcr.io/v2"), CodeRegistryInvalidCharacters, registry},
		{"a registry with a bad port", on("ghcr.io:0"), CodeRegistryInvalidCharacters, registry},
		{"a name in brackets", on("[ghcr.io]:443"), CodeRegistryInvalidCharacters, registry},
		{"a registry in capitals", on("GHCR.io"), CodeRegistryInvalidCharacters, registry},
		{"a failover that isn't a registry", putWith(image("acme", "x"), func(p *Package) { p.Image.FailoverRegistries = []string{"a b"} }), CodeRegistryInvalidCharacters, "image.failover_registries[0]"},
	})
	s := withSamples(t)
	for i, name := range []string{"a", "a.b/c_d/e__f/g--h", "docker.io/library/x", strings.Repeat("a", 255)} {
		p := image("acme", fmt.Sprint("i", i))
		p.Image.Repository = name
		p.Image.Registry = []string{"docker.io", "localhost:5000", "127.0.0.1:5000", "[::1]:5000"}[i]
		mustApply(t, s, put(p))
	}
}

func TestMistakesInPythonProjects(t *testing.T) {
	p := func(change func(*PythonProject)) Op {
		project := &PythonProject{Project: "rocket", RepositoryURL: "https://pypi.org/simple/"}
		change(project)
		return put(&Package{ID: "p", Owner: "acme", Name: "rocket", Type: Python, Index: project})
	}
	file := func(change func(*PythonFile)) Op {
		f := PythonFile{FileName: "rocket-1.tar.gz", Version: "1", URL: "https://files.dev/x"}
		change(&f)
		return p(func(p *PythonProject) { p.Files = []PythonFile{f} })
	}
	const url = "index.repository_url"
	checkRefusals(t, operator(), []refusalCase{
		{"no project", p(func(p *PythonProject) { p.Project = "" }), CodeInvalidPythonProject, "index.project"},
		{"a project that isn't normalized", p(func(p *PythonProject) { p.Project = "Rocket_Skates" }), CodeInvalidPythonProject, "index.project"},
		{"a project with a slash", p(func(p *PythonProject) { p.Project = "a/b" }), CodeInvalidPythonProject, "index.project"},
		{"a project that ends in a hyphen", p(func(p *PythonProject) { p.Project = "a-" }), CodeInvalidPythonProject, "index.project"},
		{"an index that isn't a URL", p(func(p *PythonProject) { p.RepositoryURL = "pypi.org" }), CodeRepositoryURLInvalid, url},
		{"an index over http", p(func(p *PythonProject) { p.RepositoryURL = "http://pypi.org/simple/" }), CodeRepositoryURLNotHTTPS, url},
		{"an index without its slash", p(func(p *PythonProject) { p.RepositoryURL = "https://pypi.org/simple" }), CodeRepositoryURLNoTrailing, url},
		{"an index with a query", p(func(p *PythonProject) { p.RepositoryURL = "https://pypi.org/?a=/" }), CodeRepositoryURLInvalid, url},
		{"neither index nor files", p(func(p *PythonProject) { p.RepositoryURL = "" }), CodeRepositoryURLInvalid, url},
		{"a failover without its slash", p(func(p *PythonProject) { p.FailoverIndexes = []string{"https://two.dev"} }), CodeRepositoryURLNoTrailing, "index.failover_indexes[0]"},
		{"a file with a path", file(func(f *PythonFile) { f.FileName = "a/b" }), CodeFileNameInvalid, "index.files[0].file_name"},
		{"a file without a version", file(func(f *PythonFile) { f.Version = "" }), CodeFieldIsEmpty, "index.files[0].version"},
		{"a file's URL of another scheme", file(func(f *PythonFile) { f.URL = "ftp://files.dev/x" }), CodeFileURLInvalid, "index.files[0].url"},
		{"an unknown hash", file(func(f *PythonFile) { f.HashType, f.Hash = "crc", "00" }), CodeHashInvalid, "index.files[0].hash_type"},
		{"a short hash", file(func(f *PythonFile) { f.HashType, f.Hash = "sha256", "00" }), CodeHashInvalid, "index.files[0].hash"},
		{"a file's domain", file(func(f *PythonFile) { f.Domain = "get.acme.dev" }), CodeDomainNotAttached, "index.files[0].domain"},
		{"a file twice", p(func(p *PythonProject) {
			f := PythonFile{FileName: "x", Version: "1", URL: "https://files.dev/x"}
			p.Files = []PythonFile{f, f}
		}), CodeDuplicate, "index.files[1].file_name"},
	})
}

func TestMistakesInPixelsCollectionsAndTokens(t *testing.T) {
	pixel := func(change func(*Pixel)) Op {
		p := &Pixel{ID: "p", Owner: "acme", Name: "new"}
		change(p)
		return Op{Pixel: p}
	}
	pattern := func(s string) Op {
		return Op{Collection: &Collection{ID: "c", Owner: "acme", Pattern: s, Registry: "ghcr.io"}}
	}
	token := func(change func(*Token)) Op {
		k := &Token{ID: "t", UserID: "user-robot", Name: "t", Hash: strings.Repeat("b", 64)}
		change(k)
		return Op{Token: k}
	}
	checkRefusals(t, operator(), []refusalCase{
		{"a pixel without a name", pixel(func(p *Pixel) { p.Name = "" }), CodeNameIsEmpty, "name"},
		{"a pixel's name twice", pixel(func(p *Pixel) { p.Name = "docs" }), CodeNameAlreadyExists, "name"},
		{"a pixel of no package", pixel(func(p *Pixel) { p.PackageID = "x" }), CodePackageNotFound, "package_id"},
		{"a pixel of another owner's package", pixel(func(p *Pixel) { p.Owner, p.PackageID = "other", "python" }), CodeInvalidPackageOwner, "package_id"},
		{"a pixel on another owner's domain", pixel(func(p *Pixel) { p.Domains = []string{"other.dev"} }), CodePublicDomainInUse, "domains[0]"},
		{"an empty pattern", pattern(""), CodePatternIsEmpty, "pattern"},
		{"a pattern twice", pattern("acme/*"), CodePatternIsDuplicated, "pattern"},
		{"a pattern in capitals", pattern("Acme/*"), CodePatternInvalidCharacters, "pattern"},
		{"a pattern with an empty segment", pattern("acme//a"), CodePatternIsInvalid, "pattern"},
		{"two stars within a segment", pattern("acme/a**"), CodePatternIsInvalid, "pattern"},
		{"a brace that isn't closed", pattern("acme/{a"), CodePatternIsInvalid, "pattern"},
		{"braces inside braces", pattern("acme/{a,{b}}"), CodePatternIsInvalid, "pattern"},
		{"a star inside braces", pattern("acme/{a*, b}"), CodePatternIsInvalid, "pattern"},
		{"sixteen stars", pattern("acme/" + strings.Repeat("a*", 16)), CodePatternIsInvalid, "pattern"},
		{"an empty alternative", pattern("acme/{a,}"), CodePatternIsInvalid, "pattern"},
		{"a space outside braces", pattern("acme/a b"), CodePatternIsInvalid, "pattern"},
		{"a collection without a registry", Op{Collection: &Collection{ID: "c", Owner: "acme", Pattern: "**"}}, CodeRegistryIsEmpty, "registry"},
		{"a token of an unknown user", token(func(k *Token) { k.UserID = "x" }), CodeUserNotFound, "user_id"},
		{"a token with its secret", token(func(k *Token) { k.Hash = "secret" }), CodeHashInvalid, "hash"},
		{"a hash in capitals", token(func(k *Token) { k.Hash = strings.Repeat("A", 64) }), CodeHashInvalid, "hash"},
		{"a hash twice", token(func(k *Token) { k.Hash = strings.Repeat("a", 64) }), CodeHashInUse, "hash"},
		{"an unknown scope", token(func(k *Token) { k.Scopes = []Scope{"root"} }), CodeScopeInvalid, "scopes[0]"},
		{"a session without an end", Op{Session: &Session{ID: "s", UserID: "user-robot", Hash: strings.Repeat("b", 64)}}, CodeFieldIsEmpty, "expires_at"},
		{"a link that expires in the year 10000", Op{SignInLink: &SignInLink{ID: "s", UserID: "user-robot", Hash: strings.Repeat("b", 64), ExpiresAt: time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)}}, CodeTimeInvalid, "expires_at"},
	})
	s := withSamples(t)
	for i, p := range []string{"**", "acme/{a, b}", "a/{x,y}-*/**", "*"} {
		op := pattern(p)
		op.Collection.ID = fmt.Sprint("fine-", i)
		mustApply(t, s, op)
	}
}

func TestAllMistakesAreReportedTogether(t *testing.T) {
	s := withSamples(t)
	bad := putWith(pkg("acme", ""), func(p *Package) {
		p.Website = "ftp://x"
		p.Domains = []PackageDomain{{ID: "d", Name: "unknown.dev"}}
		p.Routes = []Route{{ID: "r", IncomingPath: "a", OutgoingURL: new("b"), RedirectStatus: 200}}
	})
	errs := refuse(t, s, []Code{
		CodeInvalidOrganizationName,
		CodePackageNameIsEmpty, CodeInvalidWebsiteURL, CodeDomainNotClaimed,
		CodeIncomingPathWithoutSlash, CodeOutgoingURLNotAbsolute, CodeRedirectStatus,
		CodeNotFound,
	}, Op{Organization: &Organization{ID: "o", Name: "A B"}}, bad, remove(KindPixel, "nothing"))
	for i, want := range []int{0, 1, 1, 1, 1, 1, 1, 2} {
		if errs[i].Op != want {
			t.Errorf("error %d has operation %d, want %d", i, errs[i].Op, want)
		}
	}
}

// Replicas could not decode a command with such a text.
func TestInvalidUTF8IsRefusedInAllFields(t *testing.T) {
	paths := stringPaths(everything())
	if len(paths) < 60 {
		t.Fatalf("found only %d texts, want at least 60", len(paths))
	}
	for _, path := range paths {
		ops := everything()
		target := textAt(ops, path)
		target.SetString(target.String() + "\xff")
		r, _ := NewStore().Apply(command("x", ops...))
		if len(r.Errors) == 0 {
			t.Errorf("%v was accepted", path)
		}
		for _, e := range r.Errors {
			if strings.ToValidUTF8(e.Error(), "") != e.Error() {
				t.Errorf("the error message isn't UTF-8: %q", e)
			}
		}
	}
}

// stringPaths returns the path of each string in ops, as field numbers and indexes.
func stringPaths(ops []Op) [][]int {
	var paths [][]int
	var walk func(v reflect.Value, path []int)
	walk = func(v reflect.Value, path []int) {
		switch v.Kind() {
		case reflect.Pointer:
			if !v.IsNil() {
				walk(v.Elem(), path)
			}
		case reflect.Struct:
			if v.Type() == reflect.TypeFor[time.Time]() {
				return
			}
			for i := range v.NumField() {
				walk(v.Field(i), append(slices.Clone(path), i))
			}
		case reflect.Slice:
			for i := range v.Len() {
				walk(v.Index(i), append(slices.Clone(path), i))
			}
		case reflect.String:
			paths = append(paths, path)
		}
	}
	walk(reflect.ValueOf(ops), nil)
	return paths
}

// textAt returns the string at a path from stringPaths.
func textAt(ops []Op, path []int) reflect.Value {
	v := reflect.ValueOf(ops)
	for _, i := range path {
		if v.Kind() == reflect.Pointer {
			v = v.Elem()
		}
		if v.Kind() == reflect.Slice {
			v = v.Index(i)
		} else {
			v = v.Field(i)
		}
	}
	if v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	return v
}

func TestNamesUnderTheBaseDomainAreReserved(t *testing.T) {
	cmd := command("x",
		claim("acme", "gateway.localhost", Pending), claim("acme", "a.gateway.localhost", Pending), claim("acme", "agateway.localhost", Pending),
		put(pkg("acme", "x", "get.acme.dev", "x.gateway.localhost")),
		Op{Pixel: &Pixel{ID: "p", Domains: []string{"static.gateway.localhost"}}},
		Op{Collection: &Collection{ID: "c", Domain: "a.docker.gateway.localhost"}},
		remove(KindDomain, "x"))
	got := CheckReserved(NewStore().View(), cmd, "gateway.localhost")
	want := []Code{CodeDomainIsReserved, CodeDomainIsReserved, CodePublicDomainIsReserved, CodePublicDomainIsReserved, CodePublicDomainIsReserved}
	require.Equal(t, want, codes(got), "codes of the errors\n%s", describe(got))
	assert.Equal(t, "domains[1].name", got[2].Field, "field of the package's error")
	assert.Equal(t, 3, got[2].Op, "operation of the package's error")
}

func TestMistakesBesideExistingObjects(t *testing.T) {
	s := withEveryKind(t)
	v := s.View()
	permission := func(edit func(*Permission)) Op {
		return Op{Permission: edited(v.PermissionOf("package-acme-rocket", "user-robot2"), edit)}
	}
	collection := func(pattern, domain string) Op {
		return Op{Collection: &Collection{ID: "x", Owner: "acme", Pattern: pattern, Domain: domain, Registry: "ghcr.io"}}
	}
	convert := func(userID, name, id string) Op {
		return Op{Convert: &Conversion{UserID: userID, NewName: name, OrganizationID: id, MembershipID: id}}
	}
	hsts := func(seconds int64) Op {
		return Op{Domain: edited(v.Domain("unused"), func(d *Domain) { d.HSTS = seconds })}
	}
	index := func(p PythonProject) Op {
		p.Project = "x"
		return put(&Package{ID: "x", Owner: "acme", Name: "x", Type: Python, Index: &p})
	}
	counts := func(list ...string) Op { return putWith(pkg("acme", "x"), func(p *Package) { p.PublicCounts = list }) }
	routes := func(list ...Route) Op { return putWith(pkg("acme", "x"), func(p *Package) { p.Routes = list }) }
	files := v.Package("package-python").Index.Files
	const rocket = "package-acme-rocket"
	checkCases(t, s, operator(), []refusalCase{
		{"a permission moved to another user", permission(func(p *Permission) { p.UserID = "user-ann" }), CodeOperationInvalid, "user_id"},
		{"a permission moved to another package", permission(func(p *Permission) { p.PackageID = "package-python" }), CodeOperationInvalid, "user_id"},
		{"a second permission", permission(func(p *Permission) { p.ID = "x" }), CodeDuplicate, "user_id"},
		{"a permission for no package", permission(func(p *Permission) { p.ID, p.PackageID = "x", "x" }), CodePackageNotFound, "package_id"},
		{"a permission of no user", permission(func(p *Permission) { p.ID, p.UserID = "x", "x" }), CodeUserNotFound, "user_id"},
		{"an unknown level", permission(func(p *Permission) { p.Level = "king" }), CodeRoleInvalid, "level"},
		{"an invitation to two things", Op{Invitation: edited(v.Invitation("to-acme"), func(i *Invitation) { i.PackageID = rocket })}, CodeOperationInvalid, "package_id"},
		{"an invitation to own a package", Op{Invitation: edited(v.Invitation("to-rocket"), func(i *Invitation) { i.Role = RoleOwner })}, CodeRoleInvalid, "role"},
		{"a filter's name twice", Op{Segment: edited(v.Segment("segment"), func(g *Segment) { g.ID = "x" })}, CodeNameAlreadyExists, "name"},
		{"a filter given away", Op{Segment: edited(v.Segment("segment"), func(g *Segment) { g.Owner = "ann" })}, CodeOperationInvalid, "owner"},
		{"a link to another's filter", Op{Share: &Share{ID: "x", Owner: "acme", SegmentID: "robots", Hash: hashA}}, CodeNotFound, "segment_id"},
		{"a link that leads elsewhere", Op{Share: edited(v.Share("share-package"), func(l *Share) { l.PackageID = "package-python" })}, CodeOperationInvalid, "package_id"},
		{"the same pattern in other words", collection("acme/{b,a,b}", "get.acme.dev"), CodeCollectionConflict, "pattern"},
		{"the same pattern on another host", collection("acme/{a, b}", ""), accepted, ""},
		{"a collection on an unknown domain", collection("x/*", "x.dev"), CodeDomainNotClaimed, "domain"},
		{"fifteen stars", collection("acme/"+strings.Repeat("a*", 15), ""), accepted, ""},
		{"a pixel's domain twice", Op{Pixel: &Pixel{ID: "x", Owner: "acme", Name: "x", Domains: []string{"get.acme.dev", "get.acme.dev"}}}, CodeDuplicate, "domains[1]"},
		{"converting no user", convert("x", "x", "x"), CodeUserNotFound, "user_id"},
		{"converting to an invalid name", convert("user-ann", "A B", "x"), CodeInvalidUserName, "new_name"},
		{"converting over an organization", convert("user-ann", "x", "org-acme"), CodeDuplicate, "organization_id"},
		{"converting over a membership", convert("user-ann", "x", "m-robot"), CodeDuplicate, "organization_id"},
		{"deleting a user with a package", remove(KindUser, "user-robot2"), CodeOwnerInUse, ""},
		{"a check of no domain", Op{DomainCheck: &DomainCheck{ID: "x"}}, CodeNotFound, "id"},
		{"HSTS off", hsts(-1), accepted, ""},
		{"HSTS below off", hsts(-2), CodeTimeInvalid, "hsts"},
		{"HSTS for two years", hsts(2 * 366 * 86400), accepted, ""},
		{"HSTS for longer", hsts(2*366*86400 + 1), CodeTimeInvalid, "hsts"},
		{"an approval for no package", Op{Approve: &Approval{PackageID: "x", Version: "1"}}, CodeNotFound, ""},
		{"undoing no withdrawal", Op{Approve: &Approval{PackageID: rocket, Version: "1"}}, CodeNotFound, "version"},
		{"confirming without a digest", Op{Approve: &Approval{PackageID: rocket, Version: "1", File: "x"}}, CodeHashInvalid, "sha256"},
		{"only files", index(PythonProject{Files: files}), accepted, ""},
		{"only files and a failover", index(PythonProject{Files: files, FailoverIndexes: []string{"https://a.dev/"}}), CodeRepositoryURLInvalid, "index.failover_indexes"},
		{"only files and a mirror", index(PythonProject{Files: files, Mirrors: []Mirror{{For: []string{"CN"}, Origin: "https://a.dev/"}}}), CodeRepositoryURLInvalid, "index.mirrors"},
		{"a mirror over http", index(PythonProject{RepositoryURL: "https://a.dev/", Mirrors: []Mirror{{For: []string{"CN"}, Origin: "http://a.dev/"}}}), CodeRepositoryURLNotHTTPS, "index.mirrors[0].origin"},
		{"an invalid upload time", index(PythonProject{Files: []PythonFile{*edited(&files[0], func(f *PythonFile) { f.UploadTime = "today" })}}), CodeOperationInvalid, "index.files[0].upload_time"},
		{"a count without a service", counts("acme/rocket"), CodeTextInvalid, "public_counts[0]"},
		{"a count twice", counts("npm:a", "npm:a"), CodeDuplicate, "public_counts[1]"},
		{"apt for an image", putWith(image("acme", "x"), func(p *Package) { p.Apt = true }), CodeNotAFilePackage, "apt"},
		{"an index in a file package", putWith(pkg("acme", "x"), func(p *Package) { p.Index = &PythonProject{Project: "x", Files: files} }), CodeFieldNotForType, "index"},
		{"a name that reverses text", put(&Package{ID: "x", Owner: "acme", Name: "a\u202eb", Type: File}), CodeTextInvalid, "name"},
		{"update checks by the files", routes(Route{ID: "c", Kind: CheckRoute, IncomingPath: "/"}, Route{ID: "f", IncomingPath: "/{version}", OutgoingURL: new("https://a.dev/{version}")}), accepted, ""},
		{"update checks with two answers", routes(Route{ID: "c", Kind: CheckRoute, IncomingPath: "/", LatestVersion: "1", OutgoingURL: new("https://a.dev/")}), CodeFieldNotForType, "routes[0].latest_version"},
		{"other redirects", routes(Route{ID: "a", IncomingPath: "/", RedirectStatus: 301}, Route{ID: "b", IncomingPath: "/", RedirectStatus: 302}, Route{ID: "c", IncomingPath: "/", RedirectStatus: 307}), accepted, ""},
	})
}

// The limits are numbers here, because all versions of a format must have the same ones.
func TestLimitsAreExact(t *testing.T) {
	text := func(n int) string { return strings.Repeat("a", n) }
	file := func(edit func(*Package)) Op { return putWith(pkg("acme", "x"), edit) }
	python := func(p PythonProject) Op { return file(func(f *Package) { f.Type, f.Index = Python, &p }) }
	names := func(n int) map[string]string {
		m := map[string]string{}
		for i := range n {
			m[fmt.Sprint("a/", i)] = "page"
		}
		return m
	}
	s := withSamples(t)
	for _, tt := range []struct {
		field string
		limit int
		op    func(n int) Op
	}{
		{"id", 255, func(n int) Op { return file(func(p *Package) { p.ID = text(n) }) }},
		{"name", 255, func(n int) Op { return file(func(p *Package) { p.Name = text(n) }) }},
		{"name", 63, func(n int) Op { return org(text(n)) }},
		{"name", 253, func(n int) Op {
			return Op{Domain: &Domain{ID: "x", Owner: "acme", State: Pending, Name: strings.Repeat("a.", 120) + text(n-240)}}
		}},
		{"short_description", 1024, func(n int) Op { return file(func(p *Package) { p.ShortDescription = text(n) }) }},
		{"long_description", 65536, func(n int) Op { return file(func(p *Package) { p.LongDescription = text(n) }) }},
		{"website", 2048, func(n int) Op { return file(func(p *Package) { p.Website = "a.dev/" + text(n-6) }) }},
		{"sealed", 256 << 10, func(n int) Op { return Op{Secret: &Secret{ID: "x", Name: "x", Sealed: make([]byte, n)}} }},
		{"authorities", 4, func(n int) Op { return Op{Cluster: &Cluster{Authorities: make([][]byte, n)}} }},
		{"scopes", 5, func(n int) Op { return Op{Token: &Token{Scopes: make([]Scope, n)}} }},
		{"factor.recovery", 16, func(n int) Op { return Op{Login: &Login{Factor: &Factor{Recovery: make([]string, n)}}} }},
		{"variable_overrides", 200, func(n int) Op { return Op{Organization: &Organization{VariableOverrides: names(n)}} }},
		{"domains", 100, func(n int) Op { return Op{Pixel: &Pixel{Domains: make([]string, n)}} }},
		{"domains", 100, func(n int) Op { return file(func(p *Package) { p.Domains = make([]PackageDomain, n) }) }},
		{"routes", 2000, func(n int) Op { return file(func(p *Package) { p.Routes = make([]Route, n) }) }},
		{"notes", 500, func(n int) Op { return file(func(p *Package) { p.Notes = make([]Note, n) }) }},
		{"hidden_public_counts", 50, func(n int) Op { return file(func(p *Package) { p.HiddenPublicCounts = make([]string, n) }) }},
		{"advisories", 500, func(n int) Op { return file(func(p *Package) { p.Advisories = make([]Advisory, n) }) }},
		{"installer.files", 50, func(n int) Op { return file(func(p *Package) { p.Installer = &Installer{Files: names(n)} }) }},
		{"events.token_hashes", 1000, func(n int) Op {
			return file(func(p *Package) { p.Events = &EventAccess{Restricted: true, TokenHashes: make([]string, n)} })
		}},
		{"image.failover_registries", 8, func(n int) Op {
			return putWith(image("acme", "x"), func(p *Package) { p.Image.FailoverRegistries = make([]string, n) })
		}},
		{"image.mirrors", 16, func(n int) Op {
			return putWith(image("acme", "x"), func(p *Package) { p.Image.Mirrors = make([]Mirror, n) })
		}},
		{"index.failover_indexes", 8, func(n int) Op {
			return python(PythonProject{RepositoryURL: "https://a.dev/", FailoverIndexes: make([]string, n)})
		}},
		{"index.files", 10_000, func(n int) Op { return python(PythonProject{Files: make([]PythonFile, n)}) }},
		{"withdrawn", 200, func(n int) Op {
			var list []Withdrawal
			for i := range n {
				list = append(list, Withdrawal{Version: fmt.Sprint(i), Reason: "x"})
			}
			return withdrawing(list...)
		}},
	} {
		for _, n := range []int{tt.limit, tt.limit + 1} {
			errs := ValidateOps(s.View(), operator(), testTime, []Op{tt.op(n)})
			refused := slices.ContainsFunc(errs, func(e *Error) bool { return e.Field == tt.field })
			assert.Equal(t, n > tt.limit, refused, "%s of size %d is refused; the limit is %d", tt.field, n, tt.limit)
		}
	}
}

func TestFormsOfHostsAndTemplates(t *testing.T) {
	for host, ok := range map[string]bool{"[::1]": true, "[::1]:5000": true, "a.dev:x": false, "[192.0.2.1]": false, "[fe80::1%eth0]": false, "[::1:5000": false} {
		err := checkHostPort(host)
		assert.Equal(t, ok, err == nil, "the host %s is valid; the error is %v", host, err)
	}
	for literal, ok := range map[string]bool{"%2f%A9": true, "%g0": false, "%0G": false, "%2": false} {
		assert.Equal(t, ok, checkLiteral(literal) == nil, "the literal %s is valid", literal)
		assert.Equal(t, ok, isVariableName("a_"+literal), "the variable name a_%s is valid", literal)
	}
	for modifier, ok := range map[string]bool{":9999": true, ":10000": false, ":": false, ":1x": false, "*1": false} {
		if isModifier(modifier) != ok {
			t.Errorf("%s: want valid=%t", modifier, ok)
		}
	}
	s := withSamples(t)
	for _, source := range []string{":rocket", "npm:", "npm:a b"} {
		refuse(t, s, []Code{CodeTextInvalid}, putWith(pkg("acme", "x"), func(p *Package) { p.PublicCounts = []string{source} }))
	}
}
