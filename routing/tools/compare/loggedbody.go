package compare

import (
	"net/http"
	"regexp"
	"strings"

	"github.com/tallygate/tallygate/routing/accesslog"
)

// loggedBody is what a log line records about the body of a 200 response. It is zero for other responses.
//
// A logged size seldom equals the file's size. Headers and chunked encoding increase it, while compression and aborted downloads
// reduce it.
type loggedBody struct {
	mediaType string
	size      int64 // in bytes; 0: unknown

	isLength       bool // size is the header Content-Length, and not what was sent
	mayHaveHeaders bool // size may include the response headers
}

// Sizes in bytes.
const (
	minHeaders  = 50 // of a response
	maxHeaders  = 4 << 10
	minFraming  = 10       // what chunks or compression add to a body
	maxFraming  = 40       // plus 1% of the body's size
	maxBuffered = 16 << 10 // a body up to this size is logged as sent even if the client hangs up
)

// bodyOf returns what a request's line says about the body. It learns from each line whether the sizes in this log file include
// headers, which the format doesn't reveal: Debian's Apache counts headers in the combined format, and nginx doesn't.
func (c *Comparison) bodyOf(r *accesslog.Request) loggedBody {
	wasAnswered := r.Status >= http.StatusOK && r.Status < http.StatusBadRequest
	if wasAnswered && r.Size >= 0 && r.Size < minHeaders {
		c.sizesLackHeaders = true
	}

	if r.Status != http.StatusOK {
		return loggedBody{}
	}

	body := loggedBody{mediaType: strings.Clone(mediaType(r.ContentType))}
	switch {
	case r.Length > 0:
		body.size, body.isLength = r.Length, true
	case r.Method == http.MethodGet:
		body.size, body.mayHaveHeaders = max(r.Size, 0), !c.sizesLackHeaders
	}
	return body
}

// uncompressed matches the User-Agent of clients that ask for no compression by default.
var uncompressed = regexp.MustCompile(`^(?:curl|Wget)/|WindowsPowerShell/`)

// rulesOut reports whether the logged size proves that the client didn't get a file of the given size.
func (b loggedBody) rulesOut(size int64, userAgent string) bool {
	if b.size == 0 || size == 0 || b.size == size {
		return false
	}
	mayBeCompressed := !uncompressed.MatchString(userAgent)

	if b.size < size {
		mayBeAborted := !b.isLength && size > maxBuffered
		return !mayBeCompressed && !mayBeAborted
	}

	excess, maxExcess := b.size-size, maxFraming+size/100
	if b.mayHaveHeaders {
		maxExcess += maxHeaders
	}
	isExact := b.isLength || excess < minFraming
	return excess > maxExcess || isExact && !mayBeCompressed
}
