package fake

import (
	"context"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/tallygate/tallygate/analytics/report"
)

// Before returns reports that first call hook, which may wait. If it returns an error, the report fails with it.
func Before(reports *report.Client, hook func(context.Context, report.Request) error) *report.Client {
	return report.NewClient(func(ctx context.Context, req report.Request) (any, error) {
		if err := hook(ctx, req); err != nil {
			return nil, err
		}
		return reports.Do(ctx, req)
	})
}

// After returns reports whose answers pass through edit. It is for states that would take too long to record.
func After(reports *report.Client, edit func(answer any) any) *report.Client {
	return report.NewClient(func(ctx context.Context, req report.Request) (any, error) {
		answer, err := reports.Do(ctx, req)
		return edit(answer), err
	})
}

// Until returns reports that answer from "first" until the flag "changed" is set, and from "next" after that.
func Until(changed *atomic.Bool, first, next *report.Client) *report.Client {
	return report.NewClient(func(ctx context.Context, req report.Request) (any, error) {
		if changed.Load() {
			return next.Do(ctx, req)
		}
		return first.Do(ctx, req)
	})
}

// Lists reports whether a request asks for the values of a dimension.
func Lists(req report.Request, d report.Dimension) bool {
	return slices.ContainsFunc(arguments(req), func(arg any) bool {
		several, _ := arg.([]report.Dimension)
		return arg == d || slices.Contains(several, d)
	})
}

// arguments returns the fields of a request's arguments.
func arguments(req report.Request) (list []any) {
	for _, field := range reflect.ValueOf(req.Args).Fields() {
		list = append(list, field.Interface())
	}
	return list
}
