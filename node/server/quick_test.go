package server

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// mirror redirects, and describes the request in the Seen header.
func mirror(w http.ResponseWriter, r *http.Request) {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		panic(err)
	}
	h := w.Header()
	h["Location"] = []string{"https://example.org" + r.URL.EscapedPath()}
	var fields []string
	for name, values := range r.Header {
		fields = append(fields, fmt.Sprintf("%q: %q", name, values))
	}
	slices.Sort(fields)
	h["Seen"] = []string{fmt.Sprintf("%s %s %q %q %q %d %v %v", host, r.Method, r.RequestURI, r.URL, r.Host, r.ContentLength, r.Close, fields)}
	h["Content-Type"] = []string{"text/plain; charset=utf-8"}
	if r.Method == http.MethodHead {
		w.WriteHeader(http.StatusFound)
		return
	}
	notice := []byte("This address redirects: " + h["Location"][0] + "\n")
	if len(notice) > 2<<10 {
		h["Content-Length"] = []string{strconv.Itoa(len(notice))}
	}
	w.WriteHeader(http.StatusFound)
	if _, err := w.Write(notice); err != nil {
		panic(err)
	}
}

// isSlow reports whether Quick leaves the request to the handler.
func isSlow(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, "/slow") }

// startMirror starts a server with Quick and one without. answered counts the answers of Quick.
func startMirror(t testing.TB) (quick, plain *Server, answered *atomic.Int64) {
	t.Helper()
	answered = new(atomic.Int64)
	opts := Options{Name: "gateway", Handler: http.HandlerFunc(mirror)}
	plain = start(t, opts)
	opts.Quick = func(w http.ResponseWriter, r *http.Request) bool {
		if isSlow(r) {
			return false
		}
		answered.Add(1)
		mirror(w, r)
		return true
	}
	return start(t, opts), plain, answered
}

// reset stands for an answer that was lost because the connection was reset.
const reset = "reset"

// failer is a test of package testing or rapid.
type failer interface {
	Helper()
	Fatal(args ...any)
}

// exchange sends the parts one after another and returns all answers. An incomplete last answer
// is returned as its error.
func exchange(t failer, address string, parts ...[]byte) (answers []string) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	for _, part := range parts {
		if _, err := conn.Write(part); err != nil {
			break // the server closed the connection
		}
		if len(parts) > 1 {
			time.Sleep(2 * time.Millisecond) // so that the server usually reads the parts separately; the answers must not depend on it
		}
	}
	if err := conn.(*net.TCPConn).CloseWrite(); err != nil {
		return []string{reset}
	}
	in := bufio.NewReader(conn)
	for {
		if _, err := in.Peek(1); errors.Is(err, io.EOF) {
			return answers
		}
		resp, err := http.ReadResponse(in, nil)
		if errors.Is(err, syscall.ECONNRESET) {
			return append(answers, reset)
		}
		if err != nil {
			return append(answers, err.Error())
		}
		body, err := io.ReadAll(io.LimitReader(resp.Body, 1<<16))
		resp.Header.Del("Date")
		answers = append(answers, fmt.Sprintf("%s %v %d %q %v %v", resp.Status, resp.Header, resp.ContentLength, body, resp.Close, err))
	}
}

