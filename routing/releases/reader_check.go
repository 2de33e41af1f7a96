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
func (r *Reader) check(ctx context.Context, s *projectState) {
	now, token := r.opts.Now(), r.token(s.project)
	err := r.readNewest(ctx, s, now, false)
	r.noteDelay(s.project, token, err)
	if s.failed == nil {
		r.logFailure(ctx, s.project, err)
	}
	s.checked, s.failed = now, err
}

// readNewest is the work of a check. If forced is set, it uses the API even if nothing seems to have changed.
func (r *Reader) readNewest(ctx context.Context, s *projectState, now time.Time, forced bool) error {
	stored := r.lists.List(s.project)
	marked, seen, tags, err := r.look(ctx, s.project)
	if err != nil {
		return errors.Join(err, r.settle(ctx, s, stored))
	}
	changed := stored == nil || stored.Seen != seen
	if !changed && !forced && !s.again && !stored.unsettled(s.read, now) {
		if r.needsRereading(s, now) {
			r.logFailure(ctx, s.project, r.reread(ctx, s, now))
		}
		return r.settle(ctx, s, stored)
	}
	if stored != nil && now.Sub(s.asked) < day && (changed || slices.ContainsFunc(stored.Releases, func(r Release) bool { return r.Uploading })) {
		ctx = webapi.Urgent(ctx)
	}
	read, whole, err := readReleases(ctx, r.client(s.project), s.project, func(page []Release) bool {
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
		return errors.Join(err, r.settle(ctx, s, stored))
	}
	s.read = now
	s.again = (changed || forced && s.again) && slices.ContainsFunc(tags, func(tag string) bool {
		return !slices.ContainsFunc(read, func(r Release) bool { return r.Tag == tag })
	})
	if stored == nil || len(stored.Releases) == 0 {
		if s.wholeDue = now; whole {
			s.wholeDue = now.Add(day)
		}
	}
	if stored != nil && stored.Marked != marked {
		s.advisoriesDue = now // the release may repair a vulnerability
	}
	return r.change(ctx, s, func(l *List) {
		if !s.project.OnGitLab() { // GitLab doesn't let maintainers mark a release as latest
			l.noteUnmarked(marked, now)
		}
		l.merge(read, whole, now)
		l.Marked, l.Seen = marked, seen
		if i := slices.IndexFunc(l.Releases, func(r Release) bool { return r.Stable() && !r.Gone }); s.project.OnGitLab() {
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
func (r *Reader) settle(ctx context.Context, s *projectState, stored *List) error {
	if stored == nil || !slices.ContainsFunc(stored.Releases, func(r Release) bool { return r.Uploading }) {
		return nil
	}
	return r.change(ctx, s, func(*List) {})
}
