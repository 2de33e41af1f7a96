package wire

import (
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/node/welcome"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/ui/figures/firststeps"
)

// Status is the status of a node.
type Status struct {
	Name       string           `json:"name"`
	ID         string           `json:"id"`
	Region     string           `json:"region"`
	Version    string           `json:"version"`
	Started    time.Time        `json:"started"`
	Gateway    string           `json:"gateway"`               // bound addresses
	GatewayTLS string           `json:"gateway_tls,omitempty"` // empty: off
	Admin      string           `json:"admin"`
	Ready      bool             `json:"ready"`
	Checks     []Check          `json:"checks"`
	Raft       Raft             `json:"raft"`
	Catalog    Catalog          `json:"catalog"`
	Recording  status.Recording `json:"recording"`

	// PublicName is the name at which people reach the gateway. It is omitted until one is set.
	PublicName string `json:"public_name,omitempty"`

	// Listeners are all open ports.
	Listeners []welcome.Listener `json:"listeners,omitempty"`

	// Steps are the first steps after the installation. They are omitted if all are done.
	Steps []firststeps.Step `json:"first_steps,omitempty"`

	// NeedsAttention lists all problems of the cluster. The two fields below list only certain problems of this node.
	NeedsAttention problems.List `json:"needs_attention"`

	// Registries has problems of registries that owners have to fix.
	Registries []container.Problem `json:"registries,omitempty"`

	// Problems lists further problems that operators have to fix, each with its remedy.
	Problems []string `json:"problems,omitempty"`

	ResidentBytes int64  `json:"resident_bytes"`
	Limits        Limits `json:"limits"`
	Goroutines    int    `json:"goroutines"`
}

// Limits has a node's size limits in bytes.
type Limits struct {
	Memory    int64 `json:"memory"`    // of the machine or the cgroup; 0: unknown
	Go        int64 `json:"go"`        // GOMEMLIMIT
	Analytics int64 `json:"analytics"` // --analytics-memory
	Spool     int64 `json:"spool"`     // --spool-max-bytes
}

// Raft is the state of consensus as this node sees it.
type Raft struct {
	State        string `json:"state"`
	Term         uint64 `json:"term"`
	AppliedIndex uint64 `json:"applied_index"`
	CommitIndex  uint64 `json:"commit_index"`
	Problem      string `json:"problem,omitempty"` // why the configuration can't be changed now
}

// Catalog has the version and size of the replicated state.
type Catalog struct {
	Version       uint64 `json:"version"`
	Digest        string `json:"digest"`
	Organizations int    `json:"organizations"`
	Packages      int    `json:"packages"`
}

// Readiness is the response of /readyz.
type Readiness struct {
	Ready  bool    `json:"ready"`
	Checks []Check `json:"checks"`
}

// Check is one condition of readiness.
type Check struct {
	Name    string `json:"name"`
	OK      bool   `json:"ok"`                // if false, clients should use another node
	Message string `json:"message,omitempty"` // the problem and the remedy
}

// ClusterStatus is the state of the cluster as one node sees it.
type ClusterStatus struct {
	ID             string          `json:"id"`
	Leader         string          `json:"leader,omitempty"`  // name, or empty
	Problem        string          `json:"problem,omitempty"` // why the configuration can't be changed now
	CatalogVersion uint64          `json:"catalog_version"`   // the newest that any member has
	KeyGeneration  int             `json:"key_generation"`
	RotationStage  string          `json:"rotation_stage,omitempty"` // "trust" or "use", while the key is rotated
	Members        []member.Member `json:"members"`
}
