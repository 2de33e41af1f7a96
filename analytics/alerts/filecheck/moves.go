package filecheck

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/history"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/table"
)

const (
	watchInterval = time.Second      // between looks at the catalog
	roundTime     = 15 * time.Second // for the requests of one round
	maxRound      = 100              // packages or downloads in one round
	maxAdopted    = 10_000           // recorded failures that are read at once

	retryInterval = 20 * time.Second // between trials without an answer, and the shortest pause between checks of a broken download
	retryTime     = 10 * time.Minute // how long after a change such trials are repeated
)

// moves repeats the trial after each change of a destination, and watches the broken downloads until they work again. Only run uses
// its state.
type moves struct {
	opts *Options

	routes     *table.Table // contains no change after the audit entry lastChange
	lastChange uint64

	pending map[string]*pendingMove // by package ID
	broken  map[brokenKey]*brokenDownload
	adopt   time.Time // when to read the recorded failures next
}

// pendingMove is a change that hasn't been tried completely.
type pendingMove struct {
	before      *table.Table          // may be nil, or lack the package; see [moves.tableBefore]
	changes     []*catalog.AuditEntry // of the package, the oldest first; not all of them need to change a destination
	version     uint64                // of the changed package
	next, until time.Time
}

type brokenKey struct{ packageID, path string }

type brokenDownload struct {
	Broken
	since, recorded, next time.Time
	version               uint64 // of the package at the last check
}

// newMoves begins with the changes of the last minutes, because the previous leader may not have tried them.
func newMoves(o *Options) *moves {
	m := &moves{opts: o, pending: map[string]*pendingMove{}, broken: map[brokenKey]*brokenDownload{}, adopt: time.Now()}
	for e := range o.View().Audit(catalog.AuditQuery{}) { // the newest comes first
		if time.Since(e.Time) > retryTime {
			m.lastChange = e.Number
			break
		}
	}
	return m
}

// run watches the catalog until ctx ends.
func (m *moves) run(ctx context.Context) {
	for range loop.Every(ctx, watchInterval) {
		m.step(ctx, time.Now())
	}
}

func (m *moves) step(ctx context.Context, now time.Time) {
	m.noticeChanges(now)
	if m.routes == nil {
		return
	}

	m.recheck(ctx, now)
	m.adoptRecorded(ctx, now) // before the trials, so that a download that an earlier leader found broken keeps its time
	m.tryPending(ctx, now)
}

// noticeChanges adds the packages that have changed to the pending moves.
func (m *moves) noticeChanges(now time.Time) {
	before := m.routes
	m.routes = m.opts.Table() // read before the catalog, so that it has no later changes

	view := m.opts.View()
	for e := range view.AuditAfter(m.lastChange) {
		m.lastChange = e.Number
		p := view.Package(e.ID)
		if e.Kind != catalog.KindPackage || e.Action() == "create" || p == nil {
			continue
		}

		// After two quick changes, the destination before the first one is what clients know to work.
		move := m.pending[e.ID]
		if move == nil {
			move = &pendingMove{before: before}
			m.pending[e.ID] = move
		}
		move.changes = append(move.changes, e)
		move.version, move.next, move.until = p.Version, now, now.Add(retryTime)
	}
}

// due returns the pending moves to try, those that have waited longest first. It drops the changes that have moved nothing.
func (m *moves) due(now time.Time) (due []Move) {
	for id, move := range m.pending {
		move.before = m.tableBefore(id, move)
		p := m.routes.PackageByID(id)
		switch {
		case move.before == nil || now.After(move.until):
			delete(m.pending, id)
		case p == nil || p.Version < move.version: // the table doesn't have the change yet
		case Destinations(move.before.PackageByID(id)) == Destinations(p):
			delete(m.pending, id)
		case !move.next.After(now):
			due = append(due, Move{id, move.before, m.routes})
		}
	}

	slices.SortFunc(due, func(a, b Move) int { return m.pending[a.PackageID].next.Compare(m.pending[b.PackageID].next) })
	return roundOf(due, func(move Move) string { return firstHost(m.routes.PackageByID(move.PackageID)) })
}

// roundOf returns at most maxRound elements of a list. The hosts take turns, so that one of them can't fill the round.
func roundOf[T any](list []T, hostOf func(T) string) []T {
	var turns [][]T
	taken := map[string]int{}
	for _, element := range list {
		host := hostOf(element)
		if taken[host] == len(turns) {
			turns = append(turns, nil)
		}
		turns[taken[host]] = append(turns[taken[host]], element)
		taken[host]++
	}

	all := slices.Concat(turns...)
	return all[:min(len(all), maxRound)]
}

// tableBefore returns a table that has a package as it was before a move, or nil. If this leader never had such a table, it rebuilds
// the package from the audit log.
func (m *moves) tableBefore(id string, move *pendingMove) *table.Table {
	if move.before != nil && move.before.PackageByID(id) != nil {
		return move.before
	}

	view := m.opts.View()
	p := view.Package(id)
	if p != nil {
		p = history.Before(view, p, move.changes[0].Number)
	}
	if p == nil {
		return nil
	}

	t, _, _ := table.BuildSubset(view.With([]catalog.Op{{Package: p}}), table.Options{BaseDomain: m.routes.BaseDomain()}, p.Owner, p)
	return t // nil after an error
}

