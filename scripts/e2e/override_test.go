package e2e

import (
	"net/http"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestVariableOverridesApplyToNewEvents(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t)
	catalog := func(overrides string) string {
		return `
organizations:
  - name: acme
    variable_overrides: {` + overrides + `}
packages:
  - {owner: acme, name: rocket, type: file, domains: [get.acme.test], routes: [{incoming_path: "/dl/{build}", outgoing_url: "https://origin.example/{build}"}]}
  - {owner: acme, name: events, type: event, domains: [get.acme.test], incoming_path: /events}
pixels:
  - {owner: acme, name: home, id: p-home, domains: [get.acme.test]}
`
	}
	sendRequests := func(mark string) {
		t.Helper()
		n.Get("GET", "get.acme.test", "/dl/7?system=darwin&mark="+mark)
		n.Get("GET", "get.acme.test", "/a.png?x-pxid=p-home&screen=/pricing&mark="+mark)
		if _, status, err := post(http.DefaultClient, n.Gateway, "get.acme.test", "/events", `{"build": 7, "system": "darwin", "screen": "/pricing", "mark": "`+mark+`"}`); err != nil || status != 200 {
			t.Fatalf("status %d, %v", status, err)
		}
	}
	n.Apply(catalog(""))
	sendRequests("before")
	n.Apply(catalog("build: version, system: platform, screen: page"))
	sendRequests("after")
	n.AwaitEvents()
	correctedNode{n, t}.awaitRows(4, "version = '7'")

	tests := []struct {
		name, where, mark       string
		version, platform, page any
	}{
		{"route, before", "type = 'binary-download'", "before", "7", nil, nil},
		{"route, after", "type = 'binary-download'", "after", "7", "macos", nil},
		{"pixel, before", "type = 'pixel-fetch'", "before", nil, nil, nil},
		{"pixel, after", "type = 'pixel-fetch'", "after", nil, nil, "/pricing"},
		{"event body, before", "type = 'event'", "before", "7", nil, nil},
		{"event body, after", "type = 'event'", "after", "7", "macos", "/pricing"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			rows := n.SQL(`select version, platform, page, variables from events where %s and variables['mark'] = '%s'`, tt.where, tt.mark)
			if len(rows) != 1 {
				t.Fatalf("%d rows, want 1: %v", len(rows), rows)
			}
			row := rows[0]
			if row["version"] != tt.version || row["platform"] != tt.platform || row["page"] != tt.page {
				t.Errorf("version %v, platform %v, page %v; want %v, %v, %v", row["version"], row["platform"], row["page"], tt.version, tt.platform, tt.page)
			}
			if v := variables(t, row); v["build"] == "" && v["screen"] == "" {
				t.Errorf("variables %v lack the original names", v)
			}
		})
	}
}

func TestUnknownVariableOverrideIsRejected(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t)
	_, err := n.TryWithInput("organizations: [{name: acme, variable_overrides: {build: colour}}]", "apply", "-f", "-")
	if err == nil {
		t.Fatal("an override with an unknown variable was applied")
	}
	for _, want := range []string{"variable_overrides", "colour", "version"} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("error lacks %q:\n%v", want, err)
		}
	}
}
