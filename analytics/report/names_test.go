package report_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// updateCatalog gives the store a catalog in which p1 belongs to other, p2 and the pixel have new
// names, and p3 is deleted. Then it applies changes.
func updateCatalog(t *testing.T, s *store.Store, changes ...catalog.Op) {
	t.Helper()
	c := catalog.NewStore()
	for _, ops := range [][]catalog.Op{
		{
			{Organization: &catalog.Organization{ID: "1", Name: "acme"}},
			{Organization: &catalog.Organization{ID: "2", Name: "other"}},
			{Package: &catalog.Package{ID: "p1", Owner: "other", Name: "p1-new", Type: catalog.NPM}},
			{Package: &catalog.Package{ID: "p2", Owner: "acme", Name: "p2-today", Type: catalog.NPM}},
			{Package: &catalog.Package{ID: "p3", Owner: "acme", Name: "p3-last", Type: catalog.NPM}},
			{Pixel: &catalog.Pixel{ID: "x1", Owner: "acme", Name: "manual"}},
		},
		{{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "p3"}}},
		changes,
	} {
		result, _ := c.Apply(catalog.NewCommand(rollNow, catalog.Actor{Kind: "local"}, ops...))
		require.Empty(t, result.Errors, "errors of the catalog")
	}
	s.Identify(c.View(), nil)
}

func TestReportsHaveTodaysOwnersAndNames(t *testing.T) {
	s := openStore(t, 0)
	at := func(second int, change func(*event.Event)) *event.Event {
		return served(event.BinaryDownload, func(e *event.Event) {
			e.Time, e.SourceID = noon.Add(time.Duration(second)*time.Second), [16]byte{byte(second)}
			change(e)
		})
	}
	writeEvents(t, s, 1, []*event.Event{
		at(1, func(*event.Event) {}), at(2, func(e *event.Event) { e.PackageID = "p2" }),
		at(3, func(e *event.Event) { e.PackageID, e.Package, e.PixelID, e.Pixel = "", "", "x1", "docs" }),
		at(4, func(e *event.Event) { e.PackageID, e.Package, e.PixelID, e.Pixel = "", "", "x2", "blog" }),
	})
	rollUp(t, s, rollNow)
	updateCatalog(t, s, catalog.Op{Pixel: &catalog.Pixel{ID: "x1", Owner: "other", Name: "manual"}}, catalog.Op{Pixel: &catalog.Pixel{ID: "x2", Owner: "acme", Name: "blog"}})
	r := report.New(s)
	for owner, want := range map[string][2]string{"acme": {"blog", "p2-today"}, "other": {"manual", "p1-new"}} {
		q := report.Query{Owner: owner, From: november(10), To: november(11)}
		totals, err := r.Totals(t.Context(), q)
		compareResults(t, owner+", totals", totals, report.Totals{Downloads: 1, Views: 1, UniqueSources: 2, UniqueEndpoints: 1}, err)
		top, err := r.Top(t.Context(), q, report.ByPackage, 5)
		parts, err2 := r.Breakdown(t.Context(), q, report.ByPackage, 5)
		latest, err3 := r.Latest(t.Context(), q, 5)
		events, err4 := r.Events(t.Context(), q, []string{"owner", "package"}, report.Cursor{}, 5)
		compareResults(t, owner+", lengths", []int{len(top), len(parts), len(latest), len(events)}, []int{1, 2, 2, 2}, err, err2, err3, err4)
		compareResults(t, owner+", names",
			[]string{latest[0].Owner, latest[0].Pixel, latest[1].Package, top[0].Label, parts[0].Label, events[1].Values[0], events[1].Values[1]},
			[]string{owner, want[0], want[1], want[1], want[1], owner, want[1]})
	}
	totals, err := r.Totals(t.Context(), report.Query{PixelID: "x1"})
	require.NoError(t, err, "one pixel")
	assert.Equal(t, report.Totals{Views: 1, UniqueSources: 1, UniqueEndpoints: 1}, totals, "one pixel: totals")

	if name := s.Names(t.Context()).Pixel("x1", "docs"); name != "manual" {
		t.Errorf("the pixel is called %s", name)
	}
}

func TestRowsWithoutANameRenameNothing(t *testing.T) {
	n := report.NewNames(map[report.Subject]report.Subject{
		{Owner: "a", PackageID: "p", PixelID: "x"}: {Owner: "a", PackageID: "p", Package: "new", PixelID: "x", Pixel: "new"},
		{Owner: "a"}: {Owner: "b"},
	}, nil)
	for _, n := range []*report.Names{n, nil} {
		condition, args := n.Owned("a", report.RowSubject)
		compareResults(t, "names", []any{n.Package("p", "old"), n.Pixel("x", "old"), n.Today("t", "package", "pixel"), condition, args},
			[]any{"old", "old", "t", " AND owner = ?", []any{"a"}})
	}
}
