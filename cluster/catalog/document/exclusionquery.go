package document

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// readQuery translates the values in the query of a new exclusion. It returns false after an error.
//
// An entry that matches an existing exclusion keeps its query, even if that query would be refused today. Otherwise, an unchanged
// file would fail after an upgrade, or exclude other events.
func (p *planner) readQuery(desired *catalog.Exclusion, existing []*catalog.Exclusion, pos *Position) bool {
	exists := slices.ContainsFunc(existing, func(x *catalog.Exclusion) bool { return isEntryFor(*desired, x) })
	if exists {
		return true
	}
	if i := slices.IndexFunc(existing, func(x *catalog.Exclusion) bool { return wasExportedFrom(*desired, x) }); i >= 0 {
		desired.Query, desired.Followed = existing[i].Query, existing[i].Followed
		return true
	}
	if p.opts.ReadFilters == nil {
		return true
	}

	query, err := p.opts.ReadFilters(desired.Query)
	if err != nil {
		p.report(pos, "query", err.Error(), "")
		return false
	}
	desired.Query = query
	return true
}

// withCurrentQueries returns exclusions for an export. Their queries include the new names of companies, because another cluster
// doesn't know the former ones. Exclusions that this makes equal are returned once.
func withCurrentQueries(stored []*catalog.Exclusion) (exported []*catalog.Exclusion) {
	seen := map[string]bool{}
	for _, x := range stored {
		x = new(*x)
		x.Query, x.Followed, x.PendingNames = x.CurrentQuery(), "", nil
		if name := exclusionName(x); !seen[name] {
			seen[name] = true
			exported = append(exported, x)
		}
	}
	return exported
}

// wasExportedFrom reports whether an entry matches an export of x with new names. The export may be older than the last rename.
func wasExportedFrom(entry catalog.Exclusion, x *catalog.Exclusion) bool {
	followed, hasMore := strings.CutPrefix(entry.Query, x.Query+"&")
	entry.Query = x.Query
	return hasMore && strings.HasPrefix(x.Followed+"&", followed+"&") && isEntryFor(entry, x)
}

// isEntryFor reports whether an entry of the file selects the same events as the exclusion x, even if their owners differ.
func isEntryFor(entry catalog.Exclusion, x *catalog.Exclusion) bool {
	isTransferred := entry.Owner != x.Owner
	entry.Owner = x.Owner
	if entry.SameEvents(x) {
		return true
	}
	if entry.PackageID == "" {
		return false
	}

	if isTransferred {
		copied := x.CopyFor(x.Owner, entry.PackageID)
		return copied != nil && copied.SameEvents(&entry)
	}

	moved := movePackageToQuery(&entry)
	return moved && entry.SameEvents(x)
}

// existingExclusions returns the exclusions in force, by owner. If the plan transfers a package, the new owner's list also
// includes the old owner's exclusions.
func (p *planner) existingExclusions() map[string][]*catalog.Exclusion {
	if len(p.doc.Exclusions) == 0 {
		return nil
	}

	receivers := map[string][]string{} // by the present owner
	for id, desired := range p.packagesByID {
		k, to := p.view.Package(id), desired.Owner
		if k != nil && k.Owner != to && !slices.Contains(receivers[k.Owner], to) {
			receivers[k.Owner] = append(receivers[k.Owner], to)
		}
	}

	existing := map[string][]*catalog.Exclusion{}
	for _, x := range p.view.ExclusionsInForce("") {
		existing[x.Owner] = append(existing[x.Owner], x)
		for _, to := range receivers[x.Owner] {
			existing[to] = append(existing[to], x)
		}
	}
	return existing
}
