//go:build cgo && unix

package cli

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/html"
)

// effectsCase is one change, in the terms of each entrance. Each run replaces ~ by a number of its own.
type effectsCase struct {
	name    string
	before  string    // catalog file
	edit    [2]string // old and new text in that file
	request string    // method, path and body
	page    string    // that provides the other fields of the form; may be empty
	form    string    // path and fields
	want    []string  // a part of each effect
	advice  bool      // the page saves at once, and shows the effects afterwards

	prepare string // a request that precedes the change
}

func effectsCases() []effectsCase {
	const (
		route      = "incoming_path: '/dl/{version}.tgz', outgoing_url: 'https://files.invalid/{version}.tgz'"
		host       = "wind~.gateway.base.test"
		patch      = "PATCH /v1/entries/wind~/packages/kite~ "
		editor     = "/packages/edit?package=kite~"
		pixel      = "pixels: [{id: docs~, name: docs}]"
		collection = "collections: [{id: all~, pattern: 'wind/*', backend_domain: registry.invalid}]"
	)
	kite := func(keys string) string { return "packages: [{id: kite~, name: kite, type: file, " + keys + "}]\n" }
	turnOff := func(key string, want ...string) effectsCase {
		return effectsCase{
			name: key + " is turned off", before: kite(route + ", " + key + ": true"), edit: [2]string{"true", "false"},
			request: patch + `{"keys": {"` + key + `": false}}`, form: "/releases/" + key + "?package=kite~ switch=off", want: want,
		}
	}

	return []effectsCase{
		turnOff("apt", host+"/apt/ no longer"),
		turnOff("rpm", host+"/rpm/ no longer"),
		turnOff("installer", host+"/install/kite.sh no longer", host+"/install.sh no longer"),
		{
			name: "a package gets its first domain", before: kite(route+", domains: []") + "domains: [{name: get~.test}]",
			edit: [2]string{"[]", "[get~.test]"}, request: patch + `{"keys": {"domains": ["get~.test"]}}`,
			page: "/domains?owner=wind~", form: "/domains/attach package=kite~", want: []string{host + "/dl/{version}.tgz no longer"},
		},
		{
			name: "a pixel is deleted", before: pixel, edit: [2]string{pixel, ""}, request: "DELETE /v2/tracking-pixels/wind~/docs~",
			page: "/pixels?owner=wind~", form: "/pixels/delete", want: []string{"static.base.test no longer serves the pixel"},
		},
		{
			name: "a collection is deleted", before: collection, edit: [2]string{collection, ""}, request: "DELETE /v2/collections/wind~/all~",
			page: "/collections/edit?collection=all~", form: "/collections/delete", want: []string{"wind~.docker.base.test/wind/* no longer"},
		},
		{
			name: "an installer takes a path from a catch-all", before: kite("incoming_path: '/*', outgoing_url: 'https://files.invalid/*', installer: false"),
			edit: [2]string{"false", "true"}, request: patch + `{"keys": {"installer": true}}`,
			form: "/releases/installer?package=kite~ switch=on", want: []string{host + "/install.sh serves the installer"},
		},
		{
			name:   "a transfer changes exclusions",
			before: kite(route+", domains: [get~.test]") + "exclusions: [{query: version=junk}, {owner: gale~, query: client=wget}, {cidr: 192.0.2.0/24}]",
			edit:   [2]string{"name: kite", "name: kite, owner: gale~"}, request: `POST /v2/packages/wind~/kite~/transfer {"owner": "gale~"}`,
			page: editor, form: "/packages/edit owner=gale~",
			want: []string{"gale~/kite brings along 1 exclusion", "gale~/kite stop counting", "from excluded addresses count again"},
		},
		{
			name: "a route overlaps with another", before: kite("incoming_path: /kite") + "---\npackages: [{owner: wind~, name: sail, type: file, incoming_path: /sail}]",
			edit: [2]string{"/kite", "/sail"}, request: patch + `{"keys": {"incoming_path": "/sail"}}`,
			page: editor, form: "/packages/edit owner=wind~&route_path=/sail", want: []string{host + "/kite no longer", "both match " + host + "/sail"},
		},
		{
			name: "a route loses HTTPS", before: kite(route), edit: [2]string{"https:", "http:"},
			request: patch + `{"keys": {"outgoing_url": "http://files.invalid/{version}.tgz"}}`,
			page:    editor, form: "/packages/edit owner=wind~&route_url=http://files.invalid/{version}.tgz", want: []string{"without HTTPS"}, advice: true,
		},
		{
			name: "the former name of an organization is taken", before: kite(route), prepare: `PATCH /v2/organizations/wind~ {"name": "storm~"}`,
			edit: [2]string{kite(route), ""}, request: `POST /v2/organizations {"name": "wind~"}`,
			form: "/people/organizations name=wind~", want: []string{host + "/dl/{version}.tgz no longer serves the package storm~/kite"},
		},
	}
}

