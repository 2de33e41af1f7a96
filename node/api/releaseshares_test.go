package api

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// versionReports has downloads of two releases and of an unknown version, since the time "began".
type versionReports struct{ began time.Time }

func (r versionReports) client() *report.Client {
	return report.New(nil).
		Override(report.TopKind, r.readTop).
		Override(report.SeriesKind, r.readSeries)
}

func (r versionReports) readTop(_ context.Context, q report.Query, _ report.ListArgs) ([]report.Row, error) {
	if !r.began.Before(q.To) {
		return nil, nil
	}
	return []report.Row{{Key: "1.2", Count: 5}, {Key: "v1.2", Count: 1}, {Key: "1.1", Count: 3}, {Count: 1}}, nil
}

func (r versionReports) readSeries(_ context.Context, q report.Query, _ report.StepArgs) ([]report.Point, error) {
	if !r.began.Before(q.To) {
		return nil, nil
	}
	return []report.Point{{Time: r.began, Count: 10}}, nil
}

func TestReleasesAreCountedInSevenDays(t *testing.T) {
	now := time.Date(2026, 11, 24, 15, 30, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		began time.Time
		days  string
	}{
		"until yesterday":              {now.AddDate(0, 0, -5), `"from":"2026-11-17T00:00:00Z","to":"2026-11-24T00:00:00Z"`},
		"until today on the first day": {now, `"from":"2026-11-18T00:00:00Z","to":"2026-11-25T00:00:00Z"`},
	} {
		t.Run(name, func(t *testing.T) {
			env := newTestEnv(t)
			opts := env.api.opts
			opts.Now, opts.Reports = func() time.Time { return now }, versionReports{began: c.began}.client()
			env.api = New(opts)
			env.as("bob", "POST", withdrawals, `{"version":"1.2","reason":"x"}`).expect(t, http.StatusOK) // the host lists no releases

			env.as("cid", "GET", "/v1/reports/acme/releases?package=file", "").
				expect(t, http.StatusOK, c.days, `"total":10,"downloads":{"1.2":6}`)
		})
	}
}
