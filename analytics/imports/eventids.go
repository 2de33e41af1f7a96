package imports

import (
	"encoding/binary"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

// eventIDs generates the event IDs for an access log. Among events with the same unique ID, each store keeps the event with the
// greatest event ID, in whatever order they arrive. For access logs, the first import of a line must win, so these IDs decrease
// over time, unlike all other event IDs. An ID is a version 8 UUID with the time of the import counted backwards, and a counter
// that decreases with each line.
//
// For example, Monday's log contains a download, and then a request for a part of the same file, which doesn't count. Tuesday's
// log begins with that second line, which alone looks like a download. If Tuesday's event won, the download would count twice,
// and undoing Tuesday's import would remove a line of Monday's. See TestLaterImportsDoNotChangeWhatCounts and
// TestLinesOfLogsCountOnce in node/api/importexport.
type eventIDs struct {
	began   uint64
	counter uint64
}

// The widths of an ID's fields. Times are in milliseconds since 1970.
const (
	timeBits    = 42
	counterBits = 38

	maxTime = 1<<timeBits - 1
)

func newEventIDs(now time.Time) *eventIDs {
	const half = 1 << (counterBits - 1)
	return &eventIDs{
		began:   maxTime - uint64(now.UnixMilli())&maxTime,
		counter: half + rand.Uint64N(half), // so that imports which begin together have different IDs
	}
}

// set sets the ID of a line's event.
func (s *eventIDs) set(e *event.Event) { e.ID = s.next(s.began) }

// setReplacing gives an event an ID that is greater than any ID from [eventIDs.set]. The event then replaces the stored event
// of its line, whichever import brought that line.
func (s *eventIDs) setReplacing(e *event.Event) { e.ID = s.next(maxTime) }

func (s *eventIDs) next(began uint64) (id [16]byte) {
	s.counter--

	// A UUID has 60 free bits in its first half, and 62 in its second (RFC 9562 section 5.8).
	const version, variant, lowBegan = 0x8000, 1 << 63, 62 - counterBits
	high := began >> lowBegan
	low := began&(1<<lowBegan-1)<<counterBits | s.counter

	binary.BigEndian.PutUint64(id[:8], high>>12<<16|version|high&0xfff)
	binary.BigEndian.PutUint64(id[8:], variant|low)
	return id
}

// markAsCopy changes the UUID version in the ID of an access log's event that arrives in a table, where its time may have been
// edited. Otherwise, stores would treat the event as coming straight from a log, and look for its duplicates only on the same
// day. See TestALoggedLineThatATableMovesToAnotherDayCountsOnce in node/api/importexport.
func markAsCopy(e *event.Event) {
	const versionByte, ofLogs, ofCopies = 6, 0x80, 0x90

	looksLogged := strings.HasPrefix(e.UniqueID, event.LoggedPrefix) && !event.Reimported(e.ImportID)
	if looksLogged && e.ID[versionByte]&0xf0 == ofLogs {
		e.ID[versionByte] |= ofCopies
	}
}
