package document

import (
	"cmp"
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

	trusted    bool // the actor has the operator's rights
	incomplete bool // the file has syntax errors, so entries may be missing
	unchanged  int
	steps      []*step
	named      map[catalog.Ref]bool // objects of the view that are in the document
	claims     map[claim]*desiredClaim
	claimList  []*desiredClaim           // in the order of the file
	moved      map[claim]*catalog.Domain // current claims that are transferred with the objects that use them
	owners     map[string]bool
	positions  map[string]*Position // first entry of each object, to find duplicates
	entries    map[catalog.Ref]bool // objects whose IDs are in the file
	keys       map[string]bool      // unique keys of desired objects with a soft ID
	reading    map[string][]string  // paths of errors found while reading, by entry
	packageID  map[packageKey]string
	patterns   map[string]map[[2]string]*catalog.Collection
	ids        func() *catalog.IDs // for packages and pixels that are created again

	packageOwner map[string]string // of the packages in the file, by ID
}

// step is an operation and its position in the file.
type step struct {
	op     catalog.Op
	change Change

	pos   *Position
	field string // of pos, if the operation is only about a part of that object

	attach []claim // claims that the object requires
	owner  string
	rank   int
	moves  bool // transfers claims from another owner
}

type claim struct{ owner, name string }

type packageKey struct {
	owner string
	kind  catalog.PackageType
	name  string
}

func newPlanner(d *Document, view *catalog.View, opts PlanOptions) *planner {
	p := &planner{
		doc: d, view: view, opts: opts,
		r:         syntax.Reader{File: d.Name, Problems: slices.Clone(d.Problems)},
		trusted:   opts.Actor.Operator || opts.Actor.Kind == "local" || opts.Actor.Kind == "node",
		named:     make(map[catalog.Ref]bool, len(d.Packages)),
		claims:    make(map[claim]*desiredClaim),
		moved:     make(map[claim]*catalog.Domain),
		owners:    make(map[string]bool),
		positions: make(map[string]*Position, len(d.Packages)),
		entries:   make(map[catalog.Ref]bool),
		keys:      make(map[string]bool),
		packageID: make(map[packageKey]string, len(d.Packages)),
		patterns:  make(map[string]map[[2]string]*catalog.Collection),
		reading:   make(map[string][]string),

		packageOwner: make(map[string]string, len(d.Packages)),
	}
	p.ids = sync.OnceValue(p.idsWithOwners)
	for _, problem := range d.Problems {
		p.incomplete = p.incomplete || problem.Path == ""
		entry, _, _ := strings.Cut(problem.Path, ".")
		p.reading[entry] = append(p.reading[entry], problem.Path)
	}
	return p
}

// idsWithOwners returns the IDs for a catalog that has the file's owners, because a new one may regain deleted packages.
func (p *planner) idsWithOwners() *catalog.IDs {
	var owners []catalog.Op
	for _, s := range p.steps {
		if s.op.Organization != nil || s.op.User != nil {
			owners = append(owners, s.op)
		}
	}
	return p.view.With(owners).IDs().WithOrphans(p.opts.Orphans)
}

func (p *planner) finish() []*Problem { return p.r.Finish() }

// problem reports an error in a field of the object at pos.
func (p *planner) problem(pos *Position, field, message, fix string) {
	path, line, column := pos.Find(field)
	p.r.Add(&Problem{Line: line, Column: column, Path: path, Message: message, Fix: fix})
}

// checkDuplicate reports a duplicate entry for an object.
func (p *planner) checkDuplicate(pos *Position, field, what string, key ...string) bool {
	k := what + "\x00" + strings.Join(key, "\x00")
	first, seen := p.positions[k]
	if !seen {
		p.positions[k] = pos
		return true
	}
	p.problem(pos, field, fmt.Sprintf("this %s is already in line %d", what, first.Line), "combine them into one entry")
	return false
}

