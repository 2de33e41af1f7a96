package store

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/routing/event"
)

// downgradeTo13 gives a store the tables of version 13 of the schema. It must be restarted then.
func downgradeTo13(t *testing.T, s *Store) {
	t.Helper()
	mustExec(t, s, `DROP TABLE image_tags; DROP TABLE rollup_digest; DROP TABLE rollup_lacks_digest;
		UPDATE schema_migrations SET version = 13 WHERE version > 13`)
}

// downgradeTo12 gives a store the tables of version 12 of the schema. It must be restarted then.
func downgradeTo12(t *testing.T, s *Store) {
	t.Helper()
	downgradeTo13(t, s)
	for _, table := range []string{"rollup_uniques", "rollup_month_uniques"} {
		mustExec(t, s, "ALTER TABLE "+table+" DROP COLUMN download_origins; ALTER TABLE "+table+" DROP COLUMN download_origin_ids")
	}
	mustExec(t, s, `ALTER TABLE archive_files DROP COLUMN sha256; UPDATE schema_migrations SET version = 12 WHERE version > 12`)
}

// upgradedWithReaders returns a store that was upgraded from version 12 after the statement before. One machine
// downloads on November 1 to 3, and another one reads a page on the last two of these days.
func upgradedWithReaders(t *testing.T, before string) *Store {
	t.Helper()
	s := open(t, Options{})
	for day := 1; day <= 3; day++ {
		m := onDay(uint64(day), day)
		if day > 1 {
			m.Events = append(m.Events, &event.Event{
				Time: m.Events[0].Time, Type: event.PixelFetch, Owner: "acme", PixelID: "x", SourceID: [16]byte{7}, Countable: true,
			})
		}
		mustWrite(t, s, m)
	}
	repeat(t, s.Roll, time.Now())
	repeat(t, s.RollMonth, time.Now())

	mustExec(t, s, before)
	downgradeTo12(t, s)
	return restart(t, s)
}

// downloadSourcesIn returns the query for the days [first, end) of November.
func downloadSourcesIn(first, end int) report.Query {
	day := func(n int) time.Time { return time.Date(2026, 11, n, 0, 0, 0, 0, time.UTC) }
	return report.Query{Owner: "acme", From: day(first), To: day(end), Measure: report.DownloadSources}
}

const sourcesOfTheOwner = `SELECT origins, download_origins FROM rollup_uniques WHERE scope = 'owner' ORDER BY day`

func TestSourcesOfDownloadsAreRightAtEachStepOfTheUpgrade(t *testing.T) {
	s := upgradedWithReaders(t, "SELECT 1")
	expectOneSource := func(when string) {
		t.Helper()
		points, err := report.New(s).Series(t.Context(), downloadSourcesIn(1, 31), report.Month)
		require.NoError(t, err, when)
		require.Len(t, points, 1, "%s: months in the series", when)
		assert.EqualValues(t, 1, points[0].Count, "%s: sources of downloads", when)
	}

	repeat(t, s.RollMonth, time.Now())
	expectRows(t, s, sourcesOfTheOwner, "1,1; 2,NULL; 2,NULL")
	expectOneSource("before the days are filled")

	require.NoError(t, s.fillDownloadSources(t.Context()))
	expectRows(t, s, sourcesOfTheOwner, "1,1; 2,1; 2,1")
	expectOneSource("after the days are filled")

	repeat(t, s.RollMonth, time.Now())
	expectRows(t, s, "SELECT count(*) FROM rolled_months", "1")
	expectOneSource("after the month is merged again")
}

func TestUpgradeKeepsTheSourcesOfADayThatLostRows(t *testing.T) {
	s := upgradedWithReaders(t, "DELETE FROM events_raw WHERE day(time) = 2 AND pixel_id IS NULL")
	require.NoError(t, s.fillDownloadSources(t.Context()))
	expectRows(t, s, sourcesOfTheOwner, "1,1; 2,NULL; 2,1")
}

func TestDaysThatExpiredWithReadersHaveOnlyAllSources(t *testing.T) {
	s := upgradedWithReaders(t, "DELETE FROM events_raw WHERE day(time) < 3; UPDATE rolled_days SET expired = true WHERE day(day) < 3")
	if _, err := report.New(s).Series(t.Context(), downloadSourcesIn(1, 4), report.Day); !errors.Is(err, report.ErrExpired) {
		t.Errorf("got %v, want ErrExpired", err)
	}

	ofPackage := downloadSourcesIn(1, 4)
	ofPackage.PackageID = "p"
	for name, c := range map[string]struct {
		query report.Query
		want  report.Measure
	}{
		"an expired day with a reader":   {downloadSourcesIn(1, 4), report.UniqueSources},
		"an expired day without readers": {downloadSourcesIn(1, 2), report.DownloadSources},
		"a day with rows":                {downloadSourcesIn(3, 4), report.DownloadSources},
		"a package without readers":      {ofPackage, report.DownloadSources},
	} {
		got, err := trend.Reader{Reports: report.New(s), Now: time.Now()}.KnownSources(t.Context(), c.query)
		require.NoError(t, err, name)
		assert.Equal(t, c.want, got.Measure, "%s: Measure", name)
	}
}
