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
// the exclusions of their events: see [withExclusions]. Renamed packages keep the name of their program: see
// [Package.KeepProgramName].
//
// out contains the operations to propose, and from[i] the index in ops to which out[i] belongs.
// errs lists domains and exclusions that can't be transferred, by the index in ops.
func Transfers(v *View, ops []Op) (out []Op, from []int, errs []*Error) {
	ops = withProgramNames(v, ops)

	t := transfers{view: v, ops: ops, first: len(ops), detached: map[int]bool{}, moving: map[claimKey][]int{}}
	for i := range ops {
		if after, ok := ops[i].object(); ok && after != nil {
			t.findNames(i, after)
			t.findDomains(i, after)
		}
	}

	out, from, errs = t.complete()
	if len(errs) > 0 {
		return out, from, errs
	}
	return withExclusions(v, out, from)
}

// claimKey identifies an owner's claim on a domain name, and its new owner.
type claimKey struct{ owner, name, to string }

// transfers finds the extra operations that must precede a change, to detach objects and to move claims. The change's own
// operations are identified by their index in ops.
type transfers struct {
	view *View
	ops  []Op

	first    int                // the first operation that needs others before it, or len(ops)
	detached map[int]bool       // the operations whose objects are detached first
	claims   []claimKey         // the claims to transfer, in the order of the operations
	moving   map[claimKey][]int // the operations that take the domain along
	lastPuts map[Ref]int        // see lastPut; nil until it is needed
}

// findDomains records the domains that operation i moves to another owner. after is the object that the operation writes.
func (t *transfers) findDomains(i int, after object) {
	from, oldDomains := Served(t.view.find(after.kind(), after.id()))
	to, newDomains := Served(after)
	if from == "" || from == to {
		return
	}

	for _, name := range newDomains {
		if !slices.Contains(oldDomains, name) {
			continue
		}

		key := claimKey{owner: from, name: name, to: to}
		if t.moving[key] == nil {
			t.claims = append(t.claims, key)
		}
		t.moving[key] = append(t.moving[key], i)
		t.detached[i] = true
		t.first = min(t.first, i)
	}
}

// findNames finds the objects whose names operation i takes. If a later operation renames such an object, the object is marked to
// be detached first. after is the object that operation i writes.
func (t *transfers) findNames(i int, after object) {
	for _, name := range Names(after) {
		holder := t.view.db.tables[kindIndex(name.kind)][name.index].Get(name.key)
		if holder == nil || holder.id() == after.id() {
			continue
		}

		j := t.lastPut(holder)
		if j <= i {
			continue
		}

		later, _ := t.ops[j].object()
		if !slices.Contains(Names(later), name) {
			t.detached[j] = true
			t.first = min(t.first, i)
		}
	}
}

// lastPut returns the last operation that puts an object, or 0 if none does.
func (t *transfers) lastPut(o object) int {
	if t.lastPuts == nil {
		t.lastPuts = make(map[Ref]int, len(t.ops))
		for i := range t.ops {
			if put, ok := t.ops[i].object(); ok && put != nil {
				t.lastPuts[Ref{Kind: put.kind(), ID: put.id()}] = i
			}
		}
	}
	return t.lastPuts[Ref{Kind: o.kind(), ID: o.id()}]
}

// Name is a name that only one object of a kind can have.
type Name struct {
	kind  Kind
	index int // in schema
	key   string
}