func TestQuickAnswersMatchNetHTTP(t *testing.T) {
	quick, plain, answered := startMirror(t)
	const get = "GET /dl/1.2/linux.tgz?a=%20b HTTP/1.1\r\nHost: get.acme.org\r\nUser-Agent: curl/8\r\naccept: */*\r\n\r\n"
	const other = "GET /slow HTTP/1.1\r\nHost: a\r\n\r\n"
	for name, c := range map[string]struct {
		requests string
		quick    int64
	}{
		"one request":                     {get, 1},
		"pipelined requests":              {get + get + get, 3},
		"long requests":                   {strings.Repeat(strings.Replace(get, "linux", strings.Repeat("x", 1900), 1), 2), 2},
		"answer above 2 KiB":              {strings.Replace(get, "linux", strings.Repeat("x", 2100), 1), 1},
		"keep-alive":                      {strings.Replace(get, "\r\n\r\n", "\r\nConnection: Keep-Alive\r\n\r\n", 1) + get, 2},
		"HEAD":                            {strings.Replace(get, "GET /dl", "HEAD /slow", 1), 0},
		"slow request":                    {other, 0},
		"slow request between others":     {get + other + get, 1},
		"GET with a body":                 {"GET / HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nhello" + get, 0},
		"request inside a body":           {fmt.Sprintf("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s", len(get), get) + get, 2},
		"empty body":                      {"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n" + get, 2},
		"two Content-Length fields":       {"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\nContent-Length: 5\r\n\r\nhello" + get, 0},
		"POST without Content-Length":     {"POST / HTTP/1.1\r\nHost: a\r\n\r\n" + get, 0},
		"signed Content-Length":           {"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: +5\r\n\r\nhello", 0},
		"Expect: 100-continue":            {"POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\nExpect: 100-continue\r\n\r\nhello", 0},
		"incomplete body":                 {"POST /slow HTTP/1.1\r\nHost: a\r\nContent-Length: 50\r\n\r\nhello", 0},
		"chunked body":                    {"GET / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n" + get, 0},
		"chunked, space before the colon": {"GET / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding : chunked\r\n\r\n0\r\n\r\n" + get, 0},
		"chunked, after a bare LF":        {"GET / HTTP/1.1\r\nHost: a\r\nX: y\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n" + get, 0},
		"folded header line":              {"GET / HTTP/1.1\r\nHost: a\r\nX: y\r\n z\r\n\r\n" + get, 0},
		"Connection: close":               {strings.Replace(get, "\r\n\r\n", "\r\nConnection: close\r\n\r\n", 1) + get, 0},
		"HTTP/1.0":                        {strings.Replace(get, "HTTP/1.1", "HTTP/1.0", 1), 0},
		"no Host field":                   {"GET / HTTP/1.1\r\n\r\n", 0},
		"two Host fields":                 {"GET / HTTP/1.1\r\nHost: a\r\nHost: b\r\n\r\n", 0},
		"invalid host":                    {"GET / HTTP/1.1\r\nHost: a b\r\n\r\n", 0},
		"empty host":                      {"GET / HTTP/1.1\r\nHost:\r\n\r\n", 1},
		"absolute URL":                    {"GET http://b/ HTTP/1.1\r\nHost: a\r\n\r\n", 0},
		"invalid URL":                     {"GET /%zz HTTP/1.1\r\nHost: a\r\n\r\n", 0},
		"no URL":                          {"GET  HTTP/1.1\r\nHost: a\r\n\r\n", 0},
		"space in the URL":                {"GET /a b HTTP/1.1\r\nHost: a\r\n\r\n", 0},
		"Upgrade":                         {"GET / HTTP/1.1\r\nHost: a\r\nUpgrade: h2c\r\n\r\n", 0},
		"LF line endings":                 {"GET / HTTP/1.1\nHost: a\n\n", 0},
		"non-ASCII header value":          {"GET / HTTP/1.1\r\nHost: a\r\nX: \xc3\xa9\r\n\r\n", 0},
		"incomplete header":               {"GET / HTTP/1.1\r\nHost: a\r\n", 0},
		"empty":                           {"", 0},
		"not HTTP":                        {"\x16\x03\x01\x02\x00", 0},
	} {
		answered.Store(0)
		got, want := exchange(t, quick.Address(), []byte(c.requests)), exchange(t, plain.Address(), []byte(c.requests))
		if !slices.Equal(got, want) {
			t.Errorf("%s:\n%s\nwant:\n%s", name, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		if n := answered.Load(); n != c.quick {
			t.Errorf("%s: Quick answered %d requests, want %d", name, n, c.quick)
		}
	}
	// Like net/http, answers to HEAD have no Content-Length.
	for _, s := range []*Server{quick, plain} {
		conn := dial(t, s)
		write(t, conn, strings.Replace(get, "GET", "HEAD", 1))
		resp, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodHead})
		if err != nil || resp.StatusCode != http.StatusFound || resp.Header["Content-Length"] != nil {
			t.Errorf("HEAD: %+v, %v", resp, err)
		}
	}
}

