package store

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/routing/event"
)

func open(t testing.TB, o Options) *Store {
	t.Helper()
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	if o.Threads == 0 {
		o.Threads = 1 // DuckDB's threads busy-wait for each other when the CPU is loaded
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	}
	s, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close(context.Background()) })
	return s
}

func message(sequence uint64, events ...*event.Event) Message {
	return Message{Node: "n1", Incarnation: [16]byte{15: 1}, Sequence: sequence, Events: events}
}

func mustWrite(t testing.TB, s *Store, messages ...Message) Result {
	t.Helper()
	r, err := s.Write(context.Background(), messages)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// query returns all values of a result as text, rows separated by "; ".
func query(t testing.TB, s *Store, sql string, args ...any) string {
	t.Helper()
	rows, err := s.QueryContext(context.Background(), sql, args...)
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for rows.Next() {
		values := make([]any, len(columns))
		pointers := make([]any, len(columns))
		for i := range values {
			pointers[i] = &values[i]
		}
		if err := rows.Scan(pointers...); err != nil {
			t.Fatal(err)
		}
		var row []string
		for _, v := range values {
			if v == nil {
				v = "NULL"
			}
			row = append(row, fmt.Sprint(v))
		}
		out = append(out, strings.Join(row, ","))
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	return strings.Join(out, "; ")
}

func TestEventsViewHasTheDocumentedColumns(t *testing.T) {
	s := open(t, Options{})
	const contract = `id UUID, time TIMESTAMP, type, owner, package_id, package, package_type, pixel_id, pixel,
		domain, path, reference, version, digest, platform, arch, client, client_version, user_agent,
		referer, page, variables MAP(VARCHAR, VARCHAR), origin_id UUID, endpoint_id UUID, country, state, city,
		latitude DOUBLE, longitude DOUBLE, network_type, asn UINTEGER, company, company_domain, confidence, bot BOOLEAN,
		counted BOOLEAN, status INTEGER, node, region, unique_id`
	var want []string
	for _, c := range strings.Split(strings.ReplaceAll(contract, "VARCHAR, VARCHAR", "VARCHAR; VARCHAR"), ",") {
		name, kind, found := strings.Cut(strings.TrimSpace(c), " ")
		if !found {
			kind = "VARCHAR"
		}
		want = append(want, name+","+strings.ReplaceAll(kind, ";", ","))
	}
	want = append(want, "origin_host,VARCHAR", "client_class,VARCHAR", "network_owner,VARCHAR", "sender,VARCHAR", "uncounted,VARCHAR")
	got := query(t, s, `SELECT column_name, column_type FROM (DESCRIBE events)`)
	if got != strings.Join(want, "; ") {
		t.Errorf("got  %s\nwant %s", got, strings.Join(want, "; "))
	}
}

// fullEvent returns an event with every field set. It uses reflection to include new fields.
func fullEvent() *event.Event {
	e := &event.Event{}
	v := reflect.ValueOf(e).Elem()
	for i := range v.NumField() {
		switch f := v.Field(i).Addr().Interface().(type) {
		case *string:
			*f = "a " + v.Type().Field(i).Name
		case *bool:
			*f = true
		}
	}
	e.ID, e.SourceID, e.EndpointID = [16]byte{1}, [16]byte{2, 15: 2}, [16]byte{3} // one long pseudonym, two short ones
	e.Time = time.Date(2026, 11, 30, 23, 59, 59, 123456789, time.FixedZone("", 3600))
	e.Latitude, e.Longitude, e.ASN, e.Status = 52.5, -13.25, 4294967295, 302
	e.Variables = []event.Variable{{Name: "a", Value: "1"}, {Name: "b", Value: ""}, {Name: "ü", Value: "é"}}
	return e
}

// fullEventWithoutUniqueID returns an event that others don't replace.
func fullEventWithoutUniqueID() *event.Event {
	e := fullEvent()
	e.UniqueID = ""
	return e
}

func TestFieldsAreStoredInTheirColumns(t *testing.T) {
	s := open(t, Options{})
	mustWrite(t, s, message(1, fullEvent()))
	got := query(t, s, `SELECT * REPLACE (id::VARCHAR AS id, origin_id::VARCHAR AS origin_id, endpoint_id::VARCHAR AS endpoint_id,
		time::VARCHAR AS time, variables::VARCHAR AS variables) FROM events`)
	want := "01000000-0000-0000-0000-000000000000,2026-11-30 22:59:59.123456,a Type,a Owner,a PackageID,a Package,a PackageType,a PixelID,a Pixel," +
		"a Domain,a Path,a Reference,a Version,a Digest,a Platform,a Arch,a Client,a ClientVersion,a UserAgent,a Referer,a Page,{a=1, b='', ü=é}," +
		"02000000-0000-0000-0000-000000000002,00000000-0000-0000-0300-000000000000,a Country,a State,a City,52.5,-13.25," +
		"a NetworkType,4294967295,a Company,a CompanyDomain,a Confidence,true,false,302,a Node,a Region,a UniqueID,a OriginHost,a ClientClass,a NetworkOwner,a Sender,a Uncounted"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestUnknownValuesAreNull(t *testing.T) {
	s := open(t, Options{})
	mustWrite(t, s, message(1, &event.Event{Time: time.UnixMicro(0)}))
	got := query(t, s, `SELECT * EXCLUDE (time, bot, counted, uncounted) FROM events`)
	want := strings.TrimSuffix(strings.Repeat("NULL,", len(EventColumns)-4), ",")
	if got != want {
		t.Errorf("got %s", got)
	}
	if got := query(t, s, `SELECT bot, counted, uncounted FROM events`); got != "false,false,head" {
		t.Errorf("bot and counted: %s, want false,false,head", got)
	}
}

func TestInvalidValuesAreCorrected(t *testing.T) {
	s := open(t, Options{})
	mustWrite(t, s, message(1, &event.Event{
		Time: time.Now(), Path: "/a\xff\xfe b", UserAgent: "nul\x00byte", Platform: "\xff", Latitude: 91, Longitude: 1,
		Variables: []event.Variable{{Name: "k\xff", Value: "v\xc3"}, {Name: "k\xff", Value: "again"}, {Name: "", Value: "no name"}},
	}, &event.Event{Time: time.Time{}}, &event.Event{Time: time.UnixMicro(1 << 62)}))
	got := query(t, s, `SELECT path, user_agent, platform, latitude, variables::VARCHAR FROM events LIMIT 1`)
	if want := "/a\uFFFD b,nul\uFFFDbyte,\uFFFD,NULL,{k\uFFFD=again, '': no name}"; got != want && got != strings.ReplaceAll(want, "'': ", "''=") {
		t.Errorf("got %q", got)
	}
	if got := query(t, s, `SELECT max(time)::VARCHAR, min(time)::VARCHAR FROM events`); got != "9999-12-31 23:59:59,0001-01-01 00:00:00" {
		t.Errorf("latest and earliest time: %s, want 9999-12-31 23:59:59,0001-01-01 00:00:00", got)
	}
}

func TestWritesMayExceedADuckDBVector(t *testing.T) {
	s := open(t, Options{})
	events := make([]*event.Event, 5000)
	for i := range events {
		n := strconv.Itoa(i)
		events[i] = &event.Event{Time: time.UnixMicro(int64(i)), Version: n, Path: "/a-long-path/" + n, Variables: []event.Variable{{Name: "n", Value: n}, {Name: "path", Value: "/a-long-path/" + n}}}
		if i%3 == 0 {
			events[i].Variables, events[i].Path = nil, ""
		}
	}
	mustWrite(t, s, message(1, events...))
	got := query(t, s, `SELECT count(*), count(DISTINCT version), count(path), count(variables),
		count(*) FILTER (epoch_us(time) = version::BIGINT AND variables['n'] = version AND variables['path'] = path AND path = '/a-long-path/' || version) FROM events`)
	if got != "5000,5000,3333,3333,3333" {
		t.Errorf("rows, versions, paths, variables, correct rows: %s, want 5000,5000,3333,3333,3333", got)
	}
}

func TestRepeatedMessagesAreStoredOnce(t *testing.T) {
	dir := t.TempDir()
	s := open(t, Options{Dir: dir})
	one := func() *event.Event { return &event.Event{Time: time.Now(), Type: event.Custom} }
	mustWrite(t, s, message(1, one()), message(2, one(), one()))
	r := mustWrite(t, s, message(1, one()), message(2, one()), message(3, one()), message(3, one()))
	if r.Repeated != 3 || len(r.Rows) != 1 {
		t.Errorf("%d rows, %d repeated", len(r.Rows), r.Repeated)
	}
	other := message(1, one())
	other.Incarnation[0] = 9
	mustWrite(t, s, other)
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	s = open(t, Options{Dir: dir})
	mustWrite(t, s, message(3, one()), other)
	if got := query(t, s, `SELECT count(*) FROM events`); got != "5" {
		t.Errorf("%s rows, want 5", got)
	}
	offsets, err := s.Offsets(t.Context(), "n1")
	if err != nil || len(offsets) != 2 || offsets[message(0).Incarnation] != 3 || offsets[other.Incarnation] != 1 {
		t.Errorf("offsets %v, %v", offsets, err)
	}
}

func TestFailedWritesStoreNothing(t *testing.T) {
	for _, step := range []string{"begun", "written"} {
		for _, panics := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, panic %v", step, panics), func(t *testing.T) {
				failing := true
				s := open(t, Options{Fault: func(at string) error {
					if at != step || !failing {
						return nil
					}
					failing = false
					if panics {
						panic("test")
					}
					return errors.New("test")
				}})
				at := time.Now()
				pull := func() *event.Event { return pullOf("img", 1, at) }
				func() {
					defer func() { _ = recover() }()
					if _, err := s.Write(t.Context(), []Message{message(1, pull()), message(2, pull())}); err == nil {
						t.Error("no error")
					}
				}()
				if got := query(t, s, `SELECT count(*) FROM events`); got != "0" {
					t.Errorf("%s rows after the failure, want 0", got)
				}
				mustWrite(t, s, message(1, pull()), message(2, pull()))
				if got := query(t, s, `SELECT count(*), count(*) FILTER (counted) FROM events`); got != "2,1" {
					t.Errorf("rows and counted: %s, want 2,1", got)
				}
			})
		}
	}
}