// Names returns the names of a package, a pixel or a collection: the name that is unique within its owner, and
// the names under which it is served.
func Names(o any) (names []Name) {
	owner, _ := Served(o)
	if owner == "" {
		return nil
	}

	obj := o.(object)
	indexes := schema[kindIndex(obj.kind())]
	for i := 1; i < len(indexes); i++ { // the first is by ID
		for _, key := range indexes[i].keysOf(obj, nil) {
			names = append(names, Name{kind: obj.kind(), index: i, key: key})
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

// complete returns the change's operations, plus the operations that detach objects and transfer claims. The
// results are as in [Transfers].
func (t *transfers) complete() (out []Op, from []int, errs []*Error) {
	from = make([]int, len(t.ops))
	for i := range from {
		from[i] = i
	}
	if len(t.detached) == 0 {
		return t.ops, from, nil
	}

	out = slices.Clone(t.ops)
	var steps []Op
	var stepsFrom []int
	for _, i := range slices.Sorted(maps.Keys(t.detached)) {
		steps = append(steps, t.detach(&out[i]))
		stepsFrom = append(stepsFrom, i)
	}

	for _, key := range t.claims {
		ops, err := t.moveClaim(key)
		if err != nil {
			errs = append(errs, err)
		}
		for _, op := range ops {
			steps = append(steps, op)
			stepsFrom = append(stepsFrom, t.moving[key][0])
		}
	}

	return slices.Insert(out, t.first, steps...), slices.Insert(from, t.first, stepsFrom...), errs
}

// moveClaim returns the operations that give a claim to its new owner. If the new owner already has an unused claim on the same
// domain, that claim is deleted first.
func (t *transfers) moveClaim(key claimKey) (ops []Op, err *Error) {
	claim := t.view.Claim(key.owner, key.name)
	if claim == nil {
		return nil, nil
	}

	if other := t.leftBehind(key); other != "" {
		return nil, t.inUse(key, "%s also serves %s, and a domain has one owner; transfer both together, or leave the domain out", key.name, other)
	}

	if replaced := t.view.Claim(key.to, key.name); replaced != nil {
		if t.view.Attachments(key.to, key.name) > 0 {
			return nil, t.inUse(key, "%s has added %s too, and uses it; remove it there, or leave the domain out", key.to, key.name)
		}
		ops = append(ops, Op{Delete: &Ref{Kind: KindDomain, ID: replaced.ID}, IfVersion: &replaced.Version})
	}

	moved := *claim
	moved.Owner = key.to
	if moved.ClaimedAs == "" {
		moved.ClaimedAs = key.owner // the TXT record that proves the claim stays valid
	}
	return append(ops, Op{Domain: &moved, IfVersion: &claim.Version}), nil
}

// detach returns an operation that detaches op's object from its domains, removes the data that depends on those domains, and
// gives the object temporary names that can't conflict with others. op must run afterwards, and writes the complete object again.
// detach modifies op for that purpose.
func (t *transfers) detach(op *Op) Op {
	// The first operation on the object checks its version.
	step := Op{IfVersion: op.IfVersion}
	op.IfVersion = nil

	temporary := "transfer-" + NewID()
	switch {
	case op.Package != nil:
		stored := t.view.Package(op.Package.ID)
		step.Package = stored.detached(temporary)
		op.Package = op.Package.withRouteTimesOf(stored)

	case op.Pixel != nil:
		step.Pixel = clone(t.view.Pixel(op.Pixel.ID))
		step.Pixel.Name = temporary
		step.Pixel.Domains = nil

	default:
		step.Collection = clone(t.view.Collection(op.Collection.ID))
		step.Collection.Pattern = temporary
		step.Collection.Domain = ""
	}
	return step
}

// detached returns a copy of the package without domains and routes, in which temporary replaces all names.
func (p *Package) detached(temporary string) *Package {
	detached := *p
	detached.Name = temporary
	detached.Domains = nil
	detached.Routes = nil

	if p.Image != nil {
		detached.Image = new(*p.Image)
		detached.Image.Name = temporary
	}
	if p.Index != nil {
		detached.Index = &PythonProject{Project: temporary, RepositoryURL: PyPI, PlainHTTP: p.Index.PlainHTTP}
	}
	return &detached
}

// withRouteTimesOf returns a copy of the package in which routes without a creation time get the time of the stored route. Apply
// can't find these times after the package was detached.
func (p *Package) withRouteTimesOf(stored *Package) *Package {
	with := *p
	with.Routes = slices.Clone(p.Routes)
	for i := range with.Routes {
		r := &with.Routes[i]
		j := slices.IndexFunc(stored.Routes, func(o Route) bool { return o.ID == r.ID })
		if j >= 0 && r.CreatedAt.IsZero() {
			r.CreatedAt = stored.Routes[j].CreatedAt
		}
	}
	return &with
}

// leftBehind names an object of the old owner that would still use a domain after its transfer, or returns "".
func (t *transfers) leftBehind(key claimKey) string {
	if t.view.Attachments(key.owner, key.name) == len(t.moving[key]) {
		return ""
	}

	moves := func(o object) bool {
		return slices.ContainsFunc(t.moving[key], func(i int) bool {
			moving, _ := t.ops[i].object()
			return moving.kind() == o.kind() && moving.id() == o.id()
		})
	}
	stays := func(o object) bool {
		_, domains := Served(o)
		return slices.Contains(domains, key.name) && !moves(o)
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

// inUse returns the error for a claim that can't be transferred. It belongs to the first operation that needs the claim.
func (t *transfers) inUse(key claimKey, format string, args ...any) *Error {
	op := t.moving[key][0]
	o, _ := t.ops[op].object()

	e := &Error{Code: CodePublicDomainInUse, Op: op, Kind: o.kind(), Object: printable(o.label()), Field: "domain", Message: fmt.Sprintf(format, args...)}
	if p, ok := o.(*Package); ok {
		e.Field = at("domains", p.domainIndex(key.name), "name")
	}
	return e
}
