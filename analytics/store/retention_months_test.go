package store

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
