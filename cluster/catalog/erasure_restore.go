package catalog

import (
	"cmp"
	"slices"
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

// WithErasuresOf returns a [View.Branch] that also has the erasures of a catalog which it replaces. Their packages
// needn't exist. It leaves out the exclusions that had to be deleted before these erasures, and returns them.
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

// breaks reports whether an exclusion would select other events of the erasure's package or pixel. Without the
// variable, "variable:env!=production" would match all events, and "variable:env=test" none.
func (e *Erasure) breaks(x *Exclusion, object *erasedObject) bool {
	// The events of a pixel keep the package that it had at their time, which may be any.
	coversOwner := (x.PackageID == "" || e.PixelID != "") && x.Owner == object.owner
	coversPackage := x.PackageID != "" && x.PackageID == object.packageID
	if !coversOwner && !coversPackage {
		return false
	}
	return x.hasFilter(variableFilter+e.Variable) || slices.ContainsFunc(filledFilters[e.Column()], x.hasFilter)
}
