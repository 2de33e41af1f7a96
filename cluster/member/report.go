package member

import "time"

// Report is the status that a node reports about itself.
type Report struct {
	Time           time.Time `json:"time"` // according to its clock
	Started        time.Time `json:"started"`
	Votes          bool      `json:"votes"` // runs raft
	Term           uint64    `json:"term"`
	AppliedIndex   uint64    `json:"applied_index"` // zero on nodes that do not vote
	CommitIndex    uint64    `json:"commit_index"`
	CatalogVersion uint64    `json:"catalog_version"`
	Digest         string    `json:"digest"`             // of the catalog, hex
	Behind         uint64    `json:"behind"`             // how many announced versions it is missing
	Diverged       bool      `json:"diverged,omitempty"` // whether its raft state has differed from the served catalog since the start
	Leader         string    `json:"leader"`             // ID of the leader known to it, or empty

	// LeaderContact is the time of a voter's last contact with the leader.
	LeaderContact *time.Time `json:"leader_contact,omitempty"`

	CertificateExpires time.Time `json:"certificate_expires"`
	ClockOffset        float64   `json:"clock_offset_ms"` // compared with the node that asked; accurate to half the round-trip time

	Vitals Vitals `json:"vitals"`

	// Peers are the last known addresses of the other members. They help a node that has been offline to find those members.
	Peers []Peer `json:"-" cbor:"peers,omitempty"`
}

// Vitals are additional figures of a node, shown in the list of members.
type Vitals struct {
	Ready           bool      `json:"ready"`
	Unshipped       uint64    `json:"unshipped"`        // events that no analytics node has stored yet
	OldestUnshipped time.Time `json:"oldest_unshipped"` // zero if there is none
	DiskFree        uint64    `json:"disk_free"`        // bytes, of the file system of the data directory
	DiskTotal       uint64    `json:"disk_total"`
}

// Peer is the last known address of a member.
type Peer struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Region  string `json:"region"`
	Gossip  string `json:"gossip"`  // HOST:PORT
	Cluster string `json:"cluster"` // HOST:PORT
	Format  int    `json:"format"`  // newest format of catalog commands that it read; zero if 0.9.0 or older saw it last
}
