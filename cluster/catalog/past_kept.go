package catalog

import "slices"

// Suppose that somebody deletes the wrong package, and applies the catalog file again. The file doesn't know that a version was
// withdrawn on a page. So the package's [Deletion] keeps such decisions, and Apply puts them back.

// Kept holds the data that a deleted package regains when its owner creates it again. Its lists have the same length limits as in
// a [Package].
type Kept struct {
	Withdrawn []Withdrawal    `json:"withdrawn,omitempty"` // includes undone withdrawals, so that an older file can't reinstate them
	Confirmed []ConfirmedFile `json:"confirmed,omitempty"`
	Notes     []Note          `json:"notes,omitempty"`
}

// keptOf returns what a deletion keeps of a package, or nil if there is nothing to keep. p may be nil.
func keptOf(p *Package) *Kept {
	if p == nil || len(p.Withdrawn)+len(p.Confirmed)+len(p.Notes) == 0 {
		return nil
	}
	return &Kept{Withdrawn: p.Withdrawn, Confirmed: p.Confirmed, Notes: p.Notes}
}

// keptKey is the key of the index [byName], which has only the deletions that keep something.
func (d *Deletion) keptKey() string {
	if d.Kept == nil {
		return ""
	}
	return join(string(d.Type), d.Name, d.ID)
}

// recordsKept reports whether deleting a package saves its [Kept] data. This depends only on [Cluster.Format], so that a
// replay of a log of 0.9.0 or older reaches the same state.
func (v *View) recordsKept() bool {
	cl := v.Cluster()
	return cl != nil && cl.Format >= KeptFormat
}

// KeptFor returns the deletion whose [Kept] a new package gets, or nil. It prefers the deletion with the package's ID. Files and
// manifests may choose another ID, so it falls back to the last deletion with the package's type and name. Like the counts, the
// kept data only goes to the same owner or its heir.
func (v *View) KeptFor(p *Package) *Deletion {
	sameID := get[Deletion](v, byID, p.ID)
	if sameID != nil && sameID.Kept != nil && v.inherits(p.Owner, sameID) {
		return sameID
	}

	var last *Deletion
	for d := range list[Deletion](v, byName, join(string(p.Type), p.Name, "")) {
		isLater := last == nil || d.Version > last.Version
		isBackUnderOtherName := v.Package(d.ID) != nil
		if isLater && !isBackUnderOtherName && v.inherits(p.Owner, d) {
			last = d
		}
	}
	return last
}

// inherits reports whether a deleted package belongs to the current owner with the given name.
func (v *View) inherits(owner string, d *Deletion) bool {
	if org := v.OrganizationByID(d.OwnerID); org != nil {
		return org.Name == owner
	}

	former := slices.SortedFunc(list[FormerOwner](v, byID, ""), oldestFirst)
	heir := newHeirs(v, former).before(d.OwnerID, d.Meta)
	return heir != "" && heir == v.OwnerID(owner)
}

// returnKept adds the [Kept] data to each package that the operations have created again. It runs after all operations, because
// they may also create the package's owner again.
func (tx *transaction) returnKept(ops []Op) {
	for i := range ops {
		op := &ops[i]
		if op.Package == nil || tx.before.Package(op.Package.ID) != nil {
			continue
		}
		created := tx.Package(op.Package.ID)
		if created == nil {
			continue // a later operation has deleted it
		}
		d := tx.KeptFor(created)
		if d == nil {
			continue
		}

		c := &checker{tx: tx, op: i}
		c.about(KindPackage, created.label())
		tx.set(d.Kept.addedTo(c, created, op.DiscardNotes))

		d = clone(d)
		d.Kept = nil
		tx.set(d)
	}
}

// addedTo returns a copy of a recreated package with the kept data added. As in any update of a package, the new withdrawals are
// added to the kept withdrawals, while any new notes replace the kept notes.
func (k *Kept) addedTo(c *checker, created *Package, discardNotes bool) *Package {
	p := clone(created)
	if len(p.Notes) == 0 && !discardNotes {
		p.Notes = k.Notes
	}

	confirmed := slices.Concat(k.Confirmed, created.Confirmed)
	p.Confirmed = confirmed[max(0, len(confirmed)-MaxConfirmedFiles):]
	p.Withdrawn = c.withdrawals(created.Withdrawn, &Package{Withdrawn: k.Withdrawn})
	return p
}
