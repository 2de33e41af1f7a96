package exports

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/routing/event"
)

// visits returns a download of two packages and a view of two pixels on each of two days. All have the same source and company.
func visits() (events []*event.Event) {
	for _, at := range []time.Time{day.AddDate(0, 0, -1), day} {
		for _, id := range []string{"p1", "p2", "x1", "x2"} {
			e := download(at.Add(time.Hour), "acme", id)
			e.NetworkType, e.Company, e.CompanyDomain, e.Referer = "business", "Widgets", "widgets.com", "https://acme.org/"+id
			e.Variables = []event.Variable{{Name: "os", Value: "linux"}}
			if id[0] == 'x' {
				e.Type, e.PackageID, e.Package, e.PixelID, e.Pixel = event.PixelFetch, "", "", id, "pixel "+id
			}
			events = append(events, e)
		}
	}
	return events
}

func insightsOfVisits(set ...Breakdown) Query {
	return Query{
		Kind: Insights, Format: JSON, Owner: "acme", From: day.AddDate(0, 0, -1), To: day.AddDate(0, 0, 1),
		Rollups: []Rollup{Total}, Crossed: [][]Breakdown{set}, Merged: true,
	}
}

func readInsights(t *testing.T, x *Exporter, q Query) []Insight {
	t.Helper()
	var list struct{ Data []Insight }
	require.NoError(t, json.Unmarshal([]byte(write(t, x, q)), &list))
	return list.Data
}

// figures returns the type, total, unique sources and unique endpoints of each row.
func figures(rows []Insight) (list []string) {
	for _, r := range rows {
		list = append(list, fmt.Sprint(r.ArtifactType, " ", r.Total, r.UniqueOrigins, r.UniqueEndpoints))
	}
	return list
}

func TestMergedArtifactsCountASourceOnce(t *testing.T) {
	got := readInsights(t, exporter(open(t, visits()), 0), insightsOfVisits(ByTotal))

	assert.Equal(t, []string{"package 4 1 1", "tracking-pixel 4 1 1"}, figures(got))
}

func TestCrossedBreakdownsHaveTheFieldsOfBoth(t *testing.T) {
	q := insightsOfVisits(ByReferer, ByCompany)
	q.Merged, q.Packages, q.Pixels, q.PixelIDs = false, true, true, []string{"x2"}

	assert.Equal(t, []Insight{{
		Date: "2026-11-19", Rollup: Total, Breakdown: ByReferer, Breakdowns: []Breakdown{ByReferer, ByCompany},
		Artifact: "x2", ArtifactName: "pixel x2", ArtifactType: "tracking-pixel",
		Referer: new("https://acme.org/x2"), CompanyName: new("Widgets"), CompanyDomain: new("widgets.com"),
		Total: 2, UniqueOrigins: 1, UniqueEndpoints: 1,
	}}, readInsights(t, exporter(open(t, visits()), 0), q))
}

func TestEachBreakdownCanBeCrossed(t *testing.T) {
	x := exporter(open(t, visits()), 0)
	for _, b := range InsightBreakdowns() {
		for _, other := range []Breakdown{ByCompany, ByVariable} {
			_, err := x.Write(t.Context(), new(bytes.Buffer), insightsOfVisits(b, other))
			assert.NoError(t, err, "%s with %s", b, other)
		}
	}
}

func TestOriginsHaveTheIDsOfExportedEvents(t *testing.T) {
	events := visits()

	got := readInsights(t, exporter(open(t, events), 0), insightsOfVisits(ByOrigin))

	assert.Equal(t, new(event.FormatID(events[0].SourceID)), got[0].OriginID)
}

func TestInsightsOfExpiredDays(t *testing.T) {
	now := time.Now().Add(48 * time.Hour) // days can expire one day after their rollup
	s, err := store.Open(store.Options{Dir: t.TempDir(), Threads: 1, MemoryLimit: 256 << 20, Retention: now.Sub(day)})
	require.NoError(t, err)
	t.Cleanup(func() { s.Close(context.Background()) })

	_, err = s.Write(t.Context(), []store.Message{{Node: "n", Incarnation: [16]byte{1}, Sequence: 1, Events: visits()}})
	require.NoError(t, err)
	for rolled := true; rolled; {
		rolled, err = s.Roll(t.Context(), now)
		require.NoError(t, err)
	}
	days, err := s.Expire(t.Context(), now)
	require.NoError(t, err)
	require.Equal(t, 1, days, "expired days")
	x := exporter(s, 0)

	t.Run("only packages keep unique counts", func(t *testing.T) {
		assert.Equal(t, []string{"package 4 1 1", "tracking-pixel 4 -1 -1"}, figures(readInsights(t, x, insightsOfVisits(ByTotal))))
	})
	t.Run("companies keep their totals", func(t *testing.T) {
		assert.Equal(t, []string{"package 4 -1 -1", "tracking-pixel 4 -1 -1"}, figures(readInsights(t, x, insightsOfVisits(ByCompany))))
	})

	ofCompany := insightsOfVisits(ByTotal)
	ofCompany.Company = "widgets.com"
	for want, q := range map[string]Query{
		"by-origin": insightsOfVisits(ByOrigin), "by-country crossed with by-company": insightsOfVisits(ByCountry, ByCompany), "a company": ofCompany,
	} {
		t.Run(want+" is refused", func(t *testing.T) {
			var out bytes.Buffer
			_, err := x.Write(t.Context(), &out, q)
			assert.ErrorContains(t, err, want+"; start on 2026-11-20")
			assert.Empty(t, out.String())
		})
	}
}
