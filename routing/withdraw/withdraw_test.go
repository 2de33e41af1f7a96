package withdraw

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/python"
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
		{image, "v1.4.2", "", "1.4.2 after 1.4.1: [1.4.2 v1.4.2-alpine], 30 downloads, map[1.4.2:of:1.4.2 v1.4.2-alpine:of:v1.4.2-alpine]"},
		{image, "1.4.2", "v1.4.2-alpine", "[1.4.2 v1.4.2-alpine], 30 downloads, map[]; Tags such as latest"},
		{image, "1.4.20", "", "[1.4.20 distroless-1.4.20], 0 downloads"},
		{image, "1.4.1", "", "1.4.1 after 1.4.0: [1.4.1], 0 downloads"},
		{image, "1.4", "", `Version "1.4" is unknown. The nearest are 1.4.2-rc.1, 1.4.1, 1.4.0, 1.3.`},
		{image, "latest", "", `Version "latest" is unknown.`},
		{image, "1.4.2", "host", "1.4.2 after 1.3: [], 30 downloads"},
		{image, "1.4.2", "analytics", "1.4.2 after 1.4.1: [1.4.2 v1.4.2-alpine], -1 downloads"},
		{image, "1.4.2", "host analytics", "No version of this package is known. The releases can't be read"},
		{project, "1.4.2.0", "", "1.4.2.0 after 1.4: [r-1.4.2.whl r-1.4.2+cpu.whl], 30 downloads"},
		{files, "1.5", "analytics", "1.5 after : [], -1 downloads"},
		{files, "1.5", "", "1.5 after 1.4.2: [], 0 downloads"},
		{files, "1.4.3", "", "The nearest are 1.5, 1.4.2, 1.3."},
	} {
		synctest.Test(t, func(t *testing.T) {
			hangs := func(ctx context.Context, source string) bool {
				if strings.Contains(tt.down, source) {
					<-ctx.Done()
				}
				return strings.Contains(tt.down, source)
			}
			s := &Sources{
				Tags: func(ctx context.Context, _ *catalog.Package) ([]string, error) {
					if hangs(ctx, "host") {
						return nil, ctx.Err()
					}
					return strings.Fields("1 1.4 1.4.0 1.4.1 1.4.2 v1.4.2-alpine 1.4.2-rc.1 1.4.20 distroless-1.4.20 latest"), nil
				},
				Digest: func(ctx context.Context, _ *catalog.Package, tag string) (string, error) {
					if tag == tt.down && hangs(ctx, tag) {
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
				Downloads: func(ctx context.Context, _ *catalog.Package, _ int) (map[string]int64, error) {
					if hangs(ctx, "analytics") {
						return nil, ctx.Err()
					}
					return map[string]int64{"1.4.2": 20, "v1.4.2": 10, "1.3": 5, "latest": 7, "": 1}, nil
				},
			}
			plan, err := s.Plan(t.Context(), tt.p, tt.version)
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
		{"/*", "https://acme.org/*"}: true,
		{"/new/{file}", "https://github.com/acme/rocket/releases/latest/download/{file}"}: true,
		{"/dl/*", "https://github.com/acme/rocket/releases/download/*"}:                   false,
		{"/dl/{version}.tgz", "https://acme.org/{version}.tgz"}:                           false,
	} {
		list := continues(&catalog.Package{Type: catalog.File, Routes: []catalog.Route{{IncomingPath: route[0], OutgoingURL: &route[1]}}})
		if strings.Contains(list[0], route[0]) != named {
			t.Errorf("%s: got %q", route[0], list)
		}
	}
}
