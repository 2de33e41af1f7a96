package table

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// address is one place at which clients request an object.
type address struct {
	addressKey
	remedy string // how to keep it while the object stays on the host

	// ends reports whether a request for the address is served by the first table, but not by the second.
	ends func(before, after *Table) bool
}

type addressKey struct {
	host, path string
	syntax     catalog.RouteKind // of a route's path
	redirects  bool              // a route has an outgoing URL
}

// ended returns the address as one that no longer serves an object.
func (a address) ended(object any, remedy string) EndedAddress {
	return EndedAddress{Address: a.host + a.path, Object: objectName(object), Remedy: remedy, Served: object}
}

// addressesOf returns the addresses of a package, collection or pixel, whether they are served or not.
func (t *Table) addressesOf(object any) []address {
	if p, ok := object.(*catalog.Package); ok && p.Type == catalog.NPM {
		return []address{npmAddress(p)}
	}
	return addressesAt(t.hostNames(object), object)
}

func addressesAt(hosts []string, object any) (addresses []address) {
	for _, host := range hosts {
		switch o := object.(type) {
		case *catalog.Package:
			addresses = append(addresses, packageAddresses(host, o)...)
		case *catalog.Collection:
			addresses = append(addresses, collectionAddress(host, o))
		case *catalog.Pixel:
			addresses = append(addresses, pixelAddress(host, o))
		}
	}
	return addresses
}

// hostNames returns the domains of a package, collection or pixel, plus the default host if the object is served there.
func (t *Table) hostNames(object any) []string {
	_, domains := catalog.Served(object)
	if host := t.defaultHostOf(object); host != "" {
		return append(slices.Clip(domains), host)
	}
	return domains
}

// defaultHostOf returns the default host of a package, collection or pixel, or "" if the object is served only at custom domains.
func (t *Table) defaultHostOf(object any) string {
	switch o := object.(type) {
	case *catalog.Package:
		if o.UsesDefaultHost() {
			return o.DefaultHost(t.base)
		}
	case *catalog.Collection:
		if o.Domain == "" {
			return o.Owner + ".docker." + t.base
		}
	case *catalog.Pixel:
		if len(o.Domains) == 0 {
			return "static." + t.base
		}
	}
	return ""
}

func packageAddresses(host string, p *catalog.Package) (addresses []address) {
	if p.Image != nil {
		addresses = append(addresses, imageAddress(host, p))
	}
	if p.Index != nil && (&Rule{Kind: PythonRule, Package: p}).at(host) {
		addresses = append(addresses, pythonAddress(host, p))
	}
	for i := range p.Routes {
		r := &p.Routes[i]
		if r.Domain == "" || r.Domain == host {
			addresses = append(addresses, routeAddress(host, p, r))
		}
	}

	if p.Installer != nil {
		addresses = append(addresses, installerAddress(host, "/install/"+p.Name+".sh", "keep the installer and the name "+p.Name, p))
		if hasMainScript(p) {
			addresses = append(addresses, installerAddress(host, "/install.sh", "keep the installer, with main: true", p))
		}
	}
	for _, kind := range p.Repositories() {
		addresses = append(addresses, repositoryAddress(kind, host, p))
	}
	return addresses
}

// servedFor returns a host if it is served with the rules of an owner, or nil.
func (t *Table) servedFor(name, owner string) *Host {
	h := t.Host(name)
	if h == nil {
		return nil
	}
	if h.owner == owner || h.kind == StaticHost {
		return h
	}
	return nil
}

// fixedAddress returns an owner's address without variables. The callback "serves" reports whether a host serves the address.
func fixedAddress(owner, host, path, remedy string, serves func(*Table, *Host) bool) address {
	return address{addressKey{host: host, path: path}, remedy, func(before, after *Table) bool {
		was, is := before.servedFor(host, owner), after.Host(host)
		servedBefore, servedAfter := was != nil && serves(before, was), is != nil && serves(after, is)
		return servedBefore && !servedAfter
	}}
}

func imageAddress(host string, p *catalog.Package) address {
	name := p.Image.PublicName()
	return fixedAddress(p.Owner, host, "/"+name, "set public_name to "+name, func(_ *Table, h *Host) bool {
		r := h.Image(name)
		switch {
		case r == nil:
			return false
		case r.Kind == CollectionRule: // it may lead to another image
			return r.Collection.Registry == p.Image.Registry && name == p.Image.Repository
		}
		return r.id() == p.ID || r.Package.Image.Registry == p.Image.Registry && r.Package.Image.Repository == p.Image.Repository
	})
}

