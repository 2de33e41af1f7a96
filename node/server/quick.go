package server

import (
	"bytes"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"
)

// Quick responds to a request if that only takes a header and a short text, and reports whether it
// did. If not, it has no effect. It may wait for this node's disk, but not for the network: nobody
// notices if the client leaves. A body of more than 2 kB needs a Content-Length: without one,
// net/http would send it in chunks. HEAD gets no body.
type Quick func(w http.ResponseWriter, r *http.Request) bool

// quickConn answers requests while net/http waits for its first one. For each request, net/http
// starts a goroutine that detects disconnects, sets deadlines, and prepares a response that
// could take hours. That takes longer than a redirect.
//
// It starts with the connection, where a request certainly begins, and ends permanently with
// the first request that is not [simple] or that the Quick doesn't answer. net/http reads that
// one as if it were the first.
type quickConn struct {
	anonymousConn
	server *Server
	state  atomic.Int32
	remote string    // the client's address, set by the first request
	since  time.Time // when the deadline was set
	answer quickAnswer
}

// The states of a quickConn.
const (
	quickNew   int32 = iota // no request yet
	quickIdle               // all requests are answered
	quickBusy               // a request is being answered
	quickOver               // net/http has taken over the connection
	quickEnded              // closed, or will be after the current response
)

// Read is called by net/http for the next request. p has room for 4 kB then.
func (c *quickConn) Read(p []byte) (int, error) {
	state := c.state.Load()
	if state >= quickOver {
		return c.anonymousConn.Read(p)
	}
	for {
		n, err := c.anonymousConn.Read(p)
		if n == 0 || err != nil {
			return n, err
		}
		if !c.state.CompareAndSwap(state, quickBusy) {
			return 0, c.end()
		}
		rest, err := c.serve(p[:n])
		if err == nil && len(rest) > 0 {
			err = c.handOver()
		}
		if err != nil || len(rest) > 0 {
			return copy(p, rest), err
		}
		if state = quickIdle; !c.state.CompareAndSwap(quickBusy, state) {
			return 0, c.end()
		}
		if c.server.leaving.Load() && c.server.isDraining() {
			c.endIdle() // the drain skipped the connection if it was busy
		}
	}
}

// serve responds to the requests at the start of b, usually with one write, and returns the
// rest for net/http.
func (c *quickConn) serve(b []byte) (rest []byte, err error) {
	now, last := time.Now(), false
	for rest = b; len(rest) > 0 && !last; {
		r, size := simple(rest)
		ends := c.server.closesConnections()
		if r == nil || !c.one(r, now, ends) {
			break
		}
		rest, last = rest[size:], ends
		if c.answer.out.Len() > maxUnsent {
			if err := c.send(now); err != nil {
				return nil, err
			}
		}
	}
	if err := c.send(now); err != nil {
		return nil, err
	}
	if last {
		return nil, c.end()
	}
	return rest, nil
}

// maxUnsent is the number of bytes after which buffered answers are sent. Pipelined requests of
// 4 kB can cause answers a hundred times that size, which a client might never read.
const maxUnsent = 4 << 10

// send writes the buffered answers.
func (c *quickConn) send(now time.Time) error {
	if c.answer.out.Len() == 0 {
		return nil
	}
	if now.Sub(c.since) > idleTime/8 {
		c.since = now
		_ = c.SetDeadline(now.Add(idleTime)) // an error means that the connection is closed, which the next read reports
	}
	_, err := c.Write(c.answer.out.Bytes())
	if c.answer.out.Reset(); c.answer.out.Cap() > 2*maxUnsent {
		c.answer.out = bytes.Buffer{} // don't keep the memory of long responses
	}
	return err
}

// one answers one request if the Quick does, and reports whether it did.
func (c *quickConn) one(r *http.Request, now time.Time, last bool) (done bool) {
	if c.remote == "" {
		c.remote = c.RemoteAddr().String()
		c.server.open.follow(c, http.StateActive)
	}
	r.RemoteAddr = c.remote
	// The handler will run into the same panic and report it.
	defer func() { _ = recover() }()
	if c.answer.begin(last); !c.server.opts.Quick(&c.answer, r) {
		return false
	}
	c.answer.write(now, r.Method == http.MethodHead)
	return true
}

// handOver passes the connection to net/http, with the start of a request.
func (c *quickConn) handOver() error {
	c.answer = quickAnswer{} // free the memory, because a download may take hours
	if !c.state.CompareAndSwap(quickBusy, quickOver) {
		return c.end()
	}
	if c.since.IsZero() {
		return nil // net/http's own deadline is still set
	}
	_ = c.SetWriteDeadline(time.Time{})
	return c.SetReadDeadline(time.Now().Add(c.server.opts.HeaderTime))
}

// end closes the connection and returns an error that net/http treats as a disconnected client.
func (c *quickConn) end() error {
	c.state.Store(quickEnded)
	_ = c.anonymousConn.Close() // net/http closes it again
	return io.EOF
}

// Close closes the connection, after the current answer if there is one.
func (c *quickConn) Close() error {
	if c.state.Swap(quickEnded) == quickBusy {
		return c.SetWriteDeadline(time.Now().Add(time.Second))
	}
	return c.anonymousConn.Close()
}

// endIdle closes the connection if all its requests are answered. net/http has seen no request on
// it, so [http.Server.Shutdown] would wait for the first.
func (c *quickConn) endIdle() {
	if c.state.CompareAndSwap(quickIdle, quickEnded) {
		_ = c.anonymousConn.Close()
	}
}

