package effects

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// usePeriod is how long a request keeps the addresses of its package or pixel in use.
const usePeriod = 7 * 24 * time.Hour

// Breaking returns the effects for which a program has to force a change: a new destination fails its check, passwords would
// go to another registry, or a package or pixel that is in use loses an address or is deleted.
func (l List) Breaking() List {
	return slices.DeleteFunc(slices.Clone(l), func(e Effect) bool {
		return e.Kind != BrokenDownloads && e.Kind != MisdirectedPasswords && !e.isUsed
	})
}

// deletedInUse returns an effect for each deleted package. It matters even if another package takes all its addresses, as after
// a change of the name in a file: withdrawn versions would be served again, and anyone could post events.
func (c Change) deletedInUse() List {
	const text = "this change deletes the package %s/%s, which is in use; a package that takes its addresses lacks its figures and settings; " +
		"to rename it instead, give its entry the ID %s"
	return slicesx.Map(c.deletedPackages(), func(p *catalog.Package) Effect {
		return Effect{Kind: DeletedInUse, Text: fmt.Sprintf(text, p.Owner, p.Name, p.ID), loser: p}
	})
}

// deletedPackages returns the packages that the change deletes.
func (c Change) deletedPackages() (packages []*catalog.Package) {
	for i := range c.Command.Ops {
		ref := c.Command.Ops[i].Delete
		if ref != nil && ref.Kind == catalog.KindPackage && c.Before.Package(ref.ID) != nil {
			packages = append(packages, c.Before.Package(ref.ID))
		}
	}
	return packages
}

// withOtherLosers returns the effects whose losers aren't those of the reported effects.
func withOtherLosers(list, reported List) List {
	isReported := map[any]bool{}
	for _, e := range reported {
		isReported[e.loser] = true
	}
	return slices.DeleteFunc(list, func(e Effect) bool { return isReported[e.loser] })
}

// markUsed marks the effects whose losers are in use. If the statistics don't answer in time, it returns an effect that says so,
// because a change in an emergency must not depend on them.
func (c Change) markUsed(ctx context.Context, lists ...List) List {
	if !c.Consent.refusesBreaking() || c.Reports == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	since := time.Now().Add(-usePeriod)
	requested := map[[2]string][]string{} // IDs of packages, by owner and pixel
	lookUp := func(owner, pixelID string) (ids []string, err error) {
		key := [2]string{owner, pixelID}
		ids, isKnown := requested[key]
		if !isKnown {
			c.Destinations.unlock()
			ids, err = c.Reports.Packages(ctx, report.Selection{Owner: owner, PixelID: pixelID, From: since})
			requested[key] = ids
		}
		return ids, err
	}

	for _, list := range lists {
		for i := range list {
			var err error
			list[i].isUsed, err = isUsed(list[i].loser, lookUp)
			if err != nil {
				const text = "the statistics gave no answer in time, so it isn't known whether clients still use the addresses that this change ends"
				return List{{Kind: UnknownUse, Text: text}}
			}
		}
	}
	return nil
}

// isUsed reports whether an object has had recent requests. A collection has none: an image becomes a package with its first pull.
func isUsed(object any, lookUp func(owner, pixelID string) ([]string, error)) (bool, error) {
	switch o := object.(type) {
	case *catalog.Package:
		ids, err := lookUp(o.Owner, "")
		return slices.Contains(ids, o.ID), err
	case *catalog.Pixel:
		ids, err := lookUp(o.Owner, o.ID)
		return len(ids) > 0, err
	case *hiddenObjects:
		for _, hidden := range o.objects {
			if used, err := isUsed(hidden, lookUp); used || err != nil {
				return used, err
			}
		}
	}
	return false, nil
}
