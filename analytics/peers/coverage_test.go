package peers

import (
	"cmp"
	"errors"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/retention"
	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
)

// upTo returns the coverage of a store that has read incarnation 1 of node a, except for pairs of From and To.
func upTo(sequence uint64, gaps ...uint64) Coverage {
	c := Coverage{Positions: []store.Position{{Node: "a", Incarnation: "1", Sequence: sequence}}, KeptSince: time.Now()}
	for pair := range slices.Chunk(gaps, 2) {
		c.Gaps = append(c.Gaps, ingest.Gap{Node: "a", Incarnation: "1", From: pair[0], To: pair[1]})
	}
	return c
}

func partial(c Coverage) Coverage {
	c.Partial = true
	return c
}

// Random coverages are compared with the sets of messages that they stand for.
func TestCoveragesBehaveLikeSetsOfMessages(t *testing.T) {
	const last = 8
	dice := rand.New(rand.NewPCG(1, 2))
	nodes, incarnations := []string{"a", "b"}, []string{"1", "2", ""}
	draw := func() Coverage {
		c := Coverage{KeptSince: time.Now()}
		for _, node := range nodes {
			for _, incarnation := range incarnations {
				if from := 1 + dice.Uint64N(last); dice.IntN(2) == 0 {
					c.Gaps = append(c.Gaps, ingest.Gap{Node: node, Incarnation: incarnation, From: from, To: from + 1 + dice.Uint64N(4)})
				}
				if incarnation != "" && dice.IntN(2) == 0 {
					c.Positions = append(c.Positions, store.Position{Node: node, Incarnation: incarnation, Sequence: 1 + dice.Uint64N(last)})
				}
			}
		}
		return c
	}
	within := func(gaps []ingest.Gap, m store.Position) bool {
		return slices.ContainsFunc(gaps, func(g ingest.Gap) bool {
			return g.Node == m.Node && cmp.Or(g.Incarnation, m.Incarnation) == m.Incarnation && g.From <= m.Sequence && m.Sequence < g.To
		})
	}
	has := func(c Coverage, m store.Position) bool {
		return !within(c.Gaps, m) && slices.ContainsFunc(c.Positions, func(p store.Position) bool {
			return p.Node == m.Node && p.Incarnation == m.Incarnation && p.Sequence >= m.Sequence
		})
	}
	for range 2000 {
		a, b := draw(), draw()
		merged := Coverage{Positions: slices.Concat(a.Positions, b.Positions), Gaps: commonGaps(a, b)}
		missing, contains := a.missing(b), true
		for n := range 4 * last {
			m := store.Position{Node: nodes[n%2], Incarnation: incarnations[n/2%2], Sequence: uint64(1 + n/4)}
			lacks := has(b, m) && !has(a, m)
			contains = contains && !lacks
			if got := within(missing, m); got != lacks {
				t.Fatalf("message %v is missing: %t, want %t\nours    %+v\ntheirs  %+v\nmissing %v", m, got, lacks, a, b, missing)
			}
			if got, want := has(merged, m), has(a, m) || has(b, m); got != want {
				t.Fatalf("the merge has message %v: %t, want %t\nours   %+v\ntheirs %+v\ncommon gaps %v", m, got, want, a, b, merged.Gaps)
			}
		}
		if a.Contains(b) != contains {
			t.Fatalf("Contains isn't %v for\n%+v and\n%+v", contains, a, b)
		}
	}
}

func TestStoreContainsAnotherOnlyIfItKeepsItsRows(t *testing.T) {
	day := func(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }
	deleting := Coverage{RetainsFrom: day(10), DeletesUntil: day(10)}
	expired := func(from, to int) Coverage { // it has rows from the first day on
		return Coverage{KeptSince: day(1), DeletesUntil: day(to), Expired: []store.Period{{From: day(from), To: day(to)}}}
	}
	limited := expired(5, 8)
	limited.RetainsFrom = day(2)
	for name, test := range map[string]struct {
		ours, other Coverage
		want        bool
	}{
		"its first day is kept here":      {ours: deleting, other: Coverage{KeptSince: day(10)}, want: true},
		"its first day is deleted here":   {ours: deleting, other: Coverage{KeptSince: day(9)}, want: false},
		"neither has a retention":         {ours: Coverage{}, other: Coverage{}, want: true},
		"the same days have expired":      {ours: expired(5, 8), other: expired(5, 8), want: true},
		"an earlier day has expired here": {ours: expired(4, 8), other: expired(5, 8), want: false},
		"a later day has expired here":    {ours: expired(5, 9), other: expired(5, 8), want: false},
		"its first day will expire here":  {ours: limited, other: expired(5, 8), want: false},
		"files are missing here":          {ours: Coverage{Partial: true}, other: Coverage{}, want: false},
	} {
		assert.Equal(t, test.want, test.ours.Contains(test.other), "%s: our store contains the other", name)
	}
}

