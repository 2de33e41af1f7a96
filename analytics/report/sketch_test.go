package report

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"

	"github.com/axiomhq/hyperloglog"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func idOf(n int) (id [16]byte) {
	// A fixed permutation whose results use all bits, like keyed hashes.
	x := uint64(n+1) * 0x9E3779B97F4A7C15
	x ^= x >> 32
	x *= 0xD6E8FEB86659FD93
	x ^= x >> 32
	binary.BigEndian.PutUint64(id[:8], x)
	return id
}

func TestMergeUniques(t *testing.T) {
	for name, c := range map[string]struct {
		days  [][2]int // ids from, to
		want  int64
		exact bool
	}{
		"nothing":                       {nil, 0, true},
		"one day":                       {[][2]int{{0, 100}}, 100, true},
		"the same ids twice":            {[][2]int{{0, 100}, {0, 100}}, 100, true},
		"overlapping days":              {[][2]int{{0, 3000}, {2000, 5000}, {4000, 10_000}}, 10_000, true},
		"one above the exact limit":     {[][2]int{{0, 5001}, {5001, 10_001}}, 10_001, false},
		"a day above the exact limit":   {[][2]int{{0, 9000}}, 9000, false},
		"a large day, then a small one": {[][2]int{{0, 50_000}, {49_000, 51_000}}, 51_000, false},
		"a small day, then a large one": {[][2]int{{0, 10}, {0, 50_000}}, 50_000, false},
	} {
		t.Run(name, func(t *testing.T) {
			m := NewMerged()
			for _, d := range c.days {
				day := new(DayUniques)
				for i := d[0]; i < d[1]; i++ {
					day.Add(idOf(i))
					day.Add(idOf(i))
				}
				n, exact := day.Count()
				assert.Equal(t, int64(d[1]-d[0]), n, "uniques of the day with the IDs %v", d)
				assert.True(t, exact, "the count of the day with the IDs %v must be exact", d)

				b, err := day.Encode()
				require.NoError(t, err)
				require.NoError(t, m.Merge(b))
			}

			stored, err := m.Encode() // as a month
			require.NoError(t, err, "encoding the merged days")
			m = NewMerged()
			require.NoError(t, m.Merge(stored), "reading the merged days")

			n, exact := m.Count()
			assert.Equal(t, c.exact, exact, "whether the merged count is exact")
			if exact {
				assert.Equal(t, c.want, n, "merged count")
			} else {
				assert.GreaterOrEqual(t, n, c.want*98/100, "estimate of %d", c.want)
				assert.LessOrEqual(t, n, c.want*102/100, "estimate of %d", c.want)
			}
		})
	}
}

func TestMergeRecognizesIDsOfEarlierVersions(t *testing.T) {
	id := idOf(1)
	m := NewMerged()
	require.NoError(t, m.Merge(append([]byte{formLongIDs}, id[:8]...)))
	m.Add(id)
	m.Add([16]byte(append(make([]byte, 8), id[:8]...))) // the store's format for short pseudonyms
	day := new(DayUniques)
	day.Add(id)
	b, err := day.Encode()
	require.NoError(t, err)
	require.NoError(t, m.Merge(b))

	n, exact := m.Count()
	assert.EqualValues(t, 1, n, "uniques after adding one ID in several formats")
	assert.True(t, exact, "the count must be exact")
}

func TestUnionCountsASharedIDOnce(t *testing.T) {
	var first, second, empty DayUniques
	for i := range 3 {
		first.Add(idOf(i))
		second.Add(idOf(i + 2))
	}

	parts := []*DayUniques{&first, &empty, &second}
	if n, _ := UnionOf(parts).Count(); n != 5 {
		t.Errorf("the union has %d IDs, want 5", n)
	}

	// The same parts go into the unions of a package, of its owner and of all owners.
	for i, want := range []int64{3, 0, 3} {
		if n, _ := parts[i].Count(); n != want {
			t.Errorf("part %d has %d IDs after the union, want %d", i, n, want)
		}
	}
}

func TestDamagedUniquesAreErrors(t *testing.T) {
	for _, stored := range [][]byte{nil, {formIDs, 1, 2}, {formIDs + 1, 1, 2, 3, 4, 5}, {formSketch}} {
		if NewMerged().Merge(stored) == nil {
			t.Errorf("%v was merged", stored)
		}
	}
}

func TestDaysAroundMergedMonthsRemain(t *testing.T) {
	p := plan{days: []dayRange{{0, 5}, {8, 75}, {80, 110}, {140, 145}}, months: []dayRange{{10, 40}, {40, 70}, {100, 130}}}
	if got, want := p.remainingDays(), []dayRange{{0, 5}, {8, 10}, {70, 75}, {80, 100}, {140, 145}}; !slices.Equal(got, want) {
		t.Errorf("day ranges outside the merged months: got %v, want %v", got, want)
	}
	if got, want := dayRanges([]int64{1, 2, 4}), []dayRange{{1, 3}, {4, 5}}; !slices.Equal(got, want) {
		t.Errorf("ranges of the days 1, 2 and 4: got %v, want %v", got, want)
	}
}

func FuzzStoredUniques(f *testing.F) {
	few, many := new(DayUniques), new(DayUniques)
	few.Add(idOf(1))
	for i := range listedIDs + 1 {
		many.Add(idOf(i))
	}
	for _, u := range []*DayUniques{few, many} {
		b, err := u.Encode()
		require.NoError(f, err)
		f.Add(b)
	}
	f.Add([]byte{})
	f.Add([]byte{formIDs, 1, 2})
	f.Fuzz(func(_ *testing.T, stored []byte) {
		m := NewMerged()
		if m.Merge(stored) == nil {
			m.Count()
		}
	})
}

func TestLargeDaysHaveTheBytesOfASketchThatBeganSparse(t *testing.T) {
	day := new(DayUniques)
	for i := range denseIDs {
		day.Add(idOf(i))
	}
	sketch := hyperloglog.New16()
	for _, id := range day.sorted() {
		sketch.InsertHash(id)
	}
	want, err := encodeSketch(sketch)
	require.NoError(t, err)

	got, err := day.Encode()
	require.NoError(t, err)
	assert.True(t, bytes.Equal(want, got), "the stored form differs")
}
