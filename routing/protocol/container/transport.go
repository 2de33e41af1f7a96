package container

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sync/semaphore"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/routing/origin"
)

// Limits for the pauses that registries request.
const (
	defaultPause = 5 * time.Second // if a 429 contains no duration
	longestPause = 24 * time.Hour
	waitedOut    = time.Second // a request waits for the end of a pause this short
	maxTries     = 3           // of one request that meets short pauses
	maxPauses    = 16384
)

// pauses sends requests to registries and their token servers. It respects 429 (RFC 6585
// section 4): until the pause is over, affected requests get a 429 from the gateway. For short
// pauses, requests wait, because GitHub's registry requests microseconds.
//
// A pause only affects requests like the one that caused it:
//
//   - for a registry's root: all requests to that host;
//   - for a manifest, blob or list: the same kind of request for that repository, or for all
//     repositories if the limit is known to apply to the address;
//   - for a token server: that server's URL.
//
// Each account has separate pauses, and so do requests without credentials.
type pauses struct {
	next  http.RoundTripper
	until *lru.Cache[pauseKey, time.Time]
}

// pauseKey identifies the requests that a pause affects: without a repository, those for all
// repositories, and without an operation, all requests to the server.
type pauseKey struct {
	account    uint64 // 0: no credentials
	server     string // scheme://host[:port]
	operation  string // method and kind, or a token server's path
	repository string
}

func newPauses(next http.RoundTripper) *pauses {
	return &pauses{next: next, until: must(lru.New[pauseKey, time.Time](maxPauses))}
}

// as returns the transport for requests of an account; 0 is for requests
// without credentials.
func (p *pauses) as(account uint64) http.RoundTripper { return accountTransport{p, account} }

type accountTransport struct {
	*pauses
	account uint64
}

// RoundTrip implements [http.RoundTripper].
func (t accountTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	key := pauseKeyOf(t.account, req)
	for try := 1; ; try++ {
		if wait := t.left(key); wait > waitedOut {
			if req.Body != nil {
				_ = req.Body.Close()
			}
			return busy(req, wait), nil
		} else if err := sleep(req, wait); err != nil {
			return nil, err
		}
		resp, err := t.next.RoundTrip(req)
		if err != nil || resp.StatusCode != http.StatusTooManyRequests {
			return resp, err
		}
		wait := waitOf(resp)
		resp.Header.Set("Retry-After", seconds(wait))
		if resp.Header.Get("Docker-Ratelimit-Source") != "" {
			key.repository = "" // Docker Hub counts manifests by address or account
		}
		t.until.Add(key, time.Now().Add(wait))
		if wait > waitedOut || try == maxTries || req.Body != nil {
			return resp, nil
		}
		discard(resp)
	}
}

// pauseKeyOf returns the key of the narrowest pause that concerns a request.
func pauseKeyOf(account uint64, req *http.Request) pauseKey {
	key := pauseKey{account: account, server: req.URL.Scheme + "://" + req.URL.Host}
	path := req.URL.EscapedPath()
	if t, err := parsePath(path); err != nil {
		key.operation = path
	} else if t.kind != apiBase {
		key.operation, key.repository = req.Method+" "+t.kind.String(), t.name
	}
	return key
}

// left returns how long a request has to wait.
func (p *pauses) left(key pauseKey) time.Duration {
	if p.until.Len() == 0 {
		return 0
	}
	until, _ := p.until.Get(key)
	for _, wider := range []pauseKey{
		{account: key.account, server: key.server, operation: key.operation},
		{account: key.account, server: key.server},
	} {
		if at, ok := p.until.Get(wider); ok && at.After(until) {
			until = at
		}
	}
	return max(time.Until(until), 0)
}

// sleep waits, unless the request is canceled before.
func sleep(req *http.Request, wait time.Duration) error {
	if wait <= 0 {
		return nil
	}
	err := loop.Sleep(req.Context(), wait)
	if err != nil && req.Body != nil {
		_ = req.Body.Close()
	}
	return err
}

// busy returns the response to a request during a pause.
func busy(req *http.Request, wait time.Duration) *http.Response {
	return &http.Response{
		Status: "429 Too Many Requests", StatusCode: http.StatusTooManyRequests,
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{"Retry-After": {seconds(wait)}}, Body: http.NoBody, Request: req,
	}
}

// seconds formats a duration for Retry-After, rounded up.
func seconds(wait time.Duration) string {
	return strconv.FormatInt(int64((wait+time.Second-1)/time.Second), 10)
}

