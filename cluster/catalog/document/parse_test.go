package document

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestMistakesHavePositions(t *testing.T) {
	w := newTestCatalog(t)
	plan, problems := w.plan(`organizations:
  - name: acme
    websit: https://acme.org
  - name: Bad_Name
owner: acme
packages:
  - name: one
    type: dokcer
    anything: goes
  - name: two
    type: file
    backend_registry: ghcr.io
    routes:
      - incoming_path: /dl/{version}
        outgoing_url: https://o.example/{platform}
      - incomming_path: /x
        outgoing_url: ""
      - {incoming_path: dl, outgoing_url: ftp://o.example}
      - just text
  - type: docker
    registry: ghcr.io
  - name: four
    type: docker
    backend_registry: https://ghcr.io
    domains: get.acme.org
    always_proxy: sure
  - name: five
    type: file
    incoming_path: {version}
  - name: six
    type: event
    incoming_path: /six
    redirect_status: 200
    access_tokens: secret
  - name: seven
    name: eight
    type: npm
  - {name: nine, type: file, outgoing_url: https://o.example/}
  - {name: ten, type: docker, backend_registry: r.example, domains: [not a domain, ok.example]}
  - {name: ten, type: docker, backend_registry: r.example}
  - {name: Eleven, type: docker, backend_registry: r.example}
  - {owner: nobody, name: twelve, type: npm}
  - {name: thirteen, type: python, repository_url: http://index.example/simple, files: [{file_name: a.whl, version: 1, hash: ab}]}
pixels:
  - {name: a, package: nothing}
  - {name: b, package: npm/two, package_id: x}
collections:
  - {pattern: "a/**b", registry: ghcr.io}
  - {pattern: "a/*", backend_domain: ghcr.io, type: npm}
domain: []
users: me
domains:
  - {name: x.example, state: verified}
`)
	if plan != nil {
		t.Error("got a plan for a file with mistakes")
	}
	checkLines(t, problems,
		`catalog.yaml:3:5: organizations[0].websit: unknown key "websit"; did you mean "website"?`,
		`catalog.yaml:4:11: organizations[1].name: "Bad_Name" can't be part of a host name; use 1 to 63 letters a-z, digits and hyphens, starting and ending with a letter or digit`,
		`catalog.yaml:8:11: packages[0].type: "dokcer" is not a package type; did you mean "docker"?`,
		`catalog.yaml:12:23: packages[1].backend_registry: a file package can't have backend_registry; only docker packages can; remove it, or change the type`,
		`catalog.yaml:15:23: packages[1].routes[0].outgoing_url: uses {platform}, which is not in the incoming path; add it there`,
		`catalog.yaml:16:9: packages[1].routes[1].incoming_path: incoming_path is missing; set it to the path that clients request, such as /dl/{version}/rocket.tgz`,
		`catalog.yaml:16:9: packages[1].routes[1].incomming_path: unknown key "incomming_path"; did you mean "incoming_path"?`,
		`catalog.yaml:17:23: packages[1].routes[1].outgoing_url: outgoing_url is empty; use the origin's URL, or null to count requests and return status 200`,
		`catalog.yaml:18:25: packages[1].routes[2].incoming_path: must start with "/"; use /dl`,
		`catalog.yaml:18:43: packages[1].routes[2].outgoing_url: must start with https:// or http://`,
		`catalog.yaml:19:9: packages[1].routes[3]: expected keys and values, found text`,
		`catalog.yaml:20:5: packages[2].name: name is missing; set it to the package's name, unique for its owner and type`,
		`catalog.yaml:20:5: packages[2].backend_registry: backend_registry is missing; set it to the registry that hosts the image, such as ghcr.io`,
		`catalog.yaml:21:5: packages[2].registry: unknown key "registry"; did you mean "backend_registry"?`,
		`catalog.yaml:24:23: packages[3].backend_registry: must be a host, or host:port, without a scheme or path`,
		`catalog.yaml:25:14: packages[3].domains: expected a list, found text; use [get.acme.org]`,
		`catalog.yaml:26:19: packages[3].always_proxy: expected true or false, found "sure"`,
		`catalog.yaml:29:20: packages[4].incoming_path: expected text, found a mapping; quote values that start with a brace or bracket`,
		`catalog.yaml:33:22: packages[5].redirect_status: 200 is not a redirect status; use 301, 302, 307 or 308, or remove it`,
		`catalog.yaml:34:20: packages[5].access_tokens: expected a list, found text; use [secret]`,
		`catalog.yaml:36:5: packages[6].name: this key is already in line 35; remove one of them`,
		`catalog.yaml:38:44: packages[7].outgoing_url: outgoing_url can only be set for a route; add incoming_path, or move it to one of the routes`,
		`catalog.yaml:39:70: packages[8].domains[0]: "not a domain" is not a domain name; use only letters, digits, hyphens and dots, without scheme, port or path`,
		`catalog.yaml:40:12: packages[9].name: this package is already in line 39; combine them into one entry`,
		`catalog.yaml:41:12: packages[10].name: "acme/Eleven" is not an image name; use only a-z, 0-9, ".", "_", "-" and "/", without a tag or digest`,
		`catalog.yaml:42:13: packages[11].owner: no organization or user is named "nobody"; create it first`,
		`catalog.yaml:43:52: packages[12].repository_url: must start with https://, unless an operator allows plain HTTP`,
		`catalog.yaml:43:52: packages[12].repository_url: must end with "/"; use http://index.example/simple/`,
		`catalog.yaml:43:89: packages[12].files[0].url: url is missing; set it to the URL of the file`,
		`catalog.yaml:43:126: packages[12].files[0].hash: the hash has no hash_type; add hash_type: sha256`,
		`catalog.yaml:45:24: pixels[0].package: acme has no package named "nothing"; add it to packages, or remove package here`,
		`catalog.yaml:46:45: pixels[1].package_id: package and package_id can't be used together; remove one of them`,
		`catalog.yaml:46:45: pixels[1].package_id: acme has no package named "npm/two"; add it to packages, or remove package here`,
		`catalog.yaml:48:5: collections[0].backend_domain: backend_domain is missing; set it to the registry that hosts the images, such as ghcr.io`,
		`catalog.yaml:48:15: collections[0].pattern: "**b": "**" must be alone between slashes`,
		`catalog.yaml:48:24: collections[0].registry: unknown key "registry"; did you mean "backend_domain"?`,
		`catalog.yaml:49:53: collections[1].type: "npm" is not a collection type; use docker, or remove it`,
		`catalog.yaml:50:1: domain: unknown key "domain"; did you mean "domains"?`,
		`catalog.yaml:51:8: users: expected a list of users; put each on its own line, starting with "- "`,
		`catalog.yaml:53:30: domains[0].state: "verified" can't be set as the state of a domain; use asserted to serve it without a DNS check, pending to verify it first, or remove it`,
	)
}

