package notify

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/trend"
)

// Unusual has the downloads of a day with many more or fewer than usual.
type Unusual struct {
	Day     string  `json:"day"` // as 2026-12-14
	Measure string  `json:"measure"`
	Count   int64   `json:"count"`
	Usual   int64   `json:"usual"` // median of the same weekday
	Moved   []Moved `json:"moved"` // what changed most, compared with the week before
}

// Moved is a version, country or the like whose count has changed.
type Moved struct {
	Name     string `json:"name"`
	Count    int64  `json:"count"`
	Previous int64  `json:"previous"` // a week before
}

// Limits of usual downloads. Small numbers vary by chance, and a growing package isn't unusual.
const (
	comparedWeeks  = 8
	minWeeks       = 4  // for a new package
	minDifference  = 50 // downloads
	minTimes       = 2  // as many, or as few
	movedAtLeast   = 5  // a value is mentioned for a fifth of the difference
	companiesShown = 10
	maxCompanies   = 200 // that are checked
)

// compareWithMedian returns the median of earlier counts of a weekday, the most recent first. It is
// false if the new count is unusual. One earlier count may have been exceptional.
func compareWithMedian(n int64, earlier []int64) (median int64, ok bool) {
	for len(earlier) > 0 && earlier[len(earlier)-1] == 0 {
		earlier = earlier[:len(earlier)-1] // before the first download
	}
	if len(earlier) < minWeeks {
		return 0, true
	}
	sorted := slices.Sorted(slices.Values(earlier))
	last := len(sorted) - 1
	median = (sorted[last/2] + sorted[(last+1)/2]) / 2
	more := n > sorted[last-1] && n >= minTimes*median && n-median >= minDifference
	fewer := n < sorted[1] && minTimes*n <= median && median-n >= minDifference
	return median, !more && !fewer
}

// checkDownloads returns a message if yesterday's downloads were unusual, unless the subscriber
// already knows.
func (s *Service) checkDownloads(ctx context.Context, sub *Subscription, about subject) ([]Message, error) {
	today := s.opts.Now().UTC().Truncate(day)
	yesterday := today.Add(-day)
	days, err := s.days(ctx, s.query(about, yesterday.AddDate(0, 0, -7*comparedWeeks), today))
	if err != nil {
		return nil, err
	}
	n := days[len(days)-1]
	var earlier []int64
	for i := len(days) - 8; i >= 0; i -= 7 {
		earlier = append(earlier, days[i])
	}
	median, ok := compareWithMedian(n, earlier)
	if ok {
		return nil, nil
	}
	direction := "more"
	if n < median {
		direction = "fewer"
	}
	last := sub.Unusual[direction]
	u := &Unusual{Count: n, Usual: median}
	if today.Sub(last) > unusualQuiet {
		if u.Moved, err = s.explainDifference(ctx, about, yesterday, n-median); err != nil {
			return nil, err
		}
	}
	if sub.Unusual == nil {
		sub.Unusual = make(map[string]time.Time)
	}
	sub.Unusual[direction] = today
	if today.Sub(last) <= unusualQuiet {
		return nil, nil
	}
	return []Message{s.unusual(about, yesterday, u)}, nil
}

// explainDifference returns what explains most of a difference.
func (s *Service) explainDifference(ctx context.Context, about subject, at time.Time, difference int64) ([]Moved, error) {
	var list []Moved
	dimensions := []report.Dimension{report.ByVersion, report.ByCountry, report.ByClient, report.ByCompany}
	if about.packageID == "" {
		dimensions[0] = report.ByPackage
	}
	changes, err := s.opts.Reports.Changes(ctx, s.query(about, at, at.Add(day)), at.AddDate(0, 0, -7), at.AddDate(0, 0, -6), dimensions, 1)
	if err != nil {
		return nil, err
	}
	for _, by := range dimensions {
		if !changes[by].Compared {
			continue
		}
		for _, c := range changes[by].Moved {
			if moved := c.Count - c.Before; c.Key == "" || c.Key == report.Others || movedAtLeast*moved/difference < 1 {
				continue
			}
			name := display.Name(string(by), cmp.Or(c.Label, c.Key))
			if by == report.ByVersion || by == report.ByClient {
				name = string(by) + " " + name
			}
			list = append(list, Moved{name, c.Count, c.Before})
			break
		}
	}
	return list, nil
}

