package node

import (
	"context"
	"encoding/hex"
	"errors"
	"net/http"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/memory"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/trust"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/node/status/probe"
	"github.com/tallygate/tallygate/node/version"
)

// Ready returns the node's readiness checks, followed by warnings, which have OK set: the node still accepts clients.
func (n *gatewayLayer) Ready() []wire.Check {
	check := func(name, problem string) wire.Check {
		return wire.Check{Name: name, OK: problem == "", Message: problem}
	}
	checks := []wire.Check{
		check("catalog", n.catalogProblem()),
		check("recording", n.recordingProblem()),
		check("listeners", n.listenerProblem()),
		check("drain", n.drainProblem()),
	}

	warn := func(name, message string) {
		checks = append(checks, wire.Check{Name: name, OK: true, Message: message})
	}
	if err := n.cluster.StuckDuties(); err != nil {
		warn("duties", err.Error())
	}
	if err := n.cluster.CommitErr(); err != nil {
		warn("changes", err.Error()+"; downloads continue. Check the disks of the voters, and the network between them")
	}
	if err := n.cluster.DiskErr(); err != nil {
		warn("catalog-disk", "the catalog is served from memory: "+err.Error()+". Check the node's disk")
	}
	if err := n.analytics.StoreErr(); err != nil {
		warn("analytics", err.Error()+"; downloads and recording continue. "+n.storeRemedy())
	}
	if problem := n.access.ProviderProblem(); problem != "" {
		warn("sign-in", problem)
	}
	return checks
}

func (n *clusterLayer) catalogProblem() string {
	if err := n.cluster.Ready(); err != nil {
		return err.Error()
	}
	if n.publisher.Table() == nil {
		return "the routing table is not ready yet"
	}
	return ""
}

func (n *storageLayer) recordingProblem() string {
	if err := n.analytics.Ready(); err != nil {
		return trust.Explain(err.Error())
	}
	return ""
}

func (n *listenerLayer) listenerProblem() (problem string) {
	for _, s := range n.servers() {
		if !s.Listening() {
			problem = s.String() + " is not listening"
		}
	}
	return problem
}

func (n *listenerLayer) drainProblem() string {
	if n.draining.Load() {
		return "the node is drained: it still serves, but accepts no new clients"
	}
	return ""
}

// allOK reports whether the checks let the node accept clients.
func allOK(checks []wire.Check) bool {
	return !slices.ContainsFunc(checks, func(c wire.Check) bool { return !c.OK })
}

// answerReady reports whether the node accepts traffic. Reasons are only available on the admin listener.
func (n *gatewayLayer) answerReady(w http.ResponseWriter, r *http.Request) {
	if !allOK(n.Ready()) {
		w.Header().Set("Cache-Control", "no-store")
		http.Error(w, "not ready", http.StatusServiceUnavailable)
		return
	}
	probe.Answer(w, r)
}

// Status returns the node's status.
func (n *adminLayer) Status() wire.Status {
	view := n.cluster.View()
	digest := view.Digest()
	raft := n.cluster.Report()

	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	held := n.destinations.Waiting() // first, because these events move on to the recorder
	recording := n.analytics.Status(ctx)
	recording.Recorder.Waiting += held
	checks := n.Ready()

	s := wire.Status{
		Name:    n.settings.Name,
		ID:      n.id,
		Region:  n.settings.Region,
		Version: version.Version,
		Started: n.started,

		Gateway:    n.GatewayAddress(),
		GatewayTLS: n.httpsAddress(),
		Admin:      n.AdminAddress(),
		PublicName: n.publicName(),
		Listeners:  n.listeners(),

		Ready:  allOK(checks),
		Checks: checks,
		Raft: wire.Raft{
			State:        string(n.cluster.Role()),
			Term:         raft.Term,
			AppliedIndex: raft.AppliedIndex,
			CommitIndex:  raft.CommitIndex,
		},
		Catalog: wire.Catalog{
			Version:       view.Version(),
			Digest:        hex.EncodeToString(digest[:]),
			Organizations: view.Count(catalog.KindOrganization),
			Packages:      view.Count(catalog.KindPackage),
		},
		Recording:  recording,
		Steps:      n.operations.RecentSteps(ctx),
		Registries: n.registryProblems(),
		Problems:   slicesx.Map(n.proxies.Problems(), error.Error),

		ResidentBytes: residentBytes(),
		Goroutines:    runtime.NumGoroutine(),
		Limits: wire.Limits{
			Memory:    memory.OfMachine().Total,
			Go:        debug.SetMemoryLimit(-1),
			Analytics: n.settings.AnalyticsMemory,
			Spool:     n.settings.SpoolMaxBytes,
		},
	}

	s.NeedsAttention, _ = n.problems.List(ctx, problems.Scope{Cluster: true}, problems.Fresh)
	if err := n.cluster.Leaderless(); errors.Is(err, member.ErrNoLeader) {
		s.Raft.Problem = err.Error()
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
