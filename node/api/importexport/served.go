package importexport

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/destination"
	"github.com/tallygate/tallygate/routing/event"
)

// recordedWithin is how long a gateway may hold a request back, for its destination's verdict or for the platform of a pull.
const recordedWithin = destination.Wait + time.Second

// findServed implements [imports.Request.FindServed]. Only lines that a gateway could have answered need a store, so that
// the history from before the gateway is imported quickly, and while the analytics nodes are down.
func (h *Handler) findServed(ctx context.Context, events []*event.Event) ([]string, error) {
	view, now := h.opts.View(), h.opts.Now()
	events = slices.DeleteFunc(events, func(e *event.Event) bool {
		return e.Time.After(now.Add(lookup.ServedWithin)) || !couldServe(view, e)
	})
	if len(events) == 0 {
		return nil, nil
	}
	store := h.store()
	if store == nil {
		return nil, errors.New("the cluster has no analytics node")
	}

	var latest time.Time
	for _, e := range events {
		latest = timex.Latest(latest, e.Time)
	}
	if err := loop.Sleep(ctx, min(latest.Add(recordedWithin).Sub(now), recordedWithin)); err != nil {
		return nil, err
	}
	if err := h.opts.Stores.AwaitLookup(ctx); err != nil {
		return nil, err
	}
	return store.FindServed(ctx, events)
}

// couldServe reports whether a gateway could have given the logged answer. It hasn't served an image that has no package yet.
func couldServe(view *catalog.View, e *event.Event) bool {
	existed := func(meta catalog.Meta) bool { return meta.CreatedAt.Before(e.Time.Add(lookup.ServedWithin)) }
	if pixel := view.Pixel(e.PixelID); pixel != nil {
		return existed(pixel.Meta)
	}

	p := view.Package(e.PackageID)
	if p == nil || !existed(p.Meta) {
		return false
	}
	answersItself := func(r catalog.Route) bool { return r.AlwaysProxy || r.OutgoingURL == nil }
	return e.Status/100 == 3 || p.Type != catalog.File || slices.ContainsFunc(p.Routes, answersItself)
}
