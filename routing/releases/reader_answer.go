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
	w := r.watch(q.Project)
	if w == nil {
		return 0, ErrNotLeader
	}
	if q.File != "" {
		return 0, r.hash(ctx, w, q.Tag, q.File)
	}
	if err := w.turn.Acquire(ctx, 1); err != nil {
		return 0, err
	}
	defer w.turn.Release(1)
	w.asked = r.opts.Now()
	if q.Refresh {
		return 0, r.refresh(ctx, w)
	}
	age := w.asked.Sub(w.checked).Abs()
	lasts := interval
	if q.LacksFile && w.failed == nil {
		lasts = lackingPause
		w.again = w.again || w.asked.Sub(w.read) >= interval // the feed doesn't show a link that was added to a release
	}
	if age >= min(lasts, w.checkPause(q.Urgent)) {
		if q.Urgent {
			ctx = webapi.Urgent(ctx)
		}
		r.check(ctx, w)
	}
	return lasts - r.opts.Now().Sub(w.checked).Abs(), w.failed
}

// checkPause returns how old the last check must be before a node's question causes a new check. A failed check is repeated
// sooner, and soonest if it hit the rate limit and the question is urgent, because urgent requests may use the quota's reserve.
func (w *watch) checkPause(urgent bool) time.Duration {
	switch {
	case w.failed == nil:
		return interval
	case urgent && isLimit(w.failed):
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
func (r *Reader) refresh(ctx context.Context, w *watch) error {
	now := r.opts.Now()
	if w.project.onGitHub() {
		pause := refreshPause
		if r.opts.Store.GitHubToken() != "" {
			pause = refreshPauseWithToken
		}
		if w.refreshes == nil {
			w.refreshes = rate.NewLimiter(rate.Every(pause), refreshesAtOnce)
		}
		w.refreshes.SetLimitAt(now, rate.Every(pause))
		if !w.refreshes.AllowN(now, 1) {
			return errRefreshedOften
		}
	}

	if err := r.readNewest(ctx, w, now, true); err != nil {
		return err
	}
	w.checked, w.failed = now, nil
	return nil
}
