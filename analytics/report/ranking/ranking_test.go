package ranking

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

var (
	now = time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC) // Wednesday

	cli     = &catalog.Package{ID: "cli", Owner: "acme", Name: "Rocket", Type: catalog.File, Withdrawn: []catalog.Withdrawal{{Version: "3.0"}}}
	signups = &catalog.Package{ID: "signups", Owner: "acme", Name: "signups", Type: catalog.Event}
	shared  = &catalog.Package{ID: "shared", Owner: "orbit", Name: "moon", Type: catalog.Docker}
	unused  = &catalog.Package{ID: "unused", Owner: "acme", Name: "unused", Type: catalog.File}
)

// reader returns a reader for the last seven days of acme.
func reader(t *testing.T) Reader {
	s, err := store.Open(store.Options{Dir: t.TempDir(), Threads: 1})
	require.NoError(t, err)
	t.Cleanup(func() { s.Close(context.Background()) })
	var events []*event.Event
	add := func(p *catalog.Package, ago, n int, version, sender string) {
		for range n {
			events = append(events, &event.Event{
				Time: now.AddDate(0, 0, -ago), Type: event.BinaryDownload, Owner: p.Owner, PackageID: p.ID, PackageType: string(p.Type), Version: version, Sender: sender, Countable: true,
			})
		}
	}
	add(cli, 30, 2, "1.9", "")
	add(cli, 10, 3, "1.10", "")
	add(cli, 1, 1, "9.9", event.Person) // a typing error
	add(cli, 1, 2, "3.0", "")
	add(cli, 1, 2, "4.0-alpine", "")
	add(signups, 1, 2, "1.0", event.Person)
	add(shared, 10, 20, "latest", "")
	_, err = s.Write(t.Context(), []store.Message{{Node: "n", Sequence: 1, Events: events}})
	require.NoError(t, err)

	reports := report.New(s)
	return Reader{
		Reports: reports, Now: now, Step: report.Day, Query: report.Query{Owner: "acme", Measure: report.Downloads}.During(trend.LastDays(now, 7)),
		Compare: func(ctx context.Context, q report.Query) (trend.Comparison, error) {
			return trend.Reader{Reports: reports, Now: now}.Compare(ctx, q, trend.Rule{})
		},
	}
}

func TestRows(t *testing.T) {
	r, packages := reader(t), slices.Values([]*catalog.Package{cli, signups, shared, unused})
	rows, compared, err := r.Count(t.Context(), packages)
	require.NoError(t, err)
	require.True(t, compared, "the periods must be compared")
	require.NoError(t, r.Describe(t.Context(), slices.Collect(maps.Values(rows))))

	type shown struct {
		count, before, people     int64
		counts                    []int64
		change, version, released string
	}
	got := map[string]shown{}
	for id, row := range rows {
		got[id] = shown{
			count: row.Count, before: row.Before, people: row.People, counts: row.Counts,
			change: row.Change.String(), version: row.Version, released: row.Released.Format(time.DateOnly),
		}
	}
	// orbit began in the earlier week, so it isn't compared.
	assert.Equal(t, map[string]shown{
		"cli":     {count: 5, before: 3, people: 1, counts: []int64{0, 0, 0, 0, 0, 0, 5}, change: "was 3", version: "1.10", released: "2026-11-15"},
		"signups": {count: 2, before: 0, people: 2, counts: []int64{0, 0, 0, 0, 0, 0, 2}, change: "was 0", version: "1.0", released: "0001-01-01"},
	}, got)

	broken := errors.New("broken")
	for _, want := range []error{nil, broken} {
		r.Compare = func(context.Context, report.Query) (trend.Comparison, error) { return trend.Comparison{}, want }
		rows, compared, err := r.Count(t.Context(), packages)
		assert.ErrorIs(t, err, want, "Count must return the error of Compare")
		assert.False(t, compared, "compared without an earlier period (error of Compare: %v)", want)
		if err == nil {
			assert.Len(t, rows, 2, "rows without an earlier period")
		}
	}
}

func TestTrendLinesHaveOnlyWholeWeeks(t *testing.T) {
	r := reader(t)
	r.Query, r.Step = r.Query.During(trend.LastDays(now, 35)), report.Week // from a Wednesday to a Tuesday

	row := &Row{Package: cli}
	require.NoError(t, r.Describe(t.Context(), []*Row{row}))
	assert.Equal(t, []int64{2, 0, 3, 0}, row.Counts, "counts by week")
}

// monthly has the counts of owners by month.
type monthly map[string][]int64

func (m monthly) readSeries(_ context.Context, q report.Query, _ report.StepArgs) (points []report.Point, _ error) {
	for _, n := range m[q.Owner] {
		points = append(points, report.Point{Count: n})
	}
	return points, nil
}

func TestBusiest(t *testing.T) {
	objects, reports := catalog.NewStore(), reader(t).Reports
	for _, owner := range []string{"acme", "orbit", "new", "empty"} {
		ops := []catalog.Op{{Organization: &catalog.Organization{ID: owner, Name: owner}}}
		if owner != "empty" {
			ops = append(ops, catalog.Op{Package: &catalog.Package{ID: "p-" + owner, Owner: owner, Name: owner, Type: catalog.Event}})
		}
		result, _ := objects.Apply(catalog.NewCommand(now, catalog.Actor{Kind: "local", Operator: true}, ops...))
		require.NoError(t, result.Err())
	}
	for owners, want := range map[string]string{"empty acme orbit new": "orbit", "empty new": "new", "empty": "empty", "new acme": "acme"} {
		if got := Busiest(t.Context(), reports, objects.View(), strings.Fields(owners), now); got != want {
			t.Errorf("of %s: %s, want %s", owners, got, want)
		}
	}
	if got := Busiest(t.Context(), report.New(nil).Override(report.SeriesKind, monthly{"acme": {2, 3}, "orbit": {0, 4}}.readSeries), objects.View(), []string{"orbit", "acme"}, now); got != "acme" {
		t.Errorf("over two months: %s, want acme", got)
	}
}

func TestSort(t *testing.T) {
	for by, want := range map[string]string{"": "cli shared signups", "change": "signups cli shared", "name": "shared cli signups", "-name": "signups cli shared"} {
		rows := []*Row{{Package: signups, Count: 3}, {Package: cli, Count: 9, Before: 8}, {Package: shared, Count: 5, Before: 50}}
		if Sort(rows, by); rows[0].Package.ID+" "+rows[1].Package.ID+" "+rows[2].Package.ID != want {
			t.Errorf("by %q: %s and %s are first, want %s", by, rows[0].Package.ID, rows[1].Package.ID, want)
		}
	}
}

func TestMatcher(t *testing.T) {
	for search, want := range map[string]bool{"": true, "ROCK": true, "acm rock": true, "me/ro": true, "file": true, "rocket orbit": false, "fil": false} {
		assert.Equal(t, want, Matcher(search)(cli), "whether %q finds the file package acme/Rocket", search)
	}
	if !Matcher("docker IMAGE")(shared) {
		t.Error("a package isn't found by the code and the name of its type")
	}
}
