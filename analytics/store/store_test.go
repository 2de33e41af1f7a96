package store

import (
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/duckdb/duckdb-go/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/sqltext"
	"github.com/tallygate/tallygate/routing/event"
)

func TestEventsViewHasTheDocumentedColumns(t *testing.T) {
	expectRows(t, open(t, Options{}), `SELECT string_agg(column_name || if(column_type = 'VARCHAR', '', ' ' || column_type), ', ') FROM (DESCRIBE events)`,
		"id UUID, time TIMESTAMP, type, owner, package_id, package, package_type, pixel_id, pixel, "+
			"domain, path, reference, version, digest, platform, arch, client, client_version, user_agent, "+
			"referer, page, variables MAP(VARCHAR, VARCHAR), origin_id UUID, endpoint_id UUID, country, state, city, "+
			"latitude DOUBLE, longitude DOUBLE, network_type, asn UINTEGER, company, company_domain, confidence, bot BOOLEAN, "+
			"counted BOOLEAN, status INTEGER, node, region, unique_id, origin_host, client_class, network_owner, sender, uncounted")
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
	e.ImportRecord = "" // or it would be no event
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
		"a NetworkType,4294967295,a Company,a CompanyDomain,a Confidence,true,false,302,a Node,a Region,a UniqueID,a OriginHost,a ClientClass,a NetworkOwner,a Sender,excluded"
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	expectRows(t, s, `SELECT uncounted, network_source, exclusion, import_id FROM events_raw`, "a Uncounted,a NetworkSource,a Exclusion,a ImportID")
}

func TestUnknownValuesAreNull(t *testing.T) {
	s := open(t, Options{})
	mustWrite(t, s, message(1, &event.Event{Time: time.UnixMicro(0)}))
	expectRows(t, s, `SELECT * EXCLUDE (time, bot, counted, uncounted), bot, counted, uncounted FROM events`, strings.Repeat("NULL,", len(publicColumns)-4)+"false,false,head")
}

func TestInvalidValuesAreCorrected(t *testing.T) {
	s := open(t, Options{})
	mustWrite(t, s, message(1, &event.Event{
		Time: time.Now(), Path: "/a\xff\xfe b", UserAgent: "nul\x00byte", Platform: "\xff", Latitude: 91, Longitude: 1,
		Variables: []event.Variable{{Name: "k\xff", Value: "v\xc3"}, {Name: "k\xff", Value: "again"}, {Name: "", Value: "no name"}},
	}, &event.Event{Time: time.Time{}}, &event.Event{Time: time.UnixMicro(1 << 62)}))
	got := query(t, s, `SELECT path, user_agent, platform, latitude, variables::VARCHAR FROM events LIMIT 1`)
	want := "/a\uFFFD b,nul\uFFFDbyte,\uFFFD,NULL,{k\uFFFD=again, '': no name}"
	assert.Contains(t, []string{want, strings.ReplaceAll(want, "'': ", "''=")}, got, "stored values, in either notation of an empty key")
	expectRows(t, s, `SELECT max(time)::VARCHAR, min(time)::VARCHAR FROM events`, "9999-12-31 23:59:59,0001-01-01 00:00:00")
	places := message(2)
	for _, p := range [][2]float64{{0, 1}, {1, 0}, {-90, -180}, {-91, 1}, {1, -181}} {
		places.Events = append(places.Events, &event.Event{Time: time.UnixMicro(-1), Latitude: p[0], Longitude: p[1]})
	}
	mustWrite(t, s, places)
	expectRows(t, s, `SELECT latitude, longitude FROM events_raw WHERE sequence = 2 ORDER BY position`, "0,1; 1,0; -90,-180; NULL,NULL; NULL,NULL")
	expectRows(t, s, `SELECT day::VARCHAR FROM unrolled_days WHERE year(day) IN (1969, 1970)`, "1969-12-31")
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
	s := open(t, Options{})
	one := func() *event.Event { return &event.Event{Time: time.Now(), Type: event.Custom} }
	mustWrite(t, s, message(1, one()), message(2, one(), one()))
	r := mustWrite(t, s, message(1, one()), message(2, one()), message(3, one()), message(3, one()))
	assert.Equal(t, 3, r.Repeated, "repeated messages")
	assert.Len(t, r.Rows, 1, "stored rows")

	other := message(1, one())
	other.Incarnation[0] = 9
	mustWrite(t, s, other, Message{Node: "n2", Incarnation: [16]byte{2}, Sequence: 7})
	s = restart(t, s)
	mustWrite(t, s, message(3, one()), other)
	expectRows(t, s, `SELECT count(*) FROM events`, "5")
	offsets, err := s.Offsets(t.Context(), "n1")
	require.NoError(t, err)
	require.Len(t, offsets, 2, "offsets of node n1")
	assert.EqualValues(t, 3, offsets[message(0).Incarnation], "offset of the first incarnation")
	assert.EqualValues(t, 1, offsets[other.Incarnation], "offset of the other incarnation")

	positions, err := s.Positions(t.Context())
	require.NoError(t, err)
	assert.Len(t, positions, 3, "positions")
	assert.Contains(t, positions, Position{"n2", "02000000-0000-0000-0000-000000000000", 7})
}