func TestUnusualFiles(t *testing.T) {
	for _, c := range []struct{ name, file, want string }{
		{"empty file", "", ""},
		{"only a comment", "# soon\n", ""},
		{"empty sections", "packages:\nusers: []\ndomains: ~\n", ""},
		{"JSON", `{"organizations": [{"name": "acme"}], "packages": [{"owner": "acme", "name": "p", "type": "npm", "website": "https:\/\/a.example"}]}`, ""},
		{"several documents with different owners", "owner: a\norganizations: [{name: a}, {name: b}]\npackages: [{name: p, type: npm}]\n---\npackages: [{name: p, type: npm}]\nowner: b\n", ""},
		{
			"duplicate section", "users: [{name: a}]\nusers: [{name: b}]\n",
			"catalog.yaml:2:1: users: this key is already in line 1; put all entries below one of them",
		},
		{"unknown section", "pakages:\n  - {name: x}\n", `catalog.yaml:1:1: pakages: unknown key "pakages"; did you mean "packages"?`},
		{
			"section that isn't a list", "packages: {name: x}\n",
			`catalog.yaml:1:11: packages: expected a list of packages; put each on its own line, starting with "- "`,
		},
		{
			"entry without an owner", "packages: [{name: x, type: npm}]\n",
			"catalog.yaml:1:12: packages[0]: owner is missing; add owner here, or at the top of the file for all entries",
		},
		{
			"too many aliases", "x-a: &a [" + strings.Repeat("x,", 4000) + "]\norganizations: [{name: a}]\npackages:\n" +
				strings.Repeat("  - {owner: a, name: b, type: npm, domains: *a}\n", 2000),
			"aliases expand this file to too many elements",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			_, problems := newTestCatalog(t).plan(c.file)
			got := strings.Join(problems, "\n")
			if got != c.want && (c.want == "" || !strings.Contains(got, c.want)) {
				t.Errorf("got  %s\nwant %s", got[:min(len(got), 2000)], c.want)
			}
		})
	}
}

