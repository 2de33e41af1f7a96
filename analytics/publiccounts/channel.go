package publiccounts

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/timex"
	"github.com/tallygate/tallygate/routing/event/variables"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
)

// Channel is a service that publishes download counts.
type Channel struct {
	Key    string // the prefix of the IDs of this channel's counters
	Name   string
	Counts string // what the service counts, as sentences
	Totals bool   // the service publishes an all-time total

	// onlyTotals means that days are derived from readings of the total, so the first and the last one are incomplete.
	onlyTotals bool

	hint string // follows the message that a name wasn't found; may be empty
	page string // URL prefix of the service's public pages; [Source.Of] is appended
	api  string // URL of the API
	read func(ctx context.Context, c *client, of string, h *History, now time.Time) error
}

var (
	gitHub = &Channel{
		Key: "github", Name: "GitHub releases", page: "https://github.com/", api: "https://api.github.com",
		Counts: "Requests for files of releases, without source code archives, checksums, signatures and the feeds of updaters. GitHub may list only the newest 1,000 releases. It publishes totals, so days are known from the first reading on.",
		Totals: true, onlyTotals: true, read: countGitHub,
	}
	dockerHub = &Channel{
		Key: "dockerhub", Name: "Docker Hub", page: "https://hub.docker.com/r/", api: "https://hub.docker.com",
		Counts: "Requests for manifests, including those of mirrors and automated checks. Docker Hub publishes a total, so days are known from the first reading on.",
		Totals: true, onlyTotals: true, read: readDockerHub,
	}
	pypi = &Channel{
		Key: "pypi", Name: "PyPI", page: "https://pypi.org/project/", api: "https://pypistats.org",
		Counts: "Downloads of files from PyPI, without known mirrors, as published by pypistats.org.",
		read:   readPyPI,
	}
	npm = &Channel{
		Key: "npm", Name: "npm", page: "https://www.npmjs.com/package/", api: "https://api.npmjs.org",
		Counts: "Downloads of package archives from the npm registry, including those of mirrors and build servers.",
		read:   readNPM,
	}
	homebrew = &Channel{
		Key: "homebrew", Name: "Homebrew", page: "https://formulae.brew.sh/formula/", api: "https://formulae.brew.sh/api/formula",
		Counts: brewCounts, read: readHomebrew, hint: " For a cask, add --cask to the command.",
	}
	homebrewCask = &Channel{
		Key: "homebrew-cask", Name: "Homebrew Cask", page: "https://formulae.brew.sh/cask/", api: "https://formulae.brew.sh/api/cask",
		Counts: brewCounts, read: readHomebrew,
	}
	crates = &Channel{
		Key: "crates", Name: "crates.io", page: "https://crates.io/crates/", api: "https://crates.io",
		Counts: "Downloads of crate files, including those of mirrors and build servers.",
		Totals: true, read: readCrates,
	}
)

const brewCounts = "Installs by people who let Homebrew collect analytics. Homebrew publishes sums of 30, 90 and 365 days, which are divided evenly among the days."

// channels lists every supported channel.
var channels = []*Channel{gitHub, dockerHub, pypi, npm, homebrew, homebrewCask, crates}

// maxParts is the maximum number of release files whose last count is stored. Downloads of older files are no longer counted.
const maxParts = 20_000

var errEmpty = errors.New("nothing to count")

// countGitHub counts the downloads of all release files. It compares each file with that file's last count instead of comparing
// totals, because a replaced file gets a new ID and starts at zero, and a deleted file is no longer listed.
func countGitHub(ctx context.Context, c *client, of string, h *History, now time.Time) error {
	list, err := c.releases(ctx, c.Client, releases.Project("https://github.com/"+of))
	if err != nil {
		return err
	}
	parts := map[int64]int64{}
	for _, r := range list {
		for _, a := range r.Files {
			parts[a.ID] = a.Downloads
		}
	}
	if h.Read.IsZero() && len(parts) > 0 {
		if former := c.former(parts); former != nil {
			*h = *former
		}
	}
	clear(parts)
	added, versions, all := int64(0), map[string]int64{}, h.Versions == nil
	var undivided int64 // the part of the total that has yet to be divided among the platforms
	if h.Platforms == nil {
		undivided = h.Total
	}

	for _, r := range list {
		for _, a := range r.Files {
			last, known := h.Parts[a.ID]
			if _, twice := parts[a.ID]; twice {
				continue // a release was published while the pages were read
			}
			parts[a.ID] = max(a.Downloads, last)
			if !isDownload(a.Name) {
				continue
			}

			earlier := min(last, undivided)
			undivided -= earlier
			h.countPlatform(a.Name, earlier)

			// An old asset that was missing from the last listing, for example because its release was hidden, has already been
			// counted.
			if known || h.Read.IsZero() || a.Uploaded.After(h.Read) || r.Published.After(h.Read) {
				added += parts[a.ID] - last
				versions[r.Tag] += parts[a.ID] - last
				h.countPlatform(a.Name, parts[a.ID]-last)
			}
			if all && known {
				versions[r.Tag] += last
			}
		}
	}
	if ids := slices.Sorted(maps.Keys(parts)); len(ids) > maxParts {
		for _, id := range ids[:len(ids)-maxParts] {
			delete(parts, id)
		}
	}
	h.count(added, now)
	h.Parts = parts
	for tag, n := range versions {
		h.version(tag, h.Versions[tag]+n)
	}
	if h.Total == 0 && len(parts) == 0 {
		return errEmpty
	}
	return nil
}

