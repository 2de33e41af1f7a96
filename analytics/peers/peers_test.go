package peers

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/analytics/store"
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
	if want := []string{"complete", "nearer", "near", "far", "unmeasured"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestCopiesMustContainAllLocalEvents(t *testing.T) {
	position := func(node, incarnation string, sequence uint64) store.Position {
		return store.Position{Node: node, Incarnation: incarnation, Sequence: sequence}
	}
	all := func(p ...store.Position) []store.Position { return p }
	gap := func(node string, from, to uint64) []ingest.Gap { return []ingest.Gap{{Node: node, From: from, To: to}} }
	open := func(first uint64, incarnations ...string) ingest.Status {
		s := ingest.Status{First: first}
		for i, id := range incarnations {
			s.Segments = append(s.Segments, spool.Segment{Incarnation: id, First: uint64(i)*100 + 1})
		}
		return s
	}
	streams := func(a ingest.Status) map[string]ingest.Status { return map[string]ingest.Status{"a": a} }
	tests := map[string]struct {
		ours, theirs Coverage
		streams      map[string]ingest.Status
		gone         string
		want         comparison
	}{
		"same positions": {Coverage{Positions: all(position("a", "1", 9))}, Coverage{Positions: all(position("a", "1", 9))}, streams(open(1, "1")), "", nothingLacking},
		"the stream still has the missing events":          {Coverage{}, Coverage{Positions: all(position("a", "1", 9))}, streams(open(1, "1")), "", nothingLacking},
		"the stream isn't open yet":                        {Coverage{}, Coverage{Positions: all(position("a", "1", 9))}, streams(ingest.Status{}), "", notYetKnown},
		"the stream no longer has the incarnation":         {Coverage{}, Coverage{Positions: all(position("a", "1", 9))}, streams(open(10, "2")), "", helps},
		"archive files are missing there":                  {Coverage{}, Coverage{Positions: all(position("a", "1", 9)), Partial: true}, streams(open(10, "2")), "", neitherHasAll},
		"archive files are missing here":                   {Coverage{Positions: all(position("a", "1", 9)), Partial: true}, Coverage{Positions: all(position("a", "1", 8))}, streams(open(1, "1")), "", helps},
		"archive files are missing on both":                {Coverage{Positions: all(position("a", "1", 9)), Partial: true}, Coverage{Positions: all(position("a", "1", 9)), Partial: true}, streams(open(1, "1")), "", nothingLacking},
		"they have events of a removed node":               {Coverage{Positions: all(position("a", "1", 9))}, Coverage{Positions: all(position("a", "1", 9), position("d", "1", 5))}, streams(open(1, "1")), "d", helps},
		"they have the last events of a removed node":      {Coverage{Positions: all(position("a", "1", 9), position("d", "1", 4))}, Coverage{Positions: all(position("a", "1", 9), position("d", "1", 5))}, streams(open(1, "1")), "d", helps},
		"they have the last events of a node that is away": {Coverage{Positions: all(position("a", "1", 9), position("d", "1", 4))}, Coverage{Positions: all(position("a", "1", 9), position("d", "1", 5))}, streams(open(1, "1")), "", nothingLacking},
		"they have events of an unknown node":              {Coverage{Positions: all(position("a", "1", 9))}, Coverage{Positions: all(position("a", "1", 9), position("d", "1", 5))}, streams(open(1, "1")), "", notYetKnown},
		"they have the events of our gap":                  {Coverage{Positions: all(position("a", "1", 30)), Gaps: gap("a", 5, 20)}, Coverage{Positions: all(position("a", "1", 28))}, streams(open(20, "1")), "", helps},
		"they have the same gap":                           {Coverage{Positions: all(position("a", "1", 30)), Gaps: gap("a", 5, 20)}, Coverage{Positions: all(position("a", "1", 28)), Gaps: gap("a", 5, 20)}, streams(open(20, "1")), "", nothingLacking},
		"they end before our gap":                          {Coverage{Positions: all(position("a", "1", 30)), Gaps: gap("a", 5, 20)}, Coverage{Positions: all(position("a", "1", 3))}, streams(open(20, "1")), "", nothingLacking},
		"the stream lacks what follows their events":       {Coverage{Positions: all(position("a", "1", 90)), Gaps: gap("a", 5, 20)}, Coverage{Positions: all(position("a", "1", 28))}, streams(open(60, "1")), "", neitherHasAll},
		"the stream has all of an earlier incarnation":     {Coverage{Positions: all(position("a", "1", 9))}, Coverage{Positions: all(position("a", "1", 100))}, streams(open(1, "1", "2")), "", nothingLacking},
		"the stream lost its end":                          {Coverage{Positions: all(position("a", "1", 100))}, Coverage{Positions: all(position("a", "1", 101))}, streams(open(1, "1", "2")), "", helps},
		"the stream lost an incarnation":                   {Coverage{Positions: all(position("a", "1", 9))}, Coverage{Positions: all(position("a", "1", 50))}, streams(open(1, "2")), "", helps},
		"only we have the end that the stream lost":        {Coverage{Positions: all(position("a", "1", 101))}, Coverage{Positions: all(position("a", "0", 5), position("a", "1", 100))}, streams(open(1, "1", "2")), "", neitherHasAll},
		"only we have events of a stream that is away":     {Coverage{Positions: all(position("a", "1", 9))}, Coverage{Positions: all(position("d", "1", 5))}, streams(ingest.Status{First: 1, Segments: open(1, "1").Segments, Error: "no servers"}), "d", notYetKnown},
		"different gaps":                                   {Coverage{Positions: all(position("a", "1", 30)), Gaps: gap("a", 5, 10)}, Coverage{Positions: all(position("a", "1", 30)), Gaps: gap("a", 15, 20)}, streams(open(20, "1")), "", neitherHasAll},
		"they lack events of a removed node":               {Coverage{Positions: all(position("d", "1", 5), position("a", "1", 30)), Gaps: gap("a", 5, 10)}, Coverage{Positions: all(position("a", "1", 30))}, streams(open(20, "1")), "d", notYetKnown},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			got, reason := compare(test.ours, test.theirs, test.streams, func(node string) bool { return node == test.gone })
			if got != test.want {
				t.Errorf("verdict %d (%s), want %d", got, reason, test.want)
			}
		})
	}
}

