package imports

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

// Undo is the exclusion of an import that may have lines of access logs.
type Undo struct {
	At time.Time

	// Of is the import's last state, or nil if that is unknown.
	Of *Import
}

// covers reports whether the undone import may have the line of an event.
func (u *Undo) covers(e *event.Event) bool {
	i := u.Of
	if i == nil || i.Summary == nil || i.Appended { // other nodes may have appended other lines
		return true
	}
	return !e.Time.Before(i.Summary.From) && !e.Time.After(i.Summary.To) && slices.Contains(i.PackageIDs, e.PackageID)
}

// eventIDs makes the IDs of an access log's events. Of events with the same unique ID, each store keeps the one with the
// greatest ID, in whatever order they arrive. Here the first import of a line has to win: a later one may lack the lines
// before it, which decide whether it counts, and would move it to another import. But a line must replace that of an import
// which was undone.
//
// So an ID is a UUID of version 8 with three numbers: the time of the last undo that may concern the line, the time of the import
// counted backwards, and a counter that falls with each line.
type eventIDs struct {
	undos   []Undo
	began   uint64
	counter uint64
}

// The sizes of the numbers. Times are in milliseconds since 1970.
const (
	timeBits    = 42
	counterBits = 38

	maxTime = 1<<timeBits - 1
)

func newEventIDs(undos []Undo, now time.Time) *eventIDs {
	const half = 1 << (counterBits - 1)
	return &eventIDs{
		undos:   undos,
		began:   maxTime - uint64(now.UnixMilli())&maxTime,
		counter: half + rand.Uint64N(half), // so that imports which begin together have different IDs
	}
}

// set sets the ID of a line's event.
func (s *eventIDs) set(e *event.Event) { e.ID = s.next(e, s.began) }

// setReplacing gives an event an ID that wins over that of its line, from any import.
func (s *eventIDs) setReplacing(e *event.Event) { e.ID = s.next(e, maxTime) }

func (s *eventIDs) next(e *event.Event, began uint64) (id [16]byte) {
	var undone uint64
	for i := range s.undos {
		if s.undos[i].covers(e) {
			undone = max(undone, uint64(s.undos[i].At.UnixMilli())&maxTime)
		}
	}
	s.counter--

	// A UUID has 60 free bits in its first half, and 62 in its second (RFC 9562 section 5.8).
	const version, variant, lowBegan = 0x8000, 1 << 63, 62 - counterBits
	high := undone<<(60-timeBits) | began>>lowBegan
	low := began&(1<<lowBegan-1)<<counterBits | s.counter

	binary.BigEndian.PutUint64(id[:8], high>>12<<16|version|high&0xfff)
	binary.BigEndian.PutUint64(id[8:], variant|low)
	return id
}
