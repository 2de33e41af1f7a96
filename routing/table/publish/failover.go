package publish

import (
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/container"
)

// Failover lists the origins that need health checks. It includes only packages with several origins, because the health of a
// sole origin would change no decision.
type Failover struct {
	watch func(hosts []string)

	mu    sync.Mutex     // guards users
	users map[string]int // scheme://host of an origin → packages that may fail over from or to it
}

// NewFailover returns a Failover that calls watch with the list whenever it changes.
func NewFailover(watch func([]string)) *Failover {
	return &Failover{watch: watch, users: map[string]int{}}
}

// Commit updates the list after changes of the catalog. Nil changes mean that everything may have changed.
func (f *Failover) Commit(view *catalog.View, changes []catalog.Change) {
	f.mu.Lock()
	defer f.mu.Unlock()

	changed := false
	if changes == nil {
		clear(f.users)
		for p := range view.Packages() {
			f.count(p, 1)
		}
		changed = true
	}
	for _, c := range changes {
		if before, ok := c.Before.(*catalog.Package); ok {
			changed = f.count(before, -1) || changed
		}
		if after, ok := c.After.(*catalog.Package); ok {
			changed = f.count(after, 1) || changed
		}
	}

	if !changed {
		return
	}
	f.watch(slices.Collect(maps.Keys(f.users)))
}

// count adds or removes a package's origins. It returns false if the package has none to check.
func (f *Failover) count(p *catalog.Package, by int) bool {
	if p == nil {
		return false
	}

	hosts := originsOf(p)
	for _, host := range hosts {
		f.users[host] += by
		if f.users[host] <= 0 {
			delete(f.users, host)
		}
	}
	return len(hosts) > 0
}

// registryAPI is the path that every registry supports (OCI distribution specification, end-1).
const registryAPI = "/v2/"

// originsOf returns the origins of each route, image or index of a package that has more than one origin.
func originsOf(p *catalog.Package) []string {
	var hosts []string
	for i := range p.Routes {
		urls := p.Routes[i].Origins()
		if len(urls) > 1 {
			hosts = appendURLHosts(hosts, urls)
		}
	}

	if p.Image != nil {
		scheme := "https://"
		if p.Image.PlainHTTP {
			scheme = "http://"
		}
		registries := p.Image.Registries()
		if len(registries) > 1 {
			for _, registry := range registries {
				hosts = append(hosts, scheme+container.RegistryHost(registry)+registryAPI)
			}
		}
	}

	if p.Index != nil {
		urls := p.Index.Indexes()
		if len(urls) > 1 {
			hosts = appendURLHosts(hosts, urls)
		}
	}
	return hosts
}

// appendURLHosts appends the schemes and hosts of URLs. The URLs may be templates, but their hosts have no variables.
func appendURLHosts(hosts, urls []string) []string {
	for _, u := range urls {
		scheme, rest, ok := strings.Cut(u, "://")
		if !ok {
			continue
		}
		end := strings.IndexAny(rest, "/?#{")
		if end < 0 {
			end = len(rest)
		}
		if parsed, err := url.Parse(scheme + "://" + rest[:end]); err == nil && parsed.Host != "" {
			hosts = append(hosts, parsed.Scheme+"://"+parsed.Host)
		}
	}
	return hosts
}