func TestDrawnRequestsGetTheSameBytes(t *testing.T) {
	quick, plain, answered := startMirror(t)
	rapid.Check(t, func(t *rapid.T) {
		var b strings.Builder
		for range rapid.IntRange(1, 4).Draw(t, "requests") {
			method := rapid.SampledFrom([]string{"GET", "GET", "GET", "POST", "PUT"}).Draw(t, "method")
			path := rapid.StringMatching(`/[a-zA-Z0-9._~%+-]{0,12}(/[a-z{}|^]{0,5})?(\?[a-z=&%"]{0,8})?`).Draw(t, "path")
			fmt.Fprintf(&b, "%s %s HTTP/1.1\r\nHost: get.acme.org\r\n", method, path)
			for range rapid.IntRange(0, 3).Draw(t, "headers") {
				name := rapid.SampledFrom([]string{"Accept", "accept", "Range", "DNT", "X-A", "Connection", "Expect"}).Draw(t, "name")
				fmt.Fprintf(&b, "%s:%s\r\n", name, rapid.StringMatching(`[ ]?[ -~]{0,9}`).Draw(t, "value"))
			}
			if method != "GET" {
				b.WriteString("Content-Length: 3\r\n\r\nabc")
			} else {
				b.WriteString("\r\n")
			}
		}
		got, want := exchange(t, quick.Address(), []byte(b.String())), exchange(t, plain.Address(), []byte(b.String()))
		if !slices.Contains(got, reset) && !slices.Contains(want, reset) && !slices.Equal(got, want) {
			t.Errorf("%q:\n%s\nwant:\n%s", b.String(), strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	})
	if answered.Load() == 0 {
		t.Error("the fast path answered nothing")
	}
}

func FuzzSimpleMatchesNetHTTP(f *testing.F) {
	for _, fields := range []string{
		"Host: a", "host: a:80\r\nX-Y: z \r\nx-y:\r\nCookie: b\r\nCookie: c", "Host: a\r\nConnection: Keep-Alive\r\nPragma: no-cache", "Host: a\r\nX:  y",
	} {
		f.Add([]byte("GET //a/%2fb?c=%zz HTTP/1.1\r\n" + fields + "\r\n\r\nGET"))
	}
	f.Add([]byte("POST /a HTTP/1.1\r\nHost: a\r\nContent-Length: 05\r\n\r\nhello, GET"))
	f.Fuzz(func(t *testing.T, b []byte) {
		got, size := simple(b)
		if got == nil {
			return
		}
		want, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(b[:size])))
		if err == nil && got.Method == http.MethodPost {
			body, failed := io.ReadAll(want.Body)
			other, failedToo := io.ReadAll(got.Body)
			if failed != nil || failedToo != nil || !bytes.Equal(body, other) {
				t.Errorf("%q: body %q, %v, want %q, %v", b, other, failedToo, body, failed)
			}
			got.Body, want.Body = nil, nil
		}
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q:\n%+v\nwant:\n%+v, %v", b, got, want, err)
		}
	})
}

func FuzzQuick(f *testing.F) {
	quick, plain, _ := startMirror(f)
	f.Add([]byte("GET /a HTTP/1.1\r\nHost: a\r\n\r\nGET /slow HTTP/1.1\r\nHost: b\r\nX-Y: z \r\n\r\n"), 20)
	f.Add([]byte("POST /a HTTP/1.1\r\nHost: a\r\nContent-Length: 37\r\n\r\nGET /b?c HTTP/1.1\r\nHost: a\r\nD: e\r\n\r\n"), 49)
	f.Add([]byte("GET / HTTP/1.1\r\nhost: a:80\r\nConnection: keep-alive\r\n\r\n"), 0)
	f.Fuzz(func(t *testing.T, b []byte, cut int) {
		if len(b) > 4000 || bytes.Contains(b, []byte("HEAD")) {
			return // exchange can't parse answers to HEAD
		}
		parts := [][]byte{b}
		if cut > 0 && cut < len(b) {
			parts = [][]byte{b[:cut], b[cut:]}
		}
		got, want := exchange(t, quick.Address(), parts...), exchange(t, plain.Address(), parts...)
		if slices.Contains(got, reset) || slices.Contains(want, reset) {
			return // the server closed before it read the second part, and the reset discarded its answer
		}
		if n := len(want); n > 0 && len(got) == n+1 && strings.HasPrefix(got[n], "400 ") {
			got = got[:n] // net/http needs more than three bytes before it answers 400
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q:\n%s\nwant:\n%s", b, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	})
}

func TestDrainClosesQuickConnections(t *testing.T) {
	s, _, _ := startMirror(t)
	s.opts.Patience = 0
	used, unused := dial(t, s), dial(t, s)
	if ask(t, used).Close {
		t.Error("the first answer closes the connection")
	}
	s.SetDraining(true)
	if !ask(t, used).Close {
		t.Error("an answer while draining doesn't close the connection")
	}
	if _, err := used.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("after the last answer: got %v, want EOF", err)
	}
	s.SetDraining(false)
	used = dial(t, s)
	ask(t, used)
	unused.Close()
	if err := s.Drain(context.Background()); err != nil {
		t.Error(err)
	}
	if _, err := used.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("after the drain: got %v, want EOF", err)
	}
}

func TestPanicInQuickIsHandledAsInHandler(t *testing.T) {
	s := start(t, Options{
		Name: "gateway", Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic("test panic") }),
		Quick: func(http.ResponseWriter, *http.Request) bool { panic("test panic") },
	})
	conn := dial(t, s)
	in := bufio.NewReader(conn)
	for range 2 {
		write(t, conn, request)
		if resp, _ := read(t, in); resp.StatusCode != http.StatusInternalServerError {
			t.Fatal(resp)
		}
	}
}

