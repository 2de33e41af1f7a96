package releases

import (
	"maps"
	"net/http"
	"net/url"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestFormsKeepCorrectionsThatTheyLack(t *testing.T) {
	before := &catalog.Installer{Files: map[string]string{"darwin/arm64": "kept", "darwin/amd64": "cleared"}}
	got := readInstaller(&http.Request{PostForm: url.Values{"darwin/amd64": {""}, "main": {"on"}}}, before)
	if !maps.Equal(got.Files, map[string]string{"darwin/arm64": "kept"}) || !*got.Main || before.Files["darwin/amd64"] != "cleared" {
		t.Errorf("got %+v from %+v", got, before)
	}
}
