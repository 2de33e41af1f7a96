package fake

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/ui/figures"
)

// Recorder writes down the queries that pages send to their reports.
type Recorder struct {
	figures.Reports

	mu      sync.Mutex // guards queries
	queries []string
}

// Take returns the queries since the last call, sorted. Those about the time before a period are left out: pages
// remember their answers, so whether they are sent depends on which panel is first.
func (r *Recorder) Take() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := slices.Sorted(slices.Values(r.queries))
	r.queries = nil
	return slices.DeleteFunc(list, func(q string) bool { return strings.HasPrefix(q, "Series month") && strings.Contains(q, " ..2") })
}

// record saves a query, and returns it.
func (r *Recorder) record(method string, q report.Query, arguments ...any) report.Query {
	words := []string{method}
	for _, a := range arguments {
		words = append(words, fmt.Sprint(a))
	}
	words = append(words, "of", string(q.Measure), q.Owner, q.PackageID, span(q.From, q.To))
	if q.Zone != nil && q.Zone != time.UTC {
		words = append(words, q.Zone.String())
	}
	if q.Bots {
		words = append(words, "bots")
	}
	for _, f := range q.Filters {
		words = append(words, string(f.Dimension)+map[bool]string{false: "=", true: "!="}[f.Exclude]+strings.Join(f.Values, ",")+f.Contains)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queries = append(r.queries, strings.Join(slices.DeleteFunc(words, func(w string) bool { return w == "" }), " "))
	return q
}

func span(from, to time.Time) string {
	text := func(t time.Time) string {
		if t.IsZero() {
			return ""
		}
		return strings.TrimSuffix(t.Format("2006-01-02T15:04"), "T00:00")
	}
	return text(from) + ".." + text(to)
}

// Totals implements figures.Reports.
func (r *Recorder) Totals(ctx context.Context, q report.Query) (report.Totals, error) {
	return r.Reports.Totals(ctx, r.record("Totals", q))
}

// Series implements figures.Reports.
func (r *Recorder) Series(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error) {
	return r.Reports.Series(ctx, r.record("Series", q, step), step)
}

// Top implements figures.Reports.
func (r *Recorder) Top(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error) {
	return r.Reports.Top(ctx, r.record("Top", q, by, limit), by, limit)
}

// Changes implements figures.Reports.
func (r *Recorder) Changes(ctx context.Context, q report.Query, from, to time.Time, by []report.Dimension, limit int) (map[report.Dimension]report.Changes, error) {
	return r.Reports.Changes(ctx, r.record("Changes", q, by, limit, span(from, to)), from, to, by, limit)
}

// Latest implements figures.Reports.
func (r *Recorder) Latest(ctx context.Context, q report.Query, limit int) ([]report.Latest, error) {
	return r.Reports.Latest(ctx, r.record("Latest", q, limit), limit)
}

// Stack implements figures.Reports.
func (r *Recorder) Stack(ctx context.Context, q report.Query, step report.Bucket, by report.Dimension, limit int) ([]report.ValueSeries, error) {
	return r.Reports.Stack(ctx, r.record("Stack", q, step, by, limit), step, by, limit)
}

// Breakdown implements figures.Reports.
func (r *Recorder) Breakdown(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Part, error) {
	return r.Reports.Breakdown(ctx, r.record("Breakdown", q, by, limit), by, limit)
}

// Companies implements figures.Reports.
func (r *Recorder) Companies(ctx context.Context, q report.Query, list report.CompanyList) (report.Companies, error) {
	return r.Reports.Companies(ctx, r.record("Companies", q, list.Stage, list.Search, list.Sort, list.Offset, list.Limit, span(list.Earlier.From, list.Earlier.To)), list)
}

// Pairs implements figures.Reports.
func (r *Recorder) Pairs(ctx context.Context, q report.Query, by [2]report.Dimension, limit int) ([]report.Pair, error) {
	return r.Reports.Pairs(ctx, r.record("Pairs", q, by, limit), by, limit)
}

// Coverage implements figures.Reports.
func (r *Recorder) Coverage(ctx context.Context, q report.Query) (report.Coverage, error) {
	return r.Reports.Coverage(ctx, r.record("Coverage", q))
}

// Events implements figures.Reports.
func (r *Recorder) Events(ctx context.Context, q report.Query, columns []string, before report.Cursor, limit int) ([]report.Event, error) {
	return r.Reports.Events(ctx, r.record("Events", q, columns, before.ID, limit), columns, before, limit)
}

// Installations implements figures.Reports.
func (r *Recorder) Installations(ctx context.Context, q report.Query, step report.Bucket) (report.Installations, error) {
	return r.Reports.Installations(ctx, r.record("Installations", q, step), step)
}

// Variables implements figures.Reports.
func (r *Recorder) Variables(ctx context.Context, q report.Query) (report.Variables, error) {
	return r.Reports.Variables(ctx, r.record("Variables", q))
}

// Values implements figures.Reports.
func (r *Recorder) Values(ctx context.Context, q report.Query, by report.Dimension, per report.Unit, limit int) (report.Values, error) {
	return r.Reports.Values(ctx, r.record("Values", q, by, per, limit), by, per, limit)
}

// ValuesOfEach implements figures.Reports.
func (r *Recorder) ValuesOfEach(ctx context.Context, q report.Query, by []report.Dimension, per report.Unit, limit int) (map[report.Dimension]report.Values, error) {
	return r.Reports.ValuesOfEach(ctx, r.record("ValuesOfEach", q, by, per, limit), by, per, limit)
}

// Networks implements figures.Reports.
func (r *Recorder) Networks(ctx context.Context, q report.Query, limit int) ([]report.Network, error) {
	return r.Reports.Networks(ctx, r.record("Networks", q, limit), limit)
}
