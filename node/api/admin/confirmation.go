package admin

import (
	"net/http"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/routing/protocol/collect"
)

// notForCookies are the operations for which a browser's session isn't enough, because it may be stolen.
var notForCookies = []string{
	// The pages for these operations ask for the password again.
	"POST /v1/cluster/backup",
	"POST /v1/cluster/backup/saved",
	"PUT /v1/safeguards/",
	"POST /v1/safeguards/",
	"DELETE /v1/safeguards/",

	// With a new token, password or sign-in link, the holder of a stolen session could use the operations above.
	"POST /v1/tokens",
	"POST /v1/users/{name}/tokens",
	"POST /v1/organizations/{name}/tokens",
	"POST /v1/users",
	"PATCH /v1/users/{name}",
	"POST /v1/users/{name}/reset",
	"POST /v1/sign-in-links",
}

// mayApplyUsers reports whether a caller's catalog file may change users. A person's session isn't enough: it could
// invite a user, and make that user an operator.
func mayApplyUsers(caller access.Identity) bool {
	hasOnlySession := caller.Session != nil && caller.Token == nil
	return !hasOnlySession && caller.May(catalog.ScopeCluster)
}

// refuseCookies refuses requests for [notForCookies] that have only a session. The pages bypass this check by
// calling [API.Session].
func (a *API) refuseCookies(next http.Handler) http.Handler {
	listed := http.NewServeMux()
	for _, pattern := range notForCookies {
		listed.Handle(pattern, next)
	}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, pattern := listed.Handler(r)
		_, hasToken := collect.Bearer(r.Header)
		if pattern == "" || hasToken || a.opts.Session(r) == "" {
			next.ServeHTTP(w, r)
			return
		}

		refusal := &api.Error{
			Status: http.StatusForbidden, Title: "a browser's session can't do this through the API",
			Message: "use the admin pages, an API token, or the command line on a node",
		}
		refusal.ServeHTTP(w, r)
	})
}
