package problems

import (
	"context"
	"slices"
	"time"
)

// How long a problem may last before the heartbeat stops.
const (
	archiveGrace       = time.Hour
	notificationsGrace = 6 * time.Hour
)

// Alarm returns the title of a problem that stops the heartbeat, or "". archiveWriter is the ID of the node that the
// catalog's archive setting names, or empty.
func (s *Findings) Alarm(ctx context.Context, archiveWriter string) (string, error) {
	list, err := s.List(ctx, Scope{Cluster: true, NoOwners: true})
	if err != nil {
		return "", err
	}
	for _, p := range list {
		if p.Critical() || p.Kind == RecordingStopped {
			return p.Title, nil
		}
	}

	for _, f := range s.nodes.faults() {
		if f.Kind == NotificationsUnusable && s.f.opts.Now().Sub(f.At) >= notificationsGrace {
			return faultTexts[f.Kind].title, nil
		}
	}

	isOverdue := func(since time.Time) bool { return !since.IsZero() && s.f.opts.Now().Sub(since) >= archiveGrace }
	failing := s.nodes.named(func(n *Node) bool {
		if n.ID == archiveWriter && !n.State.Present() { // an absent node can't report that its archive fails
			return isOverdue(s.nodes.since(n))
		}
		return slices.ContainsFunc(n.Faults, func(f Fault) bool { return f.Kind == ArchiveFails && isOverdue(f.At) })
	})
	if len(failing) > 0 {
		return "The archive of " + some(failing) + " hasn’t been updated for over an hour", nil
	}
	return "", nil
}
