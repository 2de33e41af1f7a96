package report_test

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/personal"
	"github.com/tallygate/tallygate/routing/event"
)

// reported returns an event of an installation, or without an ID for 0. pairs are the names and values of its variables.
func reported(installation byte, at time.Time, version string, pairs ...string) *event.Event {
	return served(event.Custom, func(e *event.Event) {
		e.Time, e.Version, e.PackageType = at, version, "event"
		if installation != 0 {
			e.SourceID = [16]byte{installation, byte(at.Month())}
			e.EndpointID = e.SourceID
		}
		for pair := range slices.Chunk(pairs, 2) {
			e.Variables = append(e.Variables, event.Variable{Name: pair[0], Value: pair[1]})
		}
	})
}

func valuesOf(t *testing.T, name string, values ...string) report.Values {
	t.Helper()
	var events []*event.Event
	for _, v := range values {
		events = append(events, reported(0, noon, "", name, v))
	}

	found, err := reader(t, events...).Values(t.Context(), report.Query{}, report.Dimension("variable:"+name), report.PerEvent, 3)
	require.NoError(t, err)
	return found
}

func describeNumbers(n *report.Numbers) string {
	if n == nil {
		return "words"
	}
	text := fmt.Sprintf("sum %v median %v p95 %v:", n.Sum, n.Median, n.P95)
	for _, r := range n.Distribution {
		if r.To == nil {
			text += fmt.Sprintf(" %v…=%d", r.From, r.Count)
		} else if r.Count > 0 {
			text += fmt.Sprintf(" %v…%v=%d", r.From, *r.To, r.Count)
		}
	}
	return text
}

func TestNumbersAreToldFromWords(t *testing.T) {
	for _, test := range []struct{ name, values, want string }{
		{"nodes", "", "words"},
		{"nodes", "7", "sum 7 median 7 p95 7: 7…8=1"},
		{"nodes", "1 2 2.0 4", "sum 9 median 2 p95 3.7: 1…2=1 2…3=2 4…=1"},
		{"nodes", "3 5 n/a", "sum 8 median 4 p95 4.9: 3…4=1 5…=1"},
		{"nodes", "3 few many", "words"},
		{"load", "0.1 0.2 0.3", "sum 0.6 median 0.2 p95 0.29: 0.1…0.15=1 0.2…0.25=1 0.3…=1"},
		{"load", "0.25 0.25", "sum 0.5 median 0.25 p95 0.25: 0…1=2"},
		{"offset", "-30 -5 1e1", "sum -25 median -5 p95 8.5: -30…-25=1 -5…0=1 10…=1"},
		{"uptime", "1 1 1 1 NaN inf 1e308", "sum 4 median 1 p95 1: 1…2=4"},
		{"ok", "true false", "words"},
		{"python_version", "3.9 3.10", "words"},
		{"exitCode", "0 1", "words"},
	} {
		found := valuesOf(t, test.name, strings.Fields(test.values)...)
		if got := describeNumbers(found.Numbers); got != test.want {
			t.Errorf("%s = %s: got %s, want %s", test.name, test.values, got, test.want)
		}
	}
}

func TestNumbersEqualTheirDefinition(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 2))
	for _, spread := range []float64{0.5, 3, 9} {
		var numbers []float64
		var values []string
		sum := 0.0
		for range 500 + dice.IntN(100) {
			x := math.Round(math.Exp(dice.NormFloat64()*spread/3+3)*4) / 4 // quarters add up without an error
			numbers, values, sum = append(numbers, x), append(values, strconv.FormatFloat(x, 'f', -1, 64)), sum+x
		}
		slices.Sort(numbers)
		quantile := func(q float64) float64 {
			whole, fraction := math.Modf(q * float64(len(numbers)-1))
			return numbers[int(whole)]*(1-fraction) + numbers[int(whole)+1]*fraction
		}

		n := valuesOf(t, "seconds", values...).Numbers
		assert.Equal(t, sum, n.Sum, "sum of %v", numbers)
		assert.Equal(t, numbers[0], n.Min, "Min")
		assert.Equal(t, slices.Max(numbers), n.Max, "Max")
		assert.InDelta(t, quantile(0.5), n.Median, 1e-6, "median of %v", numbers)
		assert.InDelta(t, quantile(0.95), n.P95, 1e-6, "95th percentile of %v", numbers)

		left := int64(len(numbers))
		for _, r := range n.Distribution {
			outside := func(x float64) bool { return x < r.From || r.To != nil && x >= *r.To }
			if want := len(slices.DeleteFunc(slices.Clone(numbers), outside)); r.Count != int64(want) {
				t.Errorf("the range from %v has %d, want %d", r.From, r.Count, want)
			}
			left -= r.Count
		}
		assert.Zero(t, left, "numbers that are in no range")
		assert.LessOrEqual(t, len(n.Distribution), 10, "number of ranges")
	}
}

