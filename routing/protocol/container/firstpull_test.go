package container

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/table"
)

// fakePackages records created packages. Create fails with the error of fail, if that is set.
type fakePackages struct {
	fail      func(context.Context, FirstPull) error
	withdrawn []catalog.Withdrawal

	mu      sync.Mutex
	created []string
	saved   []FirstPull
}

func (m *fakePackages) ID(_ *catalog.Collection, repository string) string {
	return "id of " + repository
}

func (m *fakePackages) Withdrawn(*catalog.Collection, string) []catalog.Withdrawal {
	return m.withdrawn
}

func (m *fakePackages) Missing(p FirstPull) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return !slices.Contains(m.created, p.Owner+" "+p.Repository)
}

func (m *fakePackages) Create(ctx context.Context, p FirstPull) error {
	if m.fail != nil {
		if err := m.fail(ctx, p); err != nil {
			return err
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.created = append(m.created, p.Owner+" "+p.Repository)
	return nil
}

func (m *fakePackages) Save(waiting []FirstPull) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.saved = waiting
	return nil
}

func (m *fakePackages) Load() ([]FirstPull, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.saved, nil
}

func (m *fakePackages) names() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.created)
}

func acmeCollection() *catalog.Collection {
	return &catalog.Collection{ID: "c", Owner: "acme", Pattern: "acme/*"}
}

func TestFirstPullCreatesPackage(t *testing.T) {
	for name, b := range map[string]*backend{"token registry": newBackend(t, withTokens), "open registry": newBackend(t)} {
		t.Run(name, func(t *testing.T) {
			img := image(t)
			for _, repository := range []string{"new", "untracked", "headed", "packaged"} {
				b.pushDirect(t, "acme/"+repository+":1", img)
			}
			h := fakeHost{}
			for _, repository := range []string{"new", "untracked", "headed", "missing"} {
				c := acmeCollection()
				c.Registry, c.PlainHTTP = b.host(), true
				h["acme/"+repository] = &table.Rule{Kind: table.CollectionRule, Collection: c}
			}
			h["acme/packaged"] = rule(b.image("acme/packaged"))
			g := newGateway(t, h)
			packages := &fakePackages{}
			g.firstPulls.packages = packages
			for range 3 {
				_ = text(t, g.do(t, http.MethodGet, "/v2/acme/new/manifests/1"))
				_ = text(t, g.do(t, http.MethodGet, "/v2/acme/packaged/manifests/1"))
				_ = text(t, g.do(t, http.MethodGet, "/v2/acme/missing/manifests/1"))
				_ = text(t, g.do(t, http.MethodGet, "/v2/acme/new/manifests/2"))
				_ = text(t, g.do(t, http.MethodHead, "/v2/acme/headed/manifests/1"))
			}
			// Pulls of untracked clients must not change the catalog.
			r := httptest.NewRequest(http.MethodGet, "/v2/acme/untracked/manifests/1", nil)
			g.serve(httptest.NewRecorder(), r, h, untracked)

			ctx, cancel := context.WithCancel(t.Context())
			done := make(chan error, 1)
			go func() { done <- g.Serve(ctx) }()
			testwait.Until(t, "a package is created", func() bool { return len(packages.names()) > 0 })
			cancel()
			assert.ErrorIs(t, <-done, context.Canceled)
			if got := packages.names(); !slices.Equal(got, []string{"acme acme/new"}) {
				t.Errorf("got packages %v, want only acme/new", got)
			}
		})
	}
}

// serveFirstPulls starts creating packages, until the test ends or stop is called.
func serveFirstPulls(t *testing.T, packages Packages) (f *firstPulls, stop func()) {
	t.Helper()
	f = newFirstPulls(packages, slog.New(slog.DiscardHandler), newMetrics(nil))
	ctx, cancel := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	serving.Go(func() { _ = f.Serve(ctx) })
	stop = func() { cancel(); serving.Wait() }
	t.Cleanup(stop)
	return f, stop
}

func offerImages(f *firstPulls, owner string, n int) {
	for i := range n {
		f.offer(&catalog.Collection{ID: owner, Owner: owner}, fmt.Sprint("app-", i))
	}
}

// wantAfter checks the number of packages after some virtual time.
func (m *fakePackages) wantAfter(t *testing.T, d time.Duration, want int) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	if got := len(m.names()); got != want {
		t.Fatalf("got %d packages, want %d", got, want)
	}
}

func TestFirstPullsBecomePackagesAtTheirOwnersPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		packages := &fakePackages{}
		f, _ := serveFirstPulls(t, packages)
		offerImages(f, "acme", 1000)
		offerImages(f, "acme", 1000)
		offerImages(f, "orbit", 1)
		packages.wantAfter(t, 0, firstPullBurst+1)
		packages.wantAfter(t, 100*firstPullGap, firstPullBurst+101)
		offerImages(f, "acme", 1000)
		packages.wantAfter(t, (900-firstPullBurst)*firstPullGap, 1001)
		packages.wantAfter(t, time.Hour, 1001)
		if saved, _ := packages.Load(); len(saved) > 0 {
			t.Errorf("%d first pulls are still saved", len(saved))
		}
	})
}

func TestFirstPullsAreRepeatedUnlessRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		elected, refusals := time.Now().Add(time.Hour), 0
		packages := &fakePackages{fail: func(ctx context.Context, p FirstPull) error {
			switch {
			case time.Now().Before(elected):
				<-ctx.Done()
				return ctx.Err()
			case p.Repository == "app-0":
				refusals++
				return fmt.Errorf("create package: %w", &catalog.Error{Message: "refused"})
			}
			return nil
		}}
		f, _ := serveFirstPulls(t, packages)
		offerImages(f, "acme", 100)
		packages.wantAfter(t, time.Minute, 0)
		if saved, _ := packages.Load(); len(saved) != 100 {
			t.Errorf("%d first pulls would survive a crash, want 100", len(saved))
		}
		packages.wantAfter(t, 2*time.Hour, 99)
		if refusals != 1 {
			t.Errorf("a refused package was proposed %d times", refusals)
		}
	})
}

func TestFirstPullsSurviveARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		packages := &fakePackages{}
		f, stop := serveFirstPulls(t, packages)
		offerImages(f, "acme", 100)
		packages.wantAfter(t, 0, firstPullBurst)
		stop()
		serveFirstPulls(t, packages)
		packages.wantAfter(t, time.Hour, 100)
	})
}

func TestWaitingFirstPullsAreLimited(t *testing.T) {
	f := newFirstPulls(&fakePackages{}, slog.New(slog.DiscardHandler), newMetrics(nil))
	offerImages(f, "acme", maxOwnersFirstPulls+1)
	if n := len(f.waiting); n != maxOwnersFirstPulls {
		t.Errorf("%d first pulls of one organization wait, want %d", n, maxOwnersFirstPulls)
	}
	f.remove("acme")
	f.offer(&catalog.Collection{ID: "acme", Owner: "acme"}, fmt.Sprint("app-", maxOwnersFirstPulls))
	if n := len(f.waiting); n != maxOwnersFirstPulls {
		t.Errorf("%d wait after a dropped one was pulled again, want %d", n, maxOwnersFirstPulls)
	}
	for i := range maxFirstPulls / maxOwnersFirstPulls {
		offerImages(f, fmt.Sprint("owner-", i), maxOwnersFirstPulls)
	}
	if n := len(f.waiting); n != maxFirstPulls {
		t.Errorf("%d first pulls wait, want %d", n, maxFirstPulls)
	}
}

func TestDeletedPackageIsCreatedAgainByALaterPull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		packages := &fakePackages{}
		f, _ := serveFirstPulls(t, packages)
		offerImages(f, "acme", 2)
		packages.wantAfter(t, createdFor-time.Second, 2)
		packages.mu.Lock()
		packages.created = packages.created[1:]
		packages.mu.Unlock()
		offerImages(f, "acme", 2)
		packages.wantAfter(t, time.Second, 1)
		offerImages(f, "acme", 2)
		packages.wantAfter(t, 0, 2) // the other one still exists
	})
}

func TestFirstPullCountsForItsFuturePackage(t *testing.T) {
	scripted(t, catalog.Image{}, func(s *script) {
		c, packages := acmeCollection(), &fakePackages{}
		c.Registry, s.firstPulls.packages, s.answers["/manifests/1"] = "r.test", packages, "200 a"
		var e event.Event
		s.serve(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/v2/acme/new/manifests/1", nil), fakeHost{"acme/new": {Collection: c}},
			func(_ *table.Rule, fill func(*event.Event)) { fill(&e) })
		assert.Equal(s.t, "acme/new", e.Package, "Package of the event")
		assert.Equal(s.t, "id of acme/new", e.PackageID, "PackageID of the event")
		assert.Equal(s.t, "docker", e.PackageType, "PackageType of the event")

		if s.firstPulls.save(false); !slices.Equal(packages.saved, []FirstPull{{"acme", "c", "acme/*", "acme/new"}}) {
			s.t.Errorf("got the first pulls %+v", packages.saved)
		}
	})
}

func TestFirstPullAfterADeletionGetsNoWithdrawnVersion(t *testing.T) {
	b, good, bad := newBackend(t), image(t), image(t)
	b.pushDirect(t, "acme/app:1.0.0", good)
	b.pushDirect(t, "acme/app:1.0.1", bad)
	b.pushDirect(t, "acme/app:latest", bad)

	c := acmeCollection()
	c.Registry, c.PlainHTTP = b.host(), true
	g := newGateway(t, fakeHost{"acme/app": {Kind: table.CollectionRule, Collection: c}})
	g.firstPulls.packages = &fakePackages{withdrawn: []catalog.Withdrawal{{Version: "1.0.1", Reason: "leaks a key", Previous: "1.0.0"}}}

	refused := g.do(t, http.MethodGet, "/v2/acme/app/manifests/1.0.1")
	if body := text(t, refused); refused.StatusCode != http.StatusForbidden {
		t.Errorf("got %d, want 403: %s", refused.StatusCode, body)
	}
	events := g.takeEvents()
	require.Len(t, events, 1, "events")
	assert.Equal(t, "id of acme/app", events[0].PackageID, "PackageID of the event")

	if g.pull(t, "acme/app:latest") != digest(t, good) {
		t.Error("latest doesn't lead to 1.0.0")
	}
}
