package manifest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
)

var now = time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)

// apply imports a manifest into the store, and returns the diff or the problems.
func apply(t *testing.T, store *catalog.Store, manifest string, opts Options) (diff string, problems []string) {
	t.Helper()
	n := store.View().Version() * 1000
	newID := func() string { n++; return fmt.Sprintf("id-%d", n) }
	doc, _ := Parse("gateway.json", []byte(manifest), opts)
	plan, found := doc.Plan(store.View(), document.PlanOptions{NewID: newID, Now: now, Actor: catalog.Actor{Kind: "local"}})
	for _, p := range found {
		problems = append(problems, p.Error())
	}
	if plan == nil {
		return "", problems
	}
	for _, cmd := range plan.Commands(0, newID) {
		if result, _ := store.Apply(cmd); result.Err() != nil {
			t.Fatalf("the catalog refused a planned command: %v", result.Err())
		}
	}
	var b bytes.Buffer
	require.NoError(t, plan.WriteDiff(&b))
	return b.String(), nil
}

// mustImport imports a valid manifest twice. The second import must change nothing.
func mustImport(t *testing.T, manifest string) *catalog.View {
	t.Helper()
	store := catalog.NewStore()
	if _, problems := apply(t, store, manifest, Options{}); len(problems) > 0 {
		t.Fatalf("problems:\n%s", strings.Join(problems, "\n"))
	}
	if diff, _ := apply(t, store, manifest, Options{}); !strings.HasPrefix(diff, "no changes") {
		t.Fatalf("the second import has changes:\n%s", diff)
	}
	return store.View()
}

// allRules has all types of rules with all keys.
const allRules = `{"rules": [
  {"type": "docker-v1", "package-id": "p-docker", "package-name": "skates", "owner": "acme", "domain": "Get.Acme.org",
   "repository-name": "acme/rocket-skates", "registry": "registry.hub.docker.com", "always-proxy": true},
  {"type": "docker-v1", "package-id": "p-docker", "owner": "acme", "domain": "cr.acme.org",
   "repository-name": "acme/rocket-skates", "registry": "registry.hub.docker.com", "always-proxy": true},
  {"type": "docker-v2", "domain": "cr.acme.org", "pattern": "tools/*", "rule-id": "c-1", "registry": "ghcr.io", "owner": "acme", "always-proxy": true},
  {"type": "file-v1", "domain": "dl.acme.org", "incoming-path": "/files/{version}/rocket-{platform}.tgz?build={build}",
   "outgoing-url": "https://origin.example/{version}/{platform}?b={build}", "package-id": "p-file", "owner": "acme"},
  {"type": "file-v1", "domain": "dl.acme.org", "incoming-path": "/seen", "outgoing-url": null, "package-id": "p-file", "owner": "acme"},
  {"type": "file-v1", "domain": "get.acme.org", "incoming-path": "/seen", "outgoing-url": null, "package-id": "p-file", "owner": "acme"},
  {"type": "file-v2", "domain": "dl.acme.org", "incoming-path": "^/r/(?<version>[^/]+)/(?<platform>linux|mac)$",
   "outgoing-url": "https://origin.example/{version}/{platform}", "package-id": "p-regexp", "owner": "acme"},
  {"type": "python-v1", "domain": "py.acme.org", "package-name": "Acme_Rocket", "file-name": "acme_rocket-1.0-py3-none-any.whl",
   "version": "1.0", "backend-url": "https://files.example/acme_rocket-1.0-py3-none-any.whl", "package-id": "p-py", "owner": "acme",
   "hash-value": {"type": "sha256", "hash": "E3B0C44298FC1C149AFBF4C8996FB92427AE41E4649B934CA495991B7852B855"},
   "gpg-sig": false, "requires-python": ">=3.9", "backend-simple-index-url": "https://pypi.org/simple"},
  {"type": "python-v1", "domain": "py.acme.org", "package-name": "acme.rocket", "file-name": "acme_rocket-1.0.tar.gz",
   "version": "1.0", "backend-url": "https://files.example/acme_rocket-1.0.tar.gz", "package-id": "p-py", "owner": "acme"},
  {"type": "catch-all-v1", "domain": "old.acme.org", "package-id": "p-all", "redirect-target-domain": "new.acme.org", "owner": "acme"},
  {"type": "catch-all-v1", "domain": "seen.acme.org", "package-id": "p-seen"},
  {"type": "telemetry-v1", "domain": "t.acme.org", "incoming-path": "/events/{channel}", "package-id": "p-open", "owner": "acme"},
  {"type": "telemetry-v1", "domain": "t.acme.org", "incoming-path": "/closed", "package-id": "p-closed", "access-tokens": [], "owner": "acme"},
  {"type": "telemetry-v1", "domain": "t.acme.org", "incoming-path": "/some", "package-id": "p-some", "access-tokens": ["secret"], "owner": "acme"}
]}`

