package restore

import (
	"fmt"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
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

	restored := catalog.NewStore().View()
	if r.backup.Catalog != nil {
		restored = r.backup.Catalog.View()
	}
	later := r.former.ErasuresMissingIn(restored)
	if len(later) == 0 {
		return nil
	}

	for _, e := range later {
		name := "the deleted package " + e.PackageID
		if p := r.former.Package(e.PackageID); p != nil {
			name = p.Owner + "/" + p.Name
		}
		r.note("the variable %s stays erased from %s", e.Variable, name)
	}
	if !withCatalog {
		return r.former
	}

	restored, dropped := restored.WithErasuresOf(r.former)
	for _, x := range dropped {
		r.note("exclusion %s of %s is not restored, because it filters by an erased variable", x.ID, x.Owner)
	}
	return restored
}

func (r *run) note(format string, args ...any) {
	r.result.Erasures = append(r.result.Erasures, fmt.Sprintf(format, args...))
}
