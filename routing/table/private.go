package table

import (
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// PrivateRegistry is a registry from which images of a host are pulled with the clients' own
// credentials.
type PrivateRegistry struct {
	Registry  string // host[:port], as named in the catalog
	TokenHost string // host of the token server; if empty, the registry's known token server is used
	PlainHTTP bool
}

// privateRegistry counts the rules of a host that use a registry.
type privateRegistry struct {
	PrivateRegistry
	rules int
}

// PrivateRegistries returns the registries of the host's images that allow private pulls, without
// duplicates. It only allocates if there are any.
func (h *Host) PrivateRegistries() []PrivateRegistry {
	if h.more == nil || len(h.more.private) == 0 {
		return nil
	}
	return slicesx.Map(h.more.private, func(r privateRegistry) PrivateRegistry { return r.PrivateRegistry })
}

// HasPrivateImages reports whether the host has images that may require credentials: those that
// allow private pulls or are served with stored credentials.
func (h *Host) HasPrivateImages() bool {
	if h.more == nil {
		return false
	}
	return len(h.more.private) > 0 || h.more.stored > 0
}

// countPrivate adds or removes a rule of a private image. It doesn't modify the list that earlier versions of the host share.
func (m *hostMore) countPrivate(r *Rule, in bool) {
	by := int(delta(in))
	if r.usesStoredCredentials() {
		m.stored += by
	}

	var of PrivateRegistry
	switch {
	case r.Kind == ImageRule && r.Package.Image.AllowPrivatePulls:
		of = privateOf(r.Package.Image.Registry, r.Package.Image.PlainHTTP, r.Package.Image.PrivatePulls)
	case r.Kind == CollectionRule && r.Collection.AllowPrivatePulls:
		of = privateOf(r.Collection.Registry, r.Collection.PlainHTTP, r.Collection.PrivatePulls)
	default:
		return
	}

	m.private = slices.Clone(m.private)
	i := slices.IndexFunc(m.private, func(p privateRegistry) bool { return p.PrivateRegistry == of })
	if i < 0 {
		i = len(m.private)
		m.private = append(m.private, privateRegistry{PrivateRegistry: of})
	}

	m.private[i].rules += by
	if m.private[i].rules <= 0 {
		m.private = slices.Delete(m.private, i, i+1)
	}
}

func (r *Rule) usesStoredCredentials() bool {
	switch r.Kind {
	case ImageRule:
		return r.Package.Image.ServeStored
	case CollectionRule:
		return r.Collection.ServeStored
	}
	return false
}

func privateOf(registry string, plainHTTP bool, p catalog.PrivatePulls) PrivateRegistry {
	return PrivateRegistry{Registry: registry, TokenHost: p.TokenHost, PlainHTTP: plainHTTP}
}
