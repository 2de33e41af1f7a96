package imports

import (
	"cmp"
	"hash/maphash"
	"maps"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/lru"
	"github.com/tallygate/tallygate/cluster/lib/text"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/routing/unmatched"
)

// Summary describes how an import's lines appear in reports. It covers all lines that the import has read,
// including lines that were imported before.
type Summary struct {
	From time.Time `json:"from,omitzero" doc:"Time of the earliest event"`
	To   time.Time `json:"to,omitzero" doc:"Time of the latest event"`

	Downloads int64            `json:"downloads" doc:"Downloads, pulls and installations that count"`
	Packages  map[string]int64 `json:"downloads_by_package,omitempty"`
	Others    int64            `json:"other_events,omitempty" doc:"Views and collected events that count"`
	Uncounted map[string]int64 `json:"uncounted,omitempty" doc:"Events that don't count, by the reason in their column uncounted"`
	LeftOut   map[string]int64 `json:"left_out,omitempty" doc:"Lines that have no event of their own, by reason"`

	BrokenOff map[string]int64 `json:"broken_off_by_package,omitempty" doc:"Downloads in an access log that count, although the server seems to have sent only a part of the file"`

	Known     int64 `json:"already_stored,omitempty" doc:"How many of these events the cluster had before. Absent for most access logs, whose lines aren't looked up"`
	TakenOver int64 `json:"taken_over,omitempty" doc:"How many of these events were undone, and belong to this import instead"`

	Unmatched []UnmatchedPath `json:"unmatched,omitempty" doc:"The most frequent paths that no route matches"`
}

// Repeated is the reason in [Summary.LeftOut] for a line that shares its unique ID with another line of the body.
const Repeated = "repeated"

// Served is the reason in [Summary.LeftOut] for a logged request that the gateway has recorded itself.
const Served = "served"

// withoutPaths returns a copy of the summary without the unmatched paths, which come from the text of the lines. s may be nil.
func (s *Summary) withoutPaths() *Summary {
	if s == nil {
		return nil
	}

	c := *s
	c.Unmatched = nil
	return &c
}

// UnmatchedPath is a pattern of paths that no route matches.
type UnmatchedPath struct {
	Host  string `json:"host,omitempty"`
	Path  string `json:"path" doc:"With {version}, {number} and {id} for what varies"`
	Count uint64 `json:"count"`
}

// maxUnmatched is the number of paths in a summary.
const maxUnmatched = 10

// pullWindow is the time in which the requests for one image are one pull, as in package store.
const pullWindow = time.Minute

// tally makes the summary of a run.
type tally struct {
	sum       Summary
	unmatched unmatched.Counter
	pulls     lru.Unlocked[pullKey, time.Time] // when each pull was last counted
	responses *responses

	parts map[string]Part
	seen  map[uint64]bool // the first maxSeen events that have their own unique ID, by [hashOf]

	included       int64     // events that an export marks as excluded, but that no exclusion covers here
	oldFrom, oldTo time.Time // time range of the events before [Request.RetainsFrom]
}

type pullKey struct {
	source         [16]byte
	image, version string
}

func newTally() *tally {
	return &tally{
		sum:       Summary{Packages: map[string]int64{}, Uncounted: map[string]int64{}, LeftOut: map[string]int64{}},
		pulls:     lru.NewUnlocked[pullKey, time.Time](1<<14, nil),
		responses: newResponses(),
		parts:     map[string]Part{},
		seen:      map[uint64]bool{},
	}
}

// maxSeen limits the memory for finding repeated lines to about 20 MB. Beyond the limit, the summary may count a repeated line
// twice, but reports still count it once.
const maxSeen = 800_000

var hashSeed = maphash.MakeSeed()

// hashOf returns a hash of an event's unique ID, package and pixel.
func hashOf(e *event.Event) uint64 {
	return maphash.Comparable(hashSeed, [...]string{e.PackageID, e.PixelID, e.UniqueID})
}

// has reports whether an event with the same unique ID was added.
func (t *tally) has(e *event.Event) bool { return t.seen[hashOf(e)] }

// add counts an entry.
func (t *tally) add(e entry, excluded bool) {
	include(&t.sum.From, &t.sum.To, e.Time)
	if e.ownID && len(t.seen) < maxSeen {
		t.seen[hashOf(e.Event)] = true
	}

	reason := e.Uncounted
	if reason == "" && t.continuesPull(e.Event) {
		reason = event.SamePull
	}
	if excluded {
		reason = event.Excluded
	} else if e.Exclusion != "" {
		t.included++
	}
	t.count(e.Event, reason, 1)

	if reason == "" {
		t.responses.add(e.Event, e.response)
	}
}

// retract reverses the earlier count of an event, and counts the event under its new reason, e.Uncounted.
func (t *tally) retract(e *event.Event) {
	if e.Bot {
		t.count(e, event.Bot, -1)
	} else {
		t.count(e, "", -1)
	}
	t.count(e, e.Uncounted, 1)
}

