package operate

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/ui/figures"
)

// seriesColumns has the positions of a result's time, label and number.
type seriesColumns struct{ time, label, number int }

// columnOrders are all orders of the first three columns, the most likely one first.
var columnOrders = []seriesColumns{{0, 1, 2}, {1, 0, 2}, {0, 2, 1}, {2, 0, 1}, {1, 2, 0}, {2, 1, 0}}

// newLineChart returns the chart of a result whose first three columns are a time, a label and a
// number, or that has one number for each time. It returns nil for other results.
func newLineChart(result *sql.Page, query string) *figures.SampleChart {
	layouts := timeLayouts(query)
	for _, at := range columnOrders {
		samples := at.samples(result, layouts)
		if samples == nil {
			continue
		}

		description := fmt.Sprintf("%s by %s and %s; the table has the same data", result.Columns[at.number].Name, result.Columns[at.time].Name, result.Columns[at.label].Name)
		return figures.NewSampleChart(description, samples)
	}
	return newSingleLine(result, layouts)
}

// newSingleLine returns the chart of a result whose rows are named by times, or nil.
func newSingleLine(result *sql.Page, layouts []string) *figures.SampleChart {
	name, number, ok := nameAndNumber(result)
	if !ok {
		return nil
	}

	label := result.Columns[number].Name
	samples := readSamples(result, layouts, name, number, func([]*string) string { return label })
	if samples == nil {
		return nil
	}
	return figures.NewSampleChart(label+" by "+result.Columns[name].Name+"; the table has the same data", samples)
}

// samples returns the rows that have a time, or nil if the columns aren't in this order.
func (at seriesColumns) samples(result *sql.Page, layouts []string) []figures.Sample {
	if len(result.Columns) < 3 || !sql.Numeric(result.Columns[at.number].Type) {
		return nil
	}

	samples := readSamples(result, layouts, at.time, at.number, func(row []*string) string { return cellLabel(row[at.label]) })
	times, labels := map[time.Time]bool{}, map[string]bool{}
	for _, s := range samples {
		times[s.Time], labels[s.Label] = true, true
	}

	// "day, status, requests" is a set of labeled series, but other results only look like one. In "day, downloads, views" and
	// "day, downloads, weekday", no time repeats, so there is just one series. In "company, last_day, downloads", no label
	// repeats, so the result is a plain list.
	isDoubtful := sql.Numeric(result.Columns[at.label].Type) || at.label > at.number
	isOneSeries := isDoubtful && len(times) == len(samples)
	isList := at.time > 0 && len(labels) == len(samples)
	if isOneSeries || isList {
		return nil
	}
	return samples
}

// readSamples returns the rows that have a time, or nil if the time's column has other values.
func readSamples(result *sql.Page, layouts []string, timeColumn, numberColumn int, label func(row []*string) string) (samples []figures.Sample) {
	for _, row := range result.Rows {
		if row[timeColumn] == nil { // such as the total of a ROLLUP
			continue
		}
		t, ok := cellTime(*row[timeColumn], layouts)
		if !ok {
			return nil
		}
		samples = append(samples, figures.Sample{Time: t, Label: label(row), Value: cellNumber(row[numberColumn])})
	}
	return samples
}

// timeLayouts returns the formats of dates, timestamps, and the usual results of strftime.
func timeLayouts(query string) []string {
	layouts := []string{time.DateOnly, time.RFC3339, time.DateTime, "2006-01-02 15:04"}
	if strings.Contains(query, "%Y-%m'") { // otherwise, "2026-08" may be a week
		layouts = append(layouts, "2006-01")
	}
	return layouts
}

func cellTime(cell string, layouts []string) (time.Time, bool) {
	for _, layout := range layouts {
		t, err := time.Parse(layout, cell)
		if err == nil {
			return t.UTC(), true
		}
	}
	return time.Time{}, false
}

func cellLabel(cell *string) string {
	if cell == nil {
		return "NULL"
	}
	return cmp.Or(*cell, "(empty)")
}

// cellNumber parses a number. NULL becomes NaN.
func cellNumber(cell *string) float64 {
	if cell == nil {
		return math.NaN()
	}
	v, err := strconv.ParseFloat(*cell, 64)
	if err != nil {
		return math.NaN()
	}
	return v
}
