package compare

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/routing/protocol/smallfile"
)

// Request holds the parts of an HTTP request that may affect a server's answer.
type Request struct {
	Method    string `json:"method"`
	URL       string `json:"url"`
	UserAgent string `json:"user_agent,omitempty"`
}

// Answer is the response at the end of the redirects within a domain.
type Answer struct {
	Status    int      `json:"status"`             // 508 if the redirects don't end
	Location  string   `json:"location,omitempty"` // of a redirect
	Via       []string `json:"via,omitempty"`      // the targets of the redirects that were followed
	Type      string   `json:"type,omitempty"`     // of the body, in lower case and without parameters; empty: unknown
	SHA256    string   `json:"sha256,omitempty"`   // of the body; empty: unknown
	Partial   bool     `json:"partial,omitempty"`  // SHA256 covers only the beginning of a large body
	Size      int64    `json:"size,omitempty"`     // of the body, in bytes; 0: empty or unknown
	FrontPage bool     `json:"front_page,omitempty"`
	LacksFile bool     `json:"lacks_file,omitempty"` // the status is 404, although a route matches

	Script      bool   `json:"script,omitempty"`     // the body begins with #!
	LeadsBack   bool   `json:"leads_back,omitempty"` // the gateway has fetched the body from the domain itself
	Disposition string `json:"content_disposition,omitempty"`
	Link        string `json:"link,omitempty"`
}

func (a Answer) isRedirect() bool { return a.Status/100 == 3 && a.Status != http.StatusNotModified }
func (a Answer) isContent() bool  { return a.Status/100 == 2 }
func (a Answer) isError() bool    { return a.Status >= http.StatusBadRequest }

// String returns the answer for people, as in "302 https://files.acme.org/1.2.tgz".
func (a Answer) String() string {
	s := strconv.Itoa(a.Status)
	switch {
	case a.Status == http.StatusLoopDetected:
		return "a loop of redirects"
	case a.Location != "":
		s += " " + a.Location
	case a.FrontPage:
		s += ", the front page"
	case a.isContent():
		s += a.describeBody()
	}

	if a.Disposition != "" {
		s += ", Content-Disposition: " + a.Disposition
	}
	if a.Link != "" {
		s += ", Link: " + a.Link
	}
	if len(a.Via) > 0 {
		s += " (via " + strings.Join(a.Via, ", ") + ")"
	}
	return s
}

// describeBody lists the body's type, size and digest, as far as they are known, with a comma before each.
func (a Answer) describeBody() (s string) {
	if a.Type != "" {
		s += ", " + a.Type
	}
	if a.Size > 0 {
		s += ", " + text.Count(a.Size, "byte", "bytes")
	}
	if a.SHA256 != "" {
		s += ", SHA-256 " + a.SHA256[:min(len(a.SHA256), 12)]
	}
	if a.Partial {
		s += " of the beginning"
	}
	return s
}

// maxHops is how many redirects are followed within a domain, and how many outside it.
const maxHops = 10

// Follow requests the start URL, and follows redirects as long as the callback "within" accepts their targets. The callback "ask"
// performs one request, and may return a relative location. If Follow returns an error, only the answer's Via field is set.
func Follow(start *url.URL, within func(*url.URL) bool, ask func(*url.URL) (Answer, error)) (Answer, error) {
	var via []string
	for at := start; len(via) <= maxHops; {
		a, err := ask(at)
		if err != nil {
			return Answer{Via: via}, err
		}

		a.Via = via
		if !a.isRedirect() {
			a.Location = ""
			return a, nil
		}

		next := resolve(at, a.Location)
		if next == nil {
			return a, nil
		}
		if !within(next) {
			a.Location = next.String()
			return a, nil
		}

		next.Fragment, next.RawFragment = "", "" // clients don't send it
		at, via = next, append(via, next.String())
	}
	return Answer{Status: http.StatusLoopDetected}, nil
}

// NewRequest returns a request with the fixed set of headers that both the gateway and the old server receive.
func NewRequest(ctx context.Context, method string, u *url.URL, userAgent string) *http.Request {
	target := *u
	target.User = nil // net/http would send it as a credential

	header := http.Header{
		"User-Agent": {userAgent},
		"Accept":     {"*/*"},
		"Dnt":        {"1"}, // the request may reach a gateway, which must not count it
	}
	r := &http.Request{Method: method, URL: &target, Host: u.Host, Header: header, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1}
	return r.WithContext(ctx)
}

// maxHashed is how many bytes of a body are compared. It covers every file that a route sends.
const maxHashed = smallfile.MaxSize

var errEnough = errors.New("the rest of the body isn't compared")

// Recorder is an [http.ResponseWriter] that keeps what an [Answer] needs.
type Recorder struct {
	header  http.Header
	status  int
	body    hash.Hash
	size    int
	partial bool
	script  bool
}

// NewRecorder returns a Recorder for one response.
func NewRecorder() *Recorder { return &Recorder{header: http.Header{}, body: sha256.New()} }

// Header implements [http.ResponseWriter].
func (r *Recorder) Header() http.Header { return r.header }

// WriteHeader implements [http.ResponseWriter].
func (r *Recorder) WriteHeader(status int) {
	if r.status < http.StatusOK {
		r.status = status
	}
}

// Write fails after [maxHashed] bytes, so that no large file is transferred.
func (r *Recorder) Write(p []byte) (int, error) {
	r.WriteHeader(http.StatusOK)

	if r.size == 0 {
		r.script = bytes.HasPrefix(p, []byte("#!"))
	}

	n, _ := r.body.Write(p[:min(len(p), maxHashed-r.size)]) // never fails
	r.size += n
	if n < len(p) {
		r.partial = true
		return n, errEnough
	}
	return n, nil
}

// Answer returns the recorded response. method is the HTTP method of the request.
func (r *Recorder) Answer(method string) Answer {
	r.WriteHeader(http.StatusOK)

	a := answerOf(r.status, r.header)
	if method == http.MethodGet && a.Status == http.StatusOK {
		r.addBody(&a)
	}
	return a
}

// addBody adds what was written to an answer.
func (r *Recorder) addBody(a *Answer) {
	a.SHA256, a.Partial = hex.EncodeToString(r.body.Sum(nil)), r.partial
	a.Script = r.script
	if !r.partial {
		a.Size = int64(r.size)
	}
}

// answerOf returns what the status and the headers of a response say.
func answerOf(status int, header http.Header) Answer {
	a := Answer{Status: status, Location: header.Get("Location")}
	if !a.isError() {
		a.Disposition, a.Link = header.Get("Content-Disposition"), strings.Join(header.Values("Link"), ", ")
	}
	if status == http.StatusOK {
		a.Type = mediaType(header.Get("Content-Type"))
		a.Size, _ = strconv.ParseInt(header.Get("Content-Length"), 10, 64) // unknown unless it is a number
	}
	return a
}
