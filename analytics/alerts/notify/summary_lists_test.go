package notify

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// withLists replaces the lists of a world. Each value has 7 downloads.
type withLists struct {
	*world
	values map[report.Dimension][]string
}

func (w withLists) Top(_ context.Context, _ report.Query, by report.Dimension, _ int) (rows []report.Row, _ error) {
	for _, value := range w.values[by] {
		rows = append(rows, report.Row{Key: value, Label: value, Count: 7})
	}
	return rows, nil
}

func TestTheSummaryOfOnePackageHasVersionsAndPlatforms(t *testing.T) {
	for _, tt := range []struct{ name, packages, counted, platform, want string }{
		{name: "one package", packages: "kite", counted: "kite", platform: "linux", want: "Top versions:\n2.1: 7\n\nTop platforms:\nlinux: 7"},
		{name: "no platform is known", packages: "kite", counted: "kite", want: "Top versions:\n2.1: 7"},
		{name: "another package is idle", packages: "kite reel", counted: "kite", platform: "linux", want: "Top packages:\nkite: 7"},
		{name: "another package was deleted", packages: "kite", counted: "kite reel", platform: "linux", want: "Top packages:\nkite: 7\nreel: 7"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w := newWorld(t)
			for name := range strings.FieldsSeq(tt.packages) {
				w.must(catalog.Op{Package: &catalog.Package{ID: name, Owner: "acme", Name: name, Type: catalog.File}})
			}
			s := w.node()
			s.opts.Reports = withLists{w, map[report.Dimension][]string{
				report.ByPackage: strings.Fields(tt.counted), report.ByVersion: {"2.1"}, report.ByPlatform: {tt.platform},
			}}

			m, err := s.summary(t.Context(), subject{name: "acme", owner: "acme"}, lastWeek(w.now))
			require.NoError(t, err)

			_, lists, _ := strings.Cut(m.Text, "\n\n")
			if lists != tt.want {
				t.Errorf("the text has %q, want %q", lists, tt.want)
			}
			if m.Summary.Top[0].Name != "kite" {
				t.Errorf("the JSON has %v, want the packages", m.Summary.Top)
			}
		})
	}
}
