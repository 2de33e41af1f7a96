package cli

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestTerminalTableFitsItsWidth(t *testing.T) {
	now := time.Date(2026, 11, 5, 12, 0, 0, 0, time.UTC)
	titles := []string{"ID", "NAME", "ADDRESS", "UPDATED"}
	rows := [][]any{{"p1", "rocket", "get.acme.org/dl/{version}/{platform}", timeCell{at: now.Add(-3 * time.Hour)}}}

	for width, want := range map[int]string{
		80: "NAME    ADDRESS                               UPDATED  ID\nrocket  get.acme.org/dl/{version}/{platform}  3 h ago  p1\n",
		46: "NAME    ADDRESS                    UPDATED  ID\nrocket  get.acme.org/dl/{version…  3 h ago  p1\n",
		30: "NAME\nrocket\n  address: get.acme.org/dl/{version}/{platform}\n  updated: 3 h ago  id: p1\n",
	} {
		assert.Equal(t, want, newTerminalTable(titles, rows, now).format(width), "%d columns", width)
	}
}

func TestShortTime(t *testing.T) {
	now := time.Date(2026, 11, 5, 12, 0, 0, 0, time.UTC)
	for offset, want := range map[time.Duration]string{
		time.Second:      "just now", // the node's clock may be ahead
		-5 * time.Minute: "5 min ago",
		7 * time.Hour:    "in 7 h",
		-48 * time.Hour:  "3 Nov 2026",
	} {
		assert.Equal(t, want, shortTime(now.Add(offset), now))
	}
}

func TestTerminalShowsIDsOnlyIfNamesRepeat(t *testing.T) {
	routes, err := kindNamed("route")
	require.NoError(t, err)
	route := func(path string) any { return map[string]any{"id": "r", "incoming_path": path} }

	assert.Equal(t, []string{"incoming_path"}, routes.terminalColumns([]any{route("/a"), route("/b")}, true))
	assert.Equal(t, []string{"incoming_path", "id"}, routes.terminalColumns([]any{route("/a"), route("/a")}, true))
}

func TestOnlyLongCellsLeaveTheLastColumn(t *testing.T) {
	table := terminalTable{{"VERSION", "STATE"}, {"1.1", "served"}, {"1.0", "withdrawn: stolen token"}}
	assert.Equal(t, "VERSION  STATE\n1.1      served\n1.0\n  state: withdrawn:\n    stolen token\n", table.format(20))
}
