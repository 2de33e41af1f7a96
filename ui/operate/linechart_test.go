package operate

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/sql"
)

// resultOf returns a result from the types of its columns and from rows of CSV, both separated by spaces.
func resultOf(types, rows string) *sql.Page {
	result := &sql.Page{}
	for kind := range strings.FieldsSeq(types) {
		result.Columns = append(result.Columns, sql.Column{Type: kind})
	}
	for text := range strings.FieldsSeq(rows) {
		row := make([]*string, len(result.Columns))
		for i, cell := range strings.Split(text, ",") {
			if cell != "NULL" {
				row[i] = &cell
			}
		}
		result.Rows = append(result.Rows, row)
	}
	return result
}

// drawn returns the horizontal axis and the lines of a result's chart. Both are empty if the result has no chart.
func drawn(result *sql.Page) (axis string, lines []string) {
	c := newLineChart(result, "strftime(day, '%Y-%m')")
	if c == nil {
		return "", nil
	}
	for _, l := range c.Chart.Lines {
		lines = append(lines, l.Label+"="+strings.Join(l.Texts, ","))
	}
	return strings.Join(c.Chart.Data.Short, ","), lines
}

func TestResultsAreDrawnAsSeries(t *testing.T) {
	const counts, means = "DATE VARCHAR BIGINT", "DATE VARCHAR DOUBLE"
	for _, c := range []struct {
		name, types, rows string
		axis              string
		lines             []string // LABEL=VALUES
	}{
		{
			name: "unsorted with gaps", types: counts, rows: "2026-03-05,a,1 2026-03-02,NULL,7 2026-03-03,a,2",
			axis: "2 Mar,3 Mar,4 Mar,5 Mar", lines: []string{"NULL=7,,,", "a=,2,,1"},
		},
		{
			name: "NULL isn't zero", types: counts, rows: "2026-03-02,a,NULL 2026-03-03,a,0 NULL,a,9",
			axis: "2 Mar,3 Mar", lines: []string{"a=,0"},
		},
		{
			name: "a missing mean isn't zero", types: means, rows: "2026-03-02,a,0.25 2026-03-03,a,+Inf 2026-03-05,a,-1.5",
			axis: "2 Mar,3 Mar,4 Mar,5 Mar", lines: []string{"a=0.25,,,−1.5"},
		},
		{
			name: "hours", types: "TIMESTAMP VARCHAR HUGEINT", rows: "2026-03-02T23:00:00Z,a,1 2026-03-03T00:00:00Z,a,2 2026-03-03T02:00:00Z,a,3",
			axis: "23:00,00:00,01:00,02:00", lines: []string{"a=1,2,,3"},
		},
		{
			name: "weeks", types: counts, rows: "2026-03-02,a,1 2026-03-09,a,2 2026-03-23,a,3",
			axis: "2 Mar,9 Mar,16 Mar,23 Mar", lines: []string{"a=1,2,,3"},
		},
		{
			name: "months as text, label first", types: "VARCHAR VARCHAR BIGINT", rows: "a,2025-12,1 a,2026-01,2 a,2026-03,3",
			axis: "Dec 2025,Jan 2026,Feb 2026,Mar 2026", lines: []string{"a=1,2,,3"},
		},
		{
			name: "a numeric label", types: "DATE INTEGER BIGINT", rows: "2026-03-02,302,5 2026-03-02,404,1 2026-03-03,302,4",
			axis: "2 Mar,3 Mar", lines: []string{"302=5,4", "404=1,"},
		},
		{
			name: "the six largest", types: counts, rows: "2026-03-02,a,1 2026-03-02,b,2 2026-03-02,c,3 2026-03-02,d,4 2026-03-02,e,5 2026-03-02,f,6 2026-03-03,g,-7",
			axis: "2 Mar,3 Mar", lines: []string{"g=,−7", "f=6,", "e=5,", "d=4,", "c=3,", "b=2,"},
		},
		{
			name: "sparse days without a label", types: "DATE BIGINT", rows: "2026-03-06,1 2026-03-02,5 2026-03-04,4",
			axis: "2 Mar,3 Mar,4 Mar,5 Mar,6 Mar", lines: []string{"=5,,4,,1"},
		},
		{
			name: "two numbers", types: "DATE BIGINT BIGINT", rows: "2026-03-02,5,1 2026-03-03,4,2",
			axis: "2 Mar,3 Mar", lines: []string{"=5,4"},
		},
		{
			name: "a remark after the number", types: "DATE BIGINT VARCHAR", rows: "2026-03-02,5,Mon 2026-03-03,4,Tue",
			axis: "2 Mar,3 Mar", lines: []string{"=5,4"},
		},
		{name: "a list with dates", types: "VARCHAR BIGINT DATE", rows: "a,5,2026-03-02 b,4,2026-03-03"},
		{name: "two rows for one point", types: counts, rows: "2026-03-02,a,1 2026-03-02,a,2 2026-03-03,a,3"},
		{name: "ungrouped times", types: "TIMESTAMP VARCHAR BIGINT", rows: "2026-03-02T00:00:01Z,a,1 2026-03-02T00:00:02Z,a,1 2026-03-09T00:00:00Z,a,1"},
		{name: "one day", types: counts, rows: "2026-03-02,a,1 2026-03-02,b,2"},
		{name: "no number", types: means, rows: "2026-03-02,a,NaN 2026-03-03,a,NULL"},
		{name: "no rows", types: counts, rows: ""},
	} {
		axis, lines := drawn(resultOf(c.types, c.rows))
		assert.Equal(t, c.axis, axis, "%s: horizontal axis", c.name)
		assert.Equal(t, c.lines, lines, "%s: lines", c.name)
	}
}

