package report

import (
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
)

// ByOwner is the organization or user that an event belongs to today. Reports group by it, but users can't filter by it: they
// choose an owner with [Query.Owner], which also decides what they may see.
const ByOwner Dimension = "owner"

// Listable reports whether reports can group by a dimension.
func (d Dimension) Listable() bool { return d.Known() || d == ByOwner }

// HasSeveralOwners reports whether the query may cover more than one owner.
func (q Query) HasSeveralOwners() bool {
	return q.PackageID == "" && (q.Owner == "" || q.Owner == catalog.AllMine)
}

// OfOwners returns a query for everything of the same owners.
func (q Query) OfOwners() Query { return Query{Owner: q.Owner, Reach: q.Reach, names: q.names} }

// OfSubject returns a query for everything of the same owners and package.
func (q Query) OfSubject() Query {
	all := q.OfOwners()
	all.PackageID = q.PackageID
	return all
}

// Covers reports whether the query's owners include an owner, or else a package. packageID may be empty.
func (q Query) Covers(owner, packageID string) bool {
	if q.Owner == catalog.AllMine {
		return q.Reach.Has(owner, packageID)
	}
	return q.Owner == "" || q.Owner == owner
}

// Packages returns the packages of the query's owners, whatever its PackageID and filters.
func (q Query) Packages(view *catalog.View) iter.Seq[*catalog.Package] {
	switch q.Owner {
	case "":
		return view.Packages()
	case catalog.AllMine:
		return view.PackagesIn(q.Reach)
	}
	return view.PackagesOf(q.Owner)
}

// WithInstallations returns the query's packages that count installations, whatever its filters.
func (q Query) WithInstallations(view *catalog.View) (list []*catalog.Package) {
	for p := range q.Packages(view) {
		if (q.PackageID == "" || p.ID == q.PackageID) && p.CountsInstallations() {
			list = append(list, p)
		}
	}
	return list
}

// OwnersOfRows returns a function that finds the owner of a row's key, if the query lists the packages of several owners. That
// includes deleted packages. For other lists, the function returns "".
func (q Query) OwnersOfRows(view *catalog.View, by Dimension) func(key string) string {
	if by != ByPackage || !q.HasSeveralOwners() {
		return func(string) string { return "" }
	}

	ids := sync.OnceValue(view.IDs)
	return func(id string) string {
		if p := view.Package(id); p != nil {
			return p.Owner
		}
		owner, _ := ids().Deleted(id)
		return owner
	}
}

// anyOwner reports whether a condition holds for one of the owners that the query names.
func (q *Query) anyOwner(holds func(owner string) bool) bool {
	return holds(q.Owner) || slices.ContainsFunc(q.Reach.Owners, holds)
}

// splitsOwners reports whether the query covers only a part of what was recorded for some owner, so that stored totals by owner
// don't answer it.
func (q *Query) splitsOwners() bool {
	return len(q.Reach.Packages) > 0 || q.anyOwner(q.names.hasTransfers)
}

// InReach is like [Names.Owned], but for [catalog.AllMine] it selects the rows of a reach.
func (n *Names) InReach(owner string, reach catalog.Reach, subject string) (condition string, args []any) {
	if owner != catalog.AllMine {
		return n.Owned(owner, subject)
	}

	// Most owners have only their own name in rows, and share one list.
	var s Statement
	var plain []string
	s.Add(" AND (false")
	for _, owner := range reach.Owners {
		if n == nil || !n.hasTransfers(owner) && len(n.former[owner]) == 0 && n.owners[owner] == "" {
			plain = append(plain, owner)
			continue
		}
		owned, args := n.Owned(owner, subject)
		s.Add(" OR (true"+owned+")", args...)
	}

	if len(plain) > 0 {
		s.Add(" OR owner IN (" + slicesx.Join(plain, ", ", sqltext.Quote) + ")") // binding a hundred parameters takes longer than most reports
	}
	if len(reach.Packages) > 0 {
		s.Add(" OR package_id IN ("+placeholders("?", len(reach.Packages))+")", toAny(reach.Packages)...)
	}
	return s.Text + ")", s.Args
}

// ownerToday returns the expression for [ByOwner], for a table with the columns of [RowSubject]. It agrees with [Names.Owner].
func (n *Names) ownerToday() string {
	if n == nil {
		return "owner"
	}
	return replaced("coalesce("+RowSubject+")", n.transferred, replaced("owner", n.owners, "owner"))
}

// replaced returns an expression that looks up another in a map, and has the value of the third if it finds nothing.
func replaced(key string, values map[string]string, otherwise string) string {
	if len(values) == 0 {
		return otherwise
	}

	expression := "CASE " + key
	for _, k := range slices.Sorted(maps.Keys(values)) {
		expression += " WHEN " + sqltext.Quote(k) + " THEN " + sqltext.Quote(values[k])
	}
	return expression + " ELSE " + otherwise + " END"
}

// ownerRollup returns the rollup of [ByOwner], with or without the IDs of packages.
func (q *Query) ownerRollup(needsPackages bool) string {
	table := "rollup_type"
	if hasTransfers := q.names != nil && len(q.names.transferred) > 0; !needsPackages && !hasTransfers && q.usesOwnerTotals() {
		table = "rollup_owners WHERE dimension = 'type'"
	}
	return "(SELECT * REPLACE (" + q.names.ownerToday() + " AS key) FROM " + table + ")"
}
