package store

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// joinAndOpen gives the rows of one package the ID "kept".
func joinAndOpen(t *testing.T, s *Store, from string, want Joined) *Store {
	t.Helper()
	mustClose(t, s)

	joined, err := Join(t.Context(), s.opts, map[string]string{from: "kept"})
	require.NoError(t, err)
	require.Equal(t, want, joined[from], "what was joined from package %s", from)

	return open(t, s.opts)
}

func TestJoinChangesMonthFilesAndTotals(t *testing.T) {
	s := joinAndOpen(t, springStore(t, Options{}), "a", Joined{Events: 6})

	expectRows(t, s, `SELECT package_id, count(*) FROM events_all GROUP BY 1`, "kept,6")
	expectRows(t, s, `SELECT package_id, sum(downloads) FROM daily GROUP BY 1`, "kept,6")
	expectRows(t, s, `SELECT DISTINCT package_id FROM names`, "kept")
	expectRows(t, s, `FROM archive_gone`, "")
}

func TestJoinCountsPullsAgainAndLeavesExpiredDays(t *testing.T) {
	s, now := open(t, Options{Retention: 30 * 24 * time.Hour}), time.Now()
	mustWrite(t, s, message(1, pullOf("img", 1, now.AddDate(0, 0, -40)), pullOf("img", 2, now), pullOf("kept", 2, now), pullOf("other", 2, now)))

	later := now.Add(48 * time.Hour)
	repeat(t, s.Roll, later)
	_, err := s.Expire(t.Context(), later)
	require.NoError(t, err)

	s = joinAndOpen(t, s, "img", Joined{Events: 1, ExpiredDays: 1})
	expectRows(t, s, `SELECT package_id, sum(downloads) FROM daily GROUP BY 1 ORDER BY 1`, "img,1; kept,1; other,1")
	expectRows(t, s, `SELECT DISTINCT package_id FROM names ORDER BY 1`, "img; kept; other")
}
