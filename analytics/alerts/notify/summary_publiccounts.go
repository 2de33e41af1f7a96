package notify

import (
	"strings"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
)

// PublicCount is what one source has counted in the period of a summary.
type PublicCount struct {
	Source  string `json:"source"`  // such as github:acme/rocket
	Service string `json:"service"` // such as GitHub releases

	Downloads *int64 `json:"downloads,omitempty"` // of the known days; nil if there are none
	KnownDays int    `json:"known_days"`
	Estimated bool   `json:"estimated,omitempty"`
	Change    string `json:"change,omitempty"` // empty: not compared
	Total     *int64 `json:"total,omitempty"`  // of all time; nil if unknown
}

// topSources limits the sources in the text, because chat services reject long messages. The JSON has all of them.
const topSources = 20

// addPublicCounts adds the figure of each source to sum, and returns a paragraph with a line for each, or "".
func (s *Service) addPublicCounts(sum *Summary, q report.Query, p period) string {
	figures := s.opts.Counters.Report(s.opts.View(), q.OfPackages(), p.rule.Earlier(q.Period(), s.opts.Now()))
	switch {
	case len(figures) == 0:
		return ""
	case !publiccounts.Follows(q):
		return "\n\nThe counts of other services are left out, because they can be filtered only by package."
	}

	lines := []string{"\n\nDownloads that other services counted:"}
	for i, f := range figures {
		sum.PublicCounts = append(sum.PublicCounts, publicCountOf(f))
		if i < topSources {
			lines = append(lines, f.Name+" ("+f.Of+"): "+figureInWords(f, int(p.to.Sub(p.from)/day)))
		}
	}
	if more := len(figures) - topSources; more > 0 {
		lines = append(lines, "Not listed: "+display.Plural(int64(more), "source", "sources"))
	}
	return strings.Join(lines, "\n")
}

func publicCountOf(f publiccounts.Figure) PublicCount {
	c := PublicCount{Source: f.ID(), Service: f.Name, KnownDays: f.KnownDays, Estimated: f.Estimated, Change: f.Change.String()}
	if f.IsKnown() {
		c.Downloads = &f.Downloads
	}
	if total := f.Total; f.HasTotal() {
		c.Total = &total
	}
	return c
}

// figureInWords returns the figure of a period with the given number of days, such as "about 1,200 on 5 of 7 days (up 12%)".
func figureInWords(f publiccounts.Figure, days int) string {
	switch {
	case !f.IsKnown() && f.HasTotal():
		return "unknown for this period, " + display.Number(f.Total) + " of all time"
	case !f.IsKnown():
		return "unknown"
	}

	text := display.Number(f.Downloads)
	if f.Estimated {
		text = "about " + text
	}
	if f.KnownDays < days {
		text += " on " + display.Number(int64(f.KnownDays)) + " of " + display.Number(int64(days)) + " days"
	}
	if change := f.Change.String(); change != "" {
		text += " (" + change + ")"
	}
	return text
}
