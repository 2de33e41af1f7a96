package sql_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

func TestTotalsHaveTheCurrentPackageName(t *testing.T) {
	s, err := store.Open(store.Options{Dir: t.TempDir(), Threads: 1, MemoryLimit: 64 << 20, Retention: 30 * 24 * time.Hour})
	require.NoError(t, err)
	t.Cleanup(func() { s.Close(context.Background()) })
	f := (&fixture{store: s}).with(sql.Options{})

	objects := catalog.NewStore()
	apply := func(ops ...catalog.Op) {
		t.Helper()
		result, _ := objects.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, ops...))
		require.NoError(t, result.Err())
		s.Identify(objects.View(), nil)
	}
	pkg := func(id, owner, name string) catalog.Op {
		return catalog.Op{Package: &catalog.Package{ID: id, Owner: owner, Name: name, Type: catalog.Event}}
	}
	download := func(at time.Time, id, name string) *event.Event {
		return &event.Event{Time: at, Type: event.BinaryDownload, Owner: "acme", PackageID: id, Package: name, Company: "Alder", Countable: true}
	}
	expect := func(when string, scope sql.Scope, want string) {
		t.Helper()
		f.scope = scope
		for _, view := range []string{"daily", "companies"} {
			if got := f.rows(t, "SELECT package_name, sum(downloads + views) FROM "+view+" GROUP BY ALL ORDER BY ALL"); got != want {
				t.Errorf("%s, %s, %+v: got %q, want %q", when, view, scope, got, want)
			}
		}
	}

	acme, old := sql.Scope{Owner: "acme"}, time.Now().AddDate(0, 0, -40)
	apply(catalog.Op{Organization: &catalog.Organization{ID: "o1", Name: "acme"}}, catalog.Op{Organization: &catalog.Organization{ID: "o2", Name: "orbit"}},
		pkg("p1", "acme", "kite"), pkg("p2", "acme", "sail"))
	f.record(t, download(old, "p1", "kite"), download(old, "p2", "sail"),
		&event.Event{Time: old, Type: event.PixelFetch, Owner: "acme", PixelID: "x1", Pixel: "docs", Company: "Alder", Countable: true})
	expect("without rollups", acme, "kite,1 sail,1 ,1")
	expect("shared", sql.Scope{Owner: "acme", Packages: []string{"p2"}}, "sail,1")

	later := time.Now().Add(48 * time.Hour)
	for rolled := true; rolled; {
		rolled, err = s.Roll(t.Context(), later)
		require.NoError(t, err)
	}
	days, err := s.Expire(t.Context(), later)
	require.NoError(t, err)
	require.NotZero(t, days, "expired days")

	expect("expired", acme, "kite,1 sail,1 ,1")

	apply(pkg("p1", "acme", "glider"))
	f.record(t, download(later, "p1", "glider"))
	expect("renamed", acme, "glider,2 sail,1 ,1")

	apply(pkg("p2", "orbit", "zeppelin"))
	expect("given away", acme, "glider,2 ,1")
	expect("received", sql.Scope{Owner: "orbit"}, "zeppelin,1")

	apply(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "p1"}})
	expect("deleted", sql.All, "glider,2 zeppelin,1 ,1")

	if got := f.rows(t, `SELECT DISTINCT package = package_name FROM daily JOIN packages USING (package_id)`); got != "true" {
		t.Errorf("the view packages has the same names: %s", got)
	}
}
