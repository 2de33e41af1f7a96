package counters

import (
	"context"
	"errors"
	"maps"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/variables"
)

// Channel is a service that publishes download counts.
type Channel struct {
	Key    string // in the IDs of counters
	Name   string
	Counts string // what the service counts, as sentences
	Totals bool   // it publishes totals instead of the counts of days

	page string // URL of public pages, without the name
	api  string // URL of the API
	read func(ctx context.Context, c *client, of string, h *History, now time.Time) error
}

var (
	gitHub = &Channel{
		Key: "github", Name: "GitHub releases", page: "https://github.com/", api: "https://api.github.com",
		Counts: "Requests for files of releases, without source code archives, checksums, signatures and the feeds of updaters. GitHub may list only the newest 1,000 releases. It publishes totals, so days are known from the first reading on.",
		Totals: true, read: readGitHub,
	}
	dockerHub = &Channel{
		Key: "dockerhub", Name: "Docker Hub", page: "https://hub.docker.com/r/", api: "https://hub.docker.com",
		Counts: "Requests for manifests, including those of mirrors and automated checks. Docker Hub publishes a total, so days are known from the first reading on.",
		Totals: true, read: readDockerHub,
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
		Counts: brewCounts, read: readHomebrew,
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

// channels are all channels.
var channels = []*Channel{gitHub, dockerHub, pypi, npm, homebrew, homebrewCask, crates}

const (
	maxPages = 1000   // GitHub lists at most 10,000 releases, in pages of 100 or fewer
	maxParts = 20_000 // assets whose last count is stored; the downloads of older ones are no longer counted
)

// release is a release of a GitHub repository.
type release struct {
	Tag         string    `json:"tag_name"`
	PublishedAt time.Time `json:"published_at"`
	Assets      []struct {
		ID        int64     `json:"id"`
		Name      string    `json:"name"`
		Downloads int64     `json:"download_count"`
		CreatedAt time.Time `json:"created_at"`
	} `json:"assets"`
}

// readGitHub reads the counts of all release assets. An asset that is replaced gets a new ID and
// starts at zero, and a deleted one is no longer listed, so each is compared with its own last count.
//
// https://docs.github.com/en/rest/releases/releases
func readGitHub(ctx context.Context, c *client, of string, h *History, now time.Time) error {
	var releases []release
	next := "/repos/" + of + "/releases?per_page=100"
	for range maxPages {
		var page []release
		header, err := c.get(ctx, next, &page)
		if fewer := smallerPage(next); fewer != "" && isTooMuch(err) {
			next = fewer // GitHub needs too long for a page of releases with hundreds of files
			continue
		}
		if refused, ok := errors.AsType[*refusedError](err); ok && refused.status == http.StatusUnprocessableEntity && releases != nil {
			break // GitHub links to the page after the last release that it lists, and refuses it
		}
		if err != nil {
			return err
		}
		releases = append(releases, page...)
		if next = nextPage(header); next == "" {
			break
		}
	}
	parts := map[int64]int64{}
	for _, r := range releases {
		for _, a := range r.Assets {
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
	for _, r := range releases {
		for _, a := range r.Assets {
			last, known := h.Parts[a.ID]
			if _, twice := parts[a.ID]; twice {
				continue // a release was published while the pages were read
			}
			parts[a.ID] = max(a.Downloads, last)
			if !isDownload(a.Name) {
				continue
			}
			// An older asset that wasn't listed last time, such as that of a hidden release, was counted before.
			if known || h.Read.IsZero() || a.CreatedAt.After(h.Read) || r.PublishedAt.After(h.Read) {
				added += parts[a.ID] - last
				versions[r.Tag] += parts[a.ID] - last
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

// isDownload reports whether the gateway would count a file of a release. GitHub also counts the checks for
// updates that read a .zsync file, and the parts of the file that it describes.
func isDownload(name string) bool {
	path := "/1.0/" + url.PathEscape(name) // a release is a version, whatever its tag
	return name == "" || event.FileReason(path, "") == "" && variables.IsArtifact(path, "", "", false) && !strings.HasSuffix(name, ".zsync")
}

// smallerPage returns the URL of a page that begins with the same release and has fewer, or "" if it has only one.
func smallerPage(at string) string {
	u, err := url.Parse(at)
	if err != nil {
		return ""
	}
	q := u.Query()
	size, _ := strconv.Atoi(q.Get("per_page"))
	fewer := map[int]int{100: 50, 50: 10, 10: 1}[size] // each divides the one before
	if fewer == 0 {
		return ""
	}
	page, _ := strconv.Atoi(q.Get("page"))
	q.Set("per_page", strconv.Itoa(fewer))
	q.Set("page", strconv.Itoa((max(page, 1)-1)*size/fewer+1))
	u.RawQuery = q.Encode()
	return u.String()
}

// nextPage returns the link to the next page, or "" on the last one (RFC 8288).
func nextPage(header http.Header) string {
	for link := range strings.SplitSeq(strings.Join(header.Values("Link"), ","), ",") {
		target, parameters, _ := strings.Cut(strings.TrimSpace(link), ">")
		if strings.Contains(parameters, `rel="next"`) {
			return strings.TrimPrefix(target, "<")
		}
	}
	return ""
}

// readDockerHub reads the total of a repository.
//
// https://docs.docker.com/reference/api/hub/latest/
func readDockerHub(ctx context.Context, c *client, of string, h *History, now time.Time) error {
	var repository struct {
		Pulls *int64 `json:"pull_count"`
	}
	_, err := c.get(ctx, "/v2/repositories/"+of+"/", &repository)
	if errors.Is(err, errMissing) { // that path is deprecated
		_, err = c.get(ctx, "/v2/namespaces/"+strings.Replace(of, "/", "/repositories/", 1), &repository)
	}
	if err == nil && repository.Pulls == nil {
		err = errFormat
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
func readPyPI(ctx context.Context, c *client, of string, h *History, _ time.Time) error {
	var answer struct {
		Data []struct {
			Category  string `json:"category"`
			Date      string `json:"date"`
			Downloads int64  `json:"downloads"`
		} `json:"data"`
	}
	if _, err := c.get(ctx, "/api/packages/"+url.PathEscape(of)+"/overall?mirrors=false", &answer); err != nil {
		return err
	}
	for _, d := range answer.Data {
		if t, err := time.Parse(time.DateOnly, d.Date); err == nil && d.Category == "without_mirrors" {
			h.set(t, d.Downloads)
		}
	}
	return nil
}

// npmDays is how far back npm answers: 18 months.
const npmDays = 540

// readNPM reads the days up to yesterday. The count of a day is published after its end, and is zero
// before, in rare cases for weeks, so the last month is read again.
//
// https://github.com/npm/registry/blob/main/docs/download-counts.md
func readNPM(ctx context.Context, c *client, of string, h *History, now time.Time) error {
	from := now.Add(-npmDays * day)
	if again := h.Read.Add(-30 * day); again.After(from) {
		from = again
	}
	var answer struct {
		Downloads []struct {
			Day       string `json:"day"`
			Downloads int64  `json:"downloads"`
		} `json:"downloads"`
	}
	period := from.UTC().Format(time.DateOnly) + ":" + now.Add(-day).UTC().Format(time.DateOnly)
	if _, err := c.get(ctx, "/downloads/range/"+period+"/"+strings.ReplaceAll(url.PathEscape(of), "%2F", "/"), &answer); err != nil {
		return err
	}
	list := answer.Downloads
	for len(list) > 0 && list[len(list)-1].Downloads == 0 && len(answer.Downloads)-len(list) < 2 {
		list = list[:len(list)-1] // perhaps not published yet
	}
	for _, d := range list {
		if t, err := time.Parse(time.DateOnly, d.Day); err == nil {
			h.set(t, d.Downloads)
		}
	}
	return nil
}

// readHomebrew reads the installs of the last 30, 90 and 365 days. The last 30 days always add up to what
// Homebrew publishes for them; older ones are only filled in where they are unknown.
//
// https://formulae.brew.sh/docs/api/
func readHomebrew(ctx context.Context, c *client, of string, h *History, now time.Time) error {
	var answer struct {
		Analytics struct {
			Install map[string]map[string]int64 `json:"install"` // by period and command, such as "rocket --HEAD"
		} `json:"analytics"`
		Generated string `json:"generated_date"`
	}
	if _, err := c.get(ctx, "/"+url.PathEscape(of)+".json", &answer); err != nil {
		return err
	}
	if answer.Analytics.Install == nil {
		return errFormat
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

// readCrates reads the total, the counts of versions, and the last 90 days, which is all that crates.io
// publishes. Days without downloads are left out there, and the present one isn't complete.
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
	if _, err := c.get(ctx, path, &about); err != nil {
		return err
	}
	if about.Crate.Downloads == nil {
		return errFormat
	}
	type dated struct {
		Date      string `json:"date"`
		Downloads int64  `json:"downloads"`
	}
	var recent struct {
		Latest []dated `json:"version_downloads"` // of the latest five versions, one by one
		Meta   struct {
			Others []dated `json:"extra_downloads"`
		} `json:"meta"`
	}
	if _, err := c.get(ctx, path+"/downloads", &recent); err != nil {
		return err
	}
	days, first := map[time.Time]int64{}, now
	for _, d := range append(recent.Latest, recent.Meta.Others...) {
		if t, err := time.Parse(time.DateOnly, d.Date); err == nil {
			days[t] += d.Downloads
			if t.Before(first) {
				first = t
			}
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

// resetTime returns when requests are allowed again after the service refused one or said that none are
// left, or zero. GitHub answers with 403 or 429, the others with 429.
func resetTime(resp *http.Response, now time.Time) time.Time {
	refused := resp.StatusCode == http.StatusTooManyRequests || resp.StatusCode == http.StatusForbidden || resp.StatusCode == http.StatusServiceUnavailable
	none := resp.Header.Get("X-Ratelimit-Remaining") == "0"
	if refused {
		// A wait of decades is a mistake.
		if wait, ok := origin.ParseRetryAfter(resp.Header.Get("Retry-After"), now); ok && wait <= math.MaxInt32*time.Second {
			return now.Add(wait)
		}
	}
	if reset, err := strconv.ParseInt(resp.Header.Get("X-Ratelimit-Reset"), 10, 64); err == nil && none {
		return time.Unix(reset, 0)
	}
	if resp.StatusCode == http.StatusTooManyRequests {
		return now.Add(time.Hour)
	}
	return time.Time{}
}
