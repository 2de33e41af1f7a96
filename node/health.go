package node

import (
	"context"
	"encoding/hex"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/trust"
	"github.com/tallygate/tallygate/node/api/admin"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/node/status/probe"
	"github.com/tallygate/tallygate/node/version"
)

// Ready returns the node's readiness checks.
func (n *Node) Ready() []admin.Check {
	checks := []admin.Check{{Name: "catalog", OK: true}, {Name: "recording", OK: true}, {Name: "listeners", OK: true}, {Name: "drain", OK: true}}
	if err := n.cluster.Ready(); err != nil {
		checks[0].OK, checks[0].Message = false, err.Error()
	} else if n.publisher.Table() == nil {
		checks[0].OK, checks[0].Message = false, "the routing table is not ready yet"
	}
	if n.draining.Load() {
		checks[3].OK, checks[3].Message = false, "the node is drained: it still serves, but accepts no new clients"
	}
	if err := n.analytics.Ready(); err != nil {
		checks[1].OK, checks[1].Message = false, trust.Explain(err.Error())
	}
	for _, s := range n.servers() {
		if !s.Listening() {
			checks[2].OK, checks[2].Message = false, s.String()+" is not listening"
		}
	}
	// The rest is reported, but the node still accepts clients.
	if err := n.cluster.StuckDuties(); err != nil {
		checks = append(checks, admin.Check{Name: "duties", OK: true, Message: err.Error()})
	}
	if err := n.cluster.CommitErr(); err != nil {
		checks = append(checks, admin.Check{Name: "changes", OK: true, Message: err.Error() + "; downloads continue. Check the disks of the voters, and the network between them"})
	}
	if err := n.cluster.DiskErr(); err != nil {
		checks = append(checks, admin.Check{Name: "catalog-disk", OK: true, Message: "the catalog is served from memory: " + err.Error() + ". Check the node's disk"})
	}
	if err := n.analytics.StoreErr(); err != nil {
		checks = append(checks, admin.Check{Name: "analytics", OK: true, Message: err.Error() + "; downloads and recording continue. " + n.storeRemedy()})
	}
	if problem := n.access.ProviderProblem(); problem != "" {
		checks = append(checks, admin.Check{Name: "sign-in", OK: true, Message: problem})
	}
	return checks
}

// answerReady reports whether the node accepts traffic. Reasons are only available on the admin listener.
func (n *Node) answerReady(w http.ResponseWriter, r *http.Request) {
	for _, c := range n.Ready() {
		if !c.OK {
			w.Header().Set("Cache-Control", "no-store")
			http.Error(w, "not ready", http.StatusServiceUnavailable)
			return
		}
	}
	probe.Answer(w, r)
}

// Status returns the node's status.
func (n *Node) Status() admin.Status {
	view := n.cluster.View()
	digest := view.Digest()
	raft := n.cluster.Report()
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	recording := n.analytics.Status(ctx)
	s := admin.Status{
		Name: n.settings.Name, ID: n.id, Region: n.settings.Region, Version: version.Version,
		Started: n.started, Gateway: n.GatewayAddress(), GatewayTLS: n.httpsAddress(), Admin: n.AdminAddress(),
		Ready: true, Checks: n.Ready(),
		Raft: admin.Raft{State: string(n.cluster.Role()), Term: raft.Term, AppliedIndex: raft.AppliedIndex, CommitIndex: raft.CommitIndex},
		Catalog: admin.Catalog{
			Version: view.Version(), Digest: hex.EncodeToString(digest[:]),
			Organizations: view.Count(catalog.KindOrganization), Packages: view.Count(catalog.KindPackage),
		},
		PublicName:    n.publicName(),
		Listeners:     n.listeners(),
		Recording:     recording,
		Steps:         n.operations.RecentSteps(ctx),
		Registries:    n.registryProblems(),
		Problems:      n.proxies.Problems(),
		ResidentBytes: residentBytes(),
		Limits: admin.Limits{
			Memory: config.MachineMemory(), Go: debug.SetMemoryLimit(-1),
			Analytics: n.settings.AnalyticsMemory, Spool: n.settings.SpoolMaxBytes,
		},
		Goroutines: runtime.NumGoroutine(),
	}
	s.NeedsAttention, _ = n.problems.List(ctx, problems.Scope{Cluster: true}, problems.Fresh)
	if err := n.cluster.Leaderless(); errors.Is(err, cluster.ErrNoLeader) {
		s.Raft.Problem = err.Error()
	}
	for _, c := range s.Checks {
		s.Ready = s.Ready && c.OK
	}
	return s
}

// residentBytes returns the process's resident memory, from /proc/self/statm (proc(5)), or zero
// if that doesn't exist.
func residentBytes() int64 {
	data, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(data))
	if len(fields) < 2 {
		return 0
	}
	pages, err := strconv.ParseInt(fields[1], 10, 64)
	if err != nil {
		return 0
	}
	return pages * int64(os.Getpagesize())
}

// gatewayTargets lists the gateways of all members of the cluster. One that is stopped or dead
// is included until it leaves or is removed.
func (n *Node) gatewayTargets() []probe.Target {
	view := n.cluster.View()
	var targets []probe.Target
	for _, m := range n.cluster.Roster() {
		t := probe.Target{ID: m.ID, Address: m.Gateway, Self: m.Self, Gone: !m.State.Present()}
		switch node := view.NodeByID(m.ID); {
		case node == nil || node.State != catalog.NodeMember:
			continue
		case m.Self:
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
