package releases

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"time"

	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// check reads the newest releases if a project's "latest" redirect or feed has changed, or if release files may have changed.
func (r *Reader) check(ctx context.Context, w *watch) {
	now, token := r.opts.Now(), r.token(w.project)
	err := r.readNewest(ctx, w, now, false)
	r.noteDelay(w.project, token, err)
	if w.failed == nil {
		r.logFailure(ctx, w.project, err)
	}
	w.checked, w.failed = now, err
}

// readNewest is the work of a check. If forced is set, it uses the API even if nothing seems to have changed.
func (r *Reader) readNewest(ctx context.Context, w *watch, now time.Time, forced bool) error {
	stored := r.lists.List(w.project)
	marked, seen, tags, err := r.look(ctx, w.project)
	if err != nil {
		return errors.Join(err, r.settle(ctx, w, stored))
	}
	changed := stored == nil || stored.Seen != seen
	if !changed && !forced && !w.again && !stored.unsettled(w.read, now) {
		if r.needsRereading(w, now) {
			r.logFailure(ctx, w.project, r.reread(ctx, w, now))
		}
		return r.settle(ctx, w, stored)
	}
	if stored != nil && now.Sub(w.asked) < day && (changed || slices.ContainsFunc(stored.Releases, func(r Release) bool { return r.Uploading })) {
		ctx = webapi.Urgent(ctx)
	}
	read, whole, err := readReleases(ctx, r.client(w.project), w.project, func(page []Release) bool {
		if stored == nil || len(stored.Releases) == 0 { // the next round reads the rest
			return marked == "" || slices.ContainsFunc(page, func(r Release) bool { return r.Tag == marked })
		}
		// A repository with many products may publish more than a page of releases at once.
		return len(page) == 0 || stored.Release(page[len(page)-1].Tag) != nil
	})
	if err == nil && marked != "" && !slices.ContainsFunc(read, func(r Release) bool { return r.Tag == marked }) && stored.Release(marked) == nil {
		err = errors.New("the host's API doesn't list its latest release yet")
	}
	if err != nil {
		if !changed && !forced {
			err = nil // the feed is unchanged, so the stored list lacks no release
		}
		return errors.Join(err, r.settle(ctx, w, stored))
	}
	w.read = now
	w.again = (changed || forced && w.again) && slices.ContainsFunc(tags, func(tag string) bool {
		return !slices.ContainsFunc(read, func(r Release) bool { return r.Tag == tag })
	})
	if stored == nil || len(stored.Releases) == 0 {
		if w.wholeDue = now; whole {
			w.wholeDue = now.Add(day)
		}
	}
	if stored != nil && stored.Marked != marked {
		w.advisoriesDue = now // the release may repair a vulnerability
	}
	return r.change(ctx, w, func(l *List) {
		if !w.project.OnGitLab() { // GitLab doesn't let maintainers mark a release as latest
			l.noteUnmarked(marked, now)
		}
		l.merge(read, whole, now)
		l.Marked, l.Seen = marked, seen
		if i := slices.IndexFunc(l.Releases, func(r Release) bool { return r.Stable() && !r.Gone }); w.project.OnGitLab() {
			l.Marked = "" // GitLab's latest release may be a pre-release, or planned for a future date
			if i >= 0 {
				l.Marked = l.Releases[i].Tag
			}
		}
	})
}

var errNoReleases = errors.New("the project has no public releases")

// look returns the tag that the host calls the latest, a hash of this tag and the feed, and the feed's tags. It uses no token, so
// the releases of a private repository stay unknown to users who name the repository in a route.
func (r *Reader) look(ctx context.Context, p Project) (marked, seen string, tags []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if marked, err = p.Marked(ctx, r.pageClient); err != nil {
		return "", "", nil, err
	}
	tags, state, err := p.Feed(ctx, r.pageClient, r.opts.Now())
	if err == nil && marked == "" && tags == nil {
		err = errNoReleases
	}
	sum := sha256.Sum256([]byte(marked + " " + state))
	return marked, hex.EncodeToString(sum[:8]), tags, err
}

// unsettled reports whether the files of any release may have changed since the releases were last read, which is the time in the
// parameter "read". Files may change in a release's first hour, or in its first week if some are missing, because people may still
// build them by hand.
func (l *List) unsettled(read, now time.Time) bool {
	for i := range l.Releases {
		r := &l.Releases[i]
		if r.Gone {
			continue
		}
		if read.Before(r.settled()) {
			return true
		}
		hourlyDue := now.Sub(read) >= uploadTime && now.Sub(r.start()) < 7*day
		if hourlyDue && r.Stable() && l.lacksFiles(r) {
			return true
		}
	}
	return false
}

// settle clears the Uploading flag of releases whose first hour has passed, so that they can become the latest even while their
// host doesn't respond.
func (r *Reader) settle(ctx context.Context, w *watch, stored *List) error {
	if stored == nil || !slices.ContainsFunc(stored.Releases, func(r Release) bool { return r.Uploading }) {
		return nil
	}
	return r.change(ctx, w, func(*List) {})
}