func TestLinesBreakAtMissingRows(t *testing.T) {
	c := newLineChart(resultOf("DATE VARCHAR BIGINT", "2026-03-02,a,4 2026-03-03,a,4 2026-03-05,a,2 2026-03-06,b,1"), "")
	l := c.Chart.Lines[0]
	assert.True(t, c.HasGaps, "the chart must report its gaps")
	assert.Equal(t, "M0 0L250 0", l.Path, "path through adjacent days")
	assert.Equal(t, "M750 102h0", l.Dots, "dot of the isolated day")
	assert.Equal(t, "last: 2", l.End.Value, "label at the end of the line")
}

func TestNumberedWeeksAreNotMonths(t *testing.T) {
	c := newLineChart(resultOf("VARCHAR VARCHAR BIGINT", "2026-02,a,4 2026-03,a,4"), "strftime(day, '%Y-%W')")
	if c != nil {
		t.Errorf("got a chart with the labels %q, want no chart", c.Chart.Data.Labels)
	}
}

func TestTheAxisOfSeriesFitsAnyNumbers(t *testing.T) {
	for _, c := range []struct {
		first, second, levels string
		percent               []int64 // of the height
	}{
		{first: "1", second: "2", levels: "0 1 2", percent: []int64{50, 100}},
		{first: "0.01", second: "0.03", levels: "0 0.01 0.02 0.03", percent: []int64{33, 100}},
		{first: "-15", second: "20", levels: "−20 −10 0 10 20", percent: []int64{12, 100}},
		{first: "-0.5", second: "-1", levels: "−1 −0.75 −0.5 −0.25 0", percent: []int64{50, 0}},
		{first: "0", second: "1.9e30", levels: "0 5e+29 1e+30 1.5e+30 2e+30", percent: []int64{0, 95}},
	} {
		chart := newLineChart(resultOf("DATE VARCHAR DOUBLE", "2026-03-02,a,"+c.first+" 2026-03-03,a,"+c.second), "").Chart

		var levels []string
		for _, l := range chart.Levels {
			levels = append(levels, l.Label)
		}
		var percent []int64
		for _, height := range chart.Lines[0].Values {
			percent = append(percent, 100*height/chart.Data.Top)
		}
		assert.Equal(t, c.levels, strings.Join(levels, " "), "levels for %s and %s", c.first, c.second)
		assert.Equal(t, c.percent, percent, "heights of %s and %s in percent", c.first, c.second)
	}
}
