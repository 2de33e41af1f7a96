package store

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/timex"
)

// Status is the state of the database.
type Status struct {
	Events         int64     // includes expired events that stay in a month file until their whole month expires
	Oldest, Newest time.Time // zero without events
	Bytes          int64     // size of the database file and its log
	FirstDay       time.Time // the first day with totals or events; zero for an empty store

	// MonthFiles describes the month files. Missing counts those that are missing or damaged, whose events are left out.
	MonthFiles struct {
		Files, Missing int
		Rows, Bytes    int64
		MissingMonths  []string // such as 2026-03, in order
		FirstMissing   string   // the path on disk of the first missing file
	}
}

// Status counts the rows and files.
func (s *Store) Status(ctx context.Context) (Status, error) {
	st := Status{Bytes: s.bytes()}
	for _, f := range s.MonthFiles() {
		st.addFile(f)
		if f.Missing && st.MonthFiles.FirstMissing == "" {
			st.MonthFiles.FirstMissing = s.folder.fileName(f.Path)
		}
	}

	st.MonthFiles.Missing = len(s.folder.skippedFiles())
	st.MonthFiles.MissingMonths = s.SkippedMonths()

	db := s.engine.instance()
	if db == nil {
		return st, ErrUnavailable
	}

	// Don't use the view, which would read all files.
	var rows int64
	var oldest, newest *time.Time
	var firstDay sql.NullTime
	err := db.QueryRowContext(ctx, `SELECT count(*) - (SELECT count(*) FROM archive_gone WHERE row >= 0), min(time), max(time),
		(SELECT min(day) FROM (`+knownDays+`)) FROM events_raw`).Scan(&rows, &oldest, &newest, &firstDay)
	if err != nil {
		return st, fmt.Errorf("count events: %w", err)
	}

	st.Events += rows
	st.FirstDay = firstDay.Time
	if oldest != nil && newest != nil {
		st.cover(*oldest, *newest)
	}
	return st, nil
}

func (st *Status) addFile(f MonthFile) {
	st.MonthFiles.Files++
	st.MonthFiles.Rows += f.Rows
	st.MonthFiles.Bytes += f.Bytes
	if f.Missing {
		return
	}

	st.Events += f.Rows
	st.cover(f.Oldest, f.Newest)
}

// cover extends the range between the oldest and newest event.
func (st *Status) cover(oldest, newest time.Time) {
	if st.Oldest.IsZero() || oldest.Before(st.Oldest) {
		st.Oldest = oldest
	}
	st.Newest = timex.Latest(st.Newest, newest)
}

func (s *Store) bytes() int64 { return fileSize(s.Path()) + fileSize(s.opts.logPath()) }