func TestSyntaxErrorsCauseNoFurtherErrors(t *testing.T) {
	_, problems := newTestCatalog(t).plan(`owner: acme
organizations:
  - {name: acme, website: {x}y}
packages:
  - {name: p, type: npm, domains: [a.example]}
  - {name: q, type: nmp}
pixels:
  - {name: x, package: gone}
`)
	require.Len(t, problems, 2, "want problems in lines 3 and 6 only")
	assert.Regexp(t, `^catalog\.yaml:3:`, problems[0], "first problem")
	assert.Regexp(t, `^catalog\.yaml:6:21: packages\[1\]\.type: `, problems[1], "second problem")
}

func TestErrorsOfCheckHavePositions(t *testing.T) {
	w := newTestCatalog(t)
	w.opts.Check = func(cmd *catalog.Command, _ []*catalog.Error) []*catalog.Error {
		return catalog.CheckReserved(catalog.NewStore().View(), cmd, "gateway.example")
	}
	_, problems := w.plan(`owner: acme
organizations: [{name: acme}]
packages:
  - {name: p, type: npm, domains: [fine.example, x.gateway.example]}
collections:
  - {pattern: "*", backend_domain: ghcr.io, public_domain: gateway.example}
`)
	require.Len(t, problems, 2, "problems")
	assert.Regexp(t, `^catalog\.yaml:4:50: packages\[0\]\.domains\[1\]: `, problems[0], "first problem")
	assert.Regexp(t, `^catalog\.yaml:6:60: collections\[0\]\.public_domain: `, problems[1], "second problem")
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(fullFile))
	f.Add([]byte(`{"packages": [{"owner": "a", "name": "p", "type": "file", "incoming_path": "/"}]}`))
	f.Add([]byte("organizations: [{name: a}]\npackages:\n  - {owner: a, name: p, type: event, routes: [{incoming_path: /x}]}\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		w := newTestCatalog(t)
		doc, problems := Parse("f", data)
		plan, more := doc.Plan(w.store.View(), w.opts)
		require.GreaterOrEqual(t, len(more), len(problems), "Plan must repeat the problems of Parse: got %v after %v", more, problems)
		if len(more) > 0 {
			require.Nil(t, plan, "plan despite the problems %v", more)
			return
		}
		require.NotNil(t, plan, "plan of a file without problems")

		// Every valid plan can be applied, and then a second plan has no changes.
		for _, cmd := range plan.Commands(0, w.newID) {
			if result, _ := w.store.Apply(cmd); result.Err() != nil {
				t.Fatalf("the catalog refused a planned command: %v", result.Err())
			}
		}
		again, more := doc.Plan(w.store.View(), w.opts)
		require.Empty(t, more, "problems of the second plan")
		require.True(t, again.Empty(), "the second plan is empty; changes: %+v", again.Changes)

		w.applyUnchanged(w.export())
	})
}

func TestImageAcceptsCommandsAndReferences(t *testing.T) {
	doc, err := parseText("owner: acme\npackages:\n" +
		"  - {name: a, type: docker, image: 'docker pull ghcr.io/acme/rocket:1.2'}\n" +
		"  - {name: b, type: docker, image: alpine, public_name: acme/base}\n" +
		"  - {name: c, type: docker, image: 'localhost:5000/x'}\n")
	require.Empty(t, err, "problems")
	for i, want := range []string{"ghcr.io acme/rocket acme/rocket", "docker.io alpine acme/base", "localhost:5000 x x"} {
		img := doc.Packages[i].Image
		if got := img.Registry + " " + img.Repository + " " + img.PublicName(); got != want {
			t.Errorf("image %d: got %s, want %s", i, got, want)
		}
	}
	for entry, want := range map[string]string{
		"image: a/b, backend_registry: ghcr.io": "already",
		"image: acme/Rocket":                    "lowercase",
		"image: 'https://ghcr.io/acme/rocket'":  "remove \"https://\"",
		"image: ''":                             "empty",
		"image: [a]":                            "image",
	} {
		if _, err := parseText("owner: acme\npackages:\n  - {name: a, type: docker, " + entry + "}\n"); !strings.Contains(err, want) {
			t.Errorf("%s: got %q, want an error with %q", entry, err, want)
		}
	}
	_, err = parseText("owner: acme\npackages:\n  - {name: a, type: python, image: a/b}\n")
	assert.Contains(t, err, "docker", "problem with an image in a Python package")
}

