package operate

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/sql"
	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestPositionOf(t *testing.T) {
	for _, c := range []struct {
		message, query string
		line, column   int
	}{
		{message: "Parser Error", query: "select"},
		{message: "x\n\nLINE 1: SELECT foo FROM events\n               ^", query: "SELECT foo FROM events", line: 1, column: 8},
		{message: "x\n\nLINE 3: ...ere bar = 1\n               ^", query: "select 1\nfrom events\nwhere x and where bar = 1", line: 3, column: 19},
		{message: "x\n\nLINE 1: é, foo\n           ^", query: "é, foo", line: 1, column: 4},
		{message: "x\n\nLINE 9: foo\n        ^", query: "foo"},
		{message: "x\n\nLINE 1: other\n        ^", query: "foo", line: 1, column: 1},
	} {
		line, column := positionOf(c.message, c.query)
		assert.Equal(t, c.line, line, "line of %q", c.message)
		assert.Equal(t, c.column, column, "column of %q", c.message)
	}
}

func TestShareIsRoundedDown(t *testing.T) {
	for _, c := range []struct {
		up, down int
		want     string
	}{{0, 0, "–"}, {1440, 0, "100%"}, {1439, 1, "99.93%"}, {129_599, 1, "99.99%"}, {1, 1, "50%"}, {0, 7, "0%"}} {
		if got := share(c.up, c.down); got != c.want {
			t.Errorf("share(%d, %d) = %s, want %s", c.up, c.down, got, c.want)
		}
	}
}

func TestDaysOfARegion(t *testing.T) {
	start := time.Date(2026, 11, 18, 0, 0, 0, 0, time.UTC)
	var region ServiceRegion
	var want []dayBar
	for i, c := range []struct {
		up, down     int
		class, title string
	}{
		{class: "day-unknown", title: "18 Nov: no data"},     // before the region existed
		{up: 1436, class: "day-good", title: "19 Nov: 100%"}, // a restart
		{up: 1435, class: "day-good", title: "20 Nov: 100%, 5 min without data"},
		{up: 1426, down: 14, class: "day-troubled", title: "21 Nov: 99.02%, 14 minutes down"},
		{up: 1425, down: 15, class: "day-bad", title: "22 Nov: 98.95%, 15 minutes down"},
		{up: 60, class: "day-good", title: "23 Nov: 100%"}, // today
	} {
		region.Days = append(region.Days, ServiceDay{start.AddDate(0, 0, i), c.up, c.down})
		want = append(want, dayBar{10 * i, c.class, c.title})
	}
	now := start.Add((5*24 + 1) * time.Hour)
	row := newRegionRow(region, now)
	assert.Equal(t, want, row.Bars, "bars of the days")
	assert.Equal(t, "99.50%", row.Share, "share of uptime")
	assert.Equal(t, "9 min", row.Gap, "time without data")

	rows := dayRows(&Service{now, []ServiceRegion{region}})
	require.Len(t, rows, 5, "the table must have a row for each known day")
	assert.Equal(t, 23, rows[0].Date.Day(), "day of the first row, which must be the newest")
}

func TestChartsOfQueryResults(t *testing.T) {
	result := func(types string, rows ...string) *sql.Page {
		p := new(sql.Page)
		for i, typ := range strings.Fields(types) {
			p.Columns = append(p.Columns, sql.Column{Name: string(rune('a' + i)), Type: typ})
		}
		for _, row := range rows {
			var cells []*string
			for cell := range strings.FieldsSeq(row) {
				cells = append(cells, map[bool]*string{true: &cell}[cell != "NULL"])
			}
			p.Rows = append(p.Rows, cells)
		}
		return p
	}
	got := newColumnChart(result("BIGINT VARCHAR DECIMAL(9,2) BIGINT", "7 x 2000 1", "7 NULL 500 1"))
	want := &columnChart{Label: "c by b", Top: "2,000", First: "x", Last: "NULL", Columns: []chartColumn{
		{"0.00", "0.00", "400.00", "100.00", "x: 2000"}, {"500.00", "75.00", "400.00", "25.00", "NULL: 500"},
	}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("column chart of the query's result: got %v, want %v", got, want)
	}

	var many []string
	for i := range mostColumns + 1 {
		many = append(many, strings.Repeat("x", i+1)+" 1")
	}
	for name, p := range map[string]*sql.Page{
		"one row":       result("VARCHAR BIGINT", "x 1"),
		"too many rows": result("VARCHAR BIGINT", many...),
		"no names":      result("BIGINT BIGINT", "1 1", "2 2"),
		"negative":      result("VARCHAR BIGINT", "x 1", "y -1"),
		"no height":     result("VARCHAR BIGINT", "x 0", "y NULL"),
	} {
		if c := newColumnChart(p); c != nil {
			t.Errorf("%s: got a chart", name)
		}
	}
}

func TestRequestsAreSummarized(t *testing.T) {
	created := &catalog.AuditEntry{Kind: catalog.KindPackage, Label: "acme/a", After: "{}"}
	entries := []*catalog.AuditEntry{
		created,
		{Kind: catalog.KindMembership, Label: "kim", After: "{}"},
		created,
		{Kind: catalog.KindPackage, Label: "acme/b", Before: "{}"},
	}
	if got, want := summarize(entries), "Created 2 packages, membership of kim and deleted package acme/b"; got != want {
		t.Errorf("summary of the audit entries: got %q, want %q", got, want)
	}
}
