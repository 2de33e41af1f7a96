package releases

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/lib/lru"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// Options configure a [Reader].
type Options struct {
	Store  *webapi.Store
	API    http.RoundTripper // a [webapi.Quota]
	Pages  http.RoundTripper // for redirects and feeds
	Files  http.RoundTripper
	Logger *slog.Logger

	// OnRequest limits the reader to the projects that clients have asked for.
	OnRequest bool

	Now func() time.Time // nil: the wall clock
}

const (
	// interval is the pause between two checks of a project's redirect and feed. It leaves room for the time that nodes cache an
	// answer, so that they learn of a release within five minutes.
	interval = 5*time.Minute - 2*grace

	day      = 24 * time.Hour
	minPause = 30 * time.Second // between two rounds

	// limitPause is the pause between two checks of an unused project while its host limits requests or files are uploaded.
	limitPause = uploadTime / 2

	// advisoriesLast is how long advisories remain valid after they were last read. After that, no version is reported as safe.
	advisoriesLast = 3 * day
)

// Reader keeps the lists of releases up to date while this node is the leader. It is safe for concurrent use.
//
// Projects that clients asked for in the last day are checked every five minutes, others once a day. A check uses none of the
// API's rate limit unless something has changed. Once a day, all releases and advisories are read. For installers and
// repositories, the newest releases are also read hourly.
type Reader struct {
	opts       Options
	lists      *Lists
	pageClient *origin.Client
	fileClient *origin.Client

	inRound  *origin.HostLimit
	timedOut lru.Cache[string, time.Time] // by host: when it last didn't send a file in time

	updating sync.Mutex     // held while the projects are replaced; taken before mu
	sweeper  webapi.Sweeper // guarded by updating

	mu        sync.Mutex
	term      uint64                    // zero unless the reader runs; guarded by mu, like the fields below
	projects  map[Project]*projectState // the projects that packages use
	products  map[Project][]Product     // the products that the packages' routes lead to
	installed map[Project]bool          // whether the project is used by a package with an installer, or an apt or rpm repository
	version   uint64                    // the catalog version that the maps above were built from

	nextUpdate time.Time // earliest time for a scan between rounds, because there may be a million packages
	delays     map[Project]delay
	lastToken  tokenState
}

// projectState is what the leader remembers of a project.
type projectState struct {
	project Project
	term    uint64
	hashing *semaphore.Weighted // held while a file is downloaded
	lock    *semaphore.Weighted // guards the fields below, and the stored list

	asked   time.Time // when a node last asked about the project
	checked time.Time // when the redirect and the feed were last checked
	failed  error     // the error of the last check
	read    time.Time // when the newest releases were last read
	reread  time.Time // the last attempt of [Reader.reread]

	products []Product // the products that were in use at the last [Reader.visit]

	again bool // read the API again at the next check, because it may have lagged behind the feed

	refreshes *rate.Limiter // nil until the first refresh of a project at GitHub

	wholeDue, advisoriesDue, hashesDue time.Time
	advisoriesRead                     time.Time // when advisories were last read, or else when this state was created
}

// NewReader returns a reader, which does nothing until it runs.
func NewReader(o Options) *Reader {
	if o.Now == nil {
		o.Now = wallClock
	}
	return &Reader{
		opts:       o,
		lists:      NewLists(o.Store, nil),
		pageClient: origin.NewClient(o.Pages, origin.Policy{Pauses: true}),
		fileClient: origin.NewClient(o.Files, origin.Policy{}),
		inRound:    origin.NewHostLimit(1),
		timedOut:   lru.New[string, time.Time](maxLists),
	}
}

// Run keeps the lists up to date until ctx is canceled. It runs only on the leader.
func (r *Reader) Run(ctx context.Context, term uint64) error {
	r.lead(term)
	defer r.lead(0)

	var rounds sync.WaitGroup
	defer rounds.Wait()
	for pause := minPause; ; {
		if err := loop.Sleep(ctx, pause); err != nil {
			return err
		}
		began := time.Now()
		states := r.update(ctx)
		pause = max(minPause, 100*time.Since(began)) // scan less often if scanning is slow; there may be a million packages
		r.startRound(ctx, &rounds, states)
	}
}

