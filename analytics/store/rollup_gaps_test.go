package store

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// downloadsOn returns a message with a download from a new source on each of the days.
func downloadsOn(sequence uint64, days ...time.Time) Message {
	m := message(sequence)
	for _, day := range days {
		e := downloadOf("1.0", day)
		e.SourceID = [16]byte{byte(sequence)}
		m.Events = append(m.Events, e)
	}
	return m
}

func TestScatteredDaysAreRolledUpTogetherAndTheOthersKeepTheirTotals(t *testing.T) {
	first, between, last := dayOf2024(2, 20), dayOf2024(3, 10), dayOf2024(4, 5)
	now := time.Now().Add(48 * time.Hour)

	// Each case begins with totals of the day in between, which is in a month file.
	for _, c := range []struct {
		name    string
		prepare func(t *testing.T, s *Store) *Store
		waiting string // the days without valid totals afterwards
	}{
		{name: "up to date", prepare: func(_ *testing.T, s *Store) *Store { return s }},
		{name: "expired", prepare: func(t *testing.T, s *Store) *Store {
			s.engine.mu.Lock()
			defer s.engine.mu.Unlock()
			require.NoError(t, s.expire(t.Context(), []int64{dayOf(between.UnixMicro())}))
			return s
		}},
		{name: "without its file", prepare: func(t *testing.T, s *Store) *Store {
			require.NoError(t, os.RemoveAll(s.MonthFilesDir()))
			return restart(t, s)
		}},
		{name: "without its file and with a late event", waiting: "03-10", prepare: func(t *testing.T, s *Store) *Store {
			mustWrite(t, s, downloadsOn(2, between))
			require.NoError(t, os.RemoveAll(s.MonthFilesDir()))
			return restart(t, s)
		}},
		{name: "written to meanwhile", waiting: "03-10", prepare: func(t *testing.T, s *Store) *Store {
			s.opts.Fault = once("rolling", func() error {
				mustWrite(t, s, downloadsOn(5, between))
				return nil
			})
			return s
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := open(t, Options{})
			mustWrite(t, s, downloadsOn(1, between))
			repeat(t, s.MoveMonth, now)
			repeat(t, s.Roll, now)
			mustWrite(t, s, Message{Node: "other", Sequence: 1, Events: downloadsOn(3, first, last).Events})
			repeat(t, s.Roll, now)

			s = c.prepare(t, s)
			mustWrite(t, s, downloadsOn(4, first, last))
			_, err := s.Roll(t.Context(), now)
			require.NoError(t, err)

			const want = "02-20,2; 03-10,1; 04-05,2"
			expectRows(t, s, `SELECT strftime(day, '%m-%d'), sum(downloads) FROM rollup_hours GROUP BY ALL ORDER BY ALL`, want)
			expectRows(t, s, `SELECT strftime(day, '%m-%d'), origins FROM rollup_uniques WHERE scope = 'all' ORDER BY ALL`, want)
			expectRows(t, s, `SELECT strftime(day, '%m-%d') FROM unrolled_days`, c.waiting)
			expectRows(t, s, `SELECT count(*) FROM (SELECT day FROM rolled_days UNION ALL SELECT day FROM unrolled_days)`, "3")
		})
	}
}

func TestRowsBetweenScatteredDaysLimitABatch(t *testing.T) {
	s := open(t, Options{RollRows: 5})
	mustWrite(t, s, onDay(1, 2), onDay(2, 2), onDay(3, 2), onDay(4, 4))
	mustRoll(t, s, 2, 4)

	mustWrite(t, s, onDay(5, 1), onDay(6, 3), onDay(7, 5))
	mustRoll(t, s, 2, 3, 4, 5)
	mustRoll(t, s, 1, 2, 3, 4, 5)
	assert.Equal(t, map[int]int{1: 1, 2: 3, 3: 1, 4: 1, 5: 1}, rolledDays(t, s), "rolled-up downloads by day")
}
