package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/tallygate/tallygate/routing/event"
)

// Result describes a finished write.
type Result struct {
	Rows     []Row // stored, in the order of the messages
	Replaced int   // rows removed or dropped because of another one with the same unique ID
	Repeated int   // messages that had been stored before
	Expired  int   // rows dropped because they are older than the retention
}

// Write atomically stores messages and the new positions in their streams. It ignores messages at
// or before a stream's position, so that messages that are delivered twice count once. Messages of
// a stream must be in ascending order.
//
// After an error, the messages may be stored or not. Write the same messages again.
func (s *Store) Write(ctx context.Context, messages []Message) (Result, error) {
	return s.write(ctx, messages, false)
}

// write stores messages. If again is set, they were set aside before, and the current positions
// of their streams don't matter.
func (s *Store) write(ctx context.Context, messages []Message, again bool) (Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ensureOpen(ctx); err != nil {
		return Result{}, err
	}
	start := time.Now()
	if s.pulls.floor > start.UnixMicro() { // the clock was ahead, and each pull would be read from the database
		var err error
		if s.pulls, err = s.loadRecentPulls(ctx); err != nil {
			return Result{}, err
		}
	}
	w := &write{Store: s, offsets: map[stream]uint64{}, touched: map[int64]bool{}, archive: s.archive.Load()}
	if again {
		w.reread = messages
	}
	w.collect(messages)
	if len(w.offsets) == 0 && !again {
		return w.result, nil
	}
	err := s.transact(ctx, func(tx *sql.Tx) error { return w.run(ctx, tx) })
	if err == nil {
		err = s.opts.Fault("committed")
	}
	if err != nil {
		s.metrics.failures.Inc()
		return Result{}, fmt.Errorf("write %d messages: %w", len(messages), err)
	}
	s.dirty = false
	w.updateCaches()
	s.written = time.Now()
	s.logged += len(w.rows)
	s.metrics.duration.Observe(time.Since(start).Seconds())
	s.metrics.rows.Add(float64(len(w.rows)))
	s.checkpoint(ctx) // an import can write faster than Serve checks
	return w.result, nil
}

// ensureOpen reopens the database or refreshes the data in memory if necessary.
func (s *Store) ensureOpen(ctx context.Context) error {
	if s.closed {
		return ErrUnavailable
	}
	if err := lostErr(); err != nil {
		return err
	}
	if s.instance() == nil || s.writer == nil {
		return s.reopen(ctx)
	}
	if s.dirty {
		if err := s.reload(ctx); err != nil {
			if isFatal(err) || errors.Is(err, driver.ErrBadConn) || errors.Is(err, sql.ErrConnDone) {
				s.closeWriter()
			}
			return err
		}
		s.dirty = false
	}
	return nil
}

// closeWriter drops the writer's connection. The next write reopens the database.
func (s *Store) closeWriter() {
	if s.writer != nil {
		_ = runUnlessLost(s.writer.Close) // the database is unusable anyway
		s.writer = nil
	}
}

// write is one transaction.
type write struct {
	*Store
	offsets    map[stream]uint64 // new positions
	unreadable []Message
	reread     []Message // set aside before, and readable now
	rows       []*Row
	added      map[pullKey]int // new rows by chain
	changed    []pull          // stored rows whose counted has changed
	touched    map[int64]bool  // days (since 1970) whose rows change
	result     Result
	named      subjects // new ones

	archive *archive // after this transaction
}

// collect adds the rows of messages that aren't stored yet.
func (w *write) collect(messages []Message) {
	n := 0
	for _, m := range messages {
		n += len(m.Events)
	}
	w.result.Rows = make([]Row, 0, n)
	w.rows = make([]*Row, 0, n)
	for _, m := range messages {
		key := stream{m.Node, m.Incarnation}
		last, here := w.offsets[key]
		if !here {
			last = w.Store.offsets[key]
		}
		if w.reread == nil {
			if m.Sequence <= last {
				w.result.Repeated++
				continue
			}
			w.offsets[key] = m.Sequence
		}
		if m.Unreadable != nil {
			w.unreadable = append(w.unreadable, m)
		}
		for i, e := range m.Events {
			e.SourceID, e.EndpointID = packed(e.SourceID), packed(e.EndpointID)
			w.result.Rows = append(w.result.Rows, Row{Event: e, order: order{
				micros(e.Time), m.Node, m.Incarnation, m.Sequence, int32(i),
			}})
			w.rows = append(w.rows, &w.result.Rows[len(w.result.Rows)-1])
		}
	}
}

