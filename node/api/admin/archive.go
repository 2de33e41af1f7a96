package admin

import (
	"context"
	"net/http"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

// Archive changes the node's archive.
type Archive interface {
	// EraseSealed applies the erasures of a catalog to sealed months, which may take hours. A dry run only counts.
	EraseSealed(ctx context.Context, view *catalog.View, dryRun bool) (status.SealedErasure, error)
}

// eraseSealed applies the erasures to the archive's sealed months. It accepts tokens, because it only completes erasures that a
// person has already confirmed. Its path isn't below /v1/cluster/, so the node first catches up with the leader's catalog, and no
// erasure is missed.
func (a *API) eraseSealed(w http.ResponseWriter, c *api.Call) error {
	var in wire.EraseSealedRequest
	if err := readJSON(c, &in); err != nil {
		return err
	}

	var result status.SealedErasure
	err := withHeartbeat(w, c, func() (err error) {
		result, err = a.opts.Archive.EraseSealed(c.Context(), a.opts.Catalog.View(), !in.Confirm)
		return err
	})
	if err != nil {
		return &api.Error{Status: http.StatusConflict, Title: "cannot erase from sealed months", Message: err.Error()}
	}
	return writeJSON(w, result)
}
