package compare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/routing/clientaddress"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/table"
)

// OldServer is the server from which a domain moves.
type OldServer struct {
	url *url.URL
}

// NewOldServer returns the server at a URL. The error names the remedy.
func NewOldServer(rawURL string) (*OldServer, error) {
	u, err := url.Parse(table.ASCIIHost(rawURL))
	switch {
	case err != nil || defaultPorts[u.Scheme] == "" || clientaddress.Host(u.Host) == "":
		return nil, errors.New("it is not a URL; write it like https://get.acme.org or http://192.0.2.7:8080")
	case u.User != nil:
		return nil, errors.New("the old server gets no credentials; leave out the user and the password")
	case u.RequestURI() != "/":
		return nil, errors.New("the paths come from the file; give only the scheme, the host and the port")
	}
	return &OldServer{url: u}, nil
}

// name returns the server's domain, or "" if it is given by its address. s may be nil.
func (s *OldServer) name() string {
	if s == nil || s.url.Hostname() == "localhost" {
		return ""
	}
	return namedHost(clientaddress.Host(s.url.Host))
}

// connection sends requests to an [OldServer]. It is safe for concurrent use.
type connection struct {
	*OldServer
	transport *http.Transport

	// secondName replaces the host of every request. It is empty unless the server's name differs from all compared domains.
	secondName string

	isPrivate atomic.Bool // the server was reached at an address that isn't public
}

// connect returns a connection for sending requests for the given domains.
func (s *OldServer) connect(domains map[string]bool) *connection {
	c := &connection{OldServer: s}
	if !domains[s.name()] {
		c.secondName = s.name()
	}

	// Always dial the old server's address. The host in a request's URL is used only for the Host header and for TLS.
	address := net.JoinHostPort(s.url.Hostname(), cmp.Or(s.url.Port(), defaultPorts[s.url.Scheme]))
	c.transport = &http.Transport{
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			if err == nil {
				c.isPrivate.Store(!origin.Public(conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr()))
			}
			return conn, err
		},
		DisableCompression:  true,
		MaxIdleConnsPerHost: parallel,
	}
	return c
}

// mayFollowTo reports whether a redirect to an address may be followed. A public server must not be able to direct our requests
// into the user's own network.
func (c *connection) mayFollowTo(addr netip.Addr) bool {
	return origin.Public(addr) || c.isPrivate.Load() && origin.PublicOrPrivate(addr)
}

// The timeout for a request to the old server is requestTimeout, plus the time needed to transfer the expected body at slowestRate.
const (
	requestTimeout = 15 * time.Second
	slowestRate    = 100 << 10 // bytes per second
)

var errWantsHTTPS = errors.New("it redirects to HTTPS; use https:// in --with")

// downError is the error of a request that has had no response.
type downError struct{ error }

func isDown(err error) bool {
	_, ok := errors.AsType[downError](err)
	return ok
}

// answer returns the server's answer to an entry's request.
func (c *connection) answer(ctx context.Context, e *entry) (Answer, error) {
	start := parseURL(e.URL)
	host := cmp.Or(c.secondName, start.Host)
	if port := portOf(c.url); port != "" {
		host = net.JoinHostPort(host, port)
	}
	onServer := func(u *url.URL) *url.URL {
		moved := *u
		moved.Scheme, moved.Host = c.url.Scheme, host
		return &moved
	}

	isDomain, isServer := SameServer(start), SameServer(onServer(start))
	within := func(u *url.URL) bool { return isDomain(u) || isServer(u) }

	return Follow(start, within, func(at *url.URL) (Answer, error) {
		at = onServer(at)
		a, err := c.ask(ctx, e, at)
		if err != nil {
			return a, err
		}

		to := resolve(at, a.Location)
		upgrades := to != nil && to.Scheme == "https" && at.Scheme == "http" && to.RequestURI() == at.RequestURI()
		if a.isRedirect() && upgrades && within(to) {
			return a, errWantsHTTPS
		}
		return a, nil
	})
}

// ask sends one request. It reads a body only if the gateway has one to compare it with.
func (c *connection) ask(ctx context.Context, e *entry, at *url.URL) (Answer, error) {
	bodyTime := time.Duration(min(e.ours.Answer.Size, maxHashed)/slowestRate) * time.Second
	ctx, cancel := context.WithTimeout(ctx, requestTimeout+bodyTime)
	defer cancel()

	resp, err := c.transport.RoundTrip(NewRequest(ctx, e.Method, at, e.UserAgent))
	if err != nil {
		return Answer{}, downError{err}
	}
	defer resp.Body.Close()

	a := answerOf(resp.StatusCode, resp.Header)
	isTemporary := a.Status >= http.StatusInternalServerError || a.Status == http.StatusTooManyRequests
	switch {
	case isTemporary:
		return a, fmt.Errorf("it responds with %d %s", a.Status, http.StatusText(a.Status))
	case a.Status == http.StatusMethodNotAllowed && e.Method == http.MethodHead:
		return a, errors.New("it doesn't take HEAD; use --method GET")
	case a.isRedirect() && a.Location == "":
		return a, fmt.Errorf("it responds with %d, but without a Location", a.Status)
	case a.Status != http.StatusOK || e.ours.Answer.SHA256 == "":
		return a, nil
	}

	body := NewRecorder()
	if _, err := io.Copy(body, resp.Body); err != nil && !errors.Is(err, errEnough) {
		return a, downError{err}
	}
	body.addBody(&a)
	return a, nil
}
