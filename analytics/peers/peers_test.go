package peers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/analytics/status"
)

// nodeList is a list of nodes that changes.
type nodeList struct{ nodes atomic.Pointer[[]Peer] }

func newList(nodes ...Peer) *nodeList {
	l := &nodeList{}
	l.Set(nodes...)
	return l
}

func (l *nodeList) Set(nodes ...Peer) { l.nodes.Store(&nodes) }
func (l *nodeList) Nodes() []Peer     { return slices.Clone(*l.nodes.Load()) }

func TestNearest(t *testing.T) {
	nodes := []Peer{
		{ID: "self", Region: "eu", Analytics: true, Alive: true},
		{ID: "far", Region: "us", Analytics: true, Alive: true, RTT: 90 * time.Millisecond},
		{ID: "unmeasured", Region: "asia", Analytics: true, Alive: true},
		{ID: "near", Region: "eu", Analytics: true, Alive: true, RTT: 2 * time.Millisecond},
		{ID: "nearer", Region: "eu", Analytics: true, Alive: true, RTT: time.Millisecond},
		{ID: "abroad", Region: "us", Analytics: true, Alive: true, RTT: time.Microsecond},
		{ID: "removed", Region: "eu", Analytics: true, Alive: true, Removed: true},
		{ID: "dead", Region: "eu", Analytics: true},
		{ID: "left", Region: "eu", Analytics: true, Alive: true, Left: true},
		{ID: "gateway", Region: "eu", Alive: true},
		{ID: "complete", Region: "africa", Analytics: true, Alive: true, Complete: true, RTT: time.Second},
		{ID: "dead and complete", Region: "eu", Analytics: true, Complete: true},
	}
	var got []string
	for _, p := range Nearest(nodes, "self") {
		got = append(got, p.ID)
	}
	if want := []string{"complete", "nearer", "near", "abroad", "far", "unmeasured"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

// directCaller calls a handler without a network.
type directCaller struct {
	handler http.Handler
	cut     int // truncates responses to this size in bytes; 0: off
}

func (d directCaller) Stream(ctx context.Context, _, path string, in any) (io.ReadCloser, error) {
	body, err := cbor.Marshal(in)
	if err != nil {
		return nil, err
	}
	w := httptest.NewRecorder()
	d.handler.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, path, bytes.NewReader(body)))
	answer := w.Body.Bytes()
	if d.cut > 0 && d.cut < len(answer) {
		answer = answer[:d.cut]
	}
	return io.NopCloser(bytes.NewReader(answer)), nil
}

func TestTruncatedResponsesAreErrors(t *testing.T) {
	h := handle(func(_ context.Context, in string, w io.Writer) (any, error) {
		for i := range 100_000 {
			if _, err := fmt.Fprintln(w, in, i); err != nil {
				return nil, err
			}
		}
		return "end", nil
	})
	read := func(cut int) (n int, end string, err error) {
		var text bytes.Buffer
		end, err = ask[string](t.Context(), directCaller{h, cut}, "n", "/", "m", &text)
		return text.Len(), end, err
	}
	n, end, err := read(0)
	require.NoError(t, err)
	require.GreaterOrEqual(t, n, 700_000, "bytes of the whole response")
	require.Equal(t, "end", end, "result of the whole response")

	for _, cut := range []int{1, 4, 5, 6, 1000, 65_000, n / 2, n} {
		if _, _, err := read(cut); !errors.Is(err, ErrCutShort) {
			t.Errorf("cut after %d bytes: %v, want %v", cut, err, ErrCutShort)
		}
	}
}

func TestTimesKeepTheirPrecision(t *testing.T) {
	sent := time.Date(2026, 12, 1, 10, 0, 0, 123456789, time.UTC)
	h := handle(func(context.Context, struct{}, io.Writer) (any, error) { return sent, nil })
	got, err := ask[time.Time](t.Context(), directCaller{h, 0}, "n", "/", nil, io.Discard)
	require.NoError(t, err)
	assert.WithinDuration(t, sent, got, 0, "received time")
}

