package restore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/shell"
)

// An erasure can't be undone, not even by restoring an older backup. The data directory's erasures are added to the restored
// catalog, and the erased values are removed from the backup's rows before a node can show or archive them.

// readFormerCatalog reads as much as it can of the data directory's catalog into r.former.
func (r *run) readFormerCatalog() {
	var err error
	r.former, err = cluster.StoredCatalog(r.Dir)
	r.formerIsDamaged = err != nil

	switch {
	case !r.replacesCatalog():
	case err != nil:
		r.note("the catalog in the data directory is damaged (%s); if you erased variables after the backup, erase them again", err)
	case r.former.Version() == 0:
		r.note("if you erased variables after the backup, erase them again")
	}
}

// findErasures returns the catalog whose erasures must be applied to the restored rows, which is the catalog that the node will
// use. It returns nil if no rows need erasing.
func (r *run) findErasures() (erasing *catalog.View, err error) {
	restored := r.restoredCatalog()
	for _, e := range r.former.ErasuresMissingIn(restored) {
		r.note("the variable %s stays erased from %s", e.Variable, nameOfErased(r.former, e))
		erasing = r.former
	}

	// If packages are joined, the data directory's rows may also contain values that only the backup's catalog erases.
	if !r.replacesCatalog() || (erasing == nil && len(r.pairs) == 0) {
		return erasing, nil
	}
	if err := r.copyErasures(); err != nil {
		return nil, err
	}

	restored, dropped := restored.WithErasuresOf(r.former)
	for _, x := range dropped {
		r.note("exclusion %s of %s is not restored, because it filters by an erased variable; for other packages, add package=NAME to: %s", x.ID, x.Owner, commandFor(x))
	}
	return restored, nil
}

// copyErasures duplicates the erasures of each joined package in r.former, under the package's ID in the backup. The original
// erasures stay, because events with the former IDs may return from another backup.
func (r *run) copyErasures() error {
	copies := catalog.NewStore()
	countedAs := map[string]string{} // by the ID of the copy
	for _, p := range r.pairs {
		for e := range r.former.ErasuresOf(p.present.ID) {
			c := r.former.NewErasure(catalog.NewID(), p.restored, e.Variable)
			c.Paths = slices.Compact(slices.Sorted(slices.Values(append(c.Paths, e.Paths...))))
			countedAs[c.ID] = e.CountedAs

			result, _ := copies.Apply(catalog.NewCommand(e.CreatedAt, catalog.Actor{Kind: "local"}, catalog.Op{Erasure: c}))
			if len(result.Errors) > 0 {
				return fmt.Errorf("keep %s erased from %s: %w", e.Variable, nameOf(p.present), result.Errors[0])
			}
		}
	}

	// Apply takes CountedAs from the owner's settings, which the temporary catalog lacks. So copy the value from the original erasure.
	withOverrides := copies.View().Branch(nil, func(object any) any {
		e, ok := object.(*catalog.Erasure)
		if !ok {
			return object
		}

		e = new(*e)
		e.CountedAs, e.LastOwner = countedAs[e.ID], ""
		return e
	})
	r.former, _ = r.former.WithErasuresOf(withOverrides)
	return nil
}

// noteEndedExclusions tells the operator about the data directory's exclusions that the backup lacks. The events that they
// excluded stay in the store, and count again.
func (r *run) noteEndedExclusions() {
	restored := r.restoredCatalog()
	newIDs := r.newIDs()
	for _, x := range r.former.ExclusionsInForce("") {
		p := restored.Package(cmp.Or(newIDs[x.PackageID], x.PackageID))
		if p == nil && newIDs[x.PackageID] != "" {
			p = restored.IDs().DeletedPackage(newIDs[x.PackageID])
		}
		if p != nil { // the package may have been transferred since the backup
			x = new(*x)
			x.Owner, x.PackageID = p.Owner, p.ID
		}

		covers := func(other *catalog.Exclusion) bool {
			narrowed := other.CopyFor(x.Owner, x.PackageID)
			return x.SameEvents(other) || x.PackageID != "" && narrowed != nil && x.SameEvents(narrowed)
		}
		same := restored.Exclusion(x.ID)
		hasAllNames := same != nil && strings.HasPrefix(same.Followed, x.Followed)
		stays := hasAllNames || same == nil && slices.ContainsFunc(restored.ExclusionsInForce(x.Owner), covers)
		if !stays {
			r.note("an exclusion that the backup lacks has ended; to keep its events out: %s", commandFor(x))
		}
	}
}

// commandFor returns the command that creates an exclusion.
func commandFor(x *catalog.Exclusion) string {
	words := []string{"tallygate create exclusion", x.Owner}
	fields := [][2]string{{"query", x.CurrentQuery()}, {"import", x.Import}, {"cidr", x.CIDR}, {"package", x.PackageID}, {"from", x.From}, {"to", x.To}}
	for _, f := range fields {
		if key, value := f[0], f[1]; value != "" {
			words = append(words, key+"="+shell.Quote(value))
		}
	}
	return strings.Join(words, " ")
}

// restoredCatalog returns the backup's catalog, or an empty one.
func (r *run) restoredCatalog() *catalog.View {
	if r.backup.Catalog == nil {
		return catalog.NewStore().View()
	}
	return r.backup.Catalog.View()
}

func (r *run) note(format string, args ...any) {
	r.result.Corrections = append(r.result.Corrections, fmt.Sprintf(format, args...))
}

// nameOfErased names the package or pixel of an erasure.
func nameOfErased(view *catalog.View, e *catalog.Erasure) string {
	p, px := view.Package(e.PackageID), view.Pixel(e.PixelID)
	switch {
	case p != nil:
		return nameOf(p)
	case px != nil:
		return "the pixel " + px.Owner + "/" + px.Name
	case e.PixelID != "":
		return "the deleted pixel " + e.PixelID
	}
	return "the deleted package " + e.PackageID
}
