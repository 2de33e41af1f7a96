package container

import (
	"cmp"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// A client stores one password for each host, and sends it with every pull from there. Nothing says which registry it is for.

// Recipients lists the registries that get the passwords of an owner's clients, by host. The registries are in order.
// The host [catalog.DefaultHostWord] is the owner's default host.
type Recipients map[string][]string

// RecipientsOf returns the recipients at the hosts of an owner.
func RecipientsOf(view *catalog.View, owner string) Recipients {
	r := Recipients{}
	for p := range view.PackagesOf(owner) {
		r.add(p)
	}
	for c := range view.CollectionsOf(owner) {
		r.add(c)
	}
	return r
}

func (r Recipients) add(object any) {
	registry, hosts := PrivatePullsOf(object)
	for _, host := range hosts {
		if !r.Has(host, registry) {
			r[host] = append(r[host], registry)
			slices.Sort(r[host])
		}
	}
}

// Has reports whether a registry gets the passwords for a host, under any of its names.
func (r Recipients) Has(host, registry string) bool {
	return slices.ContainsFunc(r[host], func(name string) bool { return RegistryHost(name) == RegistryHost(registry) })
}

// PrivatePullsOf returns the registry and the hosts of a package or collection that allows private pulls. Other objects have no hosts.
func PrivatePullsOf(object any) (registry string, hosts []string) {
	switch o := object.(type) {
	case *catalog.Package:
		if o != nil && o.Image != nil && o.Image.AllowPrivatePulls {
			_, hosts = catalog.Served(o)
			if o.UsesDefaultHost() {
				hosts = append(hosts, catalog.DefaultHostWord)
			}
			return o.Image.Registry, hosts
		}
	case *catalog.Collection:
		if o != nil && o.AllowPrivatePulls {
			return o.Registry, []string{cmp.Or(o.Domain, catalog.DefaultHostWord)}
		}
	}
	return "", nil
}

// HostName returns how a text names a host of [Recipients].
func HostName(owner, host string) string {
	if host == catalog.DefaultHostWord {
		return "the default host of " + owner
	}
	return host
}

// NewPrivatePulls is a host at which an operation lets an image or a collection send passwords to a registry.
type NewPrivatePulls struct {
	Op                    int
	Owner, Host, Registry string
	Former                string // the registry to which the object sent them before; may be empty
}

// FindNewPrivatePulls returns the private pulls that operations add. view is the catalog before them.
func FindNewPrivatePulls(view *catalog.View, ops []catalog.Op) (found []NewPrivatePulls) {
	for i := range ops {
		var object any = ops[i].Package
		if ops[i].Collection != nil {
			object = ops[i].Collection
		}
		registry, hosts := PrivatePullsOf(object)
		if len(hosts) == 0 {
			continue
		}

		ref, _ := ops[i].Target()
		owner, _ := catalog.Served(object)
		former, formerHosts := PrivatePullsOf(view.Object(ref.Kind, ref.ID))
		formerOwner, _ := catalog.Served(view.Object(ref.Kind, ref.ID))
		for _, host := range hosts {
			n := NewPrivatePulls{Op: i, Owner: owner, Host: host, Registry: registry}
			if slices.Contains(formerHosts, host) && (host != catalog.DefaultHostWord || formerOwner == owner) {
				n.Former = former
			}
			if RegistryHost(n.Former) != RegistryHost(registry) {
				found = append(found, n)
			}
		}
	}
	return found
}
