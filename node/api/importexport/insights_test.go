package importexport

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/exports"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

const (
	acmeInsights = "/v3/insights/acme/aggregations/export?"
	docsPixel    = "11111111-1111-4111-8111-111111111111"
)

// newInsightsEnv returns an environment with one event of each of acme's artifacts today. The package left-pad is shared with eve.
func newInsightsEnv(t *testing.T) (env *testEnv, now time.Time) {
	env, now = newTestEnv(t), time.Now().UTC()
	env.handler.opts.Now = func() time.Time { return now }
	env.apply(catalog.Op{Permission: &catalog.Permission{ID: "shared", OrganizationID: "o1", PackageID: "p-npm", UserID: "u-stranger", Level: catalog.RoleMember}})

	events := []*event.Event{
		{Type: event.BinaryDownload, PackageID: "p-file", Package: "rocket", NetworkType: "business", Company: "Widgets", CompanyDomain: "widgets.com"},
		{Type: event.BinaryDownload, PackageID: "p-npm", Package: "left-pad"},
		{Type: event.PixelFetch, PackageID: "p-npm", Package: "left-pad", PixelID: docsPixel, Pixel: "docs"},
	}
	for _, e := range events {
		e.ID, e.Time, e.Owner, e.Countable = event.NewID(now), now, "acme", true
	}
	require.NoError(t, env.put(t.Context(), events))
	return env, now
}

func TestInsightsSelectArtifacts(t *testing.T) {
	env, now := newInsightsEnv(t)

	for _, tt := range []struct{ user, query, want string }{
		{"bob", "", "rocket=1 left-pad=1 docs=1"},
		{"bob", "package_id=all", "rocket=1 left-pad=1"},
		{"bob", "package_id=p-npm&package_id=p-file", "rocket=1 left-pad=1"},
		{"bob", "package_id=none", ""},
		{"bob", "package_id=none&tracking_pixel_id=all", "docs=1"},
		{"bob", "package_id=p-file&tracking_pixel_id=" + docsPixel, "rocket=1 docs=1"},
		{"bob", "tracking_pixels_for_package_id=p-npm", "docs=1"},
		{"bob", "tracking_pixels_for_package_id=p-file&tracking_pixel_id=all", ""},
		{"bob", "query=*oc*", "rocket=1 docs=1"},
		{"bob", "query=type:npm", "left-pad=1"},
		{"bob", "company_reference=widgets.com", "rocket=1"},
		{"bob", "group_by_artifact=False", "=2 =1"},
		{"bob", "end_date=" + now.Format(time.DateOnly), ""},
		{"eve", "", "left-pad=1"},
		{"eve", "package_id=all&tracking_pixel_id=all", "left-pad=1"},
		{"eve", "tracking_pixels_for_package_id=p-npm", ""},
		{"eve", "query=*", "left-pad=1"},
		{"eve", "group_by_artifact=false", "=1"},
	} {
		t.Run(tt.user+" "+tt.query, func(t *testing.T) {
			status, _, body := env.ask("GET", acmeInsights+"rollup=total&breakdown_set=by-total&format=json&"+tt.query, tt.user, nil, nil)
			require.Equal(t, http.StatusOK, status, body)

			var list insightList
			require.NoError(t, json.Unmarshal([]byte(body), &list))
			var got []string
			for _, row := range list.Data {
				got = append(got, fmt.Sprint(row.ArtifactName, "=", row.Total))
			}
			assert.Equal(t, tt.want, strings.Join(got, " "))
		})
	}
}

func TestInsightsNameWhatTheyRefuse(t *testing.T) {
	env, _ := newInsightsEnv(t)

	for _, tt := range []struct {
		user, query string
		status      int
		want        string
	}{
		{"bob", "filter=abc", 400, "filter is not supported"},
		{"bob", "filter=&filter=abc", 400, "filter is not supported"},
		{"bob", "package_id=", 400, "is empty"},
		{"bob", "include_low_confidence=false", 400, "include_low_confidence"},
		{"bob", "breakdown=by-importance", 400, "by-importance"},
		{"bob", "breakdown_set=by-referer,by-company-size", 400, "by-company-size"},
		{"bob", "breakdown_set=by-referer,by-company,by-country", 400, "one or two"},
		{"bob", "rollup=hourly", 400, "hourly"},
		{"bob", "format=csv", 400, "ndjson or json"},
		{"bob", "start_date=2026-11-01&end_date=2026-11-01", 400, "before end_date"},
		{"bob", "query=rocket&package_id=all", 400, "query can't be combined"},
		{"bob", "package_id=all&package_id=p-npm", 400, "package_id=all"},
		{"bob", "package_id=p-other", 404, "p-other"},
		{"eve", "package_id=p-file", 404, "p-file"},
		{"eve", "tracking_pixel_id=" + docsPixel, 404, docsPixel},
	} {
		t.Run(tt.user+" "+tt.query, func(t *testing.T) {
			status, _, body := env.ask("GET", acmeInsights+tt.query, tt.user, nil, nil)
			assert.Equal(t, tt.status, status)
			assert.Contains(t, body, tt.want)
		})
	}
}

func TestInsightsCoverTheLast30DaysByDefault(t *testing.T) {
	env, now := newInsightsEnv(t)

	_, header, _ := env.ask("GET", acmeInsights, "bob", nil, nil)

	assert.Equal(t, now.AddDate(0, 0, -29).Format(time.DateOnly), header.Get("X-Scarf-Effective-Start-Date"))
	assert.Equal(t, now.AddDate(0, 0, 1).Format(time.DateOnly), header.Get("X-Scarf-Effective-End-Date"))
}

func TestInsightsTakeAnOwnerWithCapitalLetters(t *testing.T) {
	env, _ := newInsightsEnv(t)

	_, _, body := env.ask("GET", "/v3/insights/Acme/aggregations/export?breakdown=by-company", "bob", nil, nil)

	var row exports.Insight
	require.NoError(t, json.Unmarshal([]byte(body), &row))
	assert.Equal(t, new("Widgets"), row.CompanyName)
}
