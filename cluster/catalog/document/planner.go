package document

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

// planner compares a document with a view.
type planner struct {
	doc  *Document
	view *catalog.View
	opts PlanOptions
	r    syntax.Reader

	trusted    bool                  // the actor has the operator's rights
	incomplete bool                  // the file has syntax errors, so entries may be missing
	readErrors map[entryKey][]string // paths of errors found while reading, by entry

	steps     []*step
	unchanged int
	warnings  []string

	rosters  []roster
	newUsers map[string]*catalog.User // that the file creates, by name

	owners         map[string]bool      // of the entries
	onlyPackagesOf map[string]bool      // the owners of which the actor may change only single packages
	kept           map[catalog.Ref]bool // objects that are in the document, or that it needs; they aren't pruned
	positions      map[string]*Position // first entry of each object, to find duplicates
	fixedIDs       map[catalog.Ref]bool // objects whose IDs are in the file, and aren't soft
	softKeys       map[string]bool      // unique keys of desired objects with a soft ID

	claims    map[claim]*desiredClaim
	claimList []*desiredClaim           // in the order of the file
	moved     map[claim]*catalog.Domain // current claims that are transferred with the objects that use them

	packagesByKey map[packageKey]*catalog.Package // the packages in the file; one with errors has no ID
	packagesByID  map[string]*catalog.Package     // those without errors

	collections map[string][]*catalog.Collection // of the file, by owner

	patterns map[string]map[[2]string]*catalog.Collection // collections of the view by owner, then by domain and pattern
	ids      func() *catalog.IDs                          // for packages and pixels that are created again
}

// step is an operation and its position in the file.
type step struct {
	op     catalog.Op
	change Change

	pos   *Position
	field string // of pos, if the operation is only about a part of that object

	claims      []claim // that the object requires
	owner       string
	rank        int
	movesClaims bool // transfers claims from another owner

	domainIndexes []int // of a package's domains in the entry's list
}

// entryKey identifies an entry by its file and its path there.
type entryKey struct{ file, path string }

type claim struct{ owner, name string }

type packageKey struct {
	owner string
	kind  catalog.PackageType
	name  string
}

func newPlanner(d *Document, view *catalog.View, opts PlanOptions) *planner {
	p := &planner{
		doc:  d,
		view: view,
		opts: opts,
		r:    syntax.Reader{File: d.Name, Problems: slices.Clone(d.Problems)},

		trusted:    opts.Actor.Operator || opts.Actor.Kind == "local" || opts.Actor.Kind == "node",
		readErrors: make(map[entryKey][]string),

		owners:         make(map[string]bool),
		onlyPackagesOf: make(map[string]bool),
		kept:           make(map[catalog.Ref]bool, len(d.Packages)),
		positions:      make(map[string]*Position, len(d.Packages)),
		fixedIDs:       make(map[catalog.Ref]bool),
		softKeys:       make(map[string]bool),

		newUsers: make(map[string]*catalog.User),

		claims: make(map[claim]*desiredClaim),
		moved:  make(map[claim]*catalog.Domain),

		packagesByKey: make(map[packageKey]*catalog.Package, len(d.Packages)),
		packagesByID:  make(map[string]*catalog.Package, len(d.Packages)),
		collections:   make(map[string][]*catalog.Collection),
		patterns:      make(map[string]map[[2]string]*catalog.Collection),
	}
	p.ids = sync.OnceValue(p.idsWithOwners)

	for _, problem := range d.Problems {
		p.incomplete = p.incomplete || problem.Path == ""
		path, _, _ := strings.Cut(problem.Path, ".")
		entry := entryKey{problem.File, path}
		p.readErrors[entry] = append(p.readErrors[entry], problem.Path)
	}
	return p
}

// idsWithOwners returns the [catalog.IDs] as they will be once the file's owners and members exist, because a new owner may
// inherit deleted packages.
func (p *planner) idsWithOwners() *catalog.IDs {
	var owners []catalog.Op
	for _, s := range p.steps {
		if s.op.Organization != nil || s.op.User != nil || s.rank == rankAppoint {
			owners = append(owners, s.op)
		}
	}
	return p.view.With(owners).IDs().WithOrphans(p.opts.Orphans)
}