func TestWriteIsRepeatedSafelyAfterACommit(t *testing.T) {
	failing := true
	s := open(t, Options{Fault: func(at string) error {
		if at == "committed" && failing {
			failing = false
			return errors.New("test")
		}
		return nil
	}})
	m := message(1, pullOf("img", 1, time.Now()))
	if _, err := s.Write(t.Context(), []Message{m}); err == nil {
		t.Fatal("no error")
	}
	if r := mustWrite(t, s, m); r.Repeated != 1 {
		t.Errorf("%+v", r)
	}
	if got := query(t, s, `SELECT count(*) FROM events`); got != "1" {
		t.Errorf("%s rows, want 1", got)
	}
}

func TestUnreadableMessagesAreKept(t *testing.T) {
	s := open(t, Options{})
	m := message(1)
	m.Unreadable, m.Reason = []byte{1, 2, 3}, "version 9"
	mustWrite(t, s, m, message(2, fullEvent()))
	mustWrite(t, s, m)
	if got := query(t, s, `SELECT node, sequence, reason, payload::VARCHAR FROM unreadable`); got != `n1,1,version 9,\x01\x02\x03` {
		t.Errorf("got %s", got)
	}
}

// Gateways may be upgraded before the nodes that store their events.
func TestMessagesOfNewerVersionsAreReadAfterAnUpgrade(t *testing.T) {
	s := open(t, Options{})
	aside := func(sequence uint64, reason error, payload []byte) Message {
		m := message(sequence)
		m.Unreadable, m.Reason = payload, fmt.Errorf("%w: here", reason).Error()
		return m
	}
	var events []*event.Event
	for i := range 20 {
		events = append(events, &event.Event{ID: event.NewID(time.Now()), Type: event.Custom, Time: time.Now(), Path: strconv.Itoa(i)})
	}
	packed := event.AppendPacked(nil, event.AppendBatch(nil, events))
	mustWrite(t, s,
		aside(1, event.ErrVersion, packed), aside(2, event.ErrVersion, []byte{9, 1, 2}),
		aside(3, errors.New("the store couldn't take it"), packed), message(4, fullEvent()))
	for _, want := range []int{20, 0} {
		if n, err := s.Reread(t.Context()); n != want || err != nil {
			t.Fatalf("%d events read, %v, want %d", n, err, want)
		}
	}
	if got := query(t, s, `SELECT sequence FROM unreadable ORDER BY ALL`); got != "2; 3" {
		t.Errorf("messages still set aside: %s, want 2; 3", got)
	}
	if got := query(t, s, `SELECT count(*), count(DISTINCT id) FROM events`); got != "21,21" {
		t.Errorf("%s events, want 21,21", got)
	}
	// The position in the stream is unchanged.
	if r := mustWrite(t, s, message(4), message(5)); r.Repeated != 1 {
		t.Errorf("%+v", r)
	}
}

