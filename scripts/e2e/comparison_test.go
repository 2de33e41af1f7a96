package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/modelcontextprotocol/go-sdk/mcp"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestPageCommandAndAssistantMakeOneComparison(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t, "--retention", "0")
	n.Apply(filesCatalog("https://origin.example"))

	// Downloads happen on working days, and triple on Monday, 30 March 2026.
	var events strings.Builder
	rise := time.Date(2026, 3, 30, 10, 0, 0, 0, time.UTC)
	for day := rise.AddDate(0, 0, -420); day.Before(rise.AddDate(0, 0, 14)); day = day.AddDate(0, 0, 1) {
		count := 10
		switch {
		case day.Weekday() == time.Saturday, day.Weekday() == time.Sunday:
			count = 0
		case !day.Before(rise):
			count = 30
		}
		for i := range count {
			fmt.Fprintf(&events, `{"$time":%d,"$remote_address":"198.51.100.%d","$version":"1.0"}`+"\n", day.Unix(), i)
		}
	}
	n.Run("import", writeTemp(t, "events", events.String()), "--owner", "acme", "--package", "rocket")
	session := n.SignIn()

	for _, tt := range []struct {
		name, from, to string
		before         int
	}{
		{name: "a day", from: "2026-03-23", to: "2026-03-23", before: 10},
		{name: "five days", from: "2026-03-23", to: "2026-03-27", before: 50},
		{name: "a week across a month's end", from: "2026-03-30", to: "2026-04-05", before: 50},
		{name: "200 days", from: "2025-09-25", to: "2026-04-12", before: 1420},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var summary struct {
				Change   string
				Previous struct{ Downloads int }
			}
			texts := callSummary(t, n, map[string]any{"owner": "acme", "from": tt.from, "to": tt.to})
			require.NoError(t, json.Unmarshal([]byte(texts[0]), &summary))
			if summary.Previous.Downloads != tt.before {
				t.Errorf("the tool compares with %d downloads, want %d", summary.Previous.Downloads, tt.before)
			}
			if summary.Change == "" {
				t.Fatal("the tool states no comparison")
			}

			stats := strings.Join(strings.Fields(n.Run("stats", "acme", "--from", tt.from, "--to", tt.to)), " ")
			if !strings.Contains(stats, summary.Change) {
				t.Errorf("stats doesn't say %q: %s", summary.Change, stats)
			}
			awaitWords(t, session, "/panel/summary?owner=acme&tz=UTC&from="+tt.from+"&to="+tt.to, summary.Change)
		})
	}

	t.Run("an ignored argument", func(t *testing.T) {
		texts := callSummary(t, n, map[string]any{"owner": "acme", "start_date": "2026-03-23"})
		if got, want := strings.Join(texts[1:], "|"), "Warning: ignored unknown parameters: start_date"; got != want {
			t.Errorf("after the result comes %q, want %q", got, want)
		}
	})
}

// callSummary returns the texts with which the tool summary answers.
func callSummary(t *testing.T, n *harness.Node, arguments map[string]any) (texts []string) {
	t.Helper()
	transport := &mcp.StreamableClientTransport{Endpoint: "http://node/v1/mcp", HTTPClient: &http.Client{Transport: n.Socket()}}
	session, err := mcp.NewClient(&mcp.Implementation{Name: "test"}, nil).Connect(t.Context(), transport, nil)
	require.NoError(t, err)
	defer session.Close()

	result, err := session.CallTool(t.Context(), &mcp.CallToolParams{Name: "summary", Arguments: arguments})
	require.NoError(t, err)
	for _, content := range result.Content {
		texts = append(texts, content.(*mcp.TextContent).Text)
	}
	return texts
}
