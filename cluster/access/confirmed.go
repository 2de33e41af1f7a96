package access

import (
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Confirmations are the times at which this node received that browsers use the latest secrets of their
// sessions. A time in the catalog is from another node, whose clock may differ by more than
// [catalog.MayRotate]. The zero value is ready, and safe for concurrent use.
type Confirmations struct {
	mu       sync.Mutex
	received map[string]time.Time // by session
}

// Commit records the sessions in changes of the catalog. now is this node's time.
func (c *Confirmations) Commit(changes []catalog.Change, now time.Time) {
	for _, ch := range changes {
		if ch.Kind != catalog.KindSession {
			continue
		}

		s, _ := ch.After.(*catalog.Session)
		c.mu.Lock()
		if s == nil || !s.Confirmed() {
			delete(c.received, ch.ID)
		} else {
			before, existed := ch.Before.(*catalog.Session)
			newlyConfirmed := !existed || before.Hash != s.Hash || !before.Confirmed()
			if newlyConfirmed {
				if c.received == nil {
					c.received = make(map[string]time.Time)
				}
				c.received[ch.ID] = now
			}
		}
		c.mu.Unlock()
	}
}

// of returns when a session was confirmed. If that was before this node started, it is the time in the
// catalog.
func (c *Confirmations) of(s *catalog.Session) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if at, ok := c.received[s.ID]; ok {
		return at
	}
	return s.UpdatedAt
}
