package report_test

import (
	"slices"
	"testing"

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
	if err != nil || !slices.Equal(got, []string{"1.0", "1.1"}) {
		t.Errorf("got %q, %v", got, err)
	}
}
