package repeat

import (
	"cmp"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/lru"
	"github.com/tallygate/tallygate/routing/event"
)

// AddScript remembers the event of a project's own install script, which counts until its build follows.
func (r *Tracker) AddScript(e *event.Event) { r.scripts.addScript(e) }

// AddBuild remembers the download of a build, and returns the events of the scripts that no longer count because of it. The caller
// must record them again.
func (r *Tracker) AddBuild(e *event.Event) (replaced []*event.Event) { return r.scripts.addBuild(e) }

// scriptRuns counts a project's own install script and the build that it fetches as one download. The build is the event that
// counts, because it shows the platform. But a script may fetch its build elsewhere, so the script counts until a build follows.
type scriptRuns struct {
	seed maphash.Seed

	mu      sync.Mutex                           // guards the fields below
	scripts lru.Unlocked[uint64, []*event.Event] // the scripts that still count, by machine
	kept    int                                  // the number of events in scripts
	builds  [maxBuilds]sighting                  // each machine's last build; a collision overwrites the slot, to avoid allocations
}

// Limits of what [scriptRuns] remembers. A script that is forgotten keeps counting.
const (
	maxScripts          = 4096
	maxScriptsOfMachine = 256 // the jobs of a CI system may share an address
	maxBuilds           = 8192
)

func newScriptRuns() *scriptRuns {
	s := &scriptRuns{seed: maphash.MakeSeed()}
	s.scripts = lru.NewUnlocked(maxScripts, func(_ uint64, events []*event.Event) { s.kept -= len(events) })
	return s
}

// key identifies the machine and the package of e. The key includes neither the client nor the domain: curl may fetch the script
// from one domain, and wget the build from another. Bots are kept apart, because reports leave out their builds. ok is false if e
// doesn't count, or its address is unknown.
func (s *scriptRuns) key(e *event.Event) (key uint64, ok bool) {
	if !e.Countable || e.EndpointID == [16]byte{} {
		return 0, false
	}

	type machine struct {
		endpoint  [16]byte
		packageID string
		bot       bool
	}
	return maphash.Comparable(s.seed, machine{e.EndpointID, e.PackageID, e.Bot}), true
}

// addScript remembers the event of an install script, and gives it a unique ID by which it can be replaced. The lines of a log
// aren't in order, so the build may be known already. In that case, addScript excludes e at once.
func (s *scriptRuns) addScript(e *event.Event) {
	key, ok := s.key(e)
	if !ok {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	build := s.builds[key%maxBuilds]
	if build.key == key && followsScript(time.Unix(0, build.at), e) {
		exclude(e, event.SamePull)
		return
	}

	waiting := slices.DeleteFunc(s.take(key), func(script *event.Event) bool { return e.Time.Sub(script.Time) >= Window })
	if len(waiting) < maxScriptsOfMachine {
		e.UniqueID = cmp.Or(e.UniqueID, "script:"+event.FormatID(e.ID))
		waiting = append(waiting, CloneEvent(e))
	}
	s.put(key, waiting)
}

// addBuild remembers the download of a build, and returns the events of the scripts that no longer count because of it. The caller must
// record these events again, as with [Tracker.FoldUpdate]. Several events are returned if someone read the script before running it.
func (s *scriptRuns) addBuild(e *event.Event) (replaced []*event.Event) {
	key, ok := s.key(e)
	if !ok {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.builds[key%maxBuilds] = sighting{key: key, at: e.Time.UnixNano()}

	var waiting []*event.Event
	for _, script := range s.take(key) {
		if !followsScript(e.Time, script) {
			waiting = append(waiting, script)
			continue
		}

		// Stores keep the event with the greater ID. Add a microsecond, because the script and the build may have the same time.
		script.ID = event.NewID(e.Time.Add(time.Microsecond))
		exclude(script, event.SamePull)
		replaced = append(replaced, script)
	}
	s.put(key, waiting)
	return replaced
}

// followsScript reports whether a request at the given time came soon enough after a script to have been made by it.
func followsScript(at time.Time, script *event.Event) bool {
	delay := at.Sub(script.Time)
	return delay >= 0 && delay < Window
}

// take removes and returns the scripts of a machine. The caller holds mu.
func (s *scriptRuns) take(key uint64) []*event.Event {
	events, _ := s.scripts.Peek(key)
	s.scripts.Remove(key)
	return events
}

// put is the reverse of [scriptRuns.take]. It forgets the oldest machines to make room.
func (s *scriptRuns) put(key uint64, events []*event.Event) {
	if len(events) == 0 {
		return
	}

	s.scripts.Add(key, events)
	s.kept += len(events)
	for s.kept > maxScripts {
		s.scripts.RemoveOldest()
	}
}
