package e2e

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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
		_, status, err := post(http.DefaultClient, n.Gateway, "get.acme.test", "/events", `{"build": 7, "system": "darwin", "screen": "/pricing", "mark": "`+mark+`"}`)
		require.NoError(t, err)
		require.Equal(t, 200, status, "status of the event marked %q", mark)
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
		{name: "route, before", where: "type = 'binary-download'", mark: "before", version: "7"},
		{name: "route, after", where: "type = 'binary-download'", mark: "after", version: "7", platform: "macos"},
		{name: "pixel, before", where: "type = 'pixel-fetch'", mark: "before"},
		{name: "pixel, after", where: "type = 'pixel-fetch'", mark: "after", page: "/pricing"},
		{name: "event body, before", where: "type = 'event'", mark: "before", version: "7"},
		{name: "event body, after", where: "type = 'event'", mark: "after", version: "7", platform: "macos", page: "/pricing"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			rows := n.SQL(`select version, platform, page, variables from events where %s and variables['mark'] = '%s'`, tt.where, tt.mark)
			if len(rows) != 1 {
				t.Fatalf("%d rows, want 1: %v", len(rows), rows)
			}
			row := rows[0]
			assert.Equal(t, tt.version, row["version"], "version")
			assert.Equal(t, tt.platform, row["platform"], "platform")
			assert.Equal(t, tt.page, row["page"], "page")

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
