package store

import (
	"context"
	"slices"
	"sync"
)

// Large work declares the slots that it needs, and gets all of them at once. So waiting work holds none of the slots that it asked
// for: a backup can begin while a move waits for a long query. Admitted work may ask for more slots, but only of resources that
// come later in the list below.

// The resources.
const (
	// rewriteSlot is for work that changes where stored rows are: a move, a correction, a recount or a scrub. Only one such slot exists.
	rewriteSlot = iota
	// bulkSlot is for the store's own large work. With 256 MB of memory, two such jobs at once can both fail. Queries take no bulk
	// slot, so they needn't wait for a backup.
	bulkSlot
	// querySlot is for any statement that may need much memory.
	querySlot

	resources
)

// needs is a number of slots of each resource.
type needs [resources]int64

var (
	needsRewrite = needs{rewriteSlot: 1}
	needsBulk    = needs{bulkSlot: 1}
	needsQuery   = needs{querySlot: 1}
	// needsBulkQuery is for large work that also sorts or groups many rows.
	needsBulkQuery = needs{bulkSlot: 1, querySlot: 1}
)

// slots returns how many slots of each resource exist.
func (o Options) slots() needs {
	return needs{
		rewriteSlot: 1,
		bulkSlot:    max(1, o.MemoryLimit/500_000_000),
		querySlot:   max(1, o.MemoryLimit/100_000_000),
	}
}

// runner admits work. It is safe for concurrent use.
type runner struct {
	mu      sync.Mutex
	free    needs
	waiting []*ticket // oldest first
}

// ticket is an entry in the runner's queue.
type ticket struct {
	needs    needs
	admitted chan struct{} // closed once the slots are granted
}

// run calls the function once the slots that it needs are free. While waiting, run returns the context's error if ctx ends, or
// [ErrUnavailable] if the channel "closing" is closed.
func (r *runner) run(ctx context.Context, closing <-chan struct{}, n needs, work func() error) error {
	t := &ticket{needs: n, admitted: make(chan struct{})}
	mustWait := r.enter(t)
	defer r.leave(t)

	if mustWait {
		select {
		case <-t.admitted:
		case <-closing:
			return ErrUnavailable
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return work()
}

// enter adds a ticket to the queue, and reports whether it has to wait.
func (r *runner) enter(t *ticket) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.waiting = append(r.waiting, t)
	r.admitNext()
	return slices.Contains(r.waiting, t)
}

// leave removes a waiting ticket from the queue, or frees the slots of an admitted ticket.
func (r *runner) leave(t *ticket) {
	r.mu.Lock()
	defer r.mu.Unlock()

	place := slices.Index(r.waiting, t)
	if place >= 0 {
		r.waiting = slices.Delete(r.waiting, place, place+1)
	} else {
		for resource, n := range t.needs {
			r.free[resource] += n
		}
	}
	r.admitNext()
}

// admitNext admits every ticket whose slots are free. A ticket never takes a resource for which an older ticket is waiting. The
// caller holds mu.
func (r *runner) admitNext() {
	var awaited [resources]bool
	var stillWaiting []*ticket

	for _, t := range r.waiting {
		fits := true
		for resource, n := range t.needs {
			if n > r.free[resource] || (n > 0 && awaited[resource]) {
				awaited[resource] = true
				fits = false
			}
		}
		if !fits {
			stillWaiting = append(stillWaiting, t)
			continue
		}

		for resource, n := range t.needs {
			r.free[resource] -= n
		}
		close(t.admitted)
	}
	r.waiting = stillWaiting
}

// admit calls work once its slots are free. The caller must not hold mu. While the database is closing, admit returns
// [ErrUnavailable] instead of waiting, which could deadlock: closing holds mu and waits for the caller's connection, and the
// holder of a slot may be waiting for mu.
func (e *engine) admit(ctx context.Context, n needs, work func() error) error {
	return e.runner.run(ctx, (*e.instanceCtx.Load()).Done(), n, work)
}

// Heavy runs a statement that may need much memory. It first waits for a query slot, because too many such statements at once
// would all run out of memory.
func (s *Store) Heavy(ctx context.Context, statement func() error) error {
	return s.engine.admit(ctx, needsQuery, statement)
}
