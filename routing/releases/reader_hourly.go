package releases

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// A file that is uploaded again changes neither the redirect nor the feed. But installers, apt and dnf check the file against the
// digest in the list, so every installation fails, without a warning to the maintainers, until the releases are read again.

// needsRereading reports whether an installer or repository is in use with a list that was read an hour ago or more.
func (r *Reader) needsRereading(s *projectState, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	inUse := r.installed[s.project] && now.Sub(s.asked) <= day
	return inUse && now.Sub(s.read).Abs() >= time.Hour && now.Sub(s.reread).Abs() >= time.Hour
}

// reread reads the first page of releases, provided that at least half of the API's rate limit is left.
func (r *Reader) reread(ctx context.Context, s *projectState, now time.Time) error {
	read, whole, err := readReleases(webapi.Optional(ctx), r.client(s.project), s.project, afterOnePage)
	if !isLimit(err) { // hitting the rate limit costs no request, so the next check may try again
		s.reread = now
	}
	if err != nil {
		return err
	}

	s.read = now
	return r.change(ctx, s, func(l *List) { l.merge(read, whole, now) })
}
