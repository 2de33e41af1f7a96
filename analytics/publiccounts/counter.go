package publiccounts

import (
	"iter"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
)

// Counter is one of a package's sources, together with that source's history.
type Counter struct {
	Source
	*History      // shared, so it must not be changed; it lacks Parts
	Hidden   bool // a user has hidden the counter, so it is no longer read

	// Waits is when the service accepts requests again, if the counter was never read because of a rate limit.
	Waits time.Time
}

// Of returns the counters of a package. If [Options.Off] is set, it omits counters that were never read. It is safe for
// concurrent use.
func (r *Reader) Of(p *catalog.Package) (list []Counter) {
	for _, s := range all(p) {
		h, err := r.cachedHistory(s.ID())
		if err != nil {
			r.opts.Logger.Warn("cannot decrypt public download counts", "service", s.Name, "of", s.Of, "err", err)
		}
		c := Counter{Source: s, History: h, Hidden: slices.Contains(p.HiddenPublicCounts, s.ID())}
		if h.Tried.IsZero() {
			if limit, err := r.cachedHistory(s.Key); err == nil && limit.Until.After(r.opts.Now()) {
				c.Waits, c.History = limit.Until, new(History)
			}
		}
		if !r.opts.Off || !h.Tried.IsZero() {
			list = append(list, c)
		}
	}
	return list
}

// storedHistory is a decoded history with the version of its secret.
type storedHistory struct {
	*History
	version uint64
}

// maxDecoded limits the decoded histories, in bytes. That is enough for about 5,000 counters with two years each.
const maxDecoded = 32 << 20

func newDecoded() *origin.Cache[string, storedHistory] {
	return origin.NewCache(origin.CacheOptions[string, storedHistory]{
		Limit: maxDecoded,
		Size: func(_ string, h storedHistory) int64 {
			if h.History == nil {
				return 0
			}
			return int64(512 + 8*len(h.Days) + 64*(len(h.Versions)+len(h.Platforms)))
		},
	})
}

// cachedHistory is [Reader.history] for those who only show it. Decrypting and decoding takes much longer than any report on it.
func (r *Reader) cachedHistory(id string) (*History, error) {
	secret := r.opts.Store.View().SecretByName(catalog.PublicCounts + id)
	if secret == nil {
		return new(History), nil
	}
	if known := r.decoded.Entry(id).Value; known.History != nil && known.version == secret.Version {
		return known.History, nil
	}

	h, err := r.history(id)
	if err == nil {
		h.Parts = nil
		r.decoded.Put(id, storedHistory{h, secret.Version}, 0)
	}
	return h, err
}

// Day is a day (UTC) whose whole count is known.
type Day struct {
	Date      time.Time
	Downloads int64
	Estimated bool // one count was divided among several days
}

// Noon returns the time by which a day belongs to a period or a bucket in any time zone.
func (d Day) Noon() time.Time { return d.Date.Add(day / 2) }

// DaysIn returns the known days whose [Day.Noon] is in a period, oldest first. The zero period has all days.
func (c Counter) DaysIn(period report.Span) iter.Seq[Day] {
	first, end := 0, len(c.Days)
	if !period.To.IsZero() && end > 0 {
		first, end = c.indexOf(period.From), c.indexOf(period.To)
	}

	return func(yield func(Day) bool) {
		for i := max(first, 0); i < min(end, len(c.Days)); i++ {
			if c.isKnown(i) && !yield(c.day(i)) {
				return
			}
		}
	}
}

// indexOf returns the index in Days of the first day whose noon isn't before t. It may be out of range.
func (c Counter) indexOf(t time.Time) int {
	date := t.Add(day/2 - 1).UTC().Truncate(day)
	return int((date.Unix() - c.First.Unix()) / int64(day/time.Second))
}

// isKnown reports whether the whole count of a day is known. Readings of a total cover only a part of their first and last day,
// which would look like a drop.
func (c Counter) isKnown(i int) bool {
	if i < 0 || i >= len(c.Days) || c.Days[i] < 0 {
		return false
	}
	return !c.onlyTotals || i > 0 && !c.First.Add(time.Duration(i+1)*day).After(c.Read)
}

func (c Counter) day(i int) Day {
	d := Day{Date: c.First.Add(time.Duration(i) * day), Downloads: c.Days[i]}
	d.Estimated = slices.ContainsFunc(c.Spread, func(s report.Span) bool { return !d.Date.Before(s.From) && d.Date.Before(s.To) })
	return d
}
