package imports

import (
	"slices"

	"github.com/google/uuid"
)

// An import is undone by an exclusion that names the import ID on its events, [Import.RecordedAs]. Sending the lines again
// begins a new import, which takes over their rows (stored.go).

// undoes reports whether an import is among [Request.Undone].
func (r *Request) undoes(i *Import) bool { return slices.Contains(r.Undone, i.RecordedAs) }

// dropUndone moves undone imports from the given map to r.undone. It also removes older states of these imports, which a node
// still holds if the import was repeated on another node.
func (r *run) dropUndone(all knownImports) {
	for id, i := range all {
		if i.Status != Importing && r.q.undoes(&i.Import) {
			r.undone.add([]Match{*i})
		}
		if undone := r.undone[id]; undone != nil && !i.UpdatedAt.After(undone.UpdatedAt) {
			delete(all, id)
		}
	}
}

// unusedID returns id if no import uses it. Otherwise, it hashes the ID until the result is unused. The result is
// deterministic, so every attempt at the same import gets the same ID.
func (r *run) unusedID(id string, all knownImports) string {
	for all[id] != nil || r.undone[id] != nil || slices.Contains(r.q.Undone, id) {
		id = uuid.NewSHA1(uuid.Nil, []byte(id)).String()
	}
	return id
}
