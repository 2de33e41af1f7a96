package store

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// openHolding returns a store that holds March to May 2024 in files for an archive, and a time at which they may expire.
func openHolding(t *testing.T) (s *Store, later time.Time) {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, Hold(dir, "archive"))
	return springStore(t, Options{Dir: dir, Retention: 30 * 24 * time.Hour}), time.Now().AddDate(0, 0, 3)
}

func expectFinalMonths(t *testing.T, s *Store, now time.Time, first time.Month) []FinalMonth {
	t.Helper()
	months, err := s.FinalMonths(t.Context(), now)
	require.NoError(t, err)
	require.NotEmpty(t, months, "final months")
	require.Equal(t, first, months[0].Start.Month(), "first final month")

	return months
}

func TestAMonthWithAMissingFileIsNotFinal(t *testing.T) {
	s, later := openHolding(t)
	march := expectFinalMonths(t, s, later, time.March)[0]

	require.NoError(t, os.Remove(s.folder.fileName(march.Files[0].Path)))
	expectFinalMonths(t, s, later, time.April)
}

// The archive has copied the earlier files, which lack the late event.
func TestAMonthThatWasRewrittenExpiresOnlyWithItsNewFiles(t *testing.T) {
	const inMarch = `SELECT count(*) FROM events WHERE time < '2024-04-01'`
	s, later := openHolding(t)
	copied := expectFinalMonths(t, s, later, time.March)[0]

	mustWrite(t, s, message(3, downloadOf("late", dayOf2024(3, 5))))
	moveToFiles(t, s)
	rewritten := expectFinalMonths(t, s, later, time.March)[0]

	require.NoError(t, s.ExpireMonth(t.Context(), copied, later))
	expectRows(t, s, inMarch, "3")

	require.NoError(t, s.ExpireMonth(t.Context(), rewritten, later))
	expectRows(t, s, inMarch, "0")
}

func TestAMonthIsNotFinalWhileItsExpiredRowsHaveErasedValues(t *testing.T) {
	now := time.Now().UTC()
	first := time.Date(now.Year(), now.Month()-5, 1, 12, 0, 0, 0, time.UTC)
	trustedClock := func(now time.Time) (time.Time, error) { return now, nil }
	s, c := open(t, Options{Retention: now.Sub(first.AddDate(0, 0, 3)), Clock: trustedClock}), newCatalog(t)
	e := downloadOf("1.0", first)
	e.Variables = []event.Variable{{Name: "email", Value: "a@b.example"}}
	mustWrite(t, s, message(1, e, downloadOf("1.0", first.AddDate(0, 0, 27))))

	// The first day expires, but its row stays in the month's file, where the erasure doesn't see it.
	later := now.Add(26 * time.Hour)
	repeat(t, s.Roll, later)
	repeat(t, s.MoveMonth, later)
	_, err := s.Expire(t.Context(), later)
	require.NoError(t, err)
	c.must(catalog.Op{Erasure: &catalog.Erasure{ID: "e", PackageID: "a", Variable: "email"}})
	c.tell(s)
	rejudge(t, s)

	beyondRetention := now.AddDate(0, 2, 0)
	months, err := s.FinalMonths(t.Context(), beyondRetention)
	require.NoError(t, err)
	assert.Empty(t, months, "final months before the rewrite")

	repeat(t, s.MoveMonth, later)
	expectFinalMonths(t, s, beyondRetention, first.Month())
}
