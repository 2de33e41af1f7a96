package releases

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestImmutableReleaseWaitsOnlyIfItHasNoFiles(t *testing.T) {
	for answer, waits := range map[string]bool{
		`{"immutable": true, "assets": [{"name": "rocket-linux.tgz"}]}`:  false,
		`{"immutable": false, "assets": [{"name": "rocket-linux.tgz"}]}`: true,
		`{"immutable": true, "assets": []}`:                              true,
	} {
		atGitHub := gitHubRelease{Tag: "v1.1", Published: noon}
		require.NoError(t, json.Unmarshal([]byte(answer), &atGitHub))

		list := rocketReleasing("v1.1", "v1.0 rocket-linux.tgz rocket-mac.tgz").List
		list.Releases[0] = atGitHub.release()
		list.settle(noon)

		assert.Equal(t, waits, list.Releases[0].Uploading, "held back: %s", answer)
		assert.Equal(t, waits, list.Releases[0].MayGetFiles(noon), "waits for checksums: %s", answer)
	}
}
