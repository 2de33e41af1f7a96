package catalog

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"
)

// Events outlive their packages and owners. So the catalog keeps a small record of each package, pixel and owner that is gone,
// and [IDs] uses these records to find out who owns the events. Only Apply writes the records (past_record.go).

// Deletion is the record of a deleted package or pixel, stored under the object's ID. The record is removed
// when an object gets that ID again.
type Deletion struct {
	ID      string      `json:"id"`
	Kind    Kind        `json:"kind"`
	Type    PackageType `json:"type,omitempty"`
	Name    string      `json:"name"`
	Owner   string      `json:"owner"` // the name at that time
	OwnerID string      `json:"owner_id"`
	Paths   []string    `json:"paths,omitempty"` // the incoming paths that contain variables; see [Erasure.Paths]
	Kept    *Kept       `json:"kept,omitempty"`  // nil once it was returned to a package

	// Events is who could post to a deleted event package, so that a restore knows which tokens were revoked. The audit log has the
	// package's other keys, but no hashes. Since format 14.
	Events *EventAccess `json:"events,omitempty"`

	Meta // of the deletion
}

// Deletion returns the record of a deleted package or pixel, or nil.
func (v *View) Deletion(id string) *Deletion { return get[Deletion](v, byID, id) }

func (d *Deletion) kind() Kind             { return KindDeletion }
func (d *Deletion) id() string             { return d.ID }
func (d *Deletion) label() string          { return d.Owner + "/" + d.Name }
func (d *Deletion) check(*checker, object) {}
func (d *Deletion) checkDelete(c *checker) { c.refuseForgetting() }

// FormerOwner is the record of an organization or user that has given up a name. Unlike a [FormerName], it stays
// when somebody takes the name.
type FormerOwner struct {
	ID      string `json:"id"`
	Kind    Kind   `json:"kind"`
	OwnerID string `json:"owner_id"`
	Name    string `json:"name"`
	Fate    fate   `json:"fate"`

	// These fields are set only for deleted owners.
	Admins     []string        `json:"admins,omitempty"`                    // IDs of an organization's last owners and admins
	Operators  []string        `json:"operators,omitempty"`                 // the Admins who were operators at the time of the deletion
	EmailHash  string          `json:"email_hash,omitempty" audit:"secret"` // of a user, to recognize the person in a new account
	Exclusions []leftExclusion `json:"exclusions,omitempty"`                // the exclusions that haven't returned to the catalog

	Next nameClaim `json:"next,omitzero"` // zero while the name is free

	Meta // of the command in which the name was given up
}

func (f *FormerOwner) kind() Kind             { return KindFormerOwner }
func (f *FormerOwner) id() string             { return f.ID }
func (f *FormerOwner) label() string          { return f.Name }
func (f *FormerOwner) check(*checker, object) {}
func (f *FormerOwner) checkDelete(c *checker) { c.refuseForgetting() }

func (c *checker) refuseForgetting() {
	c.fail("", CodeOperationInvalid, "can't be deleted, because it decides who may see stored events")
}

// fate is why an owner has given up a name.
type fate string

const (
	ownerRenamed   fate = "renamed"
	ownerConverted fate = "converted" // see [Conversion]
	ownerDeleted   fate = "deleted"
)

// ownerAt identifies an owner at a version of the catalog. The version matters, because what a user owned before a [Conversion]
// belongs to the organization.
type ownerAt struct {
	ID      string `json:"id"`
	Version uint64 `json:"version"`
}

// nameClaim records that an owner took a name, by being created or renamed.
type nameClaim struct {
	By     ownerAt   `json:"by"`
	Time   time.Time `json:"time"`
	Owners []string  `json:"owners,omitempty"` // IDs of the users who have owned the organization since, or of the user
}

// leftExclusion is an exclusion that was deleted with its owner.
type leftExclusion struct {
	Exclusion Exclusion `json:"exclusion"`

	// RepeatedBy lists the owners that have created the same exclusion under another ID, for example from a catalog file. They
	// don't inherit this exclusion, because it would stay in force after they deleted their own copy.
	RepeatedBy []ownerAt `json:"repeated_by,omitempty"`
}

func (l *leftExclusion) isRepeatedIn(x Exclusion) bool {
	x.Owner = l.Exclusion.Owner
	return x.SameEvents(&l.Exclusion)
}

// freeName is the key of the index [byName].
func (f *FormerOwner) freeName() string {
	if f.Next.By.ID != "" {
		return ""
	}
	return f.Name
}

// exclusionKeys are the keys of the index [byExclusion].
func (f *FormerOwner) exclusionKeys() (ids []string) {
	for _, left := range f.Exclusions {
		ids = append(ids, left.Exclusion.ID)
	}
	return ids
}

func hashEmail(address string) string {
	if address == "" {
		return ""
	}
	sum := sha256.Sum256([]byte("tallygate person\x00" + address))
	return hex.EncodeToString(sum[:])
}

// recordsPast reports whether the catalog stores [Deletion] and [FormerOwner] records. Otherwise, the records
// are derived from the audit log when they are needed. A restored catalog keeps storing them, even before the
// [Cluster] object of its new cluster exists.
func (v *View) recordsPast() bool {
	if cl := v.Cluster(); cl != nil && cl.Format >= PastFormat {
		return true
	}
	return hasAny(list[Deletion](v, byID, "")) || hasAny(list[FormerOwner](v, byID, ""))
}

// past returns all records, the oldest first.
func (v *View) past() (deletions []*Deletion, owners []*FormerOwner) {
	if v.recordsPast() {
		deletions, owners = slices.Collect(list[Deletion](v, byID, "")), slices.Collect(list[FormerOwner](v, byID, ""))
	} else {
		deletions, owners = pastInAuditLog(v)
	}

	slices.SortFunc(deletions, oldestFirst)
	slices.SortFunc(owners, oldestFirst)
	return deletions, owners
}

func oldestFirst[T object](a, b T) int {
	return cmp.Or(cmp.Compare(a.meta().Version, b.meta().Version), cmp.Compare(a.id(), b.id()))
}

// FormerOwners returns the owners that have given up a name, the oldest record first.
func (v *View) FormerOwners() []*FormerOwner {
	_, owners := v.past()
	return owners
}
