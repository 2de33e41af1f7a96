package node

import (
	"context"
	"net"
	"net/netip"
	"path/filepath"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/status/probe"
	"github.com/tallygate/tallygate/node/status/uptime"
)

// newProbes returns the prober that checks all members' gateways, the service that records each region's availability from the
// probe results, and the record of this node's own outages.
func (n *listenerLayer) newProbes() (prober *probe.Prober, regions *uptime.Service, outages *uptime.Outages, err error) {
	log, err := uptime.Open(filepath.Join(n.settings.DataDir, "uptime"), n.component("uptime"))
	if err != nil {
		return nil, nil, nil, err
	}
	outages = uptime.OpenOutages(log, n.settings.Region)
	n.stack.Push("uptime", func(context.Context) error {
		log.Save()
		outages.Close()
		return nil
	})

	record := func(now time.Time, gateways map[string]probe.Gateway) {
		joined := n.cluster.View().Cluster()
		if joined != nil {
			outages.Note(joined.ClusterID, n.cluster.Alone())
		}
		regions.Record(now, gateways)
	}
	prober = probe.New(probe.Options{
		Targets:    n.gatewayTargets,
		BaseDomain: n.settings.BaseDomain,
		Balancers:  n.settings.Balancers,
		OnRound:    record,
		Logger:     n.component("probe"),
	})

	mux, client := n.cluster.RPC()
	regions = uptime.NewService(uptime.Options{
		Log:      log,
		Outages:  outages,
		Members:  n.cluster.Roster,
		RPC:      mux,
		Client:   client,
		Gateways: prober.Gateways,
	})
	return prober, regions, outages, nil
}

// gatewayTargets lists the gateways of all members of the cluster. One that is stopped or dead
// is included until it leaves or is removed.
func (n *listenerLayer) gatewayTargets() (targets []probe.Target) {
	view := n.cluster.View()
	for _, m := range n.cluster.Roster() {
		node := view.NodeByID(m.ID)
		if node == nil || node.State != catalog.NodeMember {
			continue
		}

		t := probe.Target{ID: m.ID, Address: m.Gateway, Self: m.Self, Gone: !m.State.Present()}
		if m.Self {
			t.Address = reachableHere(n.GatewayAddress())
		}
		targets = append(targets, t)
	}
	return targets
}

// reachableHere returns the address at which this machine can reach a listener.
func reachableHere(address string) string {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	if a, err := netip.ParseAddr(host); err == nil && a.IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return address
}
