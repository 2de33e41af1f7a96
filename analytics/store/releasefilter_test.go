package store

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// identifyTypes gives the store a catalog with the image a, the file package f and the Python package p.
func identifyTypes(t *testing.T, s *Store) {
	t.Helper()
	objects := catalog.NewStore()
	image := &catalog.Image{Registry: "registry.test", Repository: "acme/kite"}
	index := &catalog.PythonProject{Project: "wheels", RepositoryURL: "https://index.test/simple/"}
	routes := []catalog.Route{{ID: "r", IncomingPath: "/{version}", OutgoingURL: new("https://files.test/{version}")}}

	result, _ := objects.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true},
		catalog.Op{Organization: &catalog.Organization{ID: "1", Name: "acme"}},
		catalog.Op{Package: &catalog.Package{ID: "a", Owner: "acme", Name: "kite", Type: catalog.Docker, Image: image}},
		catalog.Op{Package: &catalog.Package{ID: "f", Owner: "acme", Name: "files", Type: catalog.File, Routes: routes}},
		catalog.Op{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "wheels", Type: catalog.Python, Index: index}}))
	require.NoError(t, result.Err())
	s.Identify(objects.View(), nil)
}

func TestFilterByAReleaseFindsAllItsSpellings(t *testing.T) {
	pulls := []*event.Event{
		pullOfTag("2.3.0", "plain"), pullOfTag("v2.3.0", "plain"), pullOfTag("latest", "plain"),
		pullOfTag("2.3.0-slim", "slim"), pullOfTag("ubi-v2.3.0", "ubi"),
		pullOfTag("2.3.0.77-r5", "plain"), // a build
		pullOfTag("2.3.0.78", "repair"), pullOfTag("2.3.0-M1", "milestone"), pullOfTag("", "unknown"),
	}
	for id, versions := range map[string]string{"f": "2.3.0 2.3.0-1.el9 2.3.0-ui", "p": "2.3 2.3.0+cpu 2.3.0.post1"} {
		for version := range strings.FieldsSeq(versions) {
			download := downloadOf(version, pulls[0].Time)
			download.PackageID = id
			pulls = append(pulls, download)
		}
	}

	s := open(t, Options{Clock: trusted})
	identifyTypes(t, s)
	mustWrite(t, s, message(1, pulls...))

	expect := func(t *testing.T) {
		for _, tt := range []struct {
			pkg, value string
			want       int64
		}{
			{"a", "2.3.0", 6},
			{"a", "v2.3.0", 1},
			{"a", "2.3.0-slim", 1},
			{"a", "2.3.0.77-r5", 1},
			{"a", "2.3.0.78", 1},
			{"a", "2.3.0-M1", 1},
			{"a", "", 1},
			{"f", "2.3.0", 2},
			{"p", "2.3.0", 2},
			{"", "2.3.0", 10},
		} {
			q := report.Query{Owner: "acme", PackageID: tt.pkg}
			count := func(filters ...report.Filter) int64 {
				q.Filters = filters
				totals, err := report.New(s).Totals(t.Context(), q)
				require.NoError(t, err)
				return totals.Downloads
			}

			f := report.Filter{Dimension: report.ByResolvedVersion, Values: []string{tt.value}}
			assert.Equal(t, tt.want, count(f), "downloads of %q in package %q", tt.value, tt.pkg)
			f.Exclude = true
			assert.Equal(t, count()-tt.want, count(f), "downloads without %q in package %q", tt.value, tt.pkg)
		}
	}

	t.Run("in rows", expect)
	expireAllRows(t, s)
	t.Run("in daily totals", expect)
}

func TestBuildCountsForTheReleaseWithItsDigest(t *testing.T) {
	s := open(t, Options{Clock: trusted})
	mustWrite(t, s, message(1, pullOfTag("3.1.0.55-r2", "current"), pullOfTag("3.1.0.55-r1", "earlier"), pullOfTag("3.1.0.56", "repair")))

	unresolved, err := s.Unresolved(t.Context(), time.Now())
	require.NoError(t, err)
	assert.Len(t, unresolved, 3, "pulls for which 3.1.0 is looked up")

	moveToFiles(t, s) // the totals of these days have no digests
	addTag(t, s, "3.1.0", "current")
	expectReleases(t, s, map[string]int64{"3.1.0": 2, "3.1.0.56": 1})
}
