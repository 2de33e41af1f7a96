package withdraw

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

func TestCommitsAndDatesComeLast(t *testing.T) {
	image := &catalog.Package{Type: catalog.Docker, Image: &catalog.Image{}}
	for _, tt := range []struct{ name, tags, order, latest string }{
		{name: "beside versions with dots", tags: "7310552 2031-04-05 2.1.0 2.0.0", order: "2.1.0 2.0.0 7310552 2031-04-05", latest: "2.1.0"},
		{name: "beside a pre-release", tags: "7310552 2.1.0-rc.1", order: "2.1.0-rc.1 7310552"},
		{name: "a date with dots is a version", tags: "7310552 2031.4.1 2.1.0", order: "2031.4.1 2.1.0 7310552", latest: "2031.4.1"},
		{name: "three digits are a version", tags: "451 0.9.1", order: "451 0.9.1", latest: "451"},
		{name: "without other versions", tags: "20310405 20310406-alpine3.20", order: "20310406 20310405", latest: "20310406"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			finder := &Finder{
				Tags:      func(context.Context, *catalog.Package) ([]string, error) { return strings.Fields(tt.tags), nil },
				Digest:    func(_ context.Context, _ *catalog.Package, tag string) (string, error) { return tag, nil },
				Downloads: func(context.Context, *catalog.Package, int) (map[string]int64, error) { return nil, nil },
			}
			list, err := finder.Releases(t.Context(), image)
			require.NoError(t, err)

			if got := slicesx.Join(list, " ", func(r Release) string { return r.Version }); got != tt.order {
				t.Errorf("the order is %s, want %s", got, tt.order)
			}
			if got := Latest(image, list, nil); got != tt.latest {
				t.Errorf("the latest is %q, want %q", got, tt.latest)
			}
			for tag := range strings.FieldsSeq(tt.tags) {
				if _, err := finder.Plan(t.Context(), image, tag, ""); err != nil {
					t.Errorf("%s can't be withdrawn: %v", tag, err)
				}
			}
		})
	}
}
