package routing

import (
	"hash/maphash"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// repeats remembers recent downloads, because some programs fetch a file several times, or only parts of
// it, for one installation.
type repeats struct {
	seed maphash.Seed

	mu      sync.Mutex
	recent  [maxRepeats]sighting                 // by their key; one replaces another, so that none allocates; guarded by mu
	updates *simplelru.LRU[uint64, *event.Event] // the last difference of an update, see [repeats.update]; guarded by mu
}

// sighting is when a client last requested something.
type sighting struct {
	key uint64
	at  int64 // Unix time in nanoseconds
}

const (
	maxRepeats = 1 << 16
	repeatTime = time.Minute // in which a program fetches a file again for the same installation
	partsTime  = time.Hour   // in which it fetches all parts

	maxUpdates = 2048
	updateTime = 10 * time.Minute // between two files of one update
)

// difference finds files with the difference between two versions: Rocket1.2-1.1.delta of Sparkle,
// Rocket-1.2.0-delta.nupkg of Velopack and Squirrel, rocket-1.1-1.2.partial.mar of Mozilla.
var difference = regexp.MustCompile(`(?i)[0-9][^/]*(?:\.(?:delta|xdelta|vcdiff|bsdiff)|[-._](?:delta|partial)\.[a-z]+)$`)

// homebrew asks by HEAD where the redirects lead, and downloads from there.
const homebrew = "Homebrew"

// fetchTwice are the programs that read a file for its metadata first, and then again.
var fetchTwice = map[string]bool{homebrew: true, "npm": true, "pnpm": true, "yarn": true, "bun": true, "uv": true, "poetry": true, "pdm": true, "pipenv": true}

// fetchParts are the programs that fetch a file in small or scattered ranges, of which none looks like the start of a download.
var fetchParts = map[string]bool{"BITS": true, "App Installer": true, "electron-builder": true}

// takeOver are the download managers to which a browser hands a download that it has begun.
var takeOver = map[string]bool{"AndroidDownloadManager": true, "Dalvik": true, "aria2": true, "JDownloader": true}

func newRepeats() *repeats {
	updates, err := simplelru.NewLRU[uint64, *event.Event](maxUpdates, nil)
	if err != nil {
		panic(err) // the size is a positive constant
	}
	return &repeats{seed: maphash.MakeSeed(), updates: updates}
}

// update makes an update one download, of the version that is installed in the end. Updaters fetch the
// differences to each version in between, and the whole program if these don't fit. If e continues an update,
// update returns the event of the file before, which no longer counts. It must be recorded again, and replaces
// the first one by its unique ID.
func (r *repeats) update(e *event.Event, file string) (before *event.Event) {
	if e.Type != event.BinaryDownload || !e.Countable || e.SourceID == [16]byte{} {
		return nil
	}
	part := difference.MatchString(file)
	r.mu.Lock()
	defer r.mu.Unlock()
	if !part && r.updates.Len() == 0 {
		return nil
	}
	name := file[strings.LastIndexByte(file, '/')+1:]
	if i := strings.IndexAny(name, "0123456789"); i > 0 {
		name = name[:i]
	}
	var h maphash.Hash
	h.SetSeed(r.seed)
	h.Write(e.SourceID[:])                                                                  //nolint:errcheck // never fails
	h.WriteString(e.PackageID + "\n" + e.UserAgent + "\n" + strings.TrimRight(name, "-_.")) //nolint:errcheck // never fails
	key := h.Sum64()
	last, ok := r.updates.Get(key)
	if ok && e.Time.Sub(last.Time) < updateTime {
		// The same difference again is for another installation at this address.
		newer := variables.CompareVersions(e.Version, last.Version)
		if newer > 0 || !part && newer == 0 {
			before = last
			before.ID, before.Countable, before.Uncounted = event.NewID(e.Time), false, event.Range
		}
	}
	if !part {
		r.updates.Remove(key)
		return before
	}
	e.UniqueID = "update:" + event.FormatID(e.ID)
	kept := *e
	kept.Variables = slices.Clone(e.Variables)
	r.updates.Add(key, &kept)
	return before
}

// fold makes an installation one download: it excludes e if an earlier request counts. It reports whether e is
// a HEAD or a range that stands for a download, so that it counts if its file does. Requests are for the same file if
// their paths and queries are equal.
func (r *repeats) fold(e *event.Event, h http.Header, file, query string) (starts bool) {
	if e.Type != event.BinaryDownload {
		return false
	}
	exclude := func(reason string) { e.Uncounted, e.Countable = reason, false }
	if e.Countable && isOSTree(e, h) {
		if r.seen(r.key(e, "ostree", first(h[flatpakRef])), e, updateTime, true) {
			exclude(event.Range)
		}
		return false
	}
	if e.SourceID == [16]byte{} {
		return false
	}
	ranges := first(h["Range"])
	isPart := ranges != "" && (e.Countable || e.Uncounted == event.Range)
	switch {
	case strings.HasSuffix(file, ".zsync"):
		// zsync gets the changed parts from where this file says, which is often not the gateway.
		if e.Countable {
			r.seen(r.key(e, "zsync"), e, updateTime, true)
			if r.seen(r.key(e, "twice", e.Path, query), e, repeatTime, true) {
				exclude(event.SamePull)
			}
		}
	case isPart && r.seen(r.key(e, "zsync"), e, updateTime, false):
		r.seen(r.key(e, "zsync"), e, updateTime, true)
		exclude(event.Range)
	case isPart && (fetchParts[e.Client] || strings.Contains(ranges, ",")):
		if !r.seen(r.key(e, "parts", e.Path, query), e, partsTime, true) {
			return true
		}
		exclude(event.Range)
	case fetchTwice[e.Client] && e.Countable, e.Client == homebrew && e.Uncounted == event.Head:
		if !r.seen(r.key(e, "twice", e.Path, query), e, repeatTime, true) {
			return !e.Countable
		}
		exclude(event.SamePull)
	case !e.Countable:
	case takeOver[e.Client], isPart && e.ClientClass == string(useragent.Browser): // some use the name of the browser
		if r.seen(r.keyAt(e.EndpointID, e, "browser", e.Path, query), e, repeatTime, false) {
			exclude(event.SamePull)
		}
	case e.ClientClass == string(useragent.Browser):
		r.seen(r.keyAt(e.EndpointID, e, "browser", e.Path, query), e, repeatTime, true)
	}
	return false
}

// key identifies what the source of e requested from its package.
func (r *repeats) key(e *event.Event, what ...string) uint64 {
	return r.keyAt(e.SourceID, e, what...)
}

// keyAt is like [repeats.key] for any pseudonym. The programs of a machine have different sources, but one endpoint.
func (r *repeats) keyAt(who [16]byte, e *event.Event, what ...string) uint64 {
	var h maphash.Hash
	h.SetSeed(r.seed)
	h.Write(who[:])            //nolint:errcheck // never fails
	h.WriteString(e.PackageID) //nolint:errcheck // never fails
	h.WriteString(e.Domain)    //nolint:errcheck // never fails
	for _, s := range what {
		h.WriteByte(0)   //nolint:errcheck // never fails
		h.WriteString(s) //nolint:errcheck // never fails
	}
	return h.Sum64()
}

// seen reports whether a key was remembered within some time before e, and optionally remembers it.
func (r *repeats) seen(key uint64, e *event.Event, within time.Duration, remember bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, now := &r.recent[key%maxRepeats], e.Time.UnixNano()
	seen := last.key == key && time.Duration(now-last.at) < within
	if remember {
		*last = sighting{key, now}
	}
	return seen
}

// flatpakRef is the header in which Flatpak names what it pulls, such as app/org.acme.Rocket/x86_64/stable.
const flatpakRef = "Flatpak-Ref"

// isOSTree reports whether a request is for an OSTree repository, from which one pull fetches many files.
func isOSTree(e *event.Event, h http.Header) bool {
	return e.Client == "libostree" || len(h[flatpakRef]) > 0
}

// installsCommit reports whether a request to an OSTree repository is for the content of an application, a runtime
// or a system. Translations, debug data and the catalog of applications come with those, or with checks for updates.
func installsCommit(path, ref string) bool {
	kind, rest, _ := strings.Cut(ref, "/")
	id, _, _ := strings.Cut(rest, "/")
	if ref != "" && kind != "app" && kind != "runtime" ||
		strings.HasSuffix(id, ".Locale") || strings.HasSuffix(id, ".Debug") || strings.HasSuffix(id, ".Sources") {
		return false
	}
	return strings.Contains(path, "/deltas/") || strings.HasSuffix(path, ".dirtree") || strings.HasSuffix(path, ".filez")
}
