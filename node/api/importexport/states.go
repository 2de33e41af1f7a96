package importexport

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/imports"
	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api/wire"
)

// This file serves the states of imports. Each node knows the imports that it has run, and the stores know all
// imports that have ended.

// stateError converts an error from reading an import's state into the error for the client. It returns nil if err is nil.
func (h *Handler) stateError(w http.ResponseWriter, r *http.Request, err error) error {
	switch {
	case errors.Is(err, imports.ErrNotFound):
		return notFound(imports.ErrNotFound.Error())
	case err == nil || r.Context().Err() != nil: // the client has disconnected
		return err
	}
	h.opts.Logger.Warn("cannot read the state of imports", "request_id", w.Header().Get("X-Request-Id"), "err", err)
	if errors.Is(err, imports.ErrNoStore) {
		return noStore()
	}
	if errors.Is(err, imports.ErrAway) {
		return nodeAway()
	}
	return refuse(http.StatusServiceUnavailable, "unavailable", "a node that may have this import is not responding; try again later")
}

// find returns the import that a request names, reduced to what the caller may see. The caller needs the scope and the role.
// whole is false if the caller may see only a part of the import.
func (h *Handler) find(w http.ResponseWriter, r *http.Request, scope catalog.Scope, role catalog.Role) (_ imports.Import, whole bool, err error) {
	v, err := h.viewerOf(r, scope, role)
	if err != nil {
		return imports.Import{}, false, err
	}

	i, err := h.state(r.Context(), v.names, r.PathValue("id"))
	if err != nil {
		return imports.Import{}, false, h.stateError(w, r, err)
	}

	shown, ok := v.show(i)
	if !ok {
		return imports.Import{}, false, h.stateError(w, r, imports.ErrNotFound)
	}
	return shown, v.seesAll(&i), nil
}

// state returns the latest state of an import. It searches under all the given owner names, because the import may have begun
// before its owner was renamed.
func (h *Handler) state(ctx context.Context, names []string, id string) (imports.Import, error) {
	var found []imports.Import
	var unknown error // set if a node or a store that may know the import didn't answer
	for _, owner := range names {
		i, err := h.opts.States.Get(ctx, owner, id)
		if err == nil {
			found = append(found, i)
		} else if !errors.Is(err, imports.ErrNotFound) {
			unknown = err
		}
	}

	stored, err := h.readHistory(ctx, lookup.Query{Owners: names, ID: id}, len(found) == 0)
	found = append(found, stored.states()...)
	if len(found) == 0 {
		return imports.Import{}, cmp.Or(unknown, err, imports.ErrNotFound)
	}
	return imports.Latest(found)[0], nil
}

// list returns the imports that a viewer may see, newest first. If the parameter "complete" is true, it returns an error instead
// of a list that may lack finished imports.
func (h *Handler) list(ctx context.Context, v *viewer, complete bool) (shown []imports.Import, err error) {
	all, err := h.opts.States.List(ctx, v.names)
	if err != nil && complete {
		return nil, err
	}

	stored, err := h.readHistory(ctx, lookup.Query{Owners: v.names}, complete)
	if err != nil {
		return nil, err
	}

	for _, i := range imports.Latest(append(all, stored.states()...)) {
		if part, ok := v.show(i); ok {
			shown = append(shown, part)
		}
	}
	return shown, nil
}

// The number of imports per page.
const (
	defaultPage = 30
	maxPage     = 100
)

func (h *Handler) listImports(w http.ResponseWriter, r *http.Request) error {
	scope := catalog.ScopeRead
	if identityOf(r.Context()).May(catalog.ScopeWrite) { // tallygate import needs the list to find earlier imports of a log
		scope = catalog.ScopeWrite
	}
	v, err := h.viewerOf(r, scope, catalog.RoleMember)
	if err != nil {
		return err
	}

	query := r.URL.Query()
	limit := defaultPage
	if text := query.Get("per_page"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			return invalidParameter("per_page must be a number of at least 1")
		}
		limit = min(n, maxPage)
	}
	if query.Get(wire.AllParam) == "true" {
		limit = math.MaxInt
	}

	var states []imports.Status
	for _, list := range query["status"] {
		for s := range strings.SplitSeq(list, ",") {
			switch status := imports.Status(s); status {
			case imports.Importing, imports.Done, imports.Aborted:
				states = append(states, status)
			default:
				return invalidParameter("status must be importing, done or aborted")
			}
		}
	}

	after := query.Get("after")
	if after != "" && uuid.Validate(after) != nil {
		return invalidParameter("after must be the ID of an import")
	}

	// Clients search the finished imports for the beginning of their file. With an incomplete list, they would
	// import that part again.
	found, err := h.list(r.Context(), v, slices.Equal(states, []imports.Status{imports.Done}))
	if err != nil {
		return h.stateError(w, r, err)
	}

	previous := slices.IndexFunc(found, func(i imports.Import) bool { return i.ID == after })
	found = slices.DeleteFunc(found[previous+1:], func(i imports.Import) bool { return len(states) > 0 && !slices.Contains(states, i.Status) })
	writeJSON(w, http.StatusOK, importPage{slicesx.Map(found[:min(len(found), limit)], importOf)})
	return nil
}

func (h *Handler) getImport(w http.ResponseWriter, r *http.Request) error {
	i, _, err := h.find(w, r, catalog.ScopeRead, catalog.RoleMember)
	if err == nil {
		writeJSON(w, http.StatusOK, importOf(i))
	}
	return err
}

func (h *Handler) importLog(w http.ResponseWriter, r *http.Request) error {
	i, whole, err := h.find(w, r, catalog.ScopeRead, catalog.RoleMember)
	if err != nil {
		return err
	}

	write := func(out io.Writer) error {
		if !whole {
			return nil
		}
		if err := h.opts.States.Log(r.Context(), i.Owner, i.ID, out); !errors.Is(err, imports.ErrNotFound) {
			return err
		}

		// Only the node that ran the import had the full log. Fall back to the errors and warnings in the import's state.
		for _, entry := range slices.Concat(i.Errors, i.Warnings) {
			if err := json.NewEncoder(out).Encode(entry); err != nil {
				return err
			}
		}
		return nil
	}
	return h.stateError(w, r, exports.Respond(w, r, h.opts.Logger, func() { w.Header().Set("Content-Type", "application/x-ndjson") }, write))
}

func (h *Handler) abortImport(w http.ResponseWriter, r *http.Request) error {
	i, whole, err := h.find(w, r, catalog.ScopeWrite, catalog.RoleAdmin)
	if err != nil {
		return err
	}
	if !whole && i.Target == "" {
		// The import may contain lines of other packages, so only admins of the owner who runs the import may stop it.
		view := h.opts.View()
		isOwnImport := slices.Contains(view.NamesOf(r.PathValue("owner")), i.Owner)
		if !isOwnImport || h.admit(r, nil, catalog.ScopeWrite, catalog.RoleAdmin) != nil {
			return refuse(http.StatusForbidden, "forbidden", "this import also has other packages; an admin of "+i.Owner+" can stop it")
		}
	}

	// If no node knows the import, it has already ended, so there is nothing to abort.
	if err := h.opts.States.Abort(r.Context(), i.Owner, i.ID); err != nil && !errors.Is(err, imports.ErrNotFound) {
		return h.stateError(w, r, err)
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
