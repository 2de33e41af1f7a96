package adoption

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

func march(day int) time.Time { return time.Date(2026, time.March, day, 0, 0, 0, 0, time.UTC) }

// oneADay has the version of the only download on some days of March.
type oneADay map[int]string

func (d oneADay) reports() *report.Client {
	return report.New(nil).Override(report.TopKind, d.readTop)
}

func (d oneADay) readTop(_ context.Context, q report.Query, _ report.ListArgs) (rows []report.Row, _ error) {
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
		{name: "four weeks", downloads: patched, from: 2, to: 30, share: "75%", dates: "23–29 Mar", isCurrent: true},
		{name: "a short period", downloads: patched, from: 29, to: 30, share: "75%", dates: "23–29 Mar", isCurrent: true},
		{name: "a period with today", downloads: patched, from: 2, to: 31, share: "75%", dates: "23–29 Mar", isCurrent: true},
		{name: "a past period", downloads: patched, from: 2, to: 26, share: "33%", dates: "19–25 Mar"},
		{name: "a week without downloads", downloads: patched, from: 2, to: 20, share: "–", dates: "13–19 Mar"},
		{name: "a project's first day", downloads: oneADay{30: "2.0.1"}, from: 2, to: 31, share: "100%", dates: "24–30 Mar", isCurrent: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			q := report.Query{From: march(tt.from), To: march(tt.to)}
			s, err := ReadShares(t.Context(), tt.downloads.reports(), &catalog.Package{Type: catalog.File}, q, march(30).Add(9*time.Hour))
			require.NoError(t, err)

			share := s.Percent(withdraw.NewRows(&catalog.Package{Type: catalog.File}, nil), "2.0.1")
			assert.Equal(t, tt.share, share, "share")
			assert.Equal(t, tt.dates, s.Dates, "Dates")
			assert.Equal(t, tt.isCurrent, s.IsCurrent, "IsCurrent")
		})
	}
}
