package api

import (
	"fmt"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/table"
)

// maxEndedInHeader keeps the header of a response within the 4 KB that proxies accept by default.
const maxEndedInHeader = 5

// table returns the routing table, or nil.
func (a *API) table() *table.Table {
	if a.opts.Table == nil {
		return nil
	}
	return a.opts.Table()
}

// AddressWarnings returns the warnings about a valid command: of addresses that it ends, and of routes that collide with installers and
// repositories. It lists up to limit of each. t and view are from before the command, and t may be nil. maySee reports
// whether a warning may name a package; nil: all.
func AddressWarnings(t *table.Table, view *catalog.View, cmd *catalog.Command, limit int, maySee func(*catalog.Package) bool) []string {
	collisions := slices.DeleteFunc(t.NewCollisions(view, cmd), func(c table.Collision) bool {
		return maySee != nil && (!maySee(c.Package) || !maySee(c.Rule.Package))
	})

	return slices.Concat(
		firstWarnings(t.EndedAddresses(view, cmd), limit, "this change ends %d addresses"),
		firstWarnings(collisions, limit, "this change causes %d collisions of routes with installers or repositories"),
	)
}

// firstWarnings returns a warning for each item up to a limit, and one that counts them all if there are more. total is its format.
func firstWarnings[T fmt.Stringer](items []T, limit int, total string) []string {
	warnings := slicesx.Map(items[:min(len(items), limit)], T.String)
	if len(items) > limit {
		warnings = append(warnings, fmt.Sprintf(total+"; only the first %d are listed", len(items), limit))
	}
	return warnings
}
