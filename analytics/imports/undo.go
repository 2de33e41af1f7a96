package imports

import (
	"slices"

	"github.com/google/uuid"
)

// An exclusion undoes an import by the ID that its events have, [Import.RecordedAs]. The next import of its lines
// is a new one, which takes them over (stored.go).

// undoes reports whether an import is among [Request.Undone].
func (r *Request) undoes(i *Import) bool { return slices.Contains(r.Undone, i.RecordedAs) }

// dropUndone moves the imports that an exclusion has undone to r.undone. It also removes older states of them, which
// a node has if an import was repeated on another one.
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

// unusedID returns an ID, or one that follows from it if an import has it. So each attempt gets the same one.
func (r *run) unusedID(id string, all knownImports) string {
	for all[id] != nil || r.undone[id] != nil || slices.Contains(r.q.Undone, id) {
		id = uuid.NewSHA1(uuid.Nil, []byte(id)).String()
	}
	return id
}
