package store

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/routing/event"
)

func pullOf(image string, source byte, at time.Time) *event.Event {
	e := &event.Event{ID: event.NewID(at), Time: at, Type: event.ManifestFetch, PackageID: image, Countable: true, Status: 200}
	if source != 0 {
		e.SourceID[15] = source
	}
	return e
}

func TestRepeatedPullsWithinAMinuteCountOnce(t *testing.T) {
	base := time.Now().Truncate(time.Second)
	at := func(seconds int) time.Time { return base.Add(time.Duration(seconds) * time.Second) }
	of := func(version string, seconds int) *event.Event {
		e := pullOf("img", 1, at(seconds))
		e.Version = version
		return e
	}
	uncountable := pullOf("img", 1, at(0))
	uncountable.Countable = false
	blob := pullOf("img", 1, at(0))
	blob.Type = event.BlobFetch
	tests := map[string]struct {
		events []*event.Event
		want   string // seconds of the counted events
	}{
		"within a minute":                    {[]*event.Event{pullOf("img", 1, at(0)), pullOf("img", 1, at(1)), pullOf("img", 1, at(60))}, "0"},
		"after a minute":                     {[]*event.Event{pullOf("img", 1, at(0)), pullOf("img", 1, at(59)), pullOf("img", 1, at(61)), pullOf("img", 1, at(121))}, "0 61"},
		"another source":                     {[]*event.Event{pullOf("img", 1, at(0)), pullOf("img", 2, at(1))}, "0 1"},
		"another image":                      {[]*event.Event{pullOf("img", 1, at(0)), pullOf("other", 1, at(1))}, "0 1"},
		"unknown sources":                    {[]*event.Event{pullOf("img", 0, at(0)), pullOf("img", 0, at(1))}, "0 1"},
		"after an uncountable pull":          {[]*event.Event{uncountable, pullOf("img", 1, at(1))}, "1"},
		"after a blob":                       {[]*event.Event{blob, pullOf("img", 1, at(1))}, "0 1"},
		"other versions":                     {[]*event.Event{of("1.0", 0), of("1.1", 1), of("1.0", 2), of("1.1", 3), of("1.2", 4)}, "0 1 4"},
		"a minute for each version":          {[]*event.Event{of("1.0", 0), of("1.1", 50), of("1.0", 61), of("1.1", 70), of("1.1", 111)}, "0 50 61 111"},
		"unknown version after a known one":  {[]*event.Event{of("1.0", 0), of("1.1", 50), of("", 51), of("", 110), of("", 111)}, "0 50 111"},
		"known version after an unknown one": {[]*event.Event{of("", 0), of("1.0", 1), of("", 2)}, "0 1"},
	}
	s, sequence := open(t, Options{}), uint64(0)
	for name, test := range tests {
		for _, reversed := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, reversed %v", name, reversed), func(t *testing.T) {
				events := slices.Clone(test.events)
				if reversed {
					slices.Reverse(events)
				}
				for _, e := range events {
					own := *e // images of this case
					own.PackageID, own.Path = t.Name()+e.PackageID, t.Name()
					sequence++
					mustWrite(t, s, message(sequence, &own))
				}
				got := query(t, s, `SELECT coalesce(string_agg((epoch(time) - ?)::INTEGER::VARCHAR, ' ' ORDER BY time), '') FROM events_raw WHERE counted AND path = ?`, base.Unix(), t.Name())
				if got != test.want {
					t.Errorf("counted at %s, want %s", got, test.want)
				}
			})
		}
	}
}

// With a pull every 30 s for two days, one late row at the beginning changes whether each later
// pull counts.
func TestLateRowsChangeEarlierDecisions(t *testing.T) {
	s := open(t, Options{})
	base := time.Now().Add(-72 * time.Hour).Truncate(time.Second)
	var events []*event.Event
	for i := range 2 * 24 * 120 {
		events = append(events, pullOf("img", 1, base.Add(time.Duration(i)*30*time.Second)))
	}
	mustWrite(t, s, message(1, events...))
	late := pullOf("img", 1, base.Add(-time.Second))
	mustWrite(t, s, message(2, late))
	compare(t, s, message(1, events...), message(2, late))
}

