package analytics

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/thejerf/suture/v4"
	"go.uber.org/goleak"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/routing/event"
)

func TestMain(m *testing.M) {
	if root := os.Getenv(clusterEnv); root != "" {
		runMember(root, os.Getenv(nodeEnv))
		return
	}
	goleak.VerifyTestMain(m)
}

// node is an [Analytics] whose services run under a supervisor.
type node struct {
	*Analytics
	t       testing.TB
	stop    func()
	options Options
}

func start(t testing.TB, o Options) *node {
	t.Helper()
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	o.NodeID, o.NodeName, o.Region = "id1", "edge-1", "eu"
	o.Store, o.StoreMemory, o.MinFree = true, storeMemory, 1
	o.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	return run(t, o)
}

// supervise runs the services of a node until ctx ends.
func supervise(ctx context.Context, a *Analytics) (done <-chan error) {
	super := suture.New("test", suture.Spec{EventHook: func(suture.Event) {}, FailureBackoff: 50 * time.Millisecond, Timeout: testwait.Timeout})
	for _, s := range a.Services() {
		super.Add(s)
	}
	return super.ServeBackground(ctx)
}

// run starts a node that stops with the test.
func run(t testing.TB, o Options) *node {
	t.Helper()
	a, err := Open(o)
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	done := supervise(ctx, a)
	n := &node{Analytics: a, t: t, options: o}
	n.stop = sync.OnceFunc(func() {
		ctx, end := context.WithTimeout(context.Background(), testwait.Timeout)
		defer end()
		if err := a.recorder.Flush(ctx); err != nil {
			t.Logf("flush: %v", err)
		}
		cancel()
		<-done
		if err := a.Close(ctx); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	t.Cleanup(n.stop)
	return n
}

// stored waits until all events in the spool are stored.
func (n *node) stored() {
	n.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), testwait.Timeout)
	defer cancel()
	require.NoError(n.t, n.recorder.Flush(ctx))
	testwait.Until(n.t, "all spooled events stored", func() bool {
		return n.spool.Writable() == nil && n.manager.Streams()[0].Sequence >= n.spool.Status().Last
	})
}

func (n *node) query(query string) string {
	n.t.Helper()
	var out string
	rows, err := n.store.QueryContext(context.Background(), query)
	require.NoError(n.t, err)
	defer rows.Close()
	for rows.Next() {
		require.NoError(n.t, rows.Scan(&out))
	}
	require.NoError(n.t, rows.Err())
	return out
}

// paths returns the number of rows for each path.
func (n *node) paths() map[string]int { return n.rowsBy("path") }

// rowsBy returns the number of rows for each value of a column.
func (n *node) rowsBy(column string) map[string]int {
	n.t.Helper()
	testwait.Until(n.t, "no copy is being installed", func() bool { return n.store.Err() == nil })
	rows, err := n.store.QueryContext(context.Background(), `SELECT `+column+`::VARCHAR, count(*) FROM events GROUP BY ALL`)
	require.NoError(n.t, err)
	defer rows.Close()
	paths := map[string]int{}
	for rows.Next() {
		var path string
		var count int
		require.NoError(n.t, rows.Scan(&path, &count))
		paths[path] = count
	}
	return paths
}

func (n *node) put(path string) error {
	ctx, cancel := context.WithTimeout(context.Background(), testwait.Timeout)
	defer cancel()
	return n.Recorder().Store(ctx, []*event.Event{{Type: event.Custom, Owner: "acme", PackageID: "p1", Path: path, Countable: true, Status: 200}})
}

func (n *node) mustPut(path string) {
	n.t.Helper()
	require.NoError(n.t, n.put(path))
}

