package origin

import (
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
)

// Limits of [ReadBody] for each [Client]. Package owners choose their origins, so large responses must neither overload the node
// nor take the memory for other origins.
const (
	// MaxBody is the size of the largest body that is read, in bytes, compressed or not.
	MaxBody = 32 << 20

	smallBody      = 256 << 10   // bodies up to this size don't count toward the memory limits
	maxReading     = 4 * MaxBody // memory for all larger bodies that are being read
	maxHostReading = maxReading / 2
)

// Errors of [ReadBody].
var (
	ErrTooLarge = fmt.Errorf("the response is larger than %d MiB", MaxBody>>20)
	ErrBusy     = errors.New("too many large responses are being read at once")
)

// ReadBody returns the decompressed body of a response from a [Client]. limit is the size of the largest result, in bytes, and at
// most [MaxBody]. The memory for the result counts toward the Client's limits until resp.Body is closed.
func ReadBody(resp *http.Response, limit int) ([]byte, error) {
	fetched, ok := resp.Body.(*clientBody)
	if !ok {
		return nil, errors.New("the response is not from a client for origins")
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

// clientBody is a response's body. Until it is closed, it holds one of its host's slots and any memory reserved for it.
type clientBody struct {
	io.ReadCloser
	host     string
	release  func() // releases the slot
	memory   *readBudget
	reserved int // bytes; guarded by memory.mu
}

// readBudget is the memory that the large bodies of one [Client] have reserved.
type readBudget struct {
	mu     sync.Mutex
	total  int            // bytes; guarded by mu, like byHost
	byHost map[string]int // bytes, without zeros
}

// reserve changes the body's memory reservation to the given number of bytes. It returns false, and changes nothing, if that much
// memory isn't available.
func (b *clientBody) reserve(bytes int) bool {
	m := b.memory
	m.mu.Lock()
	defer m.mu.Unlock()

	more := bytes - b.reserved
	if m.total+more > maxReading || m.byHost[b.host]+more > maxHostReading {
		return false
	}

	m.total += more
	m.byHost[b.host] += more
	if m.byHost[b.host] == 0 {
		delete(m.byHost, b.host)
	}
	b.reserved = bytes
	return true
}

func (b *clientBody) Close() error {
	defer b.release()
	b.reserve(0)
	return b.ReadCloser.Close()
}
