package notify

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

const (
	// interval is the pause between two checks for new messages.
	interval = 15 * time.Second

	// failingFor is how long an origin must fail before a message is sent.
	failingFor = time.Minute

	// workingFor is how long an origin must work again before a message is sent.
	workingFor = 10 * time.Minute

	// failureQuiet is the shortest time between two failures of the same origin or domain that
	// messages are sent about.
	failureQuiet = time.Hour

	// unusualQuiet is how long downloads must be as usual before the next message that they aren't.
	unusualQuiet = 7 * day

	// lateEvents is how long messages about past days wait for events that nodes haven't shared yet.
	lateEvents = 12 * time.Hour

	// maxAge is how long delivery of a message is tried.
	maxAge = 3 * day

	// maxPending is the maximum number of undelivered messages of a subscription.
	maxPending = 20

	minPause = interval // between two attempts
	maxPause = time.Hour

	senders = 8 // subscriptions that are delivered at the same time
)

// progress is what the leader remembers of a subscription.
type progress struct {
	after time.Time // next attempt, if the recipient didn't accept a message
	pause time.Duration
	works map[string]time.Time // since when origins and domains have worked, by their key in Subscription.Failing
	fails map[string]time.Time // when problems of the cluster were first seen
}

// date sets the beginning of problems that have none to when they were first seen, so that brief ones get no message.
func (p *progress) date(list []Failure, now time.Time) {
	fails := make(map[string]time.Time, len(list))
	for i, f := range list {
		list[i].Since = cmp.Or(f.Since, p.fails[f.Origin], now)
		fails[f.Origin] = list[i].Since
	}
	p.fails = fails
}

// Run is the leader's duty. It sends all messages that are due until ctx ends.
func (s *Service) Run(ctx context.Context, term uint64) error {
	seen := make(map[string]*progress)
	var announced uint64
	for {
		announced = s.announce(ctx, term, announced)
		s.round(ctx, term, seen)
		if loop.Sleep(ctx, interval) != nil {
			return ctx.Err()
		}
	}
}

// round stores new messages, and then sends those that are due.
func (s *Service) round(ctx context.Context, term uint64, seen map[string]*progress) {
	subscriptions := s.list("")
	known := make(map[string]bool, len(subscriptions))
	origins := sync.OnceValues(func() (FailuresOf, error) { return s.opts.Failures(ctx) })
	var sending sync.WaitGroup
	free := make(chan struct{}, senders)
	for _, sub := range subscriptions {
		if ctx.Err() != nil {
			break
		}
		known[sub.ID] = true
		view := s.opts.View()
		about, ok := sub.subject(view)
		if !ok || sub.Automatic && len(sub.Pending) == 0 {
			s.change(ctx, term, sub, s.command(deletion(sub.ID)))
			continue
		}
		if owner := sub.ownerNow(view); owner != sub.OwnerID {
			if sub.OwnerID = owner; !s.store(ctx, term, sub) {
				continue
			}
		}
		if view.IsDisabled(sub.UserID) {
			// The subscription stays for when the user is enabled again. Messages from before are
			// outdated then.
			if len(sub.Pending) > 0 {
				sub.Pending = nil
				s.store(ctx, term, sub)
			}
			continue
		}
		if !sub.Confirmed {
			continue
		}
		p := seen[sub.ID]
		if p == nil {
			p = &progress{works: make(map[string]time.Time)}
			seen[sub.ID] = p
		}
		if s.collect(ctx, sub, about, origins, p) && !s.store(ctx, term, sub) {
			continue // sent only once it is stored
		}
		if len(sub.Pending) == 0 || s.opts.Now().Before(p.after) {
			continue
		}
		free <- struct{}{}
		sending.Go(func() {
			defer func() { <-free }()
			s.deliver(ctx, term, sub, p)
		})
	}
	sending.Wait()
	maps.DeleteFunc(seen, func(id string, _ *progress) bool { return !known[id] })
}

// store saves a subscription. It returns false if that failed, or the user changed it.
func (s *Service) store(ctx context.Context, term uint64, sub *Subscription) bool {
	cmd, err := s.save(sub)
	if err != nil {
		s.logger.Warn("cannot store a notification", "subscription", sub.ID, "err", err)
		return false
	}
	return s.change(ctx, term, sub, cmd)
}

func (s *Service) change(ctx context.Context, term uint64, sub *Subscription, cmd *catalog.Command) bool {
	result, err := s.opts.ProposeAs(ctx, term, cmd)
	if err = errors.Join(err, result.Err()); err != nil {
		s.logger.Debug("subscription not changed; trying again", "subscription", sub.ID, "err", err)
		return false
	}
	sub.version = result.Version
	return true
}

// find returns what fails now. Origins reads the failures of all packages once in a round.
func (s *Service) find(ctx context.Context, kind Kind, about subject, origins func() (FailuresOf, error)) ([]Failure, error) {
	switch kind {
	case DomainFailure:
		return s.opts.Domains(about.owner, about.packageID), nil
	case ClusterProblem:
		return s.opts.Cluster(ctx)
	}
	of, err := origins()
	if err != nil {
		return nil, err
	}
	return of(about.owner, about.packageID)
}

