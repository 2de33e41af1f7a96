package filecheck

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
)

// Limits of requests to origins. Only the leader sends them, so the limits apply to the whole cluster. Object stores
// charge for requests, or have a daily quota.
const (
	originInterval = 2 * time.Minute  // between checks of a package's files at an origin that has a failover
	singleInterval = 10 * time.Minute // the same without a failover, where the result only affects messages
	hostInterval   = 10 * time.Second // between requests to one host, whatever the number of packages
	confirmPause   = 2 * time.Second  // after an error
	errorsToRefuse = 3                // this many consecutive errors, on different files if possible, count as a refusal

	firstPause   = 30 * time.Second // first pause between checks of a refusing origin; doubles up to originInterval
	longestPause = 10 * time.Minute // upper limit of the pause while a quota is exceeded
	longestWait  = time.Hour        // longest wait that an origin can ask for
	stable       = 10 * time.Minute // once an origin has served for this long, the next pause is short again
	confirmTime  = time.Minute      // how long after an error further files are tried in order to confirm it

	originsAtOnce = 16
)

// fileSet is a package's files at one origin.
type fileSet struct {
	packageID string
	origin    string     // see [origin.Key]
	files     []string   // URLs, most downloaded first, at most errorsToRefuse
	others    [][]string // for each file, its URLs at the origins that clients get instead of this one
	failover  bool       // the route has other origins
	mirror    bool       // the origin is a mirror, which only certain clients are sent to

	next    time.Time
	running bool
	served  int           // number of responses that weren't refusals
	file    int           // index of the next file to request
	errors  int           // number of consecutive errors
	since   time.Time     // time of the first of these errors
	pause   time.Duration // between requests during a refusal; kept for a while afterwards, in case the origin fails again
	up      time.Time     // when the origin began to serve again
	refusal *origin.Refusal
}

// replaceable reports whether another origin may have a file that s.origin lacks.
func (s *fileSet) replaceable() bool {
	return slices.ContainsFunc(s.others, func(urls []string) bool { return len(urls) > 0 })
}

type fileSetKey struct{ packageID, origin string }

// origins finds origins that refuse files. Only run uses its state.
type origins struct {
	pool         *origin.Pool
	originClient *origin.Client
	view         func() *catalog.View
	logger       *slog.Logger
	fileSets     map[fileSetKey]*fileSet
	hosts        map[string]time.Time // when a host may be asked for the next file
	updates      chan []*fileSet      // the file sets of the latest downloads
}

func newOrigins(o *Options) *origins {
	return &origins{
		pool: o.Origins, originClient: newOriginClient(o.Origins.Transport()), view: o.View, logger: o.Logger, fileSets: map[fileSetKey]*fileSet{},
		hosts: map[string]time.Time{}, updates: make(chan []*fileSet),
	}
}

// requested is the outcome of one request.
type requested struct {
	fileSet *fileSet
	url     string
	answer  origin.Answer
	err     error
	lacking bool // the origin lacks the file, and other origins can replace it
}

// request returns a function that requests the next file of a file set. The function doesn't use the
// state of o, so it may run at any time.
func (o *origins) request(ctx context.Context, s *fileSet) func() requested {
	i := s.file % len(s.files)
	files, others, mirror, compare := s.files, s.others, s.mirror, s.refusal == nil && s.replaceable()
	served := func(url string) bool {
		a, err := o.originClient.Check(ctx, url)
		return err == nil && a.Served()
	}
	return func() requested {
		r := requested{fileSet: s, url: files[i]}
		r.answer, r.err = o.originClient.Check(ctx, r.url)
		if compare && r.err == nil && r.answer.Missing() {
			r.lacking = slices.ContainsFunc(others[i], served)
		}
		// A failover moves all files of the package, so the other origins must have every file that this origin serves.
		for k := 0; r.lacking && !mirror && k < len(files); k++ {
			r.lacking = k == i || len(others[k]) == 0 || slices.ContainsFunc(others[k], served) || !served(files[k])
		}
		return r
	}
}

// run requests files until ctx ends.
func (o *origins) run(ctx context.Context) {
	done, running := make(chan requested), 0
	for {
		for running < originsAtOnce {
			s := o.due(time.Now())
			if s == nil {
				break
			}
			s.running = true
			running++
			request := o.request(ctx, s)
			go func() { done <- request() }()
		}
		wait := singleInterval
		for _, s := range o.fileSets {
			wait = min(wait, time.Until(s.next))
		}
		select {
		case <-ctx.Done():
			for ; running > 0; running-- {
				<-done
			}
			return
		case <-time.After(max(pace, wait)):
		case list := <-o.updates:
			o.update(list, time.Now())
		case at := <-o.pool.Suspects():
			for _, s := range o.fileSets {
				if s.origin == at && (s.refusal == nil || s.refusal.Status == 0 || s.refusal.Status >= 500) {
					s.next = time.Time{}
				}
			}
		case r := <-done:
			running--
			r.fileSet.running = false
			if ctx.Err() == nil && o.answered(r, time.Now()) {
				o.share()
			}
		}
	}
}

// due returns the file set to request a file from, or nil. Requests that confirm an error don't wait for hostInterval.
func (o *origins) due(now time.Time) (due *fileSet) {
	for _, s := range o.fileSets {
		confirms := s.errors > 0 && s.refusal == nil
		if s.running || s.next.After(now) || !confirms && o.hosts[s.origin].After(now) {
			continue
		}
		if due == nil || s.next.Before(due.next) {
			due = s
		}
	}
	if due != nil {
		o.hosts[due.origin] = now.Add(hostInterval)
	}
	return due
}

