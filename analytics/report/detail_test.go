package report_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/explain"
	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/routing/event"
)

func TestStack(t *testing.T) {
	at := func(version string, days int) *event.Event {
		return served(event.BinaryDownload, func(e *event.Event) { e.Version, e.Time = version, noon.AddDate(0, 0, days) })
	}
	r := reader(t, at("1.0", 0), at("1.0", 0), at("1.0", 2), at("2.0", 1), at("2.0", 2), at("", 1))
	q := report.Query{Owner: "acme", From: noon.Truncate(24 * time.Hour), To: noon.AddDate(0, 0, 3).Truncate(24 * time.Hour)}
	got, err := r.Stack(t.Context(), q, report.Day, report.ByVersion, 2)
	want := []report.ValueSeries{{Key: "1.0", Counts: []int64{2, 0, 1}}, {Key: "2.0", Counts: []int64{0, 1, 1}}}
	require.NoError(t, err)
	assert.Equal(t, want, got)

	for name, bad := range map[string]report.Query{
		"unique sources": {From: q.From, To: q.To, Measure: report.UniqueSources},
		"no end":         {From: q.From},
		"no start":       {To: q.To},
	} {
		_, err := r.Stack(t.Context(), bad, report.Day, report.ByVersion, 2)
		assert.ErrorIs(t, err, report.ErrQuery, name)
	}
}

func TestStoredChangeIsExplained(t *testing.T) {
	var events []*event.Event
	for day := -56; day < 0; day++ {
		for i := range 80 {
			e := served(event.BinaryDownload, nil)
			e.Time, e.Sender, e.Version, e.NetworkOwner = noon.AddDate(0, 0, day), []string{event.Person, event.Automation}[i%2], "1.0", fmt.Sprint("net", i/4)
			if i%4 < 2 {
				e.PackageID, e.Package = "p2", "other"
			} else if day >= -14 {
				e.Version = "1.1"
			}
			if e.Version == "1.0" || e.Sender == event.Person || i%40 == 3 {
				events = append(events, e)
			}
		}
	}
	s, today := openStore(t, 0), noon.Truncate(24*time.Hour)
	writeEvents(t, s, 1, events)
	r := explain.Reader{
		Reports: report.New(s), By: explain.Dimensions(), Name: func(_ report.Dimension, key string) string { return key },
		Listed: func(context.Context, string) []explain.Release { return nil },
	}
	const want = "Downloads fell by 11%, all of it automation. Automated downloads of p1 fell by 90% when 1.1 came out on 27 Oct. Downloads by people are steady."
	for _, from := range []string{"rows", "daily totals"} {
		q := report.Query{Owner: "acme", From: today.AddDate(0, 0, -28), To: today}
		c := trend.Comparison{Verdict: trend.Comparable, Earlier: trend.Previous(q.Period()), Scale: 1}
		got, err := r.Explain(t.Context(), q, c, explain.PeriodName{})
		require.NoError(t, err, "from %s", from)
		assert.Equal(t, want, got.String(), "from %s", from)

		rollUp(t, s, noon)
	}
}

func TestTopByMajorAndMinorVersion(t *testing.T) {
	var events []*event.Event
	for _, version := range []string{"1.2.3", "v1.2.4-rc.1", "1.10", "2", "2-alpine", "latest", "3f2a", ""} {
		events = append(events, served(event.BinaryDownload, func(e *event.Event) { e.Version = version }))
	}
	r := reader(t, events...)
	for by, want := range map[report.Dimension]map[string]int64{
		report.ByMajorVersion: {"1": 3, "2": 2, "latest": 1, "3f2a": 1, "": 1},
		report.ByMinorVersion: {"1.2": 2, "1.10": 1, "2": 1, "2-alpine": 1, "latest": 1, "3f2a": 1, "": 1},
	} {
		rows, err := r.Top(t.Context(), report.Query{Owner: "acme"}, by, 10)
		got := map[string]int64{}
		for _, row := range rows {
			got[row.Key] = row.Count
		}
		require.NoError(t, err, "by %s", by)
		assert.Equal(t, want, got, "by %s", by)
	}
}

