// Package imagetags finds out which releases clients got when they pulled an image by digest or by a moving tag such as "latest".
// It asks registries for the digests of release tags, and compares them with the pulled digests. Each analytics node does this
// for its own store, in the background. No pull waits for it.
//
// This package decides what to ask, and in which order. [container.Lookups] limits the rate of the requests.
package imagetags

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Tag is the tag of a release, with a digest that it has had.
type Tag struct{ PackageID, Digest, Name string }

// Pulled describes the counted pulls of a digest by one moving tag.
type Pulled struct {
	PackageID, Digest string
	Asked             string // the recorded version, such as latest; may be empty
	Pulls             int64
	Last              time.Time
}

// Store provides the recorded pulls, and saves the tags that were found.
type Store interface {
	// Unresolved returns the pulls, up to the given time, of digests that have no final tag. See [versioning.IsFinalTag].
	Unresolved(ctx context.Context, before time.Time) ([]Pulled, error)

	// TagsOf returns the tags of a package for which a digest is known.
	TagsOf(ctx context.Context, packageID string) ([]string, error)

	AddTag(ctx context.Context, tag Tag) error
}

// Registries answers questions about images. See [container.Lookups].
type Registries interface {
	Tags(ctx context.Context, p *catalog.Package, continues func()) ([]string, error)
	Digest(ctx context.Context, p *catalog.Package, tag string) (string, error)
}

const (
	// Pulls newer than settleTime are ignored. Until the event for the image index arrives, the store counts the request for a
	// platform's manifest as the pull. No tag points to that manifest's digest, so a search for it would fail.
	settleTime = 10 * time.Second

	interval = 10 * time.Second // the shortest pause between two turns
	turnTime = 10 * time.Second // after this time, requests to a registry stop until the new pulls have been read

	// pauseFactor keeps the query for pulls below 2% of the time in a large store.
	pauseFactor = 50

	// limitedPause is how long an image waits before it checks whether a pause of its registry is over. The check sends no request.
	limitedPause = 5 * time.Minute

	registriesAtOnce = 16
)

// Finder is the actor that looks for the tags. All exported fields must be set.
type Finder struct {
	Store      Store
	Registries Registries
	Package    func(id string) *catalog.Package // returns nil for a deleted package
	Logger     *slog.Logger

	images map[string]*image // images with unresolved pulls, by package ID

	listings sync.WaitGroup // the lists of tags that are being read
}

func (f *Finder) String() string { return "image tags" }

// Serve looks for tags until ctx ends.
func (f *Finder) Serve(ctx context.Context) error {
	defer f.stopListings()

	pause := interval
	for loop.Sleep(ctx, pause) == nil {
		began := time.Now()
		pulled, err := f.Store.Unresolved(ctx, began.Add(-settleTime))
		pause = min(max(interval, pauseFactor*time.Since(began)), time.Minute)
		if err != nil {
			f.Logger.Debug("cannot read the pulls of images; retrying", "err", err) // the store reports its own faults
			continue
		}

		f.update(pulled)
		f.takeTurn(ctx)
	}
	return ctx.Err()
}

// stopListings abandons all lists of tags that are being read, and waits until their requests have ended.
func (f *Finder) stopListings() {
	for _, img := range f.images {
		img.stopListing()
	}
	f.listings.Wait()
}

// update replaces the unresolved pulls of all images, and forgets the images that have none.
func (f *Finder) update(pulled []Pulled) {
	byPackage := map[string][]Pulled{}
	for _, p := range pulled {
		byPackage[p.PackageID] = append(byPackage[p.PackageID], p)
	}

	// Keep a resolved image for a while, so that its next search still waits for searchDistance.
	for id, img := range f.images {
		if byPackage[id] == nil && img.searchedRecently() {
			byPackage[id] = []Pulled{}
		}
	}

	images := map[string]*image{}
	for id, list := range byPackage {
		p := f.Package(id)
		if p == nil || p.Type != catalog.Docker {
			continue
		}

		images[id] = cmp.Or(f.images[id], new(image))
		images[id].update(p, list)
	}

	for id, img := range f.images {
		if images[id] == nil {
			img.stopListing()
		}
	}
	f.images = images
}

