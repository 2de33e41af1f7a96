package releases

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestFormsKeepCorrectionsThatTheyLack(t *testing.T) {
	before := &catalog.Installer{Files: map[string]string{"darwin/arm64": "kept", "darwin/amd64": "cleared"}}
	got := readInstaller(&http.Request{PostForm: url.Values{"darwin/amd64": {""}, "main": {"on"}}}, before)
	assert.Equal(t, map[string]string{"darwin/arm64": "kept"}, got.Files, "corrections after the form")
	assert.True(t, *got.Main, "the form must make the installer the main one")
	assert.Equal(t, "cleared", before.Files["darwin/amd64"], "the earlier installer must not change")
}
