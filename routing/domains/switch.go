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

// Limits of the checks that clients start, for each node. Anyone can start a handshake.
const (
	switchPause   = 3 * time.Second  // between two checks of one name
	switchRate    = 20               // checks per second, of all names
	switchTimeout = 20 * time.Second // timeout for one check, including the wait for its turn
)

// switchChecks has the checks that clients have started on this node.
type switchChecks struct {
	pause time.Duration
	limit *rate.Limiter

	mu     sync.Mutex              // guards what follows
	latest map[string]*switchCheck // by the claim's ID; those that are running or have just ended
}

// switchCheck is one check, shared by all clients of a name.
type switchCheck struct {
	done  chan struct{}
	ended time.Time // zero while it runs; guarded by switchChecks.mu
}

func newSwitchChecks() switchChecks {
	return switchChecks{pause: switchPause, limit: rate.NewLimiter(switchRate, switchRate), latest: make(map[string]*switchCheck)}
}

// CheckSwitch finds out whether the name of a ready domain has been switched to the gateway, and if so asks the leader to verify
// it. Call it when a client arrives. It doesn't block: the channel is closed when the check has ended, and this node's catalog
// shows the resulting state.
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

// verifySwitch looks the name up on this node before it asks the leader. Each check by the leader changes the catalog, and clients
// can arrive for weeks before the switch.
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
