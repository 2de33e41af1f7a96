package admin

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

// applyFiles applies several files with pruning. Its arguments are their names and contents.
func (f *fixture) applyFiles(namesAndContents ...string) *httptest.ResponseRecorder {
	var files []document.File
	for pair := range slices.Chunk(namesAndContents, 2) {
		files = append(files, document.File{Name: pair[0], Data: []byte(pair[1])})
	}
	body, contentType := wire.EncodeFiles(files)
	return f.do(f.api.Local(), "POST", "/v1/apply?prune=true&format="+wire.FilesFormat, string(body), "Content-Type", contentType)
}

func TestSeveralFilesAreOneCatalog(t *testing.T) {
	f := newFixture(t)
	f.apply("{organizations: [{name: acme}], pixels: [{owner: acme, name: old}, {owner: acme, name: docs}]}", http.StatusOK)

	got := f.applyFiles(
		"pixels.yaml", "owner: acme\npixels: [{name: docs, package: rocket}]",
		"packages.json", `{"packages": [{"owner": "acme", "type": "npm", "name": "rocket"}]}`,
	)
	require.Equal(t, http.StatusOK, got.Code, "status; body: %s", got.Body)

	view := f.api.opts.Catalog.View()
	assert.Equal(t, view.PackageByName("acme", "npm", "rocket").ID, view.PixelByName("acme", "docs").PackageID, "package of the pixel")
	assert.Nil(t, view.PixelByName("acme", "old"), "the pixel that no file has")
}

func TestErrorsNameTheirFileAndLine(t *testing.T) {
	f := newFixture(t)
	before := f.api.opts.Catalog.View().Version()
	got := f.applyFiles(
		"eu/ä.yaml", "owner: acme\norganizations: [{name: acme}]\npixels:\n- name: docs\n- nam: blog",
		"us/ä.yaml", "pixels:\n- {owner: acme, name: docs}\n- {name: shop}",
	)
	require.Equal(t, http.StatusUnprocessableEntity, got.Code, "status; body: %s", got.Body)

	var refused api.Error
	require.NoError(t, json.Unmarshal(got.Body.Bytes(), &refused))
	var lines []string
	for _, e := range refused.Errors {
		lines = append(lines, e.String())
	}
	assert.Regexp(t, `^(eu/ä.yaml:5:3: .*\n)+us/ä.yaml:2:\d+: .*already in line 4 of eu/ä.yaml.*\nus/ä.yaml:3:3: .*owner is missing.*$`, strings.Join(lines, "\n"))
	assert.Equal(t, before, f.api.opts.Catalog.View().Version(), "version of the catalog")
}

func TestOmittedErrorsOfAllFilesAreCounted(t *testing.T) {
	got := newFixture(t).applyFiles("a.yaml", "pixels:\n"+strings.Repeat("- 1\n", 1500), "b.yaml", "pixels: [1]")
	assert.Contains(t, got.Body.String(), "1501 errors")
}

func TestIncompleteFormsAreRefused(t *testing.T) {
	const file = "--b\r\nContent-Disposition: form-data; name=file; filename=a.yaml\r\n\r\norganizations: [{name: acme}]\r\n"
	f := newFixture(t)
	for body, want := range map[string]string{
		file:             "incomplete",
		file + "--b\r\n": "incomplete",
		"--b--":          "no files",
		file + "--b\r\nContent-Disposition: form-data; name=dry_run\r\n\r\ntrue\r\n--b--": "is not a file",
	} {
		got := f.do(f.api.Local(), "POST", "/v1/apply?format="+wire.FilesFormat, body, "Content-Type", "multipart/form-data; boundary=b")
		assert.Equal(t, http.StatusBadRequest, got.Code, "status for %q", body)
		assert.Contains(t, got.Body.String(), want, "response to %q", body)
	}
	f.expect("POST", "/v1/apply?format="+wire.FilesFormat, goodFile, http.StatusBadRequest, "multipart/form-data")
}

func TestTheNodeScreensFilesAndNamesOmittedOrganizations(t *testing.T) {
	f := newFixture(t)
	const comet = "{organizations: [{name: comet}], packages: [{owner: comet, name: a, type: npm}]}"
	f.apply(comet, http.StatusOK)
	f.apply("{organizations: [{name: orbit}], packages: [{owner: orbit, name: b, type: npm}]}", http.StatusOK)

	got := f.applyFiles("comet.yaml", comet, "generated.yaml", "\xFF\xFE")
	assert.Equal(t, http.StatusUnprocessableEntity, got.Code, "status; body: %s", got.Body)
	assert.Contains(t, got.Body.String(), "the file is empty")

	got = f.applyFiles("comet.yaml", comet)
	assert.Contains(t, got.Body.String(), "their packages stay: orbit;")
}
