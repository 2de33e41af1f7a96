package restore

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// keepClosed gives a restored object the closed values that a later state of it has; see [catalog.OpeningKeys]. later may be nil.
// name is what the notes call the object.
func keepClosed[T any](d *decisions, object, later *T, name string) {
	ref, _ := catalog.RefOf(object)
	wasRestored := d.backup.Object(ref.Kind, ref.ID) != nil
	if later == nil || wasRestored && d.store.View().Object(ref.Kind, ref.ID) == nil {
		return
	}

	for _, key := range catalog.OpeningKeys {
		if key.Kind != ref.Kind {
			continue
		}

		stored, _ := d.store.View().Object(ref.Kind, ref.ID).(*T)
		closed := new(*cmp.Or(stored, object))
		if key.KeepClosed(closed, later) {
			d.keepObject(closed, fmt.Sprintf(key.Note, name))
		}
	}
}

// keepObject stores an object with a closed value. A variable can only have been dropped after the exclusions that filter by it
// were deleted, so these stay deleted.
func (d *decisions) keepObject(object any, note string) {
	var ops []catalog.Op
	if p, ok := object.(*catalog.Package); ok {
		for _, x := range d.store.View().ExclusionsAgainst(p) {
			ops = append(ops, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindExclusion, ID: x.ID}})
			note += ", so this exclusion is not restored: " + commandFor(x)
		}
	}
	d.keep(note, append(ops, catalog.Put(object))...)
}

// lastState returns a restored object as the later catalog has it, or had it when it was deleted, or nil. The state of a deleted
// object comes from the audit log, and lacks its secrets.
func lastState[T any](d *decisions, object *T) *T {
	ref, _ := catalog.RefOf(object)
	if later, ok := d.later.Object(ref.Kind, ref.ID).(*T); ok {
		return later
	}

	end, last := d.last[ref], new(T)
	if end == nil || json.Unmarshal([]byte(end.Before), last) != nil {
		return nil
	}
	return last
}

// keepPackageClosed keeps the closed values of a package, and those of a later package that has taken its name, and so its URLs.
func (d *decisions) keepPackageClosed(p *catalog.Package) {
	last := lastState(d, p)
	if last != nil && last.Events != nil && d.later.Package(p.ID) == nil {
		last.Events = d.lastTokens(p, last.Events)
	}
	keepClosed(d, p, last, nameOf(p))

	namesake := d.later.PackageByName(p.Owner, p.Type, p.Name)
	if namesake != nil && d.backup.Package(namesake.ID) == nil {
		keepClosed(d, p, namesake, nameOf(p))
	}
}

// lastTokens returns who could post to a restored package when it was deleted. audited is what the audit log has of that.
func (d *decisions) lastTokens(p *catalog.Package, audited *catalog.EventAccess) *catalog.EventAccess {
	if record := d.later.Deletion(p.ID); record != nil && record.Events != nil {
		return record.Events
	}

	// Catalogs of format 13 only tell whether the tokens were changed. Any of them may have been revoked then.
	for e := range d.later.AuditAfter(0) {
		changesTokens := strings.Contains(e.After, `"events":`) || slices.Contains(e.Secrets, "events.token_hashes")
		if e.ID == p.ID && e.Version > p.Version && changesTokens && audited.Restricted {
			d.notes = append(d.notes, "the last tokens of the deleted package "+nameOf(p)+" are unknown, so it accepts no events until you set access_tokens again")
			return audited
		}
	}
	return p.Events
}

// namesakeOfCollection returns a collection that was created after the backup, and serves the images of a restored one, or nil.
func (d *decisions) namesakeOfCollection(c *catalog.Collection) *catalog.Collection {
	for later := range d.later.CollectionsOf(c.Owner) {
		if later.Pattern == c.Pattern && later.Domain == c.Domain && d.backup.Collection(later.ID) == nil {
			return later
		}
	}
	return nil
}
