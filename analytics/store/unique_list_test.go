package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/routing/event"
)

// loggedLine returns an event as the import of a log makes it, for the nth time.
func loggedLine(uniqueID string, at time.Time, n byte) *event.Event {
	return &event.Event{ID: [16]byte{6: 0x80, 15: n}, Time: at, Owner: "acme", PackageID: "p", UniqueID: uniqueID, ImportID: "log", Countable: true, SourceID: [16]byte{1}}
}

func TestALoggedLineIsFoundWhicheverWayItsIDComes(t *testing.T) {
	setRapidChecks(t, 300)
	s := open(t, Options{})
	logged := time.Now().AddDate(0, 0, -20)
	sequence := uint64(0)

	rapid.Check(t, func(rt *rapid.T) {
		uniqueID := fmt.Sprint(event.LoggedPrefix, sequence)
		for n, way := range rapid.SliceOfN(rapid.SampledFrom([]string{"log", "object", "export"}), 2, 4).Draw(rt, "ways") {
			e := loggedLine(uniqueID, logged, byte(n))
			switch way {
			case "object":
				e.ID, e.Time = event.NewID(time.Now()), logged.AddDate(0, 0, n+1)
			case "export":
				e.ImportID, e.Time = "log export", logged.AddDate(0, 0, -n-1)
			}

			sequence++
			mustWrite(t, s, message(sequence, e, &event.Event{Time: logged, PackageID: "p", UniqueID: "other"}))
			if got := query(t, s, "SELECT count(*) FROM events WHERE unique_id IN (?, 'other')", uniqueID); got != "2" {
				rt.Fatalf("got %s rows for two IDs", got)
			}
		}
	})

	// The table that a restore makes has no other entries than the one that writes have made.
	mustExec(t, s, "CREATE TABLE written AS FROM unique_ids; "+uniqueTable)
	expectRows(t, s, "SELECT count(*) FROM (FROM unique_ids EXCEPT FROM written)", "0")
}

func TestALogIsComparedOnlyWithItsOwnDays(t *testing.T) {
	s := open(t, Options{})
	now := time.Now()
	result := mustWrite(t, s, message(1,
		loggedLine("log:a", now, 1),
		loggedLine("log:b", now.AddDate(0, 0, -1), 2),
		&event.Event{Time: now, PackageID: "p", UniqueID: "c"},
	))

	expectRows(t, s, "SELECT count(*) FROM ("+candidatesFor([]uniqueEntry{result.Rows[0].uniqueEntry()})+")", "1")
}

func TestUniqueIDsOfAFileThatWasMissingInAnUpgradeAreListedLater(t *testing.T) {
	s := open(t, Options{Clock: trusted})
	old := time.Now().AddDate(0, -6, 0)
	mustWrite(t, s, message(1, loggedLine("log:a", old, 1)))
	repeat(t, s.MoveMonth, time.Now().Add(time.Hour))
	mustExec(t, s, "CREATE OR REPLACE TABLE unique_ids (hash UINTEGER, day DATE)")

	name, aside := s.folder.fileName(s.MonthFiles()[0].Path), t.TempDir()+"/file"
	for _, move := range [][2]string{{name, aside}, {aside, name}} {
		require.NoError(t, errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.Rename(move[0], move[1])))
		s = restart(t, s)
	}

	mustWrite(t, s, message(2, loggedLine("log:a", old, 2)))
	expectRows(t, s, "SELECT count(*) FROM events", "1")
}
