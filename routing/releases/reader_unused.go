package releases

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// deleteUnusedLists deletes the stored lists of projects that no package uses, 90 days after their last change. A brief mistake in
// a route must not lose the digests of a project that rarely releases, so a list must also have been unused for a day.
// The caller holds r.updating.
func (r *Reader) deleteUnusedLists(ctx context.Context, term uint64, view *catalog.View, used map[Project][]Product) {
	now := r.opts.Now()
	unusedSince := map[Project]time.Time{}

	for secret := range view.Secrets(catalog.ReleaseLists) {
		project := Project(strings.TrimPrefix(secret.Name, catalog.ReleaseLists))
		if used[project] != nil {
			continue
		}
		unusedSince[project] = cmp.Or(r.unusedSince[project], now)

		isOld := now.Sub(secret.UpdatedAt) > 90*day
		if isOld && now.Sub(unusedSince[project]) > day {
			r.logFailure(ctx, "", r.opts.Store.Delete(ctx, term, secret))
		}
	}
	r.unusedSince = unusedSince
}