func (w *write) run(ctx context.Context, tx *sql.Tx) error {
	if err := w.opts.Fault("begun"); err != nil {
		return err
	}
	touched, err := w.replace(ctx, tx)
	if err != nil {
		return fmt.Errorf("replace by unique id: %w", err)
	}
	w.dropExpired()
	if err := w.countPulls(ctx, tx, touched); err != nil {
		return fmt.Errorf("count pulls: %w", err)
	}
	if err := w.appendRows(); err != nil {
		return err
	}
	if err := w.name(); err != nil {
		return err
	}
	if err := w.recountStored(ctx, tx); err != nil {
		return fmt.Errorf("update which stored events count: %w", err)
	}
	if err := w.invalidateRollups(ctx, tx); err != nil {
		return fmt.Errorf("mark daily totals as outdated: %w", err)
	}
	if err := w.position(ctx, tx); err != nil {
		return fmt.Errorf("store positions: %w", err)
	}
	return w.opts.Fault("written")
}

func (w *write) appendRows() error {
	return appendTo(w.writer, "", "events_raw", len(w.rows), func(i int, buf []driver.Value) []driver.Value { return w.rows[i].appendValues(buf) })
}

// mark writes the positions of rows to a table that statements can join with, and returns the range
// of their times.
func (w *write) mark(ctx context.Context, tx *sql.Tx, pulls []pull) (lo, hi int64, err error) {
	const create = `CREATE OR REPLACE TEMP TABLE marked (time TIMESTAMP, incarnation UUID, sequence UBIGINT, position INTEGER, counted BOOLEAN)`
	if _, err := tx.ExecContext(ctx, create); err != nil {
		return 0, 0, err
	}
	lo, hi = pulls[0].time, pulls[0].time
	for _, p := range pulls {
		lo, hi = min(lo, p.time), max(hi, p.time)
		w.touched[dayOf(p.time)] = true
	}
	err = appendTo(w.writer, "temp", "marked", len(pulls), func(i int, buf []driver.Value) []driver.Value {
		p := pulls[i]
		return append(buf, time.UnixMicro(p.time).UTC(), duckdb.UUID(p.incarnation), p.sequence, p.position, p.counted)
	})
	return lo, hi, err
}

// recountStored changes the column counted of stored rows. With the time range, DuckDB can skip
// most of the table.
func (w *write) recountStored(ctx context.Context, tx *sql.Tx) error {
	if len(w.changed) == 0 {
		return nil
	}
	w.changed = slices.DeleteFunc(w.changed, func(p pull) bool { return w.archive.expired.contains(p.time) })
	if len(w.changed) == 0 {
		return nil
	}
	lo, hi, err := w.mark(ctx, tx, w.changed)
	if err != nil {
		return err
	}
	if err := w.archivedMarked(ctx, tx, lo, hi, true); err != nil {
		return err
	}
	w.metrics.recounted.Add(float64(len(w.changed)))
	_, err = tx.ExecContext(ctx, `UPDATE events_raw SET counted = m.counted FROM marked m
		WHERE events_raw.time = m.time AND events_raw.incarnation = m.incarnation
		AND events_raw.sequence = m.sequence AND events_raw.position = m.position
		AND events_raw.time BETWEEN make_timestamp(?::BIGINT) AND make_timestamp(?::BIGINT)`, lo, hi)
	return err
}

func (w *write) position(ctx context.Context, tx *sql.Tx) error {
	now := time.Now().UnixMicro()
	for key, sequence := range w.offsets {
		incarnation := duckdb.UUID(key.incarnation)
		res, err := tx.ExecContext(ctx, `UPDATE offsets SET sequence = ?, updated = make_timestamp(?::BIGINT) WHERE node = ? AND incarnation = ?::UUID`,
			sequence, now, key.node, incarnation.String())
		if err != nil {
			return err
		}
		if n, err := res.RowsAffected(); err != nil || n > 0 {
			if err != nil {
				return err
			}
			continue
		}
		if _, err := tx.ExecContext(ctx, `INSERT INTO offsets VALUES (?, ?::UUID, ?, make_timestamp(?::BIGINT))`,
			key.node, incarnation.String(), sequence, now); err != nil {
			return err
		}
	}
	for _, m := range w.reread {
		incarnation := duckdb.UUID(m.Incarnation)
		if _, err := tx.ExecContext(ctx, `DELETE FROM unreadable WHERE node = ? AND incarnation = ?::UUID AND sequence = ?`,
			m.Node, incarnation.String(), m.Sequence); err != nil {
			return err
		}
	}
	for _, m := range w.unreadable {
		incarnation := duckdb.UUID(m.Incarnation)
		if _, err := tx.ExecContext(ctx, `INSERT INTO unreadable VALUES (?, ?::UUID, ?, make_timestamp(?::BIGINT), ?, ?)`,
			m.Node, incarnation.String(), m.Sequence, now, text(m.Reason), m.Unreadable); err != nil {
			return err
		}
	}
	return nil
}

