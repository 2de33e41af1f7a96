package effects

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// OrphanSearch finds orphans: restored statistics whose package or pixel isn't in the catalog. The packages and pixels that a
// request creates may inherit them. Each request uses its own search.
type OrphanSearch struct {
	ask   func() ([]catalog.Orphan, error) // nil if the search has already run, or isn't allowed
	found []catalog.Orphan
	err   error
}

// NewOrphanSearch returns a search that queries the statistics on first use. It finds nothing if reports is nil or the actor isn't
// an operator: the owner's name may have belonged to someone else in the history that a restore dropped, and the catalog can't
// know.
func NewOrphanSearch(ctx context.Context, reports *report.Client, actor catalog.Actor) *OrphanSearch {
	if reports == nil || !actor.Operator {
		return &OrphanSearch{}
	}
	return &OrphanSearch{ask: func() ([]catalog.Orphan, error) {
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
		return reports.Orphans(ctx)
	}}
}

// Find is the argument of [catalog.IDs.WithOrphans]. Packages can be created without statistics, so an error is only a warning.
func (s *OrphanSearch) Find() []catalog.Orphan {
	if s.ask != nil {
		s.found, s.err = s.ask()
		s.ask = nil
	}
	return s.found
}

// warnings returns a warning for each new package or pixel that continues restored statistics, or that has only an uncertain
// match. s may be nil.
func (s *OrphanSearch) warnings(before *catalog.View, ops []catalog.Op) (warnings []string) {
	if s == nil {
		return nil
	}
	if s.err != nil && !errors.Is(s.err, report.ErrDisabled) {
		return []string{"statistics can't be read, so new packages and pixels don't continue restored counts; " +
			"if one should, delete it, and create it with the id that its events have"}
	}
	if len(s.found) == 0 {
		return nil
	}

	ids := before.IDs().WithOrphans(s.Find)
	for i := range ops {
		var created catalog.Orphan
		switch p, x := ops[i].Package, ops[i].Pixel; {
		case p != nil && before.Package(p.ID) == nil:
			created = catalog.Orphan{Kind: catalog.KindPackage, ID: p.ID, Owner: p.Owner, Name: p.Name, Type: p.Type}
		case x != nil && before.Pixel(x.ID) == nil:
			created = catalog.Orphan{Kind: catalog.KindPixel, ID: x.ID, Owner: x.Owner, Name: x.Name}
		default:
			continue
		}

		name := fmt.Sprintf("%s %s/%s", created.Kind, created.Owner, created.Name)
		possible := slicesx.Map(ids.Orphans(created.Owner, created.Kind, created.Type, created.Name), func(o catalog.Orphan) string { return o.ID })
		switch {
		case slices.Contains(possible, created.ID):
			warnings = append(warnings, name+" takes the ID "+created.ID+" of restored events with its name, and continues their counts")
		case len(possible) > 0:
			warnings = append(warnings, name+" doesn't continue restored counts with its name, because the match isn't certain; "+
				"to continue them, delete it, and create it with the id "+strings.Join(possible, " or "))
		}
	}
	return warnings
}