func TestDeadlinesAfterQuickAnswers(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	defer l.Close()
	dial(t, &Server{address: l.Addr().String()})
	conn, err := l.Accept()
	noError(t, err)
	defer conn.Close()
	c := &quickConn{anonymousConn: anonymousConn{conn.(*net.TCPConn)}, server: New(Options{HeaderTime: time.Millisecond})}
	c.state.Store(quickBusy)
	c.answer.out.WriteString("an answer")
	if err := c.send(time.Now().Add(-2 * idleTime)); !os.IsTimeout(err) {
		t.Errorf("an answer after the idle time: got %v, want a timeout", err)
	}
	noError(t, c.SetReadDeadline(time.Now().Add(time.Hour)))
	noError(t, c.handOver())
	if _, err := c.Write([]byte("x")); err != nil {
		t.Errorf("a download breaks off after the idle time: %v", err)
	}
	if _, err := c.Read(make([]byte, 1)); !os.IsTimeout(err) {
		t.Errorf("the rest of a header: got %v, want a timeout", err)
	}
}

func TestSilentClientsAreDisconnected(t *testing.T) {
	s := start(t, Options{Name: "gateway", Handler: hello(), HeaderTime: time.Millisecond, Quick: func(http.ResponseWriter, *http.Request) bool { return true }})
	if _, err := io.ReadAll(dial(t, s)); err != nil {
		t.Errorf("the connection stays open: %v", err)
	}
}

