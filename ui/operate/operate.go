// Package operate has the pages of operators: setup, safeguards, backup, cluster, SQL, audit log and public status page. Members
// see SQL and the audit log of their organizations.
package operate

import (
	"context"
	"embed"
	"io"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/recorder"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/routing/unmatched"
	"github.com/tallygate/tallygate/ui/page"
)

// Templates are the pages and their parts. The pattern is needed because embedding a folder omits
// files with an underscore.
//
//go:embed templates/*.gohtml
var Templates embed.FS

// Options are what the pages use.
type Options struct {
	Cluster  Operations
	Problems *problems.Finder
	SQL      Statements
	Steps    Steps
	Reports  *report.Client
	Notify   *notify.Service // may be nil

	// Program and DataDir are absolute paths on this node's machine, for commands that run there.
	Program, DataDir string

	// InstallCommands returns commands that download a package.
	InstallCommands func(context.Context, *catalog.Package) []page.Command

	// RouteNotice returns a warning if the routes of a package may not serve their URLs, or "".
	RouteNotice func(*catalog.User, *catalog.Package) string

	// Approve checks the password in a form, and applies an operation. failureText is the first sentence of the error message.
	Approve func(w http.ResponseWriter, r *http.Request, op catalog.Op, failureText string) error

	// Confirm only checks the password.
	Confirm func(w http.ResponseWriter, r *http.Request, failureText string) error

	// AuditTabs returns the tabs around an organization's audit log. If organization is empty, it returns the tabs
	// of the pages about people.
	AuditTabs func(user *catalog.User, organization string) []page.Link

	// DescribeExclusion returns a description of the events that an exclusion selects.
	DescribeExclusion func(*catalog.View, *catalog.Exclusion) string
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
	mux.Handle("GET /setup", s.Show(s.setupPage))
	mux.Handle("POST /setup", s.Form(s.setAddress, s.setupPage))
	s.mountSteps(mux)
	s.mountBackup(mux)
	s.mountSafeguards(mux)
	mux.Handle("GET /drain", s.operatorsOnly(catalog.ScopeCluster, s.Show(s.drainPage)))
	mux.Handle("POST /drain", s.operatorsOnly(catalog.ScopeCluster, s.Form(s.drainNodes, s.drainPage)))
	mux.Handle("GET /credentials", s.operatorsOnly(catalog.ScopeWrite, s.Show(s.credentialPage)))
	mux.Handle("POST /credentials", s.operatorsOnly(catalog.ScopeWrite, s.Form(s.setPassword, s.credentialPage)))
	mux.Handle("GET /sql", s.WithScope(catalog.ScopeSQL, s.sqlPage))
	mux.Handle("POST /sql", s.WithScope(catalog.ScopeSQL, s.sqlPage))
	mux.Handle("POST /panel/sql", s.WithScope(catalog.ScopeSQL, s.sqlPanel))
	mux.Handle("POST /sql/file", s.WithScope(catalog.ScopeSQL, s.sqlFile))
	mux.Handle("GET /audit", s.SignedIn(s.audit))
	mux.Handle("GET /history", s.SignedIn(s.history))
}

// Operations shows and manages the cluster. Its methods return the errors that package cluster defines.
type Operations interface {
	// Cluster asks all members for their state. For members that don't respond within a second,
	// it returns what this node knows.
	Cluster(ctx context.Context) Cluster

	// Drain starts or stops draining a node.
	Drain(ctx context.Context, nodeID string, on bool) error

	// Remove removes a node permanently. It is refused if too few voters would remain for a
	// quorum and, without force, if no other node has all of its events ([member.LosesEvents]).
	Remove(ctx context.Context, nodeID string, force bool) error
}

// Cluster is the state of the cluster as this node sees it.
type Cluster struct {
	Members        []Member
	Leader         string // name; empty: none
	Term           uint64 // of the leader
	CatalogVersion uint64 // latest known version

	Unmatched []unmatched.Row // unmatched requests, most frequent first
}

// Member is one node, with what this node has observed of it.
type Member struct {
	member.Member
	Probe     Probe
	Recording *Recording // nil: not known in time
}

// Probe is the result of checking a gateway over HTTP.
type Probe struct {
	Up      bool
	Since   time.Time
	Checked time.Time // zero: not checked yet, or no address that other nodes can reach
	Err     error
}

// Recording is the state of a node's event stream.
type Recording struct {
	Recorder recorder.Stats
	Spool    status.Spool // its readers have names in place of IDs
}