// Pages, metrics and imports ask for the status during long writes.
func TestStatusDoesNotWaitForWrites(t *testing.T) {
	s := open(t, Options{})
	s.mu.Lock()
	defer s.mu.Unlock()
	done := make(chan error, 1)
	go func() {
		_, err := s.Status(t.Context())
		s.Expired(time.Now())
		done <- err
	}()
	select {
	case err := <-done:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(time.Minute):
		t.Error("Status or Expired waits for the write")
	}
}

// The pool opens connections when they are needed. All must have the same settings, regardless of
// the machine's time zone.
func TestConnectionsHaveTheSameSettings(t *testing.T) {
	t.Setenv("TZ", "Pacific/Kiritimati") // 14 hours ahead
	s := open(t, Options{})
	for i := range 3 {
		conn, err := s.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close() // not earlier, or the pool would reuse it
		var zone string
		var cached bool
		var now time.Time
		err = conn.QueryRowContext(t.Context(), `SELECT current_setting('TimeZone'), current_setting('parquet_metadata_cache'), now()::TIMESTAMP`).
			Scan(&zone, &cached, &now)
		if ahead := time.Until(now).Abs(); err != nil || zone != "UTC" || !cached || ahead > time.Hour {
			t.Errorf("connection %d: time zone %s, cache %v, clock off by %v, %v", i, zone, cached, ahead, err)
		}
	}
}

