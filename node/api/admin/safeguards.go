package admin

import (
	"errors"
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/safeguard"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

// mountSafeguards mounts the settings for archive, mail and heartbeat. Changing them needs the same rights as taking a backup,
// because a caller who chooses where the archive goes can obtain every secret.
func (a *API) mountSafeguards() {
	handle(a, "GET /v1/safeguards", catalog.ScopeRead, a.safeguards)
	handle(a, "GET /v1/safeguards/{kind}", catalog.ScopeRead, a.safeguard)
	handle(a, "PUT /v1/safeguards/{kind}", catalog.ScopeCluster, a.setSafeguard)
	handle(a, "DELETE /v1/safeguards/{kind}", catalog.ScopeCluster, a.removeSafeguard)
	handle(a, "POST /v1/safeguards/{kind}/test", catalog.ScopeCluster, a.testSafeguard)
	handle(a, "POST /v1/safeguards/resume", catalog.ScopeCluster, a.resumeSafeguards)
}

func (a *API) safeguards(c *api.Call, _ *none) (out wire.Safeguards, err error) {
	out.Paused = a.opts.Catalog.View().Setup().Paused
	for _, kind := range safeguard.Kinds {
		out.Safeguards = append(out.Safeguards, a.opts.Safeguards.Summary(c.Context(), kind))
	}
	return out, nil
}

func (a *API) safeguard(c *api.Call, _ *none) (safeguard.Summary, error) {
	kind, err := safeguardKind(c)
	if err != nil {
		return safeguard.Summary{}, err
	}
	return a.opts.Safeguards.Summary(c.Context(), kind), nil
}

func (a *API) setSafeguard(c *api.Call, _ *none) (safeguard.Summary, error) {
	value, err := readSafeguard(c)
	if err != nil {
		return safeguard.Summary{}, err
	}

	warnings, err := a.opts.Safeguards.Set(c.Context(), a.proposer(c), value, c.URL.Query().Get("to"))
	if err != nil {
		return safeguard.Summary{}, safeguardError("nothing was saved", err)
	}

	warnOf(c, warnings)
	return a.opts.Safeguards.Summary(c.Context(), value.Kind()), nil
}

func (a *API) testSafeguard(c *api.Call, _ *none) (none, error) {
	value, err := readSafeguard(c)
	if err != nil {
		return none{}, err
	}

	err = a.opts.Safeguards.Test(c.Context(), a.proposer(c), value, c.URL.Query().Get("to"))
	return none{}, safeguardError("check the "+string(value.Kind())+" setting", err)
}

func (a *API) removeSafeguard(c *api.Call, _ *none) (none, error) {
	kind, err := safeguardKind(c)
	if err != nil {
		return none{}, err
	}
	return none{}, safeguardError("nothing was removed", a.opts.Safeguards.Remove(a.proposer(c), kind))
}

func (a *API) resumeSafeguards(c *api.Call, _ *none) (wire.Resumed, error) {
	const nothing = "nothing was resumed"
	wasPaused := a.opts.Catalog.View().Setup().Paused
	kinds, err := a.opts.Safeguards.Resume(c.Context(), a.proposer(c))

	archiveFails := errors.As(err, new(*safeguard.FieldError)) || errors.As(err, new(*safeguard.TestError))
	if archiveFails {
		message := "first repair, change or remove the archive, because " + err.Error()
		return wire.Resumed{}, &api.Error{Status: http.StatusUnprocessableEntity, Title: nothing, Message: message}
	}

	return wire.Resumed{Resumed: kinds, Copy: wasPaused}, safeguardError(nothing, err)
}

func warnOf(c *api.Call, warnings []safeguard.Warning) {
	for _, warning := range warnings {
		c.Warn(string(warning))
	}
}

func (a *API) proposer(c *api.Call) safeguard.Propose {
	return func(ops ...catalog.Op) error { return a.propose(c, ops...) }
}

func safeguardKind(c *api.Call) (safeguard.Kind, error) {
	kind := safeguard.Kind(c.PathValue("kind"))
	if !slices.Contains(safeguard.Kinds, kind) {
		return "", &api.Error{Status: http.StatusNotFound, Title: "safeguard not found", Message: "use archive, mail or heartbeat"}
	}
	return kind, nil
}

// readSafeguard decodes the body as a value of the path's kind.
func readSafeguard(c *api.Call) (safeguard.Value, error) {
	kind, err := safeguardKind(c)
	switch kind {
	case safeguard.KindArchive:
		return readValue[safeguard.Archive](c)
	case safeguard.KindMail:
		return readValue[safeguard.Mail](c)
	case safeguard.KindHeartbeat:
		return readValue[safeguard.Heartbeat](c)
	}
	return nil, err
}

func readValue[V safeguard.Value](c *api.Call) (value V, err error) {
	err = readJSON(c, &value)
	return value, err
}

// safeguardError returns the error for the caller. err may be nil.
func safeguardError(title string, err error) error {
	var field *safeguard.FieldError
	switch {
	case errors.As(err, &field):
		return &api.Error{Status: http.StatusUnprocessableEntity, Title: title, Errors: []api.FieldError{{Field: field.Field, Message: field.Message}}}
	case errors.As(err, new(*safeguard.TestError)), errors.Is(err, safeguard.ErrNotSet):
		return &api.Error{Status: http.StatusUnprocessableEntity, Title: title, Message: err.Error()}
	case errors.Is(err, keys.ErrNoKey):
		return &api.Error{Status: http.StatusServiceUnavailable, Title: title, Message: noKeyYet}
	}
	return err
}