// takeTurn works on the most urgent images of each registry.
func (f *Finder) takeTurn(ctx context.Context) {
	byRegistry := map[string][]*image{}
	for _, img := range f.images {
		if img.urgency() != idle {
			registry := img.pkg.Image.Registry
			byRegistry[registry] = append(byRegistry[registry], img)
		}
	}

	var registries errgroup.Group
	registries.SetLimit(registriesAtOnce)
	for _, images := range byRegistry {
		registries.Go(func() error {
			f.askRegistry(ctx, images)
			return nil
		})
	}
	_ = registries.Wait() // none returns an error
}

// askRegistry takes one step after the other, always for the most urgent image, until the turn is over.
func (f *Finder) askRegistry(ctx context.Context, images []*image) {
	end := time.Now().Add(turnTime)
	for time.Now().Before(end) && ctx.Err() == nil {
		img := slices.MaxFunc(images, func(a, b *image) int {
			return cmp.Or(cmp.Compare(a.urgency(), b.urgency()), cmp.Compare(a.pulls, b.pulls), cmp.Compare(b.pkg.ID, a.pkg.ID))
		})
		if img.urgency() == idle {
			return
		}

		err := f.step(ctx, img)
		switch {
		case errors.Is(err, container.ErrLimited):
			img.pausedUntil = time.Now().Add(limitedPause) // the pause may concern only this repository
		case errors.Is(err, container.ErrListTooLong):
			f.Logger.Warn("cannot find the releases of an image's pulls", "package", img.pkg.Name, "err", err)
			img.likely, img.others = nil, nil
		case err != nil:
			f.Logger.Debug("cannot look up the tags of an image", "package", img.pkg.Name, "err", err)
			img.likely, img.others = nil, nil
		}
	}
}

// step asks the registry one question: for the list of tags, or for the digest of the next tag.
func (f *Finder) step(ctx context.Context, img *image) error {
	switch {
	case img.listing != nil:
		return f.useList(ctx, img)
	case img.needsSearch():
		return f.beginSearch(ctx, img)
	}

	tags := &img.others
	if len(img.likely) > 0 {
		tags = &img.likely
	}
	tag := (*tags)[0]

	digest, err := f.Registries.Digest(ctx, img.pkg, tag)
	wasDeleted := errors.Is(err, container.ErrMissing)
	if err != nil && !wasDeleted {
		return err
	}

	*tags = (*tags)[1:]
	if wasDeleted {
		return nil
	}
	return f.learn(ctx, img, tag, digest)
}

// beginSearch starts to list the tags of an image.
func (f *Finder) beginSearch(ctx context.Context, img *image) error {
	// The owner may have deleted the tags of a withdrawn release, or the whole image. The catalog still records the digests of
	// withdrawn tags, so use those.
	var storeErr error
	for _, w := range img.pkg.Withdrawn {
		for tag, digest := range w.Digests {
			if versioning.IsFullTag(tag) {
				storeErr = cmp.Or(storeErr, f.learn(ctx, img, tag, digest))
			}
		}
	}

	f.startListing(ctx, img)
	return storeErr
}

// useList chooses the tags to ask for, once the listing of an image has ended.
func (f *Finder) useList(ctx context.Context, img *image) error {
	listed, err := img.listing.tags, img.listing.err
	img.listing = nil
	if errors.Is(err, container.ErrLimited) {
		return err
	}

	img.noteSearch()
	if err != nil {
		return err
	}

	known, err := f.Store.TagsOf(ctx, img.pkg.ID)
	if err != nil {
		return err
	}
	img.chooseTags(listed, known)
	return nil
}

func (f *Finder) learn(ctx context.Context, img *image, tag, digest string) error {
	if err := f.Store.AddTag(ctx, Tag{PackageID: img.pkg.ID, Digest: digest, Name: tag}); err != nil {
		return err
	}
	img.noteTag(tag, digest)
	return nil
}