func TestStoresCannotBeOpenedTwice(t *testing.T) {
	dir := t.TempDir()
	open(t, Options{Dir: dir})
	if _, err := Open(Options{Dir: dir}); err == nil {
		t.Error("second Open succeeded")
	}
}

func TestDatabasesOfNewerVersionsAreRefused(t *testing.T) {
	dir := t.TempDir()
	s := open(t, Options{Dir: dir})
	if _, err := s.writer.ExecContext(t.Context(), `INSERT INTO schema_migrations VALUES (999, now()::TIMESTAMP)`); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(Options{Dir: dir}); !errors.Is(err, ErrVersion) {
		t.Errorf("got %v", err)
	}
	if _, err := s.Write(t.Context(), []Message{message(1)}); !errors.Is(err, ErrUnavailable) {
		t.Errorf("write after Close: %v", err)
	}
}

func TestDatabaseIsReopenedAfterAFatalError(t *testing.T) {
	s := open(t, Options{})
	mustWrite(t, s, message(1, fullEventWithoutUniqueID()))
	s.mu.Lock()
	s.closeWriter()
	s.mu.Unlock()
	mustWrite(t, s, message(2, fullEventWithoutUniqueID()))
	if got := query(t, s, `SELECT count(*) FROM events`); got != "2" {
		t.Errorf("%s rows, want 2", got)
	}
	st, err := s.Status(t.Context())
	if err != nil || st.Events != 2 || st.Bytes == 0 || st.Newest.IsZero() {
		t.Errorf("status %+v, %v", st, err)
	}
}

