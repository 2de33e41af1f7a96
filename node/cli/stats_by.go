package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/rivo/uniseg"

	analytics "github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/node/api"
)

const (
	// maxValues is the length of a list, as on its page.
	maxValues = 500

	// maxLabelWidth keeps a list within 80 columns. A longer label shifts only its own figures.
	maxLabelWidth = 56
)

// valueList is what stats --by shows.
type valueList struct {
	api.Period
	By      analytics.Dimension `json:"by"`
	Measure string              `json:"measure"`
	Total   int64               `json:"total"` // not the sum of the results, because a list counts for each of its items
	Results []listedValue       `json:"results"`
	More    bool                `json:"more,omitempty"`  // there are more than maxValues
	Today   *int64              `json:"today,omitempty"` // not in the total
}

// listedValue is a row of a list. Its key is the value to use in filters, and is empty for events without a value.
type listedValue struct {
	Key   string  `json:"key"`
	Label string  `json:"label"`
	Count int64   `json:"count"`
	Share float64 `json:"share"` // of the list's total, from 0 to 1

	Previous *int64 `json:"previous,omitempty"` // only in a list of owners, if the periods can be compared
}

// showList prints the values of --by in the period of a summary. reports is the path of the owner's reports.
func (c *statsCommand) showList(ctx context.Context, env *environment, name, reports string, query url.Values, s *api.SummaryReport) error {
	list, err := c.readList(ctx, reports, query, s)
	if refused, ok := errors.AsType[*api.Error](err); ok && len(refused.Errors) > 0 && refused.Errors[0].Field == "by" {
		return usage("--by: %s", strings.TrimPrefix(refused.Errors[0].Message, "contains an "))
	}
	if err != nil {
		return err
	}

	// Pixel views record a web page, but most downloads don't. If no download has one, the pages list views instead.
	if c.By == analytics.ByPage && c.Measure == "" && s.Measure == analytics.Downloads && !list.hasValues() {
		ofViews := *s
		ofViews.Measure, ofViews.Today = analytics.Views, nil
		views, err := c.readList(ctx, reports, query, &ofViews)
		if err != nil {
			return err
		}
		if views.hasValues() {
			list = views
		}
	}

	if c.By == analytics.ByOwner && s.Previous != nil {
		if err := c.addPrevious(ctx, reports, query, s, list); err != nil {
			return err
		}
	}

	if c.Output != "table" {
		return c.encode(env.stdout, list)
	}
	return writeList(env.stdout, name, list)
}

// addPrevious adds the counts of the period with which a summary compares.
func (c *statsCommand) addPrevious(ctx context.Context, reports string, query url.Values, s *api.SummaryReport, list *valueList) error {
	const allValues = 10_000
	earlier := &api.SummaryReport{TotalsReport: *s.Previous, Measure: s.Measure}

	var top api.TopReport
	if err := c.ask(ctx, http.MethodGet, reports+"/top", listQuery(query, earlier, c.By, allValues), nil, &top); err != nil {
		return err
	}
	for i, v := range list.Results {
		before := slicesx.Find(top.Results, func(row analytics.Row) bool { return row.Key == v.Key })
		list.Results[i].Previous = &before.Count
	}
	return nil
}

// readList returns the values of --by for the period and the measure of a summary.
func (c *statsCommand) readList(ctx context.Context, reports string, query url.Values, s *api.SummaryReport) (*valueList, error) {
	list := &valueList{Period: s.Period, By: c.By, Measure: string(s.Measure), Total: s.Count(), Today: s.Today}
	query = listQuery(query, s, c.By, maxValues+1)

	// A package's page counts its variables in events, update checks or downloads, whichever carry them.
	if c.By.IsVariable() && query.Has("package") && c.Measure == "" {
		var values api.ValuesReport
		if err := c.ask(ctx, http.MethodGet, reports+"/values", query, nil, &values); err != nil {
			return nil, err
		}
		if values.Counted != "" {
			list.setValues(values)
			return list, nil
		}
	}

	var top api.TopReport
	if err := c.ask(ctx, http.MethodGet, reports+"/top", query, nil, &top); err != nil {
		return nil, err
	}
	list.Period = top.Period
	list.setRows(top.Results)
	return list, nil
}

