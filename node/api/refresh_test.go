package api

import (
	"context"
	"errors"
	"net/http"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/refresh"
)

const refreshes = "/v1/releases/acme/file/refresh"

// awaitRelease serves 1.2, waits in vain for 1.3, and refuses others at once.
func awaitRelease(ctx context.Context, _ *catalog.Package, version string) (refresh.Served, error) {
	switch version {
	case "1.2":
		return refresh.Served{Version: version, Latest: version}, nil
	case "1.3":
		<-ctx.Done()
	}
	return refresh.Served{}, errors.New("a reason")
}

func TestRefreshReturnsTheReleaseOrTheReason(t *testing.T) {
	env := newTestEnv(t)
	env.as("bob", "POST", refreshes, `{"version":"1.2"}`).expect(t, http.StatusOK, `"latest":"1.2"`)
	for body, want := range map[string]string{
		`{"version":"1.1"}`:                        "1.1 is not served: a reason",
		`{"version":"1.3","timeout_seconds":1}`:    "1.3 is not served after 1s: a reason",
		`{"version":"1.2","timeout_seconds":3601}`: "timeout_seconds",
		`{"version":""}`:                           "version",
	} {
		env.as("bob", "POST", refreshes, body).expect(t, http.StatusUnprocessableEntity, want)
	}
}
