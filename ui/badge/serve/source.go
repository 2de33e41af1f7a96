package serve

import (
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

	c, isShown := b.counters.Find(p, id)
	if !isShown {
		return publiccounts.Figure{}, false
	}
	return c.Figure(recent, report.Span{}, today), true
}

// sourceLabel returns the label for a source's figure. It names a repository that has several packages.
func (b *Badges) sourceLabel(p *catalog.Package, s publiccounts.Counter) string {
	if b.counters.IsShared(b.catalog().PackagesOf(p.Owner), p, s) {
		return labels[installs] + " of " + s.Of + " from " + s.Name
	}
	return labels[installs] + " from " + s.Name
}

// sourceMessage returns the text for a source's figure, or "" if it is unknown. "12.3k+" means that some days are unknown.
func sourceMessage(f publiccounts.Figure) string {
	var text string
	switch {
	case f.HasTotal():
		text = display.Compact(f.Total) + " in total"
	case !f.IsKnown():
		return ""
	case f.IsPartial():
		text = display.Compact(f.Downloads) + "+ in the last " + display.Number(recentDays) + " days"
	default:
		text = display.Compact(f.Downloads) + " in the last " + display.Number(recentDays) + " days"
	}

	if f.IsOverdue {
		text += ", as of " + f.Read.UTC().Format("2 Jan 2006")
	}
	return text
}
