package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/tallygate/tallygate/node/server"
)

const (
	// handOverTimeout limits how long a stopping node waits for another one to become the leader.
	// After that, the others elect one.
	handOverTimeout = 3 * time.Second

	// disconnectTimeout is how long a stop waits for the gateway's clients to disconnect.
	disconnectTimeout = 2 * time.Second

	// clientTime and operatorTime limit active requests during a stop. A long download must not use up the
	// time that later steps need to store events.
	clientTime   = 12 * time.Second
	operatorTime = 8 * time.Second
)

// handOver is the first step of a stop: leadership is transferred to another voter, and this
// node gets no new clients.
func (n *gatewayLayer) handOver(ctx context.Context) error {
	n.keepListeners() // ports may have opened since the start, and nodes may have joined or left
	n.setDraining(true)

	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	if err := n.cluster.TransferLeadership(ctx); err != nil {
		n.component("cluster").Warn("leadership not transferred; the other voters will elect a leader", "err", err)
	}
	return nil
}

// setDraining drains the node, or makes it accept new clients again.
func (n *listenerLayer) setDraining(on bool) {
	was := n.draining.Swap(on)
	switch {
	case on && !was:
		n.logger.Info("node drained")
	case was && !on:
		n.logger.Info("node accepts new clients again")
	}

	n.cluster.SetDraining(on)
	for _, s := range n.gateways() {
		s.SetDraining(on)
	}
}

// drain returns the step that drains some listeners concurrently. It interrupts requests that take too long,
// which isn't an error.
func (n *process) drain(limit time.Duration, servers ...*server.Server) func(context.Context) error {
	return func(ctx context.Context) error {
		limited, cancel := context.WithTimeout(ctx, limit)
		defer cancel()

		failed := make([]error, len(servers))
		var draining sync.WaitGroup
		for i, s := range servers {
			if s == nil {
				continue // disabled
			}
			draining.Go(func() {
				err := s.Drain(limited)
				if errors.Is(err, context.DeadlineExceeded) {
					n.logger.Warn("closed connections whose requests did not finish in time", "listener", s.String(), "waited", limit)
					return
				}
				failed[i] = err
			})
		}

		draining.Wait()
		return errors.Join(failed...)
	}
}
