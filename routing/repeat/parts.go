package repeat

import (
	"math"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

// An updater such as electron-updater reads the block map of the new file, and then fetches the ranges that differ from the installed
// file. If that fails, it fetches the whole file. Programs send their own User-Agent, so only these requests identify an update.

const (
	blockMapSuffix = ".blockmap"
	maxBlockMaps   = 4096

	// maxEmbeddedMap limits the size of the block map in an AppImage, in bytes. A map takes about a thousandth of its file. The parts
	// of download managers are usually larger.
	maxEmbeddedMap = 1 << 20

	// wholeFile is the range that asks for all of a file.
	wholeFile = "bytes=0-"
)

// blockMap is a block map that a client has read, and that no range has followed yet.
type blockMap struct {
	at     time.Time
	offset uint64 // where the map begins in the file; the largest value if the map is a file of its own
}

// fetchParts are the programs that fetch a file in small or scattered ranges, of which none looks like the start of a download.
var fetchParts = map[string]bool{
	"BITS":             true,
	"App Installer":    true,
	"electron-builder": true,
}

// foldPart handles a range request for [Tracker.FoldInstallation]. isScattered is false if the range doesn't belong to a download
// in scattered parts, and e is then unchanged.
func (r *Tracker) foldPart(e *event.Event, ranges, query string) (standsForDownload, isScattered bool) {
	parts := r.key(e, "parts", e.Path, query)
	offset, size := firstRange(ranges)
	isMultiple := strings.Contains(ranges, ",")
	mayBeEmbeddedMap := isAppImage(e.Path) && !isMultiple && offset > 0 && size > 0 && size < maxEmbeddedMap

	switch {
	case r.takeBlockMap(e, offset):
		// Each block map begins an update, so several machines at one address count separately.
		r.remember(parts, e, PartsTime)
		return true, true

	case mayBeEmbeddedMap && r.mayReadMap(e, ranges, parts):
		// An AppImage ends with its block map. The file's size is unknown, so only a following range that lies before this one
		// shows that this one was the map.
		r.addBlockMap(e, e.Path, offset)
		return false, true

	case fetchParts[e.Client], isMultiple, r.seen(parts, e, PartsTime):
		// The first of many ranges stands for the download.
		repeated := r.remember(parts, e, PartsTime)
		if repeated {
			exclude(e, event.Range)
		}
		return !repeated, true
	}
	return false, false
}

// mayReadMap reports whether a small range of an AppImage may be its block map: it is the client's first request for the file, or the
// same range as that request. The updaters behind one address all read the same map, whereas the parts of a download differ.
func (r *Tracker) mayReadMap(e *event.Event, ranges string, parts uint64) bool {
	sameRange := r.key(e, "map", e.Path, ranges)
	isFirst := !r.seen(parts, e, PartsTime) && !r.seen(r.key(e, "begun", e.Path), e, PartsTime)
	if !isFirst && !r.seen(sameRange, e, PartsTime) {
		return false
	}

	r.remember(sameRange, e, PartsTime)
	return true
}

// foldFallback excludes the first request for a whole file that follows a counted range of it. e must count, or stand for a
// download.
func (r *Tracker) foldFallback(e *event.Event, ranges, query string) {
	key := r.key(e, "range", e.Path, query)
	switch {
	case ranges != "" && ranges != wholeFile:
		r.remember(key, e, PartsTime)
	case e.Countable && r.take(key, e, PartsTime):
		exclude(e, event.Range)
	}
}

// noteFile remembers what tells an update from other ranges: that a client has read a .blockmap file, or that it has begun an
// ordinary download, whose further parts may come in any order.
func (r *Tracker) noteFile(e *event.Event, standsForDownload bool) {
	described, isBlockMap := strings.CutSuffix(e.Path, blockMapSuffix)
	isRead := e.Uncounted != event.Head && e.Uncounted != event.Method

	switch {
	case isBlockMap && isRead:
		r.addBlockMap(e, described, math.MaxUint64)

	case e.Countable && !standsForDownload:
		r.takeBlockMap(e, 0) // the client fetches the whole file after all, so a range would only resume it
		if isAppImage(e.Path) {
			r.remember(r.key(e, "begun", e.Path), e, PartsTime)
		}
	}
}

// addBlockMap remembers that the client of e has read the block map of the file at a path.
func (r *Tracker) addBlockMap(e *event.Event, file string, offset uint64) {
	key := r.key(e, file)

	r.mu.Lock()
	defer r.mu.Unlock()
	r.blockMaps.Add(key, blockMap{at: e.Time, offset: offset})
}

// takeBlockMap reports whether the range of e, which begins at offset, is the first after the file's block map. If so, it forgets
// the map.
func (r *Tracker) takeBlockMap(e *event.Event, offset uint64) bool {
	key := r.key(e, e.Path)

	r.mu.Lock()
	defer r.mu.Unlock()

	read, ok := r.blockMaps.Get(key)
	follows := ok && offset < read.offset && e.Time.Sub(read.at).Abs() < PartsTime
	if follows {
		r.blockMaps.Remove(key)
	}
	return follows
}

func isAppImage(file string) bool { return strings.EqualFold(path.Ext(file), ".AppImage") }

// firstRange returns where the first range of a Range header begins, and its size in bytes. Each is zero if the header doesn't
// state it.
func firstRange(header string) (offset, size uint64) {
	_, ranges, _ := strings.Cut(header, "=")
	one, _, _ := strings.Cut(ranges, ",")
	from, to, _ := strings.Cut(strings.TrimSpace(one), "-")

	offset, err := strconv.ParseUint(from, 10, 63)
	if err != nil {
		return 0, 0
	}
	last, err := strconv.ParseUint(to, 10, 63)
	if err != nil || last < offset {
		return offset, 0
	}
	return offset, last - offset + 1
}