func TestImportAllTypesOfRules(t *testing.T) {
	v := mustImport(t, allRules)
	var exported bytes.Buffer
	require.NoError(t, document.Export(v, &exported))
	_, got, _ := strings.Cut(exported.String(), "\n\n")
	want, err := os.ReadFile("testdata/all-rules.yaml")
	require.NoError(t, err)
	assert.Equal(t, string(want), got)
}

func TestRuleWithoutTokensKeepsThem(t *testing.T) {
	store := catalog.NewStore()
	for _, step := range []struct {
		tokens       string
		isRestricted bool
	}{{"", false}, {`, "access-tokens": ["a"]`, true}, {"", true}, {`, "access-tokens": null`, false}} {
		_, problems := apply(t, store, `{"rules": [{"type": "telemetry-v1", "domain": "a.example", "incoming-path": "/e", "package-id": "p"`+step.tokens+`}]}`, Options{})
		require.Empty(t, problems, "problems with %q", step.tokens)
		assert.Equal(t, step.isRestricted, store.View().Package("p").Events != nil, "restricted after %q", step.tokens)
	}
}

func TestRulesOfOnePackageStayTogether(t *testing.T) {
	v := mustImport(t, `{"rules": [
		{"type": "file-v1", "domain": "a.example", "incoming-path": "/x", "outgoing-url": "https://o.example/x", "package-id": "p"},
		{"type": "file-v1", "domain": "b.example", "incoming-path": "/x", "outgoing-url": "https://o.example/x", "package-id": "p"},
		{"type": "file-v1", "domain": "b.example", "incoming-path": "/y", "outgoing-url": "https://o.example/y", "package-id": "p"},
		{"type": "catch-all-v1", "domain": "b.example", "package-id": "p"}
	]}`)
	p := v.Package("p")
	assert.Len(t, p.Domains, 2, "domains of the package")
	require.Len(t, p.Routes, 3, "routes of the package")
	assert.Empty(t, p.Routes[0].Domain, "domain of the route /x, which both domains have")
	assert.Equal(t, "b.example", p.Routes[1].Domain, "domain of the route /y")
	assert.Equal(t, "b.example", p.Routes[2].Domain, "domain of the catch-all route")

	assert.Equal(t, DefaultOwner, p.Owner, "owner of the package")
	assert.NotNil(t, v.Organization(DefaultOwner), "organization of the default owner")
}

func TestIncompatibleRulesGetSeparatePackages(t *testing.T) {
	v := mustImport(t, `{"rules": [
		{"type": "docker-v1", "domain": "a.example", "repository-name": "a/one", "registry": "ghcr.io", "package-id": "p"},
		{"type": "docker-v1", "domain": "a.example", "repository-name": "a/two", "registry": "ghcr.io", "package-id": "p"},
		{"type": "file-v1", "domain": "a.example", "incoming-path": "/x", "outgoing-url": null, "package-id": "p"},
		{"type": "telemetry-v1", "domain": "a.example", "incoming-path": "/open", "package-id": "p"},
		{"type": "telemetry-v1", "domain": "a.example", "incoming-path": "/shut", "package-id": "p", "access-tokens": ["a"]}
	]}`)
	for id, name := range map[string]string{
		"p": "a/one", "p:docker": "a/two", "p:file": "a.example/x", "p:event": "a.example/open", "p:event 2": "a.example/shut",
	} {
		k := v.Package(id)
		require.NotNil(t, k, "package %q", id)
		assert.Equal(t, name, k.Name, "name of the package %q", id)
	}
	if k := v.Package("p:event"); k.Events != nil {
		t.Errorf("the unrestricted package has %+v", k.Events)
	}
	if k := v.Package("p:event 2"); !k.Events.Restricted {
		t.Error("the restricted package is not restricted")
	}
}

