package explain_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/explain"
	"github.com/tallygate/tallygate/analytics/report/trend"
)

// source is a kind of download in a made-up world.
type source struct {
	sender, pkg, network, country, client string
	daily                                 float64
}

// world returns sources that are independent in all dimensions, and a company with a tenth of the downloads.
func world(packages ...string) (list []source) {
	for _, pkg := range packages {
		for sender, a := range map[string]float64{explain.People: .4, explain.Automation: .6} {
			for network, b := range map[string]float64{"Fennel": .6, "Harbor": .25, "": .15} {
				for country, c := range map[string]float64{"US": .55, "DE": .3, "IN": .15} {
					for client, d := range map[string]float64{"pip": .8, "uv": .2} {
						list = append(list, source{sender, pkg, network, country, client, 9000 * a * b * c * d / float64(len(packages))})
					}
				}
			}
		}
	}
	return append(list, source{explain.People, packages[0], "Acme", "DE", "uv", 500}, source{explain.Automation, packages[0], "Acme", "DE", "uv", 500},
		source{explain.Automation, packages[0], "Mirror", "US", "bandersnatch", 1})
}

const (
	length  = 84 // days; the last 28 are the period
	release = 64 // a Tuesday
)

var first = time.Date(2026, 9, 21, 0, 0, 0, 0, time.UTC)

func span(from, to int) report.Span {
	return report.Span{From: first.AddDate(0, 0, from), To: first.AddDate(0, 0, to)}
}

// effect returns the factor for the downloads of a source on a day.
type effect func(s source, day int) float64

// during returns an effect on the sources that have all values.
func during(from, to int, factor float64, values ...string) effect {
	return func(s source, day int) float64 {
		for _, v := range values {
			if v != s.sender && v != s.pkg && v != s.network && v != s.country && v != s.client {
				return 1
			}
		}
		if day < from || day >= to {
			return 1
		}
		return factor
	}
}

func input(sources []source, noise func() float64, effects ...effect) explain.Input {
	in := explain.Input{First: first, Before: span(28, 56), Period: span(56, length)}
	in.Releases = []explain.Release{{Package: "lark", Version: "2.4.0", Time: first.AddDate(0, 0, release).Add(15 * time.Hour)}}
	for _, s := range sources {
		counts := make([]int64, length)
		for day := range counts {
			n := s.daily * []float64{1, 1, 1, 1, 1, .4, .4}[day%7] * (1 + noise())
			for _, e := range effects {
				n *= e(s, day)
			}
			counts[day] = int64(max(n, 0))
		}
		for d, key := range map[report.Dimension]string{explain.Sender: s.sender, explain.Package: s.pkg, explain.Network: s.network, explain.Country: s.country, explain.Client: s.client} {
			in.Series = append(in.Series, explain.Series{Dimension: d, Key: key, Sender: s.sender, Counts: counts})
		}
	}
	return in
}

