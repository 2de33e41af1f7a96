package spool

import (
	"context"
	"fmt"
	"maps"
	"strconv"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// The stream never deletes messages automatically: when it is full, it rejects new ones. It may
// grow to MaxBytes, or less if the disk has no more space; see limit. Messages are deleted
// here, in this order:
//
//  1. older than MaxAge, if every known reader has them;
//  2. beyond highWater of the limit, if every known reader has them;
//  3. if the stream is still full, the messages that at least one reader has stored. The other readers
//     must then copy that reader's store; the deleted messages are counted for each of them.
//
// Messages that no reader has are never deleted. If they alone fill the stream, writes are
// rejected.
const (
	highWater, lowWater = 0.8, 0.6
	// If the stream is this close to its limit, it counts as full, because a batch may not fit.
	fullMargin = 1 << 20
	// How often messages are removed by age.
	ageInterval = 10 * time.Minute
	// Removing messages takes several syncs, so it gets a longer timeout than a health check, to allow for slow disks.
	removeTimeout = 20 * time.Second
)

// limit returns the current size limit of the stream in bytes: MaxBytes, or less to leave MinFree
// on the disk. It is negative if the disk would have less than MinFree even without the stream.
// Removing messages doesn't change it.
func (s *Spool) limit(state jetstream.StreamState) (int64, error) {
	if s.opts.URL != "" {
		return s.opts.MaxBytes, nil // external servers have their own disks
	}
	free, err := freeBytes(s.opts.Dir)
	return min(s.opts.MaxBytes, int64(state.Bytes)+free-s.opts.MinFree), err
}

func full(state jetstream.StreamState, limit int64) bool {
	return int64(state.Bytes)+min(fullMargin, limit/10) > limit
}

// retain removes messages by the rules above and reports whether it has removed any.
func (s *Spool) retain(ctx context.Context, run *session, stream jetstream.Stream, state jetstream.StreamState, limit int64) (bool, error) {
	s.mu.Lock()
	all, known := s.slowest()
	one := s.fastest()
	s.mu.Unlock()
	if !known || state.Msgs == 0 {
		return false, nil
	}
	if all >= state.FirstSeq {
		if float64(state.Bytes) > highWater*float64(limit) {
			return true, s.remove(ctx, run, stream, state, min(all, excess(state, lowWater*float64(limit))))
		}
		now, err := s.opts.Clock(time.Now())
		if err == nil && now.Sub(state.FirstTime) > s.opts.MaxAge && time.Since(s.aged) > ageInterval {
			s.aged, s.trimChecked = time.Now(), time.Time{}
			upTo, err := olderThan(ctx, stream, state, now.Add(-s.opts.MaxAge), all)
			if err != nil || upTo < state.FirstSeq {
				return false, err
			}
			return true, s.remove(ctx, run, stream, state, upTo)
		}
	}
	if full(state, limit) && one >= state.FirstSeq {
		return true, s.remove(ctx, run, stream, state, min(one, excess(state, highWater*float64(limit))))
	}
	return false, nil
}

// excess returns the sequence up to which to remove messages, so that about size bytes are left. It
// assumes that all messages have the same size.
func excess(state jetstream.StreamState, size float64) uint64 {
	over := 1 - max(size, 0)/float64(state.Bytes)
	return state.FirstSeq + uint64(over*float64(state.Msgs))
}

// remove deletes messages up to and including a sequence, and counts them for each reader that
// lacks them.
func (s *Spool) remove(ctx context.Context, run *session, stream jetstream.Stream, state jetstream.StreamState, upTo uint64) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout)
	defer cancel()

	// Record the deletion before the purge, so that no reader mistakes the missing messages for damage.
	metadata := map[string]string{}
	maps.Copy(metadata, stream.CachedInfo().Config.Metadata)
	metadata[deletedKey] = strconv.FormatUint(upTo, 10)
	if _, err := s.configure(ctx, run, metadata); err != nil {
		return err
	}

	if err := stream.Purge(ctx, jetstream.WithPurgeSequence(upTo+1)); err != nil {
		return fmt.Errorf("purge up to %d: %w", upTo, err)
	}
	s.mu.Lock()
	lacking := map[string]uint64{}
	for id, r := range s.readers {
		if has := max(r.Stored, state.FirstSeq-1); has < upTo {
			lacking[id] = upTo - has
			r.Dropped += upTo - has
			s.unsaved = true
		}
	}
	s.mu.Unlock()
	for id, n := range lacking {
		s.metrics.dropped.Add(float64(n))
		s.log.Warn("spool full; deleted events that an analytics node has not read yet, so it must copy them from another one",
			"consumer", id, "messages", n, "sequence", upTo)
	}
	s.log.Info("deleted stored events from the spool", "sequence", upTo)
	return nil
}

// olderThan returns the sequence of the last message that is older than the given time, but no sequence higher than upTo. It uses
// binary search.
func olderThan(ctx context.Context, stream jetstream.Stream, state jetstream.StreamState, before time.Time, upTo uint64) (uint64, error) {
	lo, hi := state.FirstSeq, min(upTo, state.LastSeq)+1 // the first message that isn't older is in [lo, hi]
	for lo < hi {
		mid := lo + (hi-lo)/2
		msg, err := stream.GetMsg(ctx, mid, jetstream.WithGetMsgSubject(">")) // returns the next message if mid was destroyed
		if err != nil {
			return 0, fmt.Errorf("find messages by age: %w", err)
		}
		if msg.Time.Before(before) {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return lo - 1, nil
}
