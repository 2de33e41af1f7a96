package serve

import (
	"context"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
)

// kind is the number that a badge shows. The file of stored counts contains its text.
type kind string

const (
	installs  kind = "installs"  // downloads of all time, and events of event packages
	companies kind = "companies" // companies of the previous calendar month, in UTC

	installsByPeople     kind = "installs-by-people"
	installsByAutomation kind = "installs-by-automation"
)

// labels has the text on the left side of each kind.
var labels = map[kind]string{
	installs: "downloads", companies: "companies",
	installsByPeople: "downloads by people", installsByAutomation: "downloads by automation",
}

// senders are the kinds that count only downloads of one sender.
var senders = map[kind]string{installsByPeople: report.Person, installsByAutomation: report.Automation}

// sentBy returns the kind that counts only downloads of sender, or k if none exists.
func (k kind) sentBy(sender string) kind {
	for by, s := range senders {
		if k == installs && s == sender {
			return by
		}
	}
	return k
}

// message returns the text for a number. "12.3k+" means that the number is at least that.
func (k kind) message(r *reading) string {
	text := display.Compact(r.Count)
	if r.Partial {
		text += "+"
	}
	if k == companies {
		text += " last month"
	}
	return text
}

// fresh reports whether a reading is still up to date. The number of companies changes each month,
// and when late events arrive.
func (k kind) fresh(r *reading, now time.Time) bool {
	if r.Partial {
		return false
	}
	if k == companies {
		return !r.At.Before(month(now)) && now.Sub(r.At) < recountCompanies
	}
	return now.Sub(r.At) < recountEvery
}

// count queries the number for a package.
func (k kind) count(ctx context.Context, reports *report.Client, packageID string, now time.Time) (int64, error) {
	q := report.Query{PackageID: packageID}
	if k == companies {
		q.To = month(now)
		q.From = q.To.AddDate(0, -1, 0)
		t, err := reports.Totals(ctx, q)
		return t.Companies, err
	}
	if sender := senders[k]; sender != "" {
		q.Filters = []report.Filter{{Dimension: report.BySender, Values: []string{sender}}}
	}
	sum := int64(0)
	for _, q.Measure = range []report.Measure{report.Downloads, report.Events} {
		points, err := reports.Series(ctx, q, report.Month)
		if err != nil {
			return 0, err
		}
		for _, p := range points {
			sum += p.Count
		}
	}
	return sum, nil
}

// month returns the beginning of the calendar month, in UTC.
func month(t time.Time) time.Time {
	return report.Month.Start(t.UTC())
}
