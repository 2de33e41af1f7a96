package life

import (
	"bytes"
	"compress/gzip"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"
)

// The table of an archive has each event once, under today's names. It may differ from the nodes in three ways:
//
//   - A month that is in files takes changed rows only with its rewrite. Until then, the archive has those days apart
//     from the table. Only their events may be missing or in an earlier state, and today's exclusions apply to that.
//     Undoing an import of pulls changes their rows, so that waits for the rewrite too.
//   - A sealed month has exactly the events that the node deleted when it sealed the month, as they were then.
//   - Other expired days may still have any of their events, in any state that these have had.

// archive is a node's archive, or a copy of it.
type archive struct {
	dir      string
	keepsAll bool            // it was once given --archive-retention 0, which it must remember
	sealed   map[int]event   // the events that only it has, by their number
	months   map[string]bool // that are sealed
	unsealed map[int]bool    // days of these months that had expired before

	// hasEarlierFiles is true after its node has restored events from elsewhere. That gives the database a new ID,
	// so the files that it wrote before count as unmerged.
	hasEarlierFiles bool
}

func (a *archive) cloneAt(dir string) *archive {
	return &archive{dir: dir, keepsAll: a.keepsAll, sealed: maps.Clone(a.sealed), months: maps.Clone(a.months), unsealed: maps.Clone(a.unsealed)}
}

// rememberStates follows each step. It notes the states of the events that are old enough for files of months.
func (w *world) rememberStates() {
	for _, e := range w.model.events {
		if e.day >= dayInFiles && !slices.Contains(w.states[e.number], e) {
			w.states[e.number] = append(w.states[e.number], e)
		}
		if w.model.undone(e) {
			w.onceUndone[e.imported] = true
		}
	}
}

// awaitRound waits until a node has updated its archive, which it does when it starts. It returns the unmerged months.
func (w *world) awaitRound(n *node) (unmerged []string) {
	var last status
	w.awaitStatus(n, "to update its archive", func(s status) bool {
		last = s
		return !s.Recording.Store.Bucket.Updated.IsZero()
	})

	bucket := last.Recording.Store.Bucket
	require.Empty(w.t, bucket.TableError, "the table of %s is incomplete: %+v", n.name, bucket)
	if len(bucket.Unmerged) > 0 {
		require.True(w.t, n.archive.hasEarlierFiles, "the archive of %s has unmerged files, although no earlier database wrote to it: %+v", n.name, bucket)
	}

	return bucket.Unmerged
}

// compareTable compares the table of a node's archive, if it has one, with the model. The model must not have
// changed since the node's start.
func (w *world) compareTable(n *node) {
	if n.archive == nil {
		return
	}
	w.awaitRound(n)
	w.rememberStates()

	db := w.openViews(n.archive.dir)
	defer db.Close()

	want := w.expectedTable(n.archive, w.awaitingRewrite(db, n.archive))
	if err := want.check(w.readTable(db)); err != nil {
		w.t.Fatalf("the table in %s of %s differs from the model: %v", filepath.Base(n.archive.dir), n.name, err)
	}
}

// lineNumber is the SQL for the number of an imported event, which is in its time. See [world.save].
const lineNumber = "date_diff('second', time::DATE, time)"

// correctingDays is the folder of the days that wait for the rewrite of their month.
const correctingDays = "_restore"

// dayFiles returns the daily files in a folder of an archive. It skips files that earlier databases wrote.
func (w *world) dayFiles(a *archive, folder string) []string {
	packed, err := os.ReadFile(filepath.Join(a.dir, "_restore", "files.json.gz"))
	require.NoError(w.t, err)
	text, err := gzip.NewReader(bytes.NewReader(packed))
	require.NoError(w.t, err)
	var list struct{ Suffix string }
	require.NoError(w.t, json.NewDecoder(text).Decode(&list))

	files, err := filepath.Glob(filepath.Join(a.dir, folder, "owner=*", "month=*", "????-??-??"+list.Suffix+".parquet"))
	require.NoError(w.t, err)
	return files
}

