package imagetags

import (
	"context"
	"sync"
	"time"
)

// listPatience is how long the other images of a registry wait for the first page of a list of tags. It covers the rate
// limit's pauses before a token and that page.
const listPatience = 15 * time.Second

// listing is a list of tags that is read in the background, so that a slow or long list holds up only its own image.
type listing struct {
	cancel context.CancelFunc
	done   chan struct{} // closed when tags and err are set
	tags   []string
	err    error
}

// startListing begins to read the tags of an image, and waits for their first page.
func (f *Finder) startListing(ctx context.Context, img *image) {
	ctx, cancel := context.WithCancel(ctx)
	l, p := &listing{cancel: cancel, done: make(chan struct{})}, img.pkg
	img.listing = l

	hasMorePages := make(chan struct{})
	f.listings.Go(func() {
		defer cancel()
		defer close(l.done)
		l.tags, l.err = f.Registries.Tags(ctx, p, sync.OnceFunc(func() { close(hasMorePages) }))
	})

	select {
	case <-l.done:
	case <-hasMorePages:
	case <-time.After(listPatience):
	}
}

func (l *listing) isDone() bool {
	select {
	case <-l.done:
		return true
	default:
		return false
	}
}

// stopListing abandons the image's list of tags, if one is being read.
func (img *image) stopListing() {
	if img.listing != nil {
		img.listing.cancel()
		img.listing = nil
	}
}