func (t *tally) count(e *event.Event, reason string, n int64) {
	part := t.parts[e.Subject()]
	part.Events += n

	switch {
	case reason != "":
		t.sum.Uncounted[reason] += n
	case e.Type == event.BinaryDownload, e.Type == event.ManifestFetch, e.Type == event.PackageInstall:
		t.sum.Downloads += n
		t.sum.Packages[e.Package] += n
		part.Package = e.Package
		part.Downloads += n
	default:
		t.sum.Others += n
		part.Others += n
	}
	t.parts[e.Subject()] = part
}

// continuesPull reports whether an earlier request of the same pull was already counted. This affects only the summary; for
// reports, the store decides.
func (t *tally) continuesPull(e *event.Event) bool {
	if e.Type != event.ManifestFetch || e.SourceID == [16]byte{} {
		return false
	}

	key := pullKey{e.SourceID, e.PackageID, e.Version}
	if last, ok := t.pulls.Get(key); ok && e.Time.Sub(last).Abs() <= pullWindow {
		return true
	}
	t.pulls.Add(key, e.Time)
	t.pulls.Add(pullKey{e.SourceID, e.PackageID, ""}, e.Time) // a request without a version continues a pull of any version
	return false
}

// include widens the period between from and to, which may be zero, so that it contains t.
func include(from, to *time.Time, t time.Time) {
	if t.IsZero() {
		return
	}
	if from.IsZero() || t.Before(*from) {
		*from = t
	}
	if t.After(*to) {
		*to = t
	}
}

// summary returns the sum of the tally and an earlier summary, which may be nil. It shares no memory with them.
func (t *tally) summary(earlier *Summary) *Summary {
	s := *cmp.Or(earlier, &Summary{})
	include(&s.From, &s.To, t.sum.From)
	include(&s.From, &s.To, t.sum.To)

	s.Downloads += t.sum.Downloads
	s.Others += t.sum.Others
	s.Known += t.sum.Known
	s.TakenOver += t.sum.TakenOver
	s.Packages = addCounts(s.Packages, t.sum.Packages)
	s.Uncounted = addCounts(s.Uncounted, t.sum.Uncounted)
	s.LeftOut = addCounts(s.LeftOut, t.sum.LeftOut)
	s.BrokenOff = addCounts(s.BrokenOff, t.responses.brokenOff())
	s.Unmatched = addPaths(s.Unmatched, t.unmatched.Top(maxUnmatched))
	return &s
}

func addCounts(a, b map[string]int64) map[string]int64 {
	sum := map[string]int64{}
	maps.Copy(sum, a)
	for name, n := range b {
		sum[name] += n
	}

	maps.DeleteFunc(sum, func(_ string, n int64) bool { return n <= 0 })
	return sum
}

func addPaths(a []UnmatchedPath, b []unmatched.Row) []UnmatchedPath {
	sum := slices.Clone(a)
	for _, row := range b {
		at := slices.IndexFunc(sum, func(p UnmatchedPath) bool { return p.Host == row.Host && p.Path == row.Path })
		if at < 0 {
			sum = append(sum, UnmatchedPath{row.Host, row.Path, row.Count})
		} else {
			sum[at].Count += row.Count
		}
	}

	slices.SortStableFunc(sum, func(a, b UnmatchedPath) int { return cmp.Compare(b.Count, a.Count) })
	return sum[:min(len(sum), maxUnmatched)]
}

// count adds an entry to the summary, before the entry is stored. known is true if the store already contains the entry's line.
func (r *run) count(e entry, known bool) {
	excluded := r.q.Rules != nil && r.q.Rules.Excludes(e.Event)

	switch {
	case e.retracts:
		if !excluded {
			r.tally.retract(e.Event)
		}
	case e.ownID && r.tally.has(e.Event):
		r.tally.sum.LeftOut[Repeated]++
	case known:
		r.tally.add(e, excluded)
		r.tally.sum.Known++
	default:
		r.tally.add(e, excluded)
		r.checkRetention(e.Event)
	}
}

// checkRetention warns of the first event that is older than the retention.
func (r *run) checkRetention(e *event.Event) {
	if !e.Time.Before(r.q.RetainsFrom) {
		return
	}

	if r.tally.oldFrom.IsZero() && r.q.Warn != nil {
		r.q.Warn(beyondRetention("the days before " + r.q.RetainsFrom.Format(time.DateOnly)))
	}
	include(&r.tally.oldFrom, &r.tally.oldTo, e.Time)
}

// warnOfEvents logs warnings about exported events that have lost their exclusion, and about the old days that
// [run.checkRetention] has found.
func (r *run) warnOfEvents() {
	if r.tally.included > 0 {
		message := "the file marks " + text.Count(r.tally.included, "event", "events") + " as excluded that no exclusion covers here; " +
			"to keep them out of the reports, create the exclusions again, or apply the catalog that `tallygate export` writes"
		r.addLog(Log{Type: Ignored, Class: Warning, Message: message})
	}

	if from, to := r.tally.oldFrom, r.tally.oldTo; !from.IsZero() {
		days := "the days from " + from.UTC().Format(time.DateOnly) + " to " + to.UTC().Format(time.DateOnly)
		r.addLog(Log{Type: Retention, Class: Warning, Message: beyondRetention(days)})
	}
}

func beyondRetention(days string) string {
	return days + " are older than --retention: a day after the import, only their totals are kept, and nothing can be added to them " +
		"or undone, for any package; import all history of these days until then, or raise --retention"
}
