package transfer

import (
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"

	"github.com/tallygate/tallygate/analytics/transfer/imports"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api"
)

// undoneImports returns [imports.Request.Undone].
func undoneImports(view *catalog.View, owner string) (ids []string) {
	for x := range view.ExclusionsOf(owner) {
		if x.Import != "" {
			ids = append(ids, x.Import)
		}
	}
	return ids
}

// undoneLogs returns [imports.Request.Undos].
func (h *Handler) undoneLogs(ctx context.Context, view *catalog.View, q *imports.Request) (undos []imports.Undo) {
	if len(q.Undone) == 0 {
		return nil
	}

	// A followed log sends lines every few seconds, so it doesn't ask other nodes. An unknown import may have any line.
	known := h.opts.Imports.List(q.Owner, nil, "", math.MaxInt)
	if q.Appends == "" {
		known, _ = h.opts.States.List(ctx, view.NamesOf(q.Owner), nil, "", math.MaxInt)
	}

	for x := range view.ExclusionsOf(q.Owner) {
		if x.Import == "" {
			continue
		}

		at := slices.IndexFunc(known, func(i imports.Import) bool { return i.RecordedAs == x.Import })
		switch {
		case at < 0:
			undos = append(undos, imports.Undo{At: x.CreatedAt})
		case known[at].AccessLog:
			undos = append(undos, imports.Undo{At: x.CreatedAt, Of: &known[at]})
		}
	}
	return undos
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
