package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestExpiredDaysAreShownInUTCInAnotherTimeZone(t *testing.T) {
	t.Parallel()
	n := harness.StartNode(t, "--archive-after=-1")
	n.Apply(filesCatalog("https://origin.example"))

	// Each of the two days has a download at noon, and one that is on the next day in Tokyo.
	today := time.Now().UTC().Truncate(24 * time.Hour)
	expired, kept := today.AddDate(0, 0, -60), today.AddDate(0, 0, -10)
	var events strings.Builder
	for _, day := range []time.Time{expired, kept} {
		for _, hour := range []time.Duration{12, 20} {
			fmt.Fprintf(&events, `{"$time":%d,"$user_agent":"curl/8.5.0","$version":"1.0"}`+"\n", day.Add(hour*time.Hour).Unix())
		}
	}
	n.Run("import", writeTemp(t, "events.ndjson", events.String()), "--owner", "acme", "--package", "rocket")
	n.AwaitEvents()

	// A day expires one day after its totals were computed.
	n.Stop()
	changeDatabase(t, n, `INSERT INTO unrolled_days SELECT day FROM rolled_days; DELETE FROM rolled_days`)
	n.Start()
	awaitMetric(t, n, "tallygate_store_rollup_duration_seconds_count", 2)
	n.Stop()
	changeDatabase(t, n, `UPDATE rolled_days SET built = built - INTERVAL 2 DAYS`)
	restartWith(n, "--archive-after=-1", "--retention=30d", "--retention-delay=0")
	harness.WaitFor(t, "the older day to expire", func() error {
		if left := n.Count("select count(*) from events"); left != 2 {
			return fmt.Errorf("%d events are left", left)
		}
		return nil
	})

	var link struct{ Path string }
	require.NoError(t, n.Call(http.MethodPost, "/v1/owners/acme/shares", map[string]any{"all_packages": true}, &link))

	get := n.SignIn().Page
	const notice = "because older days are kept only in UTC"
	for _, path := range []string{"/packages/acme/file/rocket", link.Path} {
		inTokyo := func(day time.Time) string {
			return fmt.Sprintf("%s?tz=Asia/Tokyo&from=%[2]s&to=%[2]s", path, day.Format(time.DateOnly))
		}
		assert.Contains(t, awaitDownloads(t, get, inTokyo(expired), 2), notice)
		assert.NotContains(t, awaitDownloads(t, get, inTokyo(kept), 1), notice)
	}
}