func TestEventPagesHaveNoGapsOrRepeats(t *testing.T) {
	var events []*event.Event
	for i := range 23 {
		events = append(events, served(event.BinaryDownload, func(e *event.Event) {
			// Several have the same time, and some are old.
			e.Time = noon.Add(-time.Duration(i/4) * 7 * time.Hour)
			e.Version, e.Countable = fmt.Sprint(i), i%3 != 0
			e.Variables = []event.Variable{{Name: "a", Value: "b"}}
		}))
	}
	r := reader(t, events...)
	var seen []string
	var before report.Cursor
	for range 10 {
		list, err := r.Events(t.Context(), report.Query{Owner: "acme"}, []string{"version", "variables", "company"}, before, 5)
		require.NoError(t, err)
		if len(list) == 0 {
			break
		}
		for _, e := range list {
			if !before.Time.IsZero() && e.Time.After(before.Time) {
				t.Errorf("%v after %v, want newest first", e.Time, before.Time)
			}
			before = report.Cursor{Time: e.Time, ID: e.ID}
			assert.Equal(t, `{"a":"b"}`, e.Values[1], "variables of version %s", e.Values[0])
			assert.Empty(t, e.Values[2], "company of version %s", e.Values[0])

			seen = append(seen, e.Values[0])
		}
	}
	slices.Sort(seen)
	assert.Len(t, seen, len(events), "events on all pages")
	assert.Len(t, slices.Compact(seen), len(events), "distinct events on all pages")

	for to, want := range map[time.Time]int{noon.Add(-7 * time.Hour): 15, noon.Add(time.Hour): 19} { // the earlier of end and cursor applies
		list, err := r.Events(t.Context(), report.Query{To: to}, nil, report.Cursor{Time: noon}, 99)
		require.NoError(t, err, "until %v", to)
		assert.Len(t, list, want, "events until %v", to)
	}
	if _, err := r.Events(t.Context(), report.Query{}, []string{"origin_id"}, before, 5); !errors.Is(err, report.ErrQuery) {
		t.Errorf("unavailable column: %v", err)
	}
}

func TestEventsReturnAllColumns(t *testing.T) {
	e := served(event.BinaryDownload, func(e *event.Event) { e.Uncounted = event.Failed })
	list, err := reader(t, e).Events(t.Context(), report.Query{}, report.EventColumns(), report.Cursor{}, 5)
	require.NoError(t, err)
	require.Len(t, list, 1, "events")
	require.False(t, list[0].Counted, "a failed download is marked as counted")

	known := slices.DeleteFunc(list[0].Values, func(v string) bool { return v == "" })
	compareResults(t, "values", known, []string{"2026-11-10 12:00:00.000000", e.Type, "acme", "rocket", "p1", "false", "false", "failed", "200", event.FormatID(e.ID)})
}

func TestPairs(t *testing.T) {
	of := func(packageID, company, version string, day int) *event.Event {
		return served(event.BinaryDownload, func(e *event.Event) {
			e.PackageID, e.Company, e.Version, e.Time = packageID, company, version, november(day)
		})
	}
	s := openStore(t, 0)
	writeEvents(t, s, 1, []*event.Event{of("p1", "A", "1", 9), of("p1", "A", "1", 11), of("p2", "A", "2", 10), of("p1", "B", "", 10), of("p1", "", "1", 10)})
	rollUp(t, s, november(11))
	pair := func(a, b string, count int64, first, last int) report.Pair {
		return report.Pair{Keys: [2]string{a, b}, Count: count, First: november(first), Last: november(last)}
	}
	for _, c := range []struct {
		by      [2]report.Dimension
		filters []report.Filter
		limit   int
		want    []report.Pair
	}{
		{
			by:    [2]report.Dimension{report.ByCompany, report.ByVersion},
			limit: 5,
			want:  []report.Pair{pair("A", "1", 2, 9, 11), pair("A", "2", 1, 10, 10)},
		},
		{
			by:      [2]report.Dimension{report.ByCompany, report.ByVersion},
			filters: only(report.ByPackage, "p2"),
			limit:   5,
			want:    []report.Pair{pair("A", "2", 1, 10, 10)},
		},
		{
			by:    [2]report.Dimension{report.ByPackage, report.ByCompany},
			limit: 2,
			want:  []report.Pair{pair("p1", "A", 2, 9, 11), pair("p1", "B", 1, 10, 10)},
		},
		{
			by:      [2]report.Dimension{report.ByPackage, report.ByCompany},
			filters: except(report.ByPackage, "p1"),
			limit:   5,
			want:    []report.Pair{pair("p2", "A", 1, 10, 10)},
		},
		{
			by:      [2]report.Dimension{report.ByPackage, report.ByCompany},
			filters: only(report.ByVersion, "1"),
			limit:   5,
			want:    []report.Pair{pair("p1", "A", 2, 9, 11)},
		},
	} {
		got, err := report.New(s).Pairs(t.Context(), report.Query{Filters: c.filters}, c.by, c.limit)
		compareResults(t, fmt.Sprint(c.by, c.filters), got, c.want, err)
	}
}

func TestTopByVariableName(t *testing.T) {
	with := func(names ...string) *event.Event {
		return served(event.BinaryDownload, func(e *event.Event) {
			e.SourceID = [16]byte{1}
			for _, name := range names {
				e.Variables = append(e.Variables, event.Variable{Name: name, Value: "x"})
			}
		})
	}
	r := reader(t, with("a"), with("a", "b"), with())
	got, err := r.Top(t.Context(), report.Query{}, report.ByVariable, 5)
	want := []report.Row{{Key: "a", Label: "a", Count: 2, Unique: 1}, {Key: "b", Label: "b", Count: 1, Unique: 1}}
	require.NoError(t, err)
	assert.Equal(t, want, got)
}
