package corrections

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

func TestAnErasureKeepsOnlyColumnsThatIdentifyNobody(t *testing.T) {
	rules := rulesOf(t,
		catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: "via"}},
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "x", Owner: "acme", Query: "variable:env=development"}},
	)

	for value, want := range map[string]event.Event{
		"chocolatey":  {Client: "Chocolatey", ClientClass: "client"},
		"2025.10.3":   {Version: "v2025.10.31", ClientVersion: "2025.10.3"},
		"downloads":   {Domain: "downloads.acme.test", Path: "/dl/1"},
		"development": {Variables: variablesOf("env", "development"), Exclusion: event.ByQuery},
	} {
		want.PackageID = "p"
		want.Variables = append(want.Variables, variablesOf("note", "other")...)
		want.UserAgent = "tool ({via})"

		got := want
		got.Variables = append(variablesOf("via", value), want.Variables...)
		got.UserAgent = "tool (" + value + ")"
		rules.Judge(&got, "acme", "")
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", value, got, want)
		}
	}
}

func TestAShortErasedValueOfALoggedQueryLeavesTheReferrer(t *testing.T) {
	rules := rulesOf(t, catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: "login"}})

	e := event.Event{PackageID: "p", Referer: "https://a.example/?login=kim&tab=setup"}
	rules.HideErased(&e, variablesOf("login", "kim", "tab", "setup"))
	assert.Equal(t, "https://a.example/?tab=setup", e.Referer, "Referer")
}

func TestAnErasureRemovesItsParameterFromURLs(t *testing.T) {
	rules := rulesOf(t,
		catalog.Op{Pixel: &catalog.Pixel{ID: "px", Owner: "acme", Name: "site"}},
		catalog.Op{Erasure: &catalog.Erasure{ID: "e1", PackageID: "p", Variable: "user[mail]"}},
		catalog.Op{Erasure: &catalog.Erasure{ID: "e2", PixelID: "px", Variable: "code"}},
	)

	const address = "https://a.example/?user%5Bmail%5D=kim&code=7&barcode=8"
	for _, tt := range []struct{ packageID, pixelID, want string }{
		{"p", "", "https://a.example/?code=7&barcode=8"},
		{"", "px", "https://a.example/?user%5Bmail%5D=kim&barcode=8"},
		{"p", "px", "https://a.example/?barcode=8"},
		{"", "other", address},
	} {
		t.Run(fmt.Sprintf("package=%s,pixel=%s", tt.packageID, tt.pixelID), func(t *testing.T) {
			e := event.Event{PackageID: tt.packageID, PixelID: tt.pixelID, Referer: address, Page: address, Variables: variablesOf("page", address)}
			rules.Judge(&e, "acme", "")
			assert.Equal(t, tt.want, e.Referer, "Referer")
			assert.Equal(t, tt.want, e.Page, "Page")
			assert.Equal(t, tt.want, e.Variable("page"), "variable page")
		})
	}
}

func TestAnErasedParameterLeavesAPlaceholderIfItsPageIsExcluded(t *testing.T) {
	rules := rulesOf(t,
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "x", Owner: "acme", Query: "page=https://a.example/welcome"}},
		catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: "email"}},
	)

	const address, want = "https://a.example/welcome?email=kim@b.example", "https://a.example/welcome?email={email}"
	e := event.Event{PackageID: "p", Referer: address, Page: address}
	for range 2 {
		rules.Judge(&e, "acme", "")
		assert.Equal(t, want, e.Referer, "Referer")
		assert.Equal(t, want, e.Page, "Page")
		assert.Empty(t, e.Exclusion, "Exclusion")
	}
}

func TestErasuresReachTheURLsOfAllVariables(t *testing.T) {
	rules := rulesOf(t,
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "x", Owner: "acme", Query: "variable:url=/excluded"}},
		catalog.Op{Erasure: &catalog.Erasure{ID: "e1", PackageID: "p", Variable: "email"}},
		catalog.Op{Erasure: &catalog.Erasure{ID: "e2", PackageID: "p", Variable: "phone"}},
	)

	for name, tt := range map[string]struct {
		page       string
		sent, want []event.Variable
	}{
		"two erasures":       {"/a?email=kim&phone=1", variablesOf("email", "kim", "page", "/a?email=kim&phone=1"), variablesOf("page", "/a")},
		"another name":       {"/a?u=kim", variablesOf("email", "kim", "page", "/a?u=kim"), variablesOf("page", "/a")},
		"a row that differs": {"/a", variablesOf("page", "/a?email=kim"), variablesOf("page", "/a")},
		"a nested URL":       {"/a", variablesOf("url", "/b?next=%2F%3Femail%3Dkim"), variablesOf("url", "/b")},
		"an exclusion":       {"/a", variablesOf("email", "kim", "url", "/excluded?email=kim"), variablesOf("url", "/excluded?email={email}")},
	} {
		t.Run(name, func(t *testing.T) {
			e := event.Event{PackageID: "p", Page: tt.page, Variables: tt.sent}
			for range 2 {
				rules.Judge(&e, "acme", "")
				assert.Equal(t, "/a", e.Page, "Page")
				assert.Equal(t, tt.want, e.Variables, "Variables")
				assert.Empty(t, e.Exclusion, "Exclusion")
			}
		})
	}
}