// Messages of several nodes arrive in any order, in transactions of any size, with rows that are
// hours late and with restarts. The stored rows must depend only on the events.
func TestCountingDoesNotDependOnArrivalOrder(t *testing.T) {
	setRapidChecks(t, 40)
	rapid.Check(t, checkArrivalOrder(t))
}

func FuzzOrderOfArrival(f *testing.F) {
	f.Fuzz(func(t *testing.T, data []byte) { rapid.MakeFuzz(checkArrivalOrder(t))(t, data) })
}

func checkArrivalOrder(t *testing.T) func(*rapid.T) {
	base := time.Now().Truncate(time.Second)
	return func(rt *rapid.T) {
		streams := rapid.IntRange(1, 3).Draw(rt, "streams")
		queues := make([][]Message, streams)
		var m model
		for i := range queues {
			for j := range rapid.IntRange(1, 12).Draw(rt, "messages") {
				var events []*event.Event
				for range rapid.IntRange(1, 4).Draw(rt, "events") {
					age := rapid.SampledFrom([]int{0, 0, 0, 100, 300, 4000, 100_000}).Draw(rt, "age")
					at := base.Add(-time.Duration(age+rapid.IntRange(0, 200).Draw(rt, "second")) * time.Second)
					e := pullOf(rapid.SampledFrom([]string{"a", "a", "b", ""}).Draw(rt, "image"), byte(rapid.IntRange(0, 2).Draw(rt, "source")), at)
					e.ID = [16]byte{byte(rapid.IntRange(0, 255).Draw(rt, "id"))}
					e.Version = rapid.SampledFrom([]string{"1", "1", "2", ""}).Draw(rt, "version")
					e.Countable = rapid.IntRange(0, 9).Draw(rt, "countable") > 0
					if rapid.IntRange(0, 9).Draw(rt, "named") == 0 {
						e.UniqueID = rapid.SampledFrom([]string{"u", "v"}).Draw(rt, "unique id")
					}
					events = append(events, e)
				}
				next := Message{Node: fmt.Sprintf("n%d", i%2), Incarnation: [16]byte{byte(i + 1)}, Sequence: uint64(j + 1), Events: events}
				queues[i] = append(queues[i], next)
				m.write(next)
			}
		}
		s := open(t, Options{Horizon: 3 * time.Minute})
		defer func() { s.Close(t.Context()) }()
		for slices.ContainsFunc(queues, func(q []Message) bool { return len(q) > 0 }) {
			var batch []Message
			for range rapid.IntRange(1, 6).Draw(rt, "batch") {
				i := rapid.IntRange(0, streams-1).Draw(rt, "stream")
				if len(queues[i]) > 0 {
					batch, queues[i] = append(batch, queues[i][0]), queues[i][1:]
				}
			}
			_, err := s.Write(t.Context(), batch)
			require.NoError(rt, err)
			if rapid.IntRange(0, 19).Draw(rt, "restart") == 0 {
				s = restart(t, s)
			}
		}
		require.NoError(rt, m.check(t, s))
	}
}

// Whether a late pull counts is decided from memory, from the database or from both, depending on
// which side of the horizon the pull and its neighbors are. Thousands of random chains across the
// horizon cover every combination.
func TestCountingIsTheSameOnBothSidesOfTheHorizon(t *testing.T) {
	const (
		horizon = 3 * time.Minute
		chains  = 4000
		writes  = 10
	)
	random := rand.New(rand.NewPCG(1, 2))
	base := time.Now().Truncate(time.Second)
	messages := make([]Message, writes)
	for i := range messages {
		messages[i] = message(uint64(i + 1))
	}
	for i := range chains {
		for range 2 + random.IntN(6) {
			e := pullOf(fmt.Sprint("image", i), 1, base.Add(-time.Duration(random.Int64N(int64(3*horizon)))))
			e.Version = []string{"", "1", "2"}[random.IntN(3)]
			if random.IntN(20) == 0 {
				e.UniqueID = fmt.Sprint(i) // replaces a pull of the same chain
			}
			m := &messages[random.IntN(writes)]
			m.Events = append(m.Events, e)
		}
	}
	s := open(t, Options{Horizon: horizon})
	for _, m := range messages {
		mustWrite(t, s, m)
	}
	compare(t, s, messages...)
}

