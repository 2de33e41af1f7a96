package pagetest

import (
	"context"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

const pythonPage = "/packages/acme/python/acme-cli"

func withPython(version string) func(*event.Event) {
	return func(e *event.Event) { e.Variables = []event.Variable{{Name: "python_version", Value: version}} }
}

var pythonInstalls = having(
	fake.Times(5, fake.Request("p-cli", 20), withPython("3.9.2")),
	fake.Times(1, fake.Request("p-cli", 3), withPython("3.9.18")),
	fake.Times(4, fake.Request("p-cli", 3), withPython("3.13.0rc1")),
	fake.Times(7, fake.Request("p-cli", 3)),
)

func TestPythonVersionsHaveSharesOfTheDownloadsThatNameOne(t *testing.T) {
	s := open(t, pythonInstalls).as(fake.Member)

	panel := s.see(pythonPage).within("#runtimes").want("leave out 7 downloads").lacks("expired")
	for _, d := range []*doc{panel, s.see(attr(panel.root, "hx-get"))} {
		equal(t, "rows", d.texts("li"), []string{"3.13 4 40%", "3.9 6 60%"})
	}
}

func TestPythonVersionsCoverTheKeptDays(t *testing.T) {
	keptFrom := fake.Request("p-cli", 10).Time.Truncate(24 * time.Hour)
	refusesEarlierDays := beforeReports(func(_ context.Context, c report.Request) error {
		if fake.Lists(c, report.OfVariable("python_version")) && c.Query.From.Before(keptFrom) {
			return report.ErrExpired
		}
		return nil
	})
	namesTheDay := func(w *fake.World) {
		w.Figures.Reports = delayedTotals(w.Figures.Reports, report.Backlog{KeptFrom: keptFrom})
	}

	panel := open(t, with(pythonInstalls, refusesEarlierDays, namesTheDay)).as(fake.Member).see(pythonPage).within("#runtimes")
	panel.want("This list begins on " + keptFrom.Format("2 Jan"))
	equal(t, "rows", panel.texts("li"), []string{"3.13 4 80%", "3.9 1 20%"})
}
