package domains

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Per-node limits on the DNS checks that clients trigger. They are needed because anyone can trigger a check with a TLS
// handshake.
const (
	switchPause   = 3 * time.Second  // between two checks of one name
	switchRate    = 20               // checks per second, across all names
	switchTimeout = 20 * time.Second // timeout for one check, including the wait for its turn
)

// switchChecks tracks the DNS checks that clients have triggered on this node.
type switchChecks struct {
	pause time.Duration
	limit *rate.Limiter

	mu     sync.Mutex              // guards what follows
	latest map[string]*switchCheck // running and recently finished checks, by claim ID
}

// switchCheck is one check, shared by all clients of a name.
type switchCheck struct {
	done  chan struct{}
	ended time.Time // zero while it runs; guarded by switchChecks.mu
}

func newSwitchChecks() switchChecks {
	return switchChecks{pause: switchPause, limit: rate.NewLimiter(switchRate, switchRate), latest: make(map[string]*switchCheck)}
}

// CheckSwitch finds out whether the DNS records of a ready domain have been switched to the gateway, and if so, asks the leader
// to verify the domain. Call it when a client arrives. It doesn't block. The returned channel is closed once the check has ended
// and this node's catalog shows the resulting state.
//
// Clients of one name share a check. A check that comes too soon after the previous check is delayed rather than dropped, because
// the switch may have happened in between.
func (v *Verifier) CheckSwitch(d *catalog.Domain) <-chan struct{} {
	s := &v.switches
	s.mu.Lock()
	defer s.mu.Unlock()

	var delay time.Duration
	if last := s.latest[d.ID]; last != nil {
		if last.ended.IsZero() {
			return last.done
		}
		delay = s.pause - time.Since(last.ended)
	}

	maps.DeleteFunc(s.latest, func(_ string, c *switchCheck) bool { return !c.ended.IsZero() && time.Since(c.ended) > s.pause })
	check := &switchCheck{done: make(chan struct{})}
	s.latest[d.ID] = check

	time.AfterFunc(delay, func() {
		if err := v.verifySwitch(d); err != nil && !errors.Is(err, ErrUnknown) {
			v.opts.Logger.Debug("cannot check whether a domain points to the gateway", "domain", d.Name, "err", err)
		}

		s.mu.Lock()
		defer s.mu.Unlock()
		check.ended = time.Now()
		close(check.done)
	})
	return check.done
}

// verifySwitch looks the name up on this node, and asks the leader for a check only if the name points here. Each check by the
// leader writes to the catalog, and clients may trigger checks for weeks before the DNS records are switched.
func (v *Verifier) verifySwitch(d *catalog.Domain) error {
	ctx, cancel := context.WithTimeout(context.Background(), switchTimeout) // outlives the client that started it
	defer cancel()

	if err := v.switches.limit.Wait(ctx); err != nil {
		return err
	}
	if v.records().target(ctx, d.Name).Outcome != catalog.RecordRight {
		return nil
	}

	return v.request(ctx, d.ID, 0)
}
