// Package filecheck finds files that clients are redirected to but that don't exist. The gateway answers with the redirect and
// never learns whether the download worked.
//
// The leader finds the files that several clients downloaded recently, and requests each from its origin. It records failures and
// recoveries as events, so that every node can show them and the next leader can pick up where this one stopped.
//
// A false alarm is worse than a late one. Only two things count as failures: a repeated 404 or 410, and a long silence from an
// origin that used to respond. The checks know nothing of a client's request but its path: files whose URL also depends on query
// parameters are left out.
//
// The package also finds origins that currently refuse to serve these files, for example because a quota is exceeded, so that
// clients are sent to the next origin. And it finds the files that a mirror lacks.
//
// A [Tester] asks the new destination of a changed package for a few recent downloads, or for files of the latest release. It is used
// before the change is saved, and by the leader afterwards. Because the old destination serves these files, one failure is enough evidence.
package filecheck

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/event/useragent"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/releases/latest"
	"github.com/tallygate/tallygate/routing/table"
)

// Options configure a [Checker].
type Options struct {
	View     func() *catalog.View
	Table    func() *table.Table
	Reports  *report.Client
	Recorder Recorder
	Origins  *origin.Pool
	Latest   *latest.Versions // resolves "latest" the same way as the gateway
	Tester   *Tester
	Logger   *slog.Logger
}

// Recorder stores events.
type Recorder interface{ Record(e *event.Event) }

const (
	period   = 24 * time.Hour // files downloaded within this period are checked
	maxFiles = 500            // checked files, most downloaded first
	pace     = 500 * time.Millisecond

	checkInterval   = time.Hour       // between checks of a file that exists
	confirmInterval = time.Minute     // between the first 404 and the second check
	recheckInterval = 5 * time.Minute // between checks of a missing file, or of an origin that doesn't answer
	recordInterval  = 6 * time.Hour   // between records of a lasting failure; must be shorter than the period that pages read
	settled         = 5 * time.Minute // time for a recorded event to appear in reports

	// An origin is down after this many requests without a response, over at least this time.
	failuresToDown = 3
	silenceToDown  = 15 * time.Minute
)

// Checker checks files while this node is the leader. Only [Checker.Run] uses its state.
type Checker struct {
	opts         Options
	originClient *origin.Client
	clients      *useragent.Recognizer
	files        []*file // most downloaded first
	hosts        map[string]*host
}

// file is a file to which clients are redirected.
type file struct {
	report.Redirect
	target
	next    time.Time // when the next check is due
	missing time.Time // time of the first of the consecutive 404s or 410s, or zero
	existed bool      // an earlier check found the file

	status   int       // recorded failure, or zero
	recorded time.Time // when status was recorded
}

// fails reports whether the file is missing or unavailable at its origin.
func (f *file) fails() bool { return f.status != 0 || !f.missing.IsZero() }

// target is where clients are redirected to.
type target struct {
	location     string // URL; empty if unknown
	host         string
	failover     bool // the route has other origins, which are used while this one is down
	mayBePrivate bool // the route has counts: true, so its host may hide files from anonymous clients
	anything     bool // the route matches any path, so clients may ask for files that never existed
}

// host is an origin.
type host struct {
	answered time.Time // last response
	silent   time.Time // first request without a response since then, or zero
	failures int       // requests without a response since then
	next     time.Time // earliest time for the next request
}

// New returns a checker.
func New(o Options) *Checker {
	return &Checker{opts: o, originClient: newOriginClient(o.Origins.Transport()), clients: useragent.New()}
}

// newOriginClient returns the client for checks. It has no limits and no pauses, because each kind of check paces its own requests, and
// must see what a host really answers.
func newOriginClient(transport http.RoundTripper) *origin.Client {
	return origin.NewClient(transport, origin.Policy{})
}

// Run checks files until ctx ends.
func (c *Checker) Run(ctx context.Context, _ uint64) error {
	c.files, c.hosts = nil, map[string]*host{}
	origins, mirrors := newOrigins(&c.opts), newMirrors(c.opts.Origins)
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { origins.run(ctx) })
	running.Go(func() { mirrors.run(ctx) })
	running.Go(func() { newMoves(&c.opts).run(ctx) })

	var update time.Time
	for {
		if now := time.Now(); !now.Before(update) {
			if err := c.update(ctx, now); err != nil {
				c.opts.Logger.Debug("cannot read which files to check", "err", err)
			} else {
				send(ctx, origins.updates, c.fileSets(ctx))
				send(ctx, mirrors.updates, c.mirroredFiles(ctx))
			}
			// The slower an update is, the longer the pause after it, so that updates take about 1% of the time at most.
			elapsed := time.Since(now)
			update = now.Add(elapsed + min(max(100*elapsed, time.Minute), time.Hour))
		}
		if f := c.due(time.Now()); f != nil {
			c.check(ctx, f, time.Now())
		}
		next := update
		for _, f := range c.files {
			next = timex.Earliest(next, f.next)
		}
		if loop.Sleep(ctx, max(pace, time.Until(next))) != nil {
			return ctx.Err()
		}
	}
}

