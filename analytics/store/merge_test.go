package store

import (
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/event"
)

// mergeFrom replaces the database of s by a copy of another one that it was merged with.
func mergeFrom(t *testing.T, s, other *Store) error {
	t.Helper()
	path, _, err := other.Snapshot(t.Context())
	require.NoError(t, err)
	file, err := os.Open(path)
	require.NoError(t, err)
	defer file.Close()
	path, err = s.Receive(file)
	require.NoError(t, err)
	if err := s.Merge(t.Context(), path); err != nil {
		return err
	}
	return s.Restore(t.Context(), path, t.Context().Err)
}

// distribute spreads messages over several months, and assigns each to one of two stores or to both.
func distribute(dice *rand.Rand, messages []Message, ours, theirs *Store) map[*Store][]Message {
	parts := map[*Store][]Message{}
	for i, m := range messages {
		for _, e := range m.Events {
			e.Time = e.Time.AddDate(0, -i%3*4, 0)
		}
		for _, s := range [][]*Store{{ours}, {theirs}, {ours, theirs}}[dice.IntN(3)] {
			parts[s] = append(parts[s], m)
		}
	}
	return parts
}

// Pulls and unique IDs are decided as if one store had got all messages, wherever their rows were.
func TestMergedStoreHasTheRowsOfBoth(t *testing.T) {
	dice := rand.New(rand.NewPCG(7, 8))
	messages := someMessages(dice, 300)
	ours, theirs, whole := open(t, Options{RollRows: 50}), open(t, Options{}), open(t, Options{})
	parts := distribute(dice, messages, ours, theirs)
	detailed, newer := message(9000, fullEvent()), message(9001, pullOf("img", 1, time.Now()))
	detailed.Events[0].Sender, detailed.Events[0].Uncounted = event.Person, "head"
	aside := func(m Message) Message {
		m.Events, m.Unreadable = nil, []byte("x")
		return m
	}
	mustWrite(t, ours, append(parts[ours], detailed, aside(newer), aside(message(9002)))...)
	mustWrite(t, theirs, append(parts[theirs], aside(detailed), newer)...)
	mustWrite(t, whole, append(messages, detailed, newer, aside(message(9002)))...)
	for _, s := range []*Store{ours, theirs} {
		repeat(t, s.Roll, time.Now())
		repeat(t, s.MoveMonth, time.Now().AddDate(0, 0, 2))
	}
	require.NoError(t, mergeFrom(t, ours, theirs))
	repeat(t, ours.Roll, time.Now())
	repeat(t, whole.Roll, time.Now())
	for _, q := range []string{
		`SELECT count(*), sum(hash(e)) FROM events_all e`,
		`SELECT node, incarnation::VARCHAR, sequence FROM offsets ORDER BY ALL`,
		`SELECT sequence FROM unreadable`,
		`SELECT day, sum(downloads), sum(events) FROM rollup_owner_hours SEMI JOIN rolled_days USING (day) GROUP BY day ORDER BY day`,
		`FROM names ORDER BY ALL`,
		`SELECT count(*) FROM duckdb_tables() WHERE database_name = current_database()`,
	} {
		if got, want := query(t, ours, q), query(t, whole, q); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", q, got, want)
		}
	}
}

func TestMergeKeepsTheFullerVersionOfAnExpiredDay(t *testing.T) {
	type version struct {
		events  int
		expired bool
	}
	const month = 30 * 24 * time.Hour
	for name, test := range map[string]struct {
		ours, theirs version
		want         string // rows, and the total of the day
	}{
		"only they have totals":            {version{}, version{2, true}, "0,2"},
		"only we have totals":              {version{2, true}, version{}, "0,2"},
		"their totals are greater":         {version{1, true}, version{2, true}, "0,2"},
		"our totals are greater":           {version{2, true}, version{1, true}, "0,2"},
		"our totals exceed their rows":     {version{2, true}, version{1, false}, "0,2"},
		"they have the rows of our totals": {version{2, true}, version{2, false}, "2,2"},
		"we have the rows of their totals": {version{2, false}, version{2, true}, "2,2"},
		"we keep some of their events":     {version{1, false}, version{2, true}, "1,1"},
	} {
		t.Run(name, func(t *testing.T) {
			day, later := time.Now().Add(-2*month).Truncate(24*time.Hour), time.Now().Add(48*time.Hour)
			fill := func(v version) *Store {
				o := Options{}
				if v.expired {
					o.Retention = month
				}
				s := open(t, o)
				for i := range v.events {
					mustWrite(t, s, message(uint64(i+1), pullOf("img", byte(i+1), day)))
				}
				repeat(t, s.Roll, later)
				_, err := s.Expire(t.Context(), later)
				require.NoError(t, err)
				require.Equal(t, v.expired, s.Expired(day), "the day has expired before the merge")

				return s
			}
			s := fill(test.ours)
			require.NoError(t, mergeFrom(t, s, fill(test.theirs)))
			repeat(t, s.Roll, later)
			got := query(t, s, `SELECT (SELECT count(*) FROM events), sum(downloads) FROM rollup_hours JOIN rolled_days USING (day)`)
			assert.Equal(t, test.want, got, "rows and total")
			assert.Equal(t, got[0] == '0', s.Expired(day), "the day has expired after the merge, with the rows and total %s", got)

			if test.want == "1,1" { // unless the rows would be deleted here, too
				s.opts.Retention = month
				require.NoError(t, mergeFrom(t, s, fill(test.theirs)), "with the same retention")
				assert.True(t, s.Expired(day), "the day has expired after a merge with the same retention")
			}
		})
	}
}

// Hours with few rows are compared together. Both stores have as many rows in each hour.
func TestMergeFindsRowsInAnyHour(t *testing.T) {
	ours, theirs := open(t, Options{RollRows: 6}), open(t, Options{})
	at := time.Now().Add(-24 * time.Hour)
	for hour := range 9 {
		m := message(uint64(hour+1), pullOf("img", 1, at.Add(time.Duration(hour)*time.Hour)))
		mustWrite(t, theirs, m)
		if hour%4 == 0 { // the first, second and third hour of a period
			m.Incarnation[0] = 1
		}
		mustWrite(t, ours, m)
	}
	require.NoError(t, mergeFrom(t, ours, theirs))
	expectRows(t, ours, `SELECT count(*), count(*) FILTER (counted) FROM events`, "12,9")

	path, err := ours.Receive(strings.NewReader("not a database"))
	require.NoError(t, err)
	assert.Error(t, ours.Merge(t.Context(), path), "merge of a damaged copy")
	assert.Zero(t, dirSize(ours.IncomingDir()), "bytes left of the damaged copy")
}