func TestFailedWritesStoreAllOrNothingAndCanBeRepeated(t *testing.T) {
	s, sequence := open(t, Options{}), uint64(0)
	for step, stored := range map[string]string{"begun": "0", "written": "0", "committed": "2"} {
		for _, fault := range []func() error{fail, func() error { panic("test") }} {
			s.opts.Fault = once(step, fault)
			sequence += 2
			image, at := fmt.Sprint("img", sequence), time.Now()
			messages := []Message{message(sequence-1, pullOf(image, 1, at)), message(sequence, pullOf(image, 1, at))}
			func() {
				defer func() { _ = recover() }()
				if _, err := s.Write(t.Context(), messages); err == nil {
					t.Errorf("%s: no error", step)
				}
			}()
			expectRows(t, s, `SELECT count(*) FROM events WHERE package_id = `+sqltext.Quote(image), stored)
			mustWrite(t, s, messages...)
			expectRows(t, s, `SELECT count(*), count(*) FILTER (counted) FROM events WHERE package_id = `+sqltext.Quote(image), "2,1")
		}
	}
}

func TestUnreadableMessagesAreKept(t *testing.T) {
	s := open(t, Options{})
	m := message(1)
	m.Unreadable, m.Reason = []byte{1, 2, 3}, "version 9"
	mustWrite(t, s, m, message(2, fullEvent()))
	mustWrite(t, s, m)
	expectRows(t, s, `SELECT node, sequence, reason, payload::VARCHAR FROM unreadable`, `n1,1,version 9,\x01\x02\x03`)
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
		n, err := s.Reread(t.Context())
		require.NoError(t, err)
		require.Equal(t, want, n, "events read again")
	}
	expectRows(t, s, `SELECT sequence FROM unreadable ORDER BY ALL`, "2; 3")
	expectRows(t, s, `SELECT count(*), count(DISTINCT id) FROM events`, "21,21")
	// The position in the stream is unchanged.
	r := mustWrite(t, s, message(4), message(5))
	assert.Equal(t, 1, r.Repeated, "repeated messages")

	var many []Message // for more than one transaction
	for i := range uint64(rereadMessages + 1) {
		many = append(many, aside(6+i, event.ErrVersion, packed))
	}
	mustWrite(t, s, many...)
	n, err := s.Reread(t.Context())
	assert.NoError(t, err)
	assert.Equal(t, 20*len(many), n, "events read again in several transactions")
}

// Pages, metrics and imports ask for the status during long writes. If they waited, the test would hang.
func TestStatusDoesNotWaitForWrites(t *testing.T) {
	s := open(t, Options{})
	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	st, err := s.Status(t.Context())
	require.NoError(t, err)
	assert.Zero(t, st.Events, "events of an empty store")
	assert.True(t, st.Oldest.IsZero(), "an empty store has an oldest event at %v", st.Oldest)
	assert.False(t, s.Expired(time.Now()), "today has expired")
}

