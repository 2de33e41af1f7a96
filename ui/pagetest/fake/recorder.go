package fake

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/text/cases"
	"golang.org/x/text/language"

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

// Note saves the query of a request. It is a hook for [Before].
func (r *Recorder) Note(_ context.Context, req report.Request) error {
	switch req.Name {
	case report.BacklogKind.Name, report.DaysKind.Name, report.PreviewKind.Name, report.VersionsKind.Name:
		return nil
	}

	q, shown := req.Query, arguments(req)
	switch a := req.Args.(type) {
	case report.ChangesArgs:
		shown = []any{a.By, a.Limit, span(a.From, a.To)}
	case report.CompaniesArgs:
		shown = []any{a.List.Stage, a.List.Search, a.List.Sort, a.List.Offset, a.List.Limit, span(a.List.Earlier.From, a.List.Earlier.To)}
	case report.EventsArgs:
		shown = []any{a.Columns, a.Before.ID, a.Limit}
	}

	words := []string{methodName(req.Name)}
	for _, a := range shown {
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

// methodName returns the method of [report.Client] for the name of a report, such as ValuesOfEach for values-of-each.
func methodName(name string) string {
	return strings.ReplaceAll(cases.Title(language.English).String(name), "-", "")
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
