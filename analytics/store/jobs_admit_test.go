package store

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
)

// occupy takes slots of a store, which must be free.
func occupy(s *Store, n needs) (release func()) {
	t := &ticket{needs: n, admitted: make(chan struct{})}
	s.engine.runner.enter(t)
	return func() { s.engine.runner.leave(t) }
}

func TestWorkThatWaitsHoldsUpOnlyWhatItWaitsFor(t *testing.T) {
	alone := needs{querySlot: 2}
	for name, c := range map[string]struct {
		arrivals []needs
		running  []bool
	}{
		"a backup passes a move that waits for queries":   {[]needs{alone, needsBulkQuery, needsBulk}, []bool{true, false, true}},
		"a query passes a move that waits for a backup":   {[]needs{needsBulk, needsBulkQuery, needsQuery}, []bool{true, false, true}},
		"no query passes a copy that needs all memory":    {[]needs{needsQuery, alone, needsQuery}, []bool{true, false, false}},
		"a move gets its memory while a correction waits": {[]needs{needsRewrite, needsRewrite, needsBulkQuery}, []bool{true, false, true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			slots := Options{MemoryLimit: 256_000_000}.slots()
			r := &runner{free: slots}
			ctx, finish := context.WithCancel(t.Context())

			running := make([]bool, len(c.arrivals))
			for i, n := range c.arrivals {
				go func() {
					_ = r.run(t.Context(), nil, n, func() error {
						running[i] = true
						<-ctx.Done()
						return nil
					})
				}()
				synctest.Wait()
			}
			if !slices.Equal(running, c.running) {
				t.Errorf("%s: running: %v, want %v", name, running, c.running)
			}

			finish()
			synctest.Wait()
			assert.NotContains(t, running, false, "%s: every job must have run in the end", name)
			assert.Equal(t, slots, r.free, "%s: free slots in the end", name)
		})
	}
}
