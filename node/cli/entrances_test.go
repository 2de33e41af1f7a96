//go:build cgo && unix

package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
	"golang.org/x/net/html"

	"github.com/tallygate/tallygate/node"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/config"
)

// packageChange is one change of the package kite.
type packageChange struct {
	name   string
	before string // keys of the package
	keys   string // that change
	form   string // the same change as fields of the form

	ends       string // address that all entrances warn of
	endsInFile string // address that only a file ends, by its defaults
}

func TestChangesOfAPackageAtEveryEntrance(t *testing.T) {
	const (
		image  = "type: docker, domains: [cr.wind.test], image: registry.invalid/wind/kite"
		python = "type: python, domains: [py.wind.test], repository_url: 'https://index.invalid/simple/'"
		file   = "type: file, incoming_path: '/dl/{version}/{platform}', outgoing_url: 'https://files.invalid/{version}/{platform}'"
		hosted = file + ", domains: [get.wind.test]"
	)
	changes := []packageChange{
		{"an image moves", image, "image: registry.invalid/inc/kite", "repository=inc/kite", "", "cr.wind.test/wind/kite"},
		{"an image changes only its registry", image, "image: other.invalid/wind/kite", "registry=other.invalid", "", ""},
		{"an image with its package's name is renamed", image + ", public_name: kite", "name: glider", "name=glider", "", ""},
		{"an image gets a public name", image, "public_name: glider", "pulled_as=glider", "cr.wind.test/wind/kite", ""},
		{"an image gets another domain", image, "domains: [oci.wind.test]", "domain=oci.wind.test", "cr.wind.test/wind/kite", ""},
		{"an image gets a second domain", image, "domains: [cr.wind.test, oci.wind.test]", "domain=cr.wind.test&domain=oci.wind.test", "", ""},
		{"a Python package is renamed", python, "name: glider", "name=glider", "", "py.wind.test/simple/kite/"},
		{"a Python package is renamed and transferred", python, "name: glider, owner: gale", "name=glider&owner=gale", "", "py.wind.test/simple/kite/"},
		{"a Python package gets another project", python, "project: Glider", "pulled_as=Glider", "py.wind.test/simple/kite/", ""},
		{"a Python project is spelled differently", python, "project: KITE", "pulled_as=KITE", "", ""},
		{"an npm package is renamed", "type: npm", "name: glider", "name=glider", "npm:kite", ""},
		{"files are renamed", hosted, "name: glider", "name=glider", "", ""},
		{"files with an installer are renamed", hosted + ", installer: true", "name: glider", "name=glider", "get.wind.test/install/kite.sh", ""},
		{"a route gets another path", hosted, "incoming_path: '/get/{version}/{platform}'", "route_path=/get/{version}/{platform}", "get.wind.test/dl/{version}/{platform}", ""},
		{"a route gets a wider path", hosted, "incoming_path: '/{dir}/{version}/{platform}'", "route_path=/{dir}/{version}/{platform}", "", ""},
		{"files get their first domain", file, "domains: [get.wind.test]", "domain=get.wind.test", "wind.gateway.base.test/dl/{version}/{platform}", ""},
		{"files are transferred without a domain", file, "owner: gale", "owner=gale", "wind.gateway.base.test/dl/{version}/{platform}", ""},
		{"files are transferred with their domain", hosted, "owner: gale", "owner=gale", "", ""},
	}

	g := startEntrances(t)
	entrances := map[string]func(*testing.T, packageChange) (said string){"command": g.byCommand, "API": g.byAPI, "page": g.byPage, "file": g.byFile}
	for _, c := range changes {
		for entrance, change := range entrances {
			t.Run(c.name+"/"+entrance, func(t *testing.T) {
				g.run(t, "organizations: [{name: wind}, {name: gale}]", "apply", "-f", "-", "--prune")
				g.id = fmt.Sprint("p", g.count)
				g.count++
				g.byFile(t, packageChange{before: c.before})

				want := c.ends
				if entrance == "file" && want == "" {
					want = c.endsInFile
				}
				var ended []string
				for _, m := range endedAddress.FindAllStringSubmatch(change(t, c), -1) {
					ended = append(ended, m[1])
				}
				if got := strings.Join(ended, " "); got != want {
					t.Errorf("got warnings of %q, want %q", got, want)
				}

				// Applying the same change as a file then changes nothing, unless the file's defaults end an address that was kept.
				if entrance != "file" && c.endsInFile != "" {
					expectText(t, g.byFile(t, c), c.endsInFile+" no longer serves")
				} else {
					expectText(t, g.byFile(t, c), "no changes")
				}
			})
		}
	}

	t.Run("PUT of /v2 lets the published name follow, and warns", func(t *testing.T) {
		g.run(t, "packages: [{owner: wind, id: sail, name: sail, "+python+"}]", "apply", "-f", "-")
		said := g.request(t, "PUT", "/v2/packages/wind/sail", map[string]any{"name": "jib", "repository_url": "https://index.invalid/simple/"})
		expectText(t, said, "py.wind.test/simple/sail/ no longer serves the package wind/sail; to keep it, set project to sail")
	})
	t.Run("an update leaves an unverified domain unverified", func(t *testing.T) {
		g.run(t, "owner: wind\ndomains: [{name: new.wind.test, state: pending}]\npackages: [{name: keel, domains: [new.wind.test], "+file+"}]", "apply", "-f", "-")
		g.run(t, "", "update", "package", "wind/keel", "redirect_status=307")
		expectText(t, g.run(t, "", "get", "domains", "wind/keel"), "pending")
	})
	t.Run("a dry run warns of what it would prune", func(t *testing.T) {
		g.run(t, "packages: [{owner: wind, name: mast, "+python+"}]", "apply", "-f", "-")
		expectText(t, g.run(t, "organizations: [{name: wind}]", "apply", "-f", "-", "--prune", "--dry-run"), "py.wind.test/simple/mast/ no longer serves")
	})
}

