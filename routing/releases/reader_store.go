package releases

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// change applies the callback to a copy of a project's list, and stores the result if it differs from the stored list.
func (r *Reader) change(ctx context.Context, s *projectState, change func(*List)) error {
	stored := r.lists.List(s.project)
	l := stored.clone()
	change(l)
	used := r.usedProducts(s.project)
	l.cut(used)
	l.settle(r.opts.Now())

	before, _ := json.Marshal(stored) // encoding a List can't fail, here or below
	for files := l.wantedFiles(used); ; files = files * 3 / 4 {
		l.trim(files, used...)
		if after, _ := json.Marshal(l); bytes.Equal(before, after) {
			return nil
		}
		err := r.opts.Store.Save(ctx, s.term, s.project.secretName(), l)
		if err == nil {
			r.logOmissions(s.project, stored, l)
		}
		if !errors.Is(err, webapi.ErrTooLarge) || files == 0 {
			return err
		}
	}
}

// logOmissions warns when a list begins to leave out more than the files of old releases.
func (r *Reader) logOmissions(p Project, before, after *List) {
	if after.Full() && !before.Full() {
		r.opts.Logger.Warn("a project has too many releases; the oldest are left out, except the last of each product", "project", p, "limit", maxReleases)
	}
	used := r.usedProducts(p)
	if n := after.currentTrimmed(used); n > 0 && before.currentTrimmed(used) == 0 {
		r.opts.Logger.Warn("a project has too many files; some current releases are listed without theirs, first those that no package uses", "project", p, "releases", n)
	}
}

// deleteUnusedLists deletes the stored lists of projects that no package uses, once they have expired. The caller holds r.updating.
func (r *Reader) deleteUnusedLists(ctx context.Context, term uint64, view *catalog.View, used map[Project][]Product) {
	isUsed := func(name string) bool { return used[Project(strings.TrimPrefix(name, catalog.ReleaseLists))] != nil }
	for _, secret := range r.sweeper.Expired(view.Secrets(catalog.ReleaseLists), r.opts.Now(), isUsed) {
		r.logFailure(ctx, "", r.opts.Store.Delete(ctx, term, secret))
	}
}