// ownerOf returns the owner of an entry. If it has none, it reports that and returns "".
func (p *planner) ownerOf(owner string, pos *Position) string {
	if owner = cmp.Or(owner, p.opts.Owner); owner == "" {
		p.problem(pos, "owner", "owner is missing", "add owner here, or at the top of the file for all entries")
		return ""
	}
	p.owners[owner] = true
	return owner
}

// put adds a step that changes current to desired, unless they are equal. version is zero for a new object.
func (p *planner) put(op catalog.Op, name string, current, desired any, version uint64, s step) {
	ref, _ := op.Target()
	p.named[ref] = true
	if version != 0 && same(current, desired) {
		p.unchanged++
		return
	}
	s.op = op
	s.op.IfVersion = &version
	s.change = Change{Action: Create, Kind: ref.Kind, ID: ref.ID, Name: name, After: desired}
	if version != 0 {
		s.change.Action, s.change.Before = Update, current
		if from, domains := catalog.Served(current); from != s.owner {
			for _, c := range s.attach {
				if old := p.view.Claim(from, c.name); old != nil && slices.Contains(domains, c.name) {
					p.moved[c], s.moves = old, true
				}
			}
		}
	}
	p.steps = append(p.steps, &s)
}

func (p *planner) organizations() {
	for i := range p.doc.Organizations {
		o := &p.doc.Organizations[i]
		p.owners[o.Name] = true
		if o.IfMissing {
			if p.view.HasOwner(o.Name) || p.positions["organization\x00"+o.Name] != nil {
				continue
			}
		} else if o.Name == "" || !p.checkDuplicate(&o.Position, "name", "organization", o.Name) {
			continue
		}
		desired := o.Organization
		if len(desired.VariableOverrides) == 0 {
			desired.VariableOverrides = nil
		}
		current := p.view.Organization(desired.Name)
		if current != nil {
			desired.ID, desired.Meta = current.ID, current.Meta
			desired.Notes = p.notes(desired.Notes, current.Notes)
		} else {
			desired.ID = p.opts.NewID()
			desired.Notes = p.notes(desired.Notes, nil)
		}
		p.put(catalog.Op{Organization: &desired}, desired.Name, current, &desired, desired.Version, step{pos: &o.Position})
	}
}

// notes returns the notes of an object with the IDs of its existing notes, which stay if the file
// has no list.
func (p *planner) notes(desired, current []catalog.Note) []catalog.Note {
	if desired == nil {
		return current
	}
	current = slices.Clone(current)
	notes := slices.Clone(desired)
	for i := range notes {
		n := &notes[i]
		if j := slices.IndexFunc(current, func(o catalog.Note) bool { return o.Date == n.Date && o.Text == n.Text }); j >= 0 {
			n.ID = current[j].ID
			current = slices.Delete(current, j, j+1)
		} else {
			n.ID = p.opts.NewID()
		}
	}
	return notes
}

func (p *planner) users() {
	for i := range p.doc.Users {
		u := &p.doc.Users[i]
		p.owners[u.Name] = true
		if u.Name == "" || !p.checkDuplicate(&u.Position, "name", "user", u.Name) {
			continue
		}
		desired := u.User
		current := p.view.UserByName(desired.Name)
		if current != nil {
			desired.ID, desired.Meta = current.ID, current.Meta
		} else {
			desired.ID = p.opts.NewID()
		}
		p.put(catalog.Op{User: &desired}, desired.Name, current, &desired, desired.Version, step{pos: &u.Position})
	}
}

// found contains the objects in the view that match an entry: by ID, and by what makes it unique
// otherwise.
type found[T any] struct {
	kind        catalog.Kind
	byID, byKey *T
	id          func(*T) string
	key         func(*T) string
}

