package document

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func (p *planner) planPackages() {
	for _, k := range p.doc.Packages {
		owner := p.addOwner(k.Owner, &k.Position)
		if owner == "" {
			continue
		}
		if k.Type == "" || k.Name == "" { // already reported; the rest can't be checked
			for _, t := range catalog.PackageTypes() {
				p.packagesByKey[packageKey{owner, t, k.Name}] = &catalog.Package{Owner: owner, Type: t, Name: k.Name}
			}
			continue
		}

		unique := p.register(&k.Position, "name", "package", owner, string(k.Type), k.Name)
		if unique && k.ID != "" && !k.SoftID {
			unique = p.register(&k.Position, "id", "package id", k.ID)
		}
		if unique {
			p.planPackage(k, owner)
		}
	}
}

func (p *planner) planPackage(k *Package, owner string) {
	key := packageKey{owner, k.Type, k.Name}
	desired := copyFor(k, owner)

	current, ok := identify(p, &k.Position, &desired.ID, k.SoftID, matches[catalog.Package]{
		kind:  catalog.KindPackage,
		byID:  p.view.Package(k.ID),
		byKey: p.view.PackageByName(owner, k.Type, k.Name),
		id:    func(k *catalog.Package) string { return k.ID },
		key:   packageKeyOf,
	})
	if !ok {
		p.packagesByKey[key] = &catalog.Package{Owner: owner, Type: k.Type, Name: k.Name}
		return
	}

	s := step{pos: &k.Position, owner: owner}
	p.planHosts(&s, listedDomains(k, current), desired)

	earlier := current
	if current != nil {
		p.keep(catalog.KindPackage, current.ID)
		p.keepDomainLimits(k, current, desired)
		keepProxying(k, current, desired)
		inherit(current, desired)
	} else {
		if desired.ID == "" {
			desired.ID = p.freeID(catalog.KindPackage, p.ids().Package(desired))
		}
		earlier = p.keptFor(desired)
	}

	keepFlags(k, earlier, desired)
	keepReleases(k, earlier, desired)
	desired.Events = eventAccessAfter(k, earlier)
	desired.Telemetry = k.TelemetryChange.Apply(earlier.TelemetrySettings())
	desired.Notes = p.notesWithIDs(desired.Notes, earlier.Notes)
	p.setNewIDs(desired)
	p.setUploadTimes(current, desired)

	p.packagesByKey[key] = desired
	p.packagesByID[desired.ID] = desired

	discardsNotes := current == nil && len(earlier.Notes) > 0 && len(desired.Notes) == 0
	p.put(catalog.Op{Package: desired, DiscardNotes: discardsNotes}, packageName(desired), current, desired, desired.Version, s)
}

// planHosts divides the names that an entry lists into the package's domains, which need claims, and its default host.
func (p *planner) planHosts(s *step, names []string, desired *catalog.Package) {
	desired.Domains = nil
	for i, name := range names {
		if p.view.MeansDefaultHost(desired, name, p.opts.BaseDomain) {
			continue
		}

		p.requireClaim(s, name, indexed("domains", i))
		desired.Domains = append(desired.Domains, catalog.PackageDomain{Name: name})
		s.domainIndexes = append(s.domainIndexes, i)
	}
	desired.ListDefaultHost(len(desired.Domains) < len(names))
}

// fieldOfEntry translates a field of the catalog's object to the field of the file's entry. The indexes of domains may differ,
// because only the entry lists the default host among them.
func (s *step) fieldOfEntry(field string) string {
	for stored, listed := range s.domainIndexes {
		if rest, ok := strings.CutPrefix(field, indexed("domains", stored)); ok {
			return indexed("domains", listed) + rest
		}
	}
	return field
}

// keptFor returns the withdrawals and notes that the desired package regains if it was deleted earlier, in an otherwise empty
// package. The plan shows them, and the file changes them as if the package had never been deleted.
func (p *planner) keptFor(desired *catalog.Package) *catalog.Package {
	d := p.ids().View().KeptFor(desired)
	isOfOtherEntry := d != nil && d.ID != desired.ID && p.fixedIDs[catalog.Ref{Kind: catalog.KindPackage, ID: d.ID}]
	if d == nil || isOfOtherEntry {
		return new(catalog.Package)
	}
	return &catalog.Package{Withdrawn: d.Kept.Withdrawn, Notes: d.Kept.Notes}
}

// copyFor returns a copy of an entry's package, with the owner and any missing image repository filled in. The caller may modify
// the copy's routes and files.
func copyFor(k *Package, owner string) *catalog.Package {
	desired := k.Package
	desired.Owner = owner
	desired.Routes = slices.Clone(k.Routes)
	if k.Index != nil {
		desired.Index = new(*k.Index)
		desired.Index.Files = slices.Clone(k.Index.Files)
	}

	if desired.Image != nil && desired.Image.Repository == "" {
		image := *desired.Image
		image.Repository = defaultRepository(owner, desired.Name)
		desired.Image = &image
	}
	return &desired
}

// inherit completes a desired package with the IDs and times of the current one, and with the lists that the file leaves out.
func inherit(current, desired *catalog.Package) {
	desired.ID, desired.Meta = current.ID, current.Meta
	keepDomainIDs(current, desired)
	keepRouteIDs(current, desired)
	desired.Index = withUploadTimes(desired.Index, current.Index, "", "")

	// People also add and hide public counts on the admin pages.
	if desired.PublicCounts == nil {
		desired.PublicCounts = current.PublicCounts
	}
	if desired.HiddenPublicCounts == nil {
		desired.HiddenPublicCounts = current.HiddenPublicCounts
	}
}