func (m *moves) tryPending(ctx context.Context, now time.Time) {
	due := m.due(now)
	if len(due) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, roundTime)
	defer cancel()

	for i, outcome := range m.opts.Tester.Try(ctx, due) {
		id := due[i].PackageID
		move, p := m.pending[id], m.routes.PackageByID(id)
		move.next = now.Add(retryInterval)
		if outcome.IsComplete() {
			delete(m.pending, id)
		}

		for _, found := range outcome.Broken {
			key := brokenKey{id, found.Path}
			if m.broken[key] == nil {
				m.broken[key] = &brokenDownload{Broken: found, since: m.movedAt(p, move), next: now.Add(retryInterval), version: p.Version}
				m.record(m.broken[key], now)
			}
		}
	}
}

// movedAt returns the time of the change that gave a package its destinations. The trial can be minutes later, for example after the
// election of a new leader.
func (m *moves) movedAt(p *catalog.Package, move *pendingMove) time.Time {
	view := m.opts.View()
	for _, change := range slices.Backward(move.changes[1:]) {
		before := history.Before(view, p, change.Number)
		if before == nil || Destinations(before) != Destinations(p) {
			return change.Time
		}
	}
	return move.changes[0].Time
}

// recheck asks for the broken downloads that are due, or whose package has changed. It doesn't ask the old destination, which its
// owner may have emptied by now.
func (m *moves) recheck(ctx context.Context, now time.Time) {
	var due []*brokenDownload
	maps.DeleteFunc(m.broken, func(key brokenKey, _ *brokenDownload) bool { return m.routes.PackageByID(key.packageID) == nil })
	for key, b := range m.broken {
		hasChanged := m.routes.PackageByID(key.packageID).Version != b.version
		if hasChanged || !b.next.After(now) {
			due = append(due, b)
		}
	}
	due = roundOf(due, func(b *brokenDownload) string { return firstHost(m.routes.PackageByID(b.PackageID)) })

	ctx, cancel := context.WithTimeout(forTrial(ctx), roundTime)
	defer cancel()

	asked, statuses := make([]destination, len(due)), make([]int, len(due))
	var group sync.WaitGroup
	for i, b := range due {
		to, isServed := m.opts.Tester.destinationOf(m.routes, withServingPackage(m.routes, b.Download))
		asked[i], statuses[i] = to, http.StatusOK
		if isServed && now.Sub(b.since) < trialPeriod {
			group.Go(func() { statuses[i] = to.withFailovers().ask(ctx) })
		}
	}
	group.Wait()

	for i, b := range due {
		m.update(b, asked[i], statuses[i], now)
	}
}

// update records what a host has said about a broken download.
func (m *moves) update(b *brokenDownload, to destination, status int, now time.Time) {
	b.version = m.routes.PackageByID(b.PackageID).Version
	b.next = now.Add(min(max(now.Sub(b.since)/4, retryInterval), recheckInterval))

	switch {
	case isSuccess(status):
		b.Status = 0
		m.record(b, now)
		delete(m.broken, brokenKey{b.PackageID, b.Path})
	case isFailure(status) && (status != b.Status || to.host != b.Host || to.address != b.address):
		b.Host, b.Status, b.address = to.host, status, to.address
		m.record(b, now)
	case now.Sub(b.recorded) >= recordInterval:
		m.record(b, now)
	}
}

func (m *moves) record(b *brokenDownload, now time.Time) {
	b.recorded = now

	e := checkEvent(m.routes.PackageByID(b.PackageID), b.Redirect, b.Host, b.address, b.Status, b.since, now)
	e.Platform, e.Version = b.Platform, b.Version
	e.Variables = append(e.Variables, event.Variable{Name: report.Moved, Value: "true"})
	m.opts.Recorder.Record(e)
}

// adoptRecorded continues with the broken downloads that are recorded but not watched: those of an earlier leader, and those whose
// recovery wasn't stored.
func (m *moves) adoptRecorded(ctx context.Context, now time.Time) {
	if m.adopt.After(now) {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, roundTime)
	defer cancel()

	failures, err := m.opts.Reports.Failures(ctx, report.Query{From: now.Add(-period)}, maxAdopted)
	m.adopt = now.Add(recheckInterval)
	if err != nil || len(failures) >= maxAdopted {
		m.adopt = now.Add(retryInterval)
	}

	for _, f := range failures {
		key := brokenKey{f.PackageID, f.Path}
		if f.Moved && m.broken[key] == nil {
			download := Download{report.Redirect{PackageID: f.PackageID, Path: f.Path, Domain: f.Domain, Version: f.Version}, audience{Platform: f.Platform}}
			m.broken[key] = &brokenDownload{Broken: Broken{download, f.Origin, f.Status, f.Location}, since: f.Since, recorded: f.Last}
		}
	}
}