func TestErrorsAfterDataAreReturned(t *testing.T) {
	h := handle(func(_ context.Context, _ struct{}, w io.Writer) (any, error) {
		if _, err := io.WriteString(w, "some"); err != nil {
			return nil, err
		}
		return nil, &Failure{Code: "late", Message: "too late"}
	})
	var text bytes.Buffer
	_, err := ask[struct{}](t.Context(), directCaller{h, 0}, "n", "/", nil, &text)
	var f *Failure
	assert.Equal(t, "some", text.String(), "data before the error")
	require.ErrorAs(t, err, &f)
	assert.Equal(t, "late", f.Code, "Code")
	assert.Equal(t, "too late", f.Message, "Message")
}

// Released versions send and expect exactly these bytes.
func TestResponsesKeepTheirFormat(t *testing.T) {
	const begin, data = "b\x00\x00\x00\x00", "d\x00\x00\x00\x04some"
	for response, failure := range map[string]error{
		begin + data + "z\x00\x00\x00\x01\x07":                                 nil,
		begin + data + "e\x00\x00\x00\x15\xa2\x64code\x64busy\x67message\x61m": &Failure{Code: "busy", Message: "m"},
	} {
		h := handle(func(_ context.Context, in string, w io.Writer) (any, error) {
			_, _ = io.WriteString(w, in)
			return 7, failure
		})
		body, err := directCaller{h, 0}.Stream(t.Context(), "n", "/", "some")
		require.NoError(t, err)
		if sent, _ := io.ReadAll(body); string(sent) != response {
			t.Errorf("sent %q, want %q", sent, response)
		}
		var text bytes.Buffer
		value, err := ask[int](t.Context(), fixedResponse(response), "n", "/", nil, &text)
		assert.Equal(t, "some", text.String(), "data of the response %q", response)
		if failure == nil {
			assert.NoError(t, err, "response %q", response)
			assert.Equal(t, 7, value, "result of the response %q", response)
		} else {
			assert.ErrorIs(t, err, sql.ErrBusy, "response %q", response)
		}
	}
}

func FuzzReply(f *testing.F) {
	f.Add([]byte("b\x00\x00\x00\x00d\x00\x00\x00\x01xz\x00\x00\x00\x00"))
	f.Add([]byte("e\x00\x00\x00\x01\xa0"))
	f.Add([]byte("d\xff\xff\xff\xff"))
	f.Fuzz(func(t *testing.T, answer []byte) {
		var text bytes.Buffer
		_, _ = ask[copyHead](t.Context(), fixedResponse(answer), "n", "/", nil, &text) // must not panic
		assert.LessOrEqual(t, text.Len(), len(answer), "the data can't be longer than the response")
	})
}

type fixedResponse []byte

func (f fixedResponse) Stream(context.Context, string, string, any) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(f)), nil
}

// FuzzCopyHead tests the header that precedes the copy of a store.
func FuzzCopyHead(f *testing.F) {
	whole, err := encodeHead(copyHead{Contents: status.Contents{Rows: 3, Hash: "x"}, Gaps: []ingest.Gap{{Node: "n", From: 1, To: 2}}, Size: 4096})
	require.NoError(f, err)
	f.Add(whole)
	f.Add(whole[:len(whole)-1])
	f.Add([]byte{0xff, 0xff, 0xff, 0xff, 0xa0})
	f.Add([]byte{0, 0, 0, 9, 0x9b, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff}) // a list of 2^64 entries
	f.Fuzz(func(t *testing.T, sent []byte) {
		var head copyHead
		rest := bytes.NewReader(sent)
		if err := readHead(rest, &head); err != nil {
			return
		}
		again, err := encodeHead(head)
		require.NoError(t, err)
		var back copyHead
		require.NoError(t, readHead(bytes.NewReader(again), &back))
		assert.Equal(t, head, back, "head after encoding and decoding")
	})
}
