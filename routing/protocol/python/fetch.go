package python

import (
	"context"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/url"
	"time"

	"github.com/tallygate/tallygate/routing/origin"
)

// Limits for fetching pages.
const (
	fetchTimeout = 60 * time.Second
	maxPerHost   = 16 // requests at the same time
)

var errAllDown = errors.New("all indexes of the project are down")

// isTooLarge reports whether a page wasn't read because of its size. Trying again doesn't help.
func isTooLarge(err error) bool {
	return errors.Is(err, errTooManyFiles) || errors.Is(err, origin.ErrTooLarge)
}

// statusError is the status of an origin's response that is neither a page nor 404.
type statusError int

func (e statusError) Error() string { return fmt.Sprintf("origin returned status %d", int(e)) }

// indexes are the package indexes that have a project, in order of preference.
type indexes struct {
	project   string
	urls      []string
	mirrors   int  // the number of mirrors at the start of urls; they are only for certain clients
	plainHTTP bool // the URLs may be http
}

// accept is the Accept header for requests to indexes. It prefers JSON, which contains more data and is faster to parse.
const accept = "application/vnd.pypi.simple.v1+json, application/vnd.pypi.simple.v1+html;q=0.2, text/html;q=0.1"

// fetch requests a project's page from the index ix.urls[position]. If prev came from the same index, the request is conditional.
func (h *Handler) fetch(ctx context.Context, ix indexes, position int, via string, prev *snapshot) (*snapshot, error) {
	index, err := url.Parse(ix.urls[position])
	if err != nil {
		return nil, err
	}
	if index.Scheme != "https" && !(index.Scheme == "http" && ix.plainHTTP) {
		return nil, fmt.Errorf("index %s does not use HTTPS", index.Host)
	}
	var validators origin.Validators
	conditional := prev != nil && prev.position == position && !prev.missing
	if conditional {
		validators = prev.validators
	}
	header := validators.Header()
	header.Set("Accept", accept)
	header.Set("Via", via)
	resp, err := h.client.Get(ctx, index.JoinPath(ix.project, "/").String(), header)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	snap := &snapshot{position: position, host: index.Host}
	switch {
	case resp.StatusCode == http.StatusNotModified && conditional:
		return prev, nil
	case resp.StatusCode == http.StatusNotFound || resp.StatusCode == http.StatusGone:
		snap.page, snap.missing = &page{}, true
		return snap, nil
	case resp.StatusCode != http.StatusOK:
		return nil, statusError(resp.StatusCode)
	}
	if snap.page, err = readPage(resp, ix.project); err != nil {
		return nil, err
	}
	snap.size = snap.page.bytes()
	snap.validators = origin.ValidatorsOf(resp)
	return snap, nil
}

// fileRequestHeader returns the header with which the gateway requests a file for a client's request.
func fileRequestHeader(r *http.Request) http.Header {
	return http.Header{"Accept-Encoding": {"identity"}, "Via": {origin.Via(r.Header)}}
}

// readPage parses the page in a response. Relative links are resolved against the final URL, after redirects.
func readPage(resp *http.Response, project string) (*page, error) {
	mediaType, _, err := mime.ParseMediaType(resp.Header.Get("Content-Type"))
	if err != nil {
		return nil, fmt.Errorf("%w: it has no content type", errBadPage)
	}
	parse := parseHTML
	switch mediaType {
	case "application/vnd.pypi.simple.v1+json", "application/json":
		parse = parseJSON
	case "application/vnd.pypi.simple.v1+html", "text/html", "application/xhtml+xml":
	default:
		return nil, fmt.Errorf("%w: it is %.80q", errBadPage, mediaType)
	}
	data, err := origin.ReadBody(resp, origin.MaxBody)
	if err != nil {
		return nil, err
	}
	base := *resp.Request.URL
	base.User = nil // relative links don't inherit credentials
	return parse(data, &base, project)
}
