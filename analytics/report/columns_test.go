package report

import (
	"slices"
	"testing"

	"github.com/tallygate/tallygate/routing/event"
)

func TestDimensionsAreTextColumnsOfSingleEvents(t *testing.T) {
	for d, name := range columns {
		if d.combinesVersions() || d == ByResolvedVersion {
			continue
		}

		c := event.ColumnNamed(name)
		if c == nil || c.Text == nil || !slices.Contains(EventColumns(), name) {
			t.Errorf("dimension %s: %s must be a text column in event.Columns that pages show", d, name)
		}
	}
}

func TestSingleEventsLackPseudonymsAndInternalColumns(t *testing.T) {
	for _, name := range []string{"origin_id", "endpoint_id", "unique_id", "latitude", "stream", "recorded"} {
		if _, err := EventText(name); err == nil {
			t.Errorf("column %s is offered", name)
		}
	}
}
