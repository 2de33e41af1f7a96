package figures

import (
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
)

// preview is what an exclusion would take out of the statistics.
type preview struct {
	Total   string // "12 downloads and 1 view"; empty: nothing that counts
	Others  int64  // requests that don't count anyway
	Columns []string
	Days    []previewDay // those with counts, the newest first
}

type previewDay struct {
	Day    time.Time
	Counts []int64 // by column
}

// previewColumn is a figure of a preview.
type previewColumn struct {
	noun  string
	count func(report.PreviewDay) int64
}

var previewColumns = []previewColumn{
	{"download", func(d report.PreviewDay) int64 { return d.Downloads }},
	{"view", func(d report.PreviewDay) int64 { return d.Views }},
	{"event", func(d report.PreviewDay) int64 { return d.Events }},
	{"update check", func(d report.PreviewDay) int64 { return d.UpdateChecks }},
}

// newPreview leaves out the columns and days that have only zeros.
func newPreview(found report.Preview) preview {
	total := found.Total()
	columns := slices.DeleteFunc(slices.Clone(previewColumns), func(c previewColumn) bool { return c.count(total) == 0 })

	p := preview{Others: total.Requests}
	var totals []string
	for _, c := range columns {
		totals = append(totals, display.Plural(c.count(total), c.noun, c.noun+"s"))
		p.Columns = append(p.Columns, display.Capital(c.noun)+"s")
		p.Others -= c.count(total)
	}
	p.Total = display.Enumerate(totals, "and")

	for _, d := range slices.Backward(found.Days) {
		day := previewDay{Day: d.Day.UTC()}
		for _, c := range columns {
			day.Counts = append(day.Counts, c.count(d))
		}
		if sum(day.Counts) > 0 {
			p.Days = append(p.Days, day)
		}
	}
	return p
}
