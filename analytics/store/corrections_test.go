package store

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/routing/event"
)

// testCatalog has the owners acme and other, and acme's packages a and b.
type testCatalog struct {
	*catalog.Store
	t testing.TB
}

func newCatalog(t testing.TB) testCatalog {
	c := testCatalog{catalog.NewStore(), t}
	c.must(
		catalog.Op{Organization: &catalog.Organization{ID: "acme", Name: "acme"}},
		catalog.Op{Organization: &catalog.Organization{ID: "other", Name: "other"}},
		catalog.Op{Package: &catalog.Package{ID: "a", Owner: "acme", Name: "a", Type: catalog.NPM}},
		catalog.Op{Package: &catalog.Package{ID: "b", Owner: "acme", Name: "b", Type: catalog.NPM}},
	)
	return c
}

func (c testCatalog) try(ops ...catalog.Op) error {
	result, _ := c.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, ops...))
	return result.Err()
}

func (c testCatalog) must(ops ...catalog.Op) {
	c.t.Helper()
	require.NoError(c.t, c.try(ops...))
}

// tell passes the catalog to a store, as a node does.
func (c testCatalog) tell(s *Store) {
	s.Identify(c.View(), nil)
	s.SetRules(corrections.New(c.View()))
}

func excluding(query string) catalog.Op {
	return catalog.Op{Exclusion: &catalog.Exclusion{ID: query, Owner: "acme", Query: query}}
}

func deleting(kind catalog.Kind, id string) catalog.Op {
	return catalog.Op{Delete: &catalog.Ref{Kind: kind, ID: id}}
}

func rejudge(t *testing.T, s *Store) {
	t.Helper()
	repeat(t, func(ctx context.Context, _ time.Time) (bool, error) { return s.Rejudge(ctx) }, time.Time{})
}

func downloadOf(version string, at time.Time) *event.Event {
	return &event.Event{ID: event.NewID(at), Time: at, Type: event.BinaryDownload, Owner: "acme", PackageID: "a", Version: version, Countable: true}
}

// copyOf returns a message for another store, because judging changes events.
func copyOf(m Message) Message {
	m.Events = slices.Clone(m.Events)
	for i, e := range m.Events {
		m.Events[i] = e.Clone()
	}
	return m
}

// Two stores get events and versions of the catalog at different times, move rows to files, fail in the middle of passes,
// restart and copy each other. In the end, each must equal a store that got the last catalog first, and then all events.
func TestStoresEqualTheDefinitionAfterAnyOrderOfCorrections(t *testing.T) {
	setRapidChecks(t, 24)
	rapid.Check(t, checkCorrections(t))
}

func FuzzCorrections(f *testing.F) {
	f.Fuzz(func(t *testing.T, data []byte) { rapid.MakeFuzz(checkCorrections(t))(t, data) })
}

func drawJudgedEvent(midnight time.Time) *rapid.Generator[*event.Event] {
	return rapid.Custom(func(rt *rapid.T) *event.Event {
		one := func(label string, values ...string) string { return rapid.SampledFrom(values).Draw(rt, label) }
		day := midnight.AddDate(0, 0, -rapid.SampledFrom([]int{0, 1, 100, 130}).Draw(rt, "day"))
		at := day.Add(time.Duration(rapid.IntRange(-70, 70).Draw(rt, "second")) * time.Second)

		e := pullOf(one("package", "a", "a", "b"), byte(rapid.IntRange(1, 2).Draw(rt, "source")), at)
		e.Owner, e.ClientClass = "acme", "client"
		e.Type = one("type", event.ManifestFetch, event.ManifestFetch, event.BinaryDownload)
		e.Version = one("version", "1.0", "spam", "")
		e.Client = one("client", "curl", "Docker", "")
		e.ImportID = one("import", "", "i1", "i1", "i2")
		e.UniqueID = one("unique id", "", "", "", "", "", "u")
		e.Exclusion = one("exclusion", "", "", "", "", "", event.ByCIDR)
		e.ASN, e.NetworkOwner = rapid.SampledFrom([]uint32{0, 64500, 16509}).Draw(rt, "asn"), "Holder"
		e.NetworkSource = one("network source", "", event.FromList, event.FromDatabase)
		if name := one("variable", "", "build", "email"); name != "" {
			e.Variables = []event.Variable{{Name: name, Value: one("value", "1.0", "spam")}}
		}
		return e
	})
}

