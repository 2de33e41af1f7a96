package spool

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/tallygate/tallygate/routing/event"
)

const (
	// maxSilence is the number of failed checks in a row after which the server is restarted. After the same number of timeouts
	// in a row, writes are rejected.
	maxSilence = 3
	// The number of failed starts after which the files are treated as damaged and set aside, if
	// the disk has space.
	maxFailures = 5
	// Log one of this many failed starts, which is about one a minute.
	logEvery = 12
)

// Serve monitors the server and the disk until ctx ends. It restarts the server if it stops
// working, rejects writes before the disk is full, and allows them again when there is space. The
// server continues to run after Serve returns; see [Spool.Close].
func (s *Spool) Serve(ctx context.Context) error {
	silent := 0
	for {
		s.opts.Fault("check")
		wait := checkInterval
		if run := s.running.Load(); run == nil {
			wait = s.restart(ctx)
		} else if err := s.inspect(ctx, run); err == nil || run.waitsForDisk(err) {
			silent = 0
			if err := s.trim(ctx, run); err != nil {
				s.log.Warn("cannot remove deleted events from the spool's files; retrying", "err", err)
			}
		} else if ctx.Err() == nil {
			silent++
			if silent >= maxSilence || errors.Is(err, ErrBroken) {
				silent, wait = 0, 0
				s.abandon(err)
			}
		}

		select {
		case <-time.After(wait):
		case <-s.check:
			time.Sleep(50 * time.Millisecond) // limits the rate of checks while many appends fail
		case <-ctx.Done():
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
}

// abandon stops a server that doesn't work.
func (s *Spool) abandon(cause error) {
	s.log.Error("the spool is not working; restarting it", "err", cause)
	if !errors.Is(cause, ErrBroken) {
		cause = fmt.Errorf("%w: %w", ErrBroken, cause)
	}
	s.block(cause)

	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	s.stop()
}

// restart tries to start the server and returns how long to wait before the next check.
func (s *Spool) restart(ctx context.Context) time.Duration {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	if s.closed {
		return time.Hour
	}
	s.metrics.restarts.Inc()
	err := s.start(ctx)
	if err == nil || ctx.Err() != nil {
		return 0
	}
	if s.failures%logEvery == 0 {
		s.log.Error("cannot start the spool; retrying", "err", err)
	}
	s.failures++
	slow := errors.Is(err, context.DeadlineExceeded)
	if s.opts.URL == "" && !slow && s.failures%maxFailures == 0 {
		if err := s.startError(); err != nil {
			s.log.Error("cannot start the spool; keeping its files", "err", err)
		} else {
			s.setAside()
		}
	}
	return min(time.Duration(s.failures)*200*time.Millisecond, 5*time.Second)
}

// inspect removes old messages from the stream and decides whether it accepts new ones. If the error
// wraps [ErrBroken], only a restart helps.
func (s *Spool) inspect(ctx context.Context, run *session) error {
	if err := s.checkSpace(s.minStartSpace()); err != nil {
		s.block(err)
		return nil
	}
	if err := run.failure(); err != nil {
		return err
	}

	if err := run.ledger.sync(); err != nil {
		s.warnOfLedger(err)
	}

	undisturbed := run.timeouts.Load() == 0 && s.idle()
	if undisturbed && time.Since(s.inspected) < idleInterval {
		return nil
	}
	s.inspected = time.Time{}

	ctx, cancel := context.WithTimeout(ctx, infoTimeout)
	defer cancel()
	acknowledged := s.last.Load()
	stream, err := run.js.Stream(ctx, s.stream)
	if err != nil {
		return fmt.Errorf("inspect stream: %w", err)
	}
	state := stream.CachedInfo().State
	if run.server != nil && state.LastSeq < acknowledged {
		return run.fail(errCut)
	}
	if run.timeouts.Load() > 0 {
		if err := run.writeError(s.stream); err != nil {
			return run.fail(err)
		}
	}

	limit, err := s.limit(state)
	if err != nil {
		return err
	}
	removed, err := s.retain(ctx, run, stream, state, limit)
	if err != nil {
		s.log.Error("cannot delete stored events from the spool", "err", err)
	}
	if removed {
		info, err := stream.Info(ctx)
		if err != nil {
			return fmt.Errorf("inspect stream: %w", err)
		}
		state = info.State
	}

	s.markDamagedEnd(ctx, run, stream, state)
	s.observe(ctx, stream, state)
	switch {
	case !full(state, limit):
		s.block(nil)
		s.inspected = time.Now()
	case limit < s.opts.MaxBytes:
		s.block(fmt.Errorf("%w: the disk of %s is almost full, and the last %d MiB are reserved for the rest of the node; free some space", ErrFull, s.opts.Dir, s.opts.MinFree>>20))
	default:
		s.block(fmt.Errorf("%w: %d MiB of events are waiting for an analytics node, and the limit is %d MiB; start an analytics node, or increase --spool-max-bytes", ErrFull, state.Bytes>>20, limit>>20))
	}
	return nil
}

// markDamagedEnd appends an empty batch if readers are waiting for the stream's last message, and that message can't be read.
// Readers notice a gap only when a later message arrives.
func (s *Spool) markDamagedEnd(ctx context.Context, run *session, stream jetstream.Stream, state jetstream.StreamState) {
	s.mu.Lock()
	stored, _ := s.slowest()
	awaited := s.pendingAfter(stored) > 0 && state.LastSeq == s.state.LastSeq
	s.mu.Unlock()
	if !awaited {
		return
	}

	_, err := stream.GetMsg(ctx, state.LastSeq)
	if !errors.Is(err, jetstream.ErrMsgNotFound) {
		return
	}
	if _, err := s.store(ctx, run, uuid.NewString(), event.AppendBatch(nil, nil)); err != nil {
		s.log.Debug("cannot mark the damaged end of the spool", "err", err)
	}
}

// idleInterval is the time between requests to the server while the spool is idle.
const idleInterval = 5 * time.Second

// idle reports whether the spool works, has room, and has had nothing to do since the last inspection.
func (s *Spool) idle() bool {
	s.mu.Lock()
	unchanged := s.last.Load() <= s.state.LastSeq && s.oldestOf == 0 && !s.unsaved
	s.mu.Unlock()
	return unchanged && s.Writable() == nil && s.checkSpace(2*s.opts.MinFree) == nil
}

// observe updates the data for Status and metrics.
func (s *Spool) observe(ctx context.Context, stream jetstream.Stream, state jetstream.StreamState) {
	s.mu.Lock()
	s.state = state
	next := max(s.fastest()+1, state.FirstSeq)
	before, due := s.oldestOf, s.unsaved && time.Since(s.saved) > saveInterval
	s.mu.Unlock()
	if due {
		s.saveReaders()
	}
	var oldest time.Time
	if next <= state.LastSeq && state.Msgs > 0 {
		if next == before {
			return
		}
		msg, err := stream.GetMsg(ctx, next)
		if err != nil {
			s.log.Debug("cannot find the oldest message", "sequence", next, "err", err)
			return
		}
		oldest = msg.Time
	} else {
		next = 0 // there are no unshipped messages; the next one hasn't been checked yet
	}
	s.mu.Lock()
	s.oldest, s.oldestOf = oldest, next
	s.mu.Unlock()
}
