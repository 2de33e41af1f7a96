package manual

import (
	"io/fs"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// repository is the base URL for links to files that aren't part of the manual.
const repository = "https://github.com/tallygate/tallygate/blob/HEAD/"

// hrefOf returns the URL path at which a node serves a file. The file's name is relative to the docs folder.
func hrefOf(file string) string {
	if file == indexFile {
		return root
	}
	return root + strings.TrimSuffix(file, ".md")
}

// resolve converts a link in a Markdown file to its URL in the served manual. Links to files outside the manual go to GitHub.
func resolve(files fs.FS, file, link string) string {
	u, err := url.Parse(link)
	if err != nil || u.Scheme != "" || u.Host != "" {
		return link
	}
	if u.Path == "" {
		return withAnchor("", anchorOnNode(u.Fragment))
	}

	target := path.Join("docs", path.Dir(file), u.Path)
	inManual, isBelowDocs := strings.CutPrefix(target, "docs/")
	info, err := fs.Stat(files, inManual)
	if !isBelowDocs || err != nil || info.IsDir() {
		return withAnchor(repository+target, u.Fragment)
	}
	return withAnchor(hrefOf(inManual), anchorOnNode(u.Fragment))
}

func withAnchor(href, anchor string) string {
	if anchor == "" {
		return href
	}
	return href + "#" + anchor
}

// anchorSet has the anchors of one file.
type anchorSet map[string]bool

// add returns the anchor that GitHub gives a heading: its text in lower case, with hyphens for spaces and
// without other punctuation, and with a number if the file already has that anchor.
func (taken anchorSet) add(heading string) string {
	slug := strings.Map(func(r rune) rune {
		switch {
		case r == ' ' || r == '-':
			return '-'
		case unicode.In(r, unicode.Letter, unicode.Mark, unicode.Digit, unicode.Pc):
			return unicode.ToLower(r)
		}
		return -1
	}, heading)

	anchor := slug
	for i := 1; taken[anchor]; i++ {
		anchor = slug + "-" + strconv.Itoa(i)
	}
	taken[anchor] = true
	return anchor
}

// layoutIDs are the IDs that the layout, scripts or styles of all pages use, and that could also be headings.
var layoutIDs = []string{"help", "kept", "main", "move", "question", "search", "steps", "suggestions"}

// anchorOnNode returns GitHub's anchor, or another one if the layout has taken it.
func anchorOnNode(anchor string) string {
	if slices.Contains(layoutIDs, anchor) {
		return anchor + "-section"
	}
	return anchor
}