// Both late pulls are inside the horizon of 600 s. The first is decided with the database, the
// second from memory, which must include the first by then.
func TestLatePullInsideTheHorizonCoversTheNextOne(t *testing.T) {
	base := time.Now().Truncate(time.Second)
	s := open(t, Options{Horizon: 10 * time.Minute})
	var messages []Message
	for i, seconds := range []int{-3, -570, -530} {
		m := message(uint64(i+1), pullOf("img", 1, base.Add(time.Duration(seconds)*time.Second)))
		mustWrite(t, s, m)
		messages = append(messages, m)
	}
	compare(t, s, messages...)
}

// After the clock was ahead for a moment, pulls would otherwise be too old for memory until it is there
// again.
func TestPullsAreInMemoryAfterAWrongClock(t *testing.T) {
	s := open(t, Options{})
	first := message(1, pullOf("img", 1, time.Now()))
	mustWrite(t, s, first)
	s.pulls.shrink(time.Now().AddDate(2, 0, 0), s.opts.Horizon)
	second := message(2, pullOf("img", 1, time.Now()), pullOf("img", 2, time.Now()))
	mustWrite(t, s, second)
	if s.pulls.size != 3 {
		t.Errorf("%d pulls in memory, want 3", s.pulls.size)
	}
	compare(t, s, first, second)
}

func TestRecentPullsInMemoryAreLimited(t *testing.T) {
	now := time.Now()
	m := newRecentPulls(beginning)
	for i := range 101 {
		c := make(chain, maxPulls/100)
		for j := range c {
			c[j].time = now.Add(-time.Duration(len(c)-j) * 100 * time.Millisecond).UnixMicro()
		}
		m.set(pullKey{source: [16]byte{byte(i)}}, nil, c)
	}
	m.shrink(now, 10*time.Minute)
	assert.LessOrEqual(t, m.size, maxPulls/2, "pulls in memory")
	assert.GreaterOrEqual(t, m.size, maxPulls/8, "pulls in memory")

	total := 0
	for _, c := range m.chains {
		total += len(c)
		if !slices.IsSortedFunc(c, func(a, b pull) int { return cmp.Compare(a.time, b.time) }) {
			t.Fatal("a chain isn't sorted by time")
		}
	}
	if total != m.size {
		t.Errorf("size is %d, want %d", m.size, total)
	}
}

// The order decides which of two pulls at the same time counts, so all nodes must agree on it.
func TestOrderOfRowsIsTotal(t *testing.T) {
	ascending := []order{{}, {position: 1}, {sequence: 1}, {incarnation: [16]byte{15: 1}}, {node: "a"}, {time: 1}}
	for i, a := range ascending {
		for j, b := range ascending {
			assert.Equal(t, cmp.Compare(i, j), a.compare(b), "%+v compared with %+v", a, b)
		}
	}
}

func TestPullsBeforeARestartStillCoverLaterOnes(t *testing.T) {
	s, now := open(t, Options{}), time.Now()
	// The first is just before the horizon.
	before := message(1, pullOf("img", 1, now.Add(-610*time.Second)), pullOf("img", 2, now))
	after := message(2, pullOf("img", 1, now.Add(-555*time.Second)), pullOf("img", 2, now.Add(time.Second)))
	mustWrite(t, s, before)
	s = restart(t, s)
	mustWrite(t, s, after)
	compare(t, s, before, after)
}

func TestPullsCountWhenTheOnesBeforeThemAreReplaced(t *testing.T) {
	s, at := open(t, Options{}), time.Now().Add(-24*time.Hour)
	pulls, replacements := message(1), message(2)
	for i, uniqueID := range []string{"a", "b", "c"} {
		first := pullOf("img", 1, at.Add(time.Duration(i)*time.Hour))
		first.UniqueID = uniqueID
		pulls.Events = append(pulls.Events, first, pullOf("img", 1, first.Time.Add(time.Second)))
		replacements.Events = append(replacements.Events, &event.Event{ID: [16]byte{255}, Time: at, PackageID: "img", UniqueID: uniqueID})
	}
	mustWrite(t, s, pulls)
	if r := mustWrite(t, s, replacements); r.Replaced != 3 {
		t.Errorf("%d rows replaced, want 3", r.Replaced)
	}
	expectRows(t, s, `SELECT count(*), count(*) FILTER (counted) FROM events`, "6,3")
}