func TestQuickAnswerHasNoLineBreaksInValues(t *testing.T) {
	var a quickAnswer
	for _, second := range []int64{1, 2} {
		a.begin(false)
		a.Header().Set(fmt.Sprint("X-", second), "a\r\nSet-Cookie: b")
		a.write(time.Unix(second, 0), false)
		want := fmt.Sprintf("HTTP/1.1 200 OK\r\nDate: Thu, 01 Jan 1970 00:00:0%d GMT\r\nContent-Length: 0\r\nX-%[1]d: a  Set-Cookie: b\r\n\r\n", second)
		if got := string(a.out.Next(1000)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// waitForState waits until the server's only connection is in the state, and returns it.
func waitForState(t *testing.T, s *Server, state int32) (c *quickConn) {
	t.Helper()
	wait(t, func() bool {
		s.open.mu.Lock()
		defer s.open.mu.Unlock()
		for conn := range s.open.open {
			c = conn.(*quickConn)
		}
		return c != nil && c.state.Load() == state
	})
	return c
}

func TestRequestOnClosingConnectionGetsNo400(t *testing.T) {
	s, _, _ := startMirror(t)
	conn := dial(t, s)
	ask(t, conn)
	waitForState(t, s, quickIdle).state.Store(quickEnded) // as endIdle does just before it closes the connection
	write(t, conn, request)
	if b, err := io.ReadAll(conn); err != nil || len(b) > 0 {
		t.Errorf("got %q, %v; want a closed connection", b, err)
	}
}

func TestDrainClosesConnectionAfterCurrentAnswer(t *testing.T) {
	begun, answer := make(chan bool), make(chan bool)
	s := start(t, Options{Name: "gateway", Handler: hello(), Quick: func(w http.ResponseWriter, _ *http.Request) bool {
		begun <- true
		<-answer
		w.WriteHeader(http.StatusFound)
		return true
	}})
	conn := dial(t, s)
	write(t, conn, request)
	<-begun
	drained := make(chan error)
	go func() { drained <- s.Drain(t.Context()) }()
	wait(t, func() bool { // idle connections are closed before the listener
		other, err := net.Dial("tcp", s.Address())
		if err == nil {
			other.Close()
		}
		return err != nil
	})
	answer <- true
	if resp, _ := read(t, bufio.NewReader(conn)); resp.StatusCode != http.StatusFound {
		t.Error(resp)
	}
	noError(t, <-drained)
}

func TestDrainWaitsForConnectionsUnknownToNetHTTP(t *testing.T) {
	begun, answer := make(chan bool), make(chan bool)
	s := start(t, Options{Name: "gateway", Handler: hello(), Quick: func(http.ResponseWriter, *http.Request) bool {
		begun <- true
		<-answer
		return true
	}})
	conn := dial(t, s)
	write(t, conn, request)
	<-begun
	s.mu.Lock()
	known := s.http
	s.http = []*http.Server{{}} // without connections: net/http forgets one without a request after 5 seconds
	s.mu.Unlock()
	defer known[0].Close()
	noError(t, waitForState(t, s, quickBusy).Close())
	drained := make(chan error)
	go func() { drained <- s.Drain(t.Context()) }()
	wait(t, func() bool {
		s.open.mu.Lock()
		defer s.open.mu.Unlock()
		return s.open.none != nil
	})
	answer <- true
	if resp, _ := read(t, bufio.NewReader(conn)); resp.StatusCode != http.StatusOK {
		t.Error(resp)
	}
	if err := <-drained; err != nil {
		t.Error(err)
	}
}

func TestIdleConnectionsReleaseBuffers(t *testing.T) {
	s, _, _ := startMirror(t)
	conn := dial(t, s)
	const get, n = request, 100
	write(t, conn, strings.Repeat(get, n))
	in := bufio.NewReader(conn)
	for range n {
		read(t, in)
	}
	if kept := waitForState(t, s, quickIdle).answer.out.Cap(); kept > 8<<10 {
		t.Errorf("an idle connection keeps a buffer of %d bytes", kept)
	}
	write(t, conn, get+"GET /slow HTTP/1.1\r\nHost: a\r\n\r\n")
	if c := waitForState(t, s, quickOver); c.answer.out.Cap() > 0 || c.answer.header != nil {
		t.Error("the buffer for quick answers is kept after net/http took over the connection")
	}
}

func TestSlowRequestIsAnsweredWhenDrainBegins(t *testing.T) {
	var s *Server
	s = start(t, Options{Name: "gateway", Handler: hello(), Quick: func(w http.ResponseWriter, r *http.Request) bool {
		s.SetDraining(true)
		return !isSlow(r)
	}})
	conn := dial(t, s)
	write(t, conn, "GET / HTTP/1.1\r\nHost: a\r\n\r\nGET /slow HTTP/1.1\r\nHost: a\r\n\r\n")
	in := bufio.NewReader(conn)
	for _, last := range []bool{false, true} {
		if resp, _ := read(t, in); resp.Close != last {
			t.Errorf("got close %v, want %v", resp.Close, last)
		}
	}
}

func TestPipelinedAnswersAreFlushed(t *testing.T) {
	location, held := []string{"https://example.org/" + strings.Repeat("a", 2<<10)}, 0
	s := start(t, Options{Name: "gateway", Handler: hello(), Quick: func(w http.ResponseWriter, _ *http.Request) bool {
		held = max(held, w.(*quickAnswer).out.Len())
		w.Header()["Location"] = location
		w.WriteHeader(http.StatusFound)
		return true
	}})
	conn := dial(t, s)
	const n = 100
	write(t, conn, strings.Repeat("GET / HTTP/1.1\r\nHost: a\r\n\r\n", n))
	in := bufio.NewReader(conn)
	for range n {
		if resp, _ := read(t, in); resp.Header.Get("Location") != location[0] {
			t.Fatal(resp)
		}
	}
	if waitForState(t, s, quickIdle); held > 8<<10 {
		t.Errorf("%d bytes were buffered, want at most 8 KiB", held)
	}
}