// drawChange returns a change of the catalog, which may be invalid. Half of them undo another one.
func drawChange(rt *rapid.T, view *catalog.View, midnight time.Time) catalog.Op {
	acme, b := *view.OrganizationByID("acme"), *view.Package("b")
	switch rapid.SampledFrom([]string{"exclusion", "exclusion", "exclusion", "network", "override", "erasure", "rename", "transfer"}).Draw(rt, "change") {
	case "exclusion":
		choices := []catalog.Exclusion{
			{Query: "version=spam"},
			{Query: "client!=docker&major_version=1"},
			{Query: "sender=automation", PackageID: "a"},
			{Query: "company=holder", From: midnight.AddDate(0, 0, -100).Format(time.DateOnly), To: midnight.Format(time.RFC3339)},
			{Query: "variable:build=&version="},
			{PackageID: "b"},
			{Import: "i1"},
			{Import: "i1"},
		}
		n := rapid.IntRange(0, len(choices)-1).Draw(rt, "exclusion")
		x := choices[n]
		x.ID, x.Owner = fmt.Sprint(min(n, 6)), acme.Name
		if view.Exclusion(x.ID) != nil {
			return deleting(catalog.KindExclusion, x.ID)
		}
		return catalog.Op{Exclusion: &x}
	case "network":
		if view.Network("n") != nil {
			return deleting(catalog.KindNetwork, "n")
		}
		return catalog.Op{Network: &catalog.Network{ID: "n", Number: rapid.SampledFrom([]uint32{64500, 16509}).Draw(rt, "asn"), Type: catalog.Business}}
	case "erasure":
		name := rapid.SampledFrom([]string{"email", "build"}).Draw(rt, "erased")
		return catalog.Op{Erasure: &catalog.Erasure{ID: name, PackageID: "a", Variable: name}}
	case "transfer":
		b.Owner = map[bool]string{true: acme.Name, false: "other"}[b.Owner == "other"]
		return catalog.Op{Package: &b}
	case "rename":
		acme.Name += "x"
	default:
		had := len(acme.VariableOverrides) > 0
		if acme.VariableOverrides = nil; !had {
			acme.VariableOverrides = map[string]string{"build": "version"}
		}
	}
	return catalog.Op{Organization: &acme}
}

func checkCorrections(t *testing.T) func(*rapid.T) {
	midnight := time.Now().UTC().Truncate(24 * time.Hour)
	events := rapid.SliceOfN(drawJudgedEvent(midnight), 4, 12)

	return func(rt *rapid.T) {
		c, later := newCatalog(t), time.Now().Add(49*time.Hour)
		var messages []Message
		writesLeft := -1 // until a transaction fails
		options := Options{JudgeRows: 4, Fault: func(step string) error {
			if step != "written" && step != "committed" && step != "judged" && step != "rules adopted" {
				return nil
			}
			if writesLeft--; writesLeft == 0 {
				return fail()
			}
			return nil
		}}
		stores := []*Store{open(t, options), open(t, options)}
		deliver := func(s *Store) {
			for _, m := range messages {
				mustWrite(t, s, copyOf(m))
			}
		}
		for _, s := range stores {
			c.tell(s)
		}

		for range rapid.IntRange(8, 18).Draw(rt, "steps") {
			i := rapid.IntRange(0, 1).Draw(rt, "store")
			s := stores[i]
			switch rapid.SampledFrom([]string{"write", "write", "change", "change", "change", "judge", "fail", "move", "restart", "copy"}).Draw(rt, "step") {
			case "write":
				messages = append(messages, message(uint64(len(messages)+1), events.Draw(rt, "events")...))
				deliver(s)
			case "change":
				if c.try(drawChange(rt, c.View(), midnight)) == nil {
					c.tell(s)
				}
			case "judge":
				c.tell(s)
				rejudge(t, s)
			case "fail":
				writesLeft = rapid.IntRange(1, 5).Draw(rt, "failing step")
				_, _ = s.Rejudge(t.Context()) // it may end before that step
				writesLeft = -1
			case "move":
				repeat(t, s.Roll, later)
				repeat(t, s.MoveMonth, later)
			case "restart":
				stores[i] = restart(t, s)
				c.tell(stores[i])
			case "copy":
				require.NoError(rt, mergeFrom(t, s, stores[1-i]))
			}
		}

		stores = append(stores, open(t, Options{}))
		var results []string
		for _, s := range stores {
			c.tell(s)
			deliver(s)
			rejudge(t, s)
			repeat(t, s.Roll, later)
			results = append(results, query(t, s, `SELECT e::VARCHAR FROM events_all e ORDER BY sequence, position`)+
				query(t, s, `SELECT day, key, package_id, sender, downloads FROM rollup_version SEMI JOIN rolled_days USING (day) ORDER BY ALL`))
			mustClose(t, s)
		}
		for i, got := range results[:2] {
			if got != results[2] {
				rt.Fatalf("store %d has\n%s\nwant\n%s", i, got, results[2])
			}
		}
	}
}