func TestRenamedPackageKeepsItsProgramAtEveryEntrance(t *testing.T) {
	const before = "type: file, incoming_path: '/dl/{file}', outgoing_url: 'https://files.invalid/{file}', installer: {main: true}"
	rename := packageChange{before: before, keys: "name: glider", form: "name=glider"}

	g := startEntrances(t)
	byPut := func(t *testing.T, _ packageChange) string {
		return g.request(t, "PUT", "/v2/packages/wind/"+g.id, map[string]any{"name": "glider", "installer": map[string]any{"main": true}})
	}

	entrances := map[string]func(*testing.T, packageChange) string{"command": g.byCommand, "API": g.byAPI, "PUT": byPut, "page": g.byPage, "file": g.byFile}
	for entrance, change := range entrances {
		t.Run(entrance, func(t *testing.T) {
			g.run(t, "organizations: [{name: wind}]", "apply", "-f", "-", "--prune")
			g.id = fmt.Sprint("p", g.count)
			g.count++
			g.byFile(t, packageChange{before: before})

			change(t, rename)
			expectText(t, g.run(t, "", "export"), "program: kite")

			// A job sends its old settings again, which lack the program.
			byPut(t, rename)
			expectText(t, g.byFile(t, rename), "no changes")
			expectText(t, g.run(t, "", "export"), "program: kite")

			g.byFile(t, packageChange{before: before, keys: "name: glider, installer: {program: ''}"})
			expectText(t, g.run(t, "", "export"), "program: glider")
		})
	}
}

var endedAddress = regexp.MustCompile(`([^\s">]+)(?:</code>)? no longer serves`)

// entrances are the ways to change a package on a node.
type entrances struct {
	dir, admin, gateway string
	socket, browser     *http.Client

	id    string // of the package
	count int    // of packages so far
}

func startEntrances(t *testing.T, change ...func(*config.Config)) *entrances {
	const free = "127.0.0.1:0"
	c := config.Config{
		DataDir: t.TempDir(), Name: "n1", Region: "test", Voter: "auto", BaseDomain: "base.test", ManifestOwner: "default",
		GatewayListen: free, AdminListen: free, GossipListen: free, ClusterListen: free, NATSListen: free,
		SpoolSync: "2m", SpoolMaxBytes: "256MB", AnalyticsMemory: "256MB", LogLevel: "info", LogFormat: "text", Analytics: true,
	}
	for _, f := range change {
		f(&c)
	}
	settings, err := c.Validate()
	require.NoError(t, err)
	settings.Domains.Resolvers, settings.Geo.Country.URL, settings.Geo.ASN.URL = []string{"none"}, "none", "none"

	n, err := node.New(settings, node.NewLogger(settings, io.Discard))
	require.NoError(t, err)
	require.NoError(t, n.Start(t.Context()))
	t.Cleanup(func() { require.NoError(t, n.Stop()) })

	g := &entrances{dir: c.DataDir, admin: "http://" + n.AdminAddress(), gateway: "http://" + n.GatewayAddress()}
	g.socket, _, err = (&remote{DataDir: g.dir}).client(t.Context())
	require.NoError(t, err)

	jar, _ := cookiejar.New(nil)
	g.browser = &http.Client{Jar: jar, CheckRedirect: noRedirects, Transport: &http.Transport{DisableKeepAlives: true}}
	_, secret, _ := strings.Cut(g.run(t, "", "user", "sign-in-link", "operator"), "secret=")
	g.page(t, "POST", "/sign-in/link", url.Values{"secret": strings.Fields(secret)[:1]})
	return g
}