// unusual returns the message about a day.
func (s *Service) unusual(about subject, at time.Time, u *Unusual) Message {
	m := newMessage(UnusualDownloads, about, s.opts.Now())
	m.Unusual = u
	u.Day, u.Measure = at.Format(time.DateOnly), string(s.query(about, at, at).Measure)
	switch change := trend.Between(float64(u.Count), float64(u.Usual)); change.Kind {
	case trend.Started:
		m.Title = about.name + ": " + countInWords(u.Count, u.Measure) + ", usually none"
	case trend.Multiplied:
		m.Title = about.name + ": " + display.Number(change.Times) + " times as many " + u.Measure + " as usual"
	case trend.Rose:
		m.Title = about.name + ": " + change.Text() + " more " + u.Measure + " than usual"
	default:
		m.Title = about.name + ": " + change.Text() + " fewer " + u.Measure + " than usual"
	}
	m.Text = fmt.Sprintf("%s on %s. Typical for a %s: %s.", countInWords(u.Count, u.Measure), at.Format("Monday, 2 January 2006"), at.Weekday(), display.Number(u.Usual))
	for i, moved := range u.Moved {
		if i == 0 {
			m.Text += "\n\nBiggest changes since the week before:"
		}
		m.Text += "\n" + moved.Name + ": " + display.Number(moved.Count) + " instead of " + display.Number(moved.Previous)
	}
	return m
}

// checkCompanies returns a message about the companies whose first download was since a day.
func (s *Service) checkCompanies(ctx context.Context, about subject, since time.Time) ([]Message, error) {
	q := s.query(about, since, s.opts.Now().UTC().Truncate(day))
	filters := q.Filters
	q.Filters = append(slices.Clip(filters), report.Filter{Dimension: report.ByCompany, Values: []string{""}, Exclude: true})
	parts, err := s.opts.Reports.Breakdown(ctx, q, report.ByCompany, maxCompanies)
	if err != nil || len(parts) == 0 {
		return nil, err
	}
	names := report.Filter{Dimension: report.ByCompany}
	for _, part := range parts {
		names.Values = append(names.Values, part.Key)
	}
	q.From, q.To, q.Filters = time.Time{}, since, append(slices.Clip(filters), names)
	known, err := s.opts.Reports.Breakdown(ctx, q, report.ByCompany, len(parts))
	if err != nil {
		return nil, err
	}
	count := func(p report.Part) int64 { // without views of pixels
		if about.events {
			return p.Events
		}
		return p.Downloads
	}
	var list []Count
	for _, part := range parts {
		isPart := func(k report.Part) bool { return k.Key == part.Key && count(k) > 0 }
		if count(part) > 0 && !slices.ContainsFunc(known, isPart) {
			list = append(list, Count{Name: part.Key, Count: count(part), Domain: part.Domain})
		}
	}
	if len(list) == 0 {
		return nil, nil
	}
	return []Message{s.newCompanies(about, list)}, nil
}

// newCompanies returns the message about companies, most downloads first.
func (s *Service) newCompanies(about subject, list []Count) Message {
	m := newMessage(NewCompany, about, s.opts.Now())
	m.Companies = list
	m.Title = about.name + ": first downloads by " + list[0].Name
	if more := len(list) - 1; more > 0 {
		m.Title += " and " + display.Plural(int64(more), "other company", "other companies")
	}
	for i, c := range list {
		if i == companiesShown {
			m.Text += "\nand " + display.Number(int64(len(list)-i)) + " more"
			break
		}
		if i > 0 {
			m.Text += "\n"
		}
		m.Text += c.Name
		if c.Domain != "" {
			m.Text += " (" + c.Domain + ")"
		}
		m.Text += ": " + display.Number(c.Count)
	}
	return m
}
