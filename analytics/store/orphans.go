package store

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Orphans returns the packages and pixels in the table "names" that the catalog doesn't know, ordered by ID and without types.
func (s *Store) Orphans(ctx context.Context) ([]catalog.Orphan, error) {
	s.refreshNames(ctx)
	if err := s.engine.mu.LockContext(ctx); err != nil {
		return nil, err
	}
	today := slices.Collect(maps.Values(s.subjects))
	isOpen := !s.engine.closed && s.engine.instance() != nil
	s.engine.mu.Unlock()

	view := s.identities.present()
	if !isOpen || view == nil {
		return nil, ErrUnavailable
	}

	ids := sync.OnceValue(view.IDs)
	orphans := map[catalog.Orphan]bool{}
	add := func(o catalog.Orphan) {
		if o.ID == "" || o.Name == "" {
			return
		}

		isKnown := view.Object(o.Kind, o.ID) != nil || ids().Knows(o.Kind, o.ID)
		if !isKnown {
			orphans[o] = true
		}
	}
	for _, is := range today {
		add(catalog.Orphan{Kind: catalog.KindPackage, ID: is.PackageID, Owner: is.Owner, Name: is.Package})
		add(catalog.Orphan{Kind: catalog.KindPixel, ID: is.PixelID, Owner: is.Owner, Name: is.Pixel})
	}

	return slices.SortedFunc(maps.Keys(orphans), func(a, b catalog.Orphan) int { return cmp.Compare(a.ID, b.ID) }), nil
}