// waitOf returns the waiting time of a 429: from Retry-After, or else from the message, which
// GitHub's registry uses.
func waitOf(resp *http.Response) time.Duration {
	after := resp.Header.Get("Retry-After")
	if after == "" {
		body, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorBody))
		resp.Body = struct {
			io.Reader
			io.Closer
		}{bytes.NewReader(body), resp.Body}
		var parsed errorBody
		if json.Unmarshal(body, &parsed) == nil && len(parsed.Errors) > 0 {
			_, after, _ = strings.Cut(strings.ToLower(parsed.Errors[0].Message), "retry-after: ")
			after, _, _ = strings.Cut(after, ",")
		}
	}
	now := time.Now()
	if date, err := http.ParseTime(resp.Header.Get("Date")); err == nil {
		now = date // the dates are by the registry's clock
	}
	wait, ok := origin.ParseRetryAfter(after, now)
	if !ok {
		return defaultPause
	}
	return min(max(wait, 0), longestPause)
}

// Limits for the registries' responses held in memory.
const (
	chunkSize  = 32 << 10 // of a stream
	smallBody  = 256 << 10
	bigBudget  = 128 << 20 // of all bodies over smallBody together
	keptBuffer = smallBody // a larger buffer is not kept for others
)

// buffers provides memory for bodies. Large bodies share a budget, so that registries with large
// manifests, or clients that request many of them, can't exhaust the node's memory.
type buffers struct {
	bodies sync.Pool // *bytes.Buffer
	chunks sync.Pool // *[chunkSize]byte
	big    *semaphore.Weighted
}

func newBuffers() *buffers {
	return &buffers{
		bodies: sync.Pool{New: func() any { return new(bytes.Buffer) }},
		chunks: sync.Pool{New: func() any { return new([chunkSize]byte) }},
		big:    semaphore.NewWeighted(bigBudget),
	}
}

var (
	errTooLong  = errors.New("body is too long")
	errTooShort = errors.New("body ends too early")
)

// read reads a whole body of up to limit bytes. length is the Content-Length, or -1. The caller may
// use the buffer until it calls release.
func (b *buffers) read(ctx context.Context, body io.Reader, length, limit int64) (buf *bytes.Buffer, release func(), err error) {
	buf, _ = b.bodies.Get().(*bytes.Buffer)
	buf.Reset()
	weight := int64(0)
	release = func() {
		if weight > 0 {
			b.big.Release(weight)
		}
		if buf.Cap() <= keptBuffer {
			b.bodies.Put(buf)
		}
	}
	n, err := buf.ReadFrom(io.LimitReader(body, min(limit, smallBody)+1))
	if err == nil && n > smallBody && limit > smallBody {
		needed := limit
		if length > 0 {
			needed = min(length, limit)
		}
		if err = b.big.Acquire(ctx, needed); err != nil {
			release()
			return nil, nil, context.Cause(ctx)
		}
		weight = needed
		var more int64
		more, err = buf.ReadFrom(io.LimitReader(body, limit+1-n))
		n += more
	}
	switch {
	case errors.Is(err, io.ErrUnexpectedEOF), err == nil && n < length:
		err = fmt.Errorf("%w: %d bytes of %d", errTooShort, n, length)
	case err == nil && n > limit:
		err = fmt.Errorf("%w: over %d bytes", errTooLong, limit)
	}
	if err != nil {
		release()
		return nil, nil, err
	}
	return buf, release, nil
}

// unreadable returns the error for a body that couldn't be read.
func unreadable(err error) error {
	if errors.Is(err, errTooLong) || errors.Is(err, errTooShort) {
		return badAnswer("its %w", err)
	}
	return err
}

// follow sends a request, and follows redirects as long as inside allows it.
func follow(transport http.RoundTripper, req *http.Request, hops int, inside func(*http.Response) bool) (*http.Response, error) {
	for {
		resp, err := transport.RoundTrip(req)
		if err != nil || !origin.IsRedirect(resp.StatusCode) || !inside(resp) {
			return resp, err
		}
		if hops--; hops < 0 {
			discard(resp)
			return nil, badAnswer("it redirects without end")
		}
		req, err = origin.Next(resp)
		discard(resp)
		if err != nil {
			return nil, badAnswer("%w", err)
		}
	}
}

// discard closes a response's body. It reads short ones first, so that the connection can be
// reused.
func discard(resp *http.Response) {
	if resp.ContentLength > 0 && resp.ContentLength <= 4<<10 {
		_, _ = io.CopyN(io.Discard, resp.Body, resp.ContentLength)
	}
	_ = resp.Body.Close()
}

// leadsToRegistry reports whether a response redirects to another registry's API, which may require
// authentication although this one doesn't.
func leadsToRegistry(resp *http.Response) bool {
	if !origin.IsRedirect(resp.StatusCode) {
		return false
	}
	to, _, err := origin.Location(resp)
	return err == nil && !origin.SameServer(to, resp.Request.URL) && strings.HasPrefix(to.Path, "/v2/")
}
