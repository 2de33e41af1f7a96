package catalog

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
)

// Releases up to 0.9.0 may leave a catalog below [PastFormat]. In it, only the audit log records deleted packages, pixels and owners.
// The command that raises the format converts the remaining entries to records. This conversion is part of Apply, so its result for a
// given log must never change.

func (tx *transaction) migratePast() {
	deletions, owners := tx.before.past()
	for _, d := range deletions {
		tx.set(d)
	}
	for _, f := range owners {
		tx.set(f)
	}
}

// pastInAuditLog derives the records from the audit log.
func pastInAuditLog(v *View) ([]*Deletion, []*FormerOwner) {
	r := &auditReader{
		view:      v,
		seen:      map[Ref]bool{},
		holders:   map[string]string{},
		claims:    map[string]nameClaim{},
		members:   map[string]Membership{},
		owners:    map[string][]string{},
		operators: map[string]bool{},
	}

	var version uint64
	for e := range v.AuditBefore(0) {
		if e.Version != version {
			version, r.remains, r.createdOrganization = e.Version, nil, ""
		}

		switch e.Kind {
		case KindOrganization, KindUser:
			r.readOwner(e)
		case KindPackage, KindPixel:
			r.readPackageOrPixel(e)
		case KindMembership:
			r.readMembership(e)
		case KindExclusion:
			r.readExclusion(e)
		case KindLogin:
			r.readRemains(e, &Login{ID: e.ID})
		}
	}
	return r.deletions, r.former
}

// auditReader reads the audit log from the newest to the oldest entry.
type auditReader struct {
	view      *View
	deletions []*Deletion
	former    []*FormerOwner

	// Facts from the newer entries, which were read already.
	seen       map[Ref]bool
	holders    map[string]string     // IDs of renamed or deleted owners, by their name at the time of the entry
	claims     map[string]nameClaim  // who took a name next
	members    map[string]Membership // by ID
	owners     map[string][]string   // IDs of the users who have owned an organization, by its ID
	operators  map[string]bool       // whether users were operators at the time of the entry, if that has changed
	exclusions []createdExclusion

	// Facts from the newer entries of the same command.
	remains             []Change // see [FormerOwner.keepRemains]
	createdOrganization string   // name
}

type createdExclusion struct {
	Exclusion
	by ownerAt
}

// decodeAudited decodes the Before or After of an audit entry, and ignores errors. The value may be empty or shortened. For an
// update, it contains only the changed fields.
func decodeAudited(value string, into any) { _ = json.Unmarshal([]byte(value), into) }

func (e *AuditEntry) when() Meta {
	return Meta{CreatedAt: e.Time, UpdatedAt: e.Time, Version: e.Version}
}

// isLast reports whether an entry is the newest one about its object.
func (r *auditReader) isLast(e *AuditEntry) bool {
	ref := Ref{Kind: e.Kind, ID: e.ID}
	isLast := !r.seen[ref]
	r.seen[ref] = true
	return isLast
}

// holderOf returns the ID of the owner that had a name at the time of the entry.
func (r *auditReader) holderOf(name string) string {
	if id, ok := r.holders[name]; ok {
		return id
	}
	return r.view.OwnerID(name)
}

func (r *auditReader) wasOperator(userID string) bool {
	if was, ok := r.operators[userID]; ok {
		return was
	}
	return r.view.isOperator(userID)
}

func (r *auditReader) readOwner(e *AuditEntry) {
	var was, is User // also used to decode the name of an organization
	decodeAudited(e.Before, &was)
	decodeAudited(e.After, &is)

	if was.Operator || is.Operator {
		r.operators[e.ID] = was.Operator
	}
	if was.Name != "" {
		r.former = append(r.former, r.formerOwner(e, was.Name))
		r.holders[was.Name] = e.ID
	}
	if is.Name == "" {
		return
	}

	owners := []string{e.ID}
	if e.Kind == KindOrganization {
		owners = slices.Concat(r.owners[e.ID], r.view.usersWhoOwn(e.ID))
		slices.Sort(owners)
	}
	r.claims[is.Name] = nameClaim{By: ownerAt{e.ID, e.Version}, Time: e.Time, Owners: slices.Compact(owners)}
	r.holders[is.Name] = ""

	if e.Kind == KindOrganization && e.Before == "" {
		r.createdOrganization = is.Name
	}
}

func (r *auditReader) formerOwner(e *AuditEntry, name string) *FormerOwner {
	f := newFormerOwner(e.Kind, e.ID, name, e.when())
	f.Next = r.claims[name]

	switch {
	case e.After == "":
		f.Fate = ownerDeleted
		f.keepRemains(r.remains, r.wasOperator)
		for _, created := range slices.Backward(r.exclusions) {
			f = f.withRepetition(&created.Exclusion, created.by)
		}
	case e.Kind == KindUser && r.createdOrganization == name:
		f.Fate = ownerConverted
	}
	return f
}

func (r *auditReader) readPackageOrPixel(e *AuditEntry) {
	if !r.isLast(e) || e.After != "" {
		return
	}

	var was owned = &Package{ID: e.ID, Owner: e.Owner}
	if e.Kind == KindPixel {
		was = &Pixel{ID: e.ID, Owner: e.Owner}
	}
	decodeAudited(e.Before, was)

	if d := newDeletion(was, r.holderOf(e.Owner), e.when()); d.Name != "" {
		r.deletions = append(r.deletions, d)
	}
}

func (r *auditReader) readMembership(e *AuditEntry) {
	var was, is Membership
	decodeAudited(e.Before, &was)
	decodeAudited(e.After, &is)

	// For an update, the IDs come from a later entry or the catalog.
	m, known := r.members[e.ID]
	if stored := r.view.Membership(e.ID); !known && stored != nil {
		m = *stored
	}
	m.OrganizationID = cmp.Or(was.OrganizationID, is.OrganizationID, m.OrganizationID)
	m.UserID = cmp.Or(was.UserID, is.UserID, m.UserID)
	r.members[e.ID] = m

	if was.Role == RoleOwner || is.Role == RoleOwner {
		r.owners[m.OrganizationID] = append(r.owners[m.OrganizationID], m.UserID)
	}
	r.readRemains(e, &was)
}

func (r *auditReader) readExclusion(e *AuditEntry) {
	isShortened := strings.Contains(e.Before, `"omitted_bytes":`) // an exclusion that lost its query would exclude everything
	if r.isLast(e) && !isShortened {
		r.readRemains(e, &Exclusion{ID: e.ID})
	}

	if e.Before == "" {
		created := createdExclusion{by: ownerAt{r.holderOf(e.Owner), e.Version}}
		decodeAudited(e.After, &created.Exclusion)
		r.exclusions = append(r.exclusions, created)
	}
}

// readRemains remembers an object that the entry deletes, in case it was deleted along with its owner. The owner's entry is
// older, and so is read later.
func (r *auditReader) readRemains(e *AuditEntry, was object) {
	if e.After == "" {
		decodeAudited(e.Before, was)
		r.remains = append(r.remains, Change{Before: was})
	}
}

// logsDeletedOwnerWithExclusions reports whether the audit log shows a command that deleted both an owner and an exclusion. It is
// much faster than [pastInAuditLog], because it decodes nothing.
func (v *View) logsDeletedOwnerWithExclusions() bool {
	var version uint64 // of the command that deleted an exclusion
	for e := range v.AuditBefore(0) {
		if e.After != "" {
			continue // not a deletion
		}

		if e.Kind == KindExclusion {
			version = e.Version
		}
		if e.Version == version && e.concernsOwner() {
			return true
		}
	}
	return false
}
