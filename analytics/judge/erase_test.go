package judge

import (
	"reflect"
	"testing"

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

	e := event.Event{PackageID: "p", Referer: "https://a.example/?login=kim&tab=2"}
	rules.HideErased(&e, variablesOf("login", "kim"))
	if e.Referer != "https://a.example/?tab=2" {
		t.Errorf("got %s", e.Referer)
	}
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
		e := event.Event{PackageID: tt.packageID, PixelID: tt.pixelID, Referer: address, Page: address, Variables: variablesOf("page", address)}
		rules.Judge(&e, "acme", "")
		if e.Referer != tt.want || e.Page != tt.want || e.Variable("page") != tt.want {
			t.Errorf("%+v: got %s, %s and %v", tt, e.Referer, e.Page, e.Variables)
		}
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
		if e.Referer != want || e.Page != want || e.Exclusion != "" {
			t.Errorf("got %s and %s, excluded by %q", e.Referer, e.Page, e.Exclusion)
		}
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
		e := event.Event{PackageID: "p", Page: tt.page, Variables: tt.sent}
		for range 2 {
			rules.Judge(&e, "acme", "")
			if e.Page != "/a" || !reflect.DeepEqual(e.Variables, tt.want) || e.Exclusion != "" {
				t.Errorf("%s: got %s and %v, excluded by %q", name, e.Page, e.Variables, e.Exclusion)
			}
		}
	}
}

func TestErasingThePageClearsAColumnWithFewerParameters(t *testing.T) {
	rules := rulesOf(t, catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: "page"}})

	e := event.Event{PackageID: "p", Page: "/a?tab=2", Variables: variablesOf("page", "/a?user=kim&tab=2")}
	rules.Judge(&e, "acme", "")
	if e.Page != "" || len(e.Variables) > 0 {
		t.Errorf("got %s and %v", e.Page, e.Variables)
	}
}