func TestExplain(t *testing.T) {
	one, two := world("lark"), world("lark", "wren")
	const auto, people, same = explain.Automation, explain.People, " Downloads by people are steady."
	for name, c := range map[string]struct {
		sources []source
		effects []effect
		want    string // # is a number
	}{
		"nothing":                {one, nil, "Downloads are steady."},
		"a holiday":              {one, []effect{during(release, release+7, .5)}, "Downloads fell by #%. No single cause. Downloads by people fell by #%."},
		"a holiday of people":    {one, []effect{during(70, 77, .3, people)}, "Downloads fell by 7%, all of it by people."},
		"a holiday in a country": {one, []effect{during(70, 80, .2, people, "US")}, "Downloads fell by #%, all of it by people. Downloads by people in US fell by #%."},
		"growth":                 {one, []effect{func(_ source, day int) float64 { return 1 + float64(day)/100 }}, "Downloads rose by #%. No single cause. Downloads by people rose by #%."},
		"a company leaves":       {two, []effect{during(56, length, 0, "Acme")}, "Downloads fell by 10%, all of it from Acme. Downloads from Acme stopped. Downloads by people fell by #%."},
		"a country is blocked":   {one, []effect{during(56, length, 0, "US")}, "Downloads fell by #%, all of it in US. Downloads in US stopped. Downloads by people fell by #%."},
		"CI gets a cache":        {one, []effect{during(70, length, .1, auto, "Fennel")}, "Downloads fell by #%, all of it automation. Automated downloads from Fennel fell by 45%." + same},
		"a release breaks CI":    {one, []effect{during(release+1, length, .28, auto)}, "Automation fell by 72% when 2.4.0 came out on 24 Nov." + same},
		"of one package":         {two, []effect{during(release, length, .28, auto, "lark")}, "Downloads fell by #%, all of it automation. Automated downloads of lark fell by 72% when 2.4.0 came out on 24 Nov." + same},
		"of another package":     {two, []effect{during(release, length, .28, auto, "wren")}, "Downloads fell by #%, all of it automation. Automated downloads of wren fell by #%." + same},
		"before a release":       {one, []effect{during(release-4, length, .28, auto)}, "Downloads fell by #%, all of it automation." + same},
		"a peak at a release":    {one, []effect{during(release, release+3, 3, auto)}, "Downloads rose by #%, all of it automation." + same},
		"back from a holiday":    {one, []effect{during(45, release, .2, people)}, "Downloads rose by #%, all of it by people."},
		"a popular release":      {one, []effect{during(release, length, 1.5)}, "Downloads rose by 50% when 2.4.0 came out on 24 Nov. Downloads by people rose by #%."},
		"a new mirror":           {one, []effect{during(56, length, 3000, "Mirror")}, "Downloads rose by #%, all of it automation. Automated downloads from Mirror rose #-fold." + same},
		"a mirror takes over":    {one, []effect{during(56, length, .5), during(56, length, 1000, "Mirror")}, "Downloads fell by #%. No single cause. Downloads by people fell by 50%."},
		"a client replaces one":  {one, []effect{during(56, length, .5, "pip"), during(56, length, 2.1, "uv")}, "Downloads fell by #%. No single cause. Downloads by people fell by #%."},
		"opposite changes":       {one, []effect{during(56, length, 1.3, people), during(56, length, .8, auto)}, "Downloads are steady. Downloads by people rose by 30%."},
		"the last downloads":     {one, []effect{during(56, length, 0)}, "No downloads, compared with # in the previous period."},
		"no downloads":           {one, []effect{during(0, length, 0)}, ""},
		"unknown networks":       {one, []effect{during(56, length, 0, "")}, "Downloads fell by #%. No single cause. Downloads by people fell by #%."},
		"people go against it":   {one, []effect{during(56, length, .5, auto), during(56, length, 1.03, people)}, "Downloads fell by #% because of automation. Downloads by people rose by 3%."},
		"people rise too":        {one, []effect{during(56, length, 3, auto), during(56, length, 1.03, people)}, "Downloads rose by #%, most of it automation. Downloads by people rose by 3%."},
		"mostly automation":      {one, []effect{during(56, length, .5, auto), during(56, length, .9, people)}, "Downloads fell by #%, most of it automation. Downloads by people fell by 10%."},
		"a day before a release": {one, []effect{during(release-1, length, .28, auto)}, "Automation fell by #% when 2.4.0 came out on 24 Nov." + same},
		"two days before":        {one, []effect{during(release-2, length, .28, auto)}, "Downloads fell by #%, all of it automation." + same},
		"two days after":         {one, []effect{during(release+2, length, .28, auto)}, "Automation fell by #% when 2.4.0 came out on 24 Nov." + same},
		"three days after":       {one, []effect{during(release+3, length, .28, auto)}, "Downloads fell by #%, all of it automation." + same},
		"a step that ends":       {one, []effect{during(release, length-8, .28, auto)}, "Downloads fell by #%, all of it automation." + same},
		"the first downloads":    {one, []effect{during(0, 60, 0)}, "# downloads, compared with none in the previous period."},
	} {
		got := explain.Explain(input(c.sources, func() float64 { return 0 }, c.effects...)).String()
		if !regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(c.want), "#", "[0-9,]+") + "$").MatchString(got) {
			t.Errorf("%s:\n got %s\nwant %s", name, got, c.want)
		}
	}
}

func TestTheReleaseJustBeforeAStepIsNamed(t *testing.T) {
	in := input(world("lark"), func() float64 { return 0 }, during(release, length, .28, explain.Automation))
	in.Releases = nil
	for _, days := range []int{1, -2, -1, 0} { // each is likelier than those before
		in.Releases = append([]explain.Release{{Version: fmt.Sprint(days), Time: first.AddDate(0, 0, release+days)}}, in.Releases...)
		for range 2 {
			got := explain.Explain(in)
			require.NotNil(t, got.Release, "release named in %q, out of %v", got, in.Releases)
			assert.Equal(t, fmt.Sprint(days), got.Release.Version, "release named in %q, out of %v", got, in.Releases)

			slices.Reverse(in.Releases)
		}
	}
}

