package ingest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/status"
)

// errGap ends a session in which messages are missing. The next session checks again.
var errGap = errors.New("messages are missing")

// errNewIncarnation ends a session if the spool was reopened after the session began. The next session reads the
// stream's history again.
var errNewIncarnation = errors.New("the node has opened its spool again")

// Timing of a session.
const (
	heartbeat = 2 * time.Second
	setupTime = 10 * time.Second
)

// session connects, finds the position to read from, and reads until an error occurs. The
// client library's self-recovering consumer can't be used: if a stream has lost its tail, it
// would wait for a sequence that doesn't exist yet while new events with lower ones arrive.
func (r *Reader) session(ctx context.Context) error {
	r.opts.reach("session")
	conn, err := r.opts.Connect()
	if err != nil {
		return fmt.Errorf("connect: %w", err)
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	setup, cancel := context.WithTimeout(ctx, setupTime)
	defer cancel()
	stream, err := js.Stream(setup, r.opts.Stream)
	if err != nil {
		return fmt.Errorf("open stream: %w", err)
	}
	info := stream.CachedInfo()
	history, err := spool.ReadHistory(info.Config.Metadata, info.State.FirstSeq)
	if err != nil {
		return err
	}
	segments := history.Segments
	r.deleted = history.Deleted
	if r.offsets, err = r.opts.Store.Offsets(setup, r.opts.Node); err != nil {
		return fmt.Errorf("read position: %w", err)
	}

	start := locate(segments, info.State.FirstSeq, r.offsets)
	if err := r.skipBeginning(history, info.State.FirstSeq, start); err != nil {
		return err
	}
	r.countCuts(history.Cuts, start)

	consumer, err := stream.CreateConsumer(setup, jetstream.ConsumerConfig{
		DeliverPolicy:     jetstream.DeliverByStartSequencePolicy,
		OptStartSeq:       start.next,
		AckPolicy:         jetstream.AckNonePolicy,
		MemoryStorage:     true,
		InactiveThreshold: time.Minute,
	})
	if err != nil {
		return fmt.Errorf("create consumer at %d: %w", start.next, err)
	}
	messages, err := consumer.Messages(jetstream.PullMaxMessages(r.opts.Ahead),
		jetstream.PullHeartbeat(heartbeat), jetstream.PullExpiry(10*heartbeat), jetstream.WithMessagesErrOnMissingHeartbeat(true))
	if err != nil {
		return fmt.Errorf("read stream: %w", err)
	}
	r.update(func(s *status.Stream) {
		s.Sequence, s.Error = start.next-1, ""
		s.Segments, s.End = segments, info.State.LastSeq
		s.Pending = info.State.LastSeq - min(info.State.LastSeq, start.next-1)
	})
	r.log.Debug("reading", "sequence", start.next)

	ctx, stop := context.WithCancel(ctx)
	var reporting sync.WaitGroup
	if r.opts.Reader != "" {
		reporting.Go(func() {
			if err := r.reportPosition(ctx, conn, segments[len(segments)-1].Incarnation); err != nil {
				stop() // the next session reads the stream's history again
			}
		})
	}
	defer func() {
		stop()
		conn.Close() // ends a pending request
		reporting.Wait()
	}()
	return r.read(ctx, messages, segments, start.next)
}

// startPosition is the position in a stream at which reading continues.
type startPosition struct {
	next    uint64
	missing uint64 // messages before next that the stream no longer has
}

// locate finds the first message that isn't stored, using the stream's segments, its first
// sequence, and the stored position of each incarnation. If that is unclear, it starts too
// early, because the store ignores duplicates.
func locate(segments []status.Segment, first uint64, stored map[[16]byte]uint64) startPosition {
	p := startPosition{next: max(first, 1)}
	if len(segments) > 0 && segments[0].First > p.next {
		return p // the stream begins with messages of incarnations that it no longer lists
	}
	reached := max(lastStored(segments, stored), 0)
	for i, seg := range segments {
		if i < reached {
			continue // a later segment was read, so any missing messages here were already skipped
		}
		end := uint64(math.MaxUint64)
		if i+1 < len(segments) {
			end = segments[i+1].First - 1
		}
		last, known := stored[incarnationOf(seg)]
		if known && last >= end {
			p.next = max(p.next, end+1)
			continue // the segment was read to its end, or further if its tail was lost later
		}
		if !known {
			last = seg.First - 1
			if i == 0 && seg.First < p.next {
				last = newest(stored, p.next)
			}
		}
		if last > 0 && last+1 < p.next {
			p.missing = p.next - (last + 1)
		}
		p.next = max(p.next, last+1)
		return p
	}
	return p
}

// lastStored returns the index of the last segment of which a message is stored, or -1.
func lastStored(segments []status.Segment, stored map[[16]byte]uint64) int {
	for i, seg := range slices.Backward(segments) {
		if stored[incarnationOf(seg)] > 0 {
			return i
		}
	}
	return -1
}

// Unread returns how many messages of a stream a store still has to read, like [locate].
func Unread(segments []status.Segment, first, last uint64, stored map[[16]byte]uint64) uint64 {
	return last + 1 - min(last+1, locate(segments, first, stored).next)
}

// newest returns the highest stored position below the given sequence. Callers use it to find how far the store has read in
// incarnations that the stream no longer lists, because all their messages were removed.
func newest(stored map[[16]byte]uint64, before uint64) (last uint64) {
	for _, sequence := range stored {
		if sequence < before {
			last = max(last, sequence)
		}
	}
	return last
}

func incarnationOf(seg status.Segment) [16]byte {
	id, _ := uuid.Parse(seg.Incarnation) // Segments has validated it, or it is empty
	return id
}

// segmentAt returns the segment that contains a sequence. If the stream no longer lists that segment, the result's Incarnation is empty.
func segmentAt(segments []status.Segment, sequence uint64) status.Segment {
	found := status.Segment{First: sequence}
	for _, seg := range segments {
		if seg.First <= sequence {
			found = seg
		}
	}
	return found
}

const (
	reportPause   = 250 * time.Millisecond // minimum interval between two reports of the position
	reportEvery   = 15 * time.Second       // maximum interval, even without new events
	reportTimeout = 5 * time.Second
)

// reportPosition reports the stored position to the owner of the stream during a session. It returns
// early only with an error that ends the session: the stream has a new incarnation.
func (r *Reader) reportPosition(ctx context.Context, conn *nats.Conn, incarnation string) error {
	reported, at := uint64(0), time.Time{}
	for {
		if sequence := r.Status().Sequence; at.IsZero() || sequence != reported || time.Since(at) >= reportEvery {
			position := spool.Position{Incarnation: incarnation, Sequence: sequence}
			if r.opts.Retention != nil {
				position.Retention, position.InForce = r.opts.Retention()
			}

			err := spool.ReportPosition(conn, r.opts.Node, r.opts.Reader, position, reportTimeout)
			switch {
			case errors.Is(err, spool.ErrStale):
				return err
			case err == nil:
				reported, at = sequence, time.Now()
			case ctx.Err() == nil:
				r.log.Debug("cannot report the read position to a node; retrying", "err", err)
			}
		}
		if !pause(ctx, reportPause, nil) || !pause(ctx, reportEvery, r.stored) {
			return nil
		}
	}
}
