package ingest

import (
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/routing/event"
)

func TestFeedShowsAPullOnceIfItsIndexArrivesLast(t *testing.T) {
	var feed Feed
	events, cancel := feed.Subscribe()
	defer cancel()

	began := time.Now()
	for _, step := range []struct {
		name    string
		source  byte
		after   time.Duration
		counted bool
	}{
		{name: "the manifest", source: 1, after: time.Second, counted: true},
		{name: "its index", source: 1},
		{name: "another machine", source: 2, counted: true},
		{name: "a later pull", source: 1, after: 2 * time.Minute, counted: true},
	} {
		pull := &event.Event{Type: event.ManifestFetch, Time: began.Add(step.after), SourceID: [16]byte{step.source}, PackageID: "kite"}
		feed.send([]store.Row{{Event: pull, Counted: true}})

		if got := (<-events).Counted; got != step.counted {
			t.Errorf("%s: counted is %v, want %v", step.name, got, step.counted)
		}
	}
}
