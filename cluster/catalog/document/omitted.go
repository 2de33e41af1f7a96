package document

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// A key that an entry leaves out usually gets its default. But people also change objects on the admin pages, and a CI job then
// applies a file without that change. So a key stays as it is if [catalog.OpeningKeys] requires that, or if its default would move
// an address, or discard what people add on the pages. null is the same as leaving the key out.

// statedKey is a key that an export writes even if it has its default, because a file without it might leave its value as it is.
type statedKey struct {
	name  string
	reset key // what an entry says to get the default
}

func stated(name string, empty word) statedKey { return statedKey{name, key{name, empty}} }

const noText, noList, off word = `""`, "[]", "false"

var (
	statedOfOrganizations = []statedKey{stated("hide_front_page", off), stated("notes", noList)}
	statedOfDomains       = []statedKey{stated("hsts", noText)}
	statedOfPixels        = []statedKey{stated("domains", noList)}
	statedOfCollections   = []statedKey{stated("public_domain", noText)}

	statedOfPackages = []statedKey{
		stated("domains", noList), stated("notes", noList), stated("public_counts", noList), stated("hidden_public_counts", noList),
		stated("advisories", noList), stated("installer", off), stated("apt", off), stated("rpm", off), stated("latest_of_host", off),
		stated("listed", off), stated("installation_id", noText),
		{"variables", key{"all_variables", word("true")}},
		stated("public_page", off), stated("opt_out", noText),
		{"token_hashes", key{"restricted", off}},
	}
)

// staysIfOmitted reports whether a key keeps its value if an entry leaves it out. The table of opening keys decides, and of the
// other keys, those in stated stay.
func staysIfOmitted(kind catalog.Kind, name string, stated []statedKey) bool {
	for _, k := range catalog.OpeningKeys {
		if k.Kind == kind && k.Name == name {
			return k.Stays
		}
	}
	return slices.ContainsFunc(stated, func(k statedKey) bool { return k.name == name })
}

// flagOrDefault reads a key that is true or false. If the entry leaves it out, the result is nil for a key that stays, and
// otherwise false.
func (e entry) flagOrDefault(kind catalog.Kind, name string, stated []statedKey) *bool {
	e.mark(name, name)
	value := e.Bool(name)
	if value == nil && !staysIfOmitted(kind, name, stated) {
		return new(false)
	}
	return value
}

// statedKeysOf returns the stated keys of an object, except those inside its lists.
func statedKeysOf(object any) []statedKey {
	switch o := object.(type) {
	case *catalog.Organization:
		return statedOfOrganizations
	case *catalog.Domain:
		return statedOfDomains
	case *catalog.Pixel:
		return statedOfPixels
	case *catalog.Collection:
		return statedOfCollections
	case *catalog.Package:
		return slices.DeleteFunc(slices.Clone(statedOfPackages), func(k statedKey) bool { return !o.Type.Allows(k.name) })
	}
	return nil
}

// exportedKeys returns [keysOf] an object, followed by the defaults that a file must state. Without them, applying an export
// wouldn't undo a later change of these keys.
func exportedKeys(object any) keys {
	ks := keysOf(object)
	for _, k := range statedKeysOf(object) {
		if !ks.has(k.name) {
			ks = append(ks, k.reset)
		}
	}

	if p, ok := object.(*catalog.Package); ok && len(p.DomainNames()) > 1 {
		ks.stateAllDomains()
	}
	return ks
}

// stateAllDomains adds an empty domain to the routes and files of a package that have none.
func (ks keys) stateAllDomains() {
	for _, k := range ks {
		elements, isList := k.value.([]keys)
		if !isList || k.name != "routes" && k.name != "files" {
			continue
		}

		for i := range elements {
			if !elements[i].has("domain") {
				elements[i].set("domain", noText)
			}
		}
	}
}

func (ks keys) has(name string) bool {
	return slices.ContainsFunc(ks, func(k key) bool { return k.name == name })
}

// ResetKey changes an entry in the form of [ExportEntry], so that applying it to object gives a key its default. It doesn't
// overwrite other keys of the entry.
func ResetKey(object any, entry map[string]any, name string) {
	delete(entry, name)
	for _, k := range statedKeysOf(object) {
		if _, isSet := entry[k.reset.name]; k.name == name && !isSet {
			entry[k.reset.name] = jsonValue(k.reset.value)
		}
	}
}

// omits reports whether the entry leaves a key out, or sets it to null.
func (e entry) omits(key string) bool { return !hasValue(e.Get(key)) }

// listedDomains returns the domains that an entry gives a package: its own list, or else the current one. current may be nil.
func listedDomains(k *Package, current *catalog.Package) []string {
	listing := &k.Package
	if k.omitsDomains && current != nil {
		listing = current
	}
	return domainsKey(listing)
}

