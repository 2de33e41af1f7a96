package figures

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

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

func TestEventsAreRewrittenForSpreadsheets(t *testing.T) {
	var out strings.Builder
	write := func(fail error) error {
		out.Reset()
		return forSheets(&out, time.FixedZone("Ahead", 3600), func(w io.Writer) error {
			_, err := io.WriteString(w, "time,version,status,client,country\n2026-11-24 23:30:00.123,1.10,302,'=1+1,DE\n")
			return errors.Join(err, fail)
		})
	}
	const want = "time (Ahead),version,status,client,country,country_name\n" + `2026-11-25 00:30:00,"=""1.10""",302,'=1+1,DE,Germany` + "\n"
	require.NoError(t, write(nil))
	assert.Equal(t, want, out.String(), "rewritten file")

	if err := write(io.ErrNoProgress); !errors.Is(err, io.ErrNoProgress) {
		t.Errorf("got %v, so an incomplete file would look complete", err)
	}
}
