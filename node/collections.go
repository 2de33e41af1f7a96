package node

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/routing/protocol/container"
)

// maxCollected is the number of images in an organization at which collections stop adding packages. Beyond that number, the
// names are probably made up.
const maxCollected = 10_000

var errTooManyImages = &catalog.Error{Code: catalog.CodeTooMany, Message: "organization has reached its image limit; its collections add no more"}

// collected creates packages for the images of collections. The actor is the node: creating the
// collection has authorized it.
type collected struct {
	catalog interface {
		View() *catalog.View
		Propose(ctx context.Context, cmd *catalog.Command) (catalog.Result, error)
	}
	node string
	ids  *atomic.Pointer[catalog.IDs] // for the latest view, or nil
	file string                       // stores the first pulls that wait for a package
}

// ID implements [container.Packages].
func (c collected) ID(from *catalog.Collection, repository string) string {
	view, ids := c.catalog.View(), c.ids.Load()
	if ids == nil || ids.View() != view {
		ids = view.IDs()
		c.ids.Store(ids)
	}
	return ids.Image(from.Owner, repository)
}

// Withdrawn implements [container.Packages].
func (c collected) Withdrawn(from *catalog.Collection, repository string) []catalog.Withdrawal {
	view := c.catalog.View()
	if p := view.PackageByName(from.Owner, catalog.Docker, repository); p != nil {
		return p.Withdrawn // the package was created again after the request was routed
	}
	if d := view.KeptFor(&catalog.Package{Owner: from.Owner, Type: catalog.Docker, Name: repository}); d != nil {
		return d.Kept.Withdrawn
	}
	return nil
}

// Missing implements [container.Packages].
func (c collected) Missing(pulled container.FirstPull) bool {
	return collectionFor(c.catalog.View(), pulled) != nil
}

// collectionFor returns the collection that creates the package of a first pull. It returns nil if
// the package exists, or if the collection was deleted or has another pattern now.
func collectionFor(view *catalog.View, pulled container.FirstPull) *catalog.Collection {
	col := view.Collection(pulled.Collection)
	if col == nil || col.Pattern != pulled.Pattern || view.PackageByName(col.Owner, catalog.Docker, pulled.Repository) != nil {
		return nil
	}
	return col
}

// Create implements [container.Packages]. If several nodes do this at the same time, only one package is
// created.
func (c collected) Create(ctx context.Context, pulled container.FirstPull) error {
	view, repository := c.catalog.View(), pulled.Repository
	col := collectionFor(view, pulled)
	if col == nil {
		return nil
	}

	images := 0
	for p := range view.PackagesOf(col.Owner) {
		if p.Type == catalog.Docker {
			images++
		}
	}
	if images >= maxCollected {
		return errTooManyImages
	}

	p := &catalog.Package{
		ID:    c.ID(col, repository),
		Owner: col.Owner,
		Name:  repository,
		Type:  catalog.Docker,
		Image: &catalog.Image{
			Registry:     col.Registry,
			Repository:   repository,
			AlwaysProxy:  col.AlwaysProxy,
			PlainHTTP:    col.PlainHTTP,
			PrivatePulls: col.PrivatePulls,
		},
	}
	if col.Domain != "" {
		p.Domains = []catalog.PackageDomain{{ID: catalog.NewID(), Name: col.Domain}}
	}

	fresh := uint64(0) // the version of an object that doesn't exist
	result, err := c.catalog.Propose(ctx, catalog.NewCommand(time.Now(),
		catalog.Actor{Kind: "node", Name: c.node, Operator: true},
		catalog.Op{Package: p, IfVersion: &fresh}))
	if err != nil {
		return err
	}
	if len(result.Errors) == 0 || slices.ContainsFunc(result.Errors, alreadyThere) {
		return nil
	}
	return fmt.Errorf("create package %q: %w", repository, result.Errors[0])
}

// alreadyThere reports whether a package was rejected because the image already has one.
func alreadyThere(refused *catalog.Error) bool {
	return refused.Code == catalog.CodeVersionMismatch || refused.Code == catalog.CodePackageAlreadyExists || refused.Code == catalog.CodePackageIsConflicting
}

// Save implements [container.Packages].
func (c collected) Save(waiting []container.FirstPull) error {
	if len(waiting) == 0 {
		return durable.Remove(c.file)
	}
	return durable.WriteJSON(c.file, waiting)
}

// Load implements [container.Packages].
func (c collected) Load() (waiting []container.FirstPull, err error) {
	if err := durable.ReadJSON(c.file, &waiting); err != nil {
		return nil, fmt.Errorf("read %s: %w", c.file, err)
	}
	return waiting, nil
}
