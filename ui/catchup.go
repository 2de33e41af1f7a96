package ui

import (
	"net/http"
	"slices"

	"github.com/tallygate/tallygate/ui/page"
)

// localForms are the route patterns of forms that skip [catchUp], because they don't change the catalog or must work without a
// leader. The handlers for signing in and out fetch the catalog changes that they need themselves.
var localForms = []string{
	"POST /sign-in", "POST /sign-in/code", "POST /sign-in/link", "POST /sign-out", "POST /theme",
	"POST /sql", "POST /panel/sql", "POST /sql/file", "POST /packages/outlook",
	"POST /drain", "POST /cluster/{node}/drain", "POST /steps/networks",
}

// keptForms are the patterns of forms that show their input again if it can't be saved, see [page.Outdated].
var keptForms = []string{
	"POST /packages/new", "POST /packages/edit", "POST /collections/edit", "POST /pixels", "POST /domains",
	"POST /releases/withdraw", "POST /releases/installer",
}

// catchUp brings this node's copy of the catalog up to date with the leader's before a form is handled. Form handlers use that
// copy to decide what to change. With a stale copy, they could find nothing to do and wrongly report success.
func catchUp(s *page.Site, mux *http.ServeMux) http.Handler {
	if s.CatchUp == nil {
		return mux
	}

	return s.Handler(func(w http.ResponseWriter, r *http.Request) error {
		if r.Method != http.MethodPost {
			mux.ServeHTTP(w, r)
			return nil
		}

		var err error
		_, pattern := mux.Handler(r)
		if pattern != "/" && !slices.Contains(localForms, pattern) {
			err = s.CatchUp(r.Context())
		}
		if err != nil && !slices.Contains(keptForms, pattern) {
			return page.Unavailable(err)
		}

		mux.ServeHTTP(w, page.WithOutdated(r, err))
		return nil
	})
}
