// Package member defines the types with which a cluster describes its members, and the errors that its callers act on. The API
// and the command line use them without raft and gossip. Other releases read their JSON.
package member

import (
	"net/netip"
	"time"
)

// MaxPublic is how many public addresses a node can announce.
const MaxPublic = 4

// Role is a member's role in the consensus group.
type Role string

// Roles of members.
const (
	RoleLeader  Role = "leader"
	RoleVoter   Role = "voter"
	RoleReplica Role = "replica"
)

// State is the state of a member according to gossip and the catalog.
type State string

// States of members.
const (
	StateAlive    State = "alive"
	StateSuspect  State = "suspect"  // doesn't respond; other nodes are checking it
	StateDraining State = "draining" // serves, but wants no new clients
	StateStopped  State = "stopped"  // announced that it stops, and is expected to return
	StateLeft     State = "left"     // left the cluster; may return
	StateDead     State = "dead"     // stopped responding without an announcement
)

// Events shows whether a node's store has all events of the cluster. It is empty if the node
// has no store, or hasn't announced this yet.
type Events string

// States of a node's event store, as announced.
const (
	EventsComplete   Events = "complete"
	EventsIncomplete Events = "incomplete"
)

// Present reports whether the member may respond.
func (s State) Present() bool { return s != StateStopped && s != StateLeft && s != StateDead }

// Member describes a node as seen by the node that responds to the request.
type Member struct {
	ID     string `json:"id"`
	Name   string `json:"name"`
	Region string `json:"region"`
	Role   Role   `json:"role"`
	State  State  `json:"state"`
	Self   bool   `json:"self,omitempty"` // the node that responds to the request

	// Analytics shows whether the member stores events and responds to queries about them.
	Analytics bool `json:"analytics,omitempty"`
	DNS       bool `json:"dns,omitempty"` // responds to DNS queries for the base domain
	// Events is the state of its event store: whether it has all events of the cluster.
	Events Events `json:"events,omitempty"`

	Version        string `json:"version"`         // of its build
	Format         int    `json:"format"`          // newest format of catalog commands that it reads
	CatalogVersion uint64 `json:"catalog_version"` // as last announced; 0: unknown
	CatalogLag     uint64 `json:"catalog_lag"`     // how many versions CatalogVersion is behind
	KeyGeneration  int    `json:"key_generation"`

	Gossip  string `json:"gossip,omitempty"`  // HOST:PORT
	Cluster string `json:"cluster,omitempty"` // HOST:PORT
	Gateway string `json:"gateway,omitempty"`
	// Public are the public addresses of its gateway.
	Public []netip.Addr `json:"public,omitempty"`
	Admin  string       `json:"admin,omitempty"` // empty if it is only reachable from its own machine
	NATS   string       `json:"nats,omitempty"`

	ObservedBy  string     `json:"observed_by,omitempty"`  // name of the node that observed the state
	Since       *time.Time `json:"since,omitempty"`        // of the state
	LastContact *time.Time `json:"last_contact,omitempty"` // when this node last heard from it
	RoundTrip   float64    `json:"round_trip_ms,omitempty"`

	// Report is the status that the member reports about itself, or nil if the member wasn't asked or didn't respond.
	Report *Report `json:"report,omitempty"`
}