func send[T any](ctx context.Context, to chan<- T, value T) {
	select {
	case to <- value:
	case <-ctx.Done():
	}
}

// update reads which files to check, and which of them are recorded as missing.
func (c *Checker) update(ctx context.Context, now time.Time) error {
	q := report.Query{From: now.Add(-period)}
	redirects, err := c.opts.Reports.Redirects(ctx, q, maxFiles)
	if err != nil {
		return err
	}
	failures, err := c.opts.Reports.Failures(ctx, q, maxFiles)
	if err != nil {
		return err
	}
	type key struct{ packageID, path string }
	known := make(map[key]*file, len(c.files))
	for _, f := range c.files {
		known[key{f.PackageID, f.Path}] = f
	}
	files := make(map[key]*file, len(redirects))
	c.files = c.files[:0:0]
	add := func(r report.Redirect) *file {
		k := key{r.PackageID, r.Path}
		f := files[k]
		if f == nil {
			if f = known[k]; f == nil {
				f = &file{Redirect: r, next: now}
			}
			files[k], c.files = f, append(c.files, f)
		}
		return f
	}
	for _, r := range redirects {
		add(r).Redirect = r
	}
	for _, r := range failures {
		if r.Path == "" || r.Moved {
			continue
		}
		f := add(report.Redirect{PackageID: r.PackageID, Path: r.Path, Domain: r.Domain})
		if f.status == 0 && now.Sub(f.recorded) > settled { // another leader recorded the failure, or the recovery event was lost
			f.status, f.missing, f.recorded, f.next = r.Status, r.Since, r.Last, now
			if f.status == unavailable {
				f.missing = time.Time{}
			}
		}
	}
	for _, f := range c.files {
		switch {
		case f.host == "": // a new file; Checker.due needs to know its host
			f.target = c.locate(ctx, f)
		case f.status != 0 && c.locate(ctx, f) != f.target:
			f.next = now // so that a corrected route ends the failure soon
		}
	}
	return nil
}

// due returns the file to check next, or nil.
func (c *Checker) due(now time.Time) (due *file) {
	for _, f := range c.files {
		h := c.hosts[f.host]
		hostIsPaused := h != nil && h.next.After(now)
		if f.next.After(now) || hostIsPaused {
			continue
		}
		if due == nil || f.next.Before(due.next) {
			due = f
		}
	}
	return due
}

// match finds the route of a file. It returns false if the URL isn't known from the path.
func (c *Checker) match(ctx context.Context, f *file, m *table.Match) bool {
	if !matchRoute(c.opts.Table(), c.clients, f.Redirect, m) {
		return false
	}

	m.ChoosePlatform(c.clients.Recognize(f.UserAgent).Platform)
	_, _ = c.opts.Latest.Resolve(ctx, m) // without a version, clients are redirected to "latest" itself
	return true
}

// fileSets returns the most downloaded files of each package at each of its origins.
func (c *Checker) fileSets(ctx context.Context) (list []*fileSet) {
	known := map[fileSetKey]*fileSet{}
	var m table.Match
	for _, f := range c.files {
		if !c.match(ctx, f, &m) {
			continue
		}
		urls := len(m.Rule.Route.Origins())
		general := make([]string, urls-len(m.Rule.Route.Mirrors))
		for i := range general {
			general[i], _, _ = m.Expand(i) // an empty URL serves nothing
		}
		for i := range urls {
			mirror, others := i >= len(general), general
			if !mirror {
				others = general[i+1:]
			}
			location, host, err := m.Expand(i)
			if err != nil || mirror && f.fails() {
				continue
			}
			scheme, _, _ := strings.Cut(location, "://")
			k := fileSetKey{f.PackageID, origin.Key(origin.At(scheme, host))}
			s := known[k]
			if s == nil {
				s = &fileSet{packageID: k.packageID, origin: k.origin, mirror: mirror}
				known[k], list = s, append(list, s)
			}
			s.failover, s.mirror = s.failover || urls > 1, s.mirror && mirror
			if len(s.files) < errorsToRefuse && !slices.Contains(s.files, location) {
				s.files, s.others = append(s.files, location), append(s.others, others)
			}
		}
	}
	return list
}

// locate returns where clients of a file are redirected to.
func (c *Checker) locate(ctx context.Context, f *file) (to target) {
	var m table.Match
	if !c.match(ctx, f, &m) {
		return to
	}
	location, origin, err := m.Location(0)
	if err != nil {
		return to
	}
	first, _, _ := strings.Cut(strings.TrimPrefix(m.Rule.Route.IncomingPath, "/"), "/")
	counts := m.Rule.Route.Counts
	return target{
		location: location, host: origin, failover: m.Origins() > 1, mayBePrivate: counts != nil && *counts,
		anything: m.Rule.Kind == table.RegexpRule || strings.ContainsAny(first, "{*"),
	}
}