func TestIdleStoresMakeACheckpoint(t *testing.T) {
	var log strings.Builder
	s := open(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	var events []*event.Event
	for i := range 30_000 {
		events = append(events, fullEventWithoutUniqueID())
		events[i].Path = fmt.Sprintf("/%d/%d", i, i*7919)
	}
	mustWrite(t, s, message(1, events...))
	before := fileSize(filepath.Join(s.opts.Dir, "events.duckdb.wal"))
	s.mu.Lock()
	s.written = time.Now().Add(-time.Hour)
	s.mu.Unlock()

	other, err := s.instance().BeginTx(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := other.Exec("CREATE TABLE other (n INTEGER)"); err != nil {
		t.Fatal(err)
	}
	const warning = "its log keeps growing"
	if s.maintain(t.Context()); strings.Contains(log.String(), warning) || s.unmerged.IsZero() {
		t.Errorf("the first failure is logged, or the checkpoint succeeded: %s", &log)
	}
	s.unmerged = time.Now().Add(-patience - time.Second)
	if s.maintain(t.Context()); !strings.Contains(log.String(), warning) {
		t.Errorf("no warning about the growing log: %s", &log)
	}
	if err := other.Rollback(); err != nil {
		t.Fatal(err)
	}

	if s.maintain(t.Context()); !s.unmerged.IsZero() {
		t.Errorf("no checkpoint: %s", &log)
	}
	if after := fileSize(s.Path() + ".wal"); before < checkpointQuiet || after >= before {
		t.Errorf("log of %d bytes before, %d after", before, after)
	}
}

// A ROLLBACK that fails for lack of memory leaves its connection in this state.
func TestWritesContinueAfterATransactionThatDidNotEnd(t *testing.T) {
	s := open(t, Options{})
	mustWrite(t, s, message(1, fullEventWithoutUniqueID()))
	db := s.instance()
	if err := run(t.Context(), s.writer, "BEGIN", "UPDATE offsets SET sequence = 9", "SELECT error('aborted')"); err == nil {
		t.Fatal("the transaction is not aborted")
	}
	if _, err := s.Write(t.Context(), []Message{message(2, fullEventWithoutUniqueID())}); err == nil {
		t.Fatal("a write in an aborted transaction succeeded")
	}
	mustWrite(t, s, message(2, fullEventWithoutUniqueID()))
	if got := query(t, s, "SELECT count(*) FROM events_raw"); got != "2" || s.instance() != db {
		t.Errorf("%s rows, want 2; reopened: %t", got, s.instance() != db)
	}
}

func TestFailedBeginsLeaveNoTransactionInThePool(t *testing.T) {
	s := open(t, Options{})
	if _, err := begin(t.Context(), s.instance(), "BEGIN; SELECT error('aborted')"); err == nil {
		t.Fatal("no error")
	}
	for range s.instance().Stats().Idle + 1 {
		conn, err := s.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if err := run(t.Context(), conn, "SELECT count(*) FROM offsets"); err != nil {
			t.Error(err)
		}
	}
}

func TestCloseWorksAfterABadConnection(t *testing.T) {
	s := open(t, Options{})
	// database/sql does this when it can't roll back a transaction.
	if err := s.writer.Raw(func(any) error { return driver.ErrBadConn }); !errors.Is(err, driver.ErrBadConn) {
		t.Fatal(err)
	}
	if err := s.Close(t.Context()); err != nil {
		t.Errorf("close: %v", err)
	}
}

func TestUniqueIDsRemainUniqueAfterAnOwnerChange(t *testing.T) {
	for name, c := range map[string]struct {
		packageID, pixelID string
		want               string
	}{
		"package": {"p1", "", "1"},
		"pixel":   {"", "x1", "1"},
		"neither": {"", "", "2"},
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, Options{})
			for i, owner := range []string{"acme", "beta"} {
				e := &event.Event{ID: [16]byte{byte(i + 1)}, Type: event.Custom, Time: time.Now(), Owner: owner, PackageID: c.packageID, PixelID: c.pixelID, UniqueID: "u", Countable: true}
				mustWrite(t, s, message(uint64(i+1), e))
			}
			if got := query(t, s, `SELECT count(*) FROM events`); got != c.want {
				t.Errorf("%s events, want %s", got, c.want)
			}
		})
	}
}