func TestInstallationsAndTheirLastValues(t *testing.T) {
	later, nextMonth := noon.Add(time.Hour), noon.AddDate(0, 1, 0)
	r := reader(t,
		reported(1, noon, "1.1", "nodes", "3"), reported(1, later, "1.2", "nodes", "5"), reported(1, later.Add(time.Hour), "1.2"),
		reported(2, noon, "1.1", "nodes", "10"),
		reported(3, noon, "1.1"),
		reported(0, noon, "1.0", "nodes", "100"),
		reported(1, nextMonth, "1.2", "nodes", "6"),
	)
	q := report.Query{From: noon, To: nextMonth.Add(time.Hour)}

	// The versions come from the last month, although the first month has more installations.
	late, err := r.Installations(t.Context(), q, "")
	compareResults(t, "two months", fmt.Sprint(late.Count, late.Versions, late.End.Days), "3 [{1.2 1 []}] 10", err)
	nodes, err := r.Values(t.Context(), q, "variable:nodes", report.PerInstallation, 10)
	compareResults(t, "the days of last values", nodes.End, late.End, err)

	q.To = november(20)
	installed, err := r.Installations(t.Context(), q, "")
	compareResults(t, "installations", fmt.Sprint(installed.Count, installed.Versions), "3 [{1.1 2 []} {1.2 1 []}]", err)

	for per, want := range map[report.Unit]string{report.PerEvent: "4 2 118", report.PerInstallation: "2 1 15"} {
		found, err := r.Values(t.Context(), q, "variable:nodes", per, 10)
		require.NoError(t, err)
		compareResults(t, "count, missing and sum per "+string(per), fmt.Sprint(found.Count, found.Missing, found.Numbers.Sum), want)
	}

	q.Filters = []report.Filter{{Dimension: report.ByVersion, Values: []string{"1.1"}}}
	found, err := r.Values(t.Context(), q, "variable:nodes", report.PerInstallation, 10)
	compareResults(t, "installations that still have 1.1", fmt.Sprint(found.Count, found.Missing, found.Numbers.Sum), "1 1 10", err)
}

func TestSharesCompareWithTheQueryWithoutTheirFilter(t *testing.T) {
	var events []*event.Event
	for run, n := range map[string]int{
		"1.1 failed ci": 4, "1.1 ok ci": 6, "1.1 ok local": 90,
		"1.2 failed ci": 1, "1.2 failed local": 2, "1.2 ok ci": 3, "1.2 ok local": 4,
		"1.3 ok ci": 5,
	} {
		words := strings.Fields(run)
		for range n {
			events = append(events, reported(0, noon, words[0], "runner", words[2], "status", words[1]))
		}
	}
	r := reader(t, events...)
	failed := report.Query{Measure: report.Events}.Where(report.Filter{Dimension: "variable:status", Values: []string{"failed"}})
	inCI := failed.Where(report.Filter{Dimension: "variable:runner", Values: []string{"ci"}})

	for _, test := range []struct {
		q     report.Query
		of    report.Dimension
		limit int
		want  string // the rows, each as version=count/total
	}{
		{q: failed, of: "variable:status", limit: 10, want: " 1.2=3/10 1.1=4/100 1.3=0/5"},
		{q: failed, of: report.AllFilters, limit: 2, want: " 1.2=3/10 1.1=4/100"},
		{q: inCI, of: "variable:status", limit: 10, want: " 1.1=4/10 1.2=1/4 1.3=0/5"},
		{q: inCI, of: report.AllFilters, limit: 10, want: " 1.2=1/10 1.1=4/100 1.3=0/5"},
	} {
		rows, err := report.TopWithShares(t.Context(), r, test.q, report.ByVersion, test.of, test.limit)
		values, valuesErr := report.ValuesWithShares(t.Context(), r, test.q, report.ByVersion, report.PerEvent, test.of, test.limit)
		for _, list := range [][]report.Row{rows, values.Results} {
			got := ""
			for _, row := range list {
				got += fmt.Sprintf(" %s=%v/%d", row.Key, math.Round(*row.Share*float64(row.Total)), row.Total)
			}
			compareResults(t, "share of "+string(test.of), got, test.want, err, valuesErr)
		}
	}

	for by, of := range map[report.Dimension]report.Dimension{report.ByVersion: report.ByCountry, "variable:status": report.AllFilters} {
		if _, err := report.TopWithShares(t.Context(), r, failed, by, of, 10); !errors.Is(err, report.ErrShare) {
			t.Errorf("share of %s by %s: got %v", of, by, err)
		}
	}
}

func TestVariablesAreFoundInTheNewestEvents(t *testing.T) {
	events := []*event.Event{
		reported(0, noon.Add(-time.Hour), "", "old", "1"),
		served(event.BinaryDownload, func(e *event.Event) { e.Variables = []event.Variable{{Name: "file", Value: "a.tgz"}} }),
		reported(0, noon, "", "empty", "", "note", "from ann@example.org"),
	}
	for i := range 19_999 {
		events = append(events, reported(0, noon, "", "note", fmt.Sprint("run ", i)))
	}
	r := reader(t, events...)

	found, err := r.Variables(t.Context(), report.Query{})
	want := report.Variables{Results: []report.SentVariable{{Name: "note", Events: 20_000, LooksLike: personal.Email}}, Examined: 20_000, Partial: true}
	compareResults(t, "all", found, want, err)

	found, err = r.Variables(t.Context(), report.Query{To: noon})
	compareResults(t, "before noon", found, report.Variables{Results: []report.SentVariable{{Name: "old", Events: 1}}, Examined: 1}, err)
}
