package withdraw

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/protocol/python"
	"github.com/tallygate/tallygate/routing/releases"
)

func TestPlans(t *testing.T) {
	image := &catalog.Package{Type: catalog.Docker, Image: &catalog.Image{Registry: "ghcr.io"}}
	project := &catalog.Package{Type: catalog.Python, Withdrawn: []catalog.Withdrawal{{Version: "1.4.1"}}}
	files := &catalog.Package{Type: catalog.File, Routes: []catalog.Route{
		{IncomingPath: "/dl/{version}", OutgoingURL: new("https://o.example/{version}")}, {IncomingPath: "/check", Kind: catalog.CheckRoute, LatestVersion: "1.5"},
	}}
	for _, tt := range []struct {
		p             *catalog.Package
		version, down string
		want          string
	}{
		{
			p: image, version: "v1.4.2",
			want: "1.4.2 after 1.4.1: [1.4.2 v1.4.2-alpine], 30 downloads, map[1.4.2:of:1.4.2 v1.4.2-alpine:of:v1.4.2-alpine]",
		},
		{p: image, version: "1.4.2", down: "v1.4.2-alpine", want: "[1.4.2 v1.4.2-alpine], 30 downloads, map[1.4.2:of:1.4.2]; Tags such as latest"},
		{p: image, version: "1.4.20", want: "[1.4.20 distroless-1.4.20], 0 downloads"},
		{p: image, version: "1.4.1", want: "1.4.1 after 1.4.0: [1.4.1], 0 downloads"},
		{p: image, version: "1.4", want: `Version "1.4" is unknown. The nearest are 1.4.1.9, 1.4.1, 1.4.0, 1.3.`},
		{p: image, version: "latest", want: `Version "latest" is unknown.`},
		{p: image, version: "1.4.2", down: "host", want: "1.4.2 after 1.3: [], 30 downloads"},
		{p: image, version: "1.4.2", down: "analytics", want: "1.4.2 after 1.4.1: [1.4.2 v1.4.2-alpine], -1 downloads"},
		{p: image, version: "1.4.2", down: "host analytics", want: "No version of this package is known. The releases can't be read"},
		{p: image, version: "9", down: "analytics", want: "The recorded downloads can't be read"},
		{p: image, version: "9", down: "year", want: "The recorded downloads can't be read"},
		{p: image, version: "1.4.2", down: "year", want: "[1.4.2 v1.4.2-alpine], 30 downloads"},
		{p: image, version: "9", down: "week", want: "The recorded downloads can't be read"},
		{p: image, version: "0.5", down: "week", want: "0.5 after : [], -1 downloads"},
		{p: project, version: "1.4.1", want: "1.4.1 after 1.4: [r-1.4.1.whl], 0 downloads, map[]; Copies in the caches"},
		{
			p: &catalog.Package{Type: catalog.Event, Withdrawn: []catalog.Withdrawal{{Version: "0.7"}}}, version: "0.7", want: "0.7 after 0.5",
		},
		{p: project, version: "1.4.2.0", want: "1.4.2.0 after 1.4: [r-1.4.2.whl r-1.4.2+cpu.whl], 30 downloads"},
		{p: files, version: "1.5", down: "analytics", want: "1.5 after : [], -1 downloads"},
		{p: files, version: "1.5", want: "1.5 after 1.4.2: [], 0 downloads"},
		{p: files, version: "1.4.3", want: "The nearest are 1.5, 1.4.2, 1.4.1.9."},
		{p: files, version: " 0.5 ", want: "0.5 after : [], 0 downloads"},
		{p: &catalog.Package{Type: catalog.Event}, version: "1.3", want: "1.3 after 0.5: [], 5 downloads, map[]; All downloads"},
	} {
		synctest.Test(t, func(t *testing.T) {
			hangs := func(ctx context.Context, source string) bool {
				if strings.Contains(tt.down, source) {
					<-ctx.Done()
				}
				return strings.Contains(tt.down, source)
			}
			s := &Finder{
				Tags: func(ctx context.Context, _ *catalog.Package) ([]string, error) {
					if hangs(ctx, "host") {
						return nil, ctx.Err()
					}
					return strings.Fields("1 1.4 1.4.0 1.4.1 1.4.2 v1.4.2-alpine 1.4.2-rc.1 1.4.20 distroless-1.4.20 latest"), nil
				},
				Digest: func(ctx context.Context, _ *catalog.Package, tag string) (string, error) {
					if hangs(ctx, "host") || tag == tt.down && hangs(ctx, tag) {
						return "", ctx.Err()
					}
					return "of:" + tag, nil
				},
				Python: func(context.Context, *catalog.Package) (list []python.File, _ error) {
					for version := range strings.FieldsSeq("1.4 1.4.1 1.4.2rc1 1.4.2 1.4.2+cpu") {
						list = append(list, python.File{Name: "r-" + version + ".whl", Version: version})
					}
					return list, nil
				},
				Downloads: func(ctx context.Context, _ *catalog.Package, days int) (map[string]int64, error) {
					if hangs(ctx, "analytics") || hangs(ctx, map[int]string{7: "week", 365: "year"}[days]) {
						return nil, ctx.Err()
					}
					if days == 365 { // 1.4.1.9 is a typing error
						return map[string]int64{"1.4.2": 2000, "1.3": 500, "1.4.1.9": 2, "0.5": 10}, nil
					}
					return map[string]int64{"1.4.2": 20, "v1.4.2": 10, "1.3": 5, "latest": 7, "": 1}, nil
				},
			}
			plan, err := s.Plan(t.Context(), tt.p, tt.version, "")
			got := fmt.Sprint(err)
			if err == nil {
				got = fmt.Sprintf("%s after %s: %v, %d downloads, %v; %s", plan.Version, plan.Previous, append(plan.Tags, plan.Files...), plan.WeeklyDownloads,
					plan.Withdrawal("").Digests, plan.Continues[len(plan.Continues)-1])
			}
			if !strings.Contains(got, tt.want) {
				t.Errorf("%s %s, down: %q: got %s, want %s", tt.p.Type, tt.version, tt.down, got, tt.want)
			}
		})
	}
}

