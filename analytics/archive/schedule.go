package archive

import (
	"context"
	"slices"
	"time"
)

const (
	// importQuiet is how long a round waits for another import, so that the files of one folder share a round.
	importQuiet = 2 * time.Second
	// importRoundsPerHour limits the rounds that imports begin. A followed log ends an import every few seconds.
	importRoundsPerHour = 5
)

// Triggers begin a round before its time. Each may be nil.
//
// Other changes of the catalog begin none, and neither does a stop: after a mistake, that would replace the good catalog.
type Triggers struct {
	FileLost <-chan struct{} // the store lacks a month file
	Saved    <-chan struct{} // an operator has saved a safeguard
	Imported <-chan struct{} // an import has finished
}

// schedule decides when the next round begins.
type schedule struct {
	Triggers
	importRounds []time.Time // when imports have begun rounds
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

// takeImportRound counts a round for an import, or reports false if the last hour has had its share.
func (s *schedule) takeImportRound() bool {
	s.importRounds = slices.DeleteFunc(s.importRounds, func(began time.Time) bool { return time.Since(began) > time.Hour })
	if len(s.importRounds) >= importRoundsPerHour {
		return false
	}

	s.importRounds = append(s.importRounds, time.Now())
	return true
}

// dropPending discards the signals of changes that the round which is about to begin copies anyway.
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