// update replaces the file sets, but keeps their state. Refusals that the previous leader found apply
// until the first request.
func (o *origins) update(list []*fileSet, now time.Time) {
	known := o.pool.FileChecks()
	next := make(map[fileSetKey]*fileSet, len(list))
	for _, s := range list {
		k := fileSetKey{s.packageID, s.origin}
		old := o.fileSets[k]
		if old == nil {
			old = s
			i := slices.IndexFunc(known.Refusals, func(r origin.Refusal) bool { return r.PackageID == s.packageID && r.Origin == s.origin })
			if i >= 0 {
				r := known.Refusals[i]
				old.refusal, old.errors, old.since = &r, errorsToRefuse, r.Since
				old.file = max(0, slices.IndexFunc(s.files, func(url string) bool { return strings.Contains(url, r.Path) }))
			}
		} else if !slices.Equal(old.files, s.files) {
			old.file = max(0, slices.Index(s.files, old.files[old.file%len(old.files)]))
		}
		old.files, old.others, old.failover, old.mirror = s.files, s.others, s.failover, s.mirror
		next[k] = old
	}
	o.fileSets = next
	maps.DeleteFunc(o.hosts, func(_ string, t time.Time) bool { return t.Before(now) })
	o.share()
}

// answered records the result of a request, and reports whether other nodes need it.
func (o *origins) answered(r requested, now time.Time) (changed bool) {
	s, a := r.fileSet, r.answer
	switch {
	case errors.Is(r.err, origin.ErrTimeout) && o.pool.Responds(s.origin):
		a.Silent = true // the origin responds, but not for this file
	case r.err != nil:
		// All nodes check for themselves whether they reach an origin.
		s.next = now.Add(max(s.pause, firstPause))
		return false
	}
	// An origin may receive new files late, or lose files. Treat that as a refusal, so that clients use the other origins.
	missing := r.lacking || s.refusal != nil && s.refusal.Status == a.Status && a.Missing()
	if !missing && !a.Refused() {
		return o.served(s, &a, now)
	}
	if s.errors == 0 {
		s.since = now
	}
	s.errors++

	// A rate limit or an unpaid bill concerns all files, but a 403 or another error may concern only this file.
	concernsAllFiles := a.Limited && a.Status != http.StatusForbidden || a.Wait != 0
	isConfirmed := s.refusal != nil || s.errors >= errorsToRefuse || missing
	if !concernsAllFiles && !isConfirmed {
		s.file++
		s.next = now.Add(confirmPause)
		return false
	}
	longest := originInterval
	if a.Limited {
		longest = longestPause
	}
	s.pause = min(max(2*s.pause, firstPause), longest)
	s.next = now.Add(max(s.pause, min(a.Wait, longestWait)))
	path := r.url
	if u, err := url.Parse(r.url); err == nil {
		path = u.EscapedPath() // without the query, which may contain a secret key
	}
	if s.refusal == nil {
		o.logger.Warn("origin refuses files", "origin", s.origin, "package", o.name(s.packageID), "answer", a.Describe(path), "retry_in", s.next.Sub(now))
	}
	s.refusal = &origin.Refusal{
		PackageID: s.packageID, Origin: s.origin, Path: path, Status: a.Status, Answer: a.Describe(path),
		Failover: s.failover, Since: s.since.UTC(), Retry: s.next.UTC(),
	}
	return true
}

// served records a response that isn't a refusal.
func (o *origins) served(s *fileSet, a *origin.Answer, now time.Time) (changed bool) {
	interval := singleInterval
	if s.failover {
		interval = originInterval
	}
	s.next = now.Add(interval)
	switch {
	case s.refusal != nil:
		o.logger.Info("origin serves files again", "origin", s.origin, "package", o.name(s.packageID))
		s.refusal, s.errors, s.up = nil, 0, now
		return true
	case a.Served():
		s.errors = 0
		if s.replaceable() {
			s.file++ // check the next file too, because it may be missing
		}
	default: // The file is missing or private, which says nothing about others.
		s.file++
		if s.errors > 0 && now.Sub(s.since) < confirmTime {
			s.next = now.Add(confirmPause)
		} else {
			s.errors = 0
		}
	}
	if s.served++; s.replaceable() && s.served < len(s.files) {
		s.next = now // Origins often lack only the latest files, so request each one soon after the start.
	}
	if now.Sub(s.up) > stable {
		s.pause = 0
	}
	return false
}

// share publishes the current refusals in this node's origin pool, from which the other nodes copy them.
func (o *origins) share() {
	var checks origin.FileChecks
	for _, s := range o.fileSets {
		checks.Origins = append(checks.Origins, s.origin)
		if s.refusal != nil {
			checks.Refusals = append(checks.Refusals, *s.refusal)
		}
	}
	slices.Sort(checks.Origins)
	checks.Origins = slices.Compact(checks.Origins)
	slices.SortFunc(checks.Refusals, func(a, b origin.Refusal) int {
		return strings.Compare(a.Origin+" "+a.PackageID, b.Origin+" "+b.PackageID)
	})
	o.pool.ChangeFileChecks(func(c *origin.FileChecks) { c.Origins, c.Refusals = checks.Origins, checks.Refusals })
}

// name returns the name of a package for the log.
func (o *origins) name(id string) string {
	if p := o.view().Package(id); p != nil {
		return p.Owner + "/" + p.Name
	}
	return id
}
