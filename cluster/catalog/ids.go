package catalog

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strconv"
	"time"

	"github.com/google/uuid"
)

// IDs chooses ids for new packages and pixels. Counts belong to an id. So a deleted package
// that is created again gets its old id, and continues its counts.
type IDs struct {
	view    *View
	deleted map[string]Deletion    // by ID; OwnerID is the owner to whom the counts belong today
	named   map[deletedName]string // the ID of the object that was last deleted under each name
	taken   map[string]nameClaim   // who got a name that other people had before, by name

	orphans func() map[string][]Orphan // by kind, owner and name; may be nil
}

type deletedName struct {
	kind          Kind
	packageType   PackageType
	ownerID, name string
}

// IDs builds an [IDs] from the records of deleted packages, deleted pixels and former owners.
func (v *View) IDs() *IDs {
	ids := &IDs{view: v, deleted: map[string]Deletion{}, named: map[deletedName]string{}, taken: map[string]nameClaim{}}
	deletions, owners := v.past()
	heirs := newHeirs(v, owners)

	for _, stored := range deletions {
		d := *stored
		d.OwnerID = heirs.before(d.OwnerID, d.Meta)
		ids.deleted[d.ID] = d
		if d.OwnerID != "" {
			ids.named[deletedName{d.Kind, d.Type, d.OwnerID, d.Name}] = d.ID
		}
	}

	for _, f := range owners {
		isTakenByOthers := f.Next.By.ID != "" && heirs.of(f.Next.By) != heirs.before(f.OwnerID, f.Meta)
		if isTakenByOthers {
			ids.taken[f.Name] = f.Next
		}
	}
	return ids
}

// OwnerName returns the name of the organization or user with an ID, or "".
func (v *View) OwnerName(id string) string {
	if o := v.OrganizationByID(id); o != nil {
		return o.Name
	}
	if u := v.User(id); u != nil {
		return u.Name
	}
	return ""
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
	return ids.view.nameToday(d.OwnerID, d.Owner), d.Name
}

// nameToday returns the name under which reports show an owner. For a deleted owner, it returns the earlier name "was", with
// [DeletedSuffix] if another owner has taken that name.
func (v *View) nameToday(ownerID, was string) string {
	if name, ok := v.ownerNameByID(ownerID); ok {
		return name
	}
	if v.HasOwner(was) {
		return was + DeletedSuffix
	}
	return was
}

// DeletedPackage rebuilds a deleted package from its [Deletion], or returns nil. Only the ID, the type, the recorded paths, and
// the owner and name from [IDs.Deleted] are set.
func (ids *IDs) DeletedPackage(id string) *Package {
	d := ids.deleted[id]
	if d.Kind != KindPackage {
		return nil
	}

	p := &Package{ID: id, Type: d.Type}
	p.Owner, p.Name = ids.Deleted(id)
	for _, path := range d.Paths {
		p.Routes = append(p.Routes, Route{IncomingPath: path})
	}
	return p
}

// DeletedPixel returns a deleted pixel with only its ID, and the owner and name of [IDs.Deleted], or nil.
func (ids *IDs) DeletedPixel(id string) *Pixel {
	if ids.deleted[id].Kind != KindPixel || ids.view.Pixel(id) != nil {
		return nil
	}

	owner, name := ids.Deleted(id)
	return &Pixel{ID: id, Owner: owner, Name: name}
}

// DeletedPackages returns the deleted packages of an owner, or of all for "", ordered by name.
func (ids *IDs) DeletedPackages(owner string) (list []*Package) {
	for id := range ids.deleted {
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

// Unknown returns the owner to show for a package or pixel of which the catalog has no record. owner is the name of its last
// known owner. If other people have taken that name, the object isn't theirs, and [DeletedSuffix] is added.
func (ids *IDs) Unknown(owner string) string {
	if ids.taken[owner].By.Version > 0 && ids.view.HasOwner(owner) {
		return owner + DeletedSuffix
	}
	return owner
}

// Since returns when an owner took over its name from other people, or the zero time if it didn't. What happened under the name
// before that time doesn't belong to the owner.
func (ids *IDs) Since(owner string) time.Time { return ids.taken[owner].Time }

// Pixel returns the ID of a deleted pixel or an orphan with this name, or "".
func (ids *IDs) Pixel(owner, name string) string { return ids.former(owner, KindPixel, "", name) }

// Package returns the ID that a new package needs to continue existing counts. This is the ID of a deleted
// package or an orphan with the same name, or else the ID under which pulls of its image were recorded. It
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
	key := deletedName{kind: kind, packageType: t, ownerID: ids.view.OwnerID(owner), name: name}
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
		if ids.view.Package(id) == nil && ids.deleted[id].Kind == "" {
			return id // an ID can be taken by a package that was renamed or transferred, and kept its counts
		}
	}
}
