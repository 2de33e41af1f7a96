package table

import (
	"iter"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// BuildSubset is like [Build], but compiles only one owner's rules, or one package's rules if the parameter "only" isn't nil. It also
// returns the owner's hosts, sorted by name. These include domains that aren't served, because their DNS records still lead elsewhere.
func BuildSubset(src View, opts Options, owner string, only *catalog.Package) (*Table, []*Host, error) {
	t, err := Build(subset{View: src, owner: owner, only: only}, opts)
	if err != nil {
		return nil, nil, err
	}
	return t, t.hostsWhere(func(h *Host) bool { return h.owner == owner }), nil
}

// subset is a view with the objects of one owner, or of one package.
type subset struct {
	View
	owner string
	only  *catalog.Package
}

func (s subset) Packages() iter.Seq[*catalog.Package] {
	if s.only != nil {
		return slices.Values([]*catalog.Package{s.only})
	}
	return s.PackagesOf(s.owner)
}

func (s subset) Collections() iter.Seq[*catalog.Collection] {
	return where(s.CollectionsOf(s.owner), func(*catalog.Collection) bool { return s.only == nil })
}

func (s subset) Domains() iter.Seq[*catalog.Domain] {
	return where(s.View.Domains(), func(d *catalog.Domain) bool { return d.Owner == s.owner })
}

func (s subset) Pixels() iter.Seq[*catalog.Pixel] { return where(s.View.Pixels(), s.hasPixel) }

func (s subset) Pixel(id string) *catalog.Pixel {
	px := s.View.Pixel(id)
	if px != nil && s.hasPixel(px) {
		return px
	}
	return nil
}

func (s subset) hasPixel(px *catalog.Pixel) bool {
	packageFits := s.only == nil || px.PackageID == s.only.ID
	return px.Owner == s.owner && packageFits
}

func where[T any](all iter.Seq[T], keep func(T) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		for v := range all {
			if keep(v) && !yield(v) {
				return
			}
		}
	}
}
