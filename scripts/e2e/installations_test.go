package e2e

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

type installationsReport struct {
	Count    int
	Points   []struct{ Count int }
	Versions []struct {
		Version string
		Count   int
	}
}

// TestUpdateChecksCountAsInstallationsNotDownloads changes the node's clock to span two months, as
// pseudonyms change every month.
func TestUpdateChecksCountAsInstallationsNotDownloads(t *testing.T) {
	t.Parallel()
	const installations = 100
	n := harness.StartNode(t, "--trusted-proxies", "127.0.0.1")
	n.Apply(`
owner: acme
organizations: [{name: acme}]
packages:
  - name: rocket
    type: file
    domains: [get.acme.test]
    routes: [{incoming_path: /check, kind: check, latest_version: 1.2}]
`)
	report := func(from, to time.Time) (r installationsReport) {
		t.Helper()
		n.AwaitEvents()
		days := url.Values{"from": {from.Format(time.DateOnly)}, "to": {to.Format(time.DateOnly)}}.Encode()
		require.NoError(t, n.Call(http.MethodGet, "/v1/reports/acme/installations?"+days, nil, &r))
		var totals struct {
			Downloads     int
			UniqueSources int `json:"unique_origins"`
		}
		err := n.Call(http.MethodGet, "/v1/reports/acme/totals?"+days, nil, &totals)
		if assert.NoError(t, err, "totals") {
			assert.Zero(t, totals.Downloads, "update checks must not count as downloads")
			assert.Zero(t, totals.UniqueSources, "update checks must not count as unique sources")
		}

		return r
	}

	now := time.Now().UTC()
	month := time.Date(now.Year(), now.Month()+2, 1, 12, 0, 0, 0, time.UTC) // the four days before it are in the future too
	first := month.AddDate(0, 0, -4)
	for day := range 7 {
		n.StepClock(t, time.Until(first.AddDate(0, 0, day)))
		for i := range installations {
			version := "1.1"
			if i < 30 && day >= 2 {
				version = "1.2"
			}
			address := fmt.Sprintf("198.51.100.%d", i/2) // two installations each, with different systems
			agent := fmt.Sprintf("Rocket/%s (%s)", version, []string{"linux", "macos"}[i%2])
			resp := n.Get("GET", "get.acme.test", "/check", "X-Forwarded-For", address, "User-Agent", agent)
			require.Equal(t, http.StatusOK, resp.StatusCode, "status of an update check")
		}
	}
	for name, r := range map[string]installationsReport{
		"four days of a month":               report(first, first.AddDate(0, 0, 3)),
		"a week across the end of the month": report(first, first.AddDate(0, 0, 6)),
		"days of the next month":             report(month, month.AddDate(0, 0, 2)),
	} {
		assert.Equal(t, installations, r.Count, "%s: installations", name)
		require.Len(t, r.Versions, 2, "%s: versions", name)
		assert.Equal(t, 70, r.Versions[0].Count, "%s: installations of the old version, in %+v", name, r.Versions)
		assert.Equal(t, "1.2", r.Versions[1].Version, "%s: the new version", name)

		for _, day := range r.Points {
			if day.Count != installations {
				t.Errorf("%s: got %+v, want %d installations each day", name, r.Points, installations)
			}
		}
	}
	if ids := n.Count("select count(distinct origin_id) from events where type = 'update-check'"); ids != 2*installations {
		t.Errorf("%d pseudonyms in two months, want %d", ids, 2*installations)
	}
}