// updateCaches updates the data in memory after the commit.
func (w *write) updateCaches() {
	for key, sequence := range w.offsets {
		w.Store.offsets[key] = sequence
	}
	for key, n := range w.added {
		w.pulls.markStored(key, n)
	}
	w.days.markChanged(w.touched)
	w.settleNames()
	w.Store.archive.Store(w.archive)
	w.noteExpired(w.result.Expired)
	if len(w.rows) < len(w.result.Rows) {
		kept := w.result.Rows[:0]
		for _, r := range w.rows {
			kept = append(kept, *r)
		}
		w.result.Rows = kept
	}
	w.pulls.shrink(time.Now(), w.opts.Horizon)
}

// Offsets returns the last stored sequence of each incarnation of a node's
// stream.
func (s *Store) Offsets(ctx context.Context, node string) (map[[16]byte]uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.ensureOpen(ctx); err != nil {
		return nil, err
	}
	offsets := map[[16]byte]uint64{}
	for key, sequence := range s.offsets {
		if key.node == node {
			offsets[key.incarnation] = sequence
		}
	}
	return offsets, nil
}

// reload refreshes the data in memory from the database.
func (s *Store) reload(ctx context.Context) error {
	s.offsets = map[stream]uint64{}
	err := each(ctx, s.writer, `SELECT node, incarnation, sequence FROM offsets`, func(rows *sql.Rows) error {
		var node string
		var incarnation duckdb.UUID
		var sequence uint64
		err := rows.Scan(&node, &incarnation, &sequence)
		s.offsets[stream{node, incarnation}] = sequence
		return err
	})
	if err != nil {
		return fmt.Errorf("read positions: %w", err)
	}
	s.epoch++
	files, err := readArchive(ctx, s.writer)
	if err != nil {
		return fmt.Errorf("read archive: %w", err)
	}
	s.inspect(files)
	s.archive.Store(files)
	if err := s.makeViews(ctx, s.writer, files); err != nil {
		return err
	}
	if err := s.readNames(ctx); err != nil {
		return err
	}
	if n, err := column[int64](ctx, s.writer, `SELECT 1 FROM duckdb_tables() WHERE database_name = current_database() AND table_name = 'unique_ids'`); err != nil {
		return fmt.Errorf("read tables: %w", err)
	} else if len(n) == 0 {
		if _, err := s.writer.ExecContext(ctx, uniqueTable); err != nil {
			return fmt.Errorf("list unique ids: %w", err)
		}
	}
	if s.days, err = readDays(ctx, s.writer); err != nil {
		return fmt.Errorf("read rollups: %w", err)
	}
	s.pulls, err = s.loadRecentPulls(ctx)
	return err
}

// rereadMessages is the number of messages that are read again in one transaction.
const rereadMessages = 200

// Reread stores the events of messages that were set aside because a newer version had written
// them, for example during an upgrade, and that this version can read. It returns their number.
// Messages set aside for other reasons are kept.
func (s *Store) Reread(ctx context.Context) (events int, err error) {
	for {
		messages, err := s.readable(ctx)
		if err != nil || len(messages) == 0 {
			return events, err
		}
		result, err := s.write(ctx, messages, true)
		if err != nil {
			return events, err
		}
		events += len(result.Rows)
	}
}

// readable returns some of the messages set aside that this version can read.
func (s *Store) readable(ctx context.Context) (messages []Message, err error) {
	rows, err := s.QueryContext(ctx, `SELECT node, incarnation, sequence, payload FROM unreadable WHERE starts_with(reason, ?) ORDER BY ALL`, event.ErrVersion.Error())
	if err != nil {
		return nil, fmt.Errorf("read the events set aside: %w", err)
	}
	defer rows.Close()
	for rows.Next() && len(messages) < rereadMessages {
		var m Message
		var incarnation duckdb.UUID
		var payload []byte
		if err := rows.Scan(&m.Node, &incarnation, &m.Sequence, &payload); err != nil {
			return nil, err
		}
		m.Incarnation = incarnation
		batch, err := event.AppendUnpacked(nil, payload)
		if err == nil {
			m.Events, err = event.DecodeBatch(batch)
		}
		if err == nil {
			messages = append(messages, m)
		}
	}
	return messages, rows.Err()
}
