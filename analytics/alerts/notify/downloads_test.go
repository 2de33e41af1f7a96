package notify

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

func TestUsualDownloads(t *testing.T) {
	for name, c := range map[string]struct {
		n       int64
		earlier []int64
		median  int64
		isUsual bool
	}{
		"as ever":                       {110, []int64{100, 90, 110, 100, 95, 105, 100, 100}, 100, true},
		"a spike":                       {300, []int64{100, 90, 110, 100, 95, 105, 100, 100}, 100, false},
		"a drop":                        {20, []int64{100, 90, 110, 100, 95, 105, 100, 100}, 100, false},
		"nothing":                       {0, []int64{100, 90, 110, 100, 95, 105, 100, 100}, 100, false},
		"small numbers":                 {30, []int64{3, 1, 0, 4, 2, 2, 5, 1}, 2, true},
		"a spike after one spike":       {300, []int64{100, 900, 110, 100, 95, 105, 100, 100}, 100, false},
		"a drop after one outage":       {0, []int64{100, 0, 110, 100, 95, 105, 100, 100}, 100, false},
		"numbers that always vary":      {700, []int64{20, 900, 30, 800, 25, 20, 40, 30}, 30, true},
		"a package that is a week old":  {900, []int64{10, 0, 0, 0, 0, 0, 0, 0}, 0, true},
		"a package that is a month old": {900, []int64{100, 90, 110, 100, 0, 0, 0, 0}, 100, false},
		"twice as many":                 {200, []int64{100, 100, 100, 100}, 100, false},
		"almost twice as many":          {199, []int64{100, 100, 100, 100}, 100, true},
		"half as many":                  {50, []int64{100, 100, 100, 100}, 100, false},
		"almost half as many":           {101, []int64{200, 200, 200, 200}, 200, true},
		"fifty more":                    {60, []int64{10, 10, 10, 10}, 10, false},
		"fewer than fifty less":         {0, []int64{49, 49, 49, 49}, 49, true},
		"a package of three weeks":      {900, []int64{100, 100, 100, 0}, 0, true},
		"no downloads before":           {900, []int64{0, 0, 0, 0}, 0, true},
		"a drop after two outages":      {0, []int64{100, 0, 0, 100, 100}, 100, true},
		"steady growth":                 {200, []int64{180, 160, 150, 130, 120, 110, 100, 90}, 125, true},
	} {
		median, isUsual := compareWithMedian(c.n, c.earlier)
		if median != c.median || isUsual != c.isUsual {
			t.Errorf("%s: got median %d, usual %t; want %d, %t", name, median, isUsual, c.median, c.isUsual)
		}
	}
}