// At first, a new node doesn't know that others have events.
func TestStoreOfANewNodeIsIncompleteUntilItHasJoined(t *testing.T) {
	s, err := store.Open(store.Options{Dir: t.TempDir(), Threads: 1, MemoryLimit: 256 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(context.Background()) //nolint:errcheck // nothing was written
	gaps, err := OpenGaps(filepath.Join(t.TempDir(), "gaps.json"))
	if err != nil {
		t.Fatal(err)
	}
	nodes := newList()
	c := NewCatchUp(CatchUpOptions{
		Self: "b", Peers: nodes, Store: s, Gaps: gaps, Logger: slog.New(slog.DiscardHandler),
		Announce: func(complete bool) { t.Errorf("the node announced complete=%t before it joined", complete) },
	})
	c.copyFromPeer(t.Context())
	nodes.Set(Peer{ID: "a", Analytics: true, Alive: true}, Peer{ID: "b", Analytics: true, Alive: true})
	if c.Lacks() == "" {
		t.Error("the store counts as complete, although it was never compared")
	}
}

func TestGapsAreSavedAndMerged(t *testing.T) {
	path := filepath.Join(t.TempDir(), "gaps.json")
	g, err := OpenGaps(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, gap := range []ingest.Gap{{Node: "b", From: 5, To: 9}, {Node: "a", From: 1, To: 4, Beginning: true}, {Node: "b", From: 9, To: 12}, {Node: "b", From: 20, To: 21}} {
		if err := g.Add(gap); err != nil {
			t.Fatal(err)
		}
	}
	g, err = OpenGaps(path)
	if err != nil {
		t.Fatal(err)
	}
	want := []ingest.Gap{{Node: "a", From: 1, To: 4, Beginning: true}, {Node: "b", From: 5, To: 12}, {Node: "b", From: 20, To: 21}}
	if got := g.List(); !slices.Equal(got, want) {
		t.Errorf("%+v, want %+v", got, want)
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
	if err != nil || n < 700_000 || end != "end" {
		t.Fatalf("%d bytes, %q, %v", n, end, err)
	}
	for _, cut := range []int{1, 4, 5, 6, 1000, 65_000, n / 2, n} {
		if _, _, err := read(cut); !errors.Is(err, ErrCutShort) {
			t.Errorf("cut after %d bytes: %v", cut, err)
		}
	}
}

func TestTimesKeepTheirPrecision(t *testing.T) {
	sent := time.Date(2026, 12, 1, 10, 0, 0, 123456789, time.UTC)
	h := handle(func(context.Context, struct{}, io.Writer) (any, error) { return sent, nil })
	if got, err := ask[time.Time](t.Context(), directCaller{h, 0}, "n", "/", nil, io.Discard); err != nil || !got.Equal(sent) {
		t.Errorf("%v became %v, %v", sent, got, err)
	}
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
	if text.String() != "some" || !errors.As(err, &f) || f.Code != "late" || f.Message != "too late" {
		t.Errorf("%q, %v", &text, err)
	}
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
		if err != nil {
			t.Fatal(err)
		}
		if sent, _ := io.ReadAll(body); string(sent) != response {
			t.Errorf("sent %q, want %q", sent, response)
		}
		var text bytes.Buffer
		value, err := ask[int](t.Context(), fixedResponse(response), "n", "/", nil, &text)
		if text.String() != "some" || failure == nil && (value != 7 || err != nil) || failure != nil && !errors.Is(err, sql.ErrBusy) {
			t.Errorf("read %q, %d, %v from %q", &text, value, err, response)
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
		if text.Len() > len(answer) {
			t.Errorf("%d bytes of %d", text.Len(), len(answer))
		}
	})
}

type fixedResponse []byte

func (f fixedResponse) Stream(context.Context, string, string, any) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(f)), nil
}

// FuzzCopyHead tests the header that precedes the copy of a store.
func FuzzCopyHead(f *testing.F) {
	whole, err := encodeHead(copyHead{store.Contents{Rows: 3, Hash: "x"}, []ingest.Gap{{Node: "n", From: 1, To: 2}}, 4096})
	if err != nil {
		f.Fatal(err)
	}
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
		if err != nil {
			t.Fatal(err)
		}
		var back copyHead
		if err := readHead(bytes.NewReader(again), &back); err != nil || !reflect.DeepEqual(head, back) {
			t.Errorf("%+v became %+v, %v", head, back, err)
		}
	})
}
