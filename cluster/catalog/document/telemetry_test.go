package document

import (
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func packageWith(keys string) string {
	return "organizations: [{name: acme}]\npackages: [{owner: acme, name: beat, " + keys + "}]\n"
}

func TestTelemetrySettingsStayUnlessAFileNamesThem(t *testing.T) {
	w := newTestCatalog(t)
	for _, step := range []struct {
		keys string
		want *catalog.Telemetry
	}{
		{"", nil},
		{"installation_id: instance, variables: [nodes]", &catalog.Telemetry{InstallationID: "instance", Declared: true, Variables: []string{"nodes"}}},
		{"", &catalog.Telemetry{InstallationID: "instance", Declared: true, Variables: []string{"nodes"}}},
		{"variables: [], public_page: true, opt_out: Ask us", &catalog.Telemetry{InstallationID: "instance", Declared: true, PublicPage: true, OptOut: "Ask us"}},
		{"all_variables: true, public_page: false, opt_out: ''", &catalog.Telemetry{InstallationID: "instance"}},
		{"installation_id: null", &catalog.Telemetry{InstallationID: "instance"}},
		{"installation_id: ''", nil},
	} {
		w.apply(packageWith("type: event, incoming_path: /beat, " + step.keys))
		w.applyUnchanged(w.export())

		if got := w.store.View().PackageByName("acme", catalog.Event, "beat").Telemetry; !reflect.DeepEqual(got, step.want) {
			t.Errorf("after %q: got %+v, want %+v", step.keys, got, step.want)
		}
	}
}

func TestUpdateChecksCanHaveTheKeysOfTheirPackage(t *testing.T) {
	const check, keys = "incoming_path: /check, kind: check, latest_version: '1.2'", "installation_id: id, variables: [nodes]"
	w := newTestCatalog(t)

	diff := w.apply(packageWith("type: file, routes: [{" + check + ", " + keys + "}]"))
	assert.Contains(t, diff, "+   installation_id: id")

	w.applyUnchanged(packageWith("type: file, routes: [{" + check + "}], " + keys))
	w.applyUnchanged(packageWith("type: file, " + check + ", " + keys))

	w.apply(packageWith("type: file, routes: []"))
	w.apply(packageWith("type: file, " + check))
	if file := w.export(); !strings.Contains(file, "installation_id: id") {
		t.Errorf("a check that was added again lost its settings:\n%s", file)
	}
}

func TestMistakesInTelemetrySettingsAreExplained(t *testing.T) {
	const events, check = "type: event, incoming_path: /beat, ", "{incoming_path: /check, kind: check, latest_version: '1', installation_id: a}"
	w := newTestCatalog(t)
	for keys, want := range map[string]string{
		events + "installation_id: version":                          "has a column of its own",
		events + "installation_id: os":                               "has a column of its own",
		events + "installation_id: '{instance}'":                     "write it as in the request",
		events + "variables: nodes":                                  "use [nodes]",
		events + "variables: null":                                   "all_variables: true",
		events + "variables: [a, b, a]":                              `variables[2]: "a" is listed twice`,
		events + "variables: ['db.*']":                               "not the name of one variable",
		events + "variables: [a], all_variables: true":               "can't be used together",
		events + "public_page: true":                                 "until variables are declared",
		"type: file, routes: [], variables: [a]":                     "add a route with kind check",
		"type: npm, installation_id: a":                              "only file and event packages",
		"type: event, routes: [{incoming_path: /a, variables: [a]}]": "move it to the package",
		"type: file, installation_id: b, routes: [" + check + "]":    "another value for installation_id",
	} {
		_, problems := w.plan(packageWith(keys))
		assertOneProblem(t, problems, want, keys)
	}
}

func TestVariablesOfExclusionsCannotBeDropped(t *testing.T) {
	const events = "type: event, incoming_path: /beat, "
	w := newTestCatalog(t)
	w.apply(packageWith(events) + "exclusions: [{owner: acme, query: 'variable:env!=production'}]")

	_, problems := w.plan(packageWith(events + "variables: [nodes]"))
	assertOneProblem(t, problems, `must have "env", because exclusion`, "variables without env")

	w.apply(packageWith(events + "variables: [nodes, env]"))
}
