package catalog

import (
	"slices"
	"sync"
)

// Orphan is a package or a pixel that has statistics, but is neither in the catalog nor recorded as deleted. Usually, the
// catalog was restored from a backup that is older than the events.
type Orphan struct {
	Kind        Kind
	ID          string
	Owner, Name string      // as reports show them
	Type        PackageType // empty for a pixel, and for a package whose events have all expired
}

// WithOrphans returns IDs that also continue the counts of orphans. find is called at most once, when they are first
// needed. It may be nil.
func (ids *IDs) WithOrphans(find func() []Orphan) *IDs {
	if find == nil {
		return ids
	}

	with := *ids
	with.orphans = sync.OnceValue(func() map[string][]Orphan {
		byName := map[string][]Orphan{}
		for _, o := range find() {
			// Check the orphan again, because the node that found it may have an older catalog.
			changedHands := ids.taken[o.Owner].By.Version > 0
			if !changedHands && !ids.Knows(o.Kind, o.ID) {
				key := join(string(o.Kind), o.Owner, o.Name)
				byName[key] = append(byName[key], o)
			}
		}
		return byName
	})
	return &with
}

// Knows reports whether a package or a pixel is in the catalog, or recorded as deleted.
func (ids *IDs) Knows(kind Kind, id string) bool {
	return ids.view.find(kind, id) != nil || ids.deleted[id].Kind == kind
}

// Orphans returns the orphans whose counts a new package or pixel may continue. It returns nil if other people had the
// owner's name before.
func (ids *IDs) Orphans(owner string, kind Kind, t PackageType, name string) []Orphan {
	if ids.orphans == nil {
		return nil
	}

	named := slices.Clone(ids.orphans()[join(string(kind), owner, name)])
	return slices.DeleteFunc(named, func(o Orphan) bool { return o.Type != t && o.Type != "" })
}

// orphan returns the ID of the only orphan with these names and this type, or "".
func (ids *IDs) orphan(owner string, kind Kind, t PackageType, name string) string {
	found := ids.Orphans(owner, kind, t, name)
	if len(found) == 1 && found[0].Type == t {
		return found[0].ID
	}
	return ""
}
