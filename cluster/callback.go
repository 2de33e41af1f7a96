package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/remedy"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// A node whose own address is wrong still joins, because it opens those connections itself. But no member
// can read its events or make it a voter. So it asks one to call back.

const pathCallBack = "/v1/call-back"

const (
	callBackEvery   = 10 * time.Second
	callBackTimeout = 5 * time.Second
)

// advertiseRemedy is the remedy for an address at which a node can't be reached.
const advertiseRemedy = "On each node, set --advertise to an IP address that the others can reach, and restart it. " +
	"In a cloud, that is usually the server's public address. If the addresses are right, open the cluster's ports in the firewalls"

type callBackRequest struct {
	ID      string `json:"id"`
	Address string `json:"address"`
}

type callBackAnswer struct {
	Reached bool `json:"reached"`
}

// awaitCallBack asks members to call this node until one has reached it.
func (c *Cluster) awaitCallBack(ctx context.Context) error {
	hasPeers := func() bool { return !c.Alone() }
	for c.await(ctx, hasPeers) && loop.Sleep(ctx, callBackEvery) == nil {
		if c.askForCallBack(ctx, c.address) {
			return suture.ErrDoNotRestart
		}
	}
	return ctx.Err()
}

// askForCallBack reports whether the nearest member has reached this node at an address.
func (c *Cluster) askForCallBack(ctx context.Context, address string) bool {
	members := c.nearest()
	if len(members) == 0 {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, 2*callBackTimeout)
	defer cancel()
	var answer callBackAnswer
	if err := c.client.Call(ctx, rpc.Peer{ID: members[0].ID}, pathCallBack, callBackRequest{c.opts.NodeID, address}, &answer); err != nil {
		return false // the member is down, or of an earlier release
	}
	if answer.Reached {
		c.unreachable.Store(nil)
		return true
	}

	err := remedy.Add(fmt.Errorf("%s can't reach %s, the address that %s advertises", members[0].Name, address, c.opts.Name), advertiseRemedy)
	if isNew := c.unreachable.Swap(&err) == nil; isNew {
		c.log.Error("other nodes can't reach this one", "err", err)
	}
	return false
}

func (c *Cluster) handleCallBack(ctx context.Context, in callBackRequest) (callBackAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, callBackTimeout)
	defer cancel()

	var report Report
	err := c.client.Call(ctx, rpc.Peer{ID: in.ID, Address: in.Address}, pathReport, struct{}{}, &report)
	if errors.Is(err, rpc.ErrRefused) {
		err = nil // the node has answered, but doesn't know this one yet
	}
	return callBackAnswer{Reached: err == nil}, nil
}

// Unreachable returns an error with a remedy if members can't reach this node at its advertised address, or nil.
func (c *Cluster) Unreachable() error {
	if err := c.unreachable.Load(); err != nil && !c.Alone() {
		return *err
	}
	return nil
}
