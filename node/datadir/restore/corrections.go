package restore

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/shell"
)

// An erasure can't be undone, not even by a backup from before it. The new catalog gets the directory's erasures, and the
// backup's rows lose the values before a node can show or archive them.

// findErasures reads the catalog of the directory. If the backup may have values that it has erased, it returns the
// catalog that the node will have, else nil.
func (r *run) findErasures(withCatalog bool) *catalog.View {
	var err error
	r.former, err = cluster.StoredCatalog(r.Dir)
	if err != nil && withCatalog {
		r.note("the catalog in the data directory is damaged (%s); if you erased variables after the backup, erase them again", err)
	}

	if err == nil && withCatalog && r.former.Version() == 0 {
		r.note("if you erased variables after the backup, erase them again")
	}

	restored := r.restoredCatalog()
	later := r.former.ErasuresMissingIn(restored)
	if len(later) == 0 {
		return nil
	}

	for _, e := range later {
		r.note("the variable %s stays erased from %s", e.Variable, nameOfErased(r.former, e))
	}
	if !withCatalog {
		return r.former
	}

	restored, dropped := restored.WithErasuresOf(r.former)
	for _, x := range dropped {
		r.note("exclusion %s of %s is not restored, because it filters by an erased variable; for other packages, add package=NAME to: %s", x.ID, x.Owner, commandFor(x))
	}
	return restored
}

// noteEndedExclusions names the directory's exclusions that the backup lacks. Their events stay, and count again.
func (r *run) noteEndedExclusions() {
	restored := r.restoredCatalog()
	for _, x := range r.former.ExclusionsInForce("") {
		if p := restored.Package(x.PackageID); p != nil { // it may have been transferred since
			x = new(*x)
			x.Owner = p.Owner
		}

		covers := func(other *catalog.Exclusion) bool {
			narrowed := other.CopyFor(x.Owner, x.PackageID)
			return x.SameEvents(other) || x.PackageID != "" && narrowed != nil && x.SameEvents(narrowed)
		}
		stays := restored.Exclusion(x.ID) != nil || slices.ContainsFunc(restored.ExclusionsInForce(x.Owner), covers)
		if !stays {
			r.note("an exclusion that the backup lacks has ended; to keep its events out: %s", commandFor(x))
		}
	}
}

// commandFor returns the command that creates an exclusion.
func commandFor(x *catalog.Exclusion) string {
	words := []string{"tallygate create exclusion", x.Owner}
	fields := [][2]string{{"query", x.Query}, {"import", x.Import}, {"cidr", x.CIDR}, {"package", x.PackageID}, {"from", x.From}, {"to", x.To}}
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
		return p.Owner + "/" + p.Name
	case px != nil:
		return "the pixel " + px.Owner + "/" + px.Name
	case e.PixelID != "":
		return "the deleted pixel " + e.PixelID
	}
	return "the deleted package " + e.PackageID
}
