package helm

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// index has the format of `helm repo index`, with URLs in all fields that can have them.
const index = `apiVersion: v1
entries:
  rocket:
  - annotations:
      changes: |
        urls:
        - https://acme.org/not-a-chart.tgz
    apiVersion: v2
    created: "2026-11-30T12:00:00.000000001Z"
    description: Flies. See https://acme.org
    home: https://acme.org
    name: rocket
    sources:
    - https://git.example/acme/rocket
    urls:
    - https://git.example/releases/download/rocket-1.2.0/rocket-1.2.0.tgz
    - https://mirror.example:8443/a,b/rocket%2B1.tgz?token=1
    - https://bucket.example/rocket-1.2.0+1.tgz
    version: 1.2.0
  - name: rocket
    urls:
    - charts/rocket-1.1.0.tgz
    - oci://registry.example/acme/rocket
    - https://git.example/../x.tgz
    - https://user@git.example/x.tgz
    - https://git.example/x.tgz#part
    - "https://git.example/x y.tgz"
    - https:///x.tgz
    - https://git.example/%zz

    # the same chart again
    - https://bucket.example/rocket-1.2.0+1.tgz
    - "http://old.example/rocket-1.1.0.tgz"   # moved
    version: 1.1.0
  skates:
  - urls: [https://git.example/skates-1.tgz, 'https://git.example/skates-1.tgz?again']
    name: skates
generated: "2026-11-30T12:00:00Z"
urls:
- https://acme.org/elsewhere.tgz
`

func TestOnlyChartURLsAreRewritten(t *testing.T) {
	want := strings.NewReplacer(
		"https://git.example/releases", "index.yaml/git.example/releases",
		"https://mirror.example:8443/a,b/rocket%2B1.tgz?token=1", "index.yaml/mirror.example:8443/a,b/rocket%2B1.tgz",
		"https://bucket.example", "index.yaml/bucket.example",
		"http://old.example", "index.yaml/old.example",
		"[https://git.example", "[index.yaml/git.example",
	).Replace(index)
	for name, convert := range map[string]func(string) string{
		"unchanged":         func(s string) string { return s },
		"Windows line ends": func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
		"no final line end": func(s string) string { return strings.TrimSuffix(s, "\n") },
	} {
		x := parse([]byte(convert(index)), "")
		assert.Equal(t, convert(want), string(x.Body), "%s: rewritten index", name)
	}
	const json = `{"entries":{"rocket":[{"description":"\"urls\":[\"https://a.example\"]","home":"https://a.example","urls":["https://a.example/rocket-1.tgz"]}]}}`
	if got, want := string(parse([]byte(json), "").Body), strings.Replace(json, "https://a.example/rocket", "index.yaml/a.example/rocket", 1); got != want {
		t.Errorf("JSON: got  %s\nwant %s", got, want)
	}
}

func TestChart(t *testing.T) {
	x := parse([]byte(index), "")
	for link, want := range map[string]string{
		"git.example/releases/download/rocket-1.2.0/rocket-1.2.0.tgz":      "https://git.example/releases/download/rocket-1.2.0/rocket-1.2.0.tgz",
		"git.example/releases/download/rocket-1.2.0/rocket-1.2.0.tgz.prov": "https://git.example/releases/download/rocket-1.2.0/rocket-1.2.0.tgz.prov",
		"mirror.example:8443/a,b/rocket%2B1.tgz":                           "https://mirror.example:8443/a,b/rocket%2B1.tgz?token=1",
		"mirror.example:8443/a,b/rocket+1.tgz.prov":                        "https://mirror.example:8443/a,b/rocket%2B1.tgz.prov?token=1",
		"bucket.example/rocket-1.2.0+1.tgz":                                "https://bucket.example/rocket-1.2.0%2B1.tgz",
		"old.example/rocket-1.1.0.tgz":                                     "http://old.example/rocket-1.1.0.tgz",
		"git.example/skates-1.tgz":                                         "https://git.example/skates-1.tgz",
		"acme.org/not-a-chart.tgz":                                         "",
		"evil.example/rocket-1.2.0.tgz":                                    "",
		"git.example/%zz":                                                  "",
		"":                                                                 "",
	} {
		got, ok := x.Chart(link)
		assert.Equal(t, want, got, "Chart(%q)", link)
		assert.Equal(t, want != "", ok, "whether Chart(%q) finds a chart", link)
	}
}

func TestFilesWithoutChartURLsAreUnchanged(t *testing.T) {
	for _, data := range []string{"", "\xff", "{", "openapi: 3.1.0\nurls:\n- https://a.example\n", "entries:\n  a:\n  - urls:\n    - a-1.tgz\n"} {
		if x := parse([]byte(data), ""); x.Body != nil {
			t.Errorf("parse(%q) rewrote the file to %q", data, x.Body)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(index))
	f.Add([]byte(`{"entries":{"a":[{"urls":["https://a.example/a.tgz"]}]}}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		x := parse(data, "")
		for key, raw := range x.charts {
			got, ok := x.Chart(strings.ReplaceAll(key, "%", "%25"))
			require.True(t, ok, "Chart(%q) finds nothing, want %q", key, raw)
			assert.Equal(t, strings.ReplaceAll(raw, "%2B", "+"), strings.ReplaceAll(got, "%2B", "+"), "Chart(%q)", key)
		}
	})
}

func TestLinksRelativeToTheHost(t *testing.T) {
	x := parse([]byte("entries:\n  rocket:\n  - name: rocket\n    urls:\n    - /charts/rocket-1.0.0.tgz\n"), "https://charts.example")
	chart, ok := x.Chart("charts.example/charts/rocket-1.0.0.tgz")
	require.True(t, ok, "the chart isn't found in:\n%s", x.Body)
	assert.Equal(t, "https://charts.example/charts/rocket-1.0.0.tgz", chart, "URL of the chart")
	assert.Contains(t, string(x.Body), "index.yaml/charts.example/charts/", "rewritten index")
}

func TestETagFollowsTheIndex(t *testing.T) {
	tag := parse([]byte(index), "").ETag
	assert.Regexp(t, `^"`, tag, "the ETag must be quoted")
	assert.Equal(t, parse([]byte(index), "").ETag, tag, "ETag of the same index")
	assert.NotEqual(t, parse([]byte(index+"#"), "").ETag, tag, "ETag of a changed index")

	if x := parse([]byte("entries:\n  a:\n  - urls:\n    - //cdn.example/a.tgz\n"), "https://charts.example"); x.Body != nil {
		t.Errorf("a link to another host became %s", x.Body)
	}
}