func TestFewDownloads(t *testing.T) {
	for days, want := range map[int]string{
		4:  "14 downloads, compared with 30 in the previous period.",
		7:  "Downloads fell by 67%. There are too few downloads to say why.",
		28: "Downloads fell by 67%, all of it with wget. Downloads with wget stopped.",
	} {
		length := max(days, 7)
		curl, wget := slices.Repeat([]int64{2}, 2*length), slices.Repeat([]int64{4}, days)
		in := explain.Input{First: first, Before: span(0, length), Period: span(length, 2*length), Series: []explain.Series{
			{Dimension: explain.Sender, Counts: curl},
			{Dimension: explain.Client, Key: "curl", Counts: curl},
			{Dimension: explain.Sender, Counts: wget},
			{Dimension: explain.Client, Key: "wget", Counts: wget},
		}}
		if got := explain.Explain(in).String(); got != want {
			t.Errorf("wget on %d days:\n got %s\nwant %s", days, got, want)
		}
	}
}

func TestChanceHasNoPercentageAndNoCause(t *testing.T) {
	daily := func(before, now int64) []int64 {
		return append(slices.Repeat([]int64{before}, 28), slices.Repeat([]int64{now}, 28)...)
	}

	for want, c := range map[string]struct{ people, automation []int64 }{
		"1,232 downloads, compared with 1,120 in the previous period.": {daily(10, 10), daily(30, 34)},
		"Downloads are steady.": {daily(10, 11), daily(30, 29)},
		"1,232 downloads, compared with 1,120 in the previous period. Downloads by people rose by 50%.":                    {daily(10, 15), daily(30, 29)},
		"Downloads rose by 100%, all of it automation. 308 downloads by people, compared with 280 in the previous period.": {daily(10, 11), daily(30, 69)},
	} {
		in := explain.Input{First: first, Before: span(0, 28), Period: span(28, 56), Series: []explain.Series{
			{Dimension: explain.Sender, Key: explain.People, Counts: c.people},
			{Dimension: explain.Sender, Key: explain.Automation, Counts: c.automation},
		}}
		if got := explain.Explain(in).String(); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestTheStartOfCountingHidesNoRelease(t *testing.T) {
	in := input(world("lark"), func() float64 { return 0 }, during(0, 28, 0), during(release, length, 1.5))
	got := explain.Explain(in)
	assert.NotNil(t, got.Release, "release named in %q", got)
}

func TestCombinedValuesAreNoCause(t *testing.T) {
	in := input(world("lark"), func() float64 { return 0 }, during(56, length, 0, "US"))
	for i := range in.Series {
		in.Series[i].Key = strings.Replace(in.Series[i].Key, "US", report.Others, 1)
	}
	got := explain.Explain(in)
	assert.Empty(t, got.Key, "cause named in %q", got)
}

func TestNoiseIsNoCauseAndHidesNone(t *testing.T) {
	sources := world("lark")
	slices.SortFunc(sources, func(a, b source) int { return strings.Compare(fmt.Sprint(a), fmt.Sprint(b)) })
	for seed := range uint64(50) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			noise := func() float64 { return .3 * random.NormFloat64() }

			r := explain.Explain(input(sources, noise, during(56, length, .95)))
			assert.Empty(t, r.Sender, "sender named for mere noise: %s", r)
			assert.Empty(t, r.Key, "value named for mere noise: %s", r)
			assert.Nil(t, r.Release, "release named for mere noise: %s", r)

			r = explain.Explain(input(sources, noise, during(release, length, .28, explain.Automation)))
			assert.Equal(t, explain.Automation, r.Sender, "sender named when a release breaks CI: %s", r)
			assert.Empty(t, r.Key, "value named when a release breaks CI: %s", r)
			assert.NotNil(t, r.Release, "release named when it breaks CI: %s", r)
		})
	}
}

func TestAround(t *testing.T) {
	for _, c := range []struct {
		known         int
		inWeeks       bool
		before, after report.Span // zero: none
	}{
		{known: 100, inWeeks: true, before: span(42, 63), after: span(70, 91)},
		{known: 80, inWeeks: true, before: span(56, 63), after: span(70, 77)},
		{known: 75, inWeeks: true, before: span(57, 64), after: span(65, 72)},
		{known: 100, before: span(57, 64), after: span(65, 72)},
		{known: 71},
	} {
		t.Run(fmt.Sprintf("known=%d,inWeeks=%t", c.known, c.inWeeks), func(t *testing.T) {
			before, after, ok := explain.Around(first.AddDate(0, 0, release), span(0, c.known), c.inWeeks)
			require.Equal(t, !c.before.From.IsZero(), ok, "whether there are enough days")
			if ok {
				assert.Equal(t, c.before, before, "span before the release")
				assert.Equal(t, c.after, after, "span after the release")
			}
		})
	}
	if _, _, ok := explain.Around(first.AddDate(0, 0, release), span(release-6, 100), true); ok {
		t.Error("six days before a release are enough")
	}
}