// eventAccessAfter returns who may post events to a package after the plan, or nil for anyone.
func eventAccessAfter(k *Package, current *catalog.Package) *catalog.EventAccess {
	access := cmp.Or(k.Events, current.Events)
	if !k.Type.Allows("token_hashes") || access == nil || !access.Restricted {
		return nil
	}
	return access
}

// limited is a route or a file, which may be limited to one domain of its package.
type limited struct {
	name   string // the incoming path, or the name of the file
	domain *string
}

func limitedRoutes(k *catalog.Package) (routes []limited) {
	for i := range k.Routes {
		routes = append(routes, limited{k.Routes[i].IncomingPath, &k.Routes[i].Domain})
	}
	return routes
}

func limitedFiles(k *catalog.Package) (files []limited) {
	if k.Index == nil {
		return nil
	}

	for i := range k.Index.Files {
		files = append(files, limited{k.Index.Files[i].FileName, &k.Index.Files[i].Domain})
	}
	return files
}

// keepDomainLimits gives the routes or files that omit the key domain their current domain. Otherwise, they would be published on
// the package's other hosts.
func (p *planner) keepDomainLimits(k *Package, current, desired *catalog.Package) {
	hosts := desired.DomainNames()
	if len(hosts) == 1 {
		return
	}

	list, elementsOf := "routes", limitedRoutes
	if desired.Index != nil {
		list, elementsOf = "index.files", limitedFiles
	}
	elements, before := elementsOf(desired), domainsByName(elementsOf(current))
	stated := domainsByName(elements)

	// Elements have no identity but their names, so an edited name looks like a new element.
	var dropped *limited
	for _, e := range elementsOf(current) {
		if stated[e.name] == nil && slices.Contains(hosts, *e.domain) {
			dropped = &e
			break
		}
	}

	for _, i := range k.omitsDomainAt {
		element := elements[i]
		was := before[element.name]
		if was == nil && dropped != nil {
			p.report(&k.Position, indexed(list, i), fmt.Sprintf("%s may replace %s, which is served only on %s", element.name, dropped.name, *dropped.domain),
				fmt.Sprintf(`set domain: %s, or domain: "" to serve it on all domains of the package`, *dropped.domain))
			continue
		}

		isEverywhere := slices.Contains(was, "") || !slices.ContainsFunc(hosts, func(host string) bool { return !slices.Contains(was, host) })
		if isEverywhere {
			continue
		}

		// A domain that another element states is that element's. So the file adds this one, for the remaining hosts.
		limits := slices.DeleteFunc(slices.Clone(was), func(domain string) bool {
			return slices.Contains(stated[element.name], domain) || !slices.Contains(hosts, domain)
		})
		switch {
		case len(limits) == 1:
			*element.domain = limits[0]
		case len(limits) > 1:
			p.report(&k.Position, indexed(list, i), fmt.Sprintf("%s is served only on %s", element.name, strings.Join(limits, " and ")),
				`list it once for each domain, or set domain: "" to serve it on all domains of the package`)
		}
	}
}

// keepProxying lets the routes that omit the key always_proxy keep it.
func keepProxying(k *Package, current, desired *catalog.Package) {
	for _, i := range k.omitsProxyAt {
		desired.Routes[i].AlwaysProxy = current.Proxies(&desired.Routes[i])
	}
}

func domainsByName(elements []limited) map[string][]string {
	domains := make(map[string][]string, len(elements))
	for _, e := range elements {
		domains[e.name] = append(domains[e.name], *e.domain)
	}
	return domains
}

// domainOfCollection returns the domain that an entry gives a collection. An entry without public_domain keeps the domain of the
// collection with its ID, or else with its pattern. If ok is false, an error was reported.
func (p *planner) domainOfCollection(c *Collection, owner string) (domain string, ok bool) {
	if !c.omitsDomain {
		return c.Domain, true
	}
	if current := cmp.Or(p.view.Collection(c.ID), p.currentCollection(owner, "", c.Pattern)); current != nil {
		return current.Domain, true
	}
	if c.ID != "" { // a new collection
		return "", true
	}

	for current := range p.view.CollectionsOf(owner) {
		if current.Pattern != c.Pattern || p.describesCollection(current) {
			continue
		}
		if domain != "" {
			p.report(&c.Position, "pattern", fmt.Sprintf("collections with this pattern are on %s and %s", domain, current.Domain),
				`set public_domain to one of them, or to "" for the default host`)
			return "", false
		}
		domain = current.Domain
	}
	return domain, true
}

// describesCollection reports whether an entry names a collection by its ID, or by its domain and pattern.
func (p *planner) describesCollection(current *catalog.Collection) bool {
	return slices.ContainsFunc(p.doc.Collections, func(c *Collection) bool {
		hasItsKey := cmp.Or(c.Owner, p.opts.Owner) == current.Owner && c.Domain == current.Domain && c.Pattern == current.Pattern
		return hasItsKey || c.ID == current.ID
	})
}
