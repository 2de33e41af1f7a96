package manage

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/ui/badge"
	"github.com/tallygate/tallygate/ui/page"
)

// badgePage is the form that designs a badge for a package.
type badgePage struct {
	page.Layout
	Package *catalog.Package

	Kinds                              []badgeKind
	Kind                               badgeKind
	Styles                             []badge.Style
	Shape                              badge.Style
	Color, LabelColor, Logo, LogoColor string
	Colors                             []string // suggested names

	Preview  string   // URL of the image on this listener
	Unknown  []string // messages about invalid colors and logos
	Snippets []page.Command
}

// badgeKind is a statistic that badges can show.
type badgeKind struct {
	Name   string // in the form
	Path   string // first part of its address
	Sender string // counts only these downloads; empty: all
	Source string // shows the public count with this ID; empty: the gateway's count
	Label  string
	Alt    string // alternative text of the image
}

var badgeKinds = []badgeKind{
	{Name: "installs-badge", Path: "installs-badge", Label: "Downloads", Alt: "downloads"},
	{Name: "installs-by-people", Path: "installs-badge", Sender: report.Person, Label: "Downloads by people", Alt: "downloads by people"},
	{Name: "installs-by-automation", Path: "installs-badge", Sender: report.Automation, Label: "Downloads by automation", Alt: "downloads by automation"},
	{Name: "company-badge", Path: "company-badge", Label: "Companies per month", Alt: "companies"},
}

// badgeKindsOf returns the kinds of a package's badges: the gateway's, and one for each source of public counts.
func (s *handler) badgeKindsOf(p *catalog.Package) []badgeKind {
	kinds := slices.Clone(badgeKinds)
	for _, c := range s.opts.Counters.Shown(p) {
		kinds = append(kinds, badgeKind{
			Name: c.ID(), Path: "installs-badge", Source: c.ID(),
			Label: c.Name + " (" + c.Of + ")", Alt: "downloads from " + c.Name,
		})
	}
	return kinds
}

// previewPath is the prefix of badge URLs on this listener.
const previewPath = "/badge/preview"

func (s *handler) badge(w http.ResponseWriter, r *http.Request, user *catalog.User) error {
	v := r.URL.Query()
	p, err := page.VisiblePackage(s.Catalog(), user, v.Get("package"))
	if err != nil {
		return err
	}

	page := badgePage{
		Layout:  s.PackageLayout(r, user, "Badge for "+display.PackageName(p), p, page.PartBadge),
		Package: p,
		Kinds:   s.badgeKindsOf(p), Kind: badgeKinds[0], Styles: badge.Styles(), Shape: badge.Flat, Colors: badge.ColorNames(),
		Color: clean(v, "color"), LabelColor: clean(v, "label-color"),
		Logo: clean(v, "logo"), LogoColor: clean(v, "logo-color"),
	}
	page.Kind = cmp.Or(slicesx.Find(page.Kinds, func(k badgeKind) bool { return k.Name == v.Get("kind") }), page.Kind)
	if style, ok := badge.ParseStyle(v.Get("style")); ok {
		page.Shape = style
	}
	page.checkColors()

	path := page.address()
	page.Preview = previewPath + path
	page.Snippets = snippets(s.Gateway.URL(path), page.Kind.Alt, p.Website)
	return s.Render(w, r, http.StatusOK, "badge.gohtml", page)
}

func clean(v url.Values, name string) string { return strings.TrimSpace(v.Get(name)) }

// address returns the badge's path on the base domain, without default values.
func (p *badgePage) address() string {
	var pairs [][2]string
	add := func(name, value string) {
		if value != "" {
			pairs = append(pairs, [2]string{name, value})
		}
	}

	add("sender", p.Kind.Sender)
	add("source", p.Kind.Source)
	if p.Shape != badge.Flat {
		add("style", string(p.Shape))
	}
	add("color", p.Color)
	add("label-color", p.LabelColor)
	add("logo", p.Logo)
	if p.Logo != "" {
		add("logo-color", p.LogoColor)
	}

	return display.URL("/package/"+p.Kind.Path+"/"+url.PathEscape(p.Package.ID), pairs)
}

func (p *badgePage) checkColors() {
	for _, c := range []struct{ what, value string }{
		{"color", p.Color}, {"label color", p.LabelColor}, {"logo color", p.LogoColor},
	} {
		if c.value != "" && !badge.IsColor(c.value) {
			p.Unknown = append(p.Unknown, "The "+c.what+" “"+c.value+"” is not valid, so the default is used. Try a name, #07c or hsl(210, 90%, 40%).")
		}
	}

	if p.Logo != "" {
		if _, ok := badge.FindLogo(p.Logo); !ok {
			p.Unknown = append(p.Unknown, "There is no logo “"+p.Logo+"”. Use a name from simpleicons.org whose license allows commercial use and changes.")
		}
	}
}

// snippets returns the code that embeds a badge in several kinds of pages, with a link to the
// website if there is one.
func snippets(image, alt, website string) []page.Command {
	markdown := "![" + alt + "](" + image + ")"
	html := `<img alt="` + alt + `" src="` + htmlText(image) + `">`
	rest := ".. image:: " + image + "\n   :alt: " + alt
	if website != "" {
		// Spaces and parentheses would end the link in Markdown.
		target := strings.NewReplacer(" ", "%20", "(", "%28", ")", "%29").Replace(website)
		markdown = "[" + markdown + "](" + target + ")"
		html = `<a href="` + htmlText(website) + `">` + html + "</a>"
		rest += "\n   :target: " + website
	}

	return []page.Command{
		{ID: "badge-markdown", Label: "Markdown", Text: markdown},
		{ID: "badge-html", Label: "HTML", Text: html},
		{ID: "badge-rest", Label: "reStructuredText", Text: rest},
		{ID: "badge-image", Label: "Image URL", Text: image},
	}
}

// htmlText escapes the value of an HTML attribute.
func htmlText(s string) string {
	return strings.NewReplacer("&", "&amp;", `"`, "&quot;", "<", "&lt;", ">", "&gt;").Replace(s)
}

// badgePreview serves the public badge on this listener, because the content security policy
// blocks images of other hosts.
func (s *handler) badgePreview(w http.ResponseWriter, r *http.Request, _ *catalog.User) error {
	http.StripPrefix(previewPath, s.opts.Badges).ServeHTTP(&previewWriter{ResponseWriter: w}, r)
	return nil
}

// previewWriter replaces the public caching and sharing headers of badges with the admin pages' headers.
type previewWriter struct {
	http.ResponseWriter
	begun bool
}

func (w *previewWriter) WriteHeader(status int) {
	if !w.begun {
		w.begun = true
		h := w.Header()
		h.Set("Cache-Control", "no-store")
		h.Set("Content-Security-Policy", "default-src 'none'; img-src data:; sandbox")
		h.Set("Cross-Origin-Resource-Policy", "same-origin")
		h.Del("Access-Control-Allow-Origin")
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *previewWriter) Write(b []byte) (int, error) {
	if !w.begun {
		w.WriteHeader(http.StatusOK)
	}
	return w.ResponseWriter.Write(b)
}
