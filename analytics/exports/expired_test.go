package exports

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/routing/event"
)

// When some days of a month have expired, its numbers are unchanged or unknown.
func TestExportsAreUnchangedAfterRowsExpire(t *testing.T) {
	now := time.Now().Add(48 * time.Hour) // days can expire one day after their rollup
	first := day.AddDate(0, 0, -10)
	s, err := store.Open(store.Options{Dir: t.TempDir(), Threads: 1, MemoryLimit: 256 << 20, Retention: now.Sub(day)})
	require.NoError(t, err)
	t.Cleanup(func() { s.Close(context.Background()) })
	var events []*event.Event
	for i := range 201 {
		e := download(first.Add(time.Duration(i)*107*time.Minute), "acme", fmt.Sprintf("p%d", i%2))
		e.Version, e.Country, e.SourceID = fmt.Sprintf("1.%d", i%3), []string{"DE", ""}[i%2], [16]byte{byte(i % 50), 1}
		if i%5 == 0 {
			e.NetworkType, e.Company, e.CompanyDomain = "business", "Widgets", "widgets.com"
		}
		if i%7 == 0 {
			e.Type, e.PackageID, e.Package, e.PixelID, e.Pixel = event.PixelFetch, "", "", "x1", "x1"
		}
		if i == 200 {
			e.Time, e.Bot = first.AddDate(0, 0, 2), true
		}
		events = append(events, e)
	}
	if _, err := s.Write(t.Context(), []store.Message{{Node: "n", Incarnation: [16]byte{1}, Sequence: 1, Events: events}}); err != nil {
		t.Fatal(err)
	}
	for rolled := true; rolled; {
		rolled, err = s.Roll(t.Context(), now)
		require.NoError(t, err)
	}
	x := exporter(s, 0)
	aggregates := Query{
		Kind: Aggregates, Format: NDJSON, Owner: "acme", Scope: Packages, From: first, To: day.AddDate(0, 1, 0),
		Rollups: Rollups(), Breakdowns: []Breakdown{ByTotal, ByCountry, ByVersion, ByCompany},
	}
	part := aggregates
	part.From, part.To, part.Rollups, part.Breakdowns = first.AddDate(0, 0, 2), first.AddDate(0, 0, 4), []Rollup{Monthly}, []Breakdown{ByTotal}
	partBefore := write(t, x, part)
	companies := Query{Kind: Companies, Format: NDJSON, Owner: "acme"}
	aggregatesBefore, companiesBefore := write(t, x, aggregates), write(t, x, companies)

	days, err := s.Expire(t.Context(), now)
	require.NoError(t, err)
	require.Equal(t, 10, days, "expired days")

	got := write(t, x, part)
	assert.Equal(t, partBefore, got, "export of two expired days")
	assert.NotEmpty(t, got, "export of two expired days")

	before, after := strings.Split(aggregatesBefore, "\n"), strings.Split(write(t, x, aggregates), "\n")
	require.Len(t, after, len(before), "lines of aggregates after the expiry")
	require.GreaterOrEqual(t, len(before), 50, "lines of aggregates before the expiry")

	for i, text := range before[:len(before)-1] {
		var was, is Aggregate
		require.NoError(t, errors.Join(json.Unmarshal([]byte(text), &was), json.Unmarshal([]byte(after[i]), &is)))
		if is.Unique == unknown && is.Breakdown != ByTotal {
			was.Unique = unknown
		}
		if is != was {
			t.Errorf("exported aggregate after its rows expired: got %+v, want %+v", is, was)
		}
	}

	type company struct {
		Name            string    `json:"company_name"`
		Domain          string    `json:"company_domain"`
		Events          int64     `json:"total_events"`
		Downloads       int64     `json:"total_downloads"`
		UniqueDownloads int64     `json:"total_unique_downloads"`
		Views           int64     `json:"total_views"`
		UniqueViews     int64     `json:"total_unique_views"`
		Sources         int64     `json:"unique_sources"`
		First           time.Time `json:"first_seen"`
		Last            time.Time `json:"last_seen"`
		Packages        string    `json:"package_totals"`
		Pixels          string    `json:"tracking_pixel_totals"`
	}
	var was, is company
	require.NoError(t, errors.Join(json.Unmarshal([]byte(companiesBefore), &was), json.Unmarshal([]byte(write(t, x, companies)), &is)))
	was.UniqueDownloads, was.UniqueViews, was.Sources, was.First = unknown, unknown, unknown, was.First.Truncate(24*time.Hour)
	assert.Equal(t, was, is, "company after the expiry")
	assert.EqualValues(t, 40, is.Events, "events of the company")

	companies.Format = CSV
	if text := write(t, x, companies); !strings.Contains(text, "Widgets,widgets.com,,40,34,,6,,,") {
		t.Errorf("as CSV: %s", text)
	}

	aggregates.Breakdowns = append(aggregates.Breakdowns, ByReferer)
	var b bytes.Buffer
	_, err = x.Write(t.Context(), &b, aggregates)
	assert.ErrorIs(t, err, ErrQuery, "referers of expired events")
	assert.ErrorContains(t, err, "don't include by-referer; start on 2026-11-20", "referers of expired events")
	assert.Empty(t, b.String(), "output of the refused export")

	aggregates.Kept = true // omits breakdowns that have expired
	text := write(t, x, aggregates)
	assert.Contains(t, text, "by-country", "breakdowns that haven't expired")
	assert.NotContains(t, text, "by-referer", "breakdowns that haven't expired")

	aggregates.From, aggregates.Kept = day, false
	write(t, x, aggregates)
}
