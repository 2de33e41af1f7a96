package releases

import (
	"context"
	"errors"
	"time"

	"golang.org/x/time/rate"

	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// ErrNotLeader is returned while this node doesn't read releases.
var ErrNotLeader = errors.New("this node is not the leader")

// Answer answers a node's question, and returns for how long the node needn't ask again.
func (r *Reader) Answer(ctx context.Context, q Question) (valid time.Duration, err error) {
	s := r.stateOf(q.Project)
	if s == nil {
		return 0, ErrNotLeader
	}
	if q.File != "" {
		return 0, r.hash(ctx, s, q.Tag, q.File)
	}
	if err := s.lock.Acquire(ctx, 1); err != nil {
		return 0, err
	}
	defer s.lock.Release(1)
	s.asked = r.opts.Now()
	if q.Refresh {
		return 0, r.refresh(ctx, s)
	}
	age := s.asked.Sub(s.checked).Abs()
	lasts := interval
	if q.LacksFile && s.failed == nil {
		lasts = lackingPause
		s.again = s.again || s.asked.Sub(s.read) >= interval // the feed doesn't show a link that was added to a release
	}
	if age >= min(lasts, s.checkPause(q.Urgent)) {
		if q.Urgent {
			ctx = webapi.Urgent(ctx)
		}
		r.check(ctx, s)
	}
	return lasts - r.opts.Now().Sub(s.checked).Abs(), s.failed
}

// checkPause returns how old the last check must be before a node's question causes a new check. A failed check is repeated
// sooner, and soonest if it hit the rate limit and the question is urgent, because urgent requests may use the quota's reserve.
func (s *projectState) checkPause(urgent bool) time.Duration {
	switch {
	case s.failed == nil:
		return interval
	case urgent && isLimit(s.failed):
		return grace
	}
	return time.Minute
}

// All projects share GitHub's rate limit. So each project gets a small burst of refreshes, and after that one refresh per pause.
const (
	refreshesAtOnce       = 10
	refreshPause          = time.Minute
	refreshPauseWithToken = 5 * time.Second
)

var errRefreshedOften = errors.New("the project was refreshed too often for GitHub's rate limit; try again in a minute")

// refresh reads the newest releases now. A failure isn't recorded as a failed check, because the caller may simply have canceled
// the request.
func (r *Reader) refresh(ctx context.Context, s *projectState) error {
	now := r.opts.Now()
	if s.project.onGitHub() {
		pause := refreshPause
		if r.opts.Store.GitHubToken() != "" {
			pause = refreshPauseWithToken
		}
		if s.refreshes == nil {
			s.refreshes = rate.NewLimiter(rate.Every(pause), refreshesAtOnce)
		}
		s.refreshes.SetLimitAt(now, rate.Every(pause))
		if !s.refreshes.AllowN(now, 1) {
			return errRefreshedOften
		}
	}

	if err := r.readNewest(ctx, s, now, true); err != nil {
		return err
	}
	s.checked, s.failed = now, nil
	return nil
}