// parseText parses a file and returns its problems as text.
func parseText(file string) (*Document, string) {
	doc, problems := Parse("catalog.yaml", []byte(file))
	var b strings.Builder
	for _, p := range problems {
		b.WriteString(p.Path + ": " + p.Message + " " + p.Fix + "\n")
	}
	return doc, b.String()
}

func TestUnquotedValuesStayText(t *testing.T) {
	doc, problems := parseText(`owner: acme
organizations:
  - {name: "1.10", description: 2026-11-01, website: “Rocket” by acme}
packages:
  - {name: 1.10, type: docker, image: acme/rocket, always_proxy: "true", short_description: 0x1F}
networks:
  - {asn: AS64500, network_type: isp}
  - {asn: "64501", network_type: isp}
`)
	require.Empty(t, problems, "problems")

	o := doc.Organizations[0]
	assert.Equal(t, "1.10", o.Name, "organization: Name")
	assert.Equal(t, "2026-11-01", o.Description, "organization: Description")
	assert.Equal(t, "“Rocket” by acme", o.Website, "organization: Website")

	p := doc.Packages[0]
	assert.Equal(t, "1.10", p.Name, "package: Name")
	assert.True(t, p.Image.AlwaysProxy, "package: Image.AlwaysProxy")
	assert.Equal(t, "0x1F", p.ShortDescription, "package: ShortDescription")

	assert.EqualValues(t, 64500, doc.Networks[0].Number, "number with the prefix AS")
	assert.EqualValues(t, 64501, doc.Networks[1].Number, "quoted number")
}

func TestInvalidValuesAreRefused(t *testing.T) {
	for file, want := range map[string]string{
		"packages: [{name: “rocket”, type: npm}]":                             "typographic quotes",
		"domains: [{name: “get.acme.org”}]":                                   "typographic quotes",
		"packages: [{name: a, type: npm, domains: [‘get.acme.org’]}]":         "typographic quotes",
		`domains: [{name: "“get.acme.org”"}]`:                                 "",
		`organizations: [{name: acme, description: "“Rocket”"}]`:              "",
		"networks: [{asn: AS1.10, network_type: isp}]":                        "use a number such as 64500",
		"networks: [{asn: -1, network_type: isp}]":                            "use a number such as 64500",
		`{"rules": [{"type": "file-v1"}, {"type": "file-v1"}]}`:               "apply it with --format manifest",
		"packages: [{name: a, type: docker, image: x, always_proxy: “true”}]": "expected true or false",
	} {
		_, problems := parseText(file)
		if want == "" {
			assert.Empty(t, problems, "problems of %s", file)
		} else {
			assert.Contains(t, problems, want, "problems of %s", file)
		}
	}
}

func TestMissingRegistryIsReportedOnce(t *testing.T) {
	_, problems := newTestCatalog(t).plan("organizations: [{name: acme}]\npackages:\n  - {owner: acme, name: rocket, type: docker}\n")
	checkLines(t, problems, `catalog.yaml:3:5: packages[0].backend_registry: backend_registry is missing; set it to the registry that hosts the image, such as ghcr.io`)
}

func TestAnotherWordForATypeSuggestsTheType(t *testing.T) {
	for word, want := range map[string]string{"image": "docker", "Container": "docker", "pypi": "python"} {
		_, problems := Parse("catalog.yaml", []byte("packages: [{name: a, type: "+word+"}]"))
		require.Len(t, problems, 1, word)
		assert.Equal(t, `did you mean "`+want+`"?`, problems[0].Fix, word)
	}
}
