package fake

import (
	"context"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
)

// Reports passes each call to the real reports of a store, which [Record] fills. Tests wrap it to add errors and delays.
type Reports struct {
	answer func(context.Context, Call) (any, error)
}

// Call is a request for a report.
type Call struct {
	Method string
	Query  report.Query
	Args   []any // those after the query

	run func(context.Context, *report.Reader) (any, error)
}

// Lists reports whether the call asks for the values of a dimension.
func (c Call) Lists(d report.Dimension) bool {
	return slices.ContainsFunc(c.Args, func(arg any) bool {
		several, _ := arg.([]report.Dimension)
		return arg == d || slices.Contains(several, d)
	})
}

// Before returns reports that first call hook, which may wait. If it returns an error, the report fails with it.
func (r *Reports) Before(hook func(context.Context, Call) error) *Reports {
	return &Reports{func(ctx context.Context, c Call) (any, error) {
		if err := hook(ctx, c); err != nil {
			return nil, err
		}
		return r.answer(ctx, c)
	}}
}

// After returns reports whose answers pass through edit. It is for states that would take too long to record.
func (r *Reports) After(edit func(answer any) any) *Reports {
	return &Reports{func(ctx context.Context, c Call) (any, error) {
		answer, err := r.answer(ctx, c)
		return edit(answer), err
	}}
}

// Until returns reports that answer from r until the flag "changed" is set, and from "next" after that.
func (r *Reports) Until(changed *atomic.Bool, next *Reports) *Reports {
	return &Reports{func(ctx context.Context, c Call) (any, error) {
		if changed.Load() {
			return next.answer(ctx, c)
		}
		return r.answer(ctx, c)
	}}
}

// ask calls the method of [report.Reader] that has the given name.
func ask[T any](ctx context.Context, r *Reports, method string, args ...any) (T, error) {
	c := Call{Method: method, Args: args}
	if q, ok := args[0].(report.Query); ok {
		c.Query, c.Args = q, args[1:]
	}

	c.run = func(ctx context.Context, reader *report.Reader) (any, error) {
		in := []reflect.Value{reflect.ValueOf(ctx)}
		for _, arg := range args {
			in = append(in, reflect.ValueOf(arg))
		}
		out := reflect.ValueOf(reader).MethodByName(method).Call(in)
		err, _ := out[1].Interface().(error)
		return out[0].Interface(), err
	}

	answer, err := r.answer(ctx, c)
	result, _ := answer.(T) // zero after an error
	return result, err
}

// Totals calls [report.Reader.Totals].
func (r *Reports) Totals(ctx context.Context, q report.Query) (report.Totals, error) {
	return ask[report.Totals](ctx, r, "Totals", q)
}

// Series calls [report.Reader.Series].
func (r *Reports) Series(ctx context.Context, q report.Query, step report.Bucket) ([]report.Point, error) {
	return ask[[]report.Point](ctx, r, "Series", q, step)
}

// Top calls [report.Reader.Top].
func (r *Reports) Top(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Row, error) {
	return ask[[]report.Row](ctx, r, "Top", q, by, limit)
}

// Changes calls [report.Reader.Changes].
func (r *Reports) Changes(ctx context.Context, q report.Query, from, to time.Time, by []report.Dimension, limit int) (map[report.Dimension]report.Changes, error) {
	return ask[map[report.Dimension]report.Changes](ctx, r, "Changes", q, from, to, by, limit)
}

// Latest calls [report.Reader.Latest].
func (r *Reports) Latest(ctx context.Context, q report.Query, limit int) ([]report.Latest, error) {
	return ask[[]report.Latest](ctx, r, "Latest", q, limit)
}

// Stack calls [report.Reader.Stack].
func (r *Reports) Stack(ctx context.Context, q report.Query, step report.Bucket, by report.Dimension, limit int) ([]report.ValueSeries, error) {
	return ask[[]report.ValueSeries](ctx, r, "Stack", q, step, by, limit)
}

