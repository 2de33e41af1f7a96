package peers

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
)

func TestShorterRetentionIsCopiedLast(t *testing.T) {
	keeping := func(days int, c Coverage) Coverage {
		c.RetainsFrom = time.Now().AddDate(0, 0, -days)
		c.DeletesUntil = c.RetainsFrom
		return c
	}
	from := Other{Peer{ID: "short", Analytics: true, Alive: true}, keeping(30, upTo(9))}
	long, down := Peer{ID: "long", Analytics: true, Alive: true}, Peer{ID: "long", Analytics: true}
	away := Peer{ID: "a", NATSAddress: "x"}
	open := []status.Stream{{Node: "a", Sequence: 5, Segments: []status.Segment{{Incarnation: "1", First: 1}}}}
	skipped := upTo(9, 2, 4)
	for name, test := range map[string]struct {
		ours    Coverage
		node    Peer
		others  []Other
		streams []status.Stream
		reading bool
		waits   string
	}{
		"a store is down":                {ours: skipped, node: down, waits: "node long"},
		"but the retentions are equal":   {ours: keeping(31, skipped), node: down},
		"that store was removed":         {ours: skipped, node: Peer{ID: "long", Analytics: true, Removed: true}},
		"a longer retention has more":    {ours: skipped, node: long, others: []Other{{long, upTo(9)}}, waits: "node long"},
		"a similar retention has more":   {ours: skipped, node: long, others: []Other{{long, keeping(31, upTo(9))}}},
		"a longer retention has no more": {ours: skipped, node: long, others: []Other{{long, skipped}}},
		"the stream's node is down":      {ours: upTo(5), node: away, waits: "node a"},
		"its stream had lost them":       {ours: skipped, node: away},
		"the stream's node has left":     {ours: upTo(5), node: Peer{ID: "a", Left: true}},
		"the stream has the rest":        {ours: upTo(5, 2, 4), node: away, streams: open, reading: true},
	} {
		reading, err := (&CatchUp{}).checkLastResort(test.ours, from, []Peer{from.Peer, test.node}, test.others, test.streams)
		assert.Equal(t, test.reading, reading, "%s: streams are read first", name)
		if test.waits == "" {
			assert.NoError(t, err, name)
		} else {
			assert.ErrorContains(t, err, test.waits, name)
		}
	}
}

func TestAnArchivingStoreReadsStreamsBeforeItCopies(t *testing.T) {
	limit := time.Now().AddDate(0, 0, -90)
	ours, theirs := upTo(5), upTo(9)
	ours.KeptSince, ours.RetainsFrom, ours.DeletesUntil = time.Now(), limit, limit
	theirs.RetainsFrom, theirs.Expired = limit, []store.Period{{From: limit.AddDate(0, 0, -1), To: limit}}

	from := Other{Peer{ID: "a", Analytics: true, Alive: true}, theirs}
	streams := []status.Stream{{Node: "a", Sequence: 5, Segments: []status.Segment{{Incarnation: "1", First: 1}}}}
	for _, ours.holdsRows = range []bool{false, true} {
		reading, err := (&CatchUp{}).checkLastResort(ours, from, []Peer{from.Peer}, nil, streams)
		assert.NoError(t, err, "the store holds rows: %t", ours.holdsRows)
		assert.Equal(t, ours.holdsRows, reading, "streams are read first (the store holds rows: %t)", ours.holdsRows)
	}
}
