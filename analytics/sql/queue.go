package sql

import (
	"context"
	"slices"
	"sync"
)

// queue limits how many statements run and wait. It is safe for concurrent use.
//
// Statements get the regular places in the order of their arrival. One more place is for an owner with no running
// statement, so that one owner's slow statements don't block all others.
type queue struct {
	places, maxWaiting int

	mu      sync.Mutex // guards the lists
	running []*ticket
	waiting []*ticket // oldest first
}

// ticket is a statement that runs or waits.
type ticket struct {
	owner    string        // empty for statements about all owners
	admitted chan struct{} // closed when it may run
}

// enter waits until a statement may run. Unless it returns [ErrBusy] or the context's error, the caller must call leave.
func (q *queue) enter(ctx context.Context, owner string) (leave func(), err error) {
	t := &ticket{owner: owner, admitted: make(chan struct{})}
	if err := q.add(t); err != nil {
		return nil, err
	}

	select {
	case <-t.admitted:
		return func() { q.remove(t) }, nil
	case <-ctx.Done():
		q.remove(t)
		return nil, ctx.Err()
	}
}

func (q *queue) add(t *ticket) error {
	q.mu.Lock()
	defer q.mu.Unlock()

	if len(q.waiting) >= q.maxWaiting && !q.hasPlace(t) {
		return ErrBusy
	}
	q.waiting = append(q.waiting, t)
	q.admit()
	return nil
}

func (q *queue) remove(t *ticket) {
	q.mu.Lock()
	defer q.mu.Unlock()

	isTicket := func(other *ticket) bool { return other == t }
	q.running = slices.DeleteFunc(q.running, isTicket)
	q.waiting = slices.DeleteFunc(q.waiting, isTicket)
	q.admit()
}

// admit starts the waiting statements that have a place. The caller holds mu.
func (q *queue) admit() {
	var stillWaiting []*ticket
	for _, t := range q.waiting {
		if !q.hasPlace(t) {
			stillWaiting = append(stillWaiting, t)
			continue
		}
		q.running = append(q.running, t)
		close(t.admitted)
	}
	q.waiting = stillWaiting
}

// hasPlace reports whether a statement could start. The caller holds mu.
func (q *queue) hasPlace(t *ticket) bool {
	ownerIsIdle := !slices.ContainsFunc(q.running, func(other *ticket) bool { return other.owner == t.owner })
	return len(q.running) < q.places || len(q.running) == q.places && ownerIsIdle
}
