package catalog

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"iter"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"
)

// IDs chooses ids for new packages and pixels. Counts belong to an id. So a deleted package
// that is created again gets its old id, and continues its counts.
type IDs struct {
	view    *View
	deleted map[string]deletion  // the last one, by ID
	named   map[deletion]string  // the ID of the last one
	taken   map[string]nameClaim // who got a name that other people had before, by name

	packages   map[string]string // deleted ones as JSON, by ID
	exclusions *exclusionHistory
	orphans    func() map[string][]Orphan // by kind, owner and name; may be nil
}

// nameClaim is the creation of an owner, or its renaming.
type nameClaim struct {
	id      string // of the owner
	kind    Kind
	version uint64
	time    time.Time
}

// deletion describes a deleted package or pixel.
type deletion struct {
	kind        Kind
	packageType PackageType
	ownerID     string // of the organization or user
	owner, name string // owner is the name at that time, and empty in keys
}

// IDs reads the audit log once. Deleted objects are only known while it contains them.
func (v *View) IDs() *IDs {
	ids := &IDs{
		view:       v,
		deleted:    map[string]deletion{},
		named:      map[deletion]string{},
		taken:      map[string]nameClaim{},
		packages:   map[string]string{},
		exclusions: newExclusionHistory(),
	}
	h := &ownerHistory{
		ids:     ids,
		people:  newPeople(v),
		seen:    map[string]bool{},
		holders: map[string]string{},
		heirs:   map[string]string{},
		claims:  map[string]nameClaim{},
	}

	for e := range v.AuditBefore(0) {
		switch e.Kind {
		case KindMembership:
			h.people.readMembership(e)
		case KindLogin:
			h.people.readLogin(e)
		case KindExclusion:
			ids.exclusions.read(e, h.holderOf(e.Owner))
		case KindOrganization, KindUser:
			h.readOwner(e)
		case KindPackage, KindPixel:
			h.readPackageOrPixel(e)
		}
	}
	return ids
}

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

// OwnerID returns the ID of the organization or user with the name, or "".
func (v *View) OwnerID(name string) string {
	if o := v.Organization(name); o != nil {
		return o.ID
	}
	if u := v.UserByName(name); u != nil {
		return u.ID
	}
	return ""
}

// ownerNameByID returns the name of the organization or user with the ID.
func (v *View) ownerNameByID(id string) (name string, ok bool) {
	if o := v.OrganizationByID(id); o != nil {
		return o.Name, true
	}
	if u := v.User(id); u != nil {
		return u.Name, true
	}
	return "", false
}

// View returns the state for which the IDs are chosen.
func (ids *IDs) View() *View { return ids.view }

// Deleted returns the current name of the last owner and the last name of a deleted package or
// pixel, or "" if they are unknown.
func (ids *IDs) Deleted(id string) (owner, name string) {
	d := ids.deleted[id]
	return ids.nameToday(d.ownerID, d.owner), d.name
}

// nameToday returns the name under which reports show an owner, which may be deleted. was is an earlier name of it.
func (ids *IDs) nameToday(ownerID, was string) string {
	if name, ok := ids.view.ownerNameByID(ownerID); ok {
		return name
	}
	if ids.view.HasOwner(was) {
		return was + DeletedSuffix
	}
	return was
}

// DeletedPackage returns a deleted package as the audit log has it, with the owner of [IDs.Deleted], or nil.
func (ids *IDs) DeletedPackage(id string) *Package {
	p := &Package{ID: id}
	if err := json.Unmarshal([]byte(ids.packages[id]), p); err != nil {
		return nil
	}

	p.Owner, _ = ids.Deleted(id)
	return p
}

