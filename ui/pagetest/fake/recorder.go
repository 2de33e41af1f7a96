package fake

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// Recorder writes down the queries that pages send to their reports.
type Recorder struct {
	mu      sync.Mutex // guards queries
	queries []string
}

// Take returns the queries since the last call, sorted. It omits the queries that check for events before a period: pages cache
// those answers, so whether such a query is sent depends on which panel runs first.
func (r *Recorder) Take() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := slices.Sorted(slices.Values(r.queries))
	r.queries = nil
	return slices.DeleteFunc(list, func(q string) bool { return strings.HasPrefix(q, "Series month") && strings.Contains(q, " ..2") })
}

// Note saves the query of a call. It is a hook for [Reports.Before].
func (r *Recorder) Note(_ context.Context, c Call) error {
	q, arguments := c.Query, c.Args
	switch c.Method {
	case "Backlog", "Days", "Preview", "Versions":
		return nil
	case "Changes":
		arguments = []any{c.Args[2], c.Args[3], span(c.Args[0].(time.Time), c.Args[1].(time.Time))}
	case "Companies":
		list := c.Args[0].(report.CompanyList)
		arguments = []any{list.Stage, list.Search, list.Sort, list.Offset, list.Limit, span(list.Earlier.From, list.Earlier.To)}
	case "Events":
		arguments = []any{c.Args[0], c.Args[1].(report.Cursor).ID, c.Args[2]}
	}

	words := []string{c.Method}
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
	return nil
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