// collect adds the messages that are due, and reports whether the subscription has changed.
func (s *Service) collect(ctx context.Context, sub *Subscription, about subject, origins func() (FailuresOf, error), p *progress) (changed bool) {
	for _, kind := range []Kind{OriginFailure, DomainFailure, ClusterProblem} {
		if !slices.Contains(sub.Kinds, kind) || !sub.allows(s.opts.View(), kind) {
			continue
		}
		list, err := s.find(ctx, kind, about, origins)
		if err != nil {
			s.logger.Debug("cannot read failed downloads", "about", about.name, "err", err)
			continue
		}
		if kind == ClusterProblem {
			p.date(list, s.opts.Now())
		}
		changed = s.collectFailures(sub, kind, about, list, p.works) || changed
	}
	now := s.opts.Now().UTC()
	for _, due := range []struct {
		kind   Kind
		last   *time.Time
		now    time.Time // start of the current period
		create func(last time.Time) ([]Message, error)
	}{
		{UnusualDownloads, &sub.DownloadsDay, now.Truncate(day), func(time.Time) ([]Message, error) { return s.checkDownloads(ctx, sub, about) }},
		{NewCompany, &sub.CompaniesDay, now.Truncate(day), func(last time.Time) ([]Message, error) { return s.checkCompanies(ctx, about, last) }},
		{WeeklySummary, &sub.Week, weekOf(now), func(time.Time) ([]Message, error) { return one(s.summary(ctx, about, lastWeek(now))) }},
		{MonthlySummary, &sub.Month, monthOf(now), func(time.Time) ([]Message, error) { return one(s.summary(ctx, about, lastMonth(now))) }},
	} {
		if !slices.Contains(sub.Kinds, due.kind) || !due.now.After(*due.last) {
			continue
		}
		if err := s.opts.Complete(ctx); err != nil && now.Sub(due.now) < lateEvents {
			break
		}
		messages, err := due.create(*due.last)
		if err != nil {
			s.logger.Warn("cannot create a notification; trying again", "kind", due.kind, "about", about.name, "err", err)
			continue
		}
		*due.last, sub.Pending, changed = due.now, append(sub.Pending, messages...), true
	}
	if extra := len(sub.Pending) - maxPending; extra > 0 {
		sub.Pending = sub.Pending[extra:]
	}
	return changed
}

func one(m Message, err error) ([]Message, error) { return []Message{m}, err }

// keyPrefixes begin the keys in Subscription.Failing, because an origin may have the name of a domain.
var keyPrefixes = map[Kind]string{OriginFailure: "", DomainFailure: "domain ", ClusterProblem: "cluster "}

func (s *Service) collectFailures(sub *Subscription, kind Kind, about subject, list []Failure, works map[string]time.Time) (changed bool) {
	now := s.opts.Now().UTC()
	prefix := keyPrefixes[kind]
	failing := make(map[string]bool, len(list))
	for _, f := range list {
		key := prefix + f.Origin
		failing[key] = true
		sent, known := sub.Failing[key]
		if f.Silent || now.Sub(f.Since) < failingFor || known && (!sub.Recovered[key] || now.Sub(sent) < failureQuiet) {
			continue
		}
		if sub.Failing == nil {
			sub.Failing = make(map[string]time.Time)
		}
		sub.Failing[key], changed = now, true
		delete(sub.Recovered, key)
		sub.Pending = append(sub.Pending, s.failure(kind, about, f))
	}
	for key, sent := range sub.Failing {
		host := strings.TrimPrefix(key, prefix)
		switch {
		case key[:strings.Index(key, " ")+1] != prefix: // of another kind
		case failing[key]:
			delete(works, key)
		case works[key].IsZero():
			works[key] = now
		case !sub.Recovered[key] && now.Sub(works[key]) >= workingFor:
			if sub.Recovered == nil {
				sub.Recovered = make(map[string]bool)
			}
			sub.Recovered[key], changed = true, true
			sub.Pending = append(sub.Pending, s.recovery(kind, about, host))
		case sub.Recovered[key] && now.Sub(sent) >= failureQuiet:
			delete(sub.Failing, key)
			delete(sub.Recovered, key)
			delete(works, key)
			changed = true
		}
	}
	return changed
}

// deliver sends the pending messages of a subscription in order.
func (s *Service) deliver(ctx context.Context, term uint64, sub *Subscription, p *progress) {
	for len(sub.Pending) > 0 && ctx.Err() == nil {
		// Earlier messages may have taken minutes.
		if view := s.opts.View(); view.IsDisabled(sub.UserID) || s.About(sub) == "" {
			return // the next round removes them
		}
		m := sub.Pending[0]
		err := s.send(ctx, sub, m)
		if ctx.Err() != nil {
			return // the next leader repeats the message
		}
		now := s.opts.Now()
		problem, gone := "", false
		if err != nil {
			problem = err.Error()
			p.pause = min(max(2*p.pause, minPause), maxPause)
			p.after = now.Add(p.pause)
			if rejected, ok := errors.AsType[*statusError](err); ok {
				p.after = now.Add(min(max(p.pause, rejected.wait), maxAge))
				gone = rejected.code == http.StatusGone || rejected.code == http.StatusNotFound && sub.Channel == Discord
			}
			s.logger.Warn("notification not delivered", "subscription", sub.ID, "message", m.ID, "pause", p.pause, "err", err)
		}
		switch {
		case gone: // Standard Webhooks and Discord ask the sender to stop
			sub.Confirmed, sub.Pending = false, nil
			problem += "; no more messages are sent until a test message arrives"
		case err == nil || now.Sub(m.CreatedAt) > maxAge:
			sub.Pending = sub.Pending[1:]
		case sub.Problem == problem:
			return
		}
		sub.Problem = problem
		if !s.store(ctx, term, sub) || err != nil {
			return
		}
		p.after, p.pause = time.Time{}, 0
	}
}