// identify returns the existing object of an entry, or nil for a new one. If the file contradicts
// itself or the view, it reports that and ok is false. id is cleared if it belongs to another
// object and the entry has a soft ID.
func identify[T any](p *planner, pos *Position, id *string, soft bool, f found[T]) (current *T, ok bool) {
	if f.byKey != nil && f.id(f.byKey) != *id && p.entries[catalog.Ref{Kind: f.kind, ID: f.id(f.byKey)}] {
		f.byKey = nil // another entry has its id and renames it
	}
	switch {
	case *id == "", soft && f.byKey != nil:
		return f.byKey, true
	case soft && f.byID != nil && (p.keys[f.key(f.byID)] || p.named[catalog.Ref{Kind: f.kind, ID: *id}]):
		*id = ""
		return nil, true
	case f.byKey != nil && f.byID == nil:
		p.problem(pos, "id", fmt.Sprintf("the %s has the ID %q, which can't be changed to %q", f.kind, f.id(f.byKey), *id),
			"remove id, or use the current one")
		return nil, false
	}
	return f.byID, true
}

func packageKeyOf(k *catalog.Package) string {
	return k.Owner + "\x00" + string(k.Type) + "\x00" + k.Name
}

func collectionKeyOf(c *catalog.Collection) string {
	return c.Owner + "\x00" + c.Domain + "\x00" + c.Pattern
}

// readIDs records the IDs of entries, and what makes those with soft IDs unique, so that an object
// of another entry isn't mistaken for a renamed one.
func (p *planner) readIDs() {
	for _, k := range p.doc.Packages {
		if k.SoftID {
			p.keys[packageKeyOf(&catalog.Package{Owner: cmp.Or(k.Owner, p.opts.Owner), Type: k.Type, Name: k.Name})] = true
		} else if k.ID != "" {
			p.entries[catalog.Ref{Kind: catalog.KindPackage, ID: k.ID}] = true
		}
	}
	for _, c := range p.doc.Collections {
		if c.SoftID {
			p.keys[collectionKeyOf(&catalog.Collection{Owner: cmp.Or(c.Owner, p.opts.Owner), Domain: c.Domain, Pattern: c.Pattern})] = true
		} else if c.ID != "" {
			p.entries[catalog.Ref{Kind: catalog.KindCollection, ID: c.ID}] = true
		}
	}
	for _, x := range p.doc.Pixels {
		if x.ID != "" {
			p.entries[catalog.Ref{Kind: catalog.KindPixel, ID: x.ID}] = true
		}
	}
}

func (p *planner) collections() {
	for _, c := range p.doc.Collections {
		owner := p.ownerOf(c.Owner, &c.Position)
		if owner == "" || c.Pattern == "" || !p.checkDuplicate(&c.Position, "pattern", "collection", owner, c.Domain, c.Pattern) {
			continue
		}
		if c.ID != "" && !c.SoftID && !p.checkDuplicate(&c.Position, "id", "collection id", c.ID) {
			continue
		}
		desired := c.Collection
		desired.Owner = owner
		current, ok := identify(p, &c.Position, &desired.ID, c.SoftID, found[catalog.Collection]{
			kind: catalog.KindCollection, byID: p.view.Collection(desired.ID), byKey: p.collection(owner, desired.Domain, desired.Pattern),
			id:  func(c *catalog.Collection) string { return c.ID },
			key: collectionKeyOf,
		})
		if !ok {
			continue
		}
		s := step{pos: &c.Position, owner: owner}
		if desired.Domain != "" {
			s.attach = []claim{{owner, desired.Domain}}
			p.addImpliedClaim(claim{owner, desired.Domain}, &c.Position, "domain")
		}
		if current != nil {
			desired.ID, desired.Meta = current.ID, current.Meta
		} else if desired.ID == "" {
			desired.ID = p.opts.NewID()
		}
		p.put(catalog.Op{Collection: &desired}, collectionName(&desired), current, &desired, desired.Version, s)
	}
}

