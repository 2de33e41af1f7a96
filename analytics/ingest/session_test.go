package ingest

import (
	"testing"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/analytics/spool"
)

// segments returns segments for pairs of an incarnation and its first sequence.
func segments(pairs ...any) (list []spool.Segment) {
	for i := 0; i < len(pairs); i += 2 {
		list = append(list, spool.Segment{Incarnation: pairs[i].(string), First: uint64(pairs[i+1].(int))})
	}
	return list
}

func TestReadingContinuesAfterTheLastStoredMessage(t *testing.T) {
	const a, b, c = "0189f7ea-ae2c-4809-8aeb-b819cf5e9e7a", "0189f7ea-ae2c-4809-8aeb-b819cf5e9e7b", "0189f7ea-ae2c-4809-8aeb-b819cf5e9e7c"
	type stored map[string]uint64
	tests := map[string]struct {
		segments []spool.Segment
		first    uint64
		stored   stored
		want     startPosition
	}{
		"a new stream":                                    {segments(a, 1), 0, nil, startPosition{1, 0}},
		"an old stream, nothing stored":                   {segments(a, 1, b, 10), 5, nil, startPosition{5, 0}},
		"all stored":                                      {segments(a, 1), 1, stored{a: 9}, startPosition{10, 0}},
		"all stored, then a restart":                      {segments(a, 1, b, 10), 1, stored{a: 9}, startPosition{10, 0}},
		"part of an older incarnation stored":             {segments(a, 1, b, 10), 1, stored{a: 4}, startPosition{5, 0}},
		"part of the last incarnation stored":             {segments(a, 1, b, 10), 1, stored{a: 9, b: 12}, startPosition{13, 0}},
		"stored messages are lost in the stream":          {segments(a, 1, b, 7), 1, stored{a: 9}, startPosition{7, 0}},
		"stored messages are lost, newer ones are stored": {segments(a, 1, b, 7), 1, stored{a: 9, b: 8}, startPosition{9, 0}},
		"a new stream after a disk failure":               {segments(b, 1), 1, stored{a: 900}, startPosition{1, 0}},
		"messages expired":                                {segments(a, 1), 8, stored{a: 4}, startPosition{8, 3}},
		"messages expired with their incarnation":         {segments(b, 10), 12, stored{a: 4}, startPosition{12, 7}},
		"only messages that were stored expired":          {segments(b, 10), 12, stored{a: 9, b: 11}, startPosition{12, 0}},
		"messages without a segment":                      {segments(c, 10), 3, stored{a: 9}, startPosition{3, 0}},
		"two restarts without a reader":                   {segments(a, 1, b, 10, c, 20), 1, stored{a: 9}, startPosition{10, 0}},
		"lost messages, nothing stored":                   {segments(c, 4), 4, stored{}, startPosition{4, 0}},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			ids := map[[16]byte]uint64{}
			for incarnation, sequence := range test.stored {
				ids[uuid.MustParse(incarnation)] = sequence
			}
			if got := locate(test.segments, test.first, ids); got != test.want {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}
