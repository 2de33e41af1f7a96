package releases

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
	"github.com/tallygate/tallygate/routing/origin/webapi"
)

// pages is a transport with a body for each URL, without its query. A number as the body is a status.
type pages map[string]string

func (p pages) RoundTrip(req *http.Request) (*http.Response, error) {
	w, status := httptest.NewRecorder(), http.StatusOK
	at, _, _ := strings.Cut(req.URL.String(), "?")
	body, ok := p[at]
	if fmt.Sscan(body, &status); !ok {
		status = http.StatusNotFound
	}
	w.WriteHeader(status)
	w.WriteString(body)
	return w.Result(), nil
}

func (p pages) client() *webapi.Client {
	return &webapi.Client{Transport: p, Now: time.Now, Wait: func(context.Context) error { return nil }}
}

var noon = time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)

func TestReleasesOfEachKindOfHost(t *testing.T) {
	hub := `[{"tag_name": "v2", "draft": true}, {"tag_name": "v1", "published_at": "2026-12-01T13:00:00+01:00", "prerelease": true, "assets": [
		{"id": 1, "name": "a", "state": "uploaded", "size": 5, "digest": "sha256:` + digest("a") + `", "download_count": 7, "created_at": "2026-12-01T12:00:00Z"},
		{"id": 2, "name": "b", "digest": "sha256:short"}, {"id": 3, "name": "c", "state": "open"}]}]`
	ofHub := []Release{{Tag: "v2", draft: true}, {Tag: "v1", Published: noon, Pre: true, Files: []File{
		{Name: "a", ID: 1, Size: 5, SHA256: digest("a"), Downloads: 7, Uploaded: noon}, {Name: "b", ID: 2},
	}}}
	ofTea := slices.Clone(ofHub)
	ofTea[0].datedByTag, ofTea[1].datedByTag = true, true
	lab := `[{"tag_name": "v2", "upcoming_release": true}, {"tag_name": "v1", "released_at": "2026-12-01T12:00:00Z", "created_at": "2026-12-02T12:00:00Z", "assets": {"links": [
		{"id": 6, "name": "f", "url": "https://LAB.test/uploads/6", "direct_asset_url": "https://lab.test/a/b/r/-/releases/v1/downloads/f"},
		{"id": 7, "name": "g", "url": "https://f.test/a/r/releases/download/v1/g", "direct_asset_url": "https://f.test/a/r/releases/download/v1/g"},
		{"id": 1, "name": "Linux", "url": "https://f.test/1", "direct_asset_url": "https://lab.test/a/b/r/-/releases/v1/downloads/bin/a"},
		{"id": 2, "name": "Mac", "url": "https://f.test/b.zip"}, {"id": 3, "name": "c.exe", "url": "https://f.test/download"},
		{"id": 4, "name": "Linux, 64 bits", "url": "http://f.test/d"}, {"id": 5, "name": "e", "url": "ftp://f.test/e.zip"}]}}]`
	ofLab := []Release{{Tag: "v2", draft: true}, {Tag: "v1", Published: noon, Appeared: noon.Add(day), Files: []File{
		{Name: "f", ID: 6},
		{Name: "g", ID: 7, URL: "https://f.test/a/r/releases/download/v1/g"},
		{Name: "bin/a", ID: 1, URL: "https://f.test/1"},
		{Name: "b.zip", ID: 2, URL: "https://f.test/b.zip"},
		{Name: "c.exe", ID: 3, URL: "https://f.test/download"},
		{Name: "d", ID: 4, URL: "http://f.test/d"},
	}}}
	for project, tt := range map[Project]struct {
		host pages
		want []Release
	}{
		"https://github.com/a/r":      {pages{"https://api.github.com/repos/a/r/releases": hub}, ofHub},
		"https://tea.test/git/a/r":    {pages{"https://tea.test/git/api/v1/repos/a/r/releases": hub}, ofTea},
		"https://ghe.test/a/r":        {pages{"https://ghe.test/api/v3/repos/a/r/releases": hub}, ofHub},
		"https://sign-in.test/a/r":    {pages{"https://sign-in.test/api/v1/repos/a/r/releases": "<html>", "https://sign-in.test/api/v3/repos/a/r/releases": hub}, ofHub},
		"https://lab.test/a/b/r/-":    {pages{"https://lab.test/api/v4/projects/a%2Fb%2Fr/releases": lab}, ofLab},
		"https://lab.test/code/a/r/-": {pages{"https://lab.test/code/api/v4/projects/a%2Fr/releases": lab}, ofLab},
		"https://lab.test/x/y/a/b/r/-": {pages{
			"https://lab.test/api/v4/projects/x%2Fy%2Fa%2Fb%2Fr/releases": "<html>", "https://lab.test/x/y/api/v4/projects/a%2Fb%2Fr/releases": lab,
		}, ofLab},
		"https://without-api.test/r": {},
	} {
		got, whole, err := readReleases(t.Context(), tt.host.client(), project, nil)
		found := tt.want != nil
		assert.Equal(t, tt.want, got, "%s: releases", project)
		assert.Equal(t, found, whole, "%s: whether the list is whole", project)
		assert.Equal(t, found, err == nil, "%s: whether reading succeeds: %v", project, err)
	}

	cut := pages{"https://api.github.com/repos/a/r/releases": "[{}" + strings.Repeat(",{}", 999) + "]"}
	_, whole, err := readReleases(t.Context(), cut.client(), gitHub+"a/r", nil)
	require.NoError(t, err, "a list that ends at GitHub's limit")
	assert.False(t, whole, "a list that ends at GitHub's limit must not count as whole")
}

