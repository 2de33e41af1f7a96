package serve

import (
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestABadgeCanNameASource(t *testing.T) {
	today := time.Date(2025, time.March, 1, 0, 0, 0, 0, time.UTC)
	histories := map[string]*publiccounts.History{
		"github:acme/tool":    {Read: today, Total: 12_300},
		"pypi:tool":           {First: today.AddDate(0, 0, -40), Days: slices.Repeat([]int64{10}, 41)},
		"npm:tool":            {First: today.AddDate(0, 0, -3), Days: []int64{4, -1, 5}},
		"dockerhub:acme/tool": {},
		"crates:late":         {Read: today.AddDate(0, 0, -3), Total: 7},
		"npm:hidden":          {First: today.AddDate(0, 0, -1), Days: []int64{1}},
	}
	counters := func(*catalog.Package) (list []publiccounts.Counter) {
		for id, h := range histories {
			source := publiccounts.Sources(&catalog.Package{PublicCounts: []string{id}})[0]
			list = append(list, publiccounts.Counter{Source: source, History: h, Hidden: source.Of == "hidden", IsOverdue: source.Of == "late"})
		}
		return list
	}
	mux := http.NewServeMux()
	stopped(t, Options{Reports: new(fakeReports).client(), Counters: counters, Now: func() time.Time { return today.Add(15 * time.Hour) }}).Register(mux)

	for _, tt := range []struct {
		path   string
		status int
		want   string
	}{
		{"/installs-badge/acme/tool?source=github:acme/tool", 200, "downloads of acme/tool from GitHub releases: 12.3k in total"},
		{"/package/installs-badge/p2?source=pypi:tool", 200, "downloads from PyPI: 300 in the last 30 days"},
		{"/package/installs-badge/p2?source=npm:tool&sender=person", 200, "downloads from npm: 9+ in the last 30 days"},
		{"/package/installs-badge/p4?source=dockerhub:acme/tool", 200, "downloads from Docker Hub: unknown"},
		{"/package/installs-badge/p2?source=crates:late", 200, "7 in total, as of 26 Feb 2025"},
		{"/package/installs-badge/p2?source=npm:hidden", 404, "source not found"},
		{"/package/installs-badge/p2?source=npm:other", 404, "source not found"},
		{"/installs-badge/acme/secret?source=pypi:tool", 404, "package not found"},
	} {
		resp := get(mux, tt.path)
		svg, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		require.NoError(t, resp.Body.Close())

		assert.Equal(t, tt.status, resp.StatusCode, tt.path)
		assert.Contains(t, string(svg), tt.want, tt.path)
	}
}