func TestNamesAreMadeUnique(t *testing.T) {
	v := mustImport(t, `{"rules": [
		{"type": "file-v1", "domain": "a.example", "incoming-path": "/x/{v}", "outgoing-url": null, "package-id": "1"},
		{"type": "file-v1", "domain": "a.example", "incoming-path": "/x/{v}/b", "outgoing-url": null, "package-id": "2"},
		{"type": "file-v2", "domain": "a.example", "incoming-path": "^/(?<v>.*)b$", "outgoing-url": null, "package-id": "3", "package-name": "a.example/x"},
		{"type": "catch-all-v1", "domain": "a.example", "package-id": "4", "package-name": "a.example/x"}
	]}`)
	for id, name := range map[string]string{"1": "a.example/x (1)", "2": "a.example/x (2)", "3": "a.example/x", "4": "a.example/x (4)"} {
		k := v.Package(id)
		require.NotNil(t, k, "package %q", id)
		assert.Equal(t, name, k.Name, "name of the package %q", id)
	}
}

func TestIDsDontDependOnTheOrderOfRules(t *testing.T) {
	rules := []string{
		`{"type": "docker-v1", "domain": "a.example", "repository-name": "a/one", "registry": "ghcr.io", "package-id": "p"}`,
		`{"type": "docker-v1", "domain": "a.example", "repository-name": "a/two", "registry": "ghcr.io", "package-id": "p"}`,
		`{"type": "docker-v2", "domain": "a.example", "pattern": "x/*", "registry": "ghcr.io", "rule-id": "r"}`,
		`{"type": "docker-v2", "domain": "b.example", "pattern": "x/*", "registry": "ghcr.io", "rule-id": "r"}`,
	}
	store := catalog.NewStore()
	apply(t, store, `{"rules": [`+strings.Join(rules, ",")+`]}`, Options{})
	diff, problems := apply(t, store, `{"rules": [`+rules[3]+","+rules[1]+","+rules[2]+","+rules[0]+`]}`, Options{})
	if !strings.HasPrefix(diff, "no changes") {
		t.Errorf("changes\n%s%s", diff, problems)
	}
	// A new name with the same ID renames the package.
	diff, problems = apply(t, store, `{"rules": [{"type": "docker-v1", "domain": "a.example", "repository-name": "a/one", "package-name": "first", "registry": "ghcr.io", "package-id": "p"}, `+rules[1]+`]}`, Options{})
	if k := store.View().Package("p"); k.Name != "first" {
		t.Errorf("got package %+v, want name first\n%s%s", k, diff, problems)
	}
}

