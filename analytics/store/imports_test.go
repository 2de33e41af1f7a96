package store

import (
	"crypto/rand"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/store/lookup"
	"github.com/tallygate/tallygate/routing/event"
)

// recordPieces returns the record of one of acme's imports, with a text as its state.
func recordPieces(t *testing.T, id string, updated int64, state string) []*event.Event {
	t.Helper()
	record := lookup.Record{ID: id, Owner: "acme", Updated: time.Unix(updated, 0), State: []byte(strconv.Quote(state))}
	pieces, err := record.Pieces()
	require.NoError(t, err)
	return pieces
}

func expectStates(t *testing.T, s *Store, owner string, want ...string) {
	t.Helper()
	found, err := s.ImportRecords(t.Context(), lookup.Query{Owners: []string{owner}})

	var got []string
	for _, state := range found.States {
		got = append(got, strings.Trim(string(state), `"`))
	}
	slices.Sort(got)
	require.NoError(t, err, "imports of %s", owner)
	if !slices.Equal(got, want) { // a state can be too long to print
		t.Errorf("imports of %s: got %.40q, want %.40q", owner, got, want)
	}
}

func TestRecordsOfImportsShareAMessageWithEvents(t *testing.T) {
	var long strings.Builder
	for long.Len() < 5*event.MaxString {
		long.WriteString(rand.Text())
	}
	sent := slices.Concat([]*event.Event{fullEvent()}, recordPieces(t, "a", 1, long.String()), recordPieces(t, "b", 1, "short"))
	received, err := event.DecodeBatch(event.AppendBatch(nil, sent))
	require.NoError(t, err)

	s := open(t, Options{})
	mustWrite(t, s, message(1, received...))
	expectRows(t, s, "SELECT count(*) FROM events", "1")
	expectStates(t, s, "acme", long.String(), "short")
	expectStates(t, s, "beta")
}

func TestTheLatestRecordOfAnImportStaysInAnyOrder(t *testing.T) {
	ours, theirs := open(t, Options{}), open(t, Options{})
	mustWrite(t, ours, message(1, recordPieces(t, "a", 3, "a done")...))
	mustWrite(t, ours, message(2, recordPieces(t, "a", 1, "a begun")...), message(3, recordPieces(t, "b", 1, "b begun")...))
	mustWrite(t, theirs, message(4, recordPieces(t, "a", 2, "a half")...), message(5, recordPieces(t, "b", 2, "b done")...))

	require.NoError(t, mergeFrom(t, ours, theirs))
	expectStates(t, ours, "acme", "a done", "b done")
}

func TestMergeKeepsTheOriginalOfAnExportedEvent(t *testing.T) {
	original := pullOf("img", 1, time.Now().AddDate(0, 0, -2))
	original.ID = event.NewID(time.Now())
	imported := original.Clone()
	imported.UniqueID = event.RowPrefix + event.FormatID(original.ID)

	for name, events := range map[string][2]*event.Event{"ours": {original, imported}, "theirs": {imported, original}} {
		t.Run(name, func(t *testing.T) {
			ours, theirs := open(t, Options{}), open(t, Options{})
			mustWrite(t, ours, message(1, events[0].Clone()))
			mustWrite(t, theirs, message(2, events[1].Clone()))

			require.NoError(t, mergeFrom(t, ours, theirs))
			expectRows(t, ours, "SELECT counted, unique_id FROM events", "true,NULL")
		})
	}
}

func TestMergeKeepsALineOnceThatEachStoreHasImported(t *testing.T) {
	midnight := time.Now().AddDate(0, 0, -2).Truncate(24 * time.Hour)
	file := func(mirror string, lines int, step time.Duration) (events []*event.Event) {
		series := uuid.NewString()
		for n := range lines {
			events = append(events, &event.Event{
				ID: event.NewID(time.Now()), Time: midnight.Add(time.Duration(n) * step), Type: event.BinaryDownload,
				Owner: "acme", PackageID: "p", Variables: []event.Variable{{Name: "mirror", Value: mirror}}, Countable: true, UniqueID: event.LineID(series, int64(n+1)),
			})
		}
		return events
	}

	for name, c := range map[string]struct {
		both, ours, theirs []*event.Event
		want               string
	}{
		"the file has grown":     {ours: file("1", 3, time.Second), theirs: file("1", 5, time.Second), want: "5"},
		"other variables":        {ours: file("1", 3, time.Second), theirs: file("2", 5, time.Second), want: "8"},
		"whole hours":            {ours: file("1", 3, time.Hour), theirs: file("1", 5, time.Hour), want: "8"},
		"a repetition by choice": {both: file("1", 3, time.Second), ours: file("1", 3, time.Second), want: "6"},
	} {
		t.Run(name, func(t *testing.T) {
			ours, theirs := open(t, Options{}), open(t, Options{})
			mustWrite(t, ours, message(1, c.both...), message(2, c.ours...))
			mustWrite(t, theirs, message(1, c.both...), message(3, c.theirs...))

			require.NoError(t, mergeFrom(t, ours, theirs))
			expectRows(t, ours, "SELECT count(*) FROM events", c.want)
		})
	}
}

func TestANewSaltChangesNoLineButAnotherNetworkDoes(t *testing.T) {
	stored := event.Event{UniqueID: "a", Imported: "2026-03-31", SourceID: [16]byte{1}, Country: "PT"}
	again := event.Event{UniqueID: "a", Imported: "2026-04-01", SourceID: [16]byte{2}, Country: "PT"}
	if sourcesDiffer(&again, &stored) {
		t.Error("the same line looks corrected in the next month")
	}

	again.Country = "ES"
	if !sourcesDiffer(&again, &stored) {
		t.Error("an address in another country isn't noticed in the next month")
	}
}

func TestALineIsFoundOnlyForItsPixelAndComparedByItsVariables(t *testing.T) {
	at := time.Now().AddDate(0, 0, -2)
	view := func(pixel, plan string) *event.Event {
		return &event.Event{
			ID: event.NewID(at), Time: at, Type: event.PixelFetch, Owner: "acme", PixelID: pixel,
			UniqueID: "7", Variables: []event.Variable{{Name: "plan", Value: plan}}, Countable: true,
		}
	}
	s := open(t, Options{})
	mustWrite(t, s, message(1, view("docs", "free")))

	rows, err := s.FindRows(t.Context(), []*event.Event{view("docs", "free"), view("docs", "pro"), view("blog", "free")})
	require.NoError(t, err)

	differs := map[int]bool{}
	for _, row := range rows {
		differs[row.Event] = row.Differs
	}
	assert.Equal(t, map[int]bool{0: false, 1: true}, differs, "whether the row differs, for each event that was found")
}