func (p *planner) finish() []*Problem { return p.r.Finish() }

// report adds an error in a field of the object at pos.
func (p *planner) report(pos *Position, field, message, fix string) {
	path, line, column := pos.Find(field)
	p.r.Add(&Problem{File: pos.File, Line: line, Column: column, Path: path, Message: message, Fix: fix})
}

func (p *planner) warn(format string, args ...any) {
	p.warnings = append(p.warnings, fmt.Sprintf(format, args...))
}

// register records the position of the entry for the object with the given key. If an earlier entry describes the same object,
// register reports the duplicate and returns false.
func (p *planner) register(pos *Position, field, what string, key ...string) (unique bool) {
	k := what + "\x00" + strings.Join(key, "\x00")
	if first, ok := p.positions[k]; ok {
		where := fmt.Sprintf("line %d", first.Line)
		if first.File != pos.File {
			where += " of " + first.File
		}
		p.report(pos, field, fmt.Sprintf("this %s is already in %s", what, where), "combine them into one entry")
		return false
	}

	p.positions[k] = pos
	return true
}

// addOwner records the owner of an entry, and returns it. For an entry without an owner, it reports an error and returns "".
func (p *planner) addOwner(owner string, pos *Position) string {
	owner = cmp.Or(owner, p.opts.Owner)
	if owner == "" {
		p.report(pos, "owner", "owner is missing", "add owner here, or at the top of the file for all entries")
		return ""
	}

	p.owners[owner] = true
	return owner
}

// keep protects an object from being pruned.
func (p *planner) keep(kind catalog.Kind, id string) { p.kept[catalog.Ref{Kind: kind, ID: id}] = true }

// put adds a step that changes current to desired, unless they are equal. version is zero for a new object.
func (p *planner) put(op catalog.Op, name string, current, desired any, version uint64, s step) {
	ref, _ := op.Target()
	p.keep(ref.Kind, ref.ID)

	exists := version != 0
	if exists && same(current, desired) {
		p.unchanged++
		return
	}

	s.op = op
	s.op.IfVersion = &version
	s.change = Change{Action: Create, Kind: ref.Kind, ID: ref.ID, Name: name, After: desired}
	if exists {
		s.change.Action = Update
		s.change.Before = current
		p.moveClaims(&s, current)
	}
	p.steps = append(p.steps, &s)
}

// moveClaims records the claims that follow an object to its new owner, if it gets one.
func (p *planner) moveClaims(s *step, current any) {
	from, domains := catalog.Served(current)
	if from == s.owner {
		return
	}

	for _, c := range s.claims {
		old := p.view.Claim(from, c.name)
		if old != nil && slices.Contains(domains, c.name) {
			p.moved[c] = old
			s.movesClaims = true
		}
	}
}

func (p *planner) planOrganizations() {
	for i := range p.doc.Organizations {
		o := &p.doc.Organizations[i]
		p.owners[o.Name] = true

		var isNeeded bool
		switch {
		case p.onlyPackagesOf[o.Name]: // the entry only names the owner of a package
		case o.IfMissing:
			isNeeded = !p.view.HasOwner(o.Name) && p.positions["organization\x00"+o.Name] == nil
		case o.Name != "":
			isNeeded = p.register(&o.Position, "name", "organization", o.Name)
		}
		if isNeeded {
			p.planOrganization(o)
		}
	}
}

func (p *planner) planOrganization(o *Organization) {
	desired := o.Organization
	if len(desired.VariableOverrides) == 0 {
		desired.VariableOverrides = nil
	}

	current := p.view.Organization(desired.Name)
	if current != nil {
		desired.ID, desired.Meta = current.ID, current.Meta
		desired.Notes = p.notesWithIDs(desired.Notes, current.Notes)
		if o.omitsFrontPage {
			desired.HideFrontPage = current.HideFrontPage
		}
	} else {
		desired.ID = p.opts.NewID()
		desired.Notes = p.notesWithIDs(desired.Notes, nil)
	}

	p.put(catalog.Op{Organization: &desired}, desired.Name, current, &desired, desired.Version, step{pos: &o.Position})
	if o.Members != nil {
		p.rosters = append(p.rosters, roster{o, desired.ID})
	}
}

