package problems

import (
	"iter"
	"net/url"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/protocol/container"
)

// Use lists the packages and collections that use an origin.
type Use struct {
	Packages    []*catalog.Package
	Collections []*catalog.Collection
}

// Uses returns which origins packages and collections use, by scheme and host.
func Uses(packages iter.Seq[*catalog.Package], collections iter.Seq[*catalog.Collection]) map[string]*Use {
	found := map[string]*Use{}
	at := func(address string) *Use {
		if address = schemeAndHost(address); found[address] == nil {
			if u, err := url.Parse(address); err != nil || u.Host == "" {
				return new(Use)
			}
			found[address] = new(Use)
		}
		return found[address]
	}
	for p := range packages {
		for _, alternatives := range originsOf(p) {
			for _, address := range alternatives {
				if u := at(address); len(u.Packages) == 0 || u.Packages[len(u.Packages)-1] != p {
					u.Packages = append(u.Packages, p)
				}
			}
		}
	}
	for c := range collections {
		u := at(registryURL(c.Registry, c.PlainHTTP))
		u.Collections = append(u.Collections, c)
	}
	return found
}

// originsOf returns the URLs of a package's origins, in groups. The URLs in a group are alternatives for each other.
func originsOf(p *catalog.Package) (lists [][]string) {
	for i := range p.Routes {
		r := &p.Routes[i]
		lists = append(lists, r.Origins())
		for _, platform := range r.Platforms() {
			lists = append(lists, r.ForPlatform(platform).Origins())
		}
	}
	return append(lists, proxiedOriginsOf(p)...)
}

// proxiedOriginsOf returns the groups of [originsOf] that the gateway itself must reach: package indexes and registries.
func proxiedOriginsOf(p *catalog.Package) (lists [][]string) {
	if p.Index != nil {
		lists = append(lists, p.Index.Indexes())
	}
	if p.Image != nil {
		registries := p.Image.Registries()
		for i, registry := range registries {
			registries[i] = registryURL(registry, p.Image.PlainHTTP)
		}
		lists = append(lists, registries)
	}
	return lists
}

// schemeAndHost returns the beginning of a URL or a template, or "" if it has no scheme.
func schemeAndHost(address string) string {
	scheme, rest, ok := strings.Cut(address, "://")
	if !ok {
		return ""
	}
	return scheme + "://" + rest[:strings.IndexAny(rest+"/", "/?#{")]
}

// registryURL returns the URL of the host that answers for a registry, such as
// registry-1.docker.io for docker.io.
func registryURL(registry string, plainHTTP bool) string {
	if plainHTTP {
		return "http://" + container.RegistryHost(registry)
	}
	return "https://" + container.RegistryHost(registry)
}

// hostOf normalizes an origin's address, so that the spellings in events, health checks and routes compare equal.
func hostOf(address string) string {
	return container.RegistryHost(strings.TrimPrefix(origin.Key(address), "http://"))
}

// failingUses returns the packages and collections that use each origin that fails for any node, by [hostOf]. It reads all
// packages, but only if there are such origins.
func failingUses(view *catalog.View, c *nodeFacts) map[string]*Use {
	uses := map[string]*Use{}
	for _, o := range c.outages() {
		uses[o.host] = new(Use)
	}
	for _, f := range c.faults() {
		if f.ofRegistry() {
			uses[hostOf(f.Host)] = new(Use)
		}
	}
	if len(uses) == 0 {
		return nil
	}
	for address, use := range Uses(view.Packages(), view.Collections()) {
		if u := uses[hostOf(address)]; u != nil {
			u.Packages, u.Collections = append(u.Packages, use.Packages...), append(u.Collections, use.Collections...)
		}
	}
	return uses
}