func TestMistakesHavePositions(t *testing.T) {
	_, problems := apply(t, catalog.NewStore(), `rules:
- type: docker-v3
- {type: file-v1, domain: a.example, incoming-path: /x/{version}, package-id: p}
- type: file-v1
  domain: a.example
  incoming-path: x
  outgoing-url: https://o.example/{platform}
  package-id: p
- {type: file-v2, domain: a.example, incoming-path: "(", outgoing-url: null, package-id: q}
- type: python-v1
  domain: py.example
  package-name: "-"
  file-name: a.whl
  version: 1
  hash-value: {type: sha256}
- {type: telemetry-v1, domain: a.example, incoming-path: /t, package-id: t, acess-tokens: []}
- just text
- type: docker-v1
  domain: "not a domain"
  repository-name: Acme/X
  registry: ""
  package-id: d
- {type: docker-v2, domain: a.example, pattern: "", registry: ghcr.io, rule-id: r, comment: fine}
- {type: catch-all-v1, domain: c.example, package-id: c, redirect-target-domain: "new.example/{x}", owner: No Body}
`, Options{Owner: "acme"})
	got := strings.Join(problems, "\n")
	want := strings.Join([]string{
		`gateway.json:2:9: rules[0].type: "docker-v3" is not a rule type; did you mean "docker-v1"?`,
		`gateway.json:3:1: this is not YAML: did not find expected ',' or '}'; inside { } or [ ], quote values that contain braces, brackets, commas or colons`,
		`gateway.json:6:18: rules[2].incoming-path: must start with "/"; use /x`,
		`gateway.json:9:53: rules[3].incoming-path: is not an RE2 regular expression: error parsing regexp: missing closing ): ` + "`(`" + ``,
		`gateway.json:10:3: rules[4].package-id: package-id is missing; it is required for a python-v1 rule`,
		`gateway.json:10:3: rules[4].backend-url: backend-url is missing; it is required for a python-v1 rule`,
		`gateway.json:15:15: rules[4].hash-value.hash: hash is missing; set it to the hash in hexadecimal`,
		`gateway.json:16:77: rules[5].acess-tokens: unknown key "acess-tokens"; did you mean "access-tokens"?`,
		`gateway.json:17:3: rules[6]: expected keys and values, found text`,
		`gateway.json:21:13: rules[7].registry: registry is empty; it is required for a docker-v1 rule`,
		`gateway.json:23:49: rules[8].pattern: pattern is empty; it is required for a docker-v2 rule`,
		`gateway.json:24:82: rules[9].redirect-target-domain: must be a URL without variables, query or fragment, such as https://example.com/docs/*`,
		`gateway.json:24:108: rules[9].owner: "No Body" can't be part of a host name; use 1 to 63 letters a-z, digits and hyphens, starting and ending with a letter or digit`,
	}, "\n")
	assert.Equal(t, want, got)
}