func TestExclusionsTakeEventsOutOfReportsUntilTheyAreDeleted(t *testing.T) {
	s, c, later := open(t, Options{}), newCatalog(t), time.Now().Add(49*time.Hour)
	old, recent := time.Now().AddDate(0, -5, 0), time.Now().AddDate(0, 0, -3)
	check := downloadOf("spam", recent)
	check.Type, check.SourceID[0], check.Countable, check.Uncounted = event.UpdateCheck, 1, false, event.Update
	c.tell(s)
	mustWrite(t, s, message(1, downloadOf("1.0", old), downloadOf("spam", old), downloadOf("spam", recent), check))
	repeat(t, s.Roll, later)
	repeat(t, s.MoveMonth, later)

	reports, q := report.New(s), report.Query{Owner: "acme", From: old.AddDate(0, 0, -1), To: later}
	expect := func(downloads, installations int64, reasons string) {
		t.Helper()
		c.tell(s)
		rejudge(t, s)
		for range 2 { // from rows, then from totals
			totals, err := reports.Totals(t.Context(), q)
			require.NoError(t, err)
			assert.Equal(t, downloads, totals.Downloads, "downloads in the report")

			expectRows(t, s, `SELECT sum(downloads) FROM daily`, fmt.Sprint(downloads))
			repeat(t, s.Roll, later)
		}

		found, err := reports.Installations(t.Context(), q, report.Month)
		require.NoError(t, err)
		var active int64
		for _, p := range found.Points {
			active += p.Count
		}
		assert.Equal(t, installations, active, "active installations")

		listed, err := reports.Latest(t.Context(), q, 10)
		require.NoError(t, err)
		assert.Len(t, listed, 4, "latest events, which include excluded ones")

		expectRows(t, s, `SELECT counted, uncounted FROM events ORDER BY time, version, type`, reasons)
	}

	spam := excluding("version=spam")
	preview, err := reports.Preview(t.Context(), corrections.Selection(spam.Exclusion))
	require.NoError(t, err)
	assert.Len(t, preview.Days, 2, "days in the preview")
	assert.Equal(t, report.PreviewDay{Downloads: 2, UpdateChecks: 1, Requests: 3}, preview.Total(), "total of the preview")

	c.must(spam)
	expect(1, 0, "true,NULL; false,excluded; false,excluded; false,excluded")
	c.must(deleting(catalog.KindExclusion, "version=spam"))
	expect(3, 1, "true,NULL; true,NULL; true,NULL; false,update-check")
}

// A wrong log is imported, then the right one with the same pulls, and then the first is undone.
func TestPullsOfAnUndoneImportHideNoOthers(t *testing.T) {
	s, c, at := open(t, Options{}), newCatalog(t), time.Now().AddDate(0, 0, -3)
	c.tell(s)
	for i, id := range []string{"wrong", "right"} {
		e := pullOf("a", 1, at)
		e.Owner, e.ImportID = "acme", id
		mustWrite(t, s, message(uint64(i+1), e))
	}
	const counted = `SELECT import_id FROM events_all WHERE ` + report.Counted

	c.must(catalog.Op{Exclusion: &catalog.Exclusion{ID: "x", Owner: "acme", Import: "wrong"}})
	c.tell(s)
	rejudge(t, s)
	expectRows(t, s, counted, "right")

	c.must(deleting(catalog.KindExclusion, "x"))
	c.tell(s)
	rejudge(t, s)
	expectRows(t, s, counted, "wrong")
}