func TestTotal(t *testing.T) {
	for counts, want := range map[[2]int64]string{
		{1, 0}: "1 view, compared with none in the previous period.", {1019, 1000}: "Views are steady.", {102_000, 100_000}: "Views rose by 2%.", {98_000, 100_000}: "Views fell by 2%.",
		{1100, 1000}: "1,100 views, compared with 1,000 in the previous period.", {0, 3}: "No views, compared with 3 in the previous period.",
		{1, 1000}: "Views fell by 99%.", {9990, 1000}: "Views rose by 899%.", {10000, 1000}: "Views rose 10-fold.",
	} {
		got := explain.Total("views", explain.PeriodName{}, counts[0], counts[1], 1)
		assert.Equal(t, want, got.String(), "counts %v", counts)
		assert.Equal(t, strings.Contains(want, "steady"), got.Steady, "counts %v: Steady", counts)
	}
}

// reports has the counts of an input, and the days on which versions of lark were first downloaded.
type reports struct {
	explain.Input
	versions map[string]int
}

func (r reports) client() *report.Client {
	return report.New(nil).
		Override(report.TotalsKind, r.readTotals).
		Override(report.DaysKind, r.readDays).
		Override(report.StackKind, r.readStack)
}

func (reports) readTotals(context.Context, report.Query, report.NoArgs) (report.Totals, error) {
	return report.Totals{}, errors.New("the days explain these changes")
}

func (r reports) readDays(_ context.Context, q report.Query, args report.DaysArgs) (list []report.Daily, _ error) {
	for _, s := range r.Series {
		if slices.Contains(args.By, s.Dimension) {
			list = append(list, report.Daily{Dimension: s.Dimension, Key: s.Key, Sender: s.Sender, Counts: s.Counts[q.From.Sub(first)/(24*time.Hour):]})
		}
	}
	return list, nil
}

func (r reports) readStack(_ context.Context, q report.Query, _ report.StackArgs) (list []report.ValueSeries, _ error) {
	for version, day := range r.versions {
		if q.PackageID == "lark" && q.Filters == nil {
			var s report.ValueSeries
			s.Key, s.Counts = version, append(make([]int64, day), 1)
			list = append(list, s)
		}
	}
	return list, nil
}

func TestReaderNamesReleases(t *testing.T) {
	const without = "all of it automation. Downloads by people are steady."
	const with = "Automation fell by 72% when 2.4.0 came out on 24 Nov. Downloads by people are steady compared with October."
	one := input(world("lark"), func() float64 { return 0 }, during(release, length, .28, explain.Automation))
	two := input(world("lark", "wren"), func() float64 { return 0 }, during(release, length, .28, explain.Automation, "lark"))
	for name, c := range map[string]struct {
		reports
		listed []explain.Release
		want   string
	}{
		"listed by the host":    {reports{one, map[string]int{"2.3.0": 0, "2.5.0": release}}, one.Releases, with},
		"first downloaded":      {reports{one, map[string]int{"2.3.0": 0, "latest": 0, "2.4.0": release}}, nil, with},
		"an older version":      {reports{one, map[string]int{"2.10.0": 0, "2.4.0": release}}, nil, without},
		"a tag":                 {reports{one, map[string]int{"latest": 0, "nightly": release}}, nil, without},
		"within the first week": {reports{one, map[string]int{"2.3.0": release - 6, "2.4.0": release}}, nil, without},
		"one of two packages":   {reports{two, map[string]int{"2.3.0": 0, "2.4.0": release}}, nil, "of LARK fell by 72% when 2.4.0 came out on 24 Nov."},
	} {
		r := explain.Reader{
			Reports: c.reports.client(), By: explain.Dimensions(), Name: func(_ report.Dimension, key string) string { return strings.ToUpper(key) },
			Listed: func(context.Context, string) []explain.Release { return c.listed },
		}
		q := report.Query{From: one.Period.From, To: one.Period.To, Filters: []report.Filter{{Dimension: report.ByArch}}}
		got, err := r.Explain(t.Context(), q, trend.Comparison{Verdict: trend.Comparable, Earlier: one.Before, Scale: 1}, explain.PeriodName{Name: "October"})
		require.NoError(t, err, name)
		assert.Contains(t, got.String(), c.want, name)
	}
}

func TestChanceNamesTheEarlierPeriod(t *testing.T) {
	for than, preposition := range map[string]string{"the previous 28 days": "in", "the same time a week earlier": "at", "the same weekdays a year earlier": "on"} {
		want := "26 downloads, compared with 20 " + preposition + " " + than + "."
		if got := explain.Total("", explain.PeriodName{Preposition: preposition, Name: than}, 26, 20, 1).String(); got != want {
			t.Errorf("sentence that compares the totals: got %q, want %q", got, want)
		}
	}
}
