package manual

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func bookOf(t *testing.T, texts map[string]string) *book {
	t.Helper()
	files := fstest.MapFS{}
	for name, text := range texts {
		files[name] = &fstest.MapFile{Data: []byte(text)}
	}
	b, err := readBook(files)
	require.NoError(t, err)
	return b
}

func TestMarkdownIsRendered(t *testing.T) {
	for name, c := range map[string]struct{ markdown, want string }{
		"an anchor has no punctuation":     {"## What's `--data-dir`?", `id="whats---data-dir"`},
		"but underscores and all letters":  {"## origin_id in Köln", `id="origin_id-in-köln"`},
		"an entity is one character":       {"## A &amp; *B*", `id="a--b"`},
		"a repeated heading gets a number": {"## Steps to take\n## Steps to take", `id="steps-to-take-1"`},
		"an ID of the layout is avoided":   {"## Search\n[a](#search)", "id=\"search-section\">Search</h2>\n<p><a href=\"#search-section\">"},
		"a link to a page":                 {"[a](../reference/b.md#c)", `href="/manual/reference/b#c"`},
		"to the index":                     {"[a](../README.md)", `href="/manual/"`},
		"to the repository's README":       {"[a](../../README.md#search)", `href="` + repository + `README.md#search"`},
		"to a folder":                      {"[a](../reference/)", `href="` + repository + `docs/reference"`},
		"to another site":                  {"[a](https://example.org/a.md)", `href="https://example.org/a.md"`},
		"a picture":                        {"![a](../screenshots/a.png)", `src="/manual/screenshots/a.png"`},
		"an empty header is a cell":        {"| a | |\n|--:|---|\n| 1 | 2 |", "<th align=\"right\">a</th>\n<td></td>"},
		"HTML in code is text":             {"`<table>`", "<code>&lt;table&gt;</code>"},
	} {
		t.Run(name, func(t *testing.T) {
			b := bookOf(t, map[string]string{"README.md": "# Manual", "guides/a.md": c.markdown, "reference/b.md": "# B", "screenshots/a.png": ""})
			assert.Contains(t, string(b.at("/manual/guides/a").Body), c.want)
		})
	}
}

func TestMarkdownAddsNoScripts(t *testing.T) {
	const text = "<script>alert(1)</script>\n\nA <img src=x onerror=alert(1)> [link](javascript:alert(1))\n\n<!-- sh: alert -->"
	if got := string(bookOf(t, map[string]string{"README.md": text}).at(root).Body); strings.Contains(got, "alert") {
		t.Errorf("rendered %s", got)
	}
}

func TestNavigationFollowsTheIndex(t *testing.T) {
	b := bookOf(t, map[string]string{
		"README.md": "# Manual\n[z](z.md) [c](c.md)\n## Guides\n[z](z.md#top) [b](b.md)\n## Again\n[b](b.md)",
		"a.md":      "# A",
		"b.md":      "# B",
		"c.md":      "# C",
		"z.md":      "# Z",
	})

	var got []string
	for _, c := range b.chapters {
		got = append(got, c.Title+":")
		for _, a := range c.Articles {
			got = append(got, a.Title)
		}
	}
	if want := strings.Fields(": Manual C Guides: Z B More: A"); !slices.Equal(got, want) {
		t.Errorf("titles in the navigation (each chapter, then its articles): got %v, want %v", got, want)
	}
}

func TestSearchFindsSections(t *testing.T) {
	b := bookOf(t, map[string]string{
		"a.md": "# Nodes\n## Disks\nA backup needs space.\n## Flags\n| flag |\n|---|\n| `--data-dir` |\n<!-- hidden -->",
		"c.md": "# Reports\n## Download counts\n## What counts as a download",
		"b.md": "# Backups\nOne file.\n## Restore\n```sh\ntallygate restore --dry-run\n```",
	})
	for query, want := range map[string][]string{
		"BACKUP":                     {"/manual/b", "/manual/b#restore", "/manual/a#disks"},
		"How do I restore a backup?": {"/manual/b#restore"},
		"TALLYGATE dry-run":          {"/manual/b#restore"},
		"--data-dir":                 {"/manual/a#flags"},
		"what counts as a download":  {"/manual/c#what-counts-as-a-download", "/manual/c#download-counts"},
		"restoring":                  {"/manual/b#restore"},
		"recovery":                   {"/manual/b#restore"},
		"restore on Tuesday":         {"/manual/b#restore"},
		"ackup":                      nil,
		"hidden":                     nil,
		"the":                        nil,
	} {
		var got []string
		for _, m := range b.search(query, 5) {
			got = append(got, m.Href)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q found %v, want %v", query, got, want)
		}
	}
}

func TestSearchListsGuidesFirst(t *testing.T) {
	b := bookOf(t, map[string]string{
		"reference/a.md":     "# Backups\n## Backup files\n## Flags\nA bucket is missing its files.",
		"guides/b.md":        "# Daily\nA backup.\n## Try a backup\n## Next\nA backup in a bucket. Is one missing?",
		"troubleshooting.md": "# Troubleshooting\n## A bucket is missing",
	})
	for name, c := range map[string]struct {
		query string
		limit int
		want  string
	}{
		"also before better matches": {"backup", 8, "guides/b#try-a-backup guides/b guides/b#next reference/a reference/a#backup-files reference/a#flags"},
		"other pages keep half":      {"backup", 4, "guides/b#try-a-backup guides/b reference/a reference/a#backup-files"},
		"a single place":             {"backup", 1, "guides/b#try-a-backup"},
		"unused places go to others": {"files", 2, "reference/a#backup-files reference/a#flags"},
		"a pasted error":             {"a bucket is missing", 8, "troubleshooting#a-bucket-is-missing reference/a#flags guides/b#next"},
	} {
		t.Run(name, func(t *testing.T) {
			var got []string
			for _, m := range b.search(c.query, c.limit) {
				got = append(got, strings.TrimPrefix(m.Href, root))
			}
			if want := strings.Fields(c.want); !slices.Equal(got, want) {
				t.Errorf("%q found %v, want %v", c.query, got, want)
			}
		})
	}
}
