package spool

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"github.com/nats-io/nats.go/jetstream"
)

// openStream creates or opens the stream and begins a new incarnation.
func (s *Spool) openStream(ctx context.Context, run *session) (jetstream.StreamState, error) {
	info, err := s.findStream(ctx, run)
	if err != nil {
		return jetstream.StreamState{}, err
	}
	state := info.State

	history := s.recoverHistory(info).begin(state, run.incarnation)
	if _, err := s.configure(ctx, run, history.metadata()); err != nil {
		return state, err
	}
	if run.server == nil {
		return state, nil
	}

	if err := s.syncFiles(); err != nil {
		return state, fmt.Errorf("sync the spool's files: %w", err)
	}
	if run.ledger, err = createLedger(s.ledgerPath(), s.stream, history, state.LastSeq); err != nil {
		s.warnOfLedger(err)
	}
	return state, nil
}

// findStream returns the state of the stream. If the server doesn't know the stream, findStream creates it without a [History].
// If only the stream's metadata was damaged, the server then finds the messages again.
func (s *Spool) findStream(ctx context.Context, run *session) (*jetstream.StreamInfo, error) {
	stream, err := run.js.Stream(ctx, s.stream)
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		return s.configure(ctx, run, nil)
	}
	if err != nil {
		return nil, fmt.Errorf("open stream: %w", err)
	}
	return stream.CachedInfo(), nil
}

// configure creates or updates the stream.
func (s *Spool) configure(ctx context.Context, run *session, metadata map[string]string) (*jetstream.StreamInfo, error) {
	stream, err := run.js.CreateOrUpdateStream(ctx, jetstream.StreamConfig{
		Name:       s.stream,
		Subjects:   []string{s.subject},
		Storage:    jetstream.FileStorage,
		Retention:  jetstream.LimitsPolicy,
		Discard:    jetstream.DiscardNew, // never delete the oldest: retention.go decides what to delete
		MaxBytes:   s.opts.MaxBytes,
		Replicas:   s.opts.Replicas,
		Duplicates: duplicateWindow,
		Metadata:   metadata,
	})
	if refused, ok := errors.AsType[*jetstream.APIError](err); ok {
		switch refused.ErrorCode {
		case 10047, 10122: // JetStream reserves MaxBytes, within the limits of the server and the account
			return nil, fmt.Errorf("the NATS server can't reserve %d MiB for this node's events; lower --spool-max-bytes, "+
				"or raise max_file_store or the account's limits there: %w", s.opts.MaxBytes>>20, err)
		case 10065:
			return nil, fmt.Errorf("another stream has the subject %s; give the nodes a NATS account of their own: %w", s.subject, err)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("create stream: %w", err)
	}
	return stream.CachedInfo(), nil
}

// recoverHistory returns the stream's history, with the cuts that the ledger reveals, and logs what
// the stream has lost since the last start.
func (s *Spool) recoverHistory(info *jetstream.StreamInfo) History {
	state := info.State
	history, historyErr := ReadHistory(info.Config.Metadata, state.FirstSeq)
	recorded, acknowledged, ok := s.lastLedger()

	if historyErr != nil {
		history = History{Segments: recorded.Segments, Deleted: max(state.FirstSeq, 1) - 1}
	}
	if !ok {
		if historyErr != nil && state.Msgs > 0 {
			s.log.Error("the spool's history was lost; analytics nodes read it from the start", "err", historyErr)
		}
		return history
	}

	recorded.Deleted = max(recorded.Deleted, history.Deleted)
	cuts := recorded.cutsAfter(state.LastSeq, acknowledged)
	history.Cuts = append(recorded.Cuts, cuts...)
	s.reportDamage(state, history.Deleted, cuts)
	return history
}

// lastLedger reads the ledger of the previous run. ok is false if there is no readable ledger.
func (s *Spool) lastLedger() (h History, acknowledged uint64, ok bool) {
	if s.opts.URL != "" {
		return History{}, 0, false
	}

	h, acknowledged, err := readLedger(s.ledgerPath(), s.stream)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("cannot check whether the spool has lost its last events", "path", s.ledgerPath(), "err", err)
	}
	return h, acknowledged, err == nil
}

// reportDamage logs the messages that the stream lacks although the spool hasn't deleted them. Counting the loss is left to the
// readers, because only they know which of these messages they still needed.
func (s *Spool) reportDamage(state jetstream.StreamState, deleted uint64, cuts []Cut) {
	missing := state.LastSeq - min(state.LastSeq, deleted+state.Msgs)
	for _, cut := range cuts {
		missing += cut.To - cut.From
	}
	if missing == 0 {
		return
	}

	s.log.Error("the spool lacks acknowledged events, which are lost unless an analytics node has stored them; check the disk",
		"messages", missing, "path", s.storeDir())
}

func (s *Spool) warnOfLedger(err error) {
	s.log.Warn("cannot record what the spool has acknowledged; a loss of its last events would go unnoticed", "err", err)
}
