package catalog

import (
	"maps"
	"slices"
)

// DescendsFrom reports whether the catalog is a later state of another one, also across restores. Its audit log then continues
// the other's.
func (v *View) DescendsFrom(earlier *View) bool {
	for last := range earlier.AuditBefore(0) {
		for e := range v.AuditBefore(last.Number + 1) {
			return e.Number == last.Number && e.Version == last.Version && e.Time.Equal(last.Time) && e.ID == last.ID
		}
		break
	}

	// The entry has left the log.
	own, other := v.Cluster(), earlier.Cluster()
	return own != nil && other != nil && own.ClusterID == other.ClusterID && v.version >= earlier.version
}

// KeptWithdrawal is a withdrawal that [View.WithWithdrawalsOf] has added.
type KeptWithdrawal struct {
	Owner, Package string
	Withdrawal
}

// WithWithdrawalsOf returns a restored catalog with the withdrawals that are in force in a later one, also for its deleted packages.
// A package that only the later catalog has gets a [Deletion], so its withdrawals return when a file or a collection creates it again.
func (v *View) WithWithdrawalsOf(later *View) (_ *View, kept []KeptWithdrawal) {
	records := later.withdrawalRecords()
	v.addToNamesakes(records)
	merge := func(id string, stored []Withdrawal) []Withdrawal {
		record := records[id]
		if record == nil {
			return stored
		}

		merged, added := mergeWithdrawals(stored, record.Kept.Withdrawn)
		for _, w := range added {
			kept = append(kept, KeptWithdrawal{record.Owner, record.Name, w})
		}
		return merged
	}

	var added []object
	for _, id := range slices.Sorted(maps.Keys(records)) {
		if v.Package(id) == nil && get[Deletion](v, byID, id) == nil {
			record := *records[id]
			record.Kept, record.Version = nil, v.version
			added = append(added, &record)
		}
	}

	next := v.branch(nil, added, func(obj any) any {
		switch o := obj.(type) {
		case *Package:
			if records[o.ID] != nil {
				o = new(*o)
				o.Withdrawn = merge(o.ID, o.Withdrawn)
			}
			return o
		case *Deletion:
			if records[o.ID] != nil && v.Package(o.ID) == nil {
				data := Kept{}
				if o.Kept != nil {
					data = *o.Kept
				}
				data.Withdrawn = merge(o.ID, data.Withdrawn)
				o = new(*o)
				o.Kept = &data
			}
			return o
		}
		return obj
	})
	return next, kept
}

// addToNamesakes moves the records of packages that v has never had to its packages of the same name, which serve their URLs.
func (v *View) addToNamesakes(records map[string]*Deletion) {
	for _, id := range slices.Sorted(maps.Keys(records)) {
		record := *records[id]
		namesake := v.PackageByName(record.Owner, record.Type, record.Name)
		if namesake == nil || v.Package(id) != nil || get[Deletion](v, byID, id) != nil {
			continue
		}

		if own := records[namesake.ID]; own != nil {
			merged, _ := mergeWithdrawals(own.Kept.Withdrawn, record.Kept.Withdrawn)
			record.Kept = &Kept{Withdrawn: merged}
		}
		records[namesake.ID] = &record
		delete(records, id)
	}
}

// withdrawalRecords returns the packages with withdrawals in force by ID, each as if it were deleted.
func (v *View) withdrawalRecords() map[string]*Deletion {
	records := map[string]*Deletion{}
	for d := range list[Deletion](v, byID, "") {
		if d.Kept != nil && v.Package(d.ID) == nil && (&Package{Withdrawn: d.Kept.Withdrawn}).HasWithdrawals() {
			records[d.ID] = d
		}
	}

	for p := range v.Packages() {
		if p.HasWithdrawals() {
			records[p.ID] = &Deletion{
				ID: p.ID, Kind: KindPackage, Type: p.Type, Name: p.Name, Owner: p.Owner, OwnerID: v.OwnerID(p.Owner),
				Kept: &Kept{Withdrawn: p.Withdrawn}, Meta: p.Meta,
			}
		}
	}
	return records
}

// mergeWithdrawals adds the withdrawals that are in force in a later list to the stored ones. It also returns those that are new.
func mergeWithdrawals(stored, later []Withdrawal) (merged, added []Withdrawal) {
	merged = slices.Clone(stored)
	for _, w := range later {
		if !w.UndoneAt.IsZero() {
			continue
		}
		if (&Package{Withdrawn: stored}).Withdrawal(w.Version) == nil {
			added = append(added, w)
		}
		merged = append(slices.DeleteFunc(merged, func(o Withdrawal) bool { return SameVersion(o.Version, w.Version) }), w)
	}
	return merged, added
}
