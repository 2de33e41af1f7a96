package publiccounts

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/publiccounts/readings"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// Each function in this file fetches and parses the answer of one service.

// fetchDockerHub returns a repository's total number of pulls.
//
// https://docs.docker.com/reference/api/hub/latest/
func fetchDockerHub(ctx context.Context, c *client, of string) (answer, error) {
	var repository struct {
		Pulls *int64 `json:"pull_count"`
	}
	_, err := c.Get(ctx, "/v2/repositories/"+of+"/", &repository)
	if errors.Is(err, webapi.ErrMissing) { // the path above is deprecated, so try its replacement
		_, err = c.Get(ctx, "/v2/namespaces/"+strings.Replace(of, "/", "/repositories/", 1), &repository)
	}

	switch {
	case err != nil:
		return answer{}, err
	case repository.Pulls == nil:
		return answer{}, webapi.ErrFormat
	}
	return answer{Total: *repository.Pulls}, nil
}

// dailyCounts adds up the rows of an answer by day.
type dailyCounts map[readings.Date]int64

// oldestRow is the age of a day from which its row is a mistake.
const oldestRow = 20 * 366 * day

// add adds a row, unless its day is invalid or hasn't ended.
func (d dailyCounts) add(date string, downloads int64, now time.Time) {
	if t, err := time.Parse(time.DateOnly, date); err == nil && !t.Add(day).After(now) && now.Sub(t) < oldestRow {
		d[readings.DateOf(t)] += downloads
	}
}

// reading returns a reading that covers the days from the first row until yesterday. Without rows, it covers none.
func (d dailyCounts) reading(now time.Time) (r readings.Reading) {
	for _, date := range slices.Sorted(maps.Keys(d)) {
		r.Counts = append(r.Counts, readings.Count{Date: date, Downloads: d[date]})
	}
	if len(d) > 0 {
		r.From, r.To = r.Counts[0].Date, readings.DateOf(now)
	}
	return r
}

// errNoRows is returned if pypistats.org has no rows, and it is unknown whether PyPI has the project.
var errNoRows = errors.New("no rows")

// fetchPyPI returns the last 180 days, which is all that pypistats.org keeps. It answers 404 for a wrong name, and also for a project
// without downloads. Only PyPI can tell them apart.
//
// https://pypistats.org/api/
func fetchPyPI(ctx context.Context, c *client, of string) (answer, error) {
	var overall struct {
		Data []struct {
			Category  string `json:"category"`
			Date      string `json:"date"`
			Downloads int64  `json:"downloads"`
		} `json:"data"`
	}
	if _, err := c.Get(ctx, "/api/packages/"+url.PathEscape(of)+"/overall?mirrors=false", &overall); err != nil && !errors.Is(err, webapi.ErrMissing) {
		return answer{}, err
	}

	days := dailyCounts{}
	for _, row := range overall.Data {
		if row.Category == "without_mirrors" {
			days.add(row.Date, row.Downloads, c.now)
		}
	}
	if len(days) > 0 {
		return answer{Reading: days.reading(c.now)}, nil
	}

	index := *c.Client // PyPI has its own rate limit
	index.Until = time.Time{}
	switch _, err := index.Get(ctx, "https://pypi.org/pypi/"+url.PathEscape(of)+"/json", new(struct{})); {
	case errors.Is(err, webapi.ErrMissing):
		return answer{}, err
	case err != nil, c.hadDownloads:
		return answer{}, errNoRows
	}
	return answer{note: "pypistats.org has no downloads of this project yet. A new project appears there after a day or two."}, nil
}

// npmDays is how many days of counts npm provides: 18 months.
const npmDays = 540

