package catalog

import "slices"

// DefaultHostWord stands for the default host in a list of a package's domains. No domain can have this name.
const DefaultHostWord = "default_host"

// HasHosts reports whether the gateway serves packages of the type. For the others, it only counts events.
func (t PackageType) HasHosts() bool { return t != NPM && t != Hackage }

// DefaultHost returns the name of the host that the gateway supplies for the package, below a base domain.
func (p *Package) DefaultHost(base string) string { return defaultHost(p.Owner, p.Type, base) }

func defaultHost(owner string, t PackageType, base string) string {
	if t == Docker {
		return owner + ".docker." + base
	}
	return owner + ".gateway." + base
}

// UsesDefaultHost reports whether the default host serves the package: either the package has no domains, or it lists the default
// host in addition to them.
func (p *Package) UsesDefaultHost() bool { return len(p.Domains) == 0 || p.ListsDefaultHost }

// ListDefaultHost sets whether the default host serves the package in addition to its domains. Set Domains first. A package
// without domains always uses its default host, so the flag stays false.
func (p *Package) ListDefaultHost(listed bool) { p.ListsDefaultHost = listed && len(p.Domains) > 0 }

// DomainNames returns the names of a package's domains, followed by "" if it uses its default host.
func (p *Package) DomainNames() []string {
	names := make([]string, 0, len(p.Domains)+1)
	for i := range p.Domains {
		names = append(names, p.Domains[i].Name)
	}
	if p.UsesDefaultHost() {
		names = append(names, "")
	}
	return names
}

// MeansDefaultHost reports whether a name in a package's list of domains stands for the package's default host. The name may be
// [DefaultHostWord], the host's current name, or a name that the host had before the owner or the gateway was renamed. base is the
// node's configured base domain.
func (v *View) MeansDefaultHost(p *Package, name, base string) bool {
	isDomain := v.Claim(p.Owner, name) != nil // the name was claimed while the gateway had another base domain
	if isDomain || !p.Type.HasHosts() {
		return false
	}

	bases := append(v.Address().FormerBases(base), v.Address().Base(base))
	for _, owner := range v.NamesOf(p.Owner) {
		if slices.ContainsFunc(bases, func(b string) bool { return name == defaultHost(owner, p.Type, b) }) {
			return true
		}
	}
	return name == DefaultHostWord
}
