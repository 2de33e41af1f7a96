package publish

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/thejerf/suture/v4"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

var operator = catalog.Actor{Kind: "local", Operator: true}

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

// fixture is a catalog with one organization, to which tests add packages.
type fixture struct {
	t     *testing.T
	store *catalog.Store
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{t, catalog.NewStore()}
	f.apply("org", catalog.Op{Organization: &catalog.Organization{ID: "o", Name: "acme"}})
	return f
}

func (f *fixture) apply(id string, ops ...catalog.Op) []catalog.Change {
	f.t.Helper()
	result, changes := f.store.Apply(&catalog.Command{
		Format: catalog.Format, ID: id, Time: time.Unix(1, 0).UTC(),
		Actor: operator, Ops: ops,
	})
	if len(result.Errors) > 0 {
		f.t.Fatalf("the catalog rejected the command: %v", result.Errors)
	}
	return changes
}

// add adds a package that returns 200 for /NAME.
func (f *fixture) add(name string) []catalog.Change {
	f.t.Helper()
	return f.apply("add "+name, catalog.Op{Package: &catalog.Package{
		ID: name, Owner: "acme", Name: name, Type: catalog.File,
		Routes: []catalog.Route{{ID: "r-" + name, Kind: catalog.TemplateRoute, IncomingPath: "/" + name, CreatedAt: time.Unix(1, 0).UTC()}},
	}})
}

// await waits until the publisher serves the catalog.
func (f *fixture) await(p *Publisher) {
	f.t.Helper()
	require.NoError(f.t, p.Wait(f.t.Context(), f.store.View().Version()))
}

// serves reports whether a table has a rule for the package's path.
func serves(t *table.Table, name string) bool {
	if t == nil {
		return false
	}
	host := t.Host("acme.gateway.base.test")
	var m table.Match
	return host != nil && host.Match("/"+name, "", &m)
}

func startPublisher(t *testing.T, p *Publisher) {
	t.Helper()
	tree := suture.New("test", suture.Spec{FailureBackoff: time.Millisecond, FailureThreshold: 1e9})
	tree.Add(p)
	ctx, cancel := context.WithCancel(t.Context())
	done := tree.ServeBackground(ctx)
	t.Cleanup(func() { cancel(); <-done })
}

func TestWaitReturnsOnceTheChangeIsServed(t *testing.T) {
	f := newFixture(t)
	p := New(table.Options{BaseDomain: "base.test"}, quiet(), nil, nil)
	p.Offer(f.store.View(), nil)
	startPublisher(t, p)
	for _, name := range []string{"one", "two", "three"} {
		changes := f.add(name)
		if name == "two" {
			changes = nil // as after a snapshot
		}
		p.Offer(f.store.View(), changes)
		f.await(p)
		if !serves(p.Table(), name) {
			t.Errorf("%s is not served", name)
		}
	}
}

func TestTableIsKeptAndRebuiltAfterAPanic(t *testing.T) {
	f := newFixture(t)
	var panics atomic.Int32
	p := New(table.Options{BaseDomain: "base.test"}, quiet(), nil, func(point string) {
		if point == "publish built" && panics.Load() > 0 {
			panics.Add(-1)
			panic("test panic")
		}
	})
	f.add("before")
	p.Offer(f.store.View(), nil)
	startPublisher(t, p)
	f.await(p)
	panics.Store(3)
	for _, name := range []string{"a", "b", "c"} {
		changes := f.add(name)
		p.Offer(f.store.View(), changes)
		if !serves(p.Table(), "before") {
			t.Fatal("the last table is no longer used")
		}
	}
	f.await(p)
	for _, name := range []string{"before", "a", "b", "c"} {
		if !serves(p.Table(), name) {
			t.Errorf("%s is not served", name)
		}
	}
	if left := panics.Load(); left > 0 {
		t.Errorf("%d of 3 panics did not occur", left)
	}
}

func TestTableIsKeptWhileThePublisherStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		stall := make(chan struct{})
		var stalled atomic.Bool
		p := New(table.Options{BaseDomain: "base.test"}, quiet(), nil, func(point string) {
			if point == "publish built" && stalled.Load() {
				<-stall
			}
		})
		f.add("before")
		p.Offer(f.store.View(), nil)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- p.Serve(ctx) }()
		f.await(p)
		stalled.Store(true)
		changes := f.add("late")
		p.Offer(f.store.View(), changes)

		synctest.Wait()
		for _, name := range []string{"later", "last"} {
			changes := f.add(name)
			p.Offer(f.store.View(), changes)
		}
		short, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		if err := p.Wait(short, f.store.View().Version()); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Wait during the stall returned %v", err)
		}

		assert.True(t, serves(p.Table(), "before"), "the last table must be served during the stall")
		assert.False(t, serves(p.Table(), "late"), "a change must not be served during the stall")

		stalled.Store(false)
		close(stall)
		f.await(p)
		for _, name := range []string{"late", "later", "last"} {
			assert.True(t, serves(p.Table(), name), "%q was offered during the stall, and must be served after it", name)
		}

		cancel()
		<-ended
	})
}
