package transfer

import (
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/analytics/transfer/imports"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/node/api"
)

// undoneImports returns [imports.Request.Undone] and [imports.Request.LastUndo].
func undoneImports(view *catalog.View, owner string) (ids []string, last time.Time) {
	for x := range view.ExclusionsOf(owner) {
		if x.Import != "" {
			ids, last = append(ids, x.Import), timex.Latest(last, x.CreatedAt)
		}
	}
	return ids, last
}

// RecordedAs returns the ID that the events of an owner's import have. It implements [api.Options].RecordedAs.
func (h *Handler) RecordedAs(ctx context.Context, owner, id string) (string, error) {
	if h.opts.States == nil {
		return "", refuse(http.StatusServiceUnavailable, "unavailable", "this node can't look up imports right now")
	}

	// Unlike Get, the list has the latest state of an import that was repeated on another node.
	all, err := h.opts.States.List(ctx, h.opts.View().NamesOf(owner), nil, "", math.MaxInt)
	if err != nil {
		return "", err
	}
	all = h.theirs(all)

	at := slices.IndexFunc(all, func(i imports.Import) bool { return i.ID == id || i.RecordedAs == id })
	switch {
	case at < 0:
		return "", h.unknownImport(ctx, owner, id)
	case all[at].RecordedAs == "":
		return "", invalidImport("this import was made before all nodes could undo imports; exclude its events by package, from and to instead")
	}
	return all[at].RecordedAs, nil
}

// unknownImport returns the error for an import that no node has listed.
func (h *Handler) unknownImport(ctx context.Context, owner, id string) error {
	if _, err := h.opts.States.Get(ctx, owner, id); err != nil && !errors.Is(err, imports.ErrNotFound) {
		return tryLater(10, "unavailable", "a node that may have this import is not responding; try again later")
	}
	return invalidImport(owner + " has no import " + strconv.Quote(id) + " on the running nodes; " +
		"use the ID that `tallygate import` has printed, or one that `tallygate get imports " + owner + "` lists")
}

func invalidImport(message string) error {
	return &api.Error{Status: http.StatusUnprocessableEntity, Code: "unknown-import", Field: "import", Message: message}
}
