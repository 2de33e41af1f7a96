package node

import (
	"context"
)

// handOver is the first step of a stop: leadership is transferred to another voter, and this
// node gets no new clients.
func (n *Node) handOver(ctx context.Context) error {
	n.setDraining(true)
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	if err := n.cluster.TransferLeadership(ctx); err != nil {
		n.component("cluster").Warn("leadership not transferred; the other voters will elect a leader", "err", err)
	}
	return nil
}

// setDraining drains the node, or makes it accept new clients again.
func (n *Node) setDraining(on bool) {
	switch was := n.draining.Swap(on); {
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