// notesWithIDs returns the desired notes with IDs. A note with the date and text of a current note keeps that note's ID. If the
// file has no list of notes, the current notes stay.
func (p *planner) notesWithIDs(desired, current []catalog.Note) []catalog.Note {
	if desired == nil {
		return current
	}

	unmatched := slices.Clone(current)
	notes := slices.Clone(desired)
	for i := range notes {
		n := &notes[i]
		j := slices.IndexFunc(unmatched, func(o catalog.Note) bool { return o.Date == n.Date && o.Text == n.Text })
		if j >= 0 {
			n.ID = unmatched[j].ID
			unmatched = slices.Delete(unmatched, j, j+1)
		} else {
			n.ID = p.opts.NewID()
		}
	}
	return notes
}

func (p *planner) planUsers() {
	for i := range p.doc.Users {
		u := &p.doc.Users[i]
		p.owners[u.Name] = true
		if u.Name == "" {
			continue
		}

		unique := p.register(&u.Position, "name", "user", u.Name)
		if !unique {
			continue
		}

		desired := u.User
		current := p.view.UserByName(desired.Name)
		if current != nil {
			desired.ID, desired.Meta = current.ID, current.Meta
		} else {
			desired.ID = p.opts.NewID()
			p.newUsers[desired.Name] = &desired
		}
		p.put(catalog.Op{User: &desired}, desired.Name, current, &desired, desired.Version, step{pos: &u.Position})
	}
}

// matches holds the existing objects that match an entry: byID has the entry's ID, and byKey has its unique key, such as owner and
// name. Either may be nil.
type matches[T any] struct {
	kind        catalog.Kind
	byID, byKey *T
	id          func(*T) string
	key         func(*T) string
}

// identify returns the existing object that an entry describes, or nil if the object is new. If the entry's ID conflicts with the
// existing object's ID, identify reports an error and ok is false. A soft ID (see [Package.SoftID]) is cleared if it belongs to
// another entry's object.
func identify[T any](p *planner, pos *Position, id *string, soft bool, m matches[T]) (current *T, ok bool) {
	hasOtherID := m.byKey != nil && m.id(m.byKey) != *id
	if hasOtherID && p.fixedIDs[catalog.Ref{Kind: m.kind, ID: m.id(m.byKey)}] {
		m.byKey = nil // another entry refers to this object by ID, and renames it
	}

	switch {
	case *id == "", soft && m.byKey != nil:
		return m.byKey, true
	case soft && m.byID != nil:
		belongsToOtherEntry := p.softKeys[m.key(m.byID)] || p.kept[catalog.Ref{Kind: m.kind, ID: *id}]
		if belongsToOtherEntry {
			*id = ""
			return nil, true
		}
	case m.byKey != nil && m.byID == nil:
		p.report(pos, "id", fmt.Sprintf("the %s has the ID %q, which can't be changed to %q", m.kind, m.id(m.byKey), *id),
			"remove id, or use the current one")
		return nil, false
	}
	return m.byID, true
}

func packageKeyOf(k *catalog.Package) string {
	return k.Owner + "\x00" + string(k.Type) + "\x00" + k.Name
}

func collectionKeyOf(c *catalog.Collection) string {
	return c.Owner + "\x00" + c.Domain + "\x00" + c.Pattern
}

