package store

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

func TestATextIsStoredAlikeAsAConstantAndAsAValue(t *testing.T) {
	s := open(t, Options{})
	sequence := uint64(0)

	// DuckDB replaces unusual spaces in a statement, outside of its strings.
	for _, text := range []string{"", "NULL", "'); --", `\'`, "$1 ? $$ /*", "\"'\u00a0\u200b\ufeff", "a'\n'b", "\x00\xff"} {
		for _, neighbor := range []string{text, "other"} {
			sent := func(text string) *event.Event {
				return &event.Event{Time: time.Now(), Path: text, UserAgent: text, Variables: []event.Variable{{Name: text, Value: "first"}, {Name: text, Value: text}}}
			}
			sequence++
			mustWrite(t, s, message(sequence, sent(text), sent(neighbor)))

			rows, err := readRows(t.Context(), s.engine.writer, "0", "events_raw WHERE sequence = ? AND position = 0", sequence)
			require.NoError(t, err, "%q", text)
			require.Len(t, rows, 1, "rows with the text %q", text)

			got, want := rows[0], clean(text)
			assert.Equal(t, want, got.Path, "path %q in a batch with %q", text, neighbor)
			assert.Equal(t, want, got.UserAgent, "user agent %q in a batch with %q", text, neighbor)
			assert.Equal(t, []event.Variable{{Name: want, Value: want}}, got.Variables, "variable %q in a batch with %q", text, neighbor)
		}
	}
}

func TestAnErasureThatCutsACharacterLeavesAValidText(t *testing.T) {
	s := open(t, Options{})
	e := downloadOf("1.0", time.Now())
	e.Page, e.Variables = "Street Café", []event.Variable{{Name: "place", Value: "Street%20Caf%C3"}}
	mustWrite(t, s, message(1, e))

	newCatalog(t).applyTo(t, s, catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: e.PackageID, Variable: "place"}})
	expectRows(t, s, "SELECT page FROM events", "{place}\uFFFD")
}