func TestRecordedEventsAreStored(t *testing.T) {
	n := start(t, Options{})
	feed, cancel := n.Subscribe()
	n.Recorder().Record(&event.Event{Type: event.BinaryDownload, Owner: "acme", Path: "/recorded", Countable: true, Status: 302, Pixel: "readme", Bot: true})
	n.mustPut("/stored")
	seen := map[string]report.Latest{}
	for len(seen) < 2 {
		l := <-feed
		seen[l.Path] = l
	}
	recorded := seen["/recorded"]
	assert.True(t, recorded.Counted, "the subscriber's event is counted")
	assert.Equal(t, "acme", recorded.Owner, "Owner")
	assert.Equal(t, 302, recorded.Status, "Status")
	assert.NotEmpty(t, recorded.ID, "ID")
	assert.Equal(t, "readme", recorded.Pixel, "Pixel")
	assert.True(t, recorded.Bot, "the subscriber's event is from a bot")
	assert.LessOrEqual(t, time.Since(recorded.Time), time.Minute, "age of the event")

	cancel()
	cancel()
	if _, open := <-feed; open {
		t.Error("the subscription still delivers events after cancel")
	}

	n.stored()
	got := n.query(`SELECT string_agg(path || ' ' || node || ' ' || region || ' ' || counted, '; ' ORDER BY path) FROM events`)
	assert.Equal(t, "/recorded edge-1 eu true; /stored edge-1 eu true", got, "path, node, region and counted of the rows")

	st := n.Status(t.Context())
	assert.EqualValues(t, 2, st.Recorder.Recorded, "recorded events")
	assert.EqualValues(t, 2, st.Store.Events, "stored events")
	assert.EqualValues(t, 2, st.Streams[0].Events, "events read from the stream")
	assert.Empty(t, st.Streams[0].Error, "error of the stream")
	assert.Empty(t, st.Spool.Error, "error of the spool")
	assert.NotEmpty(t, st.Spool.Incarnation, "incarnation of the spool")

	if err := n.Ready(); err != nil {
		t.Errorf("not ready: %v", err)
	}

	// A single node has all events.
	from, err := n.AwaitRecorded(t.Context())
	require.NoError(t, err)
	assert.NotNil(t, from, "source of exports")
	assert.False(t, n.ReportsLack().Any(), "reports lack %q", n.ReportsLack())
	assert.False(t, n.Incomplete().Any(), "the store lacks %q", n.Incomplete())
	assert.False(t, n.HasAllOf(t.Context(), "other"), "the store has all events of an unknown node")
	assert.False(t, n.Expired(time.Now()), "today has expired")

	assert.NotZero(t, n.LastCopy(t.Context()).Batches, "batches that only this node has")

	feed, _ = n.Subscribe()
	n.stop()
	n.Recorder().Record(&event.Event{})
	_, open := <-feed
	assert.False(t, open, "the subscription is open after Close")
	assert.EqualValues(t, 1, n.recorder.Stats().Dropped, "events dropped after Close")
	assert.Error(t, n.StoreErr(), "StoreErr after Close")
	assert.NotEmpty(t, n.Status(t.Context()).Store.Error, "error in the store's status after Close")
}

func TestReportedWaitsForStoredEvents(t *testing.T) {
	n := start(t, Options{})
	for range 3 {
		n.mustPut("/x")
	}
	var last, all uint64
	assert.True(t, n.Reported(t.Context(), func(done, total uint64) { last, all = done, total }), "reports have caught up")
	assert.Equal(t, all, last, "messages done at the last progress call")
	assert.Equal(t, 3, n.paths()["/x"], "stored events")

	// The readers must continue after a failed pause.
	ended, end := context.WithCancel(t.Context())
	end()
	_, err := n.manager.Pause(ended)
	require.Error(t, err, "Pause with a canceled context")

	resume, err := n.manager.Pause(t.Context())
	require.NoError(t, err)
	defer resume()
	n.mustPut("/y")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	n.spool.SetPosition("ahead", 4) // this node answers its own reports
	if n.Reported(ctx, func(uint64, uint64) {}) {
		t.Error("Reported returned true, but the event isn't in the reports")
	}
	if _, err := n.manager.Pause(t.Context()); err == nil {
		t.Error("the readers were stopped twice")
	}
}

