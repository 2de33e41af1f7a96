package main

import (
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/html"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// pages reads the admin pages of a demo as its operator.
type pages struct {
	t      *testing.T
	client *http.Client
	base   string
}

func signIn(t *testing.T, d *runningDemo) *pages {
	t.Helper()
	return signInWith(t, regexp.MustCompile(`http://\S+`).FindString(d.command(t, "user", "sign-in-link")))
}

func signInWith(t *testing.T, link string) *pages {
	t.Helper()
	base, _, _ := strings.Cut(link, "/sign-in/")
	_, secret, _ := strings.Cut(link, "secret=")

	jar, _ := cookiejar.New(nil) // never fails
	client := &http.Client{Jar: jar, Timeout: harness.Patience}
	resp, err := client.PostForm(base+"/sign-in/link", url.Values{"secret": {secret}})
	require.NoError(t, err)
	resp.Body.Close()
	return &pages{t, client, base}
}

func (p *pages) open(path string) *html.Node {
	p.t.Helper()
	resp, err := p.client.Get(p.base + path)
	require.NoError(p.t, err)
	defer resp.Body.Close()

	page, err := html.Parse(resp.Body)
	require.NoError(p.t, err, path)
	require.Equal(p.t, http.StatusOK, resp.StatusCode, "%s: status", path)

	return page
}

// panel returns the first panel of a class, with its figures.
func (p *pages) panel(page *html.Node, class string) *html.Node {
	p.t.Helper()
	panels := find(page, "."+class)
	if len(panels) == 0 {
		p.t.Fatalf("the page has no panel %s: %s", class, text(page, "main"))
	}
	return p.loaded(panels[0])
}

// loaded returns a panel with its figures. If they came too late for the page, it requests them as a browser does.
func (p *pages) loaded(panel *html.Node) *html.Node {
	p.t.Helper()
	if strings.HasPrefix(attribute(panel, "hx-trigger"), "load") {
		return p.open(attribute(panel, "hx-get"))
	}
	return panel
}

// find returns the elements at the end of a path of descendants. Each step is a tag, a .class or an [attribute].
func find(n *html.Node, path ...string) (found []*html.Node) {
	if len(path) == 0 {
		return []*html.Node{n}
	}

	for e := range n.Descendants() {
		if e.Type == html.ElementNode && matches(e, path[0]) {
			found = append(found, find(e, path[1:]...)...)
		}
	}
	return found
}

func matches(e *html.Node, step string) bool {
	switch step[0] {
	case '.':
		return slices.Contains(strings.Fields(attribute(e, "class")), step[1:])
	case '[':
		return attribute(e, strings.Trim(step, "[]")) != ""
	}
	return e.Data == step
}

func attribute(e *html.Node, name string) string {
	for _, a := range e.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}

// text returns the text of the first element at a path, or "".
func text(n *html.Node, path ...string) string {
	found := find(n, path...)
	if len(found) == 0 {
		return ""
	}

	var b strings.Builder
	for part := range found[0].Descendants() {
		if part.Type == html.TextNode {
			b.WriteString(part.Data)
		}
	}
	return strings.Join(strings.Fields(b.String()), " ")
}
