package report_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
)

func TestPulledHasWhatClientsAskedFor(t *testing.T) {
	request := func(reference, version, uncounted string, day int) *event.Event {
		return served(event.ManifestFetch, func(e *event.Event) {
			e.Reference, e.Version, e.Countable, e.Uncounted, e.Time = reference, version, uncounted == "", uncounted, noon.AddDate(0, 0, day)
		})
	}
	now := time.Now().Add(25 * time.Hour) // days can expire one day after their rollup
	s := openStore(t, now.Sub(noon.Add(-12*time.Hour)))
	writeEvents(t, s, 1, []*event.Event{
		request("1", "1", "", -2), request("sha256:b", "", "", -2), request("old", "old", "", -2),
		request("1", "1", "", 0), request("sha256:a", "1", "", 0), request("1", "", event.Failed, 0),
		request("sha256:pinned", "", "", 0), request("checked", "checked", event.Head, 0), request("sha256:child", "", event.Head, 0),
	})
	rollUp(t, s, now)
	_, err := s.Expire(t.Context(), now)
	require.NoError(t, err)
	q := report.Query{Owner: "acme", From: noon.Add(-12*time.Hour).AddDate(0, 0, -90), Filters: []report.Filter{{Dimension: report.ByPackage, Values: []string{"p1"}}}}
	got, err := report.New(s).Pulled(t.Context(), q, 10)
	want := []report.Pulled{{Reference: "1", Pulls: 2, Failed: 1}, {Reference: "sha256:pinned", Pulls: 1}, {Reference: "checked"}, {Reference: "old", Pulls: 1}}
	require.NoError(t, err)
	assert.Equal(t, want, got["p1"], "pulled references")

	for _, limit := range []int{2, 3} {
		got, err := report.New(s).Pulled(t.Context(), q, limit)
		compareResults(t, "the first references", got["p1"], want[:limit], err)
	}
}
