package judge

import (
	"reflect"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

func TestAnErasureKeepsValuesThatIdentifyNobody(t *testing.T) {
	rules := rulesOf(t,
		catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: "via"}},
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "x", Owner: "acme", Query: "variable:env=development"}},
	)

	for value, want := range map[string]event.Event{
		"chocolatey":  {Client: "Chocolatey", ClientClass: "client"},
		"2025.10.3":   {Version: "2025.10.3", Path: "/dl/2025.10.3"},
		"downloads":   {Domain: "downloads.acme.test", Path: "/dl/1"},
		"development": {Variables: variablesOf("env", "development"), Exclusion: event.ByQuery},
	} {
		want.PackageID = "p"
		want.Variables = append(want.Variables, event.Variable{Name: "version", Value: want.Version})

		got := want
		got.Variables = append(variablesOf("via", value), want.Variables...)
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
