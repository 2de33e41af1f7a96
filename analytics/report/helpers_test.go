package report_test

import (
	"context"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/routing/event"
)

// withoutRollups hides the methods of the store that reports need to use rollups, so that they read
// only rows.
type withoutRollups struct{ report.Querier }

func (r withoutRollups) Names(ctx context.Context) *report.Names {
	return r.Querier.(*store.Store).Names(ctx)
}

// openStore opens a store that keeps events for the given time, or forever if it is 0.
func openStore(t testing.TB, retention time.Duration) *store.Store {
	t.Helper()
	s, err := store.Open(store.Options{Dir: t.TempDir(), Threads: 1, MemoryLimit: 256 << 20, Retention: retention, RollRows: 1500})
	require.NoError(t, err)
	t.Cleanup(func() { s.Close(context.Background()) })
	return s
}

func writeEvents(t testing.TB, s *store.Store, sequence uint64, events []*event.Event) {
	t.Helper()
	_, err := s.Write(t.Context(), []store.Message{{Node: "n", Incarnation: [16]byte{1}, Sequence: sequence, Events: events}})
	require.NoError(t, err)
}

// rollUp rolls up all finished days and returns how many rollups that took.
func rollUp(t testing.TB, s *store.Store, now time.Time) (rollups int) {
	t.Helper()
	for {
		rolled, err := s.Roll(t.Context(), now)
		require.NoError(t, err)
		if !rolled {
			return rollups
		}
		rollups++
	}
}

// rolledStore returns a store with random events of six days, and a function that adds n more.
func rolledStore(t *testing.T, dice *rand.Rand, events int) (*store.Store, func(n int)) {
	t.Helper()
	s := openStore(t, 0)
	sequence := uint64(0)
	write := func(n int) {
		t.Helper()
		sequence++
		list := make([]*event.Event, n)
		for i := range list {
			list[i] = randomEvent(dice)
		}
		writeEvents(t, s, sequence, list)
	}
	write(events)
	return s, write
}

var rollNow = time.Date(2026, 11, 14, 12, 0, 0, 0, time.UTC)

func randomEvent(dice *rand.Rand) *event.Event {
	pick := func(values ...string) string { return values[dice.IntN(len(values))] }
	at := rollNow.Add(-time.Duration(dice.Int64N(int64(6 * 24 * time.Hour))))
	n := byte(dice.IntN(40))
	e := &event.Event{
		ID: event.NewID(at), Time: at, Owner: pick("acme", "acme", "other"), PackageID: pick("p1", "p2", "p3"), PackageType: pick("file", "event"),
		Type:    pick(event.BinaryDownload, event.ManifestFetch, event.Custom, "mirror-sync"),
		Version: pick("1.0", "1.1", "2.0", ""), Platform: pick("linux", "darwin", ""), Arch: pick("amd64", "arm64"), Client: pick("curl", "pip", ""),
		Country: pick("DE", "US", "JP", ""), Company: pick("", "", "ACME", "Initech"), Domain: "get.acme.test", Page: pick("", "/a", "/b"),
		SourceID: [16]byte{n, n * 7, n * 13, 1}, EndpointID: [16]byte{n / 2, n * 3, 2},
		NetworkOwner: pick("", "Example Net", "Initech"), Sender: pick("", event.Person, event.Automation),
		Bot: dice.IntN(10) == 0, Countable: dice.IntN(8) != 0, Status: 302, Node: "edge", Region: pick("eu", "us"),
	}
	if e.Type == event.ManifestFetch && e.Version == "2.0" {
		e.Reference, e.Digest = "2.0.1", "sha256:201"
	}
	e.Package = e.PackageID + "-old"
	if at.After(rollNow.Add(-60 * time.Hour)) { // all packages are renamed at this time
		e.Package = e.PackageID + "-new"
	}
	if e.Company == "" {
		e.NetworkType = pick("", "isp", "hosting", "business")
	} else {
		e.NetworkType, e.CompanyDomain = "business", pick("", strings.ToLower(e.Company)+".test")
	}
	if dice.IntN(6) == 0 {
		e.Type, e.PixelID, e.Pixel = event.PixelFetch, "x1", "docs"
		e.PackageID, e.Package = "", ""
	}
	if dice.IntN(20) == 0 {
		e.UniqueID = pick("u1", "u2", "u3")
	}
	return e
}

func compareResults(t *testing.T, name string, got, want any, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s:\n got  %+v\n want %+v", name, got, want)
	}
}

func reader(t testing.TB, events ...*event.Event) *report.Client {
	t.Helper()
	s := openStore(t, 0)
	if len(events) > 0 {
		writeEvents(t, s, 1, events)
	}
	return report.New(s)
}

var noon = time.Date(2026, 11, 10, 12, 0, 0, 0, time.UTC)

// served returns a countable event with a new source. change may be nil.
func served(kind string, change func(*event.Event)) *event.Event {
	e := &event.Event{
		ID: event.NewID(noon), Time: noon, Type: kind, Owner: "acme", PackageID: "p1", Package: "rocket",
		Countable: true, Status: 200, SourceID: event.NewID(noon), EndpointID: [16]byte{1},
	}
	if change != nil {
		change(e)
	}
	return e
}

// moveToFiles moves all rows to files.
func moveToFiles(t *testing.T, s *store.Store) {
	t.Helper()
	for moved := true; moved; {
		var err error
		moved, err = s.MoveMonth(t.Context(), time.Now().AddDate(1, 0, 0))
		require.NoError(t, err)
	}
}

// november returns the start of a day in November 2026.
func november(day int) time.Time { return time.Date(2026, 11, day, 0, 0, 0, 0, time.UTC) }

// only returns a filter for some values of a dimension.
func only(d report.Dimension, values ...string) []report.Filter {
	return []report.Filter{{Dimension: d, Values: values}}
}

// except returns a filter for all other values.
func except(d report.Dimension, values ...string) []report.Filter {
	return []report.Filter{{Dimension: d, Values: values, Exclude: true}}
}

// draws returns the number of random queries: n, or a sixth with -short.
func draws(n int) int {
	if testing.Short() {
		return n / 6
	}
	return n
}