func TestUnusualDownloadsAreReportedOnce(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, UnusualDownloads)
	begin := time.Date(2026, 12, 21, 0, 0, 0, 0, time.UTC) // Monday
	w.days = func(at time.Time) int64 {
		switch {
		case at.Weekday() == time.Sunday || at.Weekday() == time.Saturday:
			return 100
		case !at.Before(begin):
			return 4000 // from now on
		}
		return 1000
	}
	for range 40 {
		w.now = w.now.Add(day)
		w.round(s)
	}

	wantFields(t, hook.wantRequests(t, 1)[0], object{
		"title": "acme: 300% more downloads than usual",
		"text":  "4,000 downloads on Monday, 21 December 2026. Typical for a Monday: 1,000.\n\nBiggest changes since the week before:\nGermany: 900 instead of 100",
	})

	// A drop is news even right after a spike, and another spike after a week.
	today := w.now.AddDate(0, 0, 1).Truncate(day)
	unusual := map[time.Time]int64{today: 900, today.Add(day): 10, today.Add(7 * day): 900, today.Add(15 * day): 300}
	w.days = func(at time.Time) int64 { return cmp.Or(unusual[at], 100) }
	for range 20 {
		w.now = w.now.Add(day)
		w.round(s)
	}

	got := hook.values("title")[1:]
	want := []string{"acme: 800% more downloads than usual", "acme: 90% fewer downloads than usual", "acme: 200% more downloads than usual"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestChanceDoesNotExplainUnusualDownloads(t *testing.T) {
	w := newWorld(t)
	w.changes = map[report.Dimension]report.Changes{
		report.ByCountry: {Compared: true, Moved: []report.Change{{Row: report.Row{Key: "DE", Count: 45}, Before: 30}}},
	}

	got, err := w.node().explainDifference(t.Context(), subject{owner: "acme"}, w.now, 50)
	if err != nil || len(got) > 0 {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestWhatExplainsUnusualDownloads(t *testing.T) {
	w := newWorld(t)
	moved := func(compared bool, count int64, keys ...string) (c report.Changes) {
		for _, key := range keys {
			c.Moved = append(c.Moved, report.Change{Row: report.Row{Key: key, Count: count}, Before: 10})
		}
		c.Compared = compared
		return c
	}
	w.changes = map[report.Dimension]report.Changes{
		report.ByPackage: moved(true, 110, "rocket"), report.ByResolvedVersion: moved(true, 110, "", report.Others, "2.1", "2.2"),
		report.ByCountry: moved(false, 110, "DE"), report.ByClient: moved(true, 30, "x"), report.ByCompany: moved(true, 29, "ACME"),
	}

	client := Moved{Name: "client x", Count: 30, Previous: 10}
	for id, want := range map[string][]Moved{
		"":  {{Name: "rocket", Count: 110, Previous: 10}, client},
		"p": {{Name: "version 2.1", Count: 110, Previous: 10}, client},
	} {
		got, err := w.node().explainDifference(t.Context(), subject{owner: "acme", packageID: id}, w.now, 100)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("package %q: got %+v, %v; want %+v", id, got, err, want)
		}
	}
}

func TestNewCompanies(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, NewCompany)
	w.parts = func(from time.Time) []report.Part {
		if from.IsZero() { // ever before
			return []report.Part{{Key: "ACME", Downloads: 9}, {Key: "Globex", Views: 2}}
		}
		return []report.Part{{Key: "ACME", Downloads: 30}, {Key: "Globex", Downloads: 20}, {Key: "Example", Downloads: 10}, {Key: "Visitor", Views: 1}}
	}

	since := w.now.Truncate(day)
	w.now = w.now.Add(3 * day) // no node has been the leader meanwhile
	w.round(s)
	w.round(s)

	wantFields(t, hook.wantRequests(t, 1)[0], object{"title": "acme: first downloads by Globex and 1 other company", "text": "Globex: 20\nExample: 10"})

	if len(w.asked) != 2 {
		t.Fatalf("got %d queries, want 2", len(w.asked))
	}
	recent, earlier := w.asked[0], w.asked[1]
	if !recent.From.Equal(since) || !recent.To.Equal(since.Add(3*day)) {
		t.Errorf("the first query is from %v to %v, want three days from %v", recent.From, recent.To, since)
	}
	if !earlier.To.Equal(since) {
		t.Errorf("the second query ends at %v, want %v", earlier.To, since)
	}
}

func TestNewCompaniesFollowTheFiltersAndMeasureOfTheSubject(t *testing.T) {
	germany := report.Filter{Dimension: report.ByCountry, Values: []string{"DE"}}
	wantFilters := [][]report.Filter{
		{germany, {Dimension: report.ByCompany, Values: []string{""}, Exclude: true}},
		{germany, {Dimension: report.ByCompany, Values: []string{"ACME"}}},
	}

	// ACME has downloaded before, but its events are its first.
	for events, want := range map[bool]int{false: 0, true: 1} {
		w := newWorld(t)
		w.parts = func(from time.Time) []report.Part {
			if from.IsZero() {
				return []report.Part{{Key: "ACME", Downloads: 9}}
			}
			return []report.Part{{Key: "ACME", Downloads: 1, Events: 2}}
		}

		got, err := w.node().checkCompanies(t.Context(), subject{filters: "country=DE", events: events}, w.now.Add(-3*day))
		if err != nil || len(got) != want {
			t.Errorf("events %t: got %d messages, %v; want %d", events, len(got), err, want)
		}

		var filters [][]report.Filter
		for _, q := range w.asked {
			filters = append(filters, q.Filters)
		}
		if !reflect.DeepEqual(filters, wantFilters) {
			t.Errorf("events %t: got the filters %+v, want %+v", events, filters, wantFilters)
		}
	}
}

func TestTheTextNamesAtMostTenNewCompanies(t *testing.T) {
	m := newWorld(t).node().newCompanies(subject{}, make([]Count, 12))

	lines := strings.Split(m.Text, "\n")
	if len(lines) != 11 || lines[10] != "and 2 more" {
		t.Errorf("got %q, want ten companies and %q", lines, "and 2 more")
	}
	if len(m.Companies) != 12 {
		t.Errorf("got %d companies for programs, want all 12", len(m.Companies))
	}
}