func TestNodesWithoutStoreOnlyRecord(t *testing.T) {
	dir := t.TempDir()
	a, err := Open(Options{Dir: dir, NodeID: "id1", MinFree: 1})
	require.NoError(t, err)
	a.Recorder().Record(&event.Event{Path: "/x"})
	if _, err := a.Reports().Totals(t.Context(), report.Query{}); !errors.Is(err, report.ErrDisabled) {
		t.Errorf("reports: %v, want %v", err, report.ErrDisabled)
	}
	assert.Nil(t, a.Status(t.Context()).Store, "status of the store")
	assert.NoError(t, a.Ready(), "Ready")

	_, err = a.AwaitRecorded(t.Context())
	assert.ErrorIs(t, err, exports.ErrDisabled, "exports")
	assert.False(t, a.Expired(time.Time{}), "a day has expired without a store")
	assert.NoError(t, a.StoreErr(), "StoreErr")

	a.spool.SetPosition("a", 2)
	a.spool.SetPosition("b", 1)
	assert.EqualValues(t, 2, a.reported(), "reported messages, by the node that is ahead")

	for _, s := range a.Services() {
		assert.NotContains(t, []string{"store", "ingest writer"}, fmt.Sprint(s), "a service of the store runs without a store")
	}

	// Close flushes the recorder, even without a supervisor.
	require.NoError(t, a.Close(t.Context()))
	n := start(t, Options{Dir: dir})
	n.stored()
	assert.Equal(t, 1, n.paths()["/x"], "stored events with the path /x")
	assert.Equal(t, 1, n.rowsBy("node")["id1"], "stored events of node id1")
}

func TestOpenRejectsInvalidOptions(t *testing.T) {
	for name, o := range map[string]Options{
		"no node id":         {Dir: t.TempDir()},
		"unknown spool sync": {Dir: t.TempDir(), NodeID: "n", SpoolSync: "sometimes"},
	} {
		if a, err := Open(o); err == nil {
			t.Errorf("%s: accepted", name)
			_ = a.Close(t.Context())
		}
	}
}

// Each service panics or stalls in turn. Recording continues, and each event is stored exactly once.
func TestRecordingSurvivesPanicsAndStalls(t *testing.T) {
	t.Parallel()
	type trap struct {
		step   string
		spring func()
	}
	var armed atomic.Pointer[trap]
	n := start(t, Options{Fault: func(step string) {
		if next := armed.Load(); next != nil && next.step == step && armed.CompareAndSwap(next, nil) {
			next.spring()
		}
	}})
	want := map[string]int{}
	for _, step := range []string{
		"spool check", "recorder append", "recorder appended", "ingest write", "ingest wrote", "ingest session",
		"store begun", "store written", "store committed", "store maintain",
	} {
		for _, failure := range []string{"panics", "stalls"} {
			hit, gate := make(chan struct{}), make(chan struct{})
			armed.Store(&trap{step, func() {
				if close(hit); failure == "panics" {
					panic("test")
				}
				<-gate
			}})
			if step == "ingest session" { // begin another one
				resume, err := n.manager.Pause(t.Context())
				require.NoError(t, err)
				resume()
			}
			var calls sync.WaitGroup
			for i := range 20 {
				path := fmt.Sprint(step, failure, "/store/", i)
				want[path] = 1
				calls.Go(func() {
					if err := n.put(path); err != nil {
						t.Errorf("%s: %v", path, err)
					}
				})
			}
			<-hit
			for i := range 100 { // Record returns although the service is stuck
				path := fmt.Sprint(step, failure, "/record/", i)
				want[path] = 1
				n.Recorder().Record(&event.Event{Path: path})
			}
			close(gate)
			calls.Wait()
			n.stored()
			if got := n.paths(); !maps.Equal(got, want) {
				t.Fatalf("%s %s: %s rows of %d paths, want %d", step, failure, n.query(`SELECT count(*) FROM events`), len(got), len(want))
			}
		}
	}
}

