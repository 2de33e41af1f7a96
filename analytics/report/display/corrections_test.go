package display

import (
	"strings"
	"testing"
	"time"
)

func TestSealedNotesNameTheMonthsOfThePeriod(t *testing.T) {
	sealed := []string{"2025-11", "2025-12", "2026-01", "2026-03"}
	first := func(month time.Month) time.Time { return time.Date(2026, month, 1, 0, 0, 0, 0, time.UTC) }

	for _, c := range []struct {
		from, to time.Time
		want     string
	}{
		{time.Time{}, time.Time{}, "2025-11 to 2026-01 and 2026-03."},
		{time.Time{}, first(time.January), "2025-11 to 2025-12."},
		{first(time.February).Add(-time.Second), first(time.March), "2026-01."},
		{first(time.February), time.Time{}, "2026-03."},
		{first(time.April), time.Time{}, ""},
	} {
		_, got, _ := strings.Cut(strings.Join(SealedNotes(sealed, c.from, c.to), ""), "sealed files of ")
		if got != c.want {
			t.Errorf("from %v to %v: got %q, want %q", c.from, c.to, got, c.want)
		}
	}
}
