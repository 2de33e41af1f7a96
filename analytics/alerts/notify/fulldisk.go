package notify

import (
	"context"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// DiskWatch is the actor that notifies operators of this node's full disk while no leader can. A node that can't write can neither
// lead nor store a message, so this notification is the only one that is sent without being stored first.
type DiskWatch struct {
	service *Service
	find    func(storeFailed bool) *Failure

	since    time.Time            // when the disk was first seen full; zero if it isn't full
	attempts map[string]*progress // by address
	unsent   map[string]Message   // by address; kept so that a retry uses the same message ID
}

// WatchDisk returns a DiskWatch. find must return nil unless the disk is full, and a Silent failure while a leader can report the
// disk. storeFailed is true if this node, as the leader, failed to store its last message.
func (s *Service) WatchDisk(find func(storeFailed bool) *Failure) *DiskWatch {
	return &DiskWatch{service: s, find: find, attempts: make(map[string]*progress), unsent: make(map[string]Message)}
}

// String returns the actor's name for the supervisor's log.
func (*DiskWatch) String() string { return "full disk" }

// Serve checks the disk until ctx ends.
func (w *DiskWatch) Serve(ctx context.Context) error {
	for range loop.Every(ctx, interval) {
		w.round(ctx)
	}
	return ctx.Err()
}

func (w *DiskWatch) round(ctx context.Context) {
	s := w.service
	full := w.find(s.storeFailed.Load())
	if full == nil {
		w.since = time.Time{}
		clear(w.unsent)
		return
	}

	if w.since.IsZero() {
		w.since = s.opts.Now()
	}
	if full.Silent || s.opts.Paused() || s.opts.Now().Sub(w.since) < failingFor {
		return
	}

	for _, sameAddress := range byDestination(s.opts.View(), s.list("")) {
		if i := slices.IndexFunc(sameAddress, s.followsCluster); i >= 0 {
			w.notify(ctx, sameAddress[i], sameAddress, *full)
		}
	}
}

// notify sends the message, unless the recipient got it within the last day or a failed delivery is still backing off.
func (w *DiskWatch) notify(ctx context.Context, sub *Subscription, sameAddress []*Subscription, full Failure) {
	s, to := w.service, sub.destination()
	p := w.attempts[to]
	if p == nil {
		p = new(progress)
		w.attempts[to] = p
	}
	if s.opts.Now().Before(p.nextAttempt) {
		return
	}

	m, isRepeated := w.unsent[to]
	if !isRepeated {
		about, _ := sub.subject(s.opts.View())
		m = s.failure(ClusterProblem, about, full)
	}
	sub.cosigners = sub.cosigningKeys(s.opts.View(), sameAddress, m)

	if err := s.send(ctx, sub, m); err != nil {
		w.unsent[to] = m
		p.backOff(err, s.opts.Now())
		s.logger.Warn("notification not delivered", "subscription", sub.ID, "message", m.ID, "pause", p.pause, "err", err)
		return
	}

	delete(w.unsent, to)
	*p = progress{nextAttempt: s.opts.Now().Add(day)}
}
