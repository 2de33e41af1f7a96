package serve

import (
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/imageref"
)

// recentDays is the number of complete days (UTC) on the badge of a source without a total.
const recentDays = 30

// sourceFigure returns the figure of one of a package's sources of public counts, or false if the package doesn't show that source.
// It reads only the catalog, so it needs neither analytics nor the actor.
func (b *Badges) sourceFigure(p *catalog.Package, source string) (publiccounts.Figure, bool) {
	id, err := imageref.Source(source)
	if err != nil {
		return publiccounts.Figure{}, false
	}

	today := b.now().UTC().Truncate(24 * time.Hour)
	recent := report.Span{From: today.AddDate(0, 0, -recentDays), To: today}

	for _, f := range b.counters.ReportOn(slices.Values([]*catalog.Package{p}), recent, report.Span{}) {
		if f.ID() == id {
			return f, true
		}
	}
	return publiccounts.Figure{}, false
}

// sourceMessage returns the text for a source's figure, or "" if it is unknown. "12.3k+" means that some days are unknown.
func sourceMessage(f publiccounts.Figure) string {
	switch {
	case f.HasTotal():
		return display.Compact(f.Total) + " in total"
	case !f.IsKnown():
		return ""
	}

	text := display.Compact(f.Downloads)
	if f.KnownDays < recentDays {
		text += "+"
	}
	return text + " in the last " + display.Number(recentDays) + " days"
}
