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
	if days, err := s.Expire(t.Context(), now); err != nil || days != 10 {
		t.Fatalf("%d days expired, %v", days, err)
	}

	if got := write(t, x, part); got != partBefore || got == "" {
		t.Errorf("two expired days: %s, want %s", got, partBefore)
	}
	before, after := strings.Split(aggregatesBefore, "\n"), strings.Split(write(t, x, aggregates), "\n")
	if len(before) != len(after) || len(before) < 50 {
		t.Fatalf("%d lines, want %d", len(after), len(before))
	}
	for i, text := range before[:len(before)-1] {
		var was, is Aggregate
		require.NoError(t, errors.Join(json.Unmarshal([]byte(text), &was), json.Unmarshal([]byte(after[i]), &is)))
		if is.Unique == unknown && is.Breakdown != ByTotal {
			was.Unique = unknown
		}
		if is != was {
			t.Errorf("got %+v, want %+v", is, was)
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
	if is != was || is.Events != 40 {
		t.Errorf("got %+v, want %+v", is, was)
	}
	companies.Format = CSV
	if text := write(t, x, companies); !strings.Contains(text, "Widgets,widgets.com,,40,34,,6,,,") {
		t.Errorf("as CSV: %s", text)
	}

	aggregates.Breakdowns = append(aggregates.Breakdowns, ByReferer)
	var b bytes.Buffer
	if _, err := x.Write(t.Context(), &b, aggregates); !errors.Is(err, ErrQuery) || !strings.Contains(err.Error(), "don't include by-referer; start on 2026-11-20") || b.Len() > 0 {
		t.Errorf("referers of expired events: %v, %s", err, b.String())
	}
	aggregates.Kept = true // omits breakdowns that have expired
	if text := write(t, x, aggregates); !strings.Contains(text, "by-country") || strings.Contains(text, "by-referer") {
		t.Errorf("breakdowns that haven't expired: %s", text)
	}
	aggregates.From, aggregates.Kept = day, false
	write(t, x, aggregates)
}