func TestOnlyEventsThatNoStreamProvidesAreCopied(t *testing.T) {
	// reading returns a reader of node a. Each incarnation has 100 sequences.
	reading := func(sequence uint64, incarnations ...string) status.Stream {
		s := status.Stream{Node: "a", Sequence: sequence}
		for i, id := range incarnations {
			s.Segments = append(s.Segments, status.Segment{Incarnation: id, First: uint64(i)*100 + 1})
		}
		return s
	}
	broken := reading(4, "2")
	broken.Error = "no servers"
	const events, files, nothing, unknown = "events of node a", "files of old events", "", "?"
	for name, test := range map[string]struct {
		ours, theirs Coverage
		stream       status.Stream
		gone         bool
		want         string
	}{
		"same positions":                           {ours: upTo(9), theirs: upTo(9), stream: reading(9, "1"), want: nothing},
		"the stream has the rest":                  {ours: upTo(8), theirs: upTo(9), stream: reading(8, "1"), want: nothing},
		"the reader has passed the rest":           {ours: upTo(8), theirs: upTo(9), stream: reading(9, "1"), want: events},
		"the stream has all of an incarnation":     {ours: upTo(9), theirs: upTo(100), stream: reading(9, "1", "2"), want: nothing},
		"the stream lost its end":                  {ours: upTo(9), theirs: upTo(101), stream: reading(9, "1", "2"), want: events},
		"the stream lost an incarnation":           {ours: upTo(4), theirs: upTo(9), stream: reading(4, "2"), gone: true, want: events},
		"the reader's history may be outdated":     {ours: upTo(4), theirs: upTo(9), stream: reading(4, "2"), want: unknown},
		"the stream isn't open yet":                {ours: Coverage{}, theirs: upTo(9), stream: status.Stream{Node: "a"}, want: unknown},
		"the stream can't be read":                 {ours: upTo(4), theirs: upTo(9), stream: broken, want: unknown},
		"the node is gone":                         {ours: upTo(4), theirs: upTo(9), stream: status.Stream{}, gone: true, want: events},
		"they have some of our gap":                {ours: upTo(30, 5, 20), theirs: upTo(5), stream: broken, want: events},
		"they have the same gap":                   {ours: upTo(30, 5, 20), theirs: upTo(28, 5, 20), stream: reading(30, "1"), want: nothing},
		"they end before our gap":                  {ours: upTo(30, 5, 20), theirs: upTo(4), stream: reading(30, "1"), want: nothing},
		"each has the gap of the other":            {ours: upTo(30, 5, 10), theirs: upTo(30, 15, 20), stream: reading(30, "1"), want: events},
		"files are missing here":                   {ours: partial(upTo(9)), theirs: upTo(9), stream: reading(9, "1"), want: files},
		"files and events are missing here":        {ours: partial(upTo(8)), theirs: upTo(9), stream: reading(9, "1"), want: events},
		"files are missing on both":                {ours: partial(upTo(9)), theirs: partial(upTo(9)), stream: reading(9, "1"), want: nothing},
		"only another node's stream has that name": {ours: upTo(8), theirs: upTo(9), stream: status.Stream{Node: "b", Segments: broken.Segments}, want: unknown},
	} {
		gone := func(string) bool { return test.gone }
		got, known := needsCopy(test.ours, test.theirs, []status.Stream{test.stream}, gone, gone)
		if got == "" && test.ours.needsFilesOf(test.theirs) {
			got = lacksFiles
		}
		if !known {
			got += unknown
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestMissingFilesAreGivenUpOnlyForAStoreWithTheirEvents(t *testing.T) {
	c := &CatchUp{}
	for i, step := range []struct {
		ours, theirs Coverage
		ok           bool
	}{
		{ours: upTo(9), theirs: partial(upTo(9)), ok: false},
		{ours: partial(upTo(9)), theirs: upTo(8), ok: false},
		{ours: partial(upTo(20)), theirs: upTo(9), ok: true}, // later events are in no missing file
		{ours: upTo(30), theirs: upTo(1), ok: true},
		{ours: partial(upTo(30)), theirs: upTo(9), ok: false},
	} {
		if err := c.checkCopy(step.ours, step.theirs); (err == nil) != step.ok {
			t.Errorf("step %d: got the error %v; want the copy to be accepted: %t", i, err, step.ok)
		}
	}
}

func TestStreamsAreAwaitedForALimitedTime(t *testing.T) {
	long := time.Now().Add(-awayFor - time.Second)
	c := &CatchUp{unknownSince: map[string]time.Time{"forgotten": time.Now().Add(-unknownFor - time.Second)}}
	nodes := []Peer{
		{ID: "running", Alive: true, Since: long},
		{ID: "restarting", Since: time.Now()},
		{ID: "never seen"},
		{ID: "away", Since: long},
		{ID: "left", Left: true},
		{ID: "removed", Removed: true},
	}
	for node, want := range map[string]bool{
		"running": false, "restarting": false, "never seen": false, "new": false, "away": true, "left": true, "removed": true, "forgotten": true,
	} {
		if got := c.streamAbandoned(nodes, node); got != want {
			t.Errorf("%s: gone is %v", node, got)
		}
	}
}

// newCatchUp returns the service of node b, with an empty store.
func newCatchUp(t *testing.T, nodes Peers) *CatchUp {
	s, err := store.Open(store.Options{Dir: t.TempDir(), Threads: 1, MemoryLimit: 256 << 20})
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.Close(t.Context()) })
	gaps, err := OpenGaps(filepath.Join(t.TempDir(), "gaps.json"))
	require.NoError(t, err)
	manager := &Manager{opts: Options{Owner: &spool.Spool{}, Retention: retention.Open(retention.Options{Dir: t.TempDir()})}}
	return NewCatchUp(CatchUpOptions{Self: "b", Peers: nodes, Store: s, Gaps: gaps, Manager: manager, Logger: slog.New(slog.DiscardHandler)})
}

func TestStoreOfANodeThatIsDownIsJudgedByItsLastAnswer(t *testing.T) {
	up, down := Peer{ID: "a", Analytics: true, Alive: true}, Peer{ID: "a", Analytics: true}
	running, left := Peer{ID: "g", Alive: true}, Peer{ID: "g", Left: true}
	list := newList()
	c := newCatchUp(t, list)
	for _, step := range []struct {
		what   string
		nodes  []Peer
		answer *Coverage
		want   bool
	}{
		{what: "it has no store", nodes: []Peer{{ID: "a"}, left}, want: true},
		{what: "it had none when it was last heard of", nodes: []Peer{{ID: "a", Unheard: true}}, want: true},
		{what: "it never answered", nodes: []Peer{down}, want: false},
		{what: "it had one when it was last heard of", nodes: []Peer{{ID: "a", Unheard: true}}, want: false},
		{what: "it has more", nodes: []Peer{up, running}, answer: new(upTo(1)), want: false},
		{what: "it has nothing", nodes: []Peer{up, running}, answer: &Coverage{}, want: true},
		{what: "a node may have left its events there", nodes: []Peer{down, left}, want: false},
		{what: "it answered after that node had left", nodes: []Peer{up, left}, answer: &Coverage{}, want: true},
		{what: "that node is back", nodes: []Peer{up, running}, answer: &Coverage{}, want: true},
		{what: "it stops", nodes: []Peer{down, running}, want: true},
		{what: "the other node leaves afterwards", nodes: []Peer{down, left}, want: true},
	} {
		var answers []Other
		if step.answer != nil {
			answers = []Other{{up, *step.answer}}
		}
		list.Set(step.nodes...)
		c.recordSurvey(step.nodes, answers)
		assert.Equal(t, step.want, c.HasStoreOf(t.Context(), "a"), "%s: this node has the store of a", step.what)
	}
}

// At first, a new node doesn't know that others have events.
func TestStoreOfANewNodeIsIncompleteUntilItHasJoined(t *testing.T) {
	nodes := newList()
	c := newCatchUp(t, nodes)
	c.opts.Announce = func(complete bool) { t.Errorf("the node announced complete=%t before it joined", complete) }
	c.copyFromPeer(t.Context())
	nodes.Set(Peer{ID: "a", Analytics: true, Alive: true}, Peer{ID: "b", Analytics: true, Alive: true})
	if !c.Lacks().Any() {
		t.Error("the store counts as complete, although it was never compared")
	}
}

func TestGapsAreSavedAndJoined(t *testing.T) {
	path := filepath.Join(t.TempDir(), "gaps.json")
	g, err := OpenGaps(path)
	require.NoError(t, err)
	want := []ingest.Gap{{Node: "a", From: 1, To: 9}, {Node: "b", From: 5, To: 12}, {Node: "b", From: 13, To: 21}, {Node: "b", Incarnation: "2", From: 6, To: 30}}
	for _, gap := range []ingest.Gap{{Node: "b", From: 5, To: 9}, want[3], want[2], want[0], {Node: "b", From: 9, To: 12}, {Node: "a", From: 2, To: 3}} {
		require.NoError(t, g.Add(gap))
	}
	g, err = OpenGaps(path)
	require.NoError(t, err)
	assert.Equal(t, want, g.List(), "gaps after reopening")
	assert.Equal(t, "events of node b", g.Lacks(), "what the store lacks after reopening")

	// A copy fills some gaps. When a reader finds a remaining gap again, the store doesn't report it as a new lack.
	require.NoError(t, errors.Join(g.Set(want[:1]), g.SetLacks(""), g.Add(want[0])))
	g, err = OpenGaps(path)
	require.NoError(t, err, "after a copy")
	assert.Equal(t, want[:1], g.List(), "gaps after a copy")
	assert.Empty(t, g.Lacks(), "what the store lacks after a copy")
}
