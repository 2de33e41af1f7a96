package withdraw

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestAnyDownloadedVersionCanBeWithdrawn(t *testing.T) {
	const downloaded = "r9 r24 r25 b23 V1.1 V1.2 0.1 RELEASE.2025-12-01 RELEASE.2026-01-02 cli@1.9 cli@2.0 jammy noble 4f2a9c1"
	finder := &Finder{Downloads: func(context.Context, *catalog.Package, int) (map[string]int64, error) {
		counts := map[string]int64{}
		for version := range strings.FieldsSeq(downloaded) {
			counts[version]++
		}
		return counts, nil
	}}

	for version, previous := range map[string]string{
		"r25": "r24", "r24": "r9", "r9": "", "V1.2": "1.1", "0.1": "", "RELEASE.2026-01-02": "RELEASE.2025-12-01", "cli@2.0": "cli@1.9", "noble": "", "4f2a9c1": "",
	} {
		plan, err := finder.Plan(t.Context(), &catalog.Package{Type: catalog.File}, version, "")
		require.NoError(t, err)
		assert.Equal(t, previous, plan.Previous, "before %s", version)
		assert.Equal(t, version == "noble" || version == "4f2a9c1", len(plan.Warnings) > 0, "%s: says that latest can't go back", version)
	}
}

func TestATagWithANameCanBeWithdrawn(t *testing.T) {
	const bad, good = "RELEASE.2026-01-02T10-00-00Z", "RELEASE.2025-12-01T09-30-00Z"
	digests := map[string]string{bad: "sha256:bad", "latest": "sha256:bad", good: "sha256:good", good + "-cpuv1": "sha256:other"}
	finder := &Finder{
		Tags: func(context.Context, *catalog.Package) ([]string, error) {
			return slices.Collect(maps.Keys(digests)), nil
		},
		Digest:    func(_ context.Context, _ *catalog.Package, tag string) (string, error) { return digests[tag], nil },
		Downloads: func(context.Context, *catalog.Package, int) (map[string]int64, error) { return nil, nil },
	}

	plan, err := finder.Plan(t.Context(), &catalog.Package{Type: catalog.Docker, Image: &catalog.Image{}}, bad, "")
	require.NoError(t, err)
	assert.Equal(t, good, plan.Previous)
	assert.Equal(t, []string{bad}, plan.Tags)
	assert.Equal(t, []string{"latest"}, plan.MovingTags)
}

func TestVersionsWithoutAnOrderGoBackByDate(t *testing.T) {
	year := func(n int) time.Time { return time.Date(n, 4, 1, 0, 0, 0, 0, time.UTC) }
	list := []Release{{Version: "zesty", Published: year(2017)}, {Version: "artful", Published: year(2018)}, {Version: "bionic", Published: year(2019)}}
	p := &catalog.Package{Type: catalog.File}

	assert.Equal(t, "artful", (&Plan{Version: "bionic"}).previousByDate(p, list))
	assert.Equal(t, "bionic", Latest(p, list, nil))
	p.Withdraw(catalog.Withdrawal{Version: "bionic"})
	assert.Equal(t, "artful", Latest(p, list, nil))
}
