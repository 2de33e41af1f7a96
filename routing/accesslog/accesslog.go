// Package accesslog reads the lines of access logs that web servers and CDNs write. It takes only the fields
// that it knows, and drops all others. Package routing decides what a request counts as.
//
// The format is recognized for each line, so a log may change its format, or contain other messages.
package accesslog

import (
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"regexp"
	"strings"
	"time"
)

// Request is what a line says about one request. Unknown values are zero.
type Request struct {
	Time   time.Time
	Addr   netip.Addr // of the client
	Host   string     // in lower case, without a port
	Method string
	Target string // the path and the query, as the client sent them
	Status int
	Size   int64       // of the response, in bytes; -1: unknown
	Header http.Header // the logged headers that decide what a request counts as
	ID     string      // the ID that a CDN gave to the request

	// Location is the response's Location header, as it was logged. It may be relative.
	Location string

	// Length is the size of the whole response body in bytes, even if only a part was sent.
	Length int64

	// ContentType is the response's Content-Type header.
	ContentType string

	// LogsRanges reports whether the log's format records the Range header.
	LogsRanges bool
	// LeadsBack reports whether Location points to the server that received the request.
	LeadsBack bool
	// Forwarded reports whether an untrusted forwarding header names a public client address that differs from Addr.
	Forwarded bool
	// HiddenByCloudflare reports whether Addr is Cloudflare's, and the line doesn't name the client.
	HiddenByCloudflare bool

	// ClientName is the text that was logged instead of an address, such as a host name. It must not be stored.
	ClientName string

	identity identity
}

// IsRedirect reports whether the response was a redirect.
func (r *Request) IsRedirect() bool {
	return r.Status > http.StatusMultipleChoices && r.Status < http.StatusBadRequest && r.Status != http.StatusNotModified
}

// Path returns the target without its query.
func (r *Request) Path() string {
	path, _, _ := strings.Cut(r.Target, "?")
	return path
}

// UserAgent returns the User-Agent header, or "".
func (r *Request) UserAgent() string {
	if values := r.Header["User-Agent"]; len(values) > 0 {
		return values[0]
	}
	return ""
}

// ErrNoRequest is returned for a line that is valid but has no request: a comment, another message of the server,
// or a connection on which the client didn't speak HTTP.
var ErrNoRequest = errors.New("the line has no request")

// ErrHeader is the [ErrNoRequest] for a line of the header with which IIS and CloudFront begin a log.
var ErrHeader = fmt.Errorf("%w: it belongs to the header", ErrNoRequest)

// headerLine matches the lines of a header in the W3C's extended format.
var headerLine = regexp.MustCompile(`^#(?:Software|Version|Date|Start-Date|End-Date|Remark|Fields):`)

// The other errors of [Parser.Parse]. None quotes the line, because the line contains a client's address.
var (
	errUnknown    = errors.New("unknown format of an access log; describe it with --log-format")
	errIncomplete = errors.New("the line is incomplete")
	errEvent      = errors.New("this is an event, not a line of an access log; import files of events separately")
)

// Parser reads the lines of one file, in their order. It is not safe for concurrent use.
type Parser struct {
	format Format
	table  table // the columns that the last #Fields line has named
	clock  clock

	values  values
	request Request
	headers [fields]string // memory for request.Header

	hadAgent bool // the format of the last request has a User-Agent
}

// NewParser returns a parser. With the zero Format, it reads the formats that it recognizes.
func NewParser(f Format) *Parser {
	return &Parser{format: f, request: Request{Header: http.Header{}}}
}

// Parse returns the request in a line, which must be passed without its line break. The result is valid until the next call, but
// its strings may be kept. The parameter "cut" is true for a last line that has no line break, which the server may still be
// writing.
func (p *Parser) Parse(line string, cut bool) (*Request, error) {
	if err := p.readWrapped(unwrapContainer(line)); err != nil {
		return nil, err
	}

	// A combined-format line that is cut off after the size looks like a complete common-format line. So reject a cut line without
	// a User-Agent if the previous line had that field.
	hasAgent := p.values.has(userAgent)
	if cut && p.hadAgent && !hasAgent {
		return nil, errIncomplete
	}
	p.hadAgent = hasAgent

	return &p.request, nil
}

// read sets p.values and p.request.
func (p *Parser) read(line string) error {
	p.values = values{}
	if err := p.split(line); err != nil {
		return err
	}
	return p.convert()
}

// split sets p.values.
func (p *Parser) split(line string) error {
	v := &p.values
	switch {
	case strings.HasPrefix(line, "#"):
		p.table.readComment(line)
		if headerLine.MatchString(line) {
			return ErrHeader
		}
		return ErrNoRequest
	case p.format.template != nil:
		return p.format.template.split(line, v)
	case strings.HasPrefix(line, "{"):
		return p.format.splitJSON(line, v)
	case p.table.columns != nil && p.table.split(line, v):
		return nil
	case splitBunny(line, v):
		return nil
	}

	for _, split := range []func(string, *values) error{splitCommon, splitS3} {
		*v = values{}
		if err := split(line, v); !errors.Is(err, errUnknown) {
			return err
		}
	}

	*v = values{}
	if prefix, object, ok := cutObject(line); ok {
		return p.format.splitPrefixedJSON(prefix, object, v)
	}
	if otherMessage.MatchString(line) {
		return ErrNoRequest
	}
	return errUnknown
}

// otherMessage matches what servers in containers write between their requests: errors of nginx and Apache, and logfmt.
var otherMessage = regexp.MustCompile(`^(?:\d{4}/\d\d/\d\d \d\d:\d\d:\d\d[ .]|\[\w{3} \w{3} \d\d |time=)`)
