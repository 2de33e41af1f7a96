package adoption

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

// maxRecorded is the number of versions whose downloads count toward shares.
const maxRecorded = 1000

// Shares holds seven days of downloads, by version. A longer period would understate a new release.
type Shares struct {
	Days      report.Span
	Dates     string // "25–31 Dec"
	IsCurrent bool   // the days end with yesterday or today
	Total     int64

	versions []report.Row
}

// LastWeek returns the last seven whole days (UTC) up to the end of the period, or up to the end of yesterday if that is earlier.
func LastWeek(period report.Span, now time.Time) report.Span {
	end := timex.Earliest(report.UTCDays(period, now).To, report.DaysAfter(now.UTC(), 0))
	return report.Span{From: report.DaysAfter(end, -week), To: end}
}

// ReadShares returns each version's share in the same seven days that [Spread] looks at, with the query's filters. If those days
// have no downloads and the period includes today, as on a project's first day, the seven days end with today.
func ReadShares(ctx context.Context, reports *report.Client, p *catalog.Package, q report.Query, now time.Time) (Shares, error) {
	read := func(days report.Span) (Shares, error) {
		q := q
		q.From, q.To, q.Zone = days.From, days.To, time.UTC
		rows, err := reports.Top(ctx, q, report.ReleaseDimension(p), maxRecorded)

		s := Shares{Days: days, Dates: display.Dates(days.From, days.To), IsCurrent: !days.To.Before(report.DaysAfter(now.UTC(), 0)), versions: rows}
		for _, row := range rows {
			s.Total += row.Count
		}
		return s, err
	}

	s, err := read(LastWeek(q.Period(), now))
	if err != nil || s.Total > 0 || !q.Period().Contains(now) {
		return s, err
	}
	return read(report.Span{From: report.DaysAfter(now.UTC(), 1-week), To: report.DaysAfter(now.UTC(), 1)})
}

// Count returns the downloads of a package's release.
func (s Shares) Count(rows withdraw.Rows, version string) (n int64) {
	for _, row := range s.versions {
		if rows.Counts(version, row.Key) {
			n += row.Count
		}
	}
	return n
}

// Percent returns the share of a package's release, or a dash if nothing was downloaded.
func (s Shares) Percent(rows withdraw.Rows, version string) string {
	if s.Total == 0 {
		return "–"
	}
	return display.Percent(s.Count(rows, version), s.Total)
}

// Headline returns a sentence about the highest stable release that was downloaded in the seven days and isn't withdrawn. It is
// empty if there are too few downloads. The releases must be sorted with the highest version first.
func (s Shares) Headline(p *catalog.Package, listed []withdraw.Release) string {
	if s.Total < minDownloads {
		return ""
	}

	days := "the last seven days"
	if !s.IsCurrent {
		days += " of this period"
	}

	rows := withdraw.NewRows(p, listed)
	for _, r := range listed {
		if isStable(r) && versioning.Withdrawal(p, r.Version) == nil && s.Count(rows, r.Version) > 0 {
			return r.Version + " has " + s.Percent(rows, r.Version) + " of the downloads in " + days + "."
		}
	}
	return ""
}