func TestRoutesThatContinueAreNamed(t *testing.T) {
	for route, named := range map[[2]string]bool{
		{"/*", "https://acme.org/*"}:                                                         true,
		{"^/(?<version>.+)$", "https://acme.org/{version}"}:                                  false,
		{"/new/{file}", "https://github.com/acme/rocket/releases/latest/download/{file}"}:    true,
		{"/new/{version}", "https://git.test/acme/rocket/releases/download/latest/r.tgz"}:    true,
		{"/new", "https://git.test/acme/rocket/-/releases/permalink/latest/downloads/r.tgz"}: true,
		{"/night", "https://github.com/acme/rocket/releases/download/nightly/r.tgz"}:         true,
		{"/dl/*", "https://github.com/acme/rocket/releases/download/*"}:                      false,
		{"/dl/{version}.tgz", "https://acme.org/{version}.tgz"}:                              false,
	} {
		list := continues(&catalog.Package{Type: catalog.File, Routes: []catalog.Route{{IncomingPath: route[0], OutgoingURL: &route[1]}}})
		assert.Equal(t, named, strings.Contains(list[0], route[0]), "whether %s is named in %q", route[0], list[0])
	}
}

type unsealed struct{}

func (unsealed) Seal(_ *catalog.View, _ string, data []byte) ([]byte, error) { return data, nil }
func (unsealed) Open(_ *catalog.View, _ string, data []byte) ([]byte, error) { return data, nil }

