package corrections

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

func erasing(variable string) catalog.Op {
	return catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "p", Variable: variable}}
}

func TestErasingAListErasesItsItems(t *testing.T) {
	e := event.Event{
		PackageID: "p", UserAgent: "tool (kim@example.org)",
		Variables: variablesOf("users", "ann@example.org", "users.1", "kim@example.org", "users.2.mail", "eve@example.org", "users.total", "3"),
	}
	rulesOf(t, erasing("users")).Erase(&e)

	assert.Equal(t, variablesOf("users.total", "3"), e.Variables)
	assert.Equal(t, "tool ({users})", e.UserAgent)
}

func TestErasingAListChangesNoExclusionOfOneItem(t *testing.T) {
	rules := rulesOf(t, erasing("users"), catalog.Op{Exclusion: &catalog.Exclusion{ID: "x", Owner: "acme", Query: "variable:users.0!="}})
	e := event.Event{PackageID: "p", Variables: variablesOf("users.0", "kim@example.org")}
	rules.Judge(&e, "acme", "")

	assert.Equal(t, event.ByQuery, e.Exclusion)
	assert.Equal(t, variablesOf("users.0", "{users.0}"), e.Variables)
}

func TestAnErasureFindsTheRouteOfAPathWithAnEmptyVariable(t *testing.T) {
	e := event.Event{PackageID: "p", Path: "/beat/k%69m/", Variables: variablesOf("email", "kim", "version", "")}
	rulesOf(t, erasing("email")).Erase(&e)
	assert.Equal(t, "/beat/{email}/{version}", e.Path)
}

func TestAnErasureClearsAPlatformInBothOfItsReadings(t *testing.T) {
	const sent = "Linux-6.8.0-kim-x86_64-with-glibc2.39"
	for _, stored := range []string{"linux", "linux-6.8.0-kim-x86_64-with-glibc2.39"} {
		e := event.Event{PackageID: "p", Platform: stored, Variables: variablesOf("platform", sent)}
		rulesOf(t, erasing("platform")).Erase(&e)
		assert.Empty(t, e.Platform, stored)
	}
}

func TestOnlyNewExclusionsLookAtAllItems(t *testing.T) {
	for format, want := range map[int]string{0: "", catalog.ListsFormat: event.ByQuery} {
		x := &catalog.Exclusion{ID: "x", Owner: "acme", Query: "variable:plugins=redis", QueryFormat: format}
		e := event.Event{PackageID: "p", Variables: variablesOf("plugins", "ldap", "plugins.1", "redis")}
		rulesOf(t, catalog.Op{Exclusion: x}).Judge(&e, "acme", "")
		assert.Equal(t, want, e.Exclusion, "format %d", format)
	}
}

func TestErasingAListOfWordsChangesNothingElse(t *testing.T) {
	want := event.Event{
		PackageID: "p", Version: "nightly-build", Path: "/telemetry", Client: "python-requests",
		Variables: variablesOf("db", "postgresql", "postgres_version", "2026.12.1", "version", "nightly-build"),
	}

	got := want
	list := variablesOf("addons", "nightly-build", "addons.1", "postgres", "addons.2", "requests", "addons.3", "telemetry", "addons.4.version", "2026.12.1")
	got.Variables = append(list, want.Variables...)
	rulesOf(t, erasing("addons")).Erase(&got)

	assert.Equal(t, want, got)
}
