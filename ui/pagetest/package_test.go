package pagetest

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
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
	d := s.see(agentPage + "?period=90d")
	equal(t, "summary", d.text("#summary"), "Automation fell by 70% when 4.2.1 came out on 23 Oct. Downloads by people are steady compared with the previous 13 weeks.")
	equal(t, "link of the release", d.within("#summary").link("4.2.1"), agentPage+"?period=90d&release=4.2.1")
	equal(t, "before and after", d.within("#release").texts("td"), []string{
		"14,000", "14,000", "steady", "21,000", "6,300", "▼down 70%", "35,000", "20,300", "▼down 42%", "−9,800", "−4,900",
	})
	s.see(d.within(".chart-over").link("4.2.0")).want("Before and after 4.2.0")
	s.see(d.within("#release").attr(".icon-button", "href")).lacks("Before and after")
	days := s.see(d.within("#series").link("Day")).want("averages of 7 days")
	equal(t, "shaded weekends and sides", len(days.within("#series").all(".band")), 13+2)
	if people := s.see(d.within("#cards").link("People")); people.text(".chip") != "Requests by People" || len(people.within(".chart").all(".line-8")) > 0 {
		t.Error("the bar of people doesn't select only their line")
	}
}
