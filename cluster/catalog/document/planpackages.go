package document

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func (p *planner) packages() {
	for _, k := range p.doc.Packages {
		owner := p.ownerOf(k.Owner, &k.Position)
		if owner == "" {
			continue
		}
		if k.Type == "" || k.Name == "" { // already reported; the rest can't be checked
			for _, kind := range packageTypes {
				p.packageID[packageKey{owner, catalog.PackageType(kind), k.Name}] = ""
			}
			continue
		}
		if !p.checkDuplicate(&k.Position, "name", "package", owner, string(k.Type), k.Name) {
			continue
		}
		if k.ID != "" && !k.SoftID && !p.checkDuplicate(&k.Position, "id", "package id", k.ID) {
			continue
		}
		p.pkg(k, owner)
	}
}

func (p *planner) pkg(k *Package, owner string) {
	key := packageKey{owner, k.Type, k.Name}
	id := k.ID
	current, ok := identify(p, &k.Position, &id, k.SoftID, found[catalog.Package]{
		kind: catalog.KindPackage, byID: p.view.Package(k.ID), byKey: p.view.PackageByName(owner, k.Type, k.Name),
		id:  func(k *catalog.Package) string { return k.ID },
		key: packageKeyOf,
	})
	if !ok {
		p.packageID[key] = ""
		return
	}
	if current != nil {
		p.named[catalog.Ref{Kind: catalog.KindPackage, ID: current.ID}] = true
	}
	s := step{pos: &k.Position, owner: owner}
	for i := range k.Domains {
		c := claim{owner, k.Domains[i].Name}
		s.attach = append(s.attach, c)
		p.addImpliedClaim(c, &k.Position, indexed("domains", i))
	}
	desired := k.Package
	desired.ID, desired.Owner = id, owner
	desired.Domains, desired.Routes = slices.Clone(k.Domains), slices.Clone(k.Routes)
	if desired.Image != nil && desired.Image.Repository == "" {
		image := *desired.Image
		image.Repository = defaultRepository(owner, desired.Name)
		desired.Image = &image
	}
	keepReleases(k, current, &desired)
	desired.Telemetry = k.TelemetryChange.Apply(cmp.Or(current, new(catalog.Package)).TelemetrySettings())
	if current != nil {
		desired.ID, desired.Meta = current.ID, current.Meta
		keepIDs(current, &desired)
		desired.Notes = p.notes(desired.Notes, current.Notes)
		if desired.PublicCounts == nil { // people add and hide them on pages
			desired.PublicCounts = current.PublicCounts
		}
		if desired.HiddenPublicCounts == nil {
			desired.HiddenPublicCounts = current.HiddenPublicCounts
		}
		desired.Index = withUploadTimes(desired.Index, current.Index, "", "")
	} else {
		desired.Notes = p.notes(desired.Notes, nil)
		if desired.ID == "" {
			desired.ID = p.freeID(catalog.KindPackage, p.ids().Package(&desired))
		}
	}
	p.packageID[key], p.packageOwner[desired.ID] = desired.ID, owner
	p.newIDs(&desired)
	if desired.Index != nil && len(desired.Index.Files) > 0 && p.opts.Format >= 4 {
		if now := uploadTime(p.opts.Now); current == nil {
			desired.Index = withUploadTimes(desired.Index, nil, now, now)
		} else if !same(current, &desired) {
			desired.Index = withUploadTimes(desired.Index, current.Index, now, uploadTime(current.UpdatedAt))
		}
	}
	p.put(catalog.Op{Package: &desired}, packageName(&desired), current, &desired, desired.Version, s)
}

func uploadTime(t time.Time) string { return t.UTC().Truncate(time.Second).Format(time.RFC3339) }

// withUploadTimes returns a project whose files have the upload times of the same files in current,
// unless they have others. Files that aren't in current get the time added, and those that have no time there
// the time known, when they existed.
func withUploadTimes(desired, current *catalog.PythonProject, added, known string) *catalog.PythonProject {
	if desired == nil || len(desired.Files) == 0 {
		return desired
	}
	type file struct{ name, domain, url, hash string }
	uploaded := map[file]string{}
	if current != nil {
		for i := range current.Files {
			f := &current.Files[i]
			uploaded[file{f.FileName, f.Domain, f.URL, f.Hash}] = cmp.Or(f.UploadTime, known)
		}
	}
	dated := *desired
	dated.Files = slices.Clone(desired.Files)
	for i := range dated.Files {
		f := &dated.Files[i]
		at, there := uploaded[file{f.FileName, f.Domain, f.URL, f.Hash}]
		if !there {
			at = added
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

// keepIDs copies the IDs and times of existing domains and routes to desired. A regular expression that
// isn't there any more was corrected, and the new one keeps its rank among those that match the same
// paths, which are tried in the order of their age.
func keepIDs(current, desired *catalog.Package) {
	for i := range desired.Domains {
		d := &desired.Domains[i]
		if j := slices.IndexFunc(current.Domains, func(o catalog.PackageDomain) bool { return o.Name == d.Name }); j >= 0 {
			*d = current.Domains[j]
		}
	}
	type key struct {
		domain, path string
	}
	known := make(map[key][]*catalog.Route, len(current.Routes))
	for i := range current.Routes {
		r := &current.Routes[i]
		k := key{r.Domain, r.IncomingPath}
		known[k] = append(known[k], r)
	}
	for i := range desired.Routes {
		r := &desired.Routes[i]
		k := key{r.Domain, r.IncomingPath}
		if old := known[k]; len(old) > 0 {
			r.ID, r.CreatedAt = old[0].ID, old[0].CreatedAt
			known[k] = old[1:]
		}
	}
	for i := range desired.Routes {
		r := &desired.Routes[i]
		if r.ID != "" || r.Kind != catalog.RegexpRoute {
			continue
		}
		for _, o := range current.Routes {
			k := key{o.Domain, o.IncomingPath}
			if old := known[k]; o.Kind == r.Kind && o.Domain == r.Domain && len(old) > 0 {
				r.ID, r.CreatedAt = old[0].ID, old[0].CreatedAt
				known[k] = old[1:]
				break
			}
		}
	}
}

// newIDs sets the IDs of new domains and routes.
func (p *planner) newIDs(desired *catalog.Package) {
	for i := range desired.Domains {
		if d := &desired.Domains[i]; d.ID == "" {
			d.ID, d.CreatedAt = p.opts.NewID(), p.opts.Now
		}
	}
	for i := range desired.Routes {
		if r := &desired.Routes[i]; r.ID == "" {
			r.ID, r.CreatedAt = p.opts.NewID(), p.opts.Now
		}
	}
}

// mayHaveCreated reports whether a collection may have created a package at the first pull: an image
// with a matching name on the collection's registry and host. Such packages aren't pruned, because
// the file has no entry for them.
func (p *planner) mayHaveCreated(c *catalog.Collection, k *catalog.Package) bool {
	if k.Type != catalog.Docker || k.Image == nil || k.Owner != c.Owner && c.Owner != "" || k.Image.Registry != c.Registry {
		return false
	}
	sameHost := len(k.Domains) == 0 && c.Domain == "" || len(k.Domains) == 1 && k.Domains[0].Name == c.Domain
	return sameHost && p.opts.Includes(c.Pattern, k.Image.PublicName())
}