// awaitingRewrite returns the numbers of the events that the archive has in days that correct a month.
func (w *world) awaitingRewrite(db *sql.DB, a *archive) map[int]bool {
	numbers := map[int]bool{}
	for _, name := range w.dayFiles(a, correctingDays) {
		w.eachRow(db, "SELECT "+lineNumber+" FROM read_parquet("+quote(name)+")", func(rows *sql.Rows) {
			var number int
			require.NoError(w.t, rows.Scan(&number))
			numbers[number] = true
		})
	}

	w.note("the table is compared: it has %d sealed events; %d events await a rewrite", len(a.sealed), len(numbers))
	return numbers
}

func (w *world) expectedTable(a *archive, awaitsRewrite map[int]bool) expectation {
	m := w.model
	want := expectation{figures{}, figures{}}
	require := func(e event, counts bool) {
		for f := range m.tableFigures(e, counts) {
			want.exact[f]++
		}
	}
	allow := func(e event, counts bool) {
		for f := range m.tableFigures(e, counts) {
			want.optional[f] = 1
		}
	}

	for _, e := range a.sealed {
		require(e, !e.noCount && !e.wasExcluded)
	}

	for _, e := range m.events {
		switch {
		case a.months[w.month(e.day)] || m.expired[e.day]:
		case e.day >= dayInFiles && awaitsRewrite[e.number]:
			for _, earlier := range w.states[e.number] {
				allow(earlier, m.counts(earlier))
				if m.packages[e.pkg].kind == imagePackage && w.onceUndone[earlier.imported] {
					allow(earlier, !earlier.noCount)
					allow(earlier, false)
				}
			}
		default:
			require(e, m.counts(e))
		}
	}

	for _, states := range w.states {
		for _, e := range states {
			isLeftOver := a.unsealed[e.day] || m.expired[e.day] && !a.months[w.month(e.day)]
			if _, isSealed := a.sealed[e.number]; isLeftOver && !isSealed {
				allow(e, !e.noCount)
			}
		}
	}
	return want
}

// tableFigures returns what an event adds to the figures of a table. That is nothing if a restore took its owner away.
func (m *model) tableFigures(e event, counts bool) figures {
	p := m.packages[e.pkg]
	if !slices.Contains(m.owners, p.owner) {
		return nil
	}

	f := figures{}
	at := figure{pkg: p.String(), day: lineName(dayName(e.day), e.number), version: e.version}
	f.addTableRows(at, counts, e.email, 1)
	if counts && p.kind != eventPackage {
		at.measure = "downloads"
		f[at] = 1
	}
	return f
}

// addTableRows is addRows with one more figure, which notices a line that is there in two states.
func (f figures) addTableRows(at figure, counted, email bool, n int) {
	f.addRows(at, counted, email, n)
	f[figure{day: at.day, measure: "rows"}] += n
}

// lineName tells the lines of files apart. Live requests have only their day.
func lineName(day string, number int) string {
	if day == dayName(0) {
		return day
	}
	return fmt.Sprint(day, " line ", number)
}

// readTable returns the figures of the views events and downloads.
func (w *world) readTable(db *sql.DB) figures {
	columns := "owner || '/' || package, time::DATE::VARCHAR, " + lineNumber + ", coalesce(version, '')"
	ofOwners := " WHERE owner IN ('" + strings.Join(w.model.owners, "', '") + "')"
	scan := func(rows *sql.Rows, more ...any) (at figure) {
		var date string
		var number int
		require.NoError(w.t, rows.Scan(append([]any{&at.pkg, &date, &number, &at.version}, more...)...))
		at.day = lineName(w.dayOf(date), number)
		return at
	}

	got := figures{}
	w.eachRow(db, "SELECT "+columns+", counted AND NOT bot, variables['email'] IS NOT NULL FROM events"+ofOwners, func(rows *sql.Rows) {
		var counted, email bool
		at := scan(rows, &counted, &email)
		got.addTableRows(at, counted, email, 1)
	})
	w.eachRow(db, "SELECT "+columns+" FROM downloads"+ofOwners, func(rows *sql.Rows) {
		at := scan(rows)
		at.measure = "downloads"
		got[at]++
	})
	return got
}
