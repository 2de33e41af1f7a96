// Package change is the way from a caller's operations to the catalog. Forms, the API and catalog files all take it.
//
// [Service.Prepare] completes and validates the operations, and finds their effects. It changes nothing, so a dry run is Prepare
// alone. [Service.Commit] proposes the resulting plan if its author consents to the effects.
//
// Callers decide who may ask for a change, how errors are shown, and whether to plan again after a concurrent change.
package change

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/effects"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/routing/table"
)

// Catalog reads and changes the cluster's replicated state.
type Catalog interface {
	access.Catalog

	// AwaitView returns when View has reached a version, or with ctx's error.
	AwaitView(ctx context.Context, version uint64) error
}

// Service prepares and commits changes. It has no state of its own, and is safe for concurrent use.
type Service struct {
	Catalog    Catalog
	BaseDomain string // names below it belong to the gateway

	// Check returns errors for the parts of a command that the catalog accepts but this node can't serve. It gets the catalog before
	// the command. It may be nil.
	Check func(*catalog.View, *catalog.Command) []*catalog.Error

	// These are used to find the effects, and Reports also to follow renames. Each may be nil.
	Table         func() *table.Table // returns nil before the first routing table
	Reports       *report.Client
	Notifications *notify.Service
}

// Request says who asks for a change, and on what terms. A caller that plans its change again uses the same Orphans and
// Destinations, so that each of them runs once.
type Request struct {
	Caller  access.Identity // effects name only what the caller may see
	Actor   catalog.Actor   // for the catalog's permissions and its audit log
	Now     time.Time
	Consent effects.Consent

	Orphans      *effects.OrphanSearch     // the search that chose the IDs of new objects; may be nil
	Destinations *effects.DestinationCheck // may be nil

	// CommandID is set by a caller that may repeat its request, so that the change takes effect once. Files ignore it.
	CommandID string

	// Claims returns the claims of domains that must precede some operations. It gets them after transfers were added, because a
	// transferred domain needs no new claim. It may be nil. Files ignore it, because their plan contains the claims.
	Claims func([]catalog.Op) []catalog.Op

	// Progress is called before each command of a file, with the number of changes that are done and their total. It may be nil.
	Progress func(done, total int)
}

// Plan is a valid change that hasn't been made yet.
type Plan struct {
	Effects effects.List
	File    *document.Plan // nil unless the plan is for a file

	request Request
	before  *catalog.View
	command *catalog.Command   // with all operations but those for renames, even if a file has too many for one command
	batches []*catalog.Command // the same operations of a file, in commands of a moderate size

	networks *corrections.NetworkChanges // nil if no network changes
	renames  []catalog.Op                // the updates that follow renamed companies; see [Service.withRenames]

	// from[i] is the index of the caller's operation that caused command.Ops[i], or [addedClaim]. It is nil for a file.
	from []int
}

// addedClaim marks an operation from [Request.Claims].
const addedClaim = -1

// CheckConsent returns the error with which [Service.Commit] refuses the plan for its effects, or nil. See [effects.Consent.Check].
func (p *Plan) CheckConsent() error { return p.request.Consent.Check(p.Effects) }

// setOps replaces the operations of the plan's command.
func (p *Plan) setOps(ops []catalog.Op) {
	p.command.Ops, p.command.Format = ops, catalog.FormatOf(ops)
}
