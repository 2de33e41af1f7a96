package releases

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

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
	if !l.known(0).List.Release("tool98@1.0").Trimmed || !strings.Contains(log.String(), "too many files") {
		t.Fatalf("an unused product has its files, or there is no warning: %s", &log)
	}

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
	if l.trim(1); l.Release("v2.0").Trimmed {
		t.Errorf("got %+v", l.Releases)
	}
}

func TestFullListKeepsAProductThatIsRarelyReleased(t *testing.T) {
	l := new(List)
	for i := range maxReleases {
		l.Releases = append(l.Releases, Release{Tag: fmt.Sprint("sdk@1.", maxReleases-i)})
	}
	l.Releases = append(l.Releases, Release{Tag: "cli@1.0"})
	if l.cut(nil); len(l.Releases) != maxReleases || l.Release("cli@1.0") == nil || l.Release("sdk@1.1") != nil {
		t.Errorf("got %d releases, the last %+v", len(l.Releases), l.Releases[len(l.Releases)-2:])
	}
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
	if got := Products(p); len(got) != MaxProjects+1 || len(Unread(p)) != 0 {
		t.Errorf("of one project: got %d products, and %v unread", len(got), Unread(p))
	}

	for i := range MaxProjects {
		p.Routes = append(p.Routes, catalog.Route{OutgoingURL: new(fmt.Sprintf("%sacme/r%d/releases/download/v{version}/x", gitHub, i))})
	}
	if got, want := fmt.Sprint(Unread(p)), "[https://github.com/acme/r19]"; got != want || len(Products(p)) != 2*MaxProjects {
		t.Errorf("got %s unread and %d products, want %s", got, len(Products(p)), want)
	}
}
