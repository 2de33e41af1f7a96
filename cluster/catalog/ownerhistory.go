package catalog

import (
	"cmp"
	"encoding/json"
)

// ownerHistory fills [IDs]. It reads the audit log from the newest to the oldest entry, and follows who had which name
// at the time of the entry.
type ownerHistory struct {
	ids    *IDs
	people *people

	seen    map[string]bool      // IDs of packages and pixels with a later entry
	holders map[string]string    // IDs of renamed or deleted owners, by name at the time of the entry
	heirs   map[string]string    // IDs of owners that have what another one had, by its ID
	claims  map[string]nameClaim // who took a name next after the entry

	// The first organization that was created after the entry.
	created struct {
		version  uint64
		name, id string
	}
}

// auditedName has the fields of a value in the audit log that identify an owner, a package or a pixel.
type auditedName struct {
	Name string
	Type PackageType
}

// holderOf returns the ID of the owner that had a name at the time of the entry, or of its heir.
func (h *ownerHistory) holderOf(name string) string {
	if id, ok := h.holders[name]; ok {
		return id
	}
	return h.ids.view.OwnerID(name)
}

// heirOf returns the ID of the owner that has the objects of another one today. That may be the same one.
func (h *ownerHistory) heirOf(id string) string { return cmp.Or(h.heirs[id], id) }

// readOwner reads an entry about an organization or a user.
func (h *ownerHistory) readOwner(e *AuditEntry) {
	// Empty and shortened values have no name, and neither have changes of other fields.
	var was, is auditedName
	_ = json.Unmarshal([]byte(e.Before), &was)
	_ = json.Unmarshal([]byte(e.After), &is)

	if e.Kind == KindOrganization && e.Before == "" {
		h.created.version = e.Version
		h.created.name = is.Name
		h.created.id = e.ID
	}

	if was.Name != "" {
		h.readReleasedName(e, was.Name)
	}
	if is.Name != "" {
		h.claims[is.Name] = nameClaim{id: e.ID, kind: e.Kind, version: e.Version, time: e.Time}
		h.holders[is.Name] = ""
	}
}

// readReleasedName reads an entry in which an owner gives up a name, because it is renamed, converted or deleted.
func (h *ownerHistory) readReleasedName(e *AuditEntry, name string) {
	next := h.claims[name]
	claimedAgain := next.id != ""
	deleted := e.After == ""
	converted := e.Kind == KindUser && h.created.version == e.Version && h.created.name == name // see [Conversion]

	switch {
	case converted:
		h.heirs[e.ID] = h.created.id
	case deleted && claimedAgain && h.people.same(e, next.kind, next.id):
		h.heirs[e.ID] = h.heirOf(next.id)
	}

	holder := h.heirOf(e.ID)
	h.holders[name] = holder

	claimedByOthers := claimedAgain && h.heirOf(next.id) != holder
	if claimedByOthers && h.ids.taken[name].version == 0 { // the latest time counts
		h.ids.taken[name] = next
	}

	if deleted {
		h.ids.exclusions.readDeletedOwner(e, holder)
	}
}

// readPackageOrPixel records the deletion of a package or a pixel, if that is its last entry.
func (h *ownerHistory) readPackageOrPixel(e *AuditEntry) {
	if h.seen[e.ID] {
		return
	}
	h.seen[e.ID] = true
	if e.After != "" {
		return
	}

	var was auditedName
	if err := json.Unmarshal([]byte(e.Before), &was); err != nil || was.Name == "" {
		return
	}

	d := deletion{kind: e.Kind, packageType: was.Type, ownerID: h.holderOf(e.Owner), name: was.Name}
	if h.ids.named[d] == "" && d.ownerID != "" {
		h.ids.named[d] = e.ID
	}

	d.owner = e.Owner
	h.ids.deleted[e.ID] = d
	if e.Kind == KindPackage {
		h.ids.packages[e.ID] = e.Before
	}
}
