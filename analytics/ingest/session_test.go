package ingest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/routing/event"
)

// segments returns segments for pairs of an incarnation and its first sequence.
func segments(pairs ...any) (list []status.Segment) {
	for i := 0; i < len(pairs); i += 2 {
		list = append(list, status.Segment{Incarnation: pairs[i].(string), First: uint64(pairs[i+1].(int))})
	}
	return list
}

func TestReadingContinuesAfterTheLastStoredMessage(t *testing.T) {
	const a, b, c = "0189f7ea-ae2c-4809-8aeb-b819cf5e9e7a", "0189f7ea-ae2c-4809-8aeb-b819cf5e9e7b", "0189f7ea-ae2c-4809-8aeb-b819cf5e9e7c"
	type stored map[string]uint64
	tests := map[string]struct {
		segments []status.Segment
		first    uint64
		stored   stored
		want     startPosition
	}{
		"a new stream":                                    {segments: segments(a, 1), want: startPosition{next: 1}},
		"an old stream, nothing stored":                   {segments: segments(a, 1, b, 10), first: 5, want: startPosition{next: 5}},
		"all stored":                                      {segments: segments(a, 1), first: 1, stored: stored{a: 9}, want: startPosition{next: 10}},
		"all stored, then a restart":                      {segments: segments(a, 1, b, 10), first: 1, stored: stored{a: 9}, want: startPosition{next: 10}},
		"part of an older incarnation stored":             {segments: segments(a, 1, b, 10), first: 1, stored: stored{a: 4}, want: startPosition{next: 5}},
		"part of the last incarnation stored":             {segments: segments(a, 1, b, 10), first: 1, stored: stored{a: 9, b: 12}, want: startPosition{next: 13}},
		"stored messages are lost in the stream":          {segments: segments(a, 1, b, 7), first: 1, stored: stored{a: 9}, want: startPosition{next: 7}},
		"stored messages are lost, newer ones are stored": {segments: segments(a, 1, b, 7), first: 1, stored: stored{a: 9, b: 8}, want: startPosition{next: 9}},
		"a new stream after a disk failure":               {segments: segments(b, 1), first: 1, stored: stored{a: 900}, want: startPosition{next: 1}},
		"messages expired":                                {segments: segments(a, 1), first: 8, stored: stored{a: 4}, want: startPosition{next: 8, missing: 3}},
		"messages expired with their incarnation":         {segments: segments(b, 10), first: 12, stored: stored{a: 4}, want: startPosition{next: 12, missing: 7}},
		"only messages that were stored expired":          {segments: segments(b, 10), first: 12, stored: stored{a: 9, b: 11}, want: startPosition{next: 12}},
		"all but one message stored":                      {segments: segments(a, 1, b, 10), first: 1, stored: stored{a: 8}, want: startPosition{next: 9}},
		"several incarnations expired":                    {segments: segments(c, 10), first: 12, stored: stored{a: 4, b: 6}, want: startPosition{next: 12, missing: 5}},
		"messages expired after a disk failure":           {segments: segments(c, 10), first: 12, stored: stored{a: 900, b: 6}, want: startPosition{next: 12, missing: 5}},
		"messages without a segment":                      {segments: segments(c, 10), first: 3, stored: stored{a: 9}, want: startPosition{next: 3}},
		"two restarts without a reader":                   {segments: segments(a, 1, b, 10, c, 20), first: 1, stored: stored{a: 9}, want: startPosition{next: 10}},
		"the end of an older incarnation was skipped":     {segments: segments(a, 1, b, 10), first: 1, stored: stored{a: 4, b: 11}, want: startPosition{next: 12}},
		"lost messages, nothing stored":                   {segments: segments(c, 4), first: 4, stored: stored{}, want: startPosition{next: 4}},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			ids := map[[16]byte]uint64{}
			for incarnation, sequence := range test.stored {
				ids[uuid.MustParse(incarnation)] = sequence
			}
			if got := locate(test.segments, test.first, ids); got != test.want {
				t.Errorf("position where reading starts: got %+v, want %+v", got, test.want)
			}
			if unread := Unread(test.segments, test.first, 12, ids); unread != 13-test.want.next {
				t.Errorf("%d of 12 messages are unread", unread)
			}
		})
	}
}

