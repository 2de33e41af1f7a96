package store

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/routing/event"
)

// model is a simple implementation of the store, to compare results with.
type model struct {
	rows    []*modelRow
	expired map[int64]bool
}

type modelRow struct {
	*Row
	counted bool
	frozen  bool // its day has expired, so its counts don't change
}

func (m *model) write(messages ...Message) {
	for _, msg := range messages {
		for i, e := range msg.Events {
			m.rows = append(m.rows, &modelRow{Row: &Row{Event: e, order: order{micros(e.Time), msg.Node, msg.Incarnation, msg.Sequence, int32(i)}}})
		}
	}
	winners := map[uniqueKey]*modelRow{}
	for _, r := range m.rows {
		if r.UniqueID == "" || r.frozen {
			continue
		}
		if w := winners[r.unique()]; w == nil || isLater(r.ID, r.order, w.ID, w.order) {
			winners[r.unique()] = r
		}
	}
	m.rows = slices.DeleteFunc(m.rows, func(r *modelRow) bool {
		return !r.frozen && (r.UniqueID != "" && winners[r.unique()] != r || m.expired[dayOf(r.order.time)])
	})
	m.decide()
}

func (m *model) expire(day int64) {
	m.expired[day] = true
	for _, r := range m.rows {
		r.frozen = r.frozen || dayOf(r.order.time) == day
	}
}

func (m *model) decide() {
	slices.SortFunc(m.rows, func(a, b *modelRow) int { return a.order.compare(b.order) })
	type versionKey struct {
		pullKey
		version string
	}
	covered := map[versionKey]int64{} // the key without a version covers all versions
	for _, r := range m.rows {
		key, ofPull := r.pull()
		until, seen := covered[versionKey{key, r.Version}]
		if !r.frozen {
			r.counted = r.Countable && !(ofPull && seen && r.order.time <= until)
		}
		if ofPull && r.counted {
			covered[versionKey{key, r.Version}] = r.order.time + pullWindow
			covered[versionKey{key, ""}] = r.order.time + pullWindow
		}
	}
}

func (m *model) lines() (list []string) {
	for _, r := range m.rows {
		if !r.frozen {
			list = append(list, fmt.Sprintf("%d %s %d %d %v %s", r.order.time, r.order.node, r.order.sequence, r.order.position, r.counted, cmp.Or(r.Owner, "NULL")))
		}
	}
	slices.Sort(list)
	return list
}

// downloads returns the number of counted rows for each day.
func (m *model) downloads() map[int64]int64 {
	n := map[int64]int64{}
	for _, r := range m.rows {
		if r.counted {
			n[dayOf(r.order.time)]++
		}
	}
	return n
}

// check compares a store with the model.
func (m *model) check(t errorReporter, s *Store) {
	t.Helper()
	var got []string
	scan := func(query string, f func(rows func(...any) error) error) {
		rows, err := s.QueryContext(ctxBackground, query)
		if err != nil {
			t.Errorf("%v", err)
			return
		}
		defer rows.Close()
		for rows.Next() {
			if err := f(rows.Scan); err != nil {
				t.Errorf("%v", err)
				return
			}
		}
		if err := rows.Err(); err != nil {
			t.Errorf("%v", err)
		}
	}
	scan(`SELECT epoch_us(time) || ' ' || stream || ' ' || sequence || ' ' || position || ' ' || counted || ' ' || coalesce(owner, 'NULL') FROM events_all`, func(scan func(...any) error) error {
		var line string
		err := scan(&line)
		got = append(got, line)
		return err
	})
	slices.Sort(got)
	if want := m.lines(); !slices.Equal(got, want) {
		t.Errorf("got %d rows:\n%s\nwant %d:\n%s", len(got), strings.Join(got, "\n"), len(want), strings.Join(want, "\n"))
	}
	want := m.downloads()
	scan(`SELECT (d.day - DATE '1970-01-01')::BIGINT, d.expired, coalesce((SELECT sum(downloads) FROM rollup_hours h WHERE h.day = d.day), 0)::BIGINT FROM rolled_days d`, func(scan func(...any) error) error {
		var day, n int64
		var expired bool
		err := scan(&day, &expired, &n)
		if n != want[day] || expired != m.expired[day] {
			t.Errorf("day %d: %d downloads, expired %v; want %d, %v", day, n, expired, want[day], m.expired[day])
		}
		return err
	})
}

// crashes simulates a killed process: at a given step, it copies the directory of the store and
// returns an error.
type crashes struct {
	dir, step, copied string
	err               error
}

func (c *crashes) fault(step string) error {
	if step != c.step {
		return nil
	}
	c.step = ""
	c.copied = c.dir + "+"
	c.err = os.CopyFS(c.copied, os.DirFS(c.dir))
	return errors.New("simulated crash")
}

// stepsOf lists the steps of each operation at which the process may crash.
var stepsOf = map[string][]string{
	"write":  {"begun", "written", "committed"},
	"move":   {"archiving", "archive written", "archive recorded", "archive committed"},
	"roll":   {"rolling", "rolled"},
	"expire": {"expiring", "expired"},
}