func (r *Reader) lead(term uint64) {
	r.updating.Lock()
	defer r.updating.Unlock()
	r.sweeper = webapi.Sweeper{}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.term, r.projects, r.products, r.version = term, map[Project]*projectState{}, nil, 0
	r.delays, r.lastToken = map[Project]delay{}, tokenState{}
}

// update finds the projects of all packages and returns them. It deletes the stored lists of unused projects.
func (r *Reader) update(ctx context.Context) []*projectState {
	r.updating.Lock()
	defer r.updating.Unlock()

	began := time.Now()
	view := r.opts.Store.View()
	r.mu.Lock()
	term, known := r.term, r.version == view.Version()
	r.mu.Unlock()
	used, installed := map[Project][]Product{}, map[Project]bool{}
	if !known {
		for p := range view.Packages() {
			for _, product := range Products(p) {
				used[product.Project] = append(used[product.Project], product)
				if p.Installer != nil || p.Repositories() != nil {
					installed[product.Project] = true
				}
				r.stateOf(product.Project)
			}
		}
		for project, products := range used {
			slices.SortFunc(products, func(a, b Product) int { return cmp.Or(cmp.Compare(a.Before, b.Before), cmp.Compare(a.After, b.After)) })
			used[project] = slices.Compact(products)
		}
		r.deleteUnusedLists(ctx, term, view, used)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.version = view.Version(); !known {
		maps.DeleteFunc(r.projects, func(p Project, _ *projectState) bool { return used[p] == nil })
		maps.DeleteFunc(r.delays, func(p Project, _ delay) bool { return used[p] == nil })
		maps.DeleteFunc(r.lastToken.forbidden, func(p Project, _ bool) bool { return used[p] == nil })
		r.products, r.installed = used, installed
	}
	r.nextUpdate = time.Now().Add(100 * time.Since(began))
	return slices.Collect(maps.Values(r.projects))
}

// usedProducts returns the products of a project to which packages led at the last update.
func (r *Reader) usedProducts(p Project) []Product {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.products[p]
}

// stateOf returns the state of a project, or nil unless this node is the leader.
func (r *Reader) stateOf(p Project) *projectState {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.term != 0 && r.projects[p] == nil {
		now := r.opts.Now()
		s := &projectState{project: p, term: r.term, lock: semaphore.NewWeighted(1), hashing: semaphore.NewWeighted(1), read: now.Add(-uploadTime), advisoriesRead: now}
		if repository, ok := strings.CutPrefix(string(p), gitHub); ok && !r.opts.OnRequest && r.opts.Store.View().HasPublicCounts("github:"+repository) {
			s.wholeDue = now.Add(day + 6*time.Hour) // see [Reader.All]
		}
		r.projects[p] = s
	}
	return r.projects[p]
}

// startRound starts the checks and reads that are due, with a goroutine for each host. It leaves out hosts that are still busy
// with an earlier round, so one that hangs delays only its own projects.
func (r *Reader) startRound(ctx context.Context, rounds *sync.WaitGroup, states []*projectState) {
	for host, list := range byHost(states) {
		release, isFree := r.inRound.TryTake(host, 1)
		if !isFree {
			continue
		}

		rounds.Go(func() {
			defer release()

			r.readMissing(ctx, list)
			for _, s := range list {
				if s.lock.TryAcquire(1) {
					r.visit(ctx, s)
					s.lock.Release(1)
					r.hashReplaced(ctx, s)
				}
			}
			r.tryToken(ctx, list[0].project)
		})
	}
}

func byHost(states []*projectState) map[string][]*projectState {
	groups := map[string][]*projectState{}
	for _, s := range states {
		host := s.project.host()
		groups[host] = append(groups[host], s)
	}
	return groups
}

// visit runs the checks and reads that are due for a project.
func (r *Reader) visit(ctx context.Context, s *projectState) {
	now, pause := r.opts.Now(), interval
	if l := r.lists.List(s.project); l != nil && l.AdvisoriesRead && now.Sub(s.advisoriesRead) > advisoriesLast {
		r.logFailure(ctx, s.project, r.change(ctx, s, func(l *List) { l.AdvisoriesRead = false }))
	}
	if now.Sub(s.asked) > day {
		if pause = day; r.opts.OnRequest {
			return
		}
		if l := r.lists.List(s.project); isLimit(s.failed) || l != nil && slices.ContainsFunc(l.Releases, func(r Release) bool { return r.Uploading }) {
			pause = limitPause
		}
	}
	if now.Sub(s.checked).Abs() >= pause {
		r.check(ctx, s)
	}
	if s.failed != nil || r.lists.List(s.project) == nil {
		return
	}

	// While no package used a product, its files may have been trimmed from the list.
	if used := r.usedProducts(s.project); !slices.Equal(used, s.products) {
		s.products = used
		if r.lists.List(s.project).currentTrimmed(used) > 0 {
			s.wholeDue = now
		}
	}

	daily := func(due *time.Time, read func() error) {
		if now.Before(*due) && due.Sub(now) < 2*day { // a due time further ahead means that the clock was set back
			return
		}
		if r.isReserved(s.project.host()) {
			return
		}

		var err error
		if r.token(s.project) != "" { // the repository may have become private since the last check
			err = r.requirePublic(ctx, s.project)
		}
		if err == nil {
			err = read()
		}
		if *due = now.Add(day); err != nil {
			*due = now.Add(time.Hour)
		}
		r.logFailure(ctx, s.project, err)
	}
	daily(&s.advisoriesDue, func() error {
		advisories, complete, err := readAdvisories(ctx, r.client(s.project), s.project)
		if err != nil {
			return err
		}
		s.advisoriesRead = now
		return r.change(ctx, s, func(l *List) { l.Advisories, l.AdvisoriesRead = advisories, complete })
	})
	daily(&s.wholeDue, func() error {
		all, whole, err := readReleases(ctx, r.client(s.project), s.project, nil)
		if err != nil {
			return err
		}
		return errors.Join(r.change(ctx, s, func(l *List) { l.merge(all, whole, now) }), r.hashAgain(ctx, s))
	})
}

func isLimit(err error) bool {
	_, ok := errors.AsType[*webapi.LimitError](err)
	return ok
}

func (r *Reader) logFailure(ctx context.Context, p Project, err error) {
	if err != nil && ctx.Err() == nil && !isLimit(err) && !errors.Is(err, errNoReleases) {
		r.opts.Logger.Warn("cannot read the releases of a project; trying again later", "project", p, "err", err)
	}
}

func (r *Reader) client(p Project) *webapi.Client {
	c := &webapi.Client{Transport: r.opts.API, Now: r.opts.Now, AnyToken: true, Wait: func(ctx context.Context) error { return ctx.Err() }}
	c.Token = r.token(p)
	r.observeToken(c, p)
	return c
}

// All uses the client c to read all releases of a project, for the project's public counts. The stored list needs the same pages
// once a day, so All updates that list too. Projects on the same host that have no list yet are read first.
func (r *Reader) All(ctx context.Context, c *webapi.Client, p Project) ([]Release, error) {
	r.readMissingAt(ctx, p.host())
	if r.isReserved(p.host()) {
		c.Until = r.opts.Now().Add(webapi.MinPause)
		return nil, &webapi.LimitError{Until: c.Until}
	}

	if c.Token != "" {
		r.observeToken(c, p)
		if err := r.requirePublic(ctx, p); err != nil {
			return nil, err
		}
	}

	began := r.opts.Now()
	all, whole, err := readReleases(ctx, c, p, nil)
	all = withoutDrafts(all)

	r.mu.Lock()
	s := r.projects[p]
	r.mu.Unlock()
	if err != nil || s == nil || s.lock.Acquire(ctx, 1) != nil {
		return all, err
	}
	defer s.lock.Release(1)
	switch {
	case r.lists.List(p) == nil || s.checked.IsZero() || s.failed != nil:
		s.wholeDue = began // the repository may be private
	case s.read.Before(began):
		s.wholeDue = began.Add(day + 6*time.Hour)
		r.logFailure(ctx, p, r.change(ctx, s, func(l *List) { l.merge(all, whole, began) }))
	}
	return all, nil
}
