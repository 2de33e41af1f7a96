package api

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/routing/releases/refresh"
)

// RefreshBody is the request body to wait for a release.
type RefreshBody struct {
	Version        string `json:"version" minLength:"1" maxLength:"255" doc:"Version or tag of the release"`
	TimeoutSeconds int    `json:"timeout_seconds,omitempty" minimum:"1" maximum:"3600" doc:"How long to wait. Default: 120"`
}

// Time limits of a refresh, as in [RefreshBody].
const (
	defaultRefreshTimeout = 2 * time.Minute
	MaxRefreshTimeout     = time.Hour
)

const codeNotServed = "release-not-served"

func (a *API) refreshes() {
	if a.opts.AwaitRelease == nil {
		return
	}
	register(a, operation{
		method: http.MethodPost, subject: ofPackage, path: "/v1/releases/{owner}/{package_id}/refresh", id: "refreshReleases", tag: "Releases", ours: true,
		summary: "Read the releases of a package now, and wait until a version is served", codes: []string{codeNotServed},
	}, refreshReleases)
}

func refreshReleases(c *Call, in *struct{ Body RefreshBody }) (*output[refresh.Served], error) {
	timeout := cmp.Or(time.Duration(in.Body.TimeoutSeconds)*time.Second, defaultRefreshTimeout)
	ctx, cancel := context.WithTimeout(c.Context(), timeout)
	defer cancel()

	served, err := c.api.opts.AwaitRelease(ctx, c.pkg, in.Body.Version)
	if err != nil {
		state := "is not served"
		if ctx.Err() != nil {
			state += " after " + timeout.String()
		}
		return nil, invalid(codeNotServed, "", fmt.Sprintf("%s %s %s: %v", c.pkg.Name, in.Body.Version, state, err))
	}
	return &output[refresh.Served]{Body: served}, nil
}
