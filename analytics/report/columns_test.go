package report

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/event"
)

func TestDimensionsAreTextColumnsOfSingleEvents(t *testing.T) {
	for d, name := range columns {
		if d.combinesVersions() || d == ByResolvedVersion {
			continue
		}

		c := event.ColumnNamed(name)
		require.NotNil(t, c, "dimension %s: %s must be in event.Columns", d, name)
		assert.NotNil(t, c.Text, "dimension %s: %s must be a text column", d, name)
		assert.Contains(t, EventColumns(), name, "dimension %s: pages must show its column", d)
	}
}

func TestSingleEventsLackPseudonymsAndInternalColumns(t *testing.T) {
	for _, name := range []string{"origin_id", "endpoint_id", "unique_id", "latitude", "stream", "recorded"} {
		if _, err := EventText(name); err == nil {
			t.Errorf("column %s is offered", name)
		}
	}
}