func TestReleasesOfAllHostsAreMerged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, now := catalog.NewStore(), time.Now().UTC()
		store := &webapi.Store{View: c.View, Sealer: unsealed{}, Actor: catalog.Actor{Kind: "node"}}
		store.ProposeAs = func(_ context.Context, _ uint64, cmd *catalog.Command) (catalog.Result, error) {
			result, _ := c.Apply(cmd)
			return result, nil
		}
		store.Save(t.Context(), 1, catalog.ReleaseLists+"https://a.test/o/r", &releases.List{Releases: []releases.Release{
			{Tag: "v1.9", Pre: true},
			{Tag: "v1.10", Published: now, Files: []releases.File{{Name: "a", Size: 1, SHA256: "same"}, {Name: "b", SHA256: "new", Replaced: now}, {Name: "c", Gone: true}}},
			{Tag: "v1.8"},
		}})
		store.Save(t.Context(), 1, catalog.ReleaseLists+"https://b.test/o/r", &releases.List{Releases: []releases.Release{
			{Tag: "v1.10", Published: now.Add(time.Hour), Files: []releases.File{{Name: "a", Size: 1}}},
		}})
		s := &Finder{Downloads: func(context.Context, *catalog.Package, int) (map[string]int64, error) { return nil, nil }}
		s.Lists = releases.NewLists(store, func(_ context.Context, q releases.Question) (time.Duration, error) {
			if q.Project == "https://a.test/o/r" || !q.Urgent {
				return 0, releases.ErrNotLeader
			}
			return time.Minute, nil
		})
		defer s.Lists.Close(t.Context())
		p := &catalog.Package{Type: catalog.File, Routes: []catalog.Route{{
			OutgoingURL: new("https://a.test/o/r/releases/download/v{version}/{file}"), FailoverOrigins: []string{"https://b.test/o/r/releases/download/v{version}/{file}"},
		}}}
		want := []Release{{Version: "1.10", Published: now, Files: []File{{Name: "a", Size: 1}, {Name: "b", Unconfirmed: "new"}}}, {Version: "1.9", Pre: true}, {Version: "1.8"}}

		got, err := s.Releases(t.Context(), p)
		assert.Equal(t, want, got, "merged releases")
		assert.Error(t, err, "the error of the first host must be reported")

		plan, err := s.Plan(t.Context(), p, "1.10", "")
		require.NoError(t, err)
		assert.Equal(t, catalog.Withdrawal{Version: "1.10", Reason: "Broken", Previous: "1.8"}, plan.Withdrawal("Broken"), "planned withdrawal")
		assert.Len(t, plan.Files, 2, "files of the plan")
	})
}

func TestPythonReleaseIsAsOldAsItsFirstFile(t *testing.T) {
	first := time.Unix(1800000000, 0)
	s := &Finder{Python: func(context.Context, *catalog.Package) ([]python.File, error) {
		return []python.File{{Name: "a", Version: "1", Size: 5, Uploaded: first.Add(time.Hour)}, {Name: "b", Version: "1", Uploaded: first}, {Name: "c", Version: "1"}}, nil
	}}
	want := []Release{{Version: "1", Published: first, Files: []File{{Name: "a", Size: 5}, {Name: "b"}, {Name: "c"}}}}

	got, err := s.Releases(t.Context(), &catalog.Package{Type: catalog.Python})
	require.NoError(t, err)
	assert.Equal(t, want, got, "releases")
}

func TestPlanStoresAsManyDigestsAsFit(t *testing.T) {
	for tags, namesLimit := range map[int]bool{catalog.MaxWithdrawnTags: false, catalog.MaxWithdrawnTags + 1: true} {
		var builds []string
		for i := range tags {
			builds = append(builds, fmt.Sprint("1.0-os", i))
		}

		withRegistry(t, builds, func(t *testing.T, r *registry) {
			plan, err := r.Plan(t.Context(), r.image, "1.0", "")
			require.NoError(t, err)
			assert.Len(t, plan.Withdrawal("").Digests, catalog.MaxWithdrawnTags, "digests of %d tags", tags)
			assert.Equal(t, namesLimit, strings.Contains(strings.Join(plan.Continues, " "), "not all of their digests"), "whether %d tags are too many", tags)
		})
	}
}

func TestYankedVersionIsNotTheLatest(t *testing.T) {
	s := &Finder{Python: func(context.Context, *catalog.Package) ([]python.File, error) {
		return []python.File{{Version: "3", Yanked: true}, {Version: "2", Yanked: true}, {Version: "2"}, {Version: "1"}}, nil
	}}
	p := &catalog.Package{Type: catalog.Python}

	list, err := s.Releases(t.Context(), p)
	require.NoError(t, err)
	assert.Equal(t, "2", Latest(p, list, nil), "the highest version with a file that isn't yanked")
}

func TestPlanWarnsIfTheVersionBeforeIsTheSameImage(t *testing.T) {
	digests := map[string]string{"1.0": "a", "1.1": "b", "1.2": "b", "latest": "b"}
	s := &Finder{
		Tags: func(context.Context, *catalog.Package) ([]string, error) {
			return []string{"1.0", "1.1", "1.2", "latest"}, nil
		},
		Digest:    func(_ context.Context, _ *catalog.Package, tag string) (string, error) { return digests[tag], nil },
		Downloads: func(context.Context, *catalog.Package, int) (map[string]int64, error) { return nil, nil },
	}

	for version, want := range map[string]int{"1.1": 0, "1.2": 1} {
		plan, err := s.Plan(t.Context(), &catalog.Package{Type: catalog.Docker, Image: new(catalog.Image)}, version, "")
		require.NoError(t, err, version)
		assert.Len(t, plan.Warnings, want, "%s: Warnings", version)
	}
}
