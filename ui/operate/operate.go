// Package operate has the pages of operators: cluster, SQL, audit log and public status page. Members
// see SQL and the audit log of their organizations.
package operate

import (
	"context"
	"embed"
	"io"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

// Templates are the pages and their parts. The pattern is needed because embedding a folder omits
// files with an underscore.
//
//go:embed templates/*.gohtml
var Templates embed.FS

// Options are what the pages use.
type Options struct {
	Cluster Operations
	SQL     Statements

	// AuditTabs returns links to the pages next to the audit log of an organization, or of "".
	AuditTabs func(user *catalog.User, organization string) []page.Link
}

// Statements runs read-only SQL queries over the events.
type Statements interface {
	// Schema returns the tables that queries can read.
	Schema() []sql.View

	// Page returns the first rows of a result, at most limit. The query ends with ctx.
	Page(ctx context.Context, scope sql.Scope, query string, limit int) (*sql.Page, error)

	// Write writes all rows. If it returns an error before the first byte, nothing was written.
	Write(ctx context.Context, w io.Writer, scope sql.Scope, query string, format sql.Format) (sql.Result, error)
}

type handler struct {
	*page.Site
	opts Options
}

// Register registers the pages.
func Register(mux *http.ServeMux, site *page.Site, opts Options) {
	s := &handler{site, opts}
	mux.Handle("GET /cluster", s.Operators(catalog.ScopeRead, s.clusterPage))
	mux.Handle("GET /cluster/{node}", s.Operators(catalog.ScopeRead, s.nodePage))
	mux.Handle("POST /cluster/{node}/drain", s.Operators(catalog.ScopeCluster, s.drainNode))
	mux.Handle("POST /cluster/{node}/remove", s.Operators(catalog.ScopeCluster, s.removeNode))
	mux.Handle("GET /panel/cluster", s.Operators(catalog.ScopeRead, s.clusterPanel))
	mux.Handle("GET /panel/cluster/{node}", s.Operators(catalog.ScopeRead, s.nodePanel))
	mux.Handle("GET /sql", s.WithScope(catalog.ScopeSQL, s.sqlPage))
	mux.Handle("POST /sql", s.WithScope(catalog.ScopeSQL, s.sqlPage))
	mux.Handle("POST /panel/sql", s.WithScope(catalog.ScopeSQL, s.sqlPanel))
	mux.Handle("POST /sql/file", s.WithScope(catalog.ScopeSQL, s.sqlFile))
	mux.Handle("GET /audit", s.SignedIn(s.audit))
}

// RefusedError is a refused operation. Reason is a sentence with the remedy.
type RefusedError struct{ Reason string }

func (e *RefusedError) Error() string { return e.Reason }

// LosesEventsError is returned for the removal of a node with events that no other node has.
// Force removes it anyway.
type LosesEventsError struct{ Reason string }

func (e *LosesEventsError) Error() string { return e.Reason }

// Operations shows and manages the cluster. Pages have messages for [page.ErrNotFound] (unknown
// node), *RefusedError and *LosesEventsError.
type Operations interface {
	// Cluster asks all members for their state. For members that don't respond within a second,
	// it returns what this node knows.
	Cluster(ctx context.Context) Cluster

	// Drain starts or stops draining a node.
	Drain(ctx context.Context, nodeID string, on bool) error

	// Remove removes a node permanently. It is refused if too few voters would remain for a
	// quorum and, without force, if no other node has all of its events (*LosesEventsError).
	Remove(ctx context.Context, nodeID string, force bool) error
}

// Cluster is the state of the cluster as this node sees it.
type Cluster struct {
	Members        []Member
	Leader         string // name; empty: none
	Term           uint64 // of the leader
	CatalogVersion uint64 // latest known version

	Certificates []Certificate // of the gateway's domains
	Origins      []Origin      // origins that are checked or failing
	Unmatched    []Unmatched   // unmatched requests, most frequent first
}

// Member is one node.
type Member struct {
	ID         string
	Name       string
	Region     string
	Role       string // "leader", "voter", "replica"
	State      string // "alive", "suspect", "draining", "stopped", "left", "dead"
	Since      time.Time
	ObservedBy string // name of the node that reported the state
	Version    string
	Analytics  bool // stores events and answers queries
	Incomplete bool // some events are missing in its store
	Self       bool // the node that shows the page

	CatalogVersion uint64
	Behind         uint64 // catalog versions
	RoundTrip      time.Duration
	Gateway        Probe
	Addresses      []Address

	// Report is nil if the node doesn't respond.
	Report *Report
}

// Address is the address of one of a node's listeners.
type Address struct{ Name, Address string }

// Probe is the result of checking a gateway over HTTP.
type Probe struct {
	Checked time.Time // zero: not checked yet, or no address that other nodes can reach
	Up      bool
	Since   time.Time
	Error   string
}

// Report is a node's own status.
type Report struct {
	Started            time.Time
	Ready              bool
	ClockOffset        time.Duration // difference to the clock of this node
	CertificateExpires time.Time     // of the node's own certificate
	DiskFree           uint64        // bytes
	DiskTotal          uint64

	Waiting   int64         // batches of events that no analytics node has stored yet
	IngestLag time.Duration // age of the oldest of them

	Recording *Recording // nil: not known in time
}

// Recording is the state of a node's event stream.
type Recording struct {
	Recorded int64 // events since the node's start
	Dropped  int64
	Batches  uint64 // stored in the stream
	Bytes    uint64
	Error    string // why events can't be recorded; empty: they can
	Readers  []Reader
}

// Reader is an analytics node that reads a stream.
type Reader struct {
	Node   string // name
	Behind uint64 // batches
}

// Certificate is a certificate of the gateway.
type Certificate struct {
	Domain  string
	Expires time.Time // zero: none
	Problem string
}

// Origin is a host from which packages are downloaded.
type Origin struct {
	Host     string
	Checked  bool     // checked regularly; otherwise its state comes from downloads
	DownFrom []string // names of the nodes for which it is down
	Failures int      // consecutive failures, on the node with the most
	Since    time.Time
	Error    string
	Refusals []Refusal
}

// Refusal is a package whose files an origin doesn't serve now.
type Refusal struct {
	Package string // name with owner
	Since   time.Time
	Answer  string // of the origin
}

// Unmatched is a group of requests that no route matched.
type Unmatched struct {
	Host  string
	Path  string
	Count uint64 // since the nodes started
	Last  time.Time
}
