package pagetest

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// slowCalendar answers the report of a company's calendar after two seconds, with the number of its run.
type slowCalendar struct{ runs atomic.Int64 }

func (c *slowCalendar) readStack(ctx context.Context, _ report.Query, args report.StackArgs) ([]report.ValueSeries, error) {
	if args.By != report.ByCompany {
		return nil, nil
	}

	run := c.runs.Add(1)
	select {
	case <-time.After(2 * time.Second):
		return []report.ValueSeries{{Counts: []int64{run}}}, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// withoutStore makes every report fail, including those that the problem checks use. Tests in a synctest bubble need it,
// because they must not open the shared store.
var withoutStore = reading(report.NewClient(func(context.Context, report.Request) (any, error) { return nil, report.ErrMemory }))

func TestLatePanelWaitsForTheReportOfItsPage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		opts := fake.Sample()
		opts.Logger = quiet
		withoutStore(opts)
		calendar := &slowCalendar{}
		opts.Figures.Reports = opts.Figures.Reports.Override(report.StackKind, calendar.readStack)
		operator, member := opts.SignIn(fake.Operator), opts.SignIn(fake.Member)
		handler := ui.New(opts.Options)
		see := func(session, path string) *doc {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil)
			r.AddCookie(&http.Cookie{Name: "tallygate", Value: session})
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, r)
			return parsed(t, w.Result())
		}

		late := see(operator, "/companies/CERN?owner=acme").attr("#days", "hx-get")
		see("signed-out", late).lacks("on 1 day")
		see(member, late).want("2 downloads on 1 day")
		see(operator, late).want("1 download on 1 day")
		see(operator, late).want("3 downloads on 1 day")
	})
}

func TestTelemetryFormComesWithoutASlowReport(t *testing.T) {
	testwait.Simulate(t, func(t *testing.T) {
		opts := fake.Sample()
		opts.Logger = quiet
		with(withoutStore, slow)(opts)
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, prefilledTelemetry, nil)
		r.AddCookie(&http.Cookie{Name: "tallygate", Value: opts.SignIn(fake.Member)})

		w := httptest.NewRecorder()
		ui.New(opts.Options).ServeHTTP(w, r)
		answer := w.Result()
		answer.Request = r

		equal(t, "status", answer.StatusCode, http.StatusOK)
		checkHeaders(t, answer)
		d := parsed(t, answer)
		checkInert(t, d)
		checkFrame(t, d)
	})
}
