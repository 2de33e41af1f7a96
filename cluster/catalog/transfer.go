package catalog

import (
	"fmt"
	"maps"
	"slices"
)

// Transfers completes operations that transfer packages, pixels or collections to another
// owner, so that their domains are transferred too. A claim can't change its owner while it is
// in use, and an object can't use another owner's claim. So the objects are first detached from
// their domains, then the claims are transferred, and then the objects are attached again. All
// of this must be in one command, so that no intermediate state is visible and no request
// fails.
//
// In the same way, objects that exchange names first get temporary ones. Packages also get
// the exclusions of their events: see [withExclusions].
//
// out contains the operations to propose, and from[i] the index in ops to which out[i] belongs.
// errs lists domains and exclusions that can't be transferred, by the index in ops.
func Transfers(v *View, ops []Op) (out []Op, from []int, errs []*Error) {
	t := transfers{view: v, ops: ops, first: len(ops), detached: map[int]bool{}, moving: map[claimKey][]int{}}
	for i := range ops {
		t.find(i)
	}
	if t.first == len(ops) {
		from = make([]int, len(ops))
		for i := range from {
			from[i] = i
		}
		return withExclusions(v, ops, from)
	}

	out, from, errs = t.complete(slices.Clone(ops))
	if len(errs) > 0 {
		return out, from, errs
	}
	return withExclusions(v, out, from)
}

// claimKey identifies an owner's claim on a domain name, and its new owner.
type claimKey struct{ owner, name, to string }

type transfers struct {
	view     *View
	ops      []Op
	first    int          // the first operation that needs others before it
	detached map[int]bool // the operations whose objects are detached first
	order    []claimKey
	moving   map[claimKey][]int // the operations that take the domain along
	changes  map[Ref]int        // the operation that changes an object; nil until it is needed
}

// find records the domains that the i-th operation transfers, and the names that it takes from
// objects which get another one later.
func (t *transfers) find(i int) {
	after, ok := t.ops[i].object()
	if !ok || after == nil {
		return
	}
	from, before := Served(t.view.find(after.kind(), after.id()))
	to, names := Served(after)
	t.findNames(i, after)
	if from == "" || from == to {
		return
	}
	for _, name := range names {
		if slices.Contains(before, name) {
			key := claimKey{from, name, to}
			if t.moving[key] == nil {
				t.order = append(t.order, key)
			}
			t.moving[key] = append(t.moving[key], i)
			t.detached[i] = true
			t.first = min(t.first, i)
		}
	}
}

// findNames notes the objects whose names the i-th operation takes and that get others later.
func (t *transfers) findNames(i int, after object) {
	for _, name := range Names(after) {
		holder, _ := t.view.db.tables[kindIndex(name.kind)][name.index].Get(name.key)
		if holder == nil || holder.id() == after.id() {
			continue
		}
		if t.changes == nil {
			t.changes = make(map[Ref]int, len(t.ops))
			for j := range t.ops {
				if o, ok := t.ops[j].object(); ok && o != nil {
					t.changes[Ref{Kind: o.kind(), ID: o.id()}] = j
				}
			}
		}
		j := t.changes[Ref{Kind: name.kind, ID: holder.id()}]
		if j <= i {
			continue
		}
		if later, _ := t.ops[j].object(); !slices.Contains(Names(later), name) {
			t.detached[j] = true
			t.first = min(t.first, i)
		}
	}
}

// Name is a name that only one object of a kind can have.
type Name struct {
	kind  Kind
	index int // in schema
	key   string
}

// Names returns the names of a package, a pixel or a collection: its own for its owner, and those
// under which it is served.
func Names(o any) (names []Name) {
	if owner, _ := Served(o); owner == "" {
		return nil
	}
	kind := o.(object).kind()
	for i, index := range schema[kindIndex(kind)][1:] { // without the id
		for _, key := range index.keysOf(o.(object), nil) {
			names = append(names, Name{kind, i + 1, key})
		}
	}
	return names
}

// Served returns the owner of a package, a pixel or a collection, and the domains that serve it.
// For other objects the owner is empty.
func Served(object any) (owner string, domains []string) {
	switch o := object.(type) {
	case *Package:
		for _, d := range o.Domains {
			domains = append(domains, d.Name)
		}
		return o.Owner, domains
	case *Pixel:
		return o.Owner, o.Domains
	case *Collection:
		if o.Domain != "" {
			domains = []string{o.Domain}
		}
		return o.Owner, domains
	}
	return "", nil
}

