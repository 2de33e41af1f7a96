// Package heartbeat regularly requests the URL of an outside monitor, which raises an alarm when the requests stop. That
// reveals what no message can report, such as a lost server.
package heartbeat

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/safeguard"
)

const (
	interval     = 5 * time.Minute  // after a heartbeat that was delivered
	retryPause   = 30 * time.Second // after one that wasn't; Healthchecks accepts five requests a minute
	settingPause = time.Second      // between two checks whether the setting has changed
)

// Options are the dependencies of a [Sender].
type Options struct {
	// Setting returns the catalog's current setting, or nil.
	Setting func() (*safeguard.Setting[safeguard.Heartbeat], error)

	// Alarm returns the problem for which the monitor should raise its alarm, or "".
	Alarm func(ctx context.Context) (string, error)

	Transport http.RoundTripper // refuses private addresses unless the operator allows them
	Logger    *slog.Logger
}

// Sender sends heartbeats. It is safe for concurrent use.
type Sender struct {
	opts   Options
	client *http.Client

	mu      sync.Mutex          // guards the fields below
	monitor safeguard.Heartbeat // the monitor that status and failure refer to
	status  safeguard.Status
	failure failure
}

// failure describes the failed requests since the last one that the monitor accepted.
type failure struct {
	length time.Duration // how long requests have failed, excluding time when heartbeats were withheld
	reason string        // why the last request failed
	last   time.Time     // time of the last request; zero if a heartbeat was withheld after it
}

// extend adds a failed request.
func (f *failure) extend(reason string, now time.Time) {
	if !f.last.IsZero() {
		f.length += now.Sub(f.last)
	}
	f.reason, f.last = reason, now
}

// New returns a sender.
func New(opts Options) *Sender {
	// A redirect often leads to a page for signing in, whose status 200 means nothing.
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &Sender{opts: opts, client: &http.Client{Transport: opts.Transport, CheckRedirect: noRedirects, Timeout: requestTimeout}}
}

// Run is the leader's duty. It sends a heartbeat at once, whenever the setting changes, and every five minutes.
func (s *Sender) Run(ctx context.Context, _ uint64) error {
	defer s.forgetFailure()

	var last safeguard.Heartbeat
	var due time.Time

	for range loop.NowAndEvery(ctx, settingPause) {
		setting, err := s.opts.Setting()
		if err != nil || !setting.InUse() { // Status reports the error
			last = safeguard.Heartbeat{}
			s.forgetFailure()
			continue
		}
		if setting.Value == last && time.Now().Before(due) {
			continue
		}

		last, due = setting.Value, time.Now().Add(interval)
		problem, isWithheld := s.beat(ctx, last)
		if ctx.Err() != nil {
			break
		}

		s.record(last, problem, isWithheld)
		if problem != "" {
			due = time.Now().Add(retryPause)
		}
	}
	return ctx.Err()
}

// beat sends a heartbeat if the cluster is healthy. problem explains why no heartbeat was delivered, and is empty on success.
// isWithheld is true if no request was made.
func (s *Sender) beat(ctx context.Context, monitor safeguard.Heartbeat) (problem string, isWithheld bool) {
	checking, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	alarm, err := s.opts.Alarm(checking)
	if err != nil {
		return "no heartbeat is sent while the cluster's state is unknown: " + err.Error(), true
	}
	if alarm != "" {
		return "no heartbeat is sent until this problem is fixed: " + alarm, true
	}

	if err := s.Send(ctx, monitor); err != nil {
		return err.Error(), false
	}
	return "", false
}

// record keeps the result of a heartbeat, and logs it if it differs from the last one.
func (s *Sender) record(monitor safeguard.Heartbeat, problem string, isWithheld bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if monitor != s.monitor {
		s.monitor, s.status, s.failure = monitor, safeguard.Status{}, failure{}
	}

	switch problem {
	case s.status.Problem:
	case "":
		s.opts.Logger.Info("heartbeat delivered again")
	default:
		s.opts.Logger.Warn("heartbeat not delivered", "err", problem)
	}

	s.status.Problem = problem
	switch {
	case problem == "":
		s.status.LastSuccess, s.failure = time.Now(), failure{}
	case isWithheld:
		s.failure.last = time.Time{}
	default:
		s.failure.extend(problem, time.Now())
	}
}

func (s *Sender) forgetFailure() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = failure{}
}

// Failing returns how long requests to the monitor have failed, and the last reason, without the URL. Withheld heartbeats
// don't count. The length is zero unless this node leads.
func (s *Sender) Failing() (length time.Duration, reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.failure.length, s.failure.reason
}

// Status returns the result of this node's last heartbeat to the current monitor.
func (s *Sender) Status() safeguard.Status {
	setting, err := s.opts.Setting()
	if err != nil {
		return safeguard.Status{Problem: err.Error()}
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if !setting.InUse() || setting.Value != s.monitor {
		return safeguard.Status{}
	}
	return s.status
}
