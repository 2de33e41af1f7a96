package access

import (
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Confirmations records when this node learned that a browser uses the latest secret of its session. The time
// in the catalog may come from another node, whose clock may differ by more than [catalog.MayRotate]. The zero
// value is ready, and safe for concurrent use.
type Confirmations struct {
	mu       sync.Mutex
	received map[string]time.Time // by session
}

// Commit records which sessions the changes confirm, and forgets deleted and unconfirmed sessions. now is this node's time.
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

// of returns when a session was confirmed. For a session that was confirmed before this node started, it
// returns the time in the catalog.
func (c *Confirmations) of(s *catalog.Session) time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	if at, ok := c.received[s.ID]; ok {
		return at
	}
	return s.UpdatedAt
}