// New events reuse the sequences of stored ones.
func TestEventsAreStoredAfterTheStreamIsReset(t *testing.T) {
	t.Parallel()
	dir, want := t.TempDir(), map[string]int{}
	live := func(name string, events int) {
		n := start(t, Options{Dir: dir})
		for i := range events {
			want[fmt.Sprint(name, i)] = 1
			n.mustPut(fmt.Sprint(name, i))
		}
		n.stored()
		require.Equal(t, want, n.paths(), "%s: stored events by path", name)
		require.Zero(t, n.manager.Streams()[0].Lost, "%s: messages counted as lost", name)

		n.stop()
	}
	live("new", 2)
	before := copyOfSpool(t, dir)
	live("nothing lost", 5)
	replaceSpool(t, dir, before)
	live("end lost", 6)
	replaceSpool(t, dir, t.TempDir())
	live("all lost", 3)
}

// copyOfSpool returns a copy of the spool in a node's directory, for replaceSpool.
func copyOfSpool(t *testing.T, dir string) string {
	t.Helper()
	to := t.TempDir()
	require.NoError(t, os.CopyFS(to, os.DirFS(dir+"/spool")))
	return to
}

func replaceSpool(t *testing.T, dir, by string) {
	t.Helper()
	require.NoError(t, errors.Join(os.RemoveAll(dir+"/spool"), os.CopyFS(dir+"/spool", os.DirFS(by))))
}

// streamOf returns the stream of the spool, so that tests can remove messages.
func streamOf(t testing.TB, a *Analytics) jetstream.Stream {
	t.Helper()
	conn, err := a.spool.Connect("test")
	require.NoError(t, err)
	t.Cleanup(conn.Close)
	js, err := jetstream.New(conn)
	require.NoError(t, err)
	stream, err := js.Stream(t.Context(), spool.StreamName(a.self))
	require.NoError(t, err)
	return stream
}

// purge deletes all messages of the node's stream.
func (n *node) purge() {
	n.t.Helper()
	require.NoError(n.t, streamOf(n.t, n.Analytics).Purge(n.t.Context()))
}

func TestReadingContinuesAfterMissingAndUnreadableMessages(t *testing.T) {
	t.Parallel()
	n := start(t, Options{})
	n.mustPut("/1")
	n.stored()
	resume, err := n.manager.Pause(t.Context())
	require.NoError(t, err)
	for sequence := 2; sequence <= 9; sequence++ {
		n.mustPut(fmt.Sprint("/", sequence))
	}
	stream := streamOf(t, n.Analytics)
	_, err = n.spool.Append(t.Context(), "x", []byte("garbage"))
	err = errors.Join(err, stream.Purge(t.Context(), jetstream.WithPurgeSequence(3)))
	for _, sequence := range []uint64{4, 5, 8} {
		err = errors.Join(err, stream.DeleteMsg(t.Context(), sequence))
	}
	require.NoError(t, err)
	resume()
	n.mustPut("/11")
	n.stored()
	got := n.query(`SELECT string_agg(path, '' ORDER BY sequence) || (SELECT payload::VARCHAR FROM unreadable) FROM events_all`)
	assert.Equal(t, "/1/3/6/7/9/11garbage", got, "stored paths, followed by the unreadable message")

	st := n.Status(t.Context()).Streams[0]
	assert.EqualValues(t, 4, st.Lost, "lost messages")
	assert.EqualValues(t, 1, st.Unreadable, "unreadable messages")

	gaps, err := peers.OpenGaps(n.options.Dir + "/analytics/gaps.json")
	require.NoError(t, err)
	gap := func(from, to uint64) ingest.Gap {
		return ingest.Gap{Node: n.self, Incarnation: n.spool.Status().Incarnation, From: from, To: to}
	}
	if got, want := gaps.List(), []ingest.Gap{gap(2, 3), gap(4, 6), gap(8, 9)}; !slices.Equal(got, want) {
		t.Errorf("gaps %v, want %v", got, want)
	}
}

