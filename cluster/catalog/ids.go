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
	deleted map[string]deletion // the last one, by ID
	named   map[deletion]string // the ID of the last one
	taken   map[string]taking   // who got a name that other people had before, by name

	packages   map[string]string // deleted ones as JSON, by ID
	exclusions *exclusionHistory
	orphans    func() map[string][]Orphan // by kind, owner and name; may be nil
}

// taking is the creation of an owner, or its renaming.
type taking struct {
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
	ids := &IDs{view: v, deleted: map[string]deletion{}, named: map[deletion]string{}, taken: map[string]taking{}}
	ids.packages, ids.exclusions = map[string]string{}, newExclusionHistory()
	seen := map[string]bool{}
	holders := map[string]string{} // IDs of renamed or deleted owners, by name at the time of the entry
	heirs := map[string]string{}   // IDs of owners that have what another one had, by its ID
	people := newPeople(v)
	takers := map[string]taking{} // who took a name next after the entry
	var made struct {             // the last created organization
		version  uint64
		name, id string
	}
	holderOf := func(name string) string {
		if id, changed := holders[name]; changed {
			return id
		}
		return v.OwnerID(name)
	}

	for e := range v.AuditBefore(0) {
		var was, is struct {
			Name string
			Type PackageType
		}
		switch e.Kind {
		case KindMembership, KindLogin:
			people.read(e)
		case KindExclusion:
			ids.exclusions.read(e, holderOf(e.Owner))
		case KindOrganization, KindUser:
			// Empty and shortened values have no name, and neither have changes of other fields.
			_, _ = json.Unmarshal([]byte(e.After), &is), json.Unmarshal([]byte(e.Before), &was)
			if e.Kind == KindOrganization && e.Before == "" {
				made.version, made.name, made.id = e.Version, is.Name, e.ID
			}
			if was.Name != "" {
				next := takers[was.Name]
				if e.Kind == KindUser && made.version == e.Version && made.name == was.Name { // a [Conversion]
					heirs[e.ID] = made.id
				} else if e.After == "" && next.id != "" && people.same(e, next.kind, next.id) {
					heirs[e.ID] = cmp.Or(heirs[next.id], next.id)
				}
				holder := cmp.Or(heirs[e.ID], e.ID)
				if next.id != "" && cmp.Or(heirs[next.id], next.id) != holder && ids.taken[was.Name].version == 0 {
					ids.taken[was.Name] = next
				}
				holders[was.Name] = holder
				if e.After == "" {
					ids.exclusions.readDeletedOwner(e, holder)
				}
			}
			if is.Name != "" {
				takers[is.Name] = taking{e.ID, e.Kind, e.Version, e.Time}
				holders[is.Name] = ""
			}
		case KindPackage, KindPixel:
			if seen[e.ID] {
				continue
			}
			seen[e.ID] = true
			if e.After != "" || json.Unmarshal([]byte(e.Before), &was) != nil || was.Name == "" {
				continue
			}
			ownerID := holderOf(e.Owner)
			d := deletion{e.Kind, was.Type, ownerID, "", was.Name}
			if ids.named[d] == "" && ownerID != "" {
				ids.named[d] = e.ID
			}
			d.owner = e.Owner
			ids.deleted[e.ID] = d
			if e.Kind == KindPackage {
				ids.packages[e.ID] = e.Before
			}
		}
	}
	return ids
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
	if o := ids.view.OrganizationByID(ownerID); o != nil {
		return o.Name
	}
	if u := ids.view.User(ownerID); u != nil {
		return u.Name
	}
	if ids.view.HasOwner(was) {
		return was + DeletedSuffix
	}
	return was
}

// DeletedPackage returns a deleted package as the audit log has it, with the owner of [IDs.Deleted], or nil.
func (ids *IDs) DeletedPackage(id string) *Package {
	p := &Package{ID: id}
	if json.Unmarshal([]byte(ids.packages[id]), p) != nil {
		return nil
	}
	p.Owner, _ = ids.Deleted(id)
	return p
}

// DeletedPackages returns the deleted packages of an owner, or of all for "", ordered by name.
func (ids *IDs) DeletedPackages(owner string) (list []*Package) {
	for id := range ids.packages {
		if last, _ := ids.Deleted(id); owner != "" && last != owner {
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

// Package returns the id that a new package needs to continue existing counts: that of a
// deleted package or an orphan with its name, or the id that pulls of its image were recorded with. It
// returns "" if there are none.
func (ids *IDs) Package(p *Package) string {
	if ids.view.PackageByName(p.Owner, p.Type, p.Name) != nil {
		return "" // it will be rejected because of its name
	}
	if id := ids.former(p.Owner, KindPackage, p.Type, p.Name); id != "" {
		return id
	}
	if p.Type == Docker && p.Image != nil {
		for range ids.view.CollectionsOf(p.Owner) {
			return ids.unused(p.Owner, p.Image.PublicName())
		}
	}
	return ""
}

func (ids *IDs) former(owner string, kind Kind, t PackageType, name string) string {
	if id := ids.named[deletion{kind, t, ids.view.OwnerID(owner), "", name}]; id != "" {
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
	of := ids.view.OwnerID(owner)
	for n := 0; ; n++ {
		id := uuid.NewHash(sha256.New(), uuid.Nil, []byte(join(of, repository, strconv.Itoa(n))), 4).String()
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
	f := &FormerName{ID: name, OwnerID: ownerID, Meta: Meta{CreatedAt: tx.now, UpdatedAt: tx.now, Version: tx.next}}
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
	switch {
	case f == nil:
		if !c.trusted() && (c.tx.reservedNames(ownerID) >= MaxFormerNames || c.tx.reservedNames(c.tx.actorUser()) >= MaxFormerNames) {
			c.fail(field, CodeTooMany, "%d of your former names are still reserved for you; use one of them again, or ask an operator", MaxFormerNames)
		}
	case c.trusted(), f.OwnerID == ownerID, slices.Contains(f.Heirs, c.tx.actorUser()):
		c.tx.remove(f) // if the command has errors, this has no effect
	default:
		c.fail(field, CodeEntityAlreadyExists, "%s was the name of another owner, and URLs with it are still in use; choose another one, or ask an operator", quoted(name))
	}
}

// FormerName returns the record of a name that an owner has given up. It returns nil if the
// name was never used, or is in use now.
func (v *View) FormerName(name string) *FormerName { return get[FormerName](v, byID, name) }

// CurrentName returns the present name of the owner who gave up a name, or "" if there is none.
func (v *View) CurrentName(former string) string {
	f := v.FormerName(former)
	if f == nil {
		return ""
	}
	if o := v.OrganizationByID(f.OwnerID); o != nil {
		return o.Name
	}
	if u := v.User(f.OwnerID); u != nil {
		return u.Name
	}
	return ""
}

// NamesOf returns the names under which an owner's events may be recorded: its own, and its
// earlier ones that no other owner has taken since.
func (v *View) NamesOf(owner string) []string {
	names := []string{owner}
	id := ""
	if o := v.Organization(owner); o != nil {
		id = o.ID
	} else if u := v.UserByName(owner); u != nil {
		id = u.ID
	}
	for f := range v.formerNamesOf(id) {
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
