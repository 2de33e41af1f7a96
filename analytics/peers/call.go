package peers

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/tallygate/tallygate/cluster/rpc"
)

// Paths of the handlers.
const (
	PathSalt      = "/v1/analytics/salt"
	PathSaltHeld  = "/v1/analytics/salt-held"
	PathSaltKeep  = "/v1/analytics/salt-keep"
	PathReport    = "/v1/analytics/report"
	PathStatement = "/v1/analytics/statement"
	PathExport    = "/v1/analytics/export"
	PathImports   = "/v1/analytics/imports"
	PathLookup    = "/v1/analytics/lookup"
	PathMissing   = "/v1/analytics/missing-months"
	PathExpired   = "/v1/analytics/expired"
	PathPositions = "/v1/analytics/positions"
	PathTotals    = "/v1/analytics/totals"
	PathCopy      = "/v1/analytics/copy"
)

// A response consists of data followed by a value, and a stream of package rpc doesn't separate the two. So the response is a
// series of frames: one byte for the type, four bytes for the length (big-endian), and the payload. Nodes of neighbouring versions
// work together, so this format can't change.
const (
	frameBegin = 'b' // empty; the request was accepted, and the response may take a while
	frameData  = 'd'
	frameError = 'e' // a Failure, at the end
	frameEnd   = 'z' // a value

	maxFrame   = 1 << 20   // bytes in a data frame
	maxValue   = 256 << 20 // bytes in the last frame
	maxRequest = 1 << 20
)

// encoding keeps the full precision of times; CBOR's default is whole seconds.
var encoding, _ = cbor.EncOptions{Time: cbor.TimeRFC3339NanoUTC}.EncMode()

// decoding ignores unknown fields, because another node may be newer.
var decoding, _ = cbor.DecOptions{MaxArrayElements: 1 << 20}.DecMode()

// ErrCutShort is returned if the connection broke before the end of a response.
var ErrCutShort = errors.New("the response of another node is incomplete")

// dataWriter writes data frames.
type dataWriter struct{ w io.Writer }

func (d dataWriter) Write(b []byte) (n int, err error) {
	for part := range slices.Chunk(b, maxFrame) {
		if err := writeFrame(d.w, frameData, part); err != nil {
			return n, err
		}
		n += len(part)
	}
	return n, nil
}

func writeFrame(w io.Writer, kind byte, payload []byte) error {
	_, err := w.Write(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(payload))))
	if err == nil {
		_, err = w.Write(payload)
	}
	return err
}

// handle returns a handler that calls fn, and sends what fn writes and then the value that it
// returns.
func handle[In any](fn func(ctx context.Context, in In, w io.Writer) (any, error)) http.Handler {
	return handleUpTo(maxRequest, fn)
}

// handleUpTo is handle for requests of up to limit bytes.
func handleUpTo[In any](limit int64, fn func(ctx context.Context, in In, w io.Writer) (any, error)) http.Handler {
	return rpc.StreamFunc(limit, func(ctx context.Context, in In, w rpc.StreamWriter) error {
		if err := errors.Join(writeFrame(w, frameBegin, nil), w.Flush()); err != nil {
			return err
		}

		data := bufio.NewWriterSize(dataWriter{w}, 64<<10)
		value, err := fn(ctx, in, data)
		err = errors.Join(err, data.Flush())

		var end []byte
		if err == nil {
			end, err = encoding.Marshal(value)
		}
		if err != nil {
			end, _ = encoding.Marshal(failureOf(err)) // encoding strings can't fail
			return writeFrame(w, frameError, end)
		}
		return writeFrame(w, frameEnd, end)
	})
}

// ask calls a handler of another node. It writes the data of the response to w, and returns the
// value at its end.
func ask[Out any](ctx context.Context, caller Caller, node, path string, in any, w io.Writer) (out Out, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the handler, too

	body, err := caller.Stream(ctx, node, path, in)
	if err != nil {
		return out, fmt.Errorf("request to node %s: %w", node, err)
	}
	defer body.Close()

	kind, end, err := readFrames(bufio.NewReaderSize(body, 64<<10), w)
	switch {
	case err != nil:
		return out, fmt.Errorf("%w: %w", ErrCutShort, err)
	case kind == frameError:
		f := &Failure{}
		if err := decoding.Unmarshal(end, f); err != nil {
			return out, fmt.Errorf("read an error of node %s: %w", node, err)
		}
		return out, f.resolve()
	case len(end) > 0:
		err = decoding.Unmarshal(end, &out)
	}
	return out, err
}

// readFrames copies the data of a response to w, and returns the last frame.
func readFrames(r io.Reader, w io.Writer) (kind byte, end []byte, err error) {
	for {
		var head [5]byte
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return 0, nil, err
		}
		kind, size := head[0], binary.BigEndian.Uint32(head[1:])

		isLast := kind == frameError || kind == frameEnd
		isData := kind == frameBegin || kind == frameData
		switch {
		case isLast && size <= maxValue:
			var value bytes.Buffer
			_, err := io.CopyN(&value, r, int64(size))
			return kind, value.Bytes(), err
		case isData && size <= maxFrame:
			if _, err := io.CopyN(w, r, int64(size)); err != nil {
				return 0, nil, err
			}
		default:
			return 0, nil, errors.New("invalid frame")
		}
	}
}

// askAll calls several nodes at once, and returns what has arrived within the timeout.
func askAll[Out any](ctx context.Context, timeout time.Duration, caller Caller, nodes []string, path string, in any) (results []Out, errs []error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var mu sync.Mutex // guards the results
	var calls sync.WaitGroup
	for _, node := range nodes {
		calls.Go(func() {
			out, err := ask[Out](ctx, caller, node, path, in, io.Discard)

			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				errs = append(errs, err)
			} else {
				results = append(results, out)
			}
		})
	}
	calls.Wait()
	return results, errs
}
