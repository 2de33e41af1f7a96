// Package report defines what is counted. Pages, exports, badges and the API all use it, so they
// show the same numbers.
package report

import (
	"cmp"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// The values of BySender that are known.
const (
	Person     = event.Person
	Automation = event.Automation
)

// Bucket is the step of a time series.
type Bucket string

// The buckets.
const (
	Hour  Bucket = "hour"
	Day   Bucket = "day"
	Week  Bucket = "week"
	Month Bucket = "month"
)

// Query selects the events of a report: counted ones in [From, To), without bots by default.
type Query struct {
	Owner     string        // empty for every owner (operators only); [catalog.AllMine] for those of Reach
	Reach     catalog.Reach `json:",omitzero"`
	PackageID string        // empty for every package of the owner
	PixelID   string
	From, To  time.Time
	Zone      *time.Location // time zone of days and hours; default: UTC
	Filters   []Filter
	Bots      bool

	// Measure is what a series or a list counts; default downloads. Totals and the latest events
	// ignore it.
	Measure Measure

	// OnlyFailed limits [Client.Events] to downloads that were refused or have failed.
	OnlyFailed bool `json:",omitempty"`

	// WithTags makes [Client.Redirects] list the tags of images instead of files.
	WithTags bool `json:",omitempty"`

	// WithUnconfirmed makes [Client.Failures] include those that are [Failure.Unconfirmed].
	WithUnconfirmed bool `json:",omitempty"`

	// WithValuesOf makes [Client.Redirects] tell downloads apart by the values of these variables, and return the values.
	WithValuesOf []string `json:",omitempty"`

	// WithTotal makes [Client.Top] set each row's Total to the count of the whole query, without reading anything twice. It stays
	// zero where [Changes.Total] does, and for [ByVariable].
	WithTotal bool `json:",omitempty"`

	// WithExcluded also selects the rows that exclusions cover. It is only for reports that read single events.
	WithExcluded bool `json:",omitempty"`

	names *Names // renames and transfers in the store that is queried
}

// Measure is one of the counts in [Totals], for series and lists.
type Measure string

// The measures. Over all buckets, each adds up to the field in [Totals], except unique sources,
// because a source can be in several buckets.
const (
	Downloads     Measure = "downloads"
	Views         Measure = "views"
	Events        Measure = "events"
	UniqueSources Measure = "unique_origins"

	// SourceDays counts each source once on each day (UTC), and is only for lists. Unlike unique sources, it isn't affected by
	// the monthly change of pseudonyms.
	SourceDays Measure = "origin_days"

	// DownloadSources and DownloadSourceDays leave out the sources that only view pages or send events. [Totals] lacks them.
	DownloadSources    Measure = "download_origins"
	DownloadSourceDays Measure = "download_origin_days"
)

// CountsSources reports whether the measure is a number of unique sources.
func (m Measure) CountsSources() bool { return m == UniqueSources || m == DownloadSources }

// Sources returns the measure of unique sources that accompanies m: [DownloadSources] for downloads, and otherwise [UniqueSources].
func (m Measure) Sources() Measure {
	if m == "" || m == Downloads || m == DownloadSources {
		return DownloadSources
	}
	return UniqueSources
}

// SourceDays returns the measure that counts [Measure.Sources] once on each day.
func (m Measure) SourceDays() Measure {
	if m.Sources() == DownloadSources {
		return DownloadSourceDays
	}
	return SourceDays
}

// Filter includes or excludes rows with one of the values. The value "" means unknown.
type Filter struct {
	Dimension Dimension
	Values    []string
	Exclude   bool

	// OnlyFirst makes a filter on a variable ignore the items of lists, except for the first value of a repeated key. Exclusions
	// and segments from before [catalog.ListsFormat] have it.
	OnlyFirst bool `json:",omitempty"`

	// Contains selects the values that contain this text, ignoring case. It only works in [Client.Top] by the same dimension,
	// which then doesn't count unique sources. Values must be empty.
	Contains string
}

// isEmpty reports whether the filter has no condition, and so lets all rows pass.
func (f Filter) isEmpty() bool { return len(f.Values) == 0 && f.Contains == "" }

// AddFilter returns the filters with another value for a dimension to include or exclude. Several values for one dimension are
// combined with OR. The given filters aren't modified.
func AddFilter(filters []Filter, d Dimension, value string, exclude bool) []Filter {
	out := slices.Clone(filters)
	i := slices.IndexFunc(out, func(f Filter) bool { return f.Dimension == d && f.Exclude == exclude })
	if i < 0 {
		return append(out, Filter{Dimension: d, Values: []string{value}, Exclude: exclude})
	}

	if !slices.Contains(out[i].Values, value) {
		out[i].Values = append(slices.Clip(out[i].Values), value)
	}
	return out
}

// Where returns the query with one more filter, which rows must pass as well.
func (q Query) Where(f Filter) Query {
	q.Filters = append(slices.Clip(q.Filters), f)
	return q
}

// OfPackages returns the query with only its filters on packages. These choose what a report is about, as PackageID does.
func (q Query) OfPackages() Query {
	scope, _ := q.splitFilters()
	return scope
}

// Period returns the period of the query, in its zone.
func (q Query) Period() Span {
	zone := cmp.Or(q.Zone, time.UTC)
	return Span{From: q.From.In(zone), To: q.To.In(zone)}
}

// During returns the query for another period.
func (q Query) During(s Span) Query {
	q.From, q.To = s.From, s.To
	return q
}

// Unknown replaces a number of unique sources, endpoints or companies that can't be determined,
// because the events have expired and the daily totals don't contain it.
const Unknown = -1

// Totals holds the total counts of a query.
type Totals struct {
	Downloads       int64 `json:"downloads"`
	Views           int64 `json:"views"`
	Events          int64 `json:"events"` // collected events
	UniqueSources   int64 `json:"unique_origins" doc:"-1: unknown, because the events have expired and daily totals don't include it"`
	UniqueEndpoints int64 `json:"unique_endpoints" doc:"-1: unknown, as for unique_origins"`
	Companies       int64 `json:"companies" doc:"-1: unknown, as for unique_origins"`

	// Approximate is true if unique sources and endpoints are estimates, with a standard error
	// of 0.41 %. Up to 10,000 they are exact.
	Approximate bool `json:"approximate,omitempty"`
}

// Of returns the total of a measure.
func (t Totals) Of(m Measure) int64 {
	switch m {
	case Views:
		return t.Views
	case Events:
		return t.Events
	case UniqueSources:
		return t.UniqueSources
	default:
		return t.Downloads
	}
}

// Point is one bucket of a time series, at the bucket's start.
type Point struct {
	Time  time.Time `json:"time"`
	Count int64     `json:"count"`

	Approximate bool `json:"approximate,omitempty"` // see Totals
}

// Row is one value of a dimension. Key is the value for filters, and Label the text for people.
// They differ for packages.
type Row struct {
	Key    string `json:"key"`
	Label  string `json:"label"`
	Count  int64  `json:"count"`
	Unique int64  `json:"unique"` // unique sources; -1: not counted, since the period is too long or events have expired
	Owner  string `json:"owner,omitempty" doc:"The owner of a package, in a list that covers several owners"`

	// See [TopWithShares] for these, and [Query.WithTotal].
	Total int64    `json:"total,omitempty" doc:"With share: the value's count without that filter"`
	Share *float64 `json:"share,omitempty" doc:"With share: count divided by total, from 0 to 1"`
}

// Latest is one recent event as a page shows it.
type Latest struct {
	ID        string    `json:"id"`
	Time      time.Time `json:"time"`
	Type      string    `json:"type"`
	Owner     string    `json:"owner"`
	PackageID string    `json:"package_id"`
	Package   string    `json:"package"`
	Pixel     string    `json:"pixel"`
	Version   string    `json:"version"`
	Platform  string    `json:"platform"`
	Client    string    `json:"client"`
	Country   string    `json:"country"`
	Domain    string    `json:"domain"`
	Path      string    `json:"path"`
	Status    int       `json:"status"`
	Counted   bool      `json:"counted"`
	Bot       bool      `json:"bot"`
}

// IsDownload is the condition for downloads in the "events" view. Exports use it to count like reports.
func IsDownload() string { return isDownload }

// IsView is the condition for views of tracking pixels. See [IsDownload].
func IsView() string { return isView }

// IsCollected is the condition for collected events. See [IsDownload].
func IsCollected() string { return isCollected }