// setUploadTimes dates the files of a new or changed Python project, unless the document dates them. current may be nil.
func (p *planner) setUploadTimes(current, desired *catalog.Package) {
	now := uploadTime(p.opts.Now)
	if current == nil {
		desired.Index = withUploadTimes(desired.Index, nil, now, now)
	} else if !same(current, desired) {
		desired.Index = withUploadTimes(desired.Index, current.Index, now, uploadTime(current.UpdatedAt))
	}
}

func uploadTime(t time.Time) string { return t.UTC().Truncate(time.Second).Format(time.RFC3339) }

// withUploadTimes returns the desired project with its missing upload times filled in. A file gets the upload time of the same
// file in current. It gets ifUndated if current lists the file without a time, and ifNew if current doesn't list the file.
func withUploadTimes(desired, current *catalog.PythonProject, ifNew, ifUndated string) *catalog.PythonProject {
	if desired == nil || len(desired.Files) == 0 {
		return desired
	}

	type file struct{ name, domain, url, hash string }
	uploaded := map[file]string{}
	if current != nil {
		for i := range current.Files {
			f := &current.Files[i]
			uploaded[file{f.FileName, f.Domain, f.URL, f.Hash}] = cmp.Or(f.UploadTime, ifUndated)
		}
	}

	dated := *desired
	dated.Files = slices.Clone(desired.Files)
	for i := range dated.Files {
		f := &dated.Files[i]
		at, ok := uploaded[file{f.FileName, f.Domain, f.URL, f.Hash}]
		if !ok {
			at = ifNew
		}
		f.UploadTime = cmp.Or(f.UploadTime, at)
	}
	return &dated
}

// defaultRepository returns the repository of an image for which the file has none.
func defaultRepository(owner, name string) string {
	if strings.Contains(name, "/") {
		return name
	}
	return owner + "/" + name
}

// keepDomainIDs copies the IDs and times of existing domains to desired.
func keepDomainIDs(current, desired *catalog.Package) {
	for i := range desired.Domains {
		d := &desired.Domains[i]
		j := slices.IndexFunc(current.Domains, func(o catalog.PackageDomain) bool { return o.Name == d.Name })
		if j >= 0 {
			*d = current.Domains[j]
		}
	}
}

// keepRouteIDs copies the IDs and times of existing routes to desired.
func keepRouteIDs(current, desired *catalog.Package) {
	type key struct{ domain, path string }
	unmatched := make(map[key][]*catalog.Route, len(current.Routes))
	for i := range current.Routes {
		r := &current.Routes[i]
		k := key{r.Domain, r.IncomingPath}
		unmatched[k] = append(unmatched[k], r)
	}

	takeID := func(r *catalog.Route, k key) {
		old := unmatched[k][0]
		unmatched[k] = unmatched[k][1:]
		r.ID, r.CreatedAt = old.ID, old.CreatedAt
	}

	for i := range desired.Routes {
		r := &desired.Routes[i]
		k := key{r.Domain, r.IncomingPath}
		if len(unmatched[k]) > 0 {
			takeID(r, k)
		}
	}

	// A new regular expression is treated as a correction of a removed expression, and takes over its route's ID and age. So it
	// keeps its rank: expressions that match the same path are tried in the order of their age.
	for i := range desired.Routes {
		r := &desired.Routes[i]
		if r.ID != "" || r.Kind != catalog.RegexpRoute {
			continue
		}

		for _, o := range current.Routes {
			k := key{o.Domain, o.IncomingPath}
			isCorrected := o.Kind == r.Kind && o.Domain == r.Domain && len(unmatched[k]) > 0
			if isCorrected {
				takeID(r, k)
				break
			}
		}
	}
}

// setNewIDs sets the IDs and times of new domains and routes.
func (p *planner) setNewIDs(desired *catalog.Package) {
	for i := range desired.Domains {
		d := &desired.Domains[i]
		if d.ID == "" {
			d.ID, d.CreatedAt = p.opts.NewID(), p.opts.Now
		}
	}

	for i := range desired.Routes {
		r := &desired.Routes[i]
		if r.ID == "" {
			r.ID, r.CreatedAt = p.opts.NewID(), p.opts.Now
		}
	}
}

// mayHaveCreated reports whether a collection may have created a package at the first pull: an image
// with a matching name on the collection's registry and host. Such packages aren't pruned, because
// the file has no entry for them.
func (p *planner) mayHaveCreated(c *catalog.Collection, k *catalog.Package) bool {
	isImage := k.Type == catalog.Docker && k.Image != nil
	sameOwner := c.Owner == "" || c.Owner == k.Owner
	if !isImage || !sameOwner || k.Image.Registry != c.Registry {
		return false
	}

	bothOnDefaultHost := len(k.Domains) == 0 && c.Domain == ""
	sameDomain := len(k.Domains) == 1 && k.Domains[0].Name == c.Domain
	sameHost := bothOnDefaultHost || sameDomain
	return sameHost && p.opts.Includes(c.Pattern, k.Image.PublicName())
}