// check requests a file from its origin, and records a change.
func (c *Checker) check(ctx context.Context, f *file, now time.Time) {
	f.next = now.Add(checkInterval)
	if to := c.locate(ctx, f); to != f.target {
		f.target = to
		if f.status == 0 {
			f.missing, f.existed = time.Time{}, false
		}
	}
	if f.location == "" {
		c.record(f, 0, now, now)
		return
	}
	answer, err := c.originClient.Check(ctx, f.location)
	switch {
	case ctx.Err() != nil:
		return
	case origin.Unreachable(err):
		f.next = now // retry as soon as the origin may be asked again
		c.recordNoResponse(f.host, now)
		return
	case err != nil: // The request wasn't sent, for example because the address is private.
		return
	}
	c.answered(f.host, now)
	switch {
	case answer.Missing() && f.mayBePrivate && !f.existed:
		f.missing = time.Time{}
		c.record(f, 0, now, now)
	case answer.Missing():
		if f.missing.IsZero() {
			f.missing, f.next = now, now.Add(confirmInterval)
		} else if f.existed || f.status != 0 || !f.anything {
			f.next = now.Add(recheckInterval)
			c.record(f, answer.Status, f.missing, now)
		}
	case answer.Served():
		f.missing, f.existed = time.Time{}, true
		c.record(f, 0, now, now)
	default: // The origin may give this response only to the gateway, and still serve clients.
		if f.status == 0 {
			f.missing = time.Time{}
		}
		if answer.Status == http.StatusTooManyRequests {
			c.hosts[f.host].next = now.Add(checkInterval)
		}
	}
}

// answered records a response of an origin.
func (c *Checker) answered(name string, now time.Time) {
	c.hosts[name] = &host{answered: now}
	for _, f := range c.files {
		if f.host == name && f.status == unavailable {
			c.record(f, 0, now, now)
			f.next = now
		}
	}
}

// recordNoResponse records a request without a response. If the origin is down, it records its files
// as unavailable.
func (c *Checker) recordNoResponse(name string, now time.Time) {
	h := c.hosts[name]
	if h == nil {
		h = &host{}
		c.hosts[name] = h
	}
	if h.failures++; h.failures == 1 {
		h.silent = now
	}
	h.next = now.Add(min(time.Duration(h.failures)*recheckInterval, checkInterval))
	if h.answered.IsZero() || h.failures < failuresToDown || now.Sub(h.silent) < silenceToDown {
		return
	}
	// If no other origin answers either, the fault may be in the network of this node.
	var other *file
	answer := false
	for _, f := range c.files {
		if o := c.hosts[f.host]; o != nil && o != h && !o.answered.IsZero() {
			other, answer = f, answer || o.answered.After(h.silent)
		}
	}
	if other != nil && !answer {
		other.next = now
		return
	}
	for _, f := range c.files {
		if f.host == name && !f.failover {
			c.record(f, unavailable, h.silent, now)
		}
	}
}

// unavailable is the recorded status of files whose origin doesn't respond.
const unavailable = http.StatusBadGateway

// record stores a file's failure as an event, or its recovery if status is 0. An unchanged failure is stored again only after
// recordInterval.
func (c *Checker) record(f *file, status int, since, now time.Time) {
	if status == f.status && (status == 0 || now.Sub(f.recorded) < recordInterval) {
		return
	}
	p := c.opts.View().Package(f.PackageID)
	if p == nil {
		return
	}
	f.status, f.recorded = status, now
	c.opts.Recorder.Record(checkEvent(p, f.Redirect, f.host, f.location, status, since, now))
}

// checkEvent returns the event for a file's failure at a host, or for its recovery if status is 0. location is the URL that
// was asked for, and may be empty.
func checkEvent(p *catalog.Package, f report.Redirect, host, location string, status int, since, now time.Time) *event.Event {
	e := &event.Event{
		Type: event.FileCheck, Uncounted: event.Check, Time: now.UTC(), Status: status, OriginHost: host, UserAgent: origin.CheckAgent,
		Owner: p.Owner, PackageID: p.ID, Package: p.Name, PackageType: string(p.Type), Domain: f.Domain, Path: f.Path,
	}
	if status == 0 {
		return e
	}

	if u, err := url.Parse(location); err == nil && u.Host != "" {
		shown := url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath} // the rest may have secrets
		e.Variables = []event.Variable{{Name: report.Location, Value: event.Cut(shown.String(), maxPath)}}
	}
	e.Variables = append(e.Variables, event.Variable{Name: report.Since, Value: since.UTC().Format(time.DateTime)})
	return e
}