func TestReportsNameTheDaysThatAreBeingCorrected(t *testing.T) {
	day, c := time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -3), newCatalog(t)
	s := open(t, Options{})
	mustWrite(t, s, message(1, downloadOf("spam", day), downloadOf("1.0", day.AddDate(0, 0, 1))))
	corrected := func(owner string) report.Corrected {
		b, err := report.New(s).Backlog(t.Context(), report.Query{Owner: owner})
		require.NoError(t, err)
		return b.Corrected
	}

	c.must(excluding("version=spam"))
	c.tell(s)
	s.opts.Fault = once("judged", fail)
	if _, err := s.Rejudge(t.Context()); err == nil {
		t.Fatal("the pass wasn't interrupted")
	}
	got := corrected("acme")
	assert.Equal(t, 1, got.Days, "days being corrected during the pass")
	assert.WithinDuration(t, day, got.First, 0, "first day being corrected")
	assert.Zero(t, corrected("other").Days, "days being corrected for another owner")

	rejudge(t, s)
	assert.Zero(t, corrected("acme").Days, "days being corrected after the pass")
}

// One store knows the exclusion when the day expires, and the other doesn't. Its greater total must not bring the spam back.
func TestExpiredDaysKeepTheNewerJudgement(t *testing.T) {
	day, later := time.Now().AddDate(0, 0, -60), time.Now().Add(49*time.Hour)
	expire := func(c testCatalog) *Store {
		s := open(t, Options{Retention: 30 * 24 * time.Hour})
		mustWrite(t, s, message(1, downloadOf("1.0", day), downloadOf("spam", day)))
		repeat(t, s.Roll, later)

		c.tell(s)
		days, err := s.Expire(t.Context(), later)
		require.NoError(t, err)
		require.Zero(t, days, "days that expired before they were judged")

		rejudge(t, s)
		repeat(t, s.Roll, later)
		days, err = s.Expire(t.Context(), later)
		require.NoError(t, err)
		require.Equal(t, 1, days, "days that expired after they were judged")

		return s
	}
	behind, current := newCatalog(t), newCatalog(t)
	current.must(excluding("version=spam"))

	for _, stores := range [][2]*Store{{expire(behind), expire(current)}, {expire(current), expire(behind)}} {
		s := stores[0]
		require.NoError(t, mergeFrom(t, s, stores[1]))
		expectRows(t, s, `SELECT sum(downloads) FROM daily`, "1")
		totals, err := s.DayTotals(t.Context(), later)
		require.NoError(t, err)
		require.Len(t, totals, 1, "days with totals")
		assert.EqualValues(t, 2, totals[0].Events, "events of the merged day")
		assert.EqualValues(t, 1, totals[0].Excluded, "excluded events of the merged day")
	}
}

func TestErasedValuesLeaveTheDisk(t *testing.T) {
	s, c := open(t, Options{}), newCatalog(t)
	c.tell(s)

	// DuckDB and Parquet compress what repeats, so the search is for a text that doesn't.
	const secret = "q7Zx9@Kw3.Jp5"
	var events []*event.Event
	for _, months := range []int{0, -5} {
		e := downloadOf(secret, time.Now().AddDate(0, months, -2))
		e.Variables = []event.Variable{{Name: "email", Value: secret}, {Name: "os", Value: "linux"}}
		events = append(events, e, downloadOf("1.0", e.Time))
	}
	mustWrite(t, s, message(1, events...))
	settle := func(now time.Time) {
		rejudge(t, s)
		repeat(t, s.Roll, now)
		repeat(t, s.Scrub, now)
		repeat(t, s.MoveMonth, now)
		repeat(t, s.MoveMonth, now.Add(2*replacedFileGrace))
	}
	filesWithSecret := func() (names []string) {
		err := filepath.WalkDir(s.opts.Dir, func(name string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			data, err := os.ReadFile(name)
			if bytes.Contains(data, []byte(secret)) {
				names = append(names, filepath.Ext(name))
			}
			return err
		})
		require.NoError(t, err)
		return names
	}
	settle(time.Now().Add(2 * time.Hour))
	s = restart(t, s)
	if found := filesWithSecret(); !slices.Equal(found, []string{".duckdb", ".parquet"}) {
		t.Fatalf("before the erasure, the value is in %v, want the database and a month file", found)
	}

	c.must(catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "a", Variable: "email"}})
	c.tell(s)
	settle(time.Now().Add(26 * time.Hour))
	if found := filesWithSecret(); len(found) > 0 {
		t.Errorf("the value is still in %v", found)
	}
	expectRows(t, s, `SELECT version, variables::VARCHAR, count(*) FROM events GROUP BY ALL ORDER BY ALL`, "1.0,NULL,2; NULL,{os=linux},2")
}