// readIDs records the fixed IDs in the file, and the unique keys of the entries with soft IDs. With these, an object that belongs
// to another entry isn't mistaken for a renamed object.
func (p *planner) readIDs() {
	for _, k := range p.doc.Packages {
		if k.SoftID {
			p.softKeys[packageKeyOf(&catalog.Package{Owner: cmp.Or(k.Owner, p.opts.Owner), Type: k.Type, Name: k.Name})] = true
		} else if k.ID != "" {
			p.fixedIDs[catalog.Ref{Kind: catalog.KindPackage, ID: k.ID}] = true
		}
	}

	for _, c := range p.doc.Collections {
		if c.SoftID {
			p.softKeys[collectionKeyOf(&catalog.Collection{Owner: cmp.Or(c.Owner, p.opts.Owner), Domain: c.Domain, Pattern: c.Pattern})] = true
		} else if c.ID != "" {
			p.fixedIDs[catalog.Ref{Kind: catalog.KindCollection, ID: c.ID}] = true
		}
	}

	for _, x := range p.doc.Pixels {
		if x.ID != "" {
			p.fixedIDs[catalog.Ref{Kind: catalog.KindPixel, ID: x.ID}] = true
		}
	}
}

func (p *planner) planCollections() {
	for _, c := range p.doc.Collections {
		owner := p.addOwner(c.Owner, &c.Position)
		if owner == "" || c.Pattern == "" {
			continue
		}

		domain, ok := p.domainOfCollection(c, owner)
		if !ok {
			continue
		}

		desired := c.Collection
		desired.Owner, desired.Domain = owner, domain
		p.collections[owner] = append(p.collections[owner], &desired)

		unique := p.register(&c.Position, "pattern", "collection", owner, domain, c.Pattern)
		if unique && c.ID != "" && !c.SoftID {
			unique = p.register(&c.Position, "id", "collection id", c.ID)
		}
		if unique {
			p.planCollection(c, desired)
		}
	}
}

func (p *planner) planCollection(c *Collection, desired catalog.Collection) {
	owner := desired.Owner
	current, ok := identify(p, &c.Position, &desired.ID, c.SoftID, matches[catalog.Collection]{
		kind:  catalog.KindCollection,
		byID:  p.view.Collection(desired.ID),
		byKey: p.currentCollection(owner, desired.Domain, desired.Pattern),
		id:    func(c *catalog.Collection) string { return c.ID },
		key:   collectionKeyOf,
	})
	if !ok {
		return
	}

	s := step{pos: &c.Position, owner: owner}
	if desired.Domain != "" {
		p.requireClaim(&s, desired.Domain, "domain")
	}

	if current != nil {
		desired.ID, desired.Meta = current.ID, current.Meta
	} else if desired.ID == "" {
		desired.ID = p.opts.NewID()
	}
	p.put(catalog.Op{Collection: &desired}, collectionName(&desired), current, &desired, desired.Version, s)
}

// currentCollection returns the view's collection with an owner, domain and pattern, or nil.
func (p *planner) currentCollection(owner, domain, pattern string) *catalog.Collection {
	known, ok := p.patterns[owner]
	if !ok {
		known = make(map[[2]string]*catalog.Collection)
		for c := range p.view.CollectionsOf(owner) {
			known[[2]string{c.Domain, c.Pattern}] = c
		}
		p.patterns[owner] = known
	}
	return known[[2]string{domain, pattern}]
}

func (p *planner) planPixels() {
	for _, x := range p.doc.Pixels {
		owner := p.addOwner(x.Owner, &x.Position)
		if owner == "" || x.Name == "" {
			continue
		}

		unique := p.register(&x.Position, "name", "pixel", owner, x.Name)
		if unique && x.ID != "" {
			unique = p.register(&x.Position, "id", "pixel id", x.ID)
		}
		if unique {
			p.planPixel(x, owner)
		}
	}
}

