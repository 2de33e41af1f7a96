// Package imagemove moves images to another registry: it plans their new locations, checks that the registry
// has what clients pull, and finds past moves in the audit log to undo them. Its callers decide who
// may do that, and apply the operations.
package imagemove

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/imageref"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/protocol/container"
)

// Location returns where an image is: "ghcr.io/acme/rocket".
func Location(image *catalog.Image) string { return image.Registry + "/" + image.Repository }

// RegistryName returns the registry of a location as people call it.
func RegistryName(location string) string {
	host, _, _ := strings.Cut(location, "/")
	if container.RegistryHost(host) == container.RegistryHost("docker.io") {
		return "Docker Hub"
	}
	return host
}

// Prefix is a registry, or an account at one, with the number of an owner's images there.
type Prefix struct {
	Name   string // "ghcr.io/acme"
	Images int64
}

// Prefixes returns where an owner's images are, the largest prefix first. A whole registry is only listed
// if no account has all of its images.
func Prefixes(view *catalog.View, owner string) []Prefix {
	counts := map[string]int64{}
	for p := range view.PackagesOf(owner) {
		if p.Image == nil {
			continue
		}
		counts[p.Image.Registry]++
		if account, _, ok := strings.Cut(p.Image.Repository, "/"); ok {
			counts[p.Image.Registry+"/"+account]++
		}
	}
	for name, n := range counts {
		if registry, _, ok := strings.Cut(name, "/"); ok && counts[registry] == n {
			delete(counts, registry)
		}
	}
	prefixes := slicesx.Map(slices.Sorted(maps.Keys(counts)), func(name string) Prefix { return Prefix{name, counts[name]} })
	slices.SortStableFunc(prefixes, func(a, b Prefix) int { return cmp.Compare(b.Images, a.Images) })
	return prefixes
}

// At returns an owner's images under a prefix, sorted by name.
func At(view *catalog.View, owner, prefix string) (list []*catalog.Package) {
	for p := range view.PackagesOf(owner) {
		if p.Image != nil && strings.HasPrefix(Location(p.Image), prefix+"/") {
			list = append(list, p)
		}
	}
	return list
}

// Plan moves images from one prefix to another.
type Plan struct {
	From, To string // such as docker.io/acme and ghcr.io/acme-inc; without an account in To, repositories keep their names

	scheme string // as given with To; may be empty
}

// NewPlan reads the new prefix as people type it.
func NewPlan(from, to string) (Plan, error) {
	plan := Plan{From: from, To: strings.ToLower(strings.TrimSpace(to))}
	if scheme, rest, ok := strings.Cut(plan.To, "://"); ok && (scheme == "http" || scheme == "https") {
		plan.scheme, plan.To = scheme, rest
	}
	plan.To = strings.TrimSuffix(plan.To, "/")
	host, _, _ := strings.Cut(plan.To, "/")
	_, err := imageref.Parse(plan.To + "/image")
	if err != nil || !strings.ContainsAny(host, ".:") && host != "localhost" || strings.ContainsAny(plan.To, " \"'@") {
		return plan, errors.New("enter a registry, with your account there if that has another name, such as ghcr.io/acme")
	}
	if plan.To == from || strings.HasPrefix(from, plan.To+"/") && plan.To == host {
		return plan, errors.New("the images are already there; enter another registry")
	}
	return plan, nil
}

// Moved returns a package with its image under the new prefix. Clients use the same name as before.
func (plan Plan) Moved(p *catalog.Package) *catalog.Package {
	moved, image := *p, *p.Image
	moved.Image = &image
	registry, account, _ := strings.Cut(plan.To, "/")
	if account != "" {
		image.Repository = account + strings.TrimPrefix(Location(p.Image), plan.From)
	}
	if image.Repository != p.Image.Repository {
		image.Name = p.Image.PublicName()
	}
	if registry != image.Registry {
		image.Registry, image.TokenHost = registry, "" // the old token server must not get passwords for the new registry
		image.FailoverRegistries = slices.DeleteFunc(slices.Clone(image.FailoverRegistries), func(other string) bool { return other == registry })
	}
	// If no scheme was given, keep plain HTTP only for a registry with an explicit port. Public registries are named without a
	// port, so they never get plain HTTP by accident.
	image.PlainHTTP = plan.scheme == "http" || plan.scheme == "" && image.PlainHTTP && strings.Contains(registry, ":")
	return &moved
}

// breaksCopies reports whether a move would change the repository name or the protocol with which the image's failover registries
// or mirrors are queried.
func breaksCopies(before, after *catalog.Image) bool {
	follows := len(after.FailoverRegistries) > 0 || slices.ContainsFunc(after.Mirrors, func(m catalog.Mirror) bool { return !strings.Contains(m.Origin, "/") })
	return follows && before.Repository != after.Repository || len(after.Registries()) > 1 && before.PlainHTTP != after.PlainHTTP
}