func TestEveryEntranceShowsTheSameEffects(t *testing.T) {
	g := startEntrances(t)
	entrances := map[string]func(*testing.T, effectsCase) []string{"API": g.effectsByAPI, "file": g.effectsByFile, "page": g.effectsByPage}

	for _, c := range effectsCases() {
		for entrance, change := range entrances {
			t.Run(c.name+"/"+entrance, func(t *testing.T) {
				g.count++
				g.applyNumbered(t, c.before)
				if c.prepare != "" {
					g.effectsByAPI(t, effectsCase{request: c.prepare})
				}

				got := change(t, c)
				if !slices.EqualFunc(got, c.want, func(effect, part string) bool { return strings.Contains(effect, g.numbered(part)) }) {
					t.Errorf("effects of the change: got %q, want them to contain, in order, %q", got, c.want)
				}
				if left := g.effectsByFile(t, c); len(left) > 0 {
					t.Errorf("the change wasn't made, because the file still causes %q", left)
				}
			})
		}
	}
}

// The page asks for the package's name instead of a confirmation, so it shows the effect beforehand.
func TestEveryEntranceWarnsThatADeletionEndsWithdrawals(t *testing.T) {
	const kite = "packages: [{id: kite~, name: kite, type: file, incoming_path: '/{version}', outgoing_url: 'https://files.invalid/{version}', " +
		"withdrawn: [{version: '2.1', reason: torn}]}]"
	c := effectsCase{before: kite, edit: [2]string{"id: kite~, name: kite", "name: kyte"}, request: "DELETE /v2/packages/wind~/kite~"}

	g := startEntrances(t)
	byPage := func(t *testing.T, _ effectsCase) []string {
		_, text := exchange(t, g.browser, "GET", g.admin+g.numbered("/packages/edit?package=kite~"), "", "")
		return []string{text}
	}

	for entrance, change := range map[string]func(*testing.T, effectsCase) []string{"API": g.effectsByAPI, "file": g.effectsByFile, "page": byPage} {
		g.count++
		g.applyNumbered(t, kite)
		assert.Contains(t, strings.Join(change(t, c), "\n"), "/kite ends its withdrawals (2.1). They return if", "warnings of the %s", entrance)
	}
}

func (g *entrances) numbered(text string) string {
	return strings.ReplaceAll(text, "~", fmt.Sprint(g.count))
}

func (g *entrances) applyNumbered(t *testing.T, file string) string {
	return g.run(t, g.numbered("owner: wind~\norganizations: [{name: wind~}, {name: gale~}]\n"+file), "apply", "-f", "-", "--prune")
}

func (g *entrances) effectsByFile(t *testing.T, c effectsCase) []string {
	said := g.applyNumbered(t, strings.Replace(c.before, c.edit[0], c.edit[1], 1))
	return regexp.MustCompile(`(?m)^warning: .*`).FindAllString(said, -1)
}

func (g *entrances) effectsByAPI(t *testing.T, c effectsCase) []string {
	method, rest, _ := strings.Cut(g.numbered(c.request), " ")
	path, body, _ := strings.Cut(rest, " ")

	response, text := exchange(t, g.socket, method, "http://node"+path, "application/json", body)
	require.Less(t, response.StatusCode, http.StatusBadRequest, "status of %s %s; body: %s", method, path, text)
	return response.Header.Values("Warning")
}

// effectsByPage submits the form. Unless the effects are advice, that must change nothing until the question is answered.
func (g *entrances) effectsByPage(t *testing.T, c effectsCase) []string {
	path, fields := g.fill(t, c)
	submit := func(want int) (*http.Response, string) {
		response, text := exchange(t, g.browser, "POST", g.admin+path, "application/x-www-form-urlencoded", fields.Encode())
		if response.StatusCode != want {
			t.Fatalf("got %s, want %d: %s", response.Status, want, text)
		}
		return response, text
	}

	if c.advice {
		response, _ := submit(http.StatusSeeOther)
		_, text := exchange(t, g.browser, "GET", g.admin+response.Header.Get("Location"), "", "")
		return regexp.MustCompile(`Package saved, but[^<]*`).FindAllString(text, -1)
	}

	before := g.exportedEntries(t)
	_, text := submit(http.StatusConflict)
	if after := g.exportedEntries(t); after != before {
		t.Errorf("the catalog changed before the confirmation, from\n%s\nto\n%s", before, after)
	}
	fields.Set("ending", inputsOf(t, text).Get("ending"))
	submit(http.StatusSeeOther)

	question := regexp.MustCompile(`(?s)Not saved yet.*?</ul>`).FindString(text)
	return strings.Split(html.UnescapeString(strings.ReplaceAll(question, "</code>", "")), "<li>")[1:]
}

// exportedEntries returns the export without its heading. That names the catalog's version, which background work raises too.
func (g *entrances) exportedEntries(t *testing.T) string {
	_, entries, _ := strings.Cut(g.run(t, "", "export"), "\n")
	return entries
}

// fill returns the path and the fields of the form. Fields that the case doesn't set keep the page's values.
func (g *entrances) fill(t *testing.T, c effectsCase) (path string, fields url.Values) {
	path, query, _ := strings.Cut(g.numbered(c.form), " ")
	typed, err := url.ParseQuery(query)
	require.NoError(t, err)

	fields = url.Values{}
	if c.page != "" {
		_, text := exchange(t, g.browser, "GET", g.admin+g.numbered(c.page), "", "")
		fields = inputsOf(t, regexp.MustCompile(`(?s)<form[^>]* action="`+path+`".*?</form>`).FindString(text))
	}
	maps.Copy(fields, typed)
	return path, fields
}