func (p *planner) planPixel(x *Pixel, owner string) {
	desired := x.Pixel
	desired.Owner = owner
	desired.Domains = slices.Clone(x.Domains)

	current, ok := identify(p, &x.Position, &desired.ID, false, matches[catalog.Pixel]{
		kind:  catalog.KindPixel,
		byID:  p.view.Pixel(desired.ID),
		byKey: p.view.PixelByName(owner, desired.Name),
		id:    func(x *catalog.Pixel) string { return x.ID },
	})
	if !ok {
		return
	}
	if current != nil {
		p.keep(catalog.KindPixel, current.ID)
		if x.omitsDomains {
			desired.Domains = slices.Clone(current.Domains)
		}
	}

	s := step{pos: &x.Position, owner: owner}
	for i, name := range desired.Domains {
		p.requireClaim(&s, name, indexed("domains", i))
	}

	if x.Package != "" {
		desired.PackageID, ok = p.resolvePackage(owner, x.Package, &x.Position, "package_id")
		if !ok {
			return
		}
	}

	if current != nil {
		desired.ID, desired.Meta = current.ID, current.Meta
	} else if desired.ID == "" {
		desired.ID = p.freeID(catalog.KindPixel, p.ids().Pixel(owner, desired.Name))
	}
	p.put(catalog.Op{Pixel: &desired}, owner+"/"+desired.Name, current, &desired, desired.Version, s)
}

// freeID returns id, under which earlier counts were recorded. It returns a new ID if id is empty or another entry uses it.
func (p *planner) freeID(kind catalog.Kind, id string) string {
	ref := catalog.Ref{Kind: kind, ID: id}
	if id == "" || p.kept[ref] || p.fixedIDs[ref] {
		return p.opts.NewID()
	}
	return id
}

// resolvePackage returns the ID of the owner's package that a word names, in the file or the view. If ok is false, an
// error was reported, at the field or at the package.
func (p *planner) resolvePackage(owner, word string, pos *Position, field string) (id string, ok bool) {
	k, err := catalog.PackageLookup{
		ByID:   func(id string) *catalog.Package { return p.packageWithID(owner, id) },
		ByName: func(name string) []*catalog.Package { return p.packagesNamed(owner, name) },
	}.Find(word)

	ambiguous, isAmbiguous := errors.AsType[*catalog.AmbiguousNameError](err)
	switch {
	case isAmbiguous:
		p.report(pos, field, fmt.Sprintf("%s has several packages named %q", owner, word), ambiguous.Remedy())
	case k != nil:
		return k.ID, k.ID != ""
	case !p.incomplete:
		p.report(pos, field, fmt.Sprintf("%s has no package named %q", owner, word), "add it to packages, or remove package here")
	}
	return "", false
}

// packageWithID returns an owner's package in the file, or else in the view, or nil.
func (p *planner) packageWithID(owner, id string) *catalog.Package {
	k := cmp.Or(p.packagesByID[id], p.view.Package(id))
	if k == nil || k.Owner != owner {
		return nil
	}
	return k
}

// packagesNamed returns an owner's packages with a name, in the file or else in the view. A package whose entry has errors has no ID.
func (p *planner) packagesNamed(owner, name string) (found []*catalog.Package) {
	for _, t := range catalog.PackageTypes() {
		k := cmp.Or(p.packagesByKey[packageKey{owner, t, name}], p.view.PackageByName(owner, t, name))
		if k != nil {
			found = append(found, k)
		}
	}
	return found
}

// planNetworks plans the entries, which are identified by asn or cidr. If an operator's file has the key networks, others
// are pruned.
func (p *planner) planNetworks() {
	for i := range p.doc.Networks {
		n := &p.doc.Networks[i]
		unique := p.register(&n.Position, "", "network", n.Name())
		if !unique {
			continue
		}

		desired := n.Network
		current := p.view.NetworkByName(desired.Name())
		if current != nil {
			desired.ID, desired.Meta = current.ID, current.Meta
		} else {
			desired.ID = p.opts.NewID()
		}
		p.put(catalog.Op{Network: &desired}, desired.Name(), current, &desired, desired.Version, step{pos: &n.Position})
	}

	if !p.opts.Prune || !p.doc.sections["networks"] || p.opts.Owns != nil {
		return
	}
	for n := range p.view.Networks() {
		p.drop(catalog.KindNetwork, n.ID, n.Name(), n, n.Version)
	}
}
