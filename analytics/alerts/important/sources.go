package important

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

// source is a package or a collection: something that leads users to origins. It is zero if it doesn't exist.
type source struct {
	ownerID string
	name    string         // a package's name, or a collection's pattern
	origins map[string]int // how often the settings name each origin

	registry string     // of a collection
	website  websiteUse // of a package
}

// allOrigins returns the sorted origins. They include the package's website if users install from it.
func (s source) allOrigins() []string {
	all := slices.Collect(maps.Keys(s.origins))
	if origin := s.website.origin(); origin != "" {
		all = append(all, origin)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func isSource(e *catalog.AuditEntry) bool {
	return e.Kind == catalog.KindPackage || e.Kind == catalog.KindCollection
}

// originChange has the origins that a source has gained, and the ones that it had before.
type originChange struct {
	subject        string
	gained, before []string
}

// source returns the state of a package or a collection.
func (s *state) source(ref catalog.Ref) source {
	if known, ok := s.sources[ref]; ok {
		return known
	}

	if p := s.view.Package(ref.ID); p != nil && ref.Kind == catalog.KindPackage {
		return source{ownerID: s.view.OwnerID(p.Owner), name: p.Name, origins: originsOf(p), website: websiteUseOf(p)}
	}
	if c := s.view.Collection(ref.ID); c != nil && ref.Kind == catalog.KindCollection {
		return newCollection(s.view.OwnerID(c.Owner), c.Registry, c.Pattern)
	}
	return source{}
}

func newCollection(ownerID, registry, pattern string) source {
	return source{ownerID: ownerID, name: pattern, registry: registry, origins: map[string]int{registry + "/" + pattern: 1}}
}

// undoSource reverts the change of a package or a collection, and returns the parts of the change that may be important.
func (s *state) undoSource(e *catalog.AuditEntry) (changes []*Change) {
	ref := catalog.Ref{Kind: e.Kind, ID: e.ID}
	formerOwner := cmp.Or(decode[struct{ Owner string }](e.Before).Owner, e.Owner)
	after := s.source(ref)
	before := sourceBefore(e, after, s.ownerID(formerOwner))
	s.sources[ref] = before

	add := func(owner, what string) *Change {
		c := &Change{Owner: owner, What: what}
		if e.Kind == catalog.KindPackage {
			c.PackageID = e.ID
		}
		changes = append(changes, c)
		return c
	}

	had := before.allOrigins()
	subject := "The " + string(e.Kind) + " " + cmp.Or(before.name, after.name)
	switch {
	case e.Action() == "create":
		subject = "The new " + string(e.Kind) + " " + after.name
	case e.Action() == "delete":
		add(e.Owner, subject+" was deleted.")
	case before.ownerID != s.ownerID(e.Owner):
		what := subject + " was transferred from " + formerOwner + " to " + e.Owner + "."
		add(formerOwner, what)
		add(e.Owner, what)
		had = nil // all its origins may be new to this owner
	}

	type shortened struct {
		Omitted int `json:"omitted_bytes"`
	}
	if e.Action() == "update" && decode[shortened](e.After).Omitted > 0 {
		add(e.Owner, subject+" had a change that is too large for the audit log. Check its origins.")
	}

	gained := slices.DeleteFunc(after.allOrigins(), func(origin string) bool { return slices.Contains(had, origin) })
	if len(gained) > 0 {
		add(e.Owner, "").origins = &originChange{subject: subject, gained: gained, before: had}
	}
	return changes
}

// sourceBefore returns the state of a source before the change that e records.
func sourceBefore(e *catalog.AuditEntry, after source, ownerID string) source {
	if e.Action() == "create" {
		return source{}
	}
	if e.Kind == catalog.KindCollection {
		was := decode[catalog.Collection](e.Before)
		return newCollection(ownerID, cmp.Or(was.Registry, after.registry), cmp.Or(was.Pattern, after.name))
	}

	// The audit entry lists only the routes and mirrors that changed. Unchanged ones may name the same origins, so adjust each
	// origin's count instead of removing the origin.
	was, is := decode[catalog.Package](e.Before), decode[catalog.Package](e.After)
	origins, added := originsOf(&was), originsOf(&is)
	for origin, n := range after.origins {
		if unchanged := n - added[origin]; unchanged > 0 {
			origins[origin] += unchanged
		}
	}
	return source{ownerID: ownerID, name: cmp.Or(was.Name, after.name), origins: origins, website: after.website.before(&was, &is)}
}

// describeNewOrigins sets What for each change that adds an origin that the owner wasn't using yet. All the changes must already
// have been reverted in s.
func (s *state) describeNewOrigins(changes []*Change) {
	usedBy := map[string]map[string]bool{}
	for _, c := range changes {
		if c.origins == nil {
			continue
		}
		if usedBy[c.OwnerID] == nil {
			usedBy[c.OwnerID] = s.originsOfOwner(c.OwnerID)
		}
		used := usedBy[c.OwnerID]

		unused := slices.DeleteFunc(c.origins.gained, func(origin string) bool { return used[origin] })
		if len(unused) == 0 {
			continue
		}
		c.What = fmt.Sprintf("%s was pointed at %s, which %s wasn't using.", c.origins.subject, enumerate(unused), c.Owner)
		if len(c.origins.before) > 0 {
			c.What += " Until then, it used " + enumerate(c.origins.before) + "."
		}

		if !isPerson(c.Actor) { // an origin that a person added is reported for every package that gets it
			for _, origin := range unused {
				used[origin] = true
			}
		}
	}
}

// originsOfOwner returns the origins of all packages and collections of an owner.
func (s *state) originsOfOwner(ownerID string) map[string]bool {
	refs := slices.Collect(maps.Keys(s.sources))
	name := s.view.OwnerName(ownerID)
	for p := range s.view.PackagesOf(name) {
		refs = append(refs, catalog.Ref{Kind: catalog.KindPackage, ID: p.ID})
	}
	for c := range s.view.CollectionsOf(name) {
		refs = append(refs, catalog.Ref{Kind: catalog.KindCollection, ID: c.ID})
	}

	origins := map[string]bool{}
	for _, ref := range refs {
		if source := s.source(ref); source.ownerID == ownerID {
			for _, origin := range source.allOrigins() {
				origins[origin] = true
			}
		}
	}
	return origins
}

const (
	// maxNamed is the maximum number of origins that one sentence names.
	maxNamed = 5

	// maxOriginLength is the length at which a sentence cuts an origin off. It leaves room for the longest host name.
	maxOriginLength = 300
)

func enumerate(origins []string) string {
	clip := func(origin string) string { return text.Clip(origin, maxOriginLength) }
	return text.Some(slicesx.Map(origins, clip), maxNamed)
}