// Rows move to files, are replaced there and expire, others arrive late, and the process may crash
// at each step. Reports must match the model.
func TestArchivingAndCrashesKeepReportsCorrect(t *testing.T) {
	setRapidChecks(t, 18)
	rapid.Check(t, checkArchiving(t))
}

func FuzzArchivingAndCrashes(f *testing.F) {
	f.Fuzz(func(t *testing.T, data []byte) { rapid.MakeFuzz(checkArchiving(t))(t, data) })
}

func checkArchiving(t *testing.T) func(*rapid.T) {
	now := time.Now().UTC()
	later := now.Add(49 * time.Hour)
	midnight := now.Truncate(24 * time.Hour)
	return func(rt *rapid.T) {
		root, err := os.MkdirTemp(t.TempDir(), "")
		if err != nil {
			rt.Fatal(err)
		}
		c := &crashes{dir: filepath.Join(root, "s")}
		reopen := func() *Store {
			return open(t, Options{Dir: c.dir, Horizon: 3 * time.Minute, Retention: 200 * 24 * time.Hour, ArchiveRows: 3, ArchiveAfter: 1, Fault: c.fault})
		}
		s := reopen()
		defer func() { s.Close(ctxBackground) }()
		m := &model{expired: map[int64]bool{}}
		sequence := uint64(0)
		// retry repeats f after a simulated crash, with the directory as it was at the crash.
		retry := func(f func() error) {
			for try := 0; ; try++ {
				err := f()
				if err == nil {
					return
				}
				if c.copied == "" || c.err != nil || try > 2 {
					rt.Fatal(err, c.err)
				}
				if err := s.Close(ctxBackground); err != nil {
					rt.Fatal(err)
				}
				c.dir, c.copied = c.copied, ""
				s = reopen()
			}
		}
		days := []int{0, 1, 70, 71, 130, 199, 200, 240} // 199 and later expire, the last of them a day earlier
		for range rapid.IntRange(4, 14).Draw(rt, "steps") {
			what := rapid.SampledFrom([]string{"write", "write", "write", "move", "move", "roll", "expire", "restart"}).Draw(rt, "what")
			if steps := stepsOf[what]; steps != nil && rapid.IntRange(0, 3).Draw(rt, "crash") == 0 {
				c.step = rapid.SampledFrom(steps).Draw(rt, "crash at")
			}
			switch what {
			case "write":
				var events []*event.Event
				for range rapid.IntRange(1, 8).Draw(rt, "events") {
					day := midnight.AddDate(0, 0, -rapid.SampledFrom(days).Draw(rt, "day"))
					// Around midnight, where pulls of one day affect the next.
					at := day.Add(time.Duration(rapid.IntRange(-90, 90).Draw(rt, "second")) * time.Second)
					e := pullOf(rapid.SampledFrom([]string{"a", "a", "b", "c", ""}).Draw(rt, "image"), byte(rapid.IntRange(0, 2).Draw(rt, "source")), at)
					e.Version = rapid.SampledFrom([]string{"1", "2", ""}).Draw(rt, "version")
					e.ID = [16]byte{byte(rapid.IntRange(0, 255).Draw(rt, "id"))}
					e.Owner = rapid.SampledFrom([]string{"", "acme", "acme", "a/b c%='"}).Draw(rt, "owner")
					e.Variables = []event.Variable{{Name: "k", Value: "v"}}
					if rapid.IntRange(0, 4).Draw(rt, "named") == 0 {
						e.UniqueID = rapid.SampledFrom([]string{"u", "v"}).Draw(rt, "unique id")
					}
					// Each image has one owner.
					if e.PackageID != "" {
						e.Owner = "acme"
					}
					events = append(events, e)
				}
				sequence++
				msg := message(sequence, events...)
				retry(func() error { _, err := s.Write(ctxBackground, []Message{msg}); return err })
				m.write(msg)
			case "move":
				retry(func() error {
					for {
						if moved, err := s.Archive(ctxBackground, later); err != nil || !moved {
							return err
						}
					}
				})
			case "roll":
				retry(func() error {
					for {
						if rolled, err := s.Roll(ctxBackground, later); err != nil || !rolled {
							return err
						}
					}
				})
			case "expire":
				at := later.AddDate(0, 0, -rapid.IntRange(0, 1).Draw(rt, "days earlier"))
				retry(func() error {
					for {
						if n, err := s.Expire(ctxBackground, at); err != nil || n == 0 {
							return err
						}
					}
				})
				for _, r := range s.archive.Load().expired {
					for day := r.first; day < r.end; day++ {
						if !m.expired[day] {
							m.expire(day)
						}
					}
				}
			case "restart":
				if err := s.Close(ctxBackground); err != nil {
					rt.Fatal(err)
				}
				s = reopen()
			}
			c.step = ""
			m.check(rt, s)
			if aside, err := filepath.Glob(s.ArchiveDir() + ".*"); err != nil || len(aside) > 0 {
				rt.Errorf("files of this database were moved aside: %q, %v", aside, err)
			}
		}
	}
}