// fetchNPM returns the daily counts up to yesterday. npm reports zero for a day until it publishes the count, which in rare cases
// takes weeks. So the 90 days before the last reading are read again.
//
// https://github.com/npm/registry/blob/main/docs/download-counts.md
func fetchNPM(ctx context.Context, c *client, of string) (answer, error) {
	from := timex.Latest(c.now.Add(-npmDays*day), timex.Earliest(c.lastRead, c.now).Add(-90*day))
	period := from.Format(time.DateOnly) + ":" + c.now.Add(-day).Format(time.DateOnly)

	var list struct {
		Downloads []struct {
			Day       string `json:"day"`
			Downloads int64  `json:"downloads"`
		} `json:"downloads"`
	}
	if _, err := c.Get(ctx, "/downloads/range/"+period+"/"+strings.ReplaceAll(url.PathEscape(of), "%2F", "/"), &list); err != nil {
		return answer{}, err
	}
	if list.Downloads == nil {
		return answer{}, webapi.ErrFormat
	}

	days := dailyCounts{}
	for _, row := range list.Downloads {
		days.add(row.Day, row.Downloads, c.now)
	}
	return answer{Reading: days.reading(c.now)}, nil
}

// fetchHomebrew returns the installs of the last 30, 90 and 365 days.
//
// https://formulae.brew.sh/docs/api/
func fetchHomebrew(ctx context.Context, c *client, of string) (answer, error) {
	var formula struct {
		Analytics struct {
			Install map[string]map[string]int64 `json:"install"` // by period and command, such as "rocket --HEAD"
		} `json:"analytics"`
		Generated string `json:"generated_date"`
	}
	if _, err := c.Get(ctx, "/"+url.PathEscape(of)+".json", &formula); err != nil {
		return answer{}, err
	}
	if formula.Analytics.Install == nil {
		return answer{}, webapi.ErrFormat
	}

	end := c.now
	if t, err := time.Parse(time.DateOnly, formula.Generated); err == nil && t.Before(end) && end.Sub(t) < oldestRow {
		end = t
	}
	sum := func(period string) (n int64) {
		for _, count := range formula.Analytics.Install[period] {
			n += count
		}
		return n
	}
	return answer{Reading: readings.OfSums(readings.DateOf(end), sum("30d"), sum("90d"), sum("365d"))}, nil
}

// cratesDays is how many days crates.io publishes, including today.
const cratesDays = 90

// fetchCrates returns the total, the counts of versions, and the last days. crates.io leaves out the days without downloads.
//
// https://crates.io/data-access
func fetchCrates(ctx context.Context, c *client, of string) (answer, error) {
	var about struct {
		Crate struct {
			Downloads *int64 `json:"downloads"`
		} `json:"crate"`
		Versions []struct {
			Number    string `json:"num"`
			Downloads int64  `json:"downloads"`
		} `json:"versions"`
	}
	path := "/api/v1/crates/" + url.PathEscape(of)
	if _, err := c.Get(ctx, path, &about); err != nil {
		return answer{}, err
	}

	type row struct {
		Date      string `json:"date"`
		Downloads int64  `json:"downloads"`
	}
	var recent struct {
		Latest []row `json:"version_downloads"` // separate daily counts for each of the latest five versions
		Meta   struct {
			Others []row `json:"extra_downloads"`
		} `json:"meta"`
	}
	if _, err := c.Get(ctx, path+"/downloads", &recent); err != nil {
		return answer{}, err
	}
	if about.Crate.Downloads == nil || recent.Latest == nil {
		return answer{}, webapi.ErrFormat
	}

	days := dailyCounts{}
	for _, row := range append(recent.Latest, recent.Meta.Others...) {
		days.add(row.Date, row.Downloads, c.now)
	}

	today := readings.DateOf(c.now)
	a := answer{Total: *about.Crate.Downloads, From: today - cratesDays + 1, To: today, Counts: days.reading(c.now).Counts, versions: map[string]int64{}}
	for _, v := range about.Versions[:min(len(about.Versions), maxVersions)] {
		a.versions[v.Number] = v.Downloads
	}
	return a, nil
}
