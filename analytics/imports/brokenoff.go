package imports

import (
	"hash/maphash"
	"maps"

	"github.com/tallygate/tallygate/routing/event"
)

// Response is a response with status 200 in an access log. Servers log that status even if the client leaves early.
type Response struct {
	Path   string // empty: the line has no such response
	Sent   int64  // bytes
	Length int64  // of the whole file; 0: unknown
}

// responses detects downloads that seem to have been interrupted. They still count, like downloads that the gateway redirects.
type responses struct {
	short map[string]int64 // number of responses that are shorter than their logged length, by package

	// If the log omits a file's length, the file's largest response serves as its length. That response may come last, so the
	// sizes are collected and compared at the end.
	files map[uint64]sentFile
	sizes map[sentSize]int64 // how often each size occurs
}

type sentFile struct {
	pkg     string
	largest int64
}

type sentSize struct {
	file  uint64
	bytes int64
}

// maxSizes limits the memory of [responses] to about 20 MB. Further sizes aren't examined.
const maxSizes = 200_000

func newResponses() *responses {
	return &responses{short: map[string]int64{}, files: map[uint64]sentFile{}, sizes: map[sentSize]int64{}}
}

// add notes the response of an event that counts.
func (t *responses) add(e *event.Event, sent Response) {
	if sent.Path == "" || e.Type != event.BinaryDownload {
		return
	}
	if sent.Length > 0 {
		if sent.Sent < sent.Length {
			t.short[e.Package]++
		}
		return
	}

	file := maphash.Comparable(hashSeed, [...]string{e.PackageID, sent.Path, e.Version, e.Platform}) // the query string may select the file
	size := sentSize{file, sent.Sent}
	if len(t.sizes) < maxSizes || t.sizes[size] > 0 {
		t.sizes[size]++
		t.files[file] = sentFile{e.Package, max(t.files[file].largest, sent.Sent)}
	}
}

// brokenOff returns the number of downloads that seem to have been interrupted, by package.
func (t *responses) brokenOff() map[string]int64 {
	counts := maps.Clone(t.short)
	for size, n := range t.sizes {
		file := t.files[size.file]

		// Allow some tolerance, because many logs include the headers in the size. Also, a size that recurs and isn't tiny is
		// probably a complete response: the file may have been replaced, or compressed for some clients.
		isShort := file.largest-size.bytes > max(file.largest/10, 32<<10)
		isOtherContent := n >= 3 && size.bytes >= file.largest/5
		if isShort && !isOtherContent {
			counts[file.pkg] += n
		}
	}
	return counts
}