func (g *entrances) byCommand(t *testing.T, c packageChange) string {
	args := []string{"update", "package", "wind/kite"}
	for name, value := range parseKeys(t, c.keys) {
		args = append(args, name+":="+asJSON(t, value))
	}
	return g.run(t, "", args...)
}

func (g *entrances) byAPI(t *testing.T, c packageChange) string {
	keys := parseKeys(t, c.keys)
	owner := keys["owner"]
	delete(keys, "owner")

	said := g.request(t, "PATCH", "/v1/entries/wind/packages/"+g.id, api.EntryBody{Keys: keys})
	if owner != nil {
		said += g.request(t, "POST", "/v2/packages/wind/"+g.id+"/transfer", map[string]any{"owner": owner})
	}
	return said
}

func (g *entrances) byFile(t *testing.T, c packageChange) string {
	keys := parseKeys(t, "owner: wind, name: kite, id: "+g.id+", "+c.before)
	maps.Copy(keys, parseKeys(t, c.keys))
	return g.run(t, "packages: ["+asJSON(t, keys)+"]", "apply", "-f", "-")
}

// byPage saves the form, and saves it again if it comes back with a warning.
func (g *entrances) byPage(t *testing.T, c packageChange) string {
	typed, err := url.ParseQuery(c.form)
	require.NoError(t, err)
	fields := inputsOf(t, g.page(t, "GET", "/packages/edit?package="+g.id, nil))
	fields.Set("owner", "wind")
	maps.Copy(fields, typed)

	form := g.page(t, "POST", "/packages/edit", fields)
	if form != "" {
		fields.Set("ending", inputsOf(t, form).Get("ending"))
		g.page(t, "POST", "/packages/edit", fields)
	}
	return form
}

func (g *entrances) run(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	code, stdout, stderr := runWithInput(t, stdin, append(args, "--data-dir", g.dir)...)
	require.Equal(t, exitDone, code, "%v: exit code; stderr: %s", args, stderr)
	return stdout + stderr
}

// request returns the warnings of the API.
func (g *entrances) request(t *testing.T, method, path string, body any) string {
	t.Helper()
	response, text := exchange(t, g.socket, method, "http://node"+path, "application/json", asJSON(t, body))
	require.Equal(t, http.StatusOK, response.StatusCode, "status of %s %s; body: %s", method, path, text)
	return strings.Join(response.Header.Values("Warning"), "\n")
}

// page returns the package form in a response, or "".
func (g *entrances) page(t *testing.T, method, path string, fields url.Values) string {
	_, text := exchange(t, g.browser, method, g.admin+path, "application/x-www-form-urlencoded", fields.Encode())
	return regexp.MustCompile(`(?s)<form[^>]* id="package-form".*?</form>`).FindString(text)
}

func exchange(t *testing.T, client *http.Client, method, address, contentType, body string) (*http.Response, string) {
	request, err := http.NewRequestWithContext(t.Context(), method, address, strings.NewReader(body))
	require.NoError(t, err)
	request.Header.Set("Content-Type", contentType)
	response, err := client.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()

	text, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return response, string(text)
}

// inputsOf returns the values of a form's inputs, without checkboxes.
func inputsOf(t *testing.T, form string) url.Values {
	root, err := html.Parse(strings.NewReader(form))
	require.NoError(t, err)

	fields := url.Values{}
	for n := range root.Descendants() {
		attributes := map[string]string{}
		for _, a := range n.Attr {
			attributes[a.Key] = a.Val
		}
		if n.Data == "input" && attributes["type"] != "checkbox" {
			fields.Add(attributes["name"], attributes["value"])
		}
	}
	return fields
}

func parseKeys(t *testing.T, text string) (keys map[string]any) {
	require.NoError(t, yaml.Unmarshal([]byte("{"+text+"}"), &keys))
	return keys
}

func asJSON(t *testing.T, value any) string {
	encoded, err := json.Marshal(value)
	require.NoError(t, err)
	return string(encoded)
}
