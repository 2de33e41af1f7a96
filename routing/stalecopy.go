package routing

import (
	"net/http"
	"time"
)

// A client with a copy of a file may ask for the file only if it has changed. The gateway redirects, and never sees the origin's
// answer. But a copy that is older than all files of the release must be stale, so that request is a download.
//
// The date of the release would be too late: files are often uploaded to a draft, and wget gives its copy the date of the upload.

// noteStaleCopy sets hasStaleCopy for a request that was redirected to a route's location. It doesn't wait.
func (rq *request) noteStaleCopy(location string) {
	copied, ok := rq.dateOfCopy()
	if ok {
		rq.hasStaleCopy = copied.Before(rq.firstUploadAt(location))
	}
}

// firstUploadAt returns the first upload of the release that a route's location leads to, or zero if that is unknown.
func (rq *request) firstUploadAt(location string) time.Time {
	if uploaded := rq.latestLink(location).FirstUpload; !uploaded.IsZero() {
		return uploaded
	}

	lists := rq.gateway.opts.Releases
	if uploaded := lists.FirstUpload(location); !uploaded.IsZero() {
		return uploaded
	}

	// A mirror or failover origin has the release that the outgoing URL names. If that URL is a latest link, it names none, and
	// the mirror may still have an earlier release.
	original, _, _ := rq.match.Expand(0) // if it fails, the empty URL names no release
	return lists.FirstUpload(original)
}

// dateOfCopy returns the date in If-Modified-Since. ok is false if there is none, or if the gateway has answered the condition
// itself instead of redirecting.
func (rq *clientRequest) dateOfCopy() (date time.Time, ok bool) {
	text := first(rq.r.Header["If-Modified-Since"])
	isRedirect := rq.status/100 == 3 && rq.status != http.StatusNotModified
	if text == "" || !isRedirect {
		return time.Time{}, false
	}

	date, err := http.ParseTime(text)
	if err != nil {
		date, err = time.Parse(time.RFC1123Z, text) // some clients write -0000 instead of GMT
	}
	return date, err == nil
}

// withoutConditions returns a copy of r that asks for the file in any case.
func withoutConditions(r *http.Request) *http.Request {
	plain := r.Clone(r.Context())
	plain.Header.Del("If-Modified-Since")
	plain.Header.Del("If-None-Match")
	return plain
}
