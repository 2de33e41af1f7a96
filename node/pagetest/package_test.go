package pagetest

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/node/pagetest/fake"
)

// brokenCI makes automation fall on 23 October, when acme/agent 4.2.1 came out.
func brokenCI(w *fake.World) {
	fake.Released(w)
	count := func(q report.Query) (n int64) {
		for _, source := range []struct {
			sender, network string
			daily, after    int64
		}{
			{report.Person, "Home", 2000, 2000}, {report.Automation, "Fennel Cloud", 2000, 600}, {report.Automation, "Harbor CI", 1000, 300},
		} {
			values := map[report.Dimension]string{report.BySender: source.sender, report.ByNetworkOwner: source.network, report.ByVersion: "4.2.1"}
			if slices.ContainsFunc(q.Filters, func(f report.Filter) bool { return slices.Contains(f.Values, values[f.Dimension]) == f.Exclude }) {
				continue
			}
			for day := q.From; day.Before(q.To); day = day.AddDate(0, 0, 1) {
				if day.Before(time.Date(2026, 10, 23, 0, 0, 0, 0, time.UTC)) {
					n += source.daily
				} else {
					n += source.after
				}
			}
		}
		return n
	}
	w.Figures.Reports = &fake.Reports{
		OnTotals: func(_ context.Context, q report.Query) (report.Totals, error) {
			return report.Totals{Downloads: count(q), UniqueSources: 900}, nil
		},
		OnSeries: func(_ context.Context, q report.Query, step report.Bucket) (points []report.Point, _ error) {
			if q.From.IsZero() {
				return []report.Point{{Count: 1}}, nil
			}
			for end := q.To; q.From.Before(end); q.From = q.To {
				q.To = step.Next(q.From)
				points = append(points, report.Point{Time: q.From, Count: count(q)})
			}
			return points, nil
		},
		OnTop: func(_ context.Context, q report.Query, by report.Dimension, _ int) (rows []report.Row, _ error) {
			for _, key := range map[report.Dimension][]string{
				report.BySender: {report.Person, report.Automation}, report.ByNetworkOwner: {"Fennel Cloud", "Harbor CI", "Home"}, report.ByVersion: {"4.2.1"},
			}[by] {
				rows = append(rows, report.Row{Key: key, Count: count(q.Where(report.Filter{Dimension: by, Values: []string{key}}))})
			}
			return rows, nil
		},
	}
}

func TestPackagePageExplainsAFall(t *testing.T) {
	s := open(t, brokenCI).as(fake.Operator)
	const path = "/packages/acme/file/agent?period=90d"
	d := s.page(path, http.StatusOK)
	for selector, want := range map[string]string{
		".toolbar-range": "24 Aug – 22 Nov 2026",
		"#summary":       "Automation fell by 70% when 4.2.1 came out on 23 Oct. Downloads by people are steady compared with the previous 13 weeks.",
		".chart-svg":     "People14k a week",
		"#release":       "averages of 3 whole weeks",
		"#releases":      "4.2.1 latest",
	} {
		if got := d.text(selector); !strings.Contains(strings.ReplaceAll(got, " ", ""), strings.ReplaceAll(want, " ", "")) {
			t.Errorf("%s: %q, want %q", selector, got, want)
		}
	}
	if got, want := d.within("#release").texts("td"), []string{
		"14,000", "14,000", "steady", "21,000", "6,300", "▼down 70%", "35,000", "20,300", "▼down 42%", "−9,800", "−4,900",
	}; !slices.Equal(got, want) {
		t.Errorf("before and after: %q, want %q", got, want)
	}
	if data := attr(d.all(".chart")[0], "data-chart"); !strings.Contains(data, `"title":"Automation fell by 70% when 4.2.1 came out on 23 Oct"`) {
		t.Errorf("the slide has another title: %s", data)
	}

	if other := s.page(d.within(".chart-over").link("4.2.0"), http.StatusOK); !other.says("Before and after 4.2.0") {
		t.Error("the link of another release doesn't select it")
	}
	if closed := s.page(attr(d.within("#release").all(".icon-button")[0], "href"), http.StatusOK); closed.says("Before and after") {
		t.Error("the comparison can't be closed")
	}
	if days := s.page(d.within("#series").link("Day"), http.StatusOK); !days.says("averages of 7 days") || len(days.within("#series").all(".band")) != 13+2 {
		t.Errorf("in days, 13 weekends and both sides must be shaded: %q", days.text("#release"))
	}
	if people := s.page(d.within("#cards").link("By people"), http.StatusOK); people.text(".card-figure") != d.text(".card-figure") || len(people.within(".chart").all(".line-8")) > 0 {
		t.Error("the total of people doesn't select only their line")
	}
}
