package ingest

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/routing/event"
)

// feedLength is the number of events buffered for each subscriber. A subscriber whose buffer is full misses further events.
const feedLength = 256

// Feed sends stored events to subscribers. The zero value is ready to use.
type Feed struct {
	subscribed atomic.Int32 // number of subscribers

	mu          sync.Mutex // guards the fields below
	subscribers map[chan report.Latest]struct{}
	closed      bool
	pulls       []sentPull // the most recent pulls that were sent as counted
}

// Subscribe returns events as they are stored. A reader that doesn't keep up misses some. The
// channel is closed by [Feed.Close] and by cancel, which may be called more than once.
func (f *Feed) Subscribe() (events <-chan report.Latest, cancel func()) {
	c := make(chan report.Latest, feedLength)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		close(c)
		return c, func() {}
	}
	if f.subscribers == nil {
		f.subscribers = map[chan report.Latest]struct{}{}
	}
	f.subscribers[c] = struct{}{}
	f.subscribed.Add(1)
	return c, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if _, there := f.subscribers[c]; there {
			delete(f.subscribers, c)
			f.subscribed.Add(-1)
			close(c)
		}
	}
}

// Close ends all subscriptions.
func (f *Feed) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	for c := range f.subscribers {
		close(c)
	}
	f.subscribers = nil
}

// send passes rows to all subscribers. If a subscriber's channel is full, the subscriber misses the row.
func (f *Feed) send(rows []store.Row) {
	f.mu.Lock()
	defer f.mu.Unlock()
	// The channels can't hold more than the last feedLength events.
	for i := max(0, len(rows)-feedLength); i < len(rows); i++ {
		latest := toLatest(&rows[i])
		if latest.Counted && latest.Type == event.ManifestFetch {
			latest.Counted = f.notePull(rows[i].Event)
		}
		for c := range f.subscribers {
			select {
			case c <- latest:
			default:
			}
		}
	}
}

// sentPull is a pull that was sent as counted.
type sentPull struct {
	source             [16]byte
	packageID, version string
	time               time.Time
}

// notePull reports whether a counted row is the first row of its pull to be sent as counted. The recorder delays the event of an
// image index, so the store first counts the platform's manifest, and then the index instead. Subscribers can't take a row back,
// so they would otherwise show two pulls. The caller holds mu.
func (f *Feed) notePull(e *event.Event) (isFirst bool) {
	for _, sent := range f.pulls {
		samePull := sent.source == e.SourceID && sent.packageID == e.PackageID && sent.version == e.Version
		if samePull && sent.time.Sub(e.Time).Abs() < time.Minute {
			return false
		}
	}

	if e.SourceID != [16]byte{} {
		f.pulls = append(f.pulls, sentPull{e.SourceID, strings.Clone(e.PackageID), strings.Clone(e.Version), e.Time})
		f.pulls = f.pulls[max(0, len(f.pulls)-feedLength):]
	}
	return true
}

// toLatest copies the fields that pages show. It clones the strings because they share memory with their whole batch, which a
// slow subscriber would otherwise keep alive.
func toLatest(r *store.Row) report.Latest {
	s := func(v string) string { return strings.Clone(strings.ToValidUTF8(v, "\uFFFD")) }
	return report.Latest{
		ID: event.FormatID(r.ID), Time: r.Time.UTC(), Type: s(r.Type), Owner: s(r.Owner), PackageID: s(r.PackageID),
		Package: s(r.Package), Pixel: s(r.Pixel), Version: s(r.Version), Platform: s(r.Platform), Client: s(r.Client),
		Country: s(r.Country), Domain: s(r.Domain), Path: s(r.Path), Status: r.Status, Counted: r.Counted && r.Exclusion == "", Bot: r.Bot,
	}
}
