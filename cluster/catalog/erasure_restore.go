package catalog

import (
	"cmp"
	"slices"

	"github.com/tallygate/tallygate/cluster/lib/items"
)

// ErasuresMissingIn returns the erasures of variables that another catalog doesn't erase.
func (v *View) ErasuresMissingIn(other *View) (missing []*Erasure) {
	for e := range v.Erasures() {
		sameVariable := func(o *Erasure) bool { return o.Variable == e.Variable }
		known := other.Erasure(e.ID) != nil || slices.ContainsFunc(slices.Collect(other.erasuresOfSameObject(e)), sameVariable)
		if !known {
			missing = append(missing, e)
		}
	}
	return missing
}

// WithErasuresOf returns a [View.Branch] of v that also contains the erasures of the catalog that v replaces. The erasures'
// packages needn't exist in v. Exclusions that filter by an erased variable would select the wrong events, so they are left out
// and returned in dropped.
func (v *View) WithErasuresOf(replaced *View) (_ *View, dropped []*Exclusion) {
	erasures := replaced.ErasuresMissingIn(v)
	var added []object
	for _, e := range erasures {
		kept := *e
		kept.Version = min(e.Version, v.version)
		added = append(added, &kept)
	}

	isBroken := func(x *Exclusion) bool {
		return slices.ContainsFunc(erasures, func(e *Erasure) bool {
			return e.breaks(x, cmp.Or(v.objectOf(e), replaced.objectOf(e), &erasedObject{packageID: e.PackageID}))
		})
	}

	next := v.branch(nil, added, func(obj any) any {
		if x, ok := obj.(*Exclusion); ok && isBroken(x) {
			dropped = append(dropped, x)
			return nil
		}
		return obj
	})
	return next, dropped
}

// breaks reports whether the erasure would change which events of its package or pixel an exclusion selects. Without the
// variable, "variable:env!=production" would match all events, and "variable:env=test" none.
func (e *Erasure) breaks(x *Exclusion, object *erasedObject) bool {
	isErased := func(stored string) bool { return items.Covers(e.Variable, stored) }
	readsErased := slices.ContainsFunc(x.variables(), func(name string) bool { return x.reads(name, isErased) })
	return e.breaksByName(x, object) || readsErased && e.sharesEvents(x, object)
}

// breaksByName is [Erasure.breaks] for catalogs of 0.9.0 and older, in which a list doesn't stand for its items.
func (e *Erasure) breaksByName(x *Exclusion, object *erasedObject) bool {
	readsVariable := x.hasFilter(variableFilter+e.Variable) || slices.ContainsFunc(filledFilters[e.Column()], x.hasFilter)
	return readsVariable && e.sharesEvents(x, object)
}

// sharesEvents reports whether an exclusion may apply to the events of the erasure's package or pixel.
func (e *Erasure) sharesEvents(x *Exclusion, object *erasedObject) bool {
	// An event keeps the package that its pixel belonged to at the time, so an exclusion for any of the owner's
	// packages may apply.
	coversOwner := (x.PackageID == "" || e.PixelID != "") && x.Owner == object.owner
	coversPackage := x.PackageID != "" && x.PackageID == object.packageID
	return coversOwner || coversPackage
}