// Rows of an export keep their IDs. The second import goes through a node whose name sorts first.
func TestRepeatedImportReplacesTheUndoneOne(t *testing.T) {
	s := open(t, Options{})
	first := downloadOf("1.0", time.Now())
	first.UniqueID, first.Imported = "u", "2026-12-01"
	second := first.Clone()
	second.Imported = "2026-12-02"

	mustWrite(t, s, Message{Node: "b", Incarnation: [16]byte{1}, Sequence: 1, Events: []*event.Event{first}})
	mustWrite(t, s, Message{Node: "a", Incarnation: [16]byte{2}, Sequence: 1, Events: []*event.Event{second}})
	expectRows(t, s, `SELECT imported FROM events_all`, "2026-12-02")
}

func TestNewEventsAreJudgedAsTheyAreStored(t *testing.T) {
	s, c := open(t, Options{}), newCatalog(t)
	c.must(excluding("version=spam%EF%BF%BD"))
	c.tell(s)
	mustWrite(t, s, message(1, downloadOf("spam\x00", time.Now())))
	expectRows(t, s, `SELECT uncounted FROM events`, "excluded")
}

func TestErasureRewritesFilesWithExpiredDays(t *testing.T) {
	now := time.Now().UTC()
	first := time.Date(now.Year(), now.Month()-5, 1, 12, 0, 0, 0, time.UTC)
	s, c := open(t, Options{Retention: now.Sub(first.AddDate(0, 0, 3))}), newCatalog(t)
	e := downloadOf("1.0", first)
	e.Variables = []event.Variable{{Name: "email", Value: "a@b.example"}}
	mustWrite(t, s, message(1, e, downloadOf("1.0", first.AddDate(0, 0, 27))))

	later := now.Add(26 * time.Hour)
	repeat(t, s.Roll, later)
	repeat(t, s.MoveMonth, later)
	days, err := s.Expire(t.Context(), later)
	require.NoError(t, err)
	require.NotZero(t, days, "expired days")

	s.opts.MonthsInDatabase = -1 // an erasure rewrites existing files even with this setting
	c.must(catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "a", Variable: "email"}})
	c.tell(s)
	before, _ := s.Status(t.Context())
	rejudge(t, s)
	after, err := s.Status(t.Context())
	require.NoError(t, err)
	assert.Equal(t, before.Events, after.Events, "events in the status after the erasure")

	repeat(t, s.MoveMonth, later)
	files := s.MonthFiles()
	require.Len(t, files, 1, "month files")
	assert.EqualValues(t, 1, files[0].Rows, "rows in the file, which must lose its expired row")
}

func TestScrubWaitsForReadersWithoutBlockingOthers(t *testing.T) {
	testwait.Simulate(t, func(t *testing.T) {
		s, c, later := open(t, Options{}), newCatalog(t), time.Now().Add(2*scrubDelay)
		c.must(catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "a", Variable: "email"}})
		c.tell(s)
		rejudge(t, s)

		reader, err := s.Conn(t.Context())
		require.NoError(t, err)
		scrubbed, err := s.Scrub(t.Context(), later)
		assert.NoError(t, err, "with a reader")
		assert.False(t, scrubbed, "scrubbed while a reader is open")

		reader.Close()
		scrubbed, err = s.Scrub(t.Context(), later)
		assert.NoError(t, err, "without a reader")
		assert.True(t, scrubbed, "scrubbed after the reader has closed")
	})
}