// The pool opens connections when they are needed. All must have the same settings, regardless of
// the machine's time zone.
func TestConnectionsHaveTheSameSettings(t *testing.T) {
	t.Setenv("TZ", "Pacific/Kiritimati") // 14 hours ahead
	s := open(t, Options{MemoryLimit: 300 << 20, Threads: 3})
	expectRows(t, s, `SELECT current_setting('memory_limit'), current_setting('threads'), current_setting('temp_directory')`, "300.0 MiB,3,"+s.opts.spillDir())
	outside := sqltext.Quote(filepath.Join(t.TempDir(), "out.csv"))
	for _, statement := range []string{"SET threads = 1", "COPY (SELECT 1) TO " + outside} {
		if err := run(t.Context(), s.engine.instance(), statement); err == nil {
			t.Errorf("%s is allowed", statement)
		}
	}
	for i := range 3 {
		conn, err := s.Conn(t.Context())
		require.NoError(t, err)
		defer conn.Close() // not earlier, or the pool would reuse it
		var zone string
		var cached bool
		var now time.Time
		err = conn.QueryRowContext(t.Context(), `SELECT current_setting('TimeZone'), current_setting('parquet_metadata_cache'), now()::TIMESTAMP`).
			Scan(&zone, &cached, &now)
		require.NoError(t, err, "connection %d", i)
		assert.Equal(t, "UTC", zone, "connection %d: time zone", i)
		assert.True(t, cached, "connection %d: Parquet metadata is cached", i)
		assert.WithinDuration(t, time.Now(), now, time.Hour, "connection %d: current time", i)
	}
}

func TestDatabasesInUseOrOfNewerVersionsAreRefused(t *testing.T) {
	dir := t.TempDir()
	s := open(t, Options{Dir: dir})
	if _, err := Open(Options{Dir: dir}); err == nil {
		t.Error("an open store was opened again")
	}
	mustExec(t, s, fmt.Sprintf(`INSERT INTO schema_migrations VALUES (%d, now()::TIMESTAMP)`, schemaVersion+1))
	mustClose(t, s)
	for range 2 { // the first attempt must release the lock
		_, err := Open(Options{Dir: dir})
		assert.ErrorIs(t, err, ErrVersion)
	}
	if _, err := s.Write(t.Context(), []Message{message(1)}); !errors.Is(err, ErrUnavailable) {
		t.Errorf("write after Close: %v, want %v", err, ErrUnavailable)
	}
	assert.ErrorIs(t, s.Restore(t.Context(), "copy", fail), ErrUnavailable, "Restore after Close")
}

func TestDatabaseIsReopenedAfterAFatalError(t *testing.T) {
	s := open(t, Options{})
	mustWrite(t, s, message(1, fullEventWithoutUniqueID()))
	failed, leftover := s.engine.instance(), filepath.Join(s.ExportDir(), "result.parquet")
	s.opts.Fault = once("written", func() error { return &duckdb.Error{Type: duckdb.ErrorTypeFatal} })
	_, err := s.Write(t.Context(), []Message{message(2)})
	assert.Error(t, err, "write with a fatal error")

	require.NoError(t, os.WriteFile(leftover, []byte("half"), 0o600))
	mustWrite(t, s, message(2, fullEventWithoutUniqueID()))
	assert.True(t, s.engine.instance() != failed, "the database was reopened")
	assert.Zero(t, fileSize(leftover), "size of the failed instance's temporary file")

	expectRows(t, s, `SELECT count(*) FROM events`, "2")
	st, err := s.Status(t.Context())
	require.NoError(t, err)
	assert.EqualValues(t, 2, st.Events, "Events")
	assert.NotZero(t, st.Bytes, "Bytes")
	assert.False(t, st.Newest.IsZero(), "the status lacks the time of the newest event")

	for err, want := range map[error]bool{&duckdb.Error{Type: duckdb.ErrorTypeInternal}: true, errors.New("database has been invalidated"): true, &duckdb.Error{Type: duckdb.ErrorTypeIO}: false} {
		if isFatal(err) != want {
			t.Errorf("%#v is fatal: %v", err, !want)
		}
	}
}