func TestErasingThePageClearsAColumnWithFewerParameters(t *testing.T) {
	rules := rulesOf(t, catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: "page"}})

	e := event.Event{PackageID: "p", Page: "/a?tab=2", Variables: variablesOf("page", "/a?user=kim&tab=2")}
	rules.Judge(&e, "acme", "")
	assert.Empty(t, e.Page, "Page")
	assert.Empty(t, e.Variables, "Variables")
}

func TestAnErasureTellsItsOwnValueFromAnEqualOne(t *testing.T) {
	for name, tt := range map[string]struct {
		variable, value string
		before, want    event.Event
	}{
		"the architecture goes":             {"arch", "aarch64", event.Event{Platform: "linux", Arch: "arm64"}, event.Event{Platform: "linux"}},
		"another architecture stays":        {"arch", "aarch64", event.Event{Arch: "riscv64"}, event.Event{Arch: "riscv64"}},
		"an unexplained version goes":       {"user", "kim", event.Event{Version: "kim"}, event.Event{}},
		"a version goes despite the path":   {"build", "7", event.Event{Version: "7", Path: "/r7.zip"}, event.Event{Path: "/r7.zip"}},
		"an escaped segment goes":           {"user", "k m", event.Event{Path: "/old/k%20m"}, event.Event{Path: "/old/{user}"}},
		"a segment with a percent goes":     {"user", "k%", event.Event{Path: "/old/k%"}, event.Event{Path: "/old/{user}"}},
		"an empty value changes no segment": {"user", "", event.Event{Path: "/old/"}, event.Event{Path: "/old/"}},
		"a route without it stays":          {"user", "kim", event.Event{Path: "/beat/a/1"}, event.Event{Path: "/beat/a/1"}},
		"a page with another query stays":   {"next", "/a?b", event.Event{Page: "/a"}, event.Event{Page: "/a"}},
		"the version of a pull stays": {
			"build", "7", event.Event{Type: event.ManifestFetch, Version: "7"}, event.Event{Type: event.ManifestFetch, Version: "7"},
		},
		"a page from the referrer stays": {
			"next", "/a", event.Event{Page: "/a", Referer: "https://b.example/a"}, event.Event{Page: "/a", Referer: "https://b.example/a"},
		},
		"what another variable explains stays": {
			"user", "kim",
			event.Event{Path: "/old/kim", Page: "kim", Variables: variablesOf("team", "kim")},
			event.Event{Path: "/old/kim", Page: "kim", Variables: variablesOf("team", "kim")},
		},
	} {
		got, want := tt.before, tt.want
		got.PackageID, got.Variables = "p", append(variablesOf(tt.variable, tt.value), got.Variables...)
		want.PackageID, want.Variables = "p", append([]event.Variable{}, want.Variables...)

		rulesOf(t, catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: tt.variable}}).Erase(&got)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

func TestAnErasureReachesNamesThatTheSenderChose(t *testing.T) {
	rules := rulesOf(t, catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: "user"}})

	const user = "kim-larsen"
	for name, e := range map[string]event.Event{
		"an unknown client":          {Client: user},
		"a bot":                      {Client: user, ClientClass: "bot", Bot: true},
		"a part of a known client":   {Client: "tool-" + user, ClientClass: "client"},
		"a client's version":         {ClientVersion: user},
		"a domain without a request": {Domain: user + ".example"},
		"the domain of telemetry":    {Domain: user + ".example", Path: "/ping", PackageType: string(catalog.Event)},
		"an imported domain":         {Domain: user + ".example", Path: "/ping", Imported: "export"},
	} {
		e.PackageID, e.Variables = "p", variablesOf("user", user)
		rules.Erase(&e)
		if got := e.Client + e.ClientVersion + e.Domain; strings.Contains(got, user) {
			t.Errorf("%s: %s is left", name, got)
		}
	}
}
