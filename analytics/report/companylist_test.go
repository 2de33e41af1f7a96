package report_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
)

func TestCompanyList(t *testing.T) {
	// The downloads of each company long ago, in the earlier week, and in the period.
	var events []*event.Event
	for name, counts := range map[string][3]int{
		"Big": {0, 100, 110}, "Doubled": {0, 40, 80}, "Tiny": {0, 1, 4}, "Back": {3, 0, 10}, "Émile": {0, 0, 2}, "Left": {1, 50, 0}, "Long gone": {9, 0, 0}, "": {0, 5, 5},
	} {
		for i, at := range []time.Time{noon.AddDate(0, -3, 0), noon.AddDate(0, 0, -7), noon} {
			for range counts[i] {
				events = append(events, served(event.BinaryDownload, func(e *event.Event) {
					e.Time, e.Company, e.NetworkType = at, name, "business"
					if name == "Doubled" {
						e.CompanyDomain, e.Country = "twice.test", "DE"
					}
				}))
			}
		}
	}
	for _, at := range slices.Repeat([]time.Time{november(3), november(17)}, 5) { // it comes back after the period
		events = append(events, served(event.BinaryDownload, func(e *event.Event) { e.Time, e.Company, e.NetworkType = at, "Paused", "business" }))
	}
	s := openStore(t, 0)
	writeEvents(t, s, 1, events)
	r, week := report.New(s), report.Query{Owner: "acme", From: november(9), To: november(16)}

	type counts = report.CompanyCounts
	all := counts{All: 7, New: 1, Growing: 2, Quiet: 1}
	for _, from := range []string{"rows", "daily totals"} {
		for _, tt := range []struct {
			list    report.CompanyList
			filters []report.Filter
			counts  counts
			rows    string // each with its name, count, previous count and stage
		}{
			{counts: all, rows: "Big 110/100, Doubled 80/40 growing, Back 10/0 growing, Tiny 4/1, Émile 2/0 new, Left 0/50 quiet, Paused 0/5"},
			{list: report.CompanyList{Stage: report.NewStage}, counts: all, rows: "Émile 2/0 new"},
			{list: report.CompanyList{Stage: report.Growing}, counts: all, rows: "Doubled 80/40 growing, Back 10/0 growing"},
			{list: report.CompanyList{Stage: report.Quiet}, counts: all, rows: "Left 0/50 quiet"},
			{list: report.CompanyList{Sort: "-change", Limit: 1}, counts: all, rows: "Left 0/50 quiet"},
			{list: report.CompanyList{Sort: "name", Offset: 2, Limit: 2}, counts: all, rows: "Doubled 80/40 growing, Émile 2/0 new"},
			{list: report.CompanyList{Offset: 7}, counts: all},
			{list: report.CompanyList{Search: "EMIL"}, counts: counts{All: 1, New: 1}, rows: "Émile 2/0 new"},
			{list: report.CompanyList{Search: "twice."}, counts: counts{All: 1, Growing: 1}, rows: "Doubled 80/40 growing"},
			{list: report.CompanyList{Search: "%"}},
			{
				list:   report.CompanyList{Stage: report.Growing, Scale: 2},
				counts: counts{All: 7, New: 1, Growing: 1, Declining: 1, Quiet: 1},
				rows:   "Back 10/0 growing",
			},
			{
				list:   report.CompanyList{Stage: report.Declining, Scale: 2.6},
				counts: counts{All: 7, New: 1, Growing: 1, Declining: 1, Quiet: 1},
				rows:   "Big 110/100 declining", // Doubled has lost only 23%
			},
			{
				list:   report.CompanyList{Stage: report.Declining, Scale: 8},
				counts: counts{All: 7, New: 1, Growing: 1, Declining: 2, Quiet: 1},
				rows:   "Big 110/100 declining, Doubled 80/40 declining", // Tiny has lost only 4 downloads
			},
			{filters: only(report.ByCountry, "DE"), counts: counts{All: 1, Growing: 1}, rows: "Doubled 80/40 growing"},
		} {
			q, list := week, tt.list
			q.Filters, list.Earlier = tt.filters, report.Span{From: november(2), To: november(9)}
			if list.Limit == 0 {
				list.Limit = 10
			}

			request := fmt.Sprintf("%+v with the filters %v, from %s", tt.list, tt.filters, from)
			found, err := r.Companies(t.Context(), q, list)
			require.NoError(t, err, request)
			assert.Equal(t, tt.counts, found.Counts, request)

			var rows []string
			for _, c := range found.Results {
				rows = append(rows, strings.TrimSpace(fmt.Sprintf("%s %d/%d %s", c.Name, c.Count, c.Previous, c.Stage)))
			}
			assert.Equal(t, tt.rows, strings.Join(rows, ", "), request)
		}
		rollUp(t, s, november(20))
	}

	if _, err := r.Companies(t.Context(), week, report.CompanyList{Sort: "name; --"}); !errors.Is(err, report.ErrQuery) {
		t.Errorf("with an unknown order: %v", err)
	}
}