// DeletedPackages returns the deleted packages of an owner, or of all for "", ordered by name.
func (ids *IDs) DeletedPackages(owner string) (list []*Package) {
	for id := range ids.packages {
		lastOwner, _ := ids.Deleted(id)
		if owner != "" && lastOwner != owner {
			continue
		}
		if p := ids.DeletedPackage(id); p != nil {
			list = append(list, p)
		}
	}

	slices.SortFunc(list, func(a, b *Package) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return list
}

// DeletedSuffix is added to the name of a deleted owner if other people have the name now. No owner's name
// contains these characters.
const DeletedSuffix = " (deleted)"

// Unknown returns the owner of a package or pixel that is neither in the catalog nor in the audit log, by
// the last known name of its owner. If other people got the name later, it isn't theirs.
func (ids *IDs) Unknown(owner string) string {
	if ids.taken[owner].version > 0 && ids.view.HasOwner(owner) {
		return owner + DeletedSuffix
	}
	return owner
}

// Since returns when the people of an owner got its name, if other people had it before. What happened
// earlier is not theirs.
func (ids *IDs) Since(owner string) time.Time { return ids.taken[owner].time }

// Pixel returns the ID of a deleted pixel or an orphan with this name, or "".
func (ids *IDs) Pixel(owner, name string) string { return ids.former(owner, KindPixel, "", name) }

// Package returns the ID that a new package needs to continue existing counts: that of a
// deleted package or an orphan with its name, or the ID that pulls of its image were recorded with. It
// returns "" if the package has no earlier counts.
func (ids *IDs) Package(p *Package) string {
	if ids.view.PackageByName(p.Owner, p.Type, p.Name) != nil {
		return "" // it will be rejected because of its name
	}

	if id := ids.former(p.Owner, KindPackage, p.Type, p.Name); id != "" {
		return id
	}

	if p.Type == Docker && p.Image != nil && hasAny(ids.view.CollectionsOf(p.Owner)) {
		return ids.unused(p.Owner, p.Image.PublicName())
	}
	return ""
}

// former returns the ID of a deleted package or pixel with these names, or of an orphan, or "".
func (ids *IDs) former(owner string, kind Kind, t PackageType, name string) string {
	key := deletion{kind: kind, packageType: t, ownerID: ids.view.OwnerID(owner), name: name}
	if id := ids.named[key]; id != "" {
		return id
	}
	return ids.orphan(owner, kind, t, name)
}

// Image returns the id for the package of a collection's image. Every node derives the same
// one, so pulls can be recorded with it before the package exists.
func (ids *IDs) Image(owner, repository string) string {
	if p := ids.view.PackageByName(owner, Docker, repository); p != nil {
		return p.ID
	}
	if id := ids.former(owner, KindPackage, Docker, repository); id != "" {
		return id
	}
	return ids.unused(owner, repository)
}

// unused returns an ID that is derived from an owner and a repository.
func (ids *IDs) unused(owner, repository string) string {
	ownerID := ids.view.OwnerID(owner)
	for n := 0; ; n++ {
		id := uuid.NewHash(sha256.New(), uuid.Nil, []byte(join(ownerID, repository, strconv.Itoa(n))), 4).String()
		if ids.view.Package(id) == nil && ids.deleted[id].kind == "" {
			return id // otherwise, it was renamed or transferred with its counts
		}
	}
}

// FormerName reserves the previous name of a renamed or deleted owner, because scripts still
// contain addresses with it, and reports contain its events. Only Apply creates these objects. They
// are deleted when an owner takes the name. The ID is the name.
type FormerName struct {
	ID      string   `json:"id"`
	OwnerID string   `json:"owner_id"`        // of the organization or user that had the name
	Heirs   []string `json:"heirs,omitempty"` // IDs of the users who owned the organization; they may use the name again

	Meta
}

func (f *FormerName) kind() Kind             { return KindFormerName }
func (f *FormerName) id() string             { return f.ID }
func (f *FormerName) label() string          { return f.ID }
func (f *FormerName) check(*checker, object) {}
func (f *FormerName) checkDelete(c *checker) { c.operatorOnly("", true) }

// reserveName reserves the name that an owner gives up.
func (tx *transaction) reserveName(name, ownerID string) {
	f := &FormerName{ID: name, OwnerID: ownerID, Meta: tx.newMeta()}
	for m := range tx.MembershipsOf(ownerID) {
		if m.Role == RoleOwner {
			f.Heirs = append(f.Heirs, m.UserID)
		}
	}
	tx.set(f)
}

// checkReservedName checks that an owner may take a reserved name, and that the number of names
// reserved for the owner stays below the limit. Otherwise, a user could block any number of names.
// Operators may assign any name.
func (c *checker) checkReservedName(field, name, ownerID string) {
	f := c.tx.FormerName(name)
	if f == nil {
		if !c.trusted() && c.tx.hasTooManyFormerNames(ownerID) {
			c.fail(field, CodeTooMany, "%d of your former names are still reserved for you; use one of them again, or ask an operator", MaxFormerNames)
		}
		return
	}

	mayTake := c.trusted() || f.OwnerID == ownerID || slices.Contains(f.Heirs, c.tx.actorUser())
	if !mayTake {
		c.fail(field, CodeEntityAlreadyExists, "%s was the name of another owner, and URLs with it are still in use; choose another one, or ask an operator", quoted(name))
		return
	}

	c.tx.remove(f) // if the command has errors, this has no effect
}

// hasTooManyFormerNames reports whether an owner or the actor has reached [MaxFormerNames].
func (tx *transaction) hasTooManyFormerNames(ownerID string) bool {
	return tx.reservedNames(ownerID) >= MaxFormerNames || tx.reservedNames(tx.actorUser()) >= MaxFormerNames
}

// FormerName returns the record of a name that an owner has given up. It returns nil if the
// name was never used, or is in use now.
func (v *View) FormerName(name string) *FormerName { return get[FormerName](v, byID, name) }

// CurrentName returns the current name of the owner who gave up a name, or "" if that owner was deleted or is unknown.
func (v *View) CurrentName(former string) string {
	f := v.FormerName(former)
	if f == nil {
		return ""
	}

	name, _ := v.ownerNameByID(f.OwnerID)
	return name
}

// NamesOf returns the names under which an owner's events may be recorded: its own, and its
// earlier ones that no other owner has taken since.
func (v *View) NamesOf(owner string) []string {
	names := []string{owner}
	for f := range v.formerNamesOf(v.OwnerID(owner)) {
		names = append(names, f.ID)
	}
	return names
}

// reservedFor returns the keys of those for whom a name is reserved: an organization and its former
// owners, or a user.
func (f *FormerName) reservedFor() []string {
	keys := []string{join(f.OwnerID, f.ID)}
	for _, userID := range f.Heirs {
		keys = append(keys, join(userID, f.ID))
	}
	return keys
}

// reservedNames returns the number of names that are reserved for a user or an organization.
func (v *View) reservedNames(id string) (n int) {
	for range list[FormerName](v, byUser, join(id, "")) {
		n++
	}
	return n
}

func (v *View) formerNamesOf(ownerID string) iter.Seq[*FormerName] {
	return list[FormerName](v, byOwner, join(ownerID, ""))
}