func pythonAddress(host string, p *catalog.Package) address {
	project := p.Index.Project
	return fixedAddress(p.Owner, host, "/simple/"+project+"/", "set project to "+project, func(_ *Table, h *Host) bool {
		r := h.Python(project)
		return r != nil && (r.id() == p.ID || r.Package.Index.RepositoryURL == p.Index.RepositoryURL)
	})
}

// installerAddress returns the address of an install script. The address also counts as served if a route has exactly the same path.
func installerAddress(host, path, remedy string, p *catalog.Package) address {
	return fixedAddress(p.Owner, host, path, remedy, func(t *Table, h *Host) bool {
		installed := t.Installer(h, path, h.matchTarget(path).Rule)
		return h.HasRoute(path) || installed != nil && (installed.ID == p.ID || installed.Name == p.Name)
	})
}

// repositoryAddress returns the address of a repository. Transferring the package to another owner ends this address, because
// clients don't trust the new owner's key.
func repositoryAddress(kind catalog.Repository, host string, p *catalog.Package) address {
	path := kind.Folder()
	return fixedAddress(p.Owner, host, path, "keep "+string(kind)+": true and the owner "+p.Owner+", whose key clients trust", func(t *Table, h *Host) bool {
		listed := t.Repository(h, path, h.matchTarget(path).Rule)
		return slices.ContainsFunc(listed, func(o *catalog.Package) bool { return o.ID == p.ID && o.Owner == p.Owner })
	})
}

func pixelAddress(host string, x *catalog.Pixel) address {
	return fixedAddress(x.Owner, host, "", "", func(t *Table, h *Host) bool { return h.HasPixels() && t.Pixel(x.ID) != nil })
}

// npmAddress returns the address of an npm package: the name by which install events identify the package if they don't include its ID.
func npmAddress(p *catalog.Package) address {
	return address{addressKey{path: "npm:" + p.Name}, "keep the name " + p.Name + ", unless all install scripts have the package's ID", func(_, after *Table) bool {
		return after.NPM("", p.Name) == nil
	}}
}

func collectionAddress(host string, c *catalog.Collection) address {
	return address{addressKey{host: host, path: "/" + c.Pattern}, "add a collection with this pattern", func(before, after *Table) bool {
		was, is := before.servedFor(host, c.Owner), after.Host(host)
		return was != nil && slices.ContainsFunc(sampleImages(c.Pattern), func(name string) bool {
			return is == nil || is.Image(name) == nil
		})
	}}
}

func routeKeyAt(host string, route *catalog.Route) addressKey {
	key := addressKey{host, route.IncomingPath, cmp.Or(route.Kind, catalog.TemplateRoute), route.OutgoingURL != nil}
	if route.Kind == catalog.RegexpRoute {
		key.path = "/" + strings.TrimLeft(key.path, "^/")
	}
	return key
}

func routeAddress(host string, p *catalog.Package, route *catalog.Route) address {
	key, remedy := routeKeyAt(host, route), "add a route with this path"
	if key.redirects {
		remedy = "have a route with this path and an outgoing_url"
	}

	return address{key, remedy, func(before, after *Table) bool {
		was, is := before.servedFor(host, p.Owner), after.Host(host)
		rule, errs := compileRoute(p.Type, route)
		if was == nil || errs != nil {
			return false
		}

		return slices.ContainsFunc(rule.sampleTargets(), func(target string) bool {
			old := was.matchTarget(target)
			if old.Rule == nil || old.Rule.id() != p.ID || old.Rule.routeID() != route.ID {
				return false // another route hides this one
			}
			return is == nil || !is.matchTarget(target).continues(old)
		})
	}}
}

// matchTarget matches a path with its query. The result's Rule may be nil.
func (h *Host) matchTarget(target string) *Match {
	m := new(Match)
	path, query, _ := strings.Cut(target, "?")
	h.Match(path, query, m)
	return m
}

// continues reports whether a match is an adequate replacement for old, the same request's match before a change. A download that
// falls through to a website's /* still gets a redirect, and one whose route loses its outgoing URL still gets a response. But
// neither gets its file.
func (m *Match) continues(old *Match) bool {
	if m.Rule == nil || m.Rule.Route.OutgoingURL == nil && old.Rule.Route.OutgoingURL != nil {
		return false
	}

	location, _, _ := m.Location(0) // empty for routes that only count
	oldLocation, _, _ := old.Location(0)
	samePath := m.Rule.Route.IncomingPath == old.Rule.Route.IncomingPath
	sameAnswer := location == oldLocation && (location != "" || samePath)
	fallsThrough := m.Rule.Kind == CatchAllRule && m.Rule.prefix() < old.Rule.prefix()
	staysInPackage := m.Rule.id() == old.Rule.id() && !fallsThrough
	return sameAnswer || staysInPackage
}