func TestReadersReportGapsAndPositions(t *testing.T) {
	ctx := t.Context()
	stream, err := spool.Open(spool.Options{Dir: t.TempDir(), Node: "n1", MinFree: 1})
	require.NoError(t, err)
	defer stream.Close(ctx)
	connect := func() (*nats.Conn, error) { return stream.Connect("test") }
	conn, err := connect()
	require.NoError(t, err)
	defer conn.Close()
	// publish appends some batches, and deletes some of all messages.
	batches := 0
	publish := func(n int, payload []byte, deleted ...int) {
		t.Helper()
		for range n {
			batches++
			_, failed := stream.Append(ctx, fmt.Sprint(batches), payload)
			err = errors.Join(err, failed)
		}
		for _, sequence := range deleted {
			_, failed := conn.Request("$JS.API.STREAM.MSG.DELETE."+spool.StreamName("n1"), fmt.Appendf(nil, `{"seq":%d}`, sequence), time.Minute)
			err = errors.Join(err, failed)
		}
		require.NoError(t, err)
	}
	s := &fakeStore{offsets: map[[16]byte]uint64{}}
	var feed Feed
	events, _ := feed.Subscribe()
	// read runs a new reader until the stream's owner knows that it has everything.
	read := func() (gaps []Gap, st status.Stream) {
		t.Helper()
		refusal := errors.New("the disk is full") // nothing may be skipped without a record
		w := NewWriter(s, nil)
		r := New(Options{Node: "n1", Stream: spool.StreamName("n1"), Connect: connect, Reader: "r", Retention: keeping(time.Hour), Writer: w, Feed: &feed, Gap: func(g Gap) (err error) {
			if err, refusal = refusal, nil; err == nil && !slices.Contains(gaps, g) {
				gaps = append(gaps, g)
			}
			return err
		}})
		ctx, stop := context.WithTimeout(ctx, 2*time.Minute)
		var running sync.WaitGroup
		running.Go(func() { w.Serve(ctx) })
		running.Go(func() { r.Serve(ctx) })
		for stream.Pending() > 0 && pause(ctx, 5*time.Millisecond, nil) {
		}
		stop()
		running.Wait()
		return gaps, r.Status()
	}
	gap := func(from, to uint64) Gap { return Gap{"n1", stream.Status().Incarnation, from, to} }
	batch := event.AppendPacked(nil, event.AppendBatch(nil, []*event.Event{{Path: "/a"}}))
	publish(3, batch, 1)
	publish(1, []byte("damaged"))
	gaps, st := read()
	assert.Equal(t, []Gap{gap(1, 2)}, gaps, "gaps")
	assert.EqualValues(t, 2, st.Events, "Events")
	assert.EqualValues(t, 1, st.Unreadable, "Unreadable")
	assert.EqualValues(t, 1, st.Lost, "Lost")
	assert.Len(t, events, 2, "events in the feed")

	publish(5, batch, 2, 3, 4, 5, 7, 8)
	gaps, st = read()
	assert.Equal(t, []Gap{gap(5, 6), gap(7, 9)}, gaps, "after a restart: gaps")
	assert.EqualValues(t, 2, st.Events, "after a restart: Events")
	assert.EqualValues(t, 3, st.Lost, "after a restart: Lost")
	assert.EqualValues(t, 9, st.Sequence, "after a restart: Sequence")
	assert.Len(t, st.Segments, 1, "after a restart: Segments")
	assert.False(t, st.Updated.IsZero(), "after a restart: the status has no time of update")

	assert.Equal(t, []uint64{2, 3, 4, 6, 9}, s.stored, "stored messages")
	assert.Equal(t, []uint64{4}, s.aside, "messages set aside")
	assert.Zero(t, stream.Pending(), "messages pending in the spool")

	// The position of another reader is reported with its retention, until the incarnation is outdated.
	other := New(Options{Node: "n1", Reader: "other", Retention: keeping(time.Minute)})
	ended, cancel := context.WithCancel(ctx)
	cancel()
	require.NoError(t, other.reportPosition(ended, conn, stream.Status().Incarnation))
	assert.Equal(t, []string{"r"}, stream.Longer("other"), "readers with a longer retention")

	if err := other.reportPosition(ended, conn, uuid.NewString()); !errors.Is(err, spool.ErrStale) {
		t.Errorf("position in another incarnation: %v", err)
	}
}

func keeping(retention time.Duration) func() (planned, inForce time.Duration) {
	return func() (_, _ time.Duration) { return retention, retention }
}