func (t *transfers) complete(out []Op) ([]Op, []int, []*Error) {
	var errs []*Error
	var steps []Op
	var from []int
	add := func(i int, op Op) { steps, from = append(steps, op), append(from, i) }
	for _, i := range slices.Sorted(maps.Keys(t.detached)) {
		add(i, t.release(&out[i]))
	}
	for _, key := range t.order {
		i := t.moving[key][0]
		claim := t.view.Claim(key.owner, key.name)
		if claim == nil {
			continue
		}
		if other := t.remaining(key); other != "" {
			errs = append(errs, t.refuse(i, key.name, "%s also serves %s, and a domain has one owner; transfer both together, or leave the domain out", key.name, other))
			continue
		}
		if own := t.view.Claim(key.to, key.name); own != nil {
			if t.view.Attachments(key.to, key.name) > 0 {
				errs = append(errs, t.refuse(i, key.name, "%s has added %s too, and uses it; remove it there, or leave the domain out", key.to, key.name))
				continue
			}
			add(i, Op{Delete: &Ref{Kind: KindDomain, ID: own.ID}, IfVersion: &own.Version})
		}
		moved := *claim
		moved.Owner = key.to
		if moved.ClaimedAs == "" {
			moved.ClaimedAs = key.owner // the TXT record that proves the claim stays valid
		}
		add(i, Op{Domain: &moved, IfVersion: &claim.Version})
	}
	all := make([]int, 0, len(out)+len(steps))
	for i := range out {
		if i == t.first {
			all = append(all, from...)
		}
		all = append(all, i)
	}
	return slices.Insert(out, t.first, steps...), all, errs
}

// release returns an operation that detaches an object from its domains. Dependent data is
// removed too, and the object gets temporary names that can't conflict with others. op restores
// all of it.
func (t *transfers) release(op *Op) Op {
	version := op.IfVersion
	op.IfVersion = nil // the first operation checks it
	temporary := "transfer-" + NewID()
	switch {
	case op.Package != nil:
		was := t.view.Package(op.Package.ID)
		after := *op.Package
		after.Routes = slices.Clone(after.Routes)
		for i := range after.Routes {
			r := &after.Routes[i]
			if j := slices.IndexFunc(was.Routes, func(o Route) bool { return o.ID == r.ID }); j >= 0 && r.CreatedAt.IsZero() {
				r.CreatedAt = was.Routes[j].CreatedAt
			}
		}
		op.Package = &after
		p := *was
		p.Name, p.Domains, p.Routes = temporary, nil, nil
		if p.Image != nil {
			image := *p.Image
			image.Name, p.Image = temporary, &image
		}
		if p.Index != nil {
			p.Index = &PythonProject{Project: temporary, RepositoryURL: PyPI, PlainHTTP: p.Index.PlainHTTP}
		}
		return Op{Package: &p, IfVersion: version}
	case op.Pixel != nil:
		p := *t.view.Pixel(op.Pixel.ID)
		p.Name, p.Domains = temporary, nil
		return Op{Pixel: &p, IfVersion: version}
	default:
		c := *t.view.Collection(op.Collection.ID)
		c.Domain, c.Pattern = "", temporary
		return Op{Collection: &c, IfVersion: version}
	}
}

// remaining returns an object that would still use a domain after its transfer, or "".
func (t *transfers) remaining(key claimKey) string {
	if t.view.Attachments(key.owner, key.name) == len(t.moving[key]) {
		return ""
	}
	stays := func(o object) bool {
		_, names := Served(o)
		return slices.Contains(names, key.name) && !slices.ContainsFunc(t.moving[key], func(i int) bool {
			moving, _ := t.ops[i].object()
			return moving.kind() == o.kind() && moving.id() == o.id()
		})
	}
	for p := range t.view.PackagesOf(key.owner) {
		if stays(p) {
			return "package " + p.label()
		}
	}
	for p := range t.view.PixelsOf(key.owner) {
		if stays(p) {
			return "pixel " + p.label()
		}
	}
	for c := range t.view.CollectionsOf(key.owner) {
		if stays(c) {
			return "collection " + c.label()
		}
	}
	return ""
}

func (t *transfers) refuse(op int, name, format string, args ...any) *Error {
	o, _ := t.ops[op].object()
	e := &Error{Code: CodePublicDomainInUse, Op: op, Kind: o.kind(), Object: printable(o.label()), Field: "domain", Message: fmt.Sprintf(format, args...)}
	if p, ok := o.(*Package); ok {
		e.Field = at("domains", slices.IndexFunc(p.Domains, func(d PackageDomain) bool { return d.Name == name }), "name")
	}
	return e
}
