package compare

import (
	"cmp"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"time"
	"unicode"

	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/routing/accesslog"
	"github.com/tallygate/tallygate/routing/clientaddress"
)

// line is the request and response from one line of a log or a list. It keeps nothing about the client except the User-Agent.
type line struct {
	Request
	logged   bool
	status   int
	location string // absolute
}

// Limits in bytes. Web servers reject longer URLs by default.
const (
	maxURL       = 8 << 10
	maxUserAgent = 1 << 10
)

var (
	errURL     = errors.New("the URL is invalid")
	errLongURL = errors.New("the URL is longer than 8 KiB")
)

// details are what may differ between lines that count as equal.
type details struct {
	at   time.Time // zero: unknown
	body loggedBody

	requests   int64 // the count in a list; zero: none
	lacksCount bool  // a line of a list has no whole number, not even 0
}

// parse parses a line of a log or of a list of URLs. If the line's domain is unknown, the URL in the result is only a path.
func (c *Comparison) parse(content string, cut bool) (line, details, error) {
	if !c.opts.Format.Given() {
		l, d, err := c.parseListed(content)
		if !errors.Is(err, errNotListed) {
			return l, d, err
		}
	}

	r, err := c.parser.Parse(content, cut)
	if err != nil {
		return line{}, details{}, err
	}
	l, err := c.parseLogged(r)
	return l, details{at: r.Time, body: c.bodyOf(r)}, err
}

func (c *Comparison) parseLogged(r *accesslog.Request) (line, error) {
	// Logs don't have the scheme, and clients end up with HTTPS.
	u, err := c.requested("https://" + namedHost(r.Host) + r.WithoutClient(r.Target))
	if err != nil {
		return line{}, err
	}

	agent := text.ReplaceFunc(r.WithoutClient(r.UserAgent()), unicode.IsControl, ' ')
	agent = cmp.Or(text.Clip(agent, maxUserAgent), c.opts.UserAgent)
	l := line{Method: r.Method, URL: urlText(u), UserAgent: agent, logged: true, status: r.Status}

	switch to := resolve(u, r.WithoutClient(r.Location)); {
	case r.Status == http.StatusPartialContent, r.Status == http.StatusNotModified:
		l.status = http.StatusOK
	case !r.IsRedirect() || to == nil:
	case r.LeadsBack && clientaddress.Host(to.Host) != clientaddress.Host(u.Host): // --domain has replaced the logged host
		to.Host = u.Host
		l.location = to.String()
	default:
		l.location = to.String()
	}
	return l, nil
}

// requested parses a request's URL and sets its host to the compared domain. The host is empty if the domain is unknown.
func (c *Comparison) requested(content string) (*url.URL, error) {
	u := parseURL(content)
	switch {
	case u == nil:
		return nil, errURL
	case len(content) > maxURL:
		return nil, errLongURL
	}

	u.Host = cmp.Or(c.opts.Domain, namedHost(clientaddress.Host(u.Host)), c.opts.Old.name())
	u.Path = cmp.Or(u.Path, "/")
	u.User, u.Fragment, u.RawFragment = nil, "", ""
	return u, nil
}

// namedHost returns a host, or "" if it is an IP address. In some formats, the address may be the client's.
func namedHost(host string) string {
	if _, err := netip.ParseAddr(host); err == nil || host == "_" { // nginx's default server
		return ""
	}
	return host
}

// urlText returns a URL as text, or only its path and query if it has no host.
func urlText(u *url.URL) string {
	if u.Host == "" {
		return u.RequestURI()
	}
	return u.String()
}