// collection returns the collection with an owner, domain and pattern.
func (p *planner) collection(owner, domain, pattern string) *catalog.Collection {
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

func (p *planner) pixels() {
	for _, x := range p.doc.Pixels {
		owner := p.ownerOf(x.Owner, &x.Position)
		if owner == "" || x.Name == "" || !p.checkDuplicate(&x.Position, "name", "pixel", owner, x.Name) {
			continue
		}
		if x.ID != "" && !p.checkDuplicate(&x.Position, "id", "pixel id", x.ID) {
			continue
		}
		desired := x.Pixel
		desired.Owner, desired.Domains = owner, slices.Clone(x.Domains)
		current, ok := identify(p, &x.Position, &desired.ID, false, found[catalog.Pixel]{
			kind: catalog.KindPixel, byID: p.view.Pixel(desired.ID), byKey: p.view.PixelByName(owner, desired.Name),
			id: func(x *catalog.Pixel) string { return x.ID },
		})
		if !ok {
			continue
		}
		if current != nil {
			p.named[catalog.Ref{Kind: catalog.KindPixel, ID: current.ID}] = true
		}
		s := step{pos: &x.Position, owner: owner}
		for j, name := range desired.Domains {
			s.attach = append(s.attach, claim{owner, name})
			p.addImpliedClaim(claim{owner, name}, &x.Position, indexed("domains", j))
		}
		if x.Package != "" {
			if desired.PackageID, ok = p.packageNamed(owner, x.Package, &x.Position, "package_id"); !ok {
				continue
			}
		}
		if current != nil {
			desired.ID, desired.Meta = current.ID, current.Meta
		} else if desired.ID == "" {
			desired.ID = p.freeID(catalog.KindPixel, p.ids().Pixel(owner, desired.Name))
		}
		p.put(catalog.Op{Pixel: &desired}, owner+"/"+desired.Name, current, &desired, desired.Version, s)
	}
}

// freeID returns the ID that continues counts, or a new one if it is empty or another entry has it.
func (p *planner) freeID(kind catalog.Kind, id string) string {
	if ref := (catalog.Ref{Kind: kind, ID: id}); id == "" || p.named[ref] || p.entries[ref] {
		return p.opts.NewID()
	}
	return id
}

// packageNamed returns the ID of an owner's package in the file or the view, by NAME or TYPE/NAME. If ok is false, an
// error was reported, at the field or at the package.
func (p *planner) packageNamed(owner, name string, pos *Position, field string) (id string, ok bool) {
	find := func(kind catalog.PackageType, name string) bool {
		key := packageKey{owner, kind, name}
		if planned, ok := p.packageID[key]; ok {
			id = planned
			return true
		}
		if k := p.view.PackageByName(key.owner, key.kind, key.name); k != nil {
			id = k.ID
			return true
		}
		return false
	}
	if kind, name, ok := strings.Cut(name, "/"); ok && slices.Contains(packageTypes, kind) {
		if find(catalog.PackageType(kind), name) {
			return id, id != "" // "": that package is broken
		}
	}
	var found []string
	for _, kind := range packageTypes {
		if find(catalog.PackageType(kind), name) {
			found = append(found, kind+"/"+name)
		}
	}
	switch {
	case len(found) == 1:
		return id, id != ""
	case len(found) > 1:
		p.problem(pos, field, fmt.Sprintf("%s has several packages named %q", owner, name), "use one of "+strings.Join(found, ", "))
	case !p.incomplete:
		p.problem(pos, field, fmt.Sprintf("%s has no package named %q", owner, name), "add it to packages, or remove package here")
	}
	return "", false
}

// networks plans the entries, which are identified by asn or cidr. If the file has networks, others
// are pruned.
func (p *planner) networks() {
	for i := range p.doc.Networks {
		n := &p.doc.Networks[i]
		if !p.checkDuplicate(&n.Position, "", "network", n.Name()) {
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
	if !p.opts.Prune || len(p.doc.Networks) == 0 {
		return
	}
	for n := range p.view.Networks() {
		p.drop(catalog.KindNetwork, n.ID, n.Name(), n, n.Version)
	}
}