func TestOptionsReachTheirComponents(t *testing.T) {
	n := start(t, Options{SpoolBytes: 5 << 20, MonthsInDatabase: 1, Archive: Archive{URL: t.TempDir()}})
	if limit := streamOf(t, n.Analytics).CachedInfo().Config.MaxBytes; limit != 5<<20 {
		t.Errorf("the spool has a limit of %d bytes, want 5 MiB", limit)
	}
	at := time.Now().UTC().Truncate(24 * time.Hour).Add(time.Second)
	events := []*event.Event{{Time: at.Add(-time.Second), Owner: "acme"}, {Time: at, Owner: "acme"}}
	require.NoError(t, n.recorder.Store(t.Context(), events))
	n.stored()
	_, err := n.store.MoveMonth(t.Context(), time.Date(at.Year(), at.Month()+2, 1, 0, 0, 0, 0, time.UTC))
	require.NoError(t, err)

	st, files := n.Status(t.Context()).Store, n.store.MonthFiles()
	require.Len(t, files, 1, "month files")
	assert.Equal(t, 1, st.Files, "Files")
	assert.EqualValues(t, 2, st.FileEvents, "FileEvents")
	assert.Equal(t, files[0].Bytes, st.FileBytes, "FileBytes")
	assert.NotZero(t, st.Bytes, "Bytes")
	assert.NotNil(t, st.Bucket, "Bucket")
	assert.WithinDuration(t, events[0].Time, st.Oldest, 0, "Oldest")
	assert.WithinDuration(t, at, st.Newest, 0, "Newest")
}

// A node of an earlier release has no clock.json.
func TestLastWriteOfTheDatabaseTellsWhetherTheClockIsInDoubt(t *testing.T) {
	const hour = time.Hour
	for _, c := range []struct {
		name           string
		database, log  time.Duration // ages
		settled, doubt bool
	}{
		{name: "only the log is recent", database: 100 * hour, settled: true},
		{name: "only the database is recent", log: 100 * hour, settled: true},
		{name: "off for hours", database: 2 * hour, log: 2 * hour},
		{name: "off for days", database: 100 * hour, log: 100 * hour, doubt: true},
	} {
		dir := t.TempDir()
		for name, age := range map[string]time.Duration{"events.duckdb": c.database, "events.duckdb.wal": c.log} {
			path := filepath.Join(dir, "analytics", name)
			require.NoError(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600), os.Chtimes(path, time.Time{}, time.Now().Add(-age))))
		}
		a, err := Open(Options{Dir: dir, NodeID: "id1", MinFree: 1})
		require.NoError(t, err)

		_, err = a.DayTime(time.Now())
		assert.Equal(t, c.settled, err == nil, "%s: the time is settled; DayTime returned %v", c.name, err)
		doubt := a.Status(t.Context()).Clock
		assert.Equal(t, c.doubt, doubt != "", "%s: the clock is in doubt; its status is %q", c.name, doubt)
		assert.True(t, a.Unshared(), "%s: the unused database may be the last copy", c.name)
		a.Close(t.Context())
	}
}

func TestReportsOfAGatewayLackWhatTheNearestStoreLacks(t *testing.T) {
	for incomplete, want := range map[bool]string{false: "", true: "events that node one lacks"} {
		a := &Analytics{peers: peers.List{{ID: "1", Name: "one", Analytics: true, Alive: true, Incomplete: incomplete}}}
		if got := a.ReportsLack().String(); got != want {
			t.Errorf("what the gateway's reports lack: got %q, want %q", got, want)
		}
	}
}
