package manual

import (
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/yuin/goldmark/v2/ast"
)

var repositoryFiles = os.DirFS("../..")

// glob returns the files of the repository that match patterns.
func glob(t *testing.T, patterns ...string) (files []string) {
	t.Helper()
	for _, pattern := range patterns {
		found, err := fs.Glob(repositoryFiles, pattern)
		require.NoError(t, err, pattern)
		require.NotEmpty(t, found, "files that match %s", pattern)

		files = append(files, found...)
	}
	return files
}

func readFile(t *testing.T, file string) []byte {
	t.Helper()
	content, err := fs.ReadFile(repositoryFiles, file)
	require.NoError(t, err)
	return content
}

var htmlLink = regexp.MustCompile(`<(?:a|img|source)\b[^>]*\s(?:href|src|srcset)="([^"]+)"`)

// onGitHub returns the links and anchors of a file of Markdown.
func onGitHub(source []byte) (links []string, anchors anchorSet) {
	anchors = anchorSet{}
	for n := range descendants(markdown.Parse(source)) {
		switch n := n.(type) {
		case *ast.Heading:
			anchors.add(plainText(n, source))
		case *ast.Link:
			links = append(links, n.Destination.Value(source))
		case *ast.Image:
			links = append(links, n.Destination.Value(source))
		case *ast.HTMLBlock:
			for _, match := range htmlLink.FindAllSubmatch(n.Value.Bytes(source), -1) {
				links = append(links, string(match[1]))
			}
		}
	}
	return links, anchors
}

func TestLinksWorkOnGitHub(t *testing.T) {
	anchors := map[string]anchorSet{} // by file
	for _, file := range glob(t, "README.md", "CONTRIBUTING.md", "CHANGELOG.md", "docs/*.md", "docs/*/*.md") {
		links, _ := onGitHub(readFile(t, file))
		for _, link := range links {
			u, err := url.Parse(link)
			if err != nil {
				t.Errorf("%s: %v", file, err)
				continue
			}
			if u.Scheme != "" {
				continue
			}

			target := file
			if u.Path != "" {
				target = path.Join(path.Dir(file), u.Path)
			}
			if _, err := fs.Stat(repositoryFiles, target); err != nil {
				t.Errorf("%s: %s leads to no file", file, link)
				continue
			}

			if u.Fragment == "" || path.Ext(target) != ".md" {
				continue
			}
			if anchors[target] == nil {
				_, anchors[target] = onGitHub(readFile(t, target))
			}
			if !anchors[target][u.Fragment] {
				t.Errorf("%s: %s leads to no heading", file, link)
			}
		}
	}
}

func TestLinksWorkOnANode(t *testing.T) {
	b := builtInBook(t)
	if files := glob(t, "docs/*.md", "docs/*/*.md"); len(files) != len(b.articles) {
		t.Errorf("docs has %d pages, and docs/docs.go embeds %d", len(files), len(b.articles))
	}

	for _, a := range b.articles {
		require.NotEmpty(t, a.Sections, "sections of %s", a.file)
		assert.Equal(t, 1, a.Sections[0].Level, "level of the first heading of %s, which must be its title", a.file)

		for _, s := range a.Sections {
			for _, link := range s.links {
				if strings.HasPrefix(link, "#") {
					link = a.Href + link
				}
				isPage := strings.HasPrefix(link, root) && path.Ext(link) != ".png"
				if isPage && !b.has(link) {
					t.Errorf("%s: %s leads nowhere", a.file, link)
				}
			}
		}
	}
}

func TestPagesLinkToSectionsThatExist(t *testing.T) {
	b, checked := builtInBook(t), 0
	link := regexp.MustCompile(`"(/manual/[\w/#.-]*)"`)
	for _, file := range glob(t, "ui/*/templates/*", "ui/*/*.go") {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		for _, match := range link.FindAllStringSubmatch(string(readFile(t, file)), -1) {
			checked++
			if !b.has(match[1]) {
				t.Errorf("%s: %s leads nowhere", file, match[1])
			}
		}
	}
	if checked < 10 {
		t.Errorf("only %d links were checked", checked)
	}
}

func builtInBook(t *testing.T) *book {
	t.Helper()
	b, err := builtIn()
	require.NoError(t, err)
	return b
}

// has reports whether a link leads to an article, and to a section if it has an anchor.
func (b *book) has(link string) bool {
	href, anchor, _ := strings.Cut(link, "#")
	a := b.at(href)
	return a != nil && (anchor == "" || slices.ContainsFunc(a.Sections, func(s *section) bool { return s.Anchor == anchor }))
}