// Most events with a unique ID are new, and a repeated one is usually from the same day. Reading the IDs of all
// events would take longer with each one.
func TestUniqueIDsAreSearchedOnTheirDays(t *testing.T) {
	s := open(t, Options{})
	now := time.Now().UTC().Truncate(24 * time.Hour).Add(-12 * time.Hour)
	sequence := uint64(0)
	named := func(id string, day int) Message {
		e := pullOf("img", 1, now.AddDate(0, 0, -day))
		e.UniqueID, e.ID = id, event.NewID(time.Now())
		sequence++
		return message(sequence, e)
	}
	for day, id := range []string{"a", "b", "a\x00\xff", "c"} {
		mustWrite(t, s, named(id, 20*day))
	}
	expect := func(id string, days ...int) {
		t.Helper()
		w := &write{store: s, archive: s.archive.Load()}
		var got dayRanges
		err := s.transact(t.Context(), func(tx *sql.Tx) (err error) {
			got, err = w.listUniques(t.Context(), tx, map[uniqueKey]*Row{{}: {Event: &event.Event{UniqueID: id}, order: order{time: now.UnixMicro()}}})
			return err
		})
		s.dirty = false
		var want dayRanges
		for _, day := range days {
			first := dayOf(now.AddDate(0, 0, -day).UnixMicro())
			want = append(want, dayRange{first, first + 1})
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: days %v are searched, want %v, %v", id, got, want, err)
		}
	}
	expect("a", 0)
	expect("b", 20)
	expect("a\x00\xff", 40)
	expect("d")
	repeat(t, s.Roll, now.AddDate(0, 3, 0))
	repeat(t, s.RollMonth, now.AddDate(0, 3, 0))
	if r := mustWrite(t, s, named("c", 3), named("e", 3)); r.Replaced != 1 || len(r.Rows) != 2 {
		t.Errorf("%+v", r)
	}
}

func TestUpgradeFindsOutdatedRollupsOfAnEmptiedDay(t *testing.T) {
	dir := t.TempDir()
	s := open(t, Options{Dir: dir})
	mustWrite(t, s, message(1, pullOf("img", 1, time.Now().AddDate(0, 0, -5))))
	repeat(t, s.Roll, time.Now())
	const emptied = "DELETE FROM events_raw; DELETE FROM rolled_days; DROP TABLE unique_ids; DROP TABLE unrolled_days; UPDATE schema_migrations SET version = 9"
	if _, err := s.writer.ExecContext(t.Context(), emptied); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	s = open(t, Options{Dir: dir})
	repeat(t, s.Roll, time.Now())
	if got := query(t, s, "SELECT count(*) FROM rollup_hours"); got != "0" {
		t.Errorf("%s rollups of a day without events are left", got)
	}
}

func TestUniqueIDsStayUniqueAfterAnUpgrade(t *testing.T) {
	dir := t.TempDir()
	s := open(t, Options{Dir: dir})
	e := pullOf("img", 1, time.Now().AddDate(0, 0, -5))
	e.UniqueID = "é"
	mustWrite(t, s, message(1, e))
	for _, stmt := range []string{"DROP TABLE unique_ids", "DROP TABLE unrolled_days", "UPDATE schema_migrations SET version = 9"} {
		if _, err := s.writer.ExecContext(t.Context(), stmt); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	s = open(t, Options{Dir: dir})
	if r := mustWrite(t, s, message(2, e)); r.Replaced != 1 {
		t.Errorf("%d events replaced, want 1", r.Replaced)
	}
}
