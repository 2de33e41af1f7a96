// Package repeat decides whether a request is part of an earlier download, so that one installation counts once. It marks the
// events that don't count, and leaves recording them to the caller.
package repeat

import (
	"cmp"
	"hash/maphash"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/lru"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Tracker remembers recent downloads, because some programs fetch a file several times, or only parts of
// it, for one installation. It is safe for concurrent use.
type Tracker struct {
	seed    maphash.Seed
	scripts *scriptRuns

	mu      sync.Mutex
	recent  [maxRepeats]sighting                      // indexed by key; a collision overwrites the slot, to avoid allocations; guarded by mu
	updates lru.Unlocked[uint64, *event.Event]        // the last delta file of each update, see [Tracker.FoldUpdate]; guarded by mu
	pools   lru.Unlocked[uint64, []*poolInstallation] // recent installations by client, oldest first; guarded by mu

	blockMaps lru.Unlocked[uint64, blockMap] // by client and described file; guarded by mu
}

// sighting is when a client last requested something.
type sighting struct {
	key uint64
	at  int64 // Unix time in nanoseconds
}

const (
	// Window is the time within which a second fetch belongs to the same installation.
	Window = time.Minute

	// PartsTime is the longest pause between the parts of one download.
	PartsTime = time.Hour
)

const (
	maxRepeats = 1 << 16

	maxUpdates = 2048
	updateTime = 10 * time.Minute // the longest pause between two files of one update
)

// isDifference reports whether a file is a delta, which contains the difference between two versions: Rocket1.2-1.1.delta of
// Sparkle, Rocket-1.2.0-delta.nupkg of Velopack and Squirrel, rocket-1.1-1.2.partial.mar of Mozilla.
func isDifference(file string) bool {
	name := strings.ToLower(path.Base(file))
	extension := path.Ext(name)
	stem := strings.TrimSuffix(name, extension)

	switch extension {
	case ".delta", ".xdelta", ".vcdiff", ".bsdiff":
		return strings.ContainsAny(stem, digits)
	}

	separator := strings.LastIndexAny(stem, "-._")
	lastWord := stem[separator+1:]
	isMarked := separator > 0 && (lastWord == "delta" || lastWord == "partial")
	return isMarked && extension != "" && !strings.ContainsAny(extension, digits) && strings.ContainsAny(stem, digits)
}

const digits = "0123456789"

// homebrew is the client name of Homebrew, which follows redirects with HEAD and then downloads from the final URL.
const homebrew = "Homebrew"

// fetchTwice are the programs that read a file for its metadata first, and then again. Chocolatey even reads it three times: for its
// name, its headers and its content.
var fetchTwice = map[string]bool{
	homebrew: true,
	"npm":    true,
	"pnpm":   true,
	"yarn":   true,
	"bun":    true,
	"uv":     true,
	"poetry": true,
	"pdm":    true,
	"pipenv": true,

	"Chocolatey": true,
}

// takeOver are the download managers to which a browser hands a download that it has begun.
var takeOver = map[string]bool{
	"AndroidDownloadManager": true,
	"Dalvik":                 true,
	"aria2":                  true,
	"JDownloader":            true,
}

// NewTracker returns a tracker that has seen no download.
func NewTracker() *Tracker {
	return &Tracker{
		seed:    maphash.MakeSeed(),
		scripts: newScriptRuns(),
		updates: lru.NewUnlocked[uint64, *event.Event](maxUpdates, nil),
		pools:   lru.NewUnlocked[uint64, []*poolInstallation](maxPoolClients, nil),

		blockMaps: lru.NewUnlocked[uint64, blockMap](maxBlockMaps, nil),
	}
}

// FoldUpdate counts an update as one download, of the version that ends up installed. Updaters fetch a delta for each version in
// between, and fall back to the whole program if the deltas don't apply.
//
// For example, an updater fetches the delta to 1.1, which counts, and then the delta to 1.2. On the second request, FoldUpdate
// returns the event for 1.1, marked as not counting. The caller must record that event again, so that it replaces the stored
// event with the same unique ID. If e doesn't continue an update, FoldUpdate returns nil.
func (r *Tracker) FoldUpdate(e *event.Event, file string) (replaced *event.Event) {
	if e.Type != event.BinaryDownload || !e.Countable || e.SourceID == [16]byte{} {
		return nil
	}
	difference := isDifference(file)

	r.mu.Lock()
	defer r.mu.Unlock()
	if !difference && r.updates.Len() == 0 {
		return nil
	}

	key := r.updateKey(e, file)
	last, ok := r.updates.Get(key)
	if ok && e.Time.Sub(last.Time).Abs() < updateTime {
		// A second request for the same delta comes from another installation at this address.
		order := versioning.CompareNumbers(e.Version, last.Version)
		fallsBackToWhole := order == 0 && !difference
		if order > 0 || fallsBackToWhole {
			replaced = last
			replaced.ID = event.NewID(e.Time)
			exclude(replaced, event.Range)
		}
	}

	// The whole program ends an update. After a delta, another file may follow.
	if !difference {
		r.updates.Remove(key)
		return replaced
	}

	e.UniqueID = cmp.Or(e.UniqueID, "update:"+event.FormatID(e.ID))
	r.updates.Add(key, CloneEvent(e))
	return replaced
}

// updateKey identifies the updater of e, and the program that it updates: the file's name up to the version.
func (r *Tracker) updateKey(e *event.Event, file string) uint64 {
	program := file[strings.LastIndexByte(file, '/')+1:]
	if i := strings.IndexAny(program, digits); i > 0 {
		program = program[:i]
	}
	program = strings.TrimRight(program, "-_.")

	var h maphash.Hash
	h.SetSeed(r.seed)
	h.Write(e.SourceID[:])
	h.WriteString(e.PackageID + "\n" + e.UserAgent + "\n" + program)
	return h.Sum64()
}

// FoldInstallation counts the requests of one installation as one download: it excludes e if an earlier request already counts.
// It returns true if e is a HEAD or range request that stands for the whole download. The caller must then decide again whether e
// counts, ignoring the method and the range. Requests are for the same file if their paths and queries are equal.
func (r *Tracker) FoldInstallation(e *event.Event, h http.Header, file, query string) (standsForDownload bool) {
	if e.Type != event.BinaryDownload {
		return false
	}

	// One pull from an OSTree repository fetches many files. The first one counts.
	if e.Countable && IsOSTree(e, h) {
		repeated := r.remember(r.key(e, "ostree", h.Get(FlatpakRef)), e, updateTime)
		if repeated {
			exclude(e, event.Range)
		}
		return false
	}

	if e.SourceID == [16]byte{} {
		return false
	}

	ranges := h.Get("Range")
	standsForDownload = r.foldRequest(e, ranges, file, query)
	if e.Countable || standsForDownload {
		r.foldFallback(e, ranges, query)
	}
	r.noteFile(e, standsForDownload)
	return standsForDownload
}

// foldRequest is the part of [Tracker.FoldInstallation] that depends on how a client fetches a file. ranges is the Range header.
func (r *Tracker) foldRequest(e *event.Event, ranges, file, query string) (standsForDownload bool) {
	isPart := ranges != "" && (e.Countable || e.Uncounted == event.Range)

	switch {
	case strings.HasSuffix(file, ".zsync"):
		// The .zsync file counts, because zsync fetches the changed parts from a URL in that file, which often bypasses the gateway.
		if !e.Countable {
			return false
		}
		r.remember(r.key(e, "zsync"), e, updateTime)
		repeated := r.remember(r.key(e, "twice", e.Path, query), e, Window)
		if repeated {
			exclude(e, event.SamePull)
		}
		return false

	case isPart && r.seen(r.key(e, "zsync"), e, updateTime):
		// These are the changed parts, after the .zsync file.
		r.remember(r.key(e, "zsync"), e, updateTime)
		exclude(e, event.Range)
		return false

	case isPart:
		if standsForDownload, isScattered := r.foldPart(e, ranges, query); isScattered {
			return standsForDownload
		}
	}

	isBrowser := e.ClientClass == string(useragent.Browser)
	isHomebrewHead := e.Client == homebrew && e.Uncounted == event.Head

	switch {
	case fetchTwice[e.Client] && e.Countable, isHomebrewHead:
		// The first of two requests stands for the download.
		repeated := r.remember(r.key(e, "twice", e.Path, query), e, Window)
		if !repeated {
			return !e.Countable
		}
		exclude(e, event.SamePull)

	case !e.Countable:
		// There is nothing to exclude.

	case takeOver[e.Client], isPart && isBrowser:
		// A browser has begun the download, and a download manager continues. Some download managers send the browser's User-Agent.
		if r.seen(r.keyAt(e.EndpointID, e, "browser", e.Path, query), e, Window) {
			exclude(e, event.SamePull)
		}

	case isBrowser:
		r.remember(r.keyAt(e.EndpointID, e, "browser", e.Path, query), e, Window)
	}
	return false
}

// Forget undoes [Tracker.FoldInstallation] for a request that has got no file, so that the client's next attempt counts.
func (r *Tracker) Forget(e *event.Event, query string) {
	for _, what := range []string{"twice", "parts", "range"} {
		r.take(r.key(e, what, e.Path, query), e, PartsTime)
	}
	r.take(r.keyAt(e.EndpointID, e, "browser", e.Path, query), e, PartsTime)
}

// FoldPythonFile is [Tracker.FoldInstallation] for the requests to a package index. An installer that has already fetched a file's
// metadata downloads the file itself only once, so each of its requests for the file is an installation.
func (r *Tracker) FoldPythonFile(e *event.Event, h http.Header) (standsForDownload bool) {
	if !fetchTwice[e.Client] {
		return r.FoldInstallation(e, h, e.Path, "")
	}

	file, isMetadata := strings.CutSuffix(e.Path, ".metadata")
	isServedPart := e.Uncounted == event.Range && e.Status == http.StatusPartialContent
	key := r.key(e, "metadata", file)

	switch {
	case isMetadata && e.Status < http.StatusBadRequest, isServedPart:
		r.remember(key, e, PartsTime)
		return false
	case r.seen(key, e, PartsTime):
		return false
	}
	return r.FoldInstallation(e, h, e.Path, "")
}

// CloneEvent returns a copy of e that stays valid when the next request reuses e.
func CloneEvent(e *event.Event) *event.Event {
	clone := *e
	clone.Variables = slices.Clone(e.Variables)
	return &clone
}

// exclude keeps an event from counting.
func exclude(e *event.Event, reason string) {
	e.Uncounted, e.Countable = reason, false
}

// key identifies what the source of e requested from its package.
func (r *Tracker) key(e *event.Event, what ...string) uint64 {
	return r.keyAt(e.SourceID, e, what...)
}

// keyAt is like [Tracker.key], but the caller chooses the pseudonym. Programs on one machine have different source
// IDs, but share an endpoint ID.
func (r *Tracker) keyAt(who [16]byte, e *event.Event, what ...string) uint64 {
	var h maphash.Hash
	h.SetSeed(r.seed)
	h.Write(who[:])
	h.WriteString(e.PackageID)
	h.WriteString(e.Domain)
	for _, s := range what {
		h.WriteByte(0)
		h.WriteString(s)
	}
	return h.Sum64()
}

// seen reports whether key was remembered close to the time of e. The parameter "within" is the maximum time difference.
func (r *Tracker) seen(key uint64, e *event.Event, within time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.recent[key%maxRepeats].isRecent(key, e, within)
}

// remember remembers a key at the time of e. It returns what [Tracker.seen] would have returned before.
func (r *Tracker) remember(key uint64, e *event.Event, within time.Duration) (repeated bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	last := &r.recent[key%maxRepeats]
	repeated = last.isRecent(key, e, within)
	*last = sighting{key: key, at: e.Time.UnixNano()}
	return repeated
}

// take is like [Tracker.seen], but forgets the key, so that it is found only once.
func (r *Tracker) take(key uint64, e *event.Event, within time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	last := &r.recent[key%maxRepeats]
	found := last.isRecent(key, e, within)
	if found {
		*last = sighting{}
	}
	return found
}

// isRecent reports whether s is a sighting of key close to the time of e. The sighting may be later than e, because the lines of
// a log aren't in order.
func (s sighting) isRecent(key uint64, e *event.Event, within time.Duration) bool {
	return s.key == key && time.Duration(e.Time.UnixNano()-s.at).Abs() < within
}
