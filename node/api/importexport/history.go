package importexport

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// Stores tells imports what the cluster has stored.
type Stores interface {
	// Lookup returns the store to ask, or nil if the cluster has none. AwaitLookup waits until that store contains
	// all recorded events.
	Lookup() lookup.Store
	AwaitLookup(ctx context.Context) error

	// MissingMonths returns [imports.Request.MissingMonths].
	MissingMonths(ctx context.Context) []lookup.Period
}

// history is what a store knows of earlier imports. It is zero if no store has answered.
type history struct {
	store    lookup.Store
	database string
	records  []imports.Match
}

func (h history) states() []imports.Import {
	return slicesx.Map(h.records, func(m imports.Match) imports.Import { return m.Import })
}

// optionalTimeout is how long a request waits for an answer that it can do without.
const optionalTimeout = 3 * time.Second

// store returns the store to ask, or nil.
func (h *Handler) store() lookup.Store {
	if h.opts.Stores == nil {
		return nil
	}
	return h.opts.Stores.Lookup()
}

// catchUp gets the leader's catalog, because an import may have been undone on another node a moment ago. Imports
// also work without a leader.
func (h *Handler) catchUp(ctx context.Context) {
	if h.opts.CatchUp == nil {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
	defer cancel()
	_ = h.opts.CatchUp(ctx)
}

// readHistory asks a store for the records of earlier imports. If complete is set, it waits for the store or returns
// [imports.ErrNoStore]. Otherwise, it waits only briefly, and returns an empty history if the store doesn't answer.
func (h *Handler) readHistory(ctx context.Context, q lookup.Query, complete bool) (history, error) {
	store := h.store()
	if store == nil {
		return history{}, nil
	}

	found, err := h.askForRecords(ctx, store, q, complete)
	if ctx.Err() != nil {
		return history{}, ctx.Err()
	}
	if err != nil && complete {
		h.opts.Logger.Warn("cannot read the records of imports", "err", err)
		return history{}, imports.ErrNoStore
	}
	if err != nil {
		return history{}, nil // fall back to the nodes' own states
	}

	records, err := imports.ReadRecords(found)
	return history{store, found.Database, records}, err
}

func (h *Handler) askForRecords(ctx context.Context, store lookup.Store, q lookup.Query, complete bool) (lookup.Records, error) {
	if !complete {
		ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
		defer cancel()
		return store.ImportRecords(ctx, q)
	}

	if err := h.opts.Stores.AwaitLookup(ctx); err != nil {
		return lookup.Records{}, err
	}
	return store.ImportRecords(ctx, q)
}

// addHistory fills in an import request with the owner's earlier imports and current exclusions.
func (h *Handler) addHistory(ctx context.Context, q *imports.Request, view *catalog.View) error {
	checked := sha256.New()
	for _, x := range view.ExclusionsInForce(q.Owner) {
		if x.Import != "" {
			q.Undone = append(q.Undone, x.Import)
			fmt.Fprintln(checked, x.ID, x.Version)
		}
	}

	q.Rules = corrections.New(view)
	q.IsTransferred = func(id string) bool {
		p := view.Package(id)
		return p != nil && p.Owner != q.Owner
	}
	if q.AccessLog && h.opts.Stores != nil {
		q.FindServed = h.findServed
	}
	if h.store() == nil {
		return nil
	}

	// The IDs alone identify the lines of access logs, so these need no store.
	needsStore := !q.DryRun && (!q.AccessLog || len(q.Undone) > 0)

	query := lookup.Query{Owners: view.NamesOf(q.Owner), Target: q.Target, ID: q.Appends, KeyID: imports.KeyID(q.Key)}
	past, err := h.readHistory(ctx, query, needsStore)
	if err != nil {
		return err
	}

	fmt.Fprintln(checked, past.database)
	q.Store, q.Records, q.Checked = past.store, past.records, hex.EncodeToString(checked.Sum(nil)[:8])
	q.MissingMonths = h.opts.Stores.MissingMonths(ctx)
	return nil
}

// noStore returns the response for [imports.ErrNoStore].
func noStore() error {
	return tryLater(10, "unavailable", "no analytics node can say what was imported before, so events might count twice; "+
		"try again when one runs and has caught up, and remove nodes that won't return (see tallygate status)")
}
