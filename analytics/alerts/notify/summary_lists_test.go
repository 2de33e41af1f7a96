package notify

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// lists has the values of dimensions. Each value has 7 downloads.
type lists map[report.Dimension][]string

func (l lists) readTop(_ context.Context, _ report.Query, args report.ListArgs) (rows []report.Row, _ error) {
	for _, value := range l[args.By] {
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
			s.opts.Reports = w.reports().Override(report.TopKind, lists{
				report.ByPackage: strings.Fields(tt.counted), report.ByVersion: {"2.1"}, report.ByPlatform: {tt.platform},
			}.readTop)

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
