package spool

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// incarnationHeader is the message header with the message's incarnation. The stream's metadata records the same for ranges of
// sequences.
const incarnationHeader = "Tallygate-Incarnation"

// IncarnationOf returns the incarnation that a message was appended in.
func IncarnationOf(header nats.Header) string { return header.Get(incarnationHeader) }

// Append adds one batch and returns its sequence once it is on disk, or with [Sync.Interval] in the
// operating system's cache. After an error, the batch may be stored or not. If it is appended again
// with the same ID, it counts once.
func (s *Spool) Append(ctx context.Context, batchID string, payload []byte) (uint64, error) {
	s.pause.RLock()
	defer s.pause.RUnlock()

	if err := s.Writable(); err != nil {
		return 0, err
	}
	run := s.running.Load()
	if run == nil {
		return 0, ErrBroken
	}
	// Writable alone isn't enough: a health check that was running when the session failed may have cleared the fault.
	if err := run.failure(); err != nil {
		return 0, err
	}
	if err := s.checkRoom(len(payload)); err != nil {
		return 0, err
	}

	sequence, err := s.store(ctx, run, batchID, payload)
	if err != nil {
		s.noteFailure(run, batchID, err)
		return 0, fmt.Errorf("publish batch: %w", err)
	}
	run.timeouts.Store(0)
	return sequence, nil
}

// checkRoom checks the disk after every roomInterval bytes.
func (s *Spool) checkRoom(size int) error {
	if s.written.Add(int64(size)) <= roomInterval {
		return nil
	}
	s.written.Store(0)

	// Require only half of MinFree, because Serve may be freeing space.
	err := s.checkSpace(s.opts.MinFree / 2)
	if err != nil {
		s.block(err)
		loop.Wake(s.check)
	}
	return err
}

// store publishes a batch, unless an earlier attempt has succeeded after all, and makes it durable.
func (s *Spool) store(ctx context.Context, run *session, batchID string, payload []byte) (sequence uint64, err error) {
	sequence, stored := s.storedLast(ctx, run, batchID)
	if !stored {
		if sequence, err = s.publish(ctx, run, batchID, payload); err != nil {
			return 0, err
		}
	}

	if run.blocks != nil {
		if err := run.blocks.syncName(len(payload)); err != nil {
			return 0, run.fail(fmt.Errorf("sync the spool's directory: %w", err))
		}
	}
	s.acknowledge(run, sequence)
	return sequence, nil
}

// storedLast reports whether an attempt that seemed to fail has stored the batch after all, and returns its sequence. It checks
// only the stream's last message, because the single caller repeats a batch until it succeeds.
func (s *Spool) storedLast(ctx context.Context, run *session, batchID string) (uint64, bool) {
	s.mu.Lock()
	again := s.uncertain == batchID
	s.mu.Unlock()
	if !again {
		return 0, false
	}

	stream, err := run.js.Stream(ctx, s.stream)
	if err != nil {
		return 0, false
	}
	msg, err := stream.GetLastMsgForSubject(ctx, s.subject)
	if err != nil || msg.Header.Get(jetstream.MsgIDHeader) != batchID {
		return 0, false
	}

	// If the sync has failed, the message exists only in the server's memory.
	return msg.Sequence, run.writeError(s.stream) == nil
}

func (s *Spool) publish(ctx context.Context, run *session, batchID string, payload []byte) (uint64, error) {
	before := s.last.Load()
	msg := &nats.Msg{Subject: s.subject, Data: payload, Header: nats.Header{incarnationHeader: {run.incarnation}}}
	ack, err := run.js.PublishMsg(ctx, msg, jetstream.WithMsgID(batchID), jetstream.WithExpectStream(s.stream), jetstream.WithRetryAttempts(0))
	if err != nil {
		return 0, err
	}
	if ack.Sequence > before || ack.Duplicate {
		return ack.Sequence, nil
	}

	// The server has reused a sequence, so readers that have passed it would skip the message. Delete the message and fail the
	// session, so that the retry stores it in a new incarnation.
	stream, err := run.js.Stream(ctx, s.stream)
	if err == nil {
		err = stream.DeleteMsg(ctx, ack.Sequence)
	}
	return 0, run.fail(errors.Join(errCut, err))
}

// acknowledge records, in memory and in the ledger, that the stream contains the message with this sequence.
func (s *Spool) acknowledge(run *session, sequence uint64) {
	run.acknowledging.Lock()
	defer run.acknowledging.Unlock()
	if run.stopped || sequence <= s.last.Load() {
		return
	}
	s.last.Store(sequence)

	err := run.ledger.record(sequence)
	if err != nil && !run.ledgerFails {
		s.warnOfLedger(err)
	}
	run.ledgerFails = err != nil
}

// errSlow is the fault of a spool whose disk hangs. A restart would wait for the same disk.
var errSlow = fmt.Errorf("%w: its disk is too slow; recording resumes when the disk responds", ErrBroken)

// noteFailure handles a failed append. It blocks further writes if the error is likely to last, and asks [Spool.Serve] to check
// the server.
func (s *Spool) noteFailure(run *session, batchID string, err error) {
	s.mu.Lock()
	s.uncertain = batchID
	s.mu.Unlock()
	if run.blocks != nil {
		run.blocks.forgetSize()
	}

	fault := publishFault(err)
	switch {
	case !errors.Is(err, context.DeadlineExceeded):
	case run.server == nil:
		fault = run.fail(errors.New("writing to it timed out"))
	case run.timeouts.Add(1) >= maxSilence:
		fault = errSlow
	}
	if fault != nil {
		s.block(fault)
	}
	loop.Wake(s.check)
}

// publishFault returns an [ErrFull] or [ErrBroken] if an immediate retry after err would be useless, or else nil.
func publishFault(err error) error {
	var api *jetstream.APIError
	switch {
	case errors.Is(err, ErrBroken):
		return err
	case errors.As(err, &api) && (api.ErrorCode == 10077 || api.ErrorCode == 10023 || api.ErrorCode == 10047):
		// Maximum bytes exceeded; insufficient resources; storage exceeded.
		return fmt.Errorf("%w: %w", ErrFull, err)
	case errors.Is(err, nats.ErrNoResponders), errors.Is(err, jetstream.ErrNoStreamResponse), errors.Is(err, nats.ErrConnectionClosed):
		return fmt.Errorf("%w: %w", ErrBroken, err)
	}
	return nil
}
