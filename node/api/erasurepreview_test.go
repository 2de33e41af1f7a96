package api

import (
	"context"
	"regexp"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// variableReports has variables in views only, and days that have expired.
type variableReports struct{}

var variablesKeptFrom = time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)

func (r variableReports) client() *report.Client {
	return report.New(nil).
		Override(report.PreviewKind, r.readPreview).
		Override(report.TopKind, r.readTop)
}

func (variableReports) readPreview(_ context.Context, _ report.Query, args report.SelectionArgs) (report.Preview, error) {
	preview := report.Preview{KeptFrom: variablesKeptFrom}
	inURL := args.Selection.URLPattern != "" && regexp.MustCompile(args.Selection.URLPattern).MatchString("/login?next=%2F%3Fphone%3D1")
	inVariable := len(args.Selection.Filters) > 0 && args.Selection.Filters[0].Dimension == "variable:email"
	if inURL || inVariable {
		preview.Days = []report.PreviewDay{{Requests: 9}}
	}
	return preview, nil
}

func (variableReports) readTop(_ context.Context, q report.Query, _ report.ListArgs) ([]report.Row, error) {
	if q.From.Before(variablesKeptFrom) {
		return nil, report.ErrExpired
	}
	if q.Measure != report.Views {
		return nil, nil
	}
	return []report.Row{{Key: "email", Count: 7}, {Key: "plan", Count: 5}, {Key: "user.email", Count: 2}, {Key: "Email", Count: 1}}, nil
}

func TestPreviewsOfErasuresCountEventsAndNameSimilarVariables(t *testing.T) {
	const path = acmeErasures + "/preview"
	env := newTestEnv(t)
	opts := env.api.opts
	opts.Reports = variableReports{}.client()
	env.api = New(opts)

	env.as("root", "POST", path, `{"package":"rocket","variable":"email"}`).expect(t, 200, "is in 9 stored events",
		`"similar":[{"variable":"user.email","events":2},{"variable":"Email","events":1}]`)
	env.as("root", "POST", path, `{"package":"rocket","variable":"emial"}`).expect(t, 200, "No stored event", "(7 events)", "user.email", "Email", "!plan")
	env.as("root", "POST", path, `{"package":"rocket","variable":"plan"}`).expect(t, 200, "is in 5 stored events", "!similar names")
	env.as("root", "POST", path, `{"package":"rocket"}`).expect(t, 422, "variable is missing")
	env.as("root", "POST", path, `{"package":"rocket","variable":"phone"}`).expect(t, 200, "in a URL of 9 stored events", "!spelling")
	env.as("root", "GET", acmeErasures, "").expect(t, 200, "!email")
}