func TestACompanyNeedsFiveDownloadsToGoQuiet(t *testing.T) {
	var events []*event.Event
	for name, count := range map[string]int{"Four": 4, "Five": 5} {
		for range count {
			events = append(events, served(event.BinaryDownload, func(e *event.Event) { e.Time, e.Company, e.NetworkType = november(3), name, "business" }))
		}
	}

	week := report.Query{Owner: "acme", From: november(9), To: november(16)}
	list := report.CompanyList{Earlier: report.Span{From: november(2), To: november(9)}, Stage: report.Quiet, Limit: 10}
	found, err := reader(t, events...).Companies(t.Context(), week, list)
	require.NoError(t, err)
	assert.Equal(t, report.CompanyCounts{All: 2, Quiet: 1}, found.Counts, "Counts")
	assert.Equal(t, "Five", found.Results[0].Name, "quiet company")
}

func TestNoCompanyIsNewWhenCountingHasJustBegun(t *testing.T) {
	r := reader(t, served(event.BinaryDownload, func(e *event.Event) { e.Company, e.NetworkType = "Initech", "business" }))

	found, err := r.Companies(t.Context(), report.Query{Owner: "acme", From: november(9), To: november(16)}, report.CompanyList{Limit: 1})
	require.NoError(t, err)
	assert.False(t, found.HasPast, "HasPast, although nothing was counted earlier")
	assert.False(t, found.Compared, "Compared, although there is no earlier period")
	assert.Equal(t, report.CompanyCounts{All: 1}, found.Counts, "Counts")
	assert.EqualValues(t, report.Unknown, found.Results[0].Previous, "previous count")
}

func TestCompanyListIsTheSameFromRowsAndTotals(t *testing.T) {
	dice := rand.New(rand.NewPCG(70, 1))
	s, _ := rolledStore(t, dice, 600)
	rollUp(t, s, rollNow)
	rolled, rows := report.New(s), report.New(withoutRollups{s})

	for range draws(60) {
		from := november(10 + dice.IntN(4)).Add(time.Duration(dice.IntN(2)*5) * time.Hour)
		q := report.Query{
			Owner: []string{"", "acme"}[dice.IntN(2)], PackageID: []string{"", "p1"}[dice.IntN(2)], Bots: dice.IntN(4) == 0, From: from, To: from.AddDate(0, 0, 1),
			Measure: []report.Measure{report.Downloads, report.Views, report.Events}[dice.IntN(3)],
			Filters: [][]report.Filter{nil, only(report.BySender, event.Person), except(report.ByPackage, "p2"), only(report.ByCountry, "DE")}[dice.IntN(4)],
		}
		list := report.CompanyList{Earlier: report.Span{From: from.AddDate(0, 0, -1), To: from}, Limit: 10}

		got, err := rolled.Companies(t.Context(), q, list)
		want, errOfRows := rows.Companies(t.Context(), q, list)
		compareResults(t, fmt.Sprintf("%+v", q), got, want, err, errOfRows)
	}
}

// downloadsOf returns downloads of a package by a company, each from another source.
func downloadsOf(company, packageID string, at time.Time, n int) (events []*event.Event) {
	for range n {
		events = append(events, served(event.BinaryDownload, func(e *event.Event) {
			e.Time, e.PackageID, e.Company, e.NetworkType = at, packageID, company, "business"
		}))
	}
	return events
}

func TestACompanyGrowsAsSoonAsItReachesBothLimits(t *testing.T) {
	var events []*event.Event
	for name, counts := range map[string][2]int{"Both": {328, 410}, "Chance": {324, 405}, "Slow": {329, 411}} {
		events = slices.Concat(events, downloadsOf(name, "p1", november(3), counts[0]), downloadsOf(name, "p1", november(10), counts[1]))
	}

	week := report.Query{Owner: "acme", From: november(9), To: november(16)}
	list := report.CompanyList{Earlier: report.Span{From: november(2), To: november(9)}, Stage: report.Growing, Limit: 10}
	found, err := reader(t, events...).Companies(t.Context(), week, list)
	require.NoError(t, err)
	require.Len(t, found.Results, 1, "growing companies")
	assert.Equal(t, "Both", found.Results[0].Name, "growing company")
}

func TestEachFigureOfACompanyHasItsOwnPeriod(t *testing.T) {
	r := reader(t, slices.Concat(
		downloadsOf("Initech", "abandoned", november(3), 1),
		downloadsOf("Initech", "p1", november(9), 4),
		downloadsOf("Initech", "p2", november(11), 3), // on the day that isn't over
	)...)

	q := report.Query{Owner: "acme", From: november(9), To: november(12)}
	found, err := r.Companies(t.Context(), q, report.CompanyList{
		Earlier: report.Span{From: november(2), To: november(5)},
		Days:    report.Span{From: november(9), To: november(11)},
		Limit:   1,
	})
	require.NoError(t, err)
	require.Len(t, found.Results, 1, "companies")

	c := found.Results[0]
	assert.EqualValues(t, 2, c.Packages, "Packages")
	assert.EqualValues(t, 7, c.Unique, "unique sources")
	assert.Equal(t, 2.0, c.SourcesPerDay, "SourcesPerDay")
}
