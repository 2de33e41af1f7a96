package archive

import (
	"context"
	"slices"
	"time"
)

const (
	// importQuiet is how long to wait for another import before starting a round, so that importing a folder of
	// files starts only one round.
	importQuiet = 2 * time.Second
	// importRoundsPerHour limits how many rounds imports may trigger. With --follow, an import finishes every few seconds.
	importRoundsPerHour = 5
)

// Triggers are signals that start a round early. Each may be nil.
//
// Other catalog changes don't start a round, and neither does stopping the node. After an operator's mistake, an immediate
// round would overwrite the good catalog in the archive.
type Triggers struct {
	FileLost <-chan struct{} // the store lacks a month file
	Saved    <-chan struct{} // an operator has saved the settings for mail, archive or heartbeat
	Imported <-chan struct{} // an import has finished
}

// schedule decides when the next round begins.
type schedule struct {
	Triggers
	importRounds []time.Time // start times of the rounds that imports triggered
}

// wait returns after a pause or a trigger. It fails only if ctx ends.
func (s *schedule) wait(ctx context.Context, pause time.Duration) error {
	regular := time.After(pause)
	var quiet <-chan time.Time
	for {
		select {
		case <-s.Imported:
			quiet = time.After(importQuiet)
			continue
		case <-quiet:
			if !s.takeImportRound() {
				continue
			}
		case <-regular:
		case <-s.FileLost:
		case <-s.Saved:
		case <-ctx.Done():
		}
		return ctx.Err()
	}
}

// takeImportRound reports whether importRoundsPerHour allows another round, and counts the round if so.
func (s *schedule) takeImportRound() bool {
	s.importRounds = slices.DeleteFunc(s.importRounds, func(began time.Time) bool { return time.Since(began) > time.Hour })
	if len(s.importRounds) >= importRoundsPerHour {
		return false
	}

	s.importRounds = append(s.importRounds, time.Now())
	return true
}

// dropPending discards waiting Saved and Imported signals. The round that is about to start copies these changes anyway.
func (s *schedule) dropPending() {
	for {
		select {
		case <-s.Saved:
		case <-s.Imported:
		default:
			return
		}
	}
}
