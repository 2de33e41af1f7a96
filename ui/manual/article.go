package manual

import (
	"cmp"
	"fmt"
	"html/template"
	"io/fs"
	"iter"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
	"github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/text"
)

// article is a rendered file of the manual.
type article struct {
	Title    string
	Href     string
	Body     template.HTML
	Sections []*section

	file string // below docs
}

// section is a heading, and what follows it until the next one.
type section struct {
	Title  string
	Anchor string
	Level  int

	heading, words string // the title and the text for the search, see [wordsOf]

	links []string // paths on a node, and other URLs
}

// isGuide reports whether the article walks through a task. The troubleshooting page counts as a guide, so that a pasted error
// finds its remedy ahead of guides that happen to contain the same words.
func (a *article) isGuide() bool {
	return strings.HasPrefix(a.file, "guides/") || a.file == "troubleshooting.md"
}

// Outline returns the main sections, if there are enough for a list.
func (a *article) Outline() (main []*section) {
	for _, s := range a.Sections {
		if s.Level == 2 {
			main = append(main, s)
		}
	}
	if len(main) < 3 {
		return nil
	}
	return main
}

var markdown = parser.New(parser.WithExtensions(
	extension.NewTableParser(),
	extension.NewStrikethroughParser(),
	extension.NewLinkifyParser(),
))

// renderer leaves out HTML and links to scripts. It aligns cells with attributes, because [page.Policy] blocks styles.
var renderer = html.New(html.WithExtensions(
	extension.NewTableHTMLRenderer(extension.WithTableCellAlignMethod(extension.TableCellAlignAttribute)),
	extension.NewStrikethroughHTMLRenderer(),
))

// accessible rewrites the rendered HTML so that tables and code can be scrolled with the keyboard, and screen readers don't
// announce empty headers. It only matches real tags, because the renderer escapes angle brackets in text.
var accessible = strings.NewReplacer(
	"<table>", `<div class="scroll" tabindex="0" role="group" aria-label="Table"><table>`,
	"</table>", "</table></div>",
	"<pre>", `<pre tabindex="0">`,
	"<th></th>", "<td></td>",
	`<th align="right"></th>`, "<td></td>",
)

func readArticle(files fs.FS, file string) (*article, error) {
	source, err := fs.ReadFile(files, file)
	if err != nil {
		return nil, err
	}
	document := markdown.Parse(source)

	a := &article{Href: hrefOf(file), file: file}
	current, anchors := new(section), anchorSet{}
	for n := range descendants(document) {
		switch n := n.(type) {
		case *ast.Heading:
			title := plainText(n, source)
			current = &section{Title: title, Anchor: anchorOnNode(anchors.add(title)), Level: n.Level}
			current.heading, current.words = wordsOf(title), wordsOf(textBelow(n, source))
			n.SetAttribute("id", text.NewMultiLineValue(current.Anchor, text.IdentityDecoder))
			a.Sections = append(a.Sections, current)
			a.Title = cmp.Or(a.Title, title)
		case *ast.Link:
			link := resolve(files, file, n.Destination.Value(source))
			n.Destination = text.NewSingleLineValue(link, text.IdentityDecoder)
			current.links = append(current.links, link)
		case *ast.Image:
			n.Destination = text.NewSingleLineValue(resolve(files, file, n.Destination.Value(source)), text.IdentityDecoder)
		}
	}

	var body strings.Builder
	if err := renderer.Render(&body, source, document); err != nil {
		return nil, fmt.Errorf("render %s: %w", file, err)
	}
	a.Body = template.HTML(accessible.Replace(body.String())) // the renderer has escaped it
	return a, nil
}

// descendants returns a node and all nodes in it, in the order of the text.
func descendants(parent ast.Node) iter.Seq[ast.Node] {
	return func(yield func(ast.Node) bool) {
		_ = ast.Walk(parent, func(n ast.Node, entering bool) (ast.WalkStatus, error) { // only the function could fail
			if entering && !yield(n) {
				return ast.WalkStop, nil
			}
			return ast.WalkContinue, nil
		})
	}
}

// textBelow returns the text between a heading and the next one.
func textBelow(heading ast.Node, source []byte) string {
	var blocks []string
	for n := heading.NextSibling(); n != nil && n.Kind() != ast.KindHeading; n = n.NextSibling() {
		blocks = append(blocks, plainText(n, source))
	}
	return strings.Join(blocks, " ")
}

// plainText returns what a reader sees of a node.
func plainText(parent ast.Node, source []byte) string {
	var b strings.Builder
	for n := range descendants(parent) {
		if _, ok := n.(ast.BlockNode); ok {
			b.WriteByte(' ')
		}

		switch n := n.(type) {
		case *ast.Text:
			b.WriteString(n.Value.Value(source))
			if n.SoftLineBreak() || n.HardLineBreak() {
				b.WriteByte(' ')
			}
		case *ast.CodeSpan:
			b.WriteString(n.Value.Value(source))
		case *ast.AutoLink:
			b.WriteString(n.Label.Value(source))
		case *ast.CodeBlock:
			b.Write(n.Value.Bytes(source))
		}
	}
	return strings.TrimSpace(b.String())
}
