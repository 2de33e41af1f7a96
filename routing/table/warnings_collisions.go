package table

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Collision is a route that matches a path of an installer or a repository.
type Collision struct {
	Host, Path string
	Package    *catalog.Package // with the installer, or in the repository
	Rule       *Rule
	Hidden     bool // the route serves the path
}

// Loser returns the package that doesn't serve the path.
func (c Collision) Loser() *catalog.Package {
	if c.Hidden {
		return c.Package
	}
	return c.Rule.Package
}

// String returns a warning. If c.Hidden is false, it warns that a change takes the path away from the route; see [Table.NewCollisions].
func (c Collision) String() string {
	address := c.Host + c.Path
	route := fmt.Sprintf("the route %s of %s/%s", c.Rule.Route.IncomingPath, c.Rule.Package.Owner, c.Rule.Package.Name)

	what, ownRoute := "the installer", c.Path
	if kind := RepositoryOf(c.Path); kind != "" {
		address = c.Host + kind.Folder()
		what, ownRoute = "the "+string(kind)+" repository", kind.Folder()+"*"
	}
	what += " of " + c.Package.Owner + "/" + c.Package.Name

	if !c.Hidden {
		return fmt.Sprintf("with this change, %s serves %s instead of %s; to keep the redirect, add a route %s", address, what, route, ownRoute)
	}

	remedy := "change the route"
	if name, ok := scriptName(c.Path); ok && name == "" {
		remedy += ", or set installer.main to false and use " + scriptFolder + c.Package.Name + strings.TrimPrefix(c.Path, scriptStem)
	}
	return fmt.Sprintf("%s hides %s at %s; %s", route, what, address, remedy)
}

// HiddenBuiltIns returns the collisions in which a route hides an installer or a repository, and package p owns either the route
// or the hidden path. t may be nil.
func (t *Table) HiddenBuiltIns(p *catalog.Package) []Collision {
	if t == nil {
		return nil
	}

	return slices.DeleteFunc(t.collisions([]*catalog.Package{p}), func(c Collision) bool {
		involved := c.Package.ID == p.ID || c.Rule.id() == p.ID
		return !c.Hidden || !involved
	})
}

// NewCollisions returns the collisions that a valid command causes: built-in paths that a route begins to hide, and paths that a
// catch-all loses to the gateway. t and view are from before the command. t may be nil.
func (t *Table) NewCollisions(view *catalog.View, cmd *catalog.Command) []Collision {
	if t == nil {
		return nil
	}

	var changed []*catalog.Package
	for i := range cmd.Ops {
		p := cmd.Ops[i].Package
		if p != nil && t.mayCollide(p) {
			changed = append(changed, p)
		}
	}
	if changed == nil {
		return nil // spares most commands the cost of a preview
	}

	next, changes := view.Preview(cmd.Actor, cmd.Time, cmd.Ops)
	if len(changes) == 0 {
		return nil
	}

	type key struct{ host, path, packageID string }
	wasHidden := map[key]bool{}
	for _, c := range t.collisions(changed) {
		wasHidden[key{c.Host, c.Path, c.Package.ID}] = c.Hidden
	}

	return slices.DeleteFunc(t.Update(next, changes).collisions(changed), func(c Collision) bool {
		if c.Hidden {
			return wasHidden[key{c.Host, c.Path, c.Package.ID}]
		}
		return !t.catchAllServes(c)
	})
}

// mayCollide reports whether a package has built-in paths, or is at a host that has some.
func (t *Table) mayCollide(p *catalog.Package) bool {
	return builtInKeys(p) != nil || slices.ContainsFunc(t.hostNames(p), func(name string) bool {
		h := t.claimed(name, p.Owner)
		return h != nil && h.hasBuiltIns()
	})
}

// catchAllServes reports whether the route of c, a collision found in another table, is a catch-all that serves c's path in t.
func (t *Table) catchAllServes(c Collision) bool {
	h := t.claimed(c.Host, c.Package.Owner)
	if h == nil || c.Rule.Kind != CatchAllRule {
		return false
	}

	r := h.matchTarget(c.Path).Rule
	isSameRoute := r != nil && r.id() == c.Rule.id() && r.routeID() == c.Rule.routeID()
	return isSameRoute && !t.servesBuiltIn(h, c.Path, r)
}

// collisions returns the collisions on the hosts of the given packages, whether the hosts are served or not.
func (t *Table) collisions(pkgs []*catalog.Package) (found []Collision) {
	var owners []string
	hosts := map[*Host]bool{}
	for _, p := range pkgs {
		for _, name := range t.hostNames(p) {
			h := t.claimed(name, p.Owner)
			if h != nil && h.hasBuiltIns() {
				hosts[h] = true
				owners = append(owners, p.Owner)
			}
		}
	}
	slices.Sort(owners)

	for _, owner := range slices.Compact(owners) {
		for p := range t.src.PackagesOf(owner) {
			if builtInKeys(p) == nil {
				continue
			}
			for _, name := range t.hostNames(p) {
				h := t.claimed(name, owner)
				if !hosts[h] {
					continue
				}

				found = append(found, t.collisionsAt(h, p, scriptPaths(p))...)
				for _, kind := range p.Repositories() {
					found = append(found, t.collisionsAt(h, p, repositoryPaths(kind, p.Owner))...)
				}
			}
		}
	}
	return found
}

// collisionsAt returns a collision for each route of the host that matches any of the given built-in paths of p. Each collision
// names the first such path.
func (t *Table) collisionsAt(h *Host, p *catalog.Package, paths []string) (found []Collision) {
	for _, path := range paths {
		r := h.matchTarget(path).Rule
		if r == nil {
			continue
		}

		c := Collision{Host: h.name, Path: path, Package: p, Rule: r, Hidden: !t.servesBuiltIn(h, path, r)}
		isKnown := slices.ContainsFunc(found, func(o Collision) bool { return o.Rule == r && o.Hidden == c.Hidden })
		if !isKnown {
			found = append(found, c)
		}
	}
	return found
}

// scriptPaths returns the paths of a package's install scripts, the main ones first.
func scriptPaths(p *catalog.Package) (paths []string) {
	var stems []string
	if hasMainScript(p) {
		stems = append(stems, scriptStem)
	}
	if p.Installer != nil {
		stems = append(stems, scriptFolder+p.Name)
	}

	for _, stem := range stems {
		for _, ending := range scriptEndings {
			paths = append(paths, stem+ending)
		}
	}
	return paths
}

// repositoryPaths returns a sample of each kind of path that an installation from a repository requests.
func repositoryPaths(kind catalog.Repository, owner string) []string {
	pool := "pool/" + strings.Repeat("0", 64)
	if kind == catalog.RPM {
		return []string{"/rpm/" + owner + ".repo", "/rpm/" + owner + ".asc", "/rpm/stable/repodata/repomd.xml", "/rpm/stable/" + pool + "/package-1-1.x86_64.rpm"}
	}
	return []string{"/apt/" + owner + ".sources", "/apt/stable/InRelease", "/apt/" + pool + "/package_amd64.deb"}
}

// RouteHidesRepository reports whether a route serves paths that clients need to install from an owner's repository on a
// host. t may be nil.
func (t *Table) RouteHidesRepository(kind catalog.Repository, host, owner string) bool {
	return slices.ContainsFunc(repositoryPaths(kind, owner), func(path string) bool { return t.RouteHidesInstaller(host, path) })
}
