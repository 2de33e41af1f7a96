package report_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
)

func TestVersionsAreThoseOfAllTheOwnersRequests(t *testing.T) {
	s := openStore(t, 0)
	writeEvents(t, s, 1, []*event.Event{
		served(event.BinaryDownload, nil),
		served(event.BinaryDownload, func(e *event.Event) { e.Version, e.Time = "1.0", noon.AddDate(-1, 0, 0) }),
		served(event.BinaryDownload, func(e *event.Event) { e.Version, e.Countable = "1.1", false }),
		served(event.BinaryDownload, func(e *event.Event) { e.Version, e.Owner, e.PackageID = "9.0", "orbit", "p2" }),
	})
	rollUp(t, s, november(20))

	got, err := report.New(s).Versions(t.Context(), report.Query{Owner: "acme", From: november(9), To: november(16)})
	require.NoError(t, err)
	assert.Equal(t, []string{"1.0", "1.1"}, got)
}