func TestOutageOfAnAPIIsNotAMissingProject(t *testing.T) {
	host := pages{"https://lab.test/api/v4/projects/a%2Fb%2Fr/releases": "502"}
	if _, _, err := readReleases(t.Context(), host.client(), "https://lab.test/a/b/r/-", nil); fmt.Sprint(err) != "status 502" {
		t.Errorf("got %v, want status 502", err)
	}
}

func TestAdvisoriesAreCompleteOnlyIfAllWereRead(t *testing.T) {
	const at = "https://api.github.com/repos/a/r/security-advisories"
	got, complete, err := readAdvisories(t.Context(), pages{at: `[{"ghsa_id": "A", "html_url": "javascript:x"},
		{"ghsa_id": "B", "html_url": "https://b.test", "summary": "Two\n lines", "severity": "high", "published_at": "2026-12-01T12:00:00Z",
		"vulnerabilities": [{"package": {"name": "r"}, "vulnerable_version_range": "<  2", "patched_versions": "2"}]}]`}.client(), gitHub+"a/r")
	want := []Advisory{
		{ID: "A"},
		{catalog.Advisory{ID: "B", URL: "https://b.test", Summary: "Two lines", Severity: "high", Published: noon, Affected: "< 2", Fixed: "2"}, "r"},
	}

	require.NoError(t, err)
	assert.Equal(t, want, got, "advisories")
	assert.True(t, complete, "a short list must be complete")

	for name, tt := range map[string]struct {
		response   string
		advisories int
		complete   bool
		err        string
	}{
		"not found":       {response: "404"},
		"forbidden":       {response: "403", err: "status 403"},
		"at the limit":    {response: "[{}" + strings.Repeat(",{}", 999) + "]", advisories: 1000, complete: true},
		"above the limit": {response: "[{}" + strings.Repeat(",{}", 1000) + "]", advisories: 1000},
	} {
		t.Run(name, func(t *testing.T) {
			got, complete, err := readAdvisories(t.Context(), pages{at: tt.response}.client(), gitHub+"a/r")
			if tt.err == "" {
				assert.NoError(t, err)
			} else {
				assert.EqualError(t, err, tt.err)
			}
			assert.Equal(t, tt.advisories, len(got), "number of advisories")
			assert.Equal(t, tt.complete, complete, "whether the list is complete")
		})
	}
}

func TestOutageIsNotAProjectWithoutReleases(t *testing.T) {
	const p = Project("https://tea.test/a/r")
	for status, want := range map[string]struct{ latestFails, feedFails bool }{
		"404": {},
		"403": {latestFails: true},
		"429": {latestFails: true, feedFails: true},
		"500": {latestFails: true, feedFails: true},
	} {
		host := origin.NewClient(pages{p.Page() + "/latest": status, p.Page() + ".atom": status}, origin.Policy{})

		_, err := p.Marked(t.Context(), host)
		assert.Equal(t, want.latestFails, err != nil, "status %s: whether reading the latest release fails: %v", status, err)

		_, _, err = p.Feed(t.Context(), host, noon)
		assert.Equal(t, want.feedFails, err != nil, "status %s: whether reading the feed fails: %v", status, err)
	}
}

func TestFirstUploadIsThatOfTheOldestFile(t *testing.T) {
	var read gitHubRelease
	require.NoError(t, json.Unmarshal([]byte(`{"published_at": "2026-12-01T13:00:00Z", "assets": [
		{"name": "a", "created_at": "2026-12-01T12:30:00Z"}, {"name": "b", "created_at": "2026-12-01T12:00:00Z"}]}`), &read))

	assert.Equal(t, noon, read.release().FirstUpload)
}
