package importexport

import (
	"context"
	"errors"
	"net/http"
	"strconv"

	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/node/api"
)

// RecordedAs returns the ID under which the events of an owner's import were recorded. It implements [api.Options].RecordedAs.
func (h *Handler) RecordedAs(ctx context.Context, owner, id string) (string, error) {
	if h.opts.States == nil {
		return "", refuse(http.StatusServiceUnavailable, "unavailable", "this node can't look up imports right now")
	}

	v := newViewer(h.opts.View(), owner)
	i, err := h.state(ctx, v.names, id)
	if err != nil && !errors.Is(err, imports.ErrNotFound) {
		return "", importUnavailable()
	}

	_, visible := v.show(i)
	switch {
	case err != nil || !visible:
		return id, h.checkRowsOf(ctx, v, id)
	case i.RecordedAs == "":
		return "", invalidImport("this import was made before all nodes could undo imports; exclude its events by package, from and to instead")
	}
	return i.RecordedAs, nil
}

// checkRowsOf returns an error unless the store contains events of the owner that belong to an import. This finds imports that
// have no record, because their events came from an export or from a backup of 0.4.0 or older.
func (h *Handler) checkRowsOf(ctx context.Context, v *viewer, id string) error {
	if store := h.store(); store != nil {
		counts, err := store.CountImported(ctx, id)
		if err != nil {
			return importUnavailable()
		}

		for subject := range counts {
			if v.ownerOf(subject) == v.owner {
				return nil
			}
		}
	}

	return invalidImport(v.owner + " has no import " + strconv.Quote(id) + "; " +
		"use the ID that `tallygate import` has printed, or one that `tallygate get imports " + v.owner + "` lists")
}

func importUnavailable() error {
	return tryLater(10, "unavailable", "a node that may have this import is not responding; try again later")
}

func invalidImport(message string) error {
	return &api.Error{Status: http.StatusUnprocessableEntity, Code: "unknown-import", Field: "import", Message: message}
}
