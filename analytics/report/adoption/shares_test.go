package adoption

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

func march(day int) time.Time { return time.Date(2026, time.March, day, 0, 0, 0, 0, time.UTC) }

// oneADay has the version of the only download on some days of March.
type oneADay map[int]string

func (d oneADay) Top(_ context.Context, q report.Query, _ report.Dimension, _ int) (rows []report.Row, _ error) {
	for day, version := range d {
		if q.Period().Contains(march(day)) {
			rows = append(rows, report.Row{Key: version, Count: 1})
		}
	}
	return rows, nil
}

func TestSharesCoverSevenDays(t *testing.T) {
	patched := oneADay{10: "2.0.0", 22: "2.0.0", 23: "2.0.0", 25: "2.0.1", 27: "v2.0.1", 29: "2.0.1", 30: "2.0.1"}

	for _, tt := range []struct {
		name         string
		downloads    oneADay
		from, to     int
		share, dates string
		isCurrent    bool
	}{
		{"four weeks", patched, 2, 30, "75%", "23–29 Mar", true},
		{"a short period", patched, 29, 30, "75%", "23–29 Mar", true},
		{"a period with today", patched, 2, 31, "75%", "23–29 Mar", true},
		{"a past period", patched, 2, 26, "33%", "19–25 Mar", false},
		{"a week without downloads", patched, 2, 20, "–", "13–19 Mar", false},
		{"a project's first day", oneADay{30: "2.0.1"}, 2, 31, "100%", "24–30 Mar", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			q := report.Query{From: march(tt.from), To: march(tt.to)}
			s, err := ReadShares(t.Context(), tt.downloads, &catalog.Package{Type: catalog.File}, q, march(30).Add(9*time.Hour))
			require.NoError(t, err)

			share := s.Percent(withdraw.NewRows(&catalog.Package{Type: catalog.File}, nil), "2.0.1")
			if share != tt.share || s.Dates != tt.dates || s.IsCurrent != tt.isCurrent {
				t.Errorf("got %s of %+v, want %s in %s, current: %t", share, s, tt.share, tt.dates, tt.isCurrent)
			}
		})
	}
}