// Days calls [report.Reader.Days].
func (r *Reports) Days(ctx context.Context, q report.Query, before, period report.Span, by []report.Dimension) ([]report.Daily, error) {
	return ask[[]report.Daily](ctx, r, "Days", q, before, period, by)
}

// Breakdown calls [report.Reader.Breakdown].
func (r *Reports) Breakdown(ctx context.Context, q report.Query, by report.Dimension, limit int) ([]report.Part, error) {
	return ask[[]report.Part](ctx, r, "Breakdown", q, by, limit)
}

// Companies calls [report.Reader.Companies].
func (r *Reports) Companies(ctx context.Context, q report.Query, list report.CompanyList) (report.Companies, error) {
	return ask[report.Companies](ctx, r, "Companies", q, list)
}

// Pairs calls [report.Reader.Pairs].
func (r *Reports) Pairs(ctx context.Context, q report.Query, by [2]report.Dimension, limit int) ([]report.Pair, error) {
	return ask[[]report.Pair](ctx, r, "Pairs", q, by, limit)
}

// Coverage calls [report.Reader.Coverage].
func (r *Reports) Coverage(ctx context.Context, q report.Query) (report.Coverage, error) {
	return ask[report.Coverage](ctx, r, "Coverage", q)
}

// Networks calls [report.Reader.Networks].
func (r *Reports) Networks(ctx context.Context, q report.Query, limit int) ([]report.Network, error) {
	return ask[[]report.Network](ctx, r, "Networks", q, limit)
}

// Events calls [report.Reader.Events].
func (r *Reports) Events(ctx context.Context, q report.Query, columns []string, before report.Cursor, limit int) ([]report.Event, error) {
	return ask[[]report.Event](ctx, r, "Events", q, columns, before, limit)
}

// Installations calls [report.Reader.Installations].
func (r *Reports) Installations(ctx context.Context, q report.Query, step report.Bucket) (report.Installations, error) {
	return ask[report.Installations](ctx, r, "Installations", q, step)
}

// Variables calls [report.Reader.Variables].
func (r *Reports) Variables(ctx context.Context, q report.Query) (report.Variables, error) {
	return ask[report.Variables](ctx, r, "Variables", q)
}

// Values calls [report.Reader.Values].
func (r *Reports) Values(ctx context.Context, q report.Query, by report.Dimension, per report.Unit, limit int) (report.Values, error) {
	return ask[report.Values](ctx, r, "Values", q, by, per, limit)
}

// ValuesOfEach calls [report.Reader.ValuesOfEach].
func (r *Reports) ValuesOfEach(ctx context.Context, q report.Query, by []report.Dimension, per report.Unit, limit int) (map[report.Dimension]report.Values, error) {
	return ask[map[report.Dimension]report.Values](ctx, r, "ValuesOfEach", q, by, per, limit)
}

// Backlog calls [report.Reader.Backlog].
func (r *Reports) Backlog(ctx context.Context, q report.Query) (report.Backlog, error) {
	return ask[report.Backlog](ctx, r, "Backlog", q)
}

// Preview calls [report.Reader.Preview].
func (r *Reports) Preview(ctx context.Context, s report.Selection) (report.Preview, error) {
	return ask[report.Preview](ctx, r, "Preview", s)
}

// Versions calls [report.Reader.Versions].
func (r *Reports) Versions(ctx context.Context, q report.Query) ([]string, error) {
	return ask[[]string](ctx, r, "Versions", q)
}

// Failures calls [report.Reader.Failures].
func (r *Reports) Failures(ctx context.Context, q report.Query, limit int) ([]report.Failure, error) {
	return ask[[]report.Failure](ctx, r, "Failures", q, limit)
}

// Redirects calls [report.Reader.Redirects].
func (r *Reports) Redirects(ctx context.Context, q report.Query, limit int) ([]report.Redirect, error) {
	return ask[[]report.Redirect](ctx, r, "Redirects", q, limit)
}
