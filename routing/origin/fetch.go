package origin

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
)

// Limits of a [Fetcher]. Package owners choose their origins, so a slow origin or a large response must neither overload the node
// nor delay requests to other origins.
const (
	// MaxBody is the size of the largest body that is read, in bytes, compressed or not.
	MaxBody = 32 << 20

	maxHops        = 5
	smallBody      = 256 << 10   // bodies up to this size don't count toward the memory limits
	maxReading     = 4 * MaxBody // memory for all larger bodies that are being read
	maxHostReading = maxReading / 2
)

// Errors of [Fetcher.Read].
var (
	ErrTooLarge = fmt.Errorf("the response is larger than %d MiB", MaxBody>>20)
	ErrBusy     = errors.New("too many large responses are being read at once")
)

// Fetcher sends the gateway's own requests to origins, for example for indexes. It limits the concurrent requests to each host. A
// request holds its slot until the response body is closed, and further requests wait for a slot until their contexts end. So a
// host that hangs delays only its own requests. It is safe for concurrent use.
type Fetcher struct {
	next  http.RoundTripper
	slots *HostLimit

	mu          sync.Mutex
	reading     int            // bytes; guarded by mu, like hostReading
	hostReading map[string]int // bytes by host, without zeros
}

// NewFetcher returns a Fetcher that sends perHost requests at a time to each host. next must not
// follow redirects.
func NewFetcher(next http.RoundTripper, perHost int64) *Fetcher {
	return &Fetcher{next: next, slots: NewHostLimit(perHost), hostReading: map[string]int{}}
}

// RoundTrip implements [http.RoundTripper].
func (f *Fetcher) RoundTrip(req *http.Request) (*http.Response, error) {
	release, err := f.slots.Take(req.Context(), req.URL.Host, 1)
	if err != nil {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return nil, err
	}

	resp, err := f.next.RoundTrip(req)
	if err != nil {
		release()
		return nil, err
	}
	resp.Body = &fetchedBody{ReadCloser: resp.Body, fetcher: f, host: req.URL.Host, release: sync.OnceFunc(release)}
	return resp, nil
}

// Do sends a request with the given header and follows redirects, except from HTTPS to HTTP. via is the
// result of [Via]. Errors don't contain the URL, because parts of it may come from a client.
func (f *Fetcher) Do(ctx context.Context, method, at, via string, header http.Header) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, at, nil)
	if err != nil {
		return nil, err
	}
	req.Header = header
	req.Header.Set("User-Agent", "tallygate")
	req.Header.Set("Via", via)
	client := http.Client{Transport: f, CheckRedirect: func(next *http.Request, before []*http.Request) error {
		switch {
		case len(before) > maxHops:
			return fmt.Errorf("%w: more than %d in a row", ErrBadRedirect, maxHops)
		case next.URL.Scheme != "https" && (next.URL.Scheme != "http" || before[len(before)-1].URL.Scheme == "https"):
			return fmt.Errorf("%w: to a URL that doesn't use HTTPS", ErrBadRedirect)
		}
		return nil
	}}
	resp, err := client.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		return nil, failed.Err
	}
	return resp, err
}

// Validators identify a version of a response, so that the origin can confirm it with 304.
type Validators struct{ etag, lastModified string }

// ValidatorsOf returns the validators of a response, or the zero value if they are too long to be cached.
func ValidatorsOf(resp *http.Response) Validators {
	v := Validators{resp.Header.Get("Etag"), resp.Header.Get("Last-Modified")}
	if len(v.etag)+len(v.lastModified) > 1<<10 {
		return Validators{}
	}

	// A file can change again within the second of its date, which then stays the same (RFC 9110, section 8.8.2.2).
	if v.lastModified == resp.Header.Get("Date") {
		v.lastModified = ""
	}
	return v
}

// Header returns the header for a request whose response will be passed to [Fetcher.Read]. The header makes the request
// conditional, unless v is zero.
func (v Validators) Header() http.Header {
	header := http.Header{"Accept-Encoding": {"gzip"}}
	if v.etag != "" {
		header.Set("If-None-Match", v.etag)
	}
	if v.lastModified != "" {
		header.Set("If-Modified-Since", v.lastModified)
	}
	return header
}

// Read returns the decompressed body of a response from [Fetcher.Do]. The memory for the result counts toward the Fetcher's
// limits until resp.Body is closed.
func (f *Fetcher) Read(resp *http.Response) ([]byte, error) { return f.ReadAtMost(resp, MaxBody) }

// ReadAtMost is [Fetcher.Read] with a lower limit, in bytes, above which it returns [ErrTooLarge].
func (f *Fetcher) ReadAtMost(resp *http.Response, limit int) ([]byte, error) {
	fetched, ok := resp.Body.(*fetchedBody)
	if !ok {
		return nil, errors.New("the response is not from a fetcher")
	}
	body := io.LimitReader(fetched, int64(limit)+1)
	switch encoding := strings.ToLower(resp.Header.Get("Content-Encoding")); encoding {
	case "", "identity":
	case "gzip", "x-gzip":
		var err error
		if body, err = gzip.NewReader(body); err != nil {
			return nil, fmt.Errorf("decompress response: %w", err)
		}
	default:
		return nil, fmt.Errorf("the response has the unknown encoding %.40q", encoding)
	}
	var data []byte
	for {
		if len(data) == cap(data) {
			size := min(max(16<<10, 2*cap(data)), limit+1)
			if size > smallBody && !fetched.reserve(size) {
				return nil, ErrBusy
			}
			data = append(make([]byte, 0, size), data...)
		}
		n, err := body.Read(data[len(data):cap(data)])
		data = data[:len(data)+n]
		switch {
		case len(data) > limit:
			return nil, ErrTooLarge
		case err == io.EOF:
			return data, nil
		case err != nil:
			return nil, fmt.Errorf("read response: %w", err)
		}
	}
}

// fetchedBody is a response body. Until it is closed, it holds one of its host's request slots and any memory reserved for it.
type fetchedBody struct {
	io.ReadCloser
	fetcher  *Fetcher
	host     string
	release  func() // releases the slot
	reserved int    // bytes; guarded by Fetcher.mu
}

// reserve changes the body's memory reservation to the given number of bytes. It returns false, and changes nothing, if that much
// memory isn't available.
func (b *fetchedBody) reserve(bytes int) bool {
	f := b.fetcher
	f.mu.Lock()
	defer f.mu.Unlock()

	more := bytes - b.reserved
	if f.reading+more > maxReading || f.hostReading[b.host]+more > maxHostReading {
		return false
	}

	f.reading += more
	f.hostReading[b.host] += more
	if f.hostReading[b.host] == 0 {
		delete(f.hostReading, b.host)
	}
	b.reserved = bytes
	return true
}

func (b *fetchedBody) Close() error {
	defer b.release()
	b.reserve(0)
	return b.ReadCloser.Close()
}
