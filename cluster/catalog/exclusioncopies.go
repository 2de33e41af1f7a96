package catalog

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// Exclusions belong to an owner, but events belong to a package. So a command that gives an owner a package also gives that owner
// the exclusions that apply to the package's events. It does so with ordinary operations, which [Transfers] adds.

// CoversPackage reports whether the exclusion may select events of a package, provided that the package belongs to the
// exclusion's owner. An empty ID stands for pixels without a package.
func (x *Exclusion) CoversPackage(id string) bool {
	filters, _ := url.ParseQuery(x.Query) // check has parsed it
	included := !filters.Has("package") || slices.Contains(filters["package"], id)
	return cmp.Or(x.PackageID, id) == id && included && !slices.Contains(filters["package!"], id)
}

// CopyFor returns a copy of the exclusion, without an ID, for a package's new owner. It returns nil if the exclusion doesn't cover
// the package, or excludes an address range. The copy omits the reason and any package filters: like address ranges, these are
// private to the old owner.
func (x *Exclusion) CopyFor(owner, packageID string) *Exclusion {
	if x.CIDR != "" || !x.CoversPackage(packageID) {
		return nil
	}

	filters := slices.DeleteFunc(strings.Split(x.Query, "&"), func(part string) bool {
		return (&Exclusion{Query: part}).hasFilter("package")
	})
	return &Exclusion{
		Owner: owner, PackageID: packageID, Query: strings.Join(filters, "&"), QueryFormat: x.QueryFormat,
		Followed: x.Followed, PendingNames: x.PendingNames, Import: x.Import, From: x.From, To: x.To,
	}
}

// withExclusions inserts operations after each operation that gives an owner a package, a pixel or a
// collection. The inserted operations copy the exclusions of a package's old owner, and store the exclusions
// that the new owner has inherited. from is as in [Transfers].
func withExclusions(v *View, ops []Op, from []int) (out []Op, outFrom []int, errs []*Error) {
	if !v.mayNeedExclusions(ops) {
		return ops, from, nil
	}

	after := v.With(ops)
	c := exclusionCopies{
		before:    v,
		after:     after,
		inForce:   v.ExclusionsInForce(""),
		inherited: after.InheritedExclusions(),
		deleted:   map[Ref]bool{},
		has:       map[string][]*Exclusion{},
	}
	for i := range ops {
		if ref := ops[i].Delete; ref != nil {
			c.deleted[*ref] = true
		}
	}

	for i := range ops {
		out = append(out, ops[i])
		outFrom = append(outFrom, from[i])

		added, err := c.neededBy(&ops[i])
		if err != nil {
			err.Op = from[i]
			errs = append(errs, err)
		}

		for _, x := range added {
			out = append(out, Op{Exclusion: x})
			outFrom = append(outFrom, from[i])
		}
	}
	return out, outFrom, errs
}

// mayNeedExclusions is a quick test, so that most commands need no preview.
func (v *View) mayNeedExclusions(ops []Op) bool {
	creates := false
	for i := range ops {
		from, to := v.Handover(&ops[i])
		if from != "" {
			return true
		}
		creates = creates || to != ""
	}
	return creates && v.hasDeletedOwnerWithExclusions()
}

// Handover returns the owners between whom an operation transfers a package, a pixel or a collection. from is empty if the
// operation creates such an object. Both are empty for all other operations.
func (v *View) Handover(op *Op) (from, to string) {
	o, _ := op.object()
	to, _ = Served(o)
	if to == "" {
		return "", ""
	}

	from, _ = Served(v.find(o.kind(), o.id()))
	if from == to {
		return "", ""
	}
	return from, to
}

// exclusionCopies finds the exclusions that the operations of one change need.
type exclusionCopies struct {
	before, after *View
	inForce       []*Exclusion            // before the change
	inherited     []*Exclusion            // after the change
	deleted       map[Ref]bool            // by the change
	has           map[string][]*Exclusion // each owner's exclusions after the change, including the added copies
}

// neededBy returns the exclusions to create after an operation.
func (c *exclusionCopies) neededBy(op *Op) (added []*Exclusion, err *Error) {
	from, to := c.before.Handover(op)
	if c.before.OwnerID(from) == c.after.OwnerID(to) { // no handover, or the owner is renamed
		return nil, nil
	}

	if c.has[to] == nil {
		c.has[to] = slices.Collect(c.after.ExclusionsOf(to))
	}
	had := len(c.has[to])

	if p := op.Package; p != nil && from != "" {
		c.copy(p, from)

		n := len(c.has[to])
		if n > had && n > MaxExclusions {
			return nil, &Error{
				Code: CodeTooMany, Kind: KindPackage, Object: printable(p.label()), Field: "owner",
				Message: fmt.Sprintf("would have %d exclusions including this package's, but the limit is %d; delete or combine exclusions of either owner first", n, MaxExclusions),
			}
		}
	}

	ref, _ := op.Target()
	for _, x := range c.inherited {
		packageExists := x.PackageID == "" || x.PackageID == ref.ID
		if x.Owner == to && packageExists && len(c.has[to]) < MaxExclusions {
			c.add(x)
		}
	}
	return c.has[to][had:], nil
}

// copy adds the copies for a package that comes from another owner.
func (c *exclusionCopies) copy(p *Package, from string) {
	for _, x := range c.inForce {
		if x.Owner != from || c.deleted[Ref{Kind: KindExclusion, ID: x.ID}] {
			continue
		}

		copied := x.CopyFor(p.Owner, p.ID)
		if copied != nil && !c.movesItself(x) {
			copied.ID = NewID()
			c.add(copied)
		}
	}
}

// movesItself reports whether [transaction.transferExclusions] takes care of an exclusion.
func (c *exclusionCopies) movesItself(x *Exclusion) bool {
	return x.PackageID != "" && c.before.Exclusion(x.ID) != nil
}

func (c *exclusionCopies) add(x *Exclusion) {
	if !slices.ContainsFunc(c.has[x.Owner], x.SameEvents) {
		c.has[x.Owner] = append(c.has[x.Owner], x)
	}
}
