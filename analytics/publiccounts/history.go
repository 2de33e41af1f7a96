package publiccounts

import (
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// History holds the counts that have been read from a public counter over time.
type History struct {
	// Read is the time of the last successful reading, or zero.
	Read time.Time `json:"read,omitzero"`

	// Tried is the time of the last attempt to read the counter, not counting failures that are retried early.
	// Problem explains why reading failed, or is empty.
	Tried   time.Time `json:"tried,omitzero"`
	Problem string    `json:"problem,omitempty"`

	// Total is the all-time count, which never decreases. It is zero if the channel doesn't publish a total.
	Total int64 `json:"total,omitempty"`

	// Days are the downloads of each day (UTC) from First on, or -1 where they are unknown.
	First time.Time `json:"first,omitzero"`
	Days  []int64   `json:"days,omitempty"`

	// Spread lists the periods whose days are estimates, because one count was divided among them. It is sorted.
	Spread []report.Span `json:"spread,omitempty"`

	// Parts holds the last count of each release asset, by asset ID. These counts add up to a total.
	Parts map[int64]int64 `json:"parts,omitempty"`

	// Versions are the counts of versions, if the channel publishes them.
	Versions map[string]int64 `json:"versions,omitempty"`

	// Platforms are the counts of release assets by what their names tell: "linux/amd64", "windows" or "". A leader of an earlier
	// release drops them, and the next reading restores them from Parts.
	Platforms map[string]int64 `json:"platforms,omitempty"`

	// Until is when a channel accepts requests again. It is set only in the channel's own record, not in a counter's history.
	Until time.Time `json:"until,omitzero"`
}

const day = 24 * time.Hour

// maxDays limits the length of a history. It is longer than any service has existed.
const maxDays = 50 * 366

// at returns a pointer to a day's count, and extends the history if needed. It returns nil if the day is out of range.
func (h *History) at(t time.Time) *int64 {
	t = t.UTC().Truncate(day)
	if len(h.Days) == 0 {
		h.First = t
	}
	i := int(t.Sub(h.First) / day)
	if i > maxDays || len(h.Days)-i > maxDays {
		return nil
	}
	for ; i < 0; i++ {
		h.First, h.Days = h.First.Add(-day), slices.Insert(h.Days, 0, -1)
	}
	i = int(t.Sub(h.First) / day)
	for len(h.Days) <= i {
		h.Days = append(h.Days, -1)
	}
	return &h.Days[i]
}

// set stores the downloads of a day.
func (h *History) set(t time.Time, n int64) {
	if d := h.at(t); d != nil {
		*d = max(n, 0)
	}
}

// spread divides downloads evenly among the days in [from, to). Days that already have a count are overwritten only if replace is set.
func (h *History) spread(n int64, from, to time.Time, replace bool) {
	h.markSpread(from, to)
	days := int64(to.Sub(from) / day)
	for i := range days {
		if d := h.at(from.Add(time.Duration(i) * day)); d != nil && (replace || *d < 0) {
			*d = n*(i+1)/days - n*i/days
		}
	}
}

// longestReading is the longest time between two readings that is no gap.
const longestReading = interval + interval/2

// markSpread notes that the days in [from, to) are estimates.
func (h *History) markSpread(from, to time.Time) {
	added := report.Span{From: from, To: to}
	h.Spread = slices.DeleteFunc(h.Spread, func(s report.Span) bool {
		touches := !s.To.Before(from) && !to.Before(s.From)
		if touches {
			added = report.Span{From: timex.Earliest(added.From, s.From), To: timex.Latest(added.To, s.To)}
		}
		return touches
	})

	h.Spread = append(h.Spread, added)
	slices.SortFunc(h.Spread, func(a, b report.Span) int { return a.From.Compare(b.From) })
}

// count adds n downloads that happened since the last reading, and spreads them evenly over the time between that reading and now.
func (h *History) count(n int64, now time.Time) {
	h.Total += n
	span, counted := now.Sub(h.Read), int64(0)
	if h.Read.IsZero() || span <= 0 {
		return // the days of these downloads are unknown
	}
	if span > longestReading {
		h.markSpread(h.Read.UTC().Truncate(day), now.UTC().Truncate(day).Add(day))
	}

	for t := h.Read; t.Before(now); {
		next := t.UTC().Truncate(day).Add(day)
		next = timex.Earliest(next, now)
		until := int64(float64(n) * (float64(next.Sub(h.Read)) / float64(span)))
		if next.Equal(now) {
			until = n
		}
		if d := h.at(t); d != nil {
			*d = max(*d, 0) + until - counted
		}
		t, counted = next, until
	}
}

// maxVersions limits the number of versions with a count.
const maxVersions = 2000

func (h *History) version(name string, n int64) {
	if h.Versions == nil {
		h.Versions = map[string]int64{}
	}
	if _, known := h.Versions[name]; known || len(h.Versions) < maxVersions {
		h.Versions[name] = n
	}
}
