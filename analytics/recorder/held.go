package recorder

import (
	"sync"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

// A client fetches an image index, and then the manifest of its platform. The first request counts as the pull, but only
// the second shows the platform. So the event of the index waits here, and takes the platform of the manifests that follow.
//
// The index's event keeps its original time, so the delay doesn't change which rows the store counts. The events of platform
// manifests are recorded at once, so one of them counts as the pull if a crash loses the index's event.

const (
	holdTime = 5 * time.Second
	maxHeld  = 10_000 // further events are recorded at once
)

// heldIndexes are the events of image indexes that wait for their platform. The zero value is ready for use.
type heldIndexes struct {
	mu     sync.Mutex  // guards all fields; it is taken before Recorder.mu
	queue  []heldIndex // oldest first
	pulls  map[pullKey]*heldPulls
	serial uint64 // serial number of the newest held index
}

type heldIndex struct {
	event  *event.Event
	serial uint64
	due    time.Time
}

// pullKey identifies the requests that the store folds into one pull.
type pullKey struct {
	source             [16]byte
	packageID, version string
}

func pullKeyOf(e *event.Event) pullKey { return pullKey{e.SourceID, e.PackageID, e.Version} }

type platform struct{ os, arch string }

// heldPulls is the state shared by all held indexes that have the same pullKey.
type heldPulls struct {
	indexes int
	fetched map[platform]uint64 // the value of heldIndexes.serial at the platform's last request
}

// hold keeps a copy of an index's event. It returns the number of held events, or 0 if there is no room for this one.
func (h *heldIndexes) hold(e *event.Event) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.queue) >= maxHeld {
		return 0
	}

	if h.pulls == nil {
		h.pulls = map[pullKey]*heldPulls{}
	}
	key := pullKeyOf(e)
	if h.pulls[key] == nil {
		h.pulls[key] = &heldPulls{fetched: map[platform]uint64{}}
	}
	h.pulls[key].indexes++

	h.serial++
	h.queue = append(h.queue, heldIndex{event: e.Clone(), serial: h.serial, due: time.Now().Add(holdTime)})
	return len(h.queue)
}

// notePlatform remembers the platform of a manifest's event for the held indexes of the same pull.
func (h *heldIndexes) notePlatform(e *event.Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if pulls := h.pulls[pullKeyOf(e)]; pulls != nil {
		pulls.fetched[platform{e.Platform, e.Arch}] = h.serial
	}
}

// release calls record for each held event that is due at or before the given time. It returns a timer for the next held event,
// or nil if no event is left.
func (h *heldIndexes) release(by time.Time, record func(*event.Event)) <-chan time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()

	for len(h.queue) > 0 {
		oldest := h.queue[0]
		if oldest.due.After(by) {
			return time.After(time.Until(oldest.due))
		}
		h.queue[0] = heldIndex{} // frees the event
		h.queue = h.queue[1:]

		key := pullKeyOf(oldest.event)
		pulls := h.pulls[key]
		pulls.indexes--
		if pulls.indexes == 0 {
			delete(h.pulls, key)
		}

		if fetched := pulls.fetchedAfter(oldest.serial); len(fetched) == 1 {
			oldest.event.Platform, oldest.event.Arch = fetched[0].os, fetched[0].arch
		}
		record(oldest.event)
	}
	return nil
}

// fetchedAfter returns the platforms whose manifests were requested after the index with the given serial number.
func (p *heldPulls) fetchedAfter(index uint64) (list []platform) {
	for fetched, serial := range p.fetched {
		if serial >= index {
			list = append(list, fetched)
		}
	}
	return list
}

func (h *heldIndexes) count() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.queue)
}

// holdIndex holds back the event of an image index until its platform is known. If it returns false, the caller must record the
// event at once.
func (r *Recorder) holdIndex(e *event.Event) bool {
	r.mu.Lock()
	isEnding := r.closed || r.refusing > 0
	r.mu.Unlock()
	if isEnding || e.SourceID == [16]byte{} {
		return false
	}

	held := r.held.hold(e)
	if held == 1 {
		r.signal() // wake Serve, so that it sets a timer for the event
	}
	return held > 0
}
