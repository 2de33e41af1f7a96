package admin

import (
	"context"
	"net/http"
	"net/http/pprof"
	"runtime"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/routing/address"
)

// Cluster manages the cluster. The node implements it with a [cluster.Cluster].
type Cluster interface {
	Members(ctx context.Context) []member.Member
	Leaderless() error
	View() *catalog.View
	// Remove removes another node. If force is set, the result "lost" describes the events that only the removed node had.
	Remove(ctx context.Context, node string, force bool) (gone *catalog.Node, lost string, err error)
	RotateKey(ctx context.Context, force bool) error

	// SetDraining drains this node, or makes it accept new clients again.
	SetDraining(on bool)
	// Leave removes this node from the cluster and stops the process. The result "lost" means the same as for Remove.
	Leave(ctx context.Context, force bool) (lost string, err error)
}

// Timings of operations on the cluster.
const (
	membersTimeout = 2 * time.Second
	rotateTimeout  = 2 * time.Minute
	leaveTimeout   = time.Minute // also limits the removal of another node
)

func (a *API) mountCluster() {
	handle(a, "GET /v1/cluster", catalog.ScopeRead, a.cluster)
	handle(a, "POST /v1/cluster/drain", catalog.ScopeCluster, func(_ *api.Call, in *struct {
		Off bool `json:"off"`
	},
	) (map[string]bool, error) {
		a.opts.Cluster.SetDraining(!in.Off)
		return map[string]bool{"draining": !in.Off}, nil
	})
	handle(a, "POST /v1/cluster/leave", catalog.ScopeCluster, func(c *api.Call, in *forced) (map[string]any, error) {
		ctx, cancel := context.WithTimeout(c.Context(), leaveTimeout)
		defer cancel()
		lost, err := a.opts.Cluster.Leave(ctx, in.Force)
		if err != nil {
			return nil, err
		}

		warnOf(c, a.opts.Safeguards.AfterDeparture(a.opts.Safeguards.NodeID))
		return map[string]any{"left": true, "lost": lost}, nil
	})
	handle(a, "POST /v1/cluster/remove", catalog.ScopeCluster, func(c *api.Call, in *struct {
		Node string `json:"node"`
		forced
	},
	) (map[string]string, error) {
		ctx, cancel := context.WithTimeout(c.Context(), leaveTimeout)
		defer cancel()
		node, lost, err := a.opts.Cluster.Remove(ctx, in.Node, in.Force)
		if err != nil {
			return nil, err
		}

		warnOf(c, a.opts.Safeguards.AfterDeparture(node.ID))
		return map[string]string{"id": node.ID, "name": node.Name, "state": string(node.State), "lost": lost}, nil
	})
	handle(a, "POST /v1/cluster/key/rotate", catalog.ScopeCluster, func(c *api.Call, in *forced) (map[string]int, error) {
		ctx, cancel := context.WithTimeout(c.Context(), rotateTimeout)
		defer cancel()
		if err := a.opts.Cluster.RotateKey(ctx, in.Force); err != nil {
			return nil, err
		}
		return map[string]int{"key_generation": a.opts.Cluster.View().Cluster().KeyGeneration}, nil
	})
	a.handleStream("POST /v1/cluster/backup", catalog.ScopeCluster, a.backup)
	handle(a, "POST /v1/cluster/backup/saved", catalog.ScopeCluster, a.backupSaved)
}

// forced is the body of operations that may lose events.
type forced struct {
	Force bool `json:"force"`
}

func (a *API) cluster(r *api.Call, _ *none) (wire.ClusterStatus, error) {
	ctx, cancel := context.WithTimeout(r.Context(), membersTimeout)
	defer cancel()
	c := a.opts.Cluster
	s := wire.ClusterStatus{CatalogVersion: c.View().Version(), Members: c.Members(ctx)}
	if cl := c.View().Cluster(); cl != nil {
		s.ID, s.KeyGeneration = cl.ClusterID, cl.KeyGeneration
		if cl.Rotation != nil {
			s.RotationStage = string(cl.Rotation.Stage)
		}
	}
	if err := c.Leaderless(); err != nil {
		s.Problem = err.Error()
	}
	for _, m := range s.Members {
		s.CatalogVersion = max(s.CatalogVersion, m.CatalogVersion)
		if m.Role == member.RoleLeader {
			s.Leader = m.Name
		}
	}
	return s, nil
}

// healthz reports that the process is running. It checks nothing else.
func (a *API) healthz(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Write([]byte("ok\n")) //nolint:errcheck // the client has disconnected
}

// readyz reports whether the node should receive traffic, and which condition fails.
func (a *API) readyz(w http.ResponseWriter, r *http.Request) {
	checks := a.opts.Ready()
	code := http.StatusOK
	for _, c := range checks {
		if !c.OK {
			code = http.StatusServiceUnavailable
		}
	}
	if address.Arrived(r) {
		checks = []wire.Check{} // the gateway's address is public, and the messages contain paths, addresses and errors
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	if err := writeJSON(w, wire.Readiness{Ready: code == http.StatusOK, Checks: checks}); err != nil {
		a.opts.Logger.Debug("cannot send readiness response", "err", err)
	}
}

// Sampling rates for waiting times while a profile is recorded: one in this many contended
// locks, and one sample for this many nanoseconds spent blocked. Otherwise, sampling is
// disabled and costs nothing.
const (
	mutexFraction = 10
	blockRate     = 10_000
)

// profile returns a profile of the node in the format of `go tool pprof`: cpu, heap, allocs,
// goroutine, mutex, block, threadcreate, and trace for `go tool trace`. With ?seconds=N it
// covers the next N seconds.
func profile(w http.ResponseWriter, c *api.Call) error {
	switch name := c.PathValue("name"); name {
	case "cpu", "profile": // tools that expect net/http/pprof request the CPU profile as "profile"
		pprof.Profile(w, c.Request)
	case "trace":
		pprof.Trace(w, c.Request)
	case "mutex":
		before := runtime.SetMutexProfileFraction(mutexFraction)
		defer runtime.SetMutexProfileFraction(before)
		pprof.Handler(name).ServeHTTP(w, c.Request)
	case "block":
		runtime.SetBlockProfileRate(blockRate)
		defer runtime.SetBlockProfileRate(0)
		pprof.Handler(name).ServeHTTP(w, c.Request)
	default:
		pprof.Handler(name).ServeHTTP(w, c.Request)
	}
	return nil
}