// setValues fills the list from the report on a variable.
func (l *valueList) setValues(v api.ValuesReport) {
	if v.Counted != l.Measure {
		l.Today = nil
	}
	l.Period, l.Measure, l.Total = v.Period, v.Counted, v.Count+v.Missing

	rows := v.Results
	if v.Missing > 0 {
		rows = append(rows, analytics.Row{Count: v.Missing})
		slices.SortStableFunc(rows, func(a, b analytics.Row) int { return cmp.Compare(b.Count, a.Count) })
	}
	l.setRows(rows)
}

func (l *valueList) setRows(rows []analytics.Row) {
	l.More, l.Results = len(rows) > maxValues, []listedValue{}
	for _, row := range rows[:min(len(rows), maxValues)] {
		share := float64(row.Count) / float64(max(l.Total, row.Count, 1)) // events may have arrived between the two reports
		l.Results = append(l.Results, listedValue{Key: row.Key, Label: labelOf(l.By, row), Count: row.Count, Share: share})
	}
}

func (l *valueList) hasValues() bool {
	return slices.ContainsFunc(l.Results, func(v listedValue) bool { return v.Key != "" })
}

func writeList(out io.Writer, name string, l *valueList) error {
	var b strings.Builder
	b.WriteString(heading(name, l.Period) + "\n\n")

	measure := strings.ReplaceAll(l.Measure, "_", " ")
	lines := [][4]string{{strings.ToUpper(string(l.By)), strings.ToUpper(measure), "SHARE"}}
	if variable, ok := strings.CutPrefix(string(l.By), "variable:"); ok {
		lines[0][0] = oneLine(variable) // case matters in its name
	}
	var sum int64
	for _, v := range l.Results {
		line := [4]string{oneLine(v.Label), display.Number(v.Count), display.Percent(v.Count, l.Total)}
		if v.Previous != nil {
			line[3] = "  (previous period: " + display.Number(*v.Previous) + ")"
		}
		lines = append(lines, line)
		sum += v.Count
	}
	if len(l.Results) > 0 {
		writeAligned(&b, lines)
		b.WriteString("\n")
	}

	fmt.Fprintf(&b, "Total %s: %s\n", measure, display.Number(l.Total))
	if l.Today != nil && *l.Today > 0 {
		fmt.Fprintf(&b, "Today so far: %s (not in this list)\n", display.Number(*l.Today))
	}
	if l.More {
		fmt.Fprintf(&b, "Only the %d most frequent values are listed.\n", maxValues)
	}
	if l.By.IsVariable() && sum > l.Total {
		b.WriteString("A list counts for each of its items, so the shares add up to more than 100%.\n")
	}
	if l.Measure == analytics.UpdateChecks && !l.hasValues() {
		b.WriteString("To list a variable of downloads, add --measure downloads.\n")
	}

	_, err := io.WriteString(out, b.String())
	return err
}

// writeAligned writes lines of a label, a count, a share and a remark, with the figures aligned on the right.
func writeAligned(w io.Writer, lines [][4]string) {
	var labelWidth, countWidth int
	for _, line := range lines {
		if n := uniseg.StringWidth(line[0]); n <= maxLabelWidth {
			labelWidth = max(labelWidth, n)
		}
		countWidth = max(countWidth, len(line[1]))
	}
	for _, line := range lines {
		padding := strings.Repeat(" ", max(labelWidth-uniseg.StringWidth(line[0]), 0)) // a character of Japanese takes two columns
		fmt.Fprintf(w, "%s%s  %*s  %5s%s\n", line[0], padding, countWidth, line[1], line[2], line[3])
	}
}