// isDownload reports whether the gateway would count a request for this release file as a download. It makes an exception for
// .zsync files, which it leaves out: GitHub's count for them includes mere checks for updates, and GitHub already counts the
// requests for parts of the file that a .zsync file describes.
func isDownload(name string) bool {
	_, audience := variables.Classify(variables.File{Path: releasePath(name), Chosen: true})
	return name == "" || audience != variables.Nobody && !strings.HasSuffix(name, ".zsync")
}

// readDockerHub reads a repository's total number of pulls.
//
// https://docs.docker.com/reference/api/hub/latest/
func readDockerHub(ctx context.Context, c *client, of string, h *History, now time.Time) error {
	var repository struct {
		Pulls *int64 `json:"pull_count"`
	}
	_, err := c.Get(ctx, "/v2/repositories/"+of+"/", &repository)
	if errors.Is(err, webapi.ErrMissing) { // the path above is deprecated, so try its replacement
		_, err = c.Get(ctx, "/v2/namespaces/"+strings.Replace(of, "/", "/repositories/", 1), &repository)
	}
	if err == nil && repository.Pulls == nil {
		err = webapi.ErrFormat
	}
	if err != nil {
		return err
	}
	h.count(max(*repository.Pulls-h.Total, 0), now)
	return nil
}

// readPyPI reads the last 180 days, which is all that pypistats.org keeps.
//
// https://pypistats.org/api/
func readPyPI(ctx context.Context, c *client, of string, h *History, now time.Time) error {
	var answer struct {
		Data []struct {
			Category  string `json:"category"`
			Date      string `json:"date"`
			Downloads int64  `json:"downloads"`
		} `json:"data"`
	}
	if _, err := c.Get(ctx, "/api/packages/"+url.PathEscape(of)+"/overall?mirrors=false", &answer); err != nil {
		return err
	}

	days := map[time.Time]int64{}
	for _, d := range answer.Data {
		if t, err := time.Parse(time.DateOnly, d.Date); err == nil && d.Category == "without_mirrors" && t.Before(now) {
			days[t] = d.Downloads
		}
	}

	h.setWithQuietDays(days, now)
	return nil
}

// setWithQuietDays stores the counts of some days, and zero for those days between and after them that were probably quiet.
func (h *History) setWithQuietDays(days map[time.Time]int64, now time.Time) {
	addQuietDays(days, now)
	for t, downloads := range days {
		h.set(t, downloads)
	}
}

// addQuietDays adds zeros to the days with downloads. pypistats.org and npm report a day without downloads like one that
// they have missed or not yet published. So a day stays unknown if the rows before it make zero implausible.
func addQuietDays(days map[time.Time]int64, now time.Time) {
	const (
		week      = 7
		steadyDay = 20   // downloads on a usual day, if the project has had no quiet day for a week
		busyDay   = 1000 // or in any case
	)
	if len(days) == 0 {
		return
	}

	dates := slices.SortedFunc(maps.Keys(days), time.Time.Compare)
	last := timex.Latest(dates[len(dates)-1], now.Truncate(day).Add(-3*day)) // the last two days may not be published yet

	var recent []int64 // the rows since the last quiet day, for a week at most
	for t := dates[0]; !t.After(last); t = t.Add(day) {
		if downloads, ok := days[t]; ok {
			recent = append(recent[max(len(recent)-week+1, 0):], downloads)
			continue
		}

		var usual int64
		if len(recent) > 0 {
			usual = slices.Sorted(slices.Values(recent))[len(recent)/2]
		}
		if isMissed := usual >= busyDay || usual >= steadyDay && len(recent) == week; !isMissed {
			days[t], recent = 0, nil
		}
	}
}

// npmDays is how many days of counts npm provides: 18 months.
const npmDays = 540

