package releases

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func routeOfTool(n int) string {
	return fmt.Sprintf("%sacme/rocket/releases/download/tool%d@{version}/{file}", gitHub, n)
}

// releaseTools publishes a version of so many products, each with so many files.
func (f *forge) releaseTools(version string, products, files int) {
	var names []string
	for i := range files {
		names = append(names, fmt.Sprint("file", i))
	}
	for i := range products {
		f.release(fmt.Sprintf("tool%d@%s", i, version), names...)
	}
}

func TestEachProductKeepsTheFilesOfThreeReleases(t *testing.T) {
	l := newLeader(t, routeOfTool(0))
	for _, version := range []string{"1.0", "1.1", "1.2", "1.3"} {
		l.releaseTools(version, 40, 30)
	}
	for _, r := range l.after(day).List.Releases {
		if want := r.Version() == "1.0"; r.Trimmed != want {
			t.Errorf("%s is trimmed: %v", r.Tag, r.Trimmed)
		}
	}
}

func TestUsedProductsKeepTheirFilesIfNotAllFit(t *testing.T) {
	l := newLeader(t, routeOfTool(99))
	var log strings.Builder
	l.opts.Logger = slog.New(slog.NewTextHandler(&log, nil))
	l.releaseTools("1.0", 100, 80)
	l.expect("at first", l.after(day), "1.0", "file0")
	require.True(t, l.known(0).List.Release("tool98@1.0").Trimmed, "an unused product must lose its files")
	require.Contains(t, log.String(), "too many files", "the log must have a warning")

	l.edit(func(p *catalog.Package) {
		p.Routes = []catalog.Route{{ID: "r", IncomingPath: "/{version}/{file}", OutgoingURL: new(routeOfTool(98))}}
	})
	l.expect("after a package began to use it", l.after(minPause), "1.0", "file0")
}

func TestBackportsDoNotDisplaceTheHighestRelease(t *testing.T) {
	l := new(List)
	for tag := range strings.FieldsSeq("v1.4 v1.3 v1.2 v1.1 v2.0") {
		l.Releases = append(l.Releases, Release{Tag: tag, Files: make([]File, 1)})
	}

	l.trim(1)
	assert.False(t, l.Release("v2.0").Trimmed, "the highest release, v2.0, must keep its files")
}

func TestFullListKeepsAProductThatIsRarelyReleased(t *testing.T) {
	l := new(List)
	for i := range maxReleases {
		l.Releases = append(l.Releases, Release{Tag: fmt.Sprint("sdk@1.", maxReleases-i)})
	}
	l.Releases = append(l.Releases, Release{Tag: "cli@1.0"})

	l.cut(nil)
	assert.Equal(t, maxReleases, len(l.Releases), "number of releases")
	assert.NotNil(t, l.Release("cli@1.0"), "the only release of cli must stay")
	assert.Nil(t, l.Release("sdk@1.1"), "the oldest release of sdk must be cut")
}

func TestMoreThanAPageOfNewReleasesIsReadAtOnce(t *testing.T) {
	l := newLeader(t, routeOfTool(0))
	l.releaseTools("1.0", 120, 1)
	l.after(day)
	l.releaseTools("1.1", 120, 1)
	l.expect("five minutes later", l.after(interval), "1.1", "file0")
}

func TestPackagesAreLimitedInProjectsNotProducts(t *testing.T) {
	p := new(catalog.Package)
	for i := range MaxProjects + 1 {
		p.Routes = append(p.Routes, catalog.Route{OutgoingURL: new(routeOfTool(i))})
	}

	assert.Len(t, Products(p), MaxProjects+1, "with one project: products")
	assert.Empty(t, Unread(p), "with one project: unread projects")

	for i := range MaxProjects {
		p.Routes = append(p.Routes, catalog.Route{OutgoingURL: new(fmt.Sprintf("%sacme/r%d/releases/download/v{version}/x", gitHub, i))})
	}

	assert.Equal(t, "[https://github.com/acme/r19]", fmt.Sprint(Unread(p)), "with too many projects: unread projects")
	assert.Len(t, Products(p), 2*MaxProjects, "with too many projects: products")
}
