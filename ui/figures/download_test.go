package figures

import (
	"strings"
	"testing"

	"github.com/tallygate/tallygate/analytics/report"
)

func TestColumnNames(t *testing.T) {
	for key, want := range map[report.Dimension]string{
		report.ByNetworkOwner: "network_owner",
		"variable:Build ID":   "build_id",
		"variable:日本":         "value",
		"variable:" + report.Dimension(strings.Repeat("a", 128)): strings.Repeat("a", 63),
	} {
		if got := columnOf(dimension{Key: key}); got != want {
			t.Errorf("%s: %q, want %q", key, got, want)
		}
	}
}

func TestFileNames(t *testing.T) {
	for period, want := range map[string]string{
		"":                              "acme-downloads-2026-10-27-to-2026-11-23",
		"from=2026-11-01&to=2026-11-01": "acme-downloads-2026-11-01",
		"period=24h":                    "acme-downloads-2026-11-23-to-2026-11-24",
	} {
		st := state{owner: "acme"}
		st.period, _ = parsePeriod(query(t, period), noon)
		if got := st.fileName("downloads"); got != want {
			t.Errorf("%q: %q, want %q", period, got, want)
		}
	}
}