// quickAnswer is the answer to one request, with earlier answers that aren't sent yet.
type quickAnswer struct {
	header http.Header
	names  []string // of header, sorted
	status int
	body   []byte
	out    bytes.Buffer

	second int64  // Unix time
	date   []byte // the Date header in that second
}

func (a *quickAnswer) begin(last bool) {
	if a.header == nil {
		a.header = make(http.Header)
	}
	clear(a.header)
	a.status, a.body = http.StatusOK, a.body[:0]
	if last {
		a.header["Connection"] = closes
	}
}

var closes = []string{"close"}

// Header, WriteHeader and Write implement [http.ResponseWriter].
func (a *quickAnswer) Header() http.Header { return a.header }

func (a *quickAnswer) WriteHeader(status int) { a.status = status }

func (a *quickAnswer) Write(b []byte) (int, error) {
	a.body = append(a.body, b...)
	return len(b), nil
}

// write appends the answer as net/http would send it.
func (a *quickAnswer) write(now time.Time, head bool) {
	b := append(a.out.AvailableBuffer(), "HTTP/1.1 "...)
	b = strconv.AppendInt(b, int64(a.status), 10)
	b = append(b, ' ')
	b = append(b, http.StatusText(a.status)...)
	b = append(b, "\r\nDate: "...)
	if second := now.Unix(); second != a.second {
		a.second, a.date = second, now.UTC().AppendFormat(a.date[:0], http.TimeFormat)
	}
	b = append(b, a.date...)
	b = append(b, "\r\n"...)
	if _, known := a.header["Content-Length"]; !known && !head {
		b = append(b, "Content-Length: "...)
		b = strconv.AppendInt(b, int64(len(a.body)), 10)
		b = append(b, "\r\n"...)
	}
	a.names = a.names[:0]
	for name := range a.header {
		a.names = append(a.names, name)
	}
	slices.Sort(a.names)
	for _, name := range a.names {
		for _, value := range a.header[name] {
			b = append(b, name...)
			b = append(b, ": "...)
			b = append(b, lineBreaks.Replace(value)...)
			b = append(b, "\r\n"...)
		}
	}
	b = append(b, "\r\n"...)
	if !head {
		b = append(b, a.body...)
	}
	a.out.Write(b)
}

// lineBreaks replaces line breaks in header values with spaces, like net/http.
var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

// simple reads the request at the start of b, and returns it with its length, if it is
// unambiguous: a GET or HEAD of HTTP/1.1 without a body, or a POST with one of known length,
// strictly within the grammar of RFC 9112, and without options for the connection. It returns nil
// if it is something else or incomplete. For such requests, it returns what [http.ReadRequest]
// does, in half the time. The body is only valid as long as b.
func simple(b []byte) (r *http.Request, size int) {
	end := bytes.Index(b, []byte("\r\n\r\n"))
	if end < 0 {
		return nil, 0
	}
	line, fields, _ := strings.Cut(string(b[:end]), "\r\n")
	method, uri, _ := strings.Cut(line, " ")
	uri, ok := strings.CutSuffix(uri, " HTTP/1.1")
	posts := method == http.MethodPost
	if !ok || !posts && method != http.MethodGet && method != http.MethodHead || uri == "" || uri[0] != '/' ||
		strings.Contains(uri, " ") || !printable(uri) {
		return nil, 0
	}
	target, err := url.ParseRequestURI(uri)
	if err != nil {
		return nil, 0
	}
	r = &http.Request{
		Method: method, URL: target, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: make(http.Header, 8), Body: http.NoBody, RequestURI: uri,
	}
	values := make([]string, 0, strings.Count(fields, "\r\n")+1) // of all headers, which usually have one each
	hosts, lengths := 0, 0
	for len(fields) > 0 {
		line, fields, _ = strings.Cut(fields, "\r\n")
		name, value, ok := strings.Cut(line, ":")
		if !ok || !printable(line) || !httpguts.ValidHeaderFieldName(name) {
			return nil, 0
		}
		name, value = http.CanonicalHeaderKey(name), strings.Trim(value, " ")
		switch name {
		case "Host":
			hosts++
			r.Host = value
			continue
		case "Connection":
			if !strings.EqualFold(value, "keep-alive") {
				return nil, 0
			}
		case "Content-Length":
			lengths++
			length, err := strconv.ParseUint(value, 10, 16)
			if err != nil || !posts {
				return nil, 0
			}
			r.ContentLength = int64(length)
		case "Transfer-Encoding", "Trailer", "Expect", "Upgrade", "Pragma":
			return nil, 0
		}
		if before := r.Header[name]; before != nil {
			r.Header[name] = append(before, value)
			continue
		}
		values = append(values, value)
		r.Header[name] = values[len(values)-1 : len(values) : len(values)]
	}
	if hosts != 1 || !httpguts.ValidHostHeader(r.Host) {
		return nil, 0
	}
	size = end + 4
	if posts {
		body := b[size:]
		if lengths != 1 || r.ContentLength > int64(len(body)) {
			return nil, 0
		}
		if r.ContentLength > 0 {
			r.Body = io.NopCloser(bytes.NewReader(body[:r.ContentLength]))
		}
		size += int(r.ContentLength)
	}
	return r, size
}

func printable(s string) bool {
	for i := range len(s) {
		if s[i] < ' ' || s[i] > '~' {
			return false
		}
	}
	return true
}