// readNPM reads the daily counts up to yesterday. npm reports zero for a day until it publishes the count, which in rare cases
// takes weeks. So the 30 days before the last reading are read again.
//
// https://github.com/npm/registry/blob/main/docs/download-counts.md
func readNPM(ctx context.Context, c *client, of string, h *History, now time.Time) error {
	from := now.Add(-npmDays * day)
	from = timex.Latest(from, h.Read.Add(-30*day))
	var answer struct {
		Downloads []struct {
			Day       string `json:"day"`
			Downloads int64  `json:"downloads"`
		} `json:"downloads"`
	}
	period := from.UTC().Format(time.DateOnly) + ":" + now.Add(-day).UTC().Format(time.DateOnly)
	if _, err := c.Get(ctx, "/downloads/range/"+period+"/"+strings.ReplaceAll(url.PathEscape(of), "%2F", "/"), &answer); err != nil {
		return err
	}

	days, start := map[time.Time]int64{}, now
	for _, d := range answer.Downloads {
		if t, err := time.Parse(time.DateOnly, d.Day); err == nil {
			start = timex.Earliest(start, t)
			if d.Downloads > 0 {
				days[t] = d.Downloads
			}
		}
	}

	// The week before the answer tells whether its first zeros are plausible. At the first reading, they are.
	before := report.Span{From: start.Add(-7 * day), To: start}
	for i, n := range h.Days {
		if t := h.First.Add(time.Duration(i) * day); n >= 0 && before.Contains(t) {
			days[t] = n
		}
	}
	isFirstReading := len(h.Days) == 0 && start.Before(now)
	if _, hasDownloads := days[start]; isFirstReading && !hasDownloads {
		days[start] = 0
	}

	h.setWithQuietDays(days, now)
	return nil
}

// readHomebrew reads the total installs of the last 30, 90 and 365 days, and spreads them over the daily counts in h. It
// overwrites the last 30 days, so that their sum matches Homebrew's total. It sets older days only if they have no count yet.
//
// https://formulae.brew.sh/docs/api/
func readHomebrew(ctx context.Context, c *client, of string, h *History, now time.Time) error {
	var answer struct {
		Analytics struct {
			Install map[string]map[string]int64 `json:"install"` // by period and command, such as "rocket --HEAD"
		} `json:"analytics"`
		Generated string `json:"generated_date"`
	}
	if _, err := c.Get(ctx, "/"+url.PathEscape(of)+".json", &answer); err != nil {
		return err
	}
	if answer.Analytics.Install == nil {
		return webapi.ErrFormat
	}
	end := now.Truncate(day)
	if t, err := time.Parse(time.DateOnly, answer.Generated); err == nil && t.Before(end) {
		end = t
	}
	sum := func(period string) (n int64) {
		for _, count := range answer.Analytics.Install[period] {
			n += count
		}
		return n
	}
	month, quarter, year := sum("30d"), sum("90d"), sum("365d")
	h.spread(month, end.Add(-30*day), end, true)
	if quarter > month {
		h.spread(quarter-month, end.Add(-90*day), end.Add(-30*day), false)
	}
	if year > quarter && quarter > 0 {
		h.spread(year-quarter, end.Add(-365*day), end.Add(-90*day), false)
	}
	return nil
}

// readCrates reads the total, the counts of versions, and the last 90 days, which is all that crates.io publishes. The response
// omits days without downloads, so those are set to zero. Today is skipped, because its count isn't complete.
//
// https://crates.io/data-access
func readCrates(ctx context.Context, c *client, of string, h *History, now time.Time) error {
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
		return err
	}
	if about.Crate.Downloads == nil {
		return webapi.ErrFormat
	}
	type dated struct {
		Date      string `json:"date"`
		Downloads int64  `json:"downloads"`
	}
	var recent struct {
		Latest []dated `json:"version_downloads"` // separate daily counts for each of the latest five versions
		Meta   struct {
			Others []dated `json:"extra_downloads"`
		} `json:"meta"`
	}
	if _, err := c.Get(ctx, path+"/downloads", &recent); err != nil {
		return err
	}
	days, first := map[time.Time]int64{}, now
	for _, d := range append(recent.Latest, recent.Meta.Others...) {
		if t, err := time.Parse(time.DateOnly, d.Date); err == nil {
			days[t] += d.Downloads
			first = timex.Earliest(first, t)
		}
	}
	for t := first; t.Before(now.Truncate(day)); t = t.Add(day) {
		h.set(t, days[t])
	}
	h.Total = max(h.Total, *about.Crate.Downloads)
	for _, v := range about.Versions {
		h.version(v.Number, max(v.Downloads, h.Versions[v.Number]))
	}
	return nil
}
