package deploy

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestArchivesOfClientsHaveTheNotices(t *testing.T) {
	harness.Needs(t, "unzip")
	r := newRelease(t)
	want := harness.Command(t, "cat", "../../../node/licenses/NOTICES.txt")

	if harness.Command(t, "tar", "-xzOf", r.archive("client-darwin-arm64"), "NOTICES.txt") != want {
		t.Error("the .tar.gz file has other notices")
	}
	if harness.Command(t, "unzip", "-p", r.dir+"/tallygate-v1.2.0-client-windows-amd64.zip", "NOTICES.txt") != want {
		t.Error("the .zip file has other notices")
	}
}

func TestReaderOfTheNoticesMayStopEarly(t *testing.T) {
	got := harness.Command(t, "bash", "-o", "pipefail", "-c", `env -i "$0" licenses | head -c 20`, harness.Binary())
	assert.Equal(t, "Licenses and notices", got)
}