func TestIdleStoresMakeACheckpoint(t *testing.T) {
	var log strings.Builder
	s := open(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	var events []*event.Event
	for i := range 1000 {
		events = append(events, fullEventWithoutUniqueID())
		events[i].Path = strings.Repeat(fmt.Sprintf("/%09d", i), checkpointQuiet/9000)
	}
	mustWrite(t, s, message(1, events...))
	s.engine.checkpoints.lastWrite = time.Now().Add(time.Hour) // so that it was just now, however slow the machine is
	s.engine.checkpointIfDue(t.Context())
	before := fileSize(s.Path() + ".wal")
	s.engine.checkpoints.lastWrite = time.Now().Add(-quietTime)

	other, err := s.engine.instance().BeginTx(t.Context(), nil)
	require.NoError(t, err)
	_, err = other.Exec("CREATE TABLE other (n INTEGER)")
	require.NoError(t, err)
	const warning = "its log keeps growing"
	s.engine.checkpointIfDue(t.Context())
	assert.NotContains(t, log.String(), warning, "the first failure must not be logged")
	assert.False(t, s.engine.checkpoints.failingSince.IsZero(), "the checkpoint succeeded despite an open transaction")

	s.engine.checkpoints.failingSince = time.Now().Add(-checkpointWarnAfter - time.Second)
	if s.engine.checkpointIfDue(t.Context()); !strings.Contains(log.String(), warning) {
		t.Errorf("no warning about the growing log: %s", &log)
	}
	require.NoError(t, other.Rollback())

	if s.engine.checkpointIfDue(t.Context()); !s.engine.checkpoints.failingSince.IsZero() {
		t.Errorf("no checkpoint: %s", &log)
	}
	after := fileSize(s.Path() + ".wal")
	assert.GreaterOrEqual(t, before, int64(checkpointQuiet), "size of the write-ahead log before the checkpoint")
	assert.Less(t, after, before, "size of the write-ahead log after the checkpoint")

	// A store that is never idle makes one after enough rows.
	s.engine.checkpoints.rowsInLog = checkpointRows - len(events)
	mustWrite(t, s, message(2, events...))
	size := fileSize(s.Path() + ".wal")
	assert.Less(t, size, int64(checkpointQuiet), "size of the write-ahead log of a busy store")
	assert.Zero(t, s.engine.checkpoints.rowsInLog, "rows in the write-ahead log of a busy store")
}

// A ROLLBACK that fails for lack of memory leaves its connection in this state.
func TestWritesContinueAfterATransactionThatDidNotEnd(t *testing.T) {
	s := open(t, Options{})
	mustWrite(t, s, message(1, fullEventWithoutUniqueID()))
	db := s.engine.instance()
	if err := run(t.Context(), s.engine.writer, "BEGIN", "UPDATE offsets SET sequence = 9", "SELECT error('aborted')"); err == nil {
		t.Fatal("the transaction is not aborted")
	}
	if _, err := s.Write(t.Context(), []Message{message(2, fullEventWithoutUniqueID())}); err == nil {
		t.Fatal("a write in an aborted transaction succeeded")
	}
	mustWrite(t, s, message(2, fullEventWithoutUniqueID()))
	expectRows(t, s, "SELECT count(*) FROM events_raw", "2")
	assert.True(t, s.engine.instance() == db, "the database must not be reopened")
}

func TestFailedBeginsLeaveNoTransactionInThePool(t *testing.T) {
	s := open(t, Options{})
	_, err := begin(t.Context(), s.engine.instance(), "BEGIN; SELECT error('aborted')")
	require.Error(t, err, "begin with a failing statement")

	for range s.engine.instance().Stats().Idle + 1 {
		conn, err := s.Conn(t.Context())
		require.NoError(t, err)
		defer conn.Close()
		assert.NoError(t, run(t.Context(), conn, "SELECT count(*) FROM offsets"))
	}
}

func TestCloseWorksAfterABadConnection(t *testing.T) {
	s := open(t, Options{})
	// database/sql does this when it can't roll back a transaction.
	err := s.engine.writer.Raw(func(any) error { return driver.ErrBadConn })
	require.ErrorIs(t, err, driver.ErrBadConn)

	if err := s.Close(t.Context()); err != nil {
		t.Errorf("close: %v", err)
	}
}

// Of two events with the same unique ID and scope, the one that was received last is kept. Owners can change, so
// they are the scope only of events without a package or pixel.
func TestUniqueIDsReplaceEventsOfTheSameScope(t *testing.T) {
	s, sequence := open(t, Options{}), uint64(0)
	of := func(id byte, owner, packageID, pixelID string) event.Event {
		return event.Event{ID: [16]byte{id}, Type: event.Custom, Owner: owner, PackageID: packageID, PixelID: pixelID}
	}
	for name, c := range map[string]struct {
		first, second event.Event
		want          string
	}{
		"received later":               {of(1, "acme", "p", ""), of(2, "acme", "p", ""), "second"},
		"received earlier":             {of(2, "acme", "p", ""), of(1, "acme", "p", ""), "first"},
		"later in the stream":          {of(1, "acme", "p", ""), of(1, "acme", "p", ""), "second"},
		"a package of another owner":   {of(1, "acme", "p", ""), of(2, "beta", "p", ""), "second"},
		"a pixel of another owner":     {of(1, "acme", "", "x"), of(2, "beta", "", "x"), "second"},
		"neither, of the same owner":   {of(1, "acme", "", ""), of(2, "acme", "", ""), "second"},
		"neither, of different owners": {of(1, "acme", "", ""), of(2, "beta", "", ""), "first; second"},
		"different packages":           {of(1, "acme", "p", ""), of(2, "acme", "q", ""), "first; second"},
		"different pixels":             {of(1, "acme", "", "x"), of(2, "acme", "", "y"), "first; second"},
	} {
		for _, perWrite := range []int{1, 2} {
			id := fmt.Sprint(name, ", ", perWrite, " in a write")
			c.first.UniqueID, c.first.Path, c.first.Time = id, "first", time.Now()
			c.second.UniqueID, c.second.Path, c.second.Time = id, "second", time.Now().AddDate(0, 0, -3)
			sequence += 2
			for messages := range slices.Chunk([]Message{message(sequence-1, &c.first), message(sequence, &c.second)}, perWrite) {
				mustWrite(t, s, messages...)
			}
			expectRows(t, s, `SELECT path FROM events_raw WHERE unique_id = `+sqltext.Quote(id)+` ORDER BY path`, c.want)
		}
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
		w := &write{store: s, monthFiles: s.folder.monthFiles.Load()}
		var got dayRanges
		err := s.engine.transact(t.Context(), func(tx *sql.Tx) (err error) {
			listed, err := w.listUniques(t.Context(), tx, map[uniqueKey]*Row{{}: {Event: &event.Event{UniqueID: clean(id)}, order: order{time: now.UnixMicro()}}})
			got = newDayRanges(slicesx.Map(listed, func(e uniqueEntry) int64 { return e.day }))
			return err
		}, func() {})
		require.NoError(t, err, "unique ID %q", id)

		var want dayRanges
		for _, day := range days {
			first := dayOf(now.AddDate(0, 0, -day).UnixMicro())
			want = append(want, dayRange{first, first + 1})
		}
		if !slices.Equal(got, want) {
			t.Errorf("unique ID %q: days %v are searched, want %v", id, got, want)
		}
	}
	expect("a", 0)
	expect("b", 20)
	expect("a\x00\xff", 40)
	expect("d")
	repeat(t, s.Roll, now.AddDate(0, 3, 0))
	repeat(t, s.RollMonth, now.AddDate(0, 3, 0))
	r := mustWrite(t, s, named("c", 3), named("e", 3))
	assert.Equal(t, 1, r.Replaced, "replaced rows")
	assert.Len(t, r.Rows, 2, "stored rows")
}

func TestAFolderThatWouldReplaceAColumnIsRefused(t *testing.T) {
	for _, folder := range []string{"version=2", "Region=eu", "owner=me", "month=1"} {
		_, err := Open(Options{Dir: filepath.Join(t.TempDir(), folder, "data")})
		assert.ErrorContains(t, err, folder, "the error must name the folder")
	}

	open(t, Options{Dir: filepath.Join(t.TempDir(), "env=prod", "version")})
}

func TestAnOwnerNamedNullKeepsItsEventsInFiles(t *testing.T) {
	s := open(t, Options{Clock: trusted})
	named, without := downloadOf("named", dayOf2024(3, 4)), downloadOf("without", dayOf2024(3, 4))
	named.Owner, without.Owner, without.PackageID = "null", "", ""
	mustWrite(t, s, message(1, named, without))
	moveToFiles(t, s)

	for _, s := range []*Store{s, open(t, newCopies(t, s).rebuild())} {
		expectRows(t, s, `SELECT version FROM events_archived WHERE owner = 'null'`, "named")
		expectRows(t, s, `SELECT version FROM events_archived WHERE owner IS NULL`, "without")
	}
}
