package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/remedy"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// A node that advertises a wrong address can still join, because it opens those connections itself. But no member can read its
// events or make it a voter. So the node asks a member to call it back.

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
	Name    string `json:"name"`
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

// CheckReachable returns an error unless the nearest member reaches this node at its advertised address.
func (c *Cluster) CheckReachable(ctx context.Context) error {
	if c.askForCallBack(ctx, c.address) {
		return nil
	}
	return remedy.Add(fmt.Errorf("no member has reached this node at %s", c.address), advertiseRemedy)
}

// askForCallBack reports whether the nearest member has reached this node at an address.
func (c *Cluster) askForCallBack(ctx context.Context, address string) bool {
	members := c.nearest()
	if len(members) == 0 {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, 2*callBackTimeout)
	defer cancel()

	request := callBackRequest{ID: c.opts.NodeID, Name: c.opts.Name, Address: address}
	var answer callBackAnswer
	if err := c.client.Call(ctx, rpc.Peer{ID: members[0].ID}, pathCallBack, request, &answer); err != nil {
		return false // the member is down
	}

	c.noteCallBack(members[0].Name, request, answer.Reached)
	return answer.Reached
}

func (c *Cluster) handleCallBack(ctx context.Context, in callBackRequest) (callBackAnswer, error) {
	ctx, cancel := context.WithTimeout(ctx, callBackTimeout)
	defer cancel()

	var report member.Report
	err := c.client.Call(ctx, rpc.Peer{ID: in.ID, Address: in.Address}, pathReport, struct{}{}, &report)
	reached := err == nil || errors.Is(err, rpc.ErrRefused) // a refusal counts: the callee may not know this node yet

	c.noteCallBack(c.opts.Name, in, reached)
	return callBackAnswer{Reached: reached}, nil
}

// failedCall records a call back that didn't arrive. Both the caller and the callee keep the record, because other nodes can't
// ask an unreachable node about its problems.
type failedCall struct {
	calleeID string
	at       time.Time
	err      error
}

func (c *Cluster) noteCallBack(caller string, callee callBackRequest, reached bool) {
	if reached {
		if last := c.failedCall.Load(); last != nil && last.calleeID == callee.ID {
			c.failedCall.CompareAndSwap(last, nil)
		}
		return
	}

	err := remedy.Add(fmt.Errorf("node %s can't reach %s, the address that %s advertises", caller, callee.Address, callee.Name), advertiseRemedy)
	if c.Unreachable() == nil {
		c.log.Error("a node can't be reached at its address", "err", err)
	}
	c.failedCall.Store(&failedCall{calleeID: callee.ID, at: time.Now(), err: err})
}

// Unreachable returns an error with a remedy if this node or another one can't be reached at its advertised address, or nil.
func (c *Cluster) Unreachable() error {
	if last := c.failedCall.Load(); last != nil && time.Since(last.at) < sightingLasts {
		return last.err
	}
	return nil
}
