package peers

import (
	"context"
	"io"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// Reports returns statistics. *report.Reader implements it for this node's store.
type Reports interface {
	report.Lookups
	Series(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error)
	Top(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error)
	Changes(ctx context.Context, q report.Query, from, to time.Time, by []report.Dimension, limit int) (map[report.Dimension]report.Changes, error)
	Breakdown(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Part, error)
	Companies(ctx context.Context, q report.Query, list report.CompanyList) (report.Companies, error)
	Pairs(ctx context.Context, q report.Query, by [2]report.Dimension, limit int) ([]report.Pair, error)
	Coverage(ctx context.Context, q report.Query) (report.Coverage, error)
	Stack(ctx context.Context, q report.Query, step report.Bucket, by report.Dimension, limit int) ([]report.ValueSeries, error)
	Days(ctx context.Context, q report.Query, before, period report.Span, by []report.Dimension) ([]report.Daily, error)
	Installations(ctx context.Context, q report.Query, step report.Bucket) (report.Installations, error)
	Variables(ctx context.Context, q report.Query) (report.Variables, error)
	Values(ctx context.Context, q report.Query, by report.Dimension, per report.Unit, limit int) (report.Values, error)
	ValuesOfEach(ctx context.Context, q report.Query, by []report.Dimension, per report.Unit, limit int) (map[report.Dimension]report.Values, error)
	Events(ctx context.Context, q report.Query, columns []string, before report.Cursor, limit int) ([]report.Event, error)
	Failures(ctx context.Context, q report.Query, limit int) ([]report.Failure, error)
	Redirects(ctx context.Context, q report.Query, limit int) ([]report.Redirect, error)
	Pulled(ctx context.Context, q report.Query, limit int) (map[string][]report.Pulled, error)
	Backlog(ctx context.Context, q report.Query) (report.Backlog, error)
	Preview(ctx context.Context, s report.Selection) (report.Preview, error)
	Versions(ctx context.Context, q report.Query) ([]string, error)
}

// reportRequest is a call of a method of [Reports].
type reportRequest struct {
	Method  string           `json:"method"`
	Query   report.Query     `json:"query"`
	Zone    string           `json:"zone"` // the name of Query.Zone, which can't be encoded itself
	Step    report.Bucket    `json:"step"`
	By      report.Dimension `json:"by"`
	Limit   int              `json:"limit"`
	Columns []string         `json:"columns,omitempty"`
	Before  report.Cursor    `json:"before,omitzero"`

	// For Changes and Days: the earlier period, and the dimensions.
	From  time.Time          `json:"from,omitzero"`
	To    time.Time          `json:"to,omitzero"`
	Lists []report.Dimension `json:"lists,omitempty"`

	Period report.Span `json:"period,omitzero"` // for Days

	Pair [2]report.Dimension `json:"pair,omitzero"`

	Per report.Unit `json:"per,omitempty"` // for Values and ValuesOfEach; the latter also uses Lists

	Selection report.Selection `json:"selection,omitzero"` // for Preview and Packages

	Companies report.CompanyList `json:"companies,omitzero"`

	ASNs []uint32 `json:"asns,omitempty"`
}

func (reportRequest) path() string { return PathReport }

func (q reportRequest) run(ctx context.Context, own *Queries, _ io.Writer) (any, error) {
	r := own.Reports
	switch plainName(q.Method) {
	case "totals":
		return r.Totals(ctx, q.Query)
	case "series":
		return r.Series(ctx, q.Query, q.Step)
	case "top":
		return r.Top(ctx, q.Query, q.By, q.Limit)
	case "changes":
		return r.Changes(ctx, q.Query, q.From, q.To, q.Lists, q.Limit)
	case "latest":
		return r.Latest(ctx, q.Query, q.Limit)
	case "breakdown":
		return r.Breakdown(ctx, q.Query, q.By, q.Limit)
	case "companies":
		return r.Companies(ctx, q.Query, q.Companies)
	case "pairs":
		return r.Pairs(ctx, q.Query, q.Pair, q.Limit)
	case "coverage":
		return r.Coverage(ctx, q.Query)
	case "stack":
		return r.Stack(ctx, q.Query, q.Step, q.By, q.Limit)
	case "days":
		return r.Days(ctx, q.Query, report.Span{From: q.From, To: q.To}, q.Period, q.Lists)
	case "installations":
		return r.Installations(ctx, q.Query, q.Step)
	case "variables":
		return r.Variables(ctx, q.Query)
	case "values":
		return r.Values(ctx, q.Query, q.By, q.Per, q.Limit)
	case "values-of-each":
		return r.ValuesOfEach(ctx, q.Query, q.Lists, q.Per, q.Limit)
	case "failures":
		return r.Failures(ctx, q.Query, q.Limit)
	case "redirects":
		return r.Redirects(ctx, q.Query, q.Limit)
	case "pulled":
		return r.Pulled(ctx, q.Query, q.Limit)
	case "backlog":
		return r.Backlog(ctx, q.Query)
	case "preview":
		return r.Preview(ctx, q.Selection)
	case "orphans":
		return r.Orphans(ctx)
	case "packages":
		return r.Packages(ctx, q.Selection)
	case "network-owners":
		return r.NetworkOwners(ctx, q.ASNs)
	case "networks":
		return r.Networks(ctx, q.Query, q.Limit)
	case "versions":
		return r.Versions(ctx, q.Query)
	case "events":
		return r.Events(ctx, q.Query, q.Columns, q.Before, q.Limit)
	}
	return nil, unknownMethod(q.Method)
}

// plainName returns the name of a method or a kind of export without the prefix and the suffix that nodes of 0.10.0 may add.
func plainName(name string) string {
	return strings.TrimSuffix(strings.TrimPrefix(name, "owners-"), "-of-sources")
}

func askReport[Out any](ctx context.Context, r *Remote, q reportRequest) (Out, error) {
	q.Zone = q.Query.Zone.String()
	return answer[Out](ctx, r, io.Discard, q)
}

// Totals implements [Reports].
func (r *Remote) Totals(ctx context.Context, q report.Query) (report.Totals, error) {
	return askReport[report.Totals](ctx, r, reportRequest{Method: "totals", Query: q})
}

// Series implements [Reports].
func (r *Remote) Series(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error) {
	points, err := askReport[[]report.Point](ctx, r, reportRequest{Method: "series", Query: q, Step: step})
	inZone(points, q.Zone)
	return points, err
}

// inZone converts the times of the points back to the given zone. Encoding a time keeps only its UTC offset.
func inZone(points []report.Point, zone *time.Location) {
	for i := range points {
		if zone != nil {
			points[i].Time = points[i].Time.In(zone)
		}
	}
}

// Top implements [Reports].
func (r *Remote) Top(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error) {
	return askReport[[]report.Row](ctx, r, reportRequest{Method: "top", Query: q, By: by, Limit: limit})
}

// Changes implements [Reports].
func (r *Remote) Changes(ctx context.Context, q report.Query, from, to time.Time, by []report.Dimension, limit int) (map[report.Dimension]report.Changes, error) {
	return askReport[map[report.Dimension]report.Changes](ctx, r, reportRequest{
		Method: "changes",
		Query:  q,
		From:   from,
		To:     to,
		Lists:  by,
		Limit:  limit,
	})
}

// Latest implements [Reports].
func (r *Remote) Latest(ctx context.Context, q report.Query, limit int) ([]report.Latest, error) {
	return askReport[[]report.Latest](ctx, r, reportRequest{Method: "latest", Query: q, Limit: limit})
}

// Breakdown implements [Reports].
func (r *Remote) Breakdown(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Part, error) {
	return askReport[[]report.Part](ctx, r, reportRequest{Method: "breakdown", Query: q, By: by, Limit: limit})
}

// Companies implements [Reports].
func (r *Remote) Companies(ctx context.Context, q report.Query, list report.CompanyList) (report.Companies, error) {
	return askReport[report.Companies](ctx, r, reportRequest{Method: "companies", Query: q, Companies: list})
}

// Pairs implements [Reports].
func (r *Remote) Pairs(ctx context.Context, q report.Query, by [2]report.Dimension, limit int) ([]report.Pair, error) {
	return askReport[[]report.Pair](ctx, r, reportRequest{Method: "pairs", Query: q, Pair: by, Limit: limit})
}

// Coverage implements [Reports].
func (r *Remote) Coverage(ctx context.Context, q report.Query) (report.Coverage, error) {
	return askReport[report.Coverage](ctx, r, reportRequest{Method: "coverage", Query: q})
}

// Stack implements [Reports].
func (r *Remote) Stack(ctx context.Context, q report.Query, step report.Bucket, by report.Dimension, limit int) ([]report.ValueSeries, error) {
	return askReport[[]report.ValueSeries](ctx, r, reportRequest{Method: "stack", Query: q, Step: step, By: by, Limit: limit})
}

// Days implements [Reports].
func (r *Remote) Days(ctx context.Context, q report.Query, before, period report.Span, by []report.Dimension) ([]report.Daily, error) {
	return askReport[[]report.Daily](ctx, r, reportRequest{
		Method: "days",
		Query:  q,
		From:   before.From,
		To:     before.To,
		Period: period,
		Lists:  by,
	})
}

// Installations implements [Reports].
func (r *Remote) Installations(ctx context.Context, q report.Query, step report.Bucket) (report.Installations, error) {
	found, err := askReport[report.Installations](ctx, r, reportRequest{Method: "installations", Query: q, Step: step})
	inZone(found.Points, q.Zone)
	return found, err
}

// Variables implements [Reports].
func (r *Remote) Variables(ctx context.Context, q report.Query) (report.Variables, error) {
	return askReport[report.Variables](ctx, r, reportRequest{Method: "variables", Query: q})
}

// Values implements [Reports].
func (r *Remote) Values(ctx context.Context, q report.Query, by report.Dimension, per report.Unit, limit int) (report.Values, error) {
	return askReport[report.Values](ctx, r, reportRequest{Method: "values", Query: q, By: by, Per: per, Limit: limit})
}

// ValuesOfEach implements [Reports].
func (r *Remote) ValuesOfEach(ctx context.Context, q report.Query, by []report.Dimension, per report.Unit, limit int) (map[report.Dimension]report.Values, error) {
	return askReport[map[report.Dimension]report.Values](ctx, r, reportRequest{Method: "values-of-each", Query: q, Lists: by, Per: per, Limit: limit})
}

// Failures implements [Reports].
func (r *Remote) Failures(ctx context.Context, q report.Query, limit int) ([]report.Failure, error) {
	return askReport[[]report.Failure](ctx, r, reportRequest{Method: "failures", Query: q, Limit: limit})
}

// Redirects implements [Reports].
func (r *Remote) Redirects(ctx context.Context, q report.Query, limit int) ([]report.Redirect, error) {
	return askReport[[]report.Redirect](ctx, r, reportRequest{Method: "redirects", Query: q, Limit: limit})
}

// Pulled implements [Reports].
func (r *Remote) Pulled(ctx context.Context, q report.Query, limit int) (map[string][]report.Pulled, error) {
	return askReport[map[string][]report.Pulled](ctx, r, reportRequest{Method: "pulled", Query: q, Limit: limit})
}

// Backlog implements [Reports].
func (r *Remote) Backlog(ctx context.Context, q report.Query) (report.Backlog, error) {
	return askReport[report.Backlog](ctx, r, reportRequest{Method: "backlog", Query: q})
}

// Preview implements [Reports].
func (r *Remote) Preview(ctx context.Context, s report.Selection) (report.Preview, error) {
	return askReport[report.Preview](ctx, r, reportRequest{Method: "preview", Selection: s})
}

// Networks implements [Reports].
func (r *Remote) Networks(ctx context.Context, q report.Query, limit int) ([]report.Network, error) {
	return askReport[[]report.Network](ctx, r, reportRequest{Method: "networks", Query: q, Limit: limit})
}

// Versions implements [Reports].
func (r *Remote) Versions(ctx context.Context, q report.Query) ([]string, error) {
	return askReport[[]string](ctx, r, reportRequest{Method: "versions", Query: q})
}

// Events implements [Reports].
func (r *Remote) Events(ctx context.Context, q report.Query, columns []string, before report.Cursor, limit int) ([]report.Event, error) {
	return askReport[[]report.Event](ctx, r, reportRequest{Method: "events", Query: q, Columns: columns, Before: before, Limit: limit})
}