func TestInvalidManifests(t *testing.T) {
	for _, c := range []struct{ name, file, want string }{
		{"catalog file", "packages: []\n", `gateway.json: the file has no rules; a manifest must have the key "rules"; apply a catalog file with --format catalog`},
		{"misspelled key", `{"rule": []}`, `gateway.json:1:2: rule: unknown key "rule"; did you mean "rules"?`},
		{"rules that aren't a list", `{"rules": {}}`, `gateway.json:1:11: rules: expected a list of rules`},
		{"broken JSON", `{"rules": [{]}`, `gateway.json:1:13: this is not JSON: invalid character ']'`},
		{"no rules", `{"rules": []}`, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, problems := apply(t, catalog.NewStore(), c.file, Options{})
			got, _, _ := strings.Cut(strings.Join(problems, "\n"), " looking for ") // these words depend on the release of Go
			if got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(allRules))
	f.Add([]byte("rules:\n- {type: catch-all-v1, domain: a.example, package-id: p}\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		doc, problems := Parse("f", data, Options{})
		store := catalog.NewStore()
		n := 0
		newID := func() string { n++; return fmt.Sprintf("id-%d", n) }
		opts := document.PlanOptions{NewID: newID, Now: now, Actor: catalog.Actor{Kind: "local"}}
		plan, more := doc.Plan(store.View(), opts)
		require.GreaterOrEqual(t, len(more), len(problems), "Plan must repeat the problems of Parse: got %v after %v", more, problems)
		if len(more) > 0 {
			require.Nil(t, plan, "plan despite the problems %v", more)
			return
		}
		require.NotNil(t, plan, "plan of a manifest without problems")

		for _, cmd := range plan.Commands(0, newID) {
			if result, _ := store.Apply(cmd); result.Err() != nil {
				t.Fatalf("the catalog refused a planned command: %v", result.Err())
			}
		}
		doc, _ = Parse("f", data, Options{})
		again, more := doc.Plan(store.View(), opts)
		require.Empty(t, more, "problems of the second import")
		require.True(t, again.Empty(), "the second import is empty; changes: %+v", again.Changes)
	})
}

// testdata contains files with all keys of the released versions.
func TestFilesOfReleasedVersionsAreRead(t *testing.T) {
	files, err := filepath.Glob("testdata/*/*")
	require.NoError(t, err)
	require.NotEmpty(t, files, "files in testdata")

	for _, file := range files {
		t.Run(file, func(t *testing.T) {
			data, err := os.ReadFile(file)
			require.NoError(t, err)
			if filepath.Ext(file) == ".json" {
				mustImport(t, string(data))
				return
			}
			_, problems := document.Parse(file, data)
			assert.Empty(t, problems, "problems")
		})
	}
}

func TestRulesOnSeveralDomains(t *testing.T) {
	const python = `{"type": "python-v1", "package-id": "py", "package-name": "a", "file-name": "a-1.tar.gz", "version": "1", "backend-url": "https://o.example/a", `
	const rules = `{"rules": [
		{"type": "docker-v1", "domain": "a.example", "repository-name": "a/a", "registry": "http://r.example/", "package-id": "d", "always-proxy": false},
		{"type": "docker-v1", "domain": "b.example", "repository-name": "a/a", "registry": "https://r.example", "package-id": "d"},
		{"type": "docker-v2", "domain": "a.example", "pattern": "x/*", "registry": "http://r.example", "rule-id": "r"},
		{"type": "catch-all-v1", "domain": "a.example", "package-id": "f", "redirect-target-domain": "http://a.example.org/"},
		{"type": "catch-all-v1", "domain": "a.example", "package-id": "f", "redirect-target-domain": "http://a.example.org/"},
		{"type": "catch-all-v1", "domain": "b.example", "package-id": "f", "redirect-target-domain": "b.example.org"},
		{"type": "telemetry-v1", "domain": "a.example", "incoming-path": "/null", "package-id": "t", "access-tokens": null},
		{"type": "telemetry-v1", "domain": "a.example", "incoming-path": "/a", "package-id": "t", "access-tokens": ["a"]},
		{"type": "telemetry-v1", "domain": "a.example", "incoming-path": "/b", "package-id": "t", "access-tokens": ["b"]},
		` + python + `"domain": "a.example", "backend-simple-index-url": "http://i.example/simple/"},
		` + python + `"domain": "b.example", "backend-simple-index-url": "http://i.example/simple"}]}`
	v := mustImport(t, rules)
	routes, index := v.Package("f").Routes, v.Package("py").Index

	assert.True(t, v.Package("d").Image.PlainHTTP, "the image of an http:// registry uses plain HTTP")
	assert.False(t, v.Package("d:docker").Image.PlainHTTP, "the image of an https:// registry uses plain HTTP")
	assert.True(t, v.Collection("r").PlainHTTP, "the collection uses plain HTTP")
	assert.True(t, index.PlainHTTP, "the package index uses plain HTTP")
	assert.False(t, v.Package("d").Image.AlwaysProxy, "the image is always proxied")

	require.Len(t, routes, 2, "catch-all routes")
	assert.Equal(t, "a.example", routes[0].Domain, "domain of the first catch-all route")
	assert.Equal(t, "http://a.example.org/*", *routes[0].OutgoingURL, "target of the first catch-all route")

	assert.Nil(t, v.Package("t").Events, "event settings of the rule without tokens")
	assert.NotNil(t, v.Package("t:event 2"), "separate package for the rule with other tokens")

	require.Len(t, index.Files, 1, "Python files")
	assert.Empty(t, index.Files[0].Domain, "domain of a Python file that both domains have")

	_, problems := apply(t, catalog.NewStore(), strings.Replace(rules, "i.example", "other.example", 1), Options{})
	require.Len(t, problems, 1, "problems of a package with two indexes")
	assert.Contains(t, problems[0], "use the same index", "problems of a package with two indexes")
}
