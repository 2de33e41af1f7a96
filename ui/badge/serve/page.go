package serve

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/badge"
)

// Caches may serve an old badge while they fetch a new one, and for a week if the node can't be
// reached.
const (
	cacheKnown   = "public, max-age=300, stale-while-revalidate=3600, stale-if-error=604800"
	cacheUnknown = "public, max-age=30"
)

// look has everything that determines the drawn badge.
type look struct {
	label, message string
	params
}

// image is a drawn badge.
type image struct {
	svg []byte
	tag string // ETag
}

// byID returns the requested package, or nil.
func byID(c Catalog, r *http.Request) *catalog.Package { return c.Package(r.PathValue("id")) }

// byName passes over private images, because a name can be guessed. The READMEs of released versions keep a package's former name.
func byName(c Catalog, r *http.Request) *catalog.Package {
	owner, name := r.PathValue("owner"), r.PathValue("name")
	for _, find := range []func(string, catalog.PackageType, string) *catalog.Package{c.PackageByName, c.PackageByFormerName} {
		for _, typ := range packageTypes(r.URL.Query()) {
			p := find(owner, typ, name)
			if p != nil && (p.Image == nil || !p.Image.MayNeedCredentials()) {
				return p
			}
		}
	}
	return nil
}

// page serves badges of a kind. Like shields.io, it also responds to errors with an image,
// because a page wouldn't show anything else.
func (b *Badges) page(k kind, find func(Catalog, *http.Request) *catalog.Package) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		query := r.URL.Query()
		l, cache, answer := look{params: parseParams(query)}, cacheKnown, answerKnown
		pkg := find(b.catalog(), r)
		if pkg == nil {
			b.writeNotFound(w, r, "package", l.params)
			return
		}

		if source := query.Get("source"); source != "" && k == installs {
			f, ok := b.sourceFigure(pkg, source)
			if !ok {
				b.writeNotFound(w, r, "source", l.params)
				return
			}
			l.label, l.message = b.sourceLabel(pkg, f.Counter), sourceMessage(f)
		} else {
			k := k.sentBy(query.Get("sender"))
			l.label = labels[k]
			if f := b.figures.get(r.Context(), key{pkg.ID, k}); f != nil {
				l.message = k.message(f)
				if f.Partial {
					cache = cacheUnknown
				}
			}
		}

		if l.message == "" {
			l.message, l.color, cache, answer = "unknown", "inactive", cacheUnknown, answerUnknown
		}
		b.metrics.served.WithLabelValues(answer).Inc()
		b.write(w, r, http.StatusOK, cache, l)
	})
}

// writeNotFound sends a badge that says what doesn't exist.
func (b *Badges) writeNotFound(w http.ResponseWriter, r *http.Request, what string, p params) {
	b.metrics.served.WithLabelValues(answerNotFound).Inc()
	p.color, p.labelColor, p.logo = "red", "", ""
	b.write(w, r, http.StatusNotFound, cacheUnknown, look{label: "404", message: what + " not found", params: p})
}

// write sends a badge.
func (b *Badges) write(w http.ResponseWriter, r *http.Request, status int, cache string, l look) {
	drawn, ok := b.drawn.Get(l)
	if !ok {
		drawn = draw(l)
		b.drawn.Add(l, drawn)
	}
	h := w.Header()
	h.Set("Content-Type", "image/svg+xml;charset=utf-8")
	h.Set("Cache-Control", cache)
	h.Set("X-Content-Type-Options", "nosniff")
	// An image needs no permissions. If the badge is opened directly, it must not act as a page
	// of this host.
	h.Set("Content-Security-Policy", "default-src 'none'; img-src data:; style-src 'unsafe-inline'; sandbox")
	h.Set("Access-Control-Allow-Origin", "*")
	h.Set("Cross-Origin-Resource-Policy", "cross-origin")
	if status == http.StatusOK {
		h.Set("ETag", drawn.tag)
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(drawn.svg)) // answers HEAD and If-None-Match, too
		return
	}
	h.Set("Content-Length", strconv.Itoa(len(drawn.svg)))
	w.WriteHeader(status)
	_, _ = w.Write(drawn.svg) // fails only when the client has gone
}

// draw returns the image. Its ETag is the same on every node.
func draw(l look) image {
	shown := badge.Badge{Label: l.label, Message: l.message, Color: l.color, LabelColor: l.labelColor, Style: l.style}
	if logo, ok := badge.FindLogo(l.logo); ok {
		shown.Logo = logo.URL(l.logoColor, l.style)
	}
	svg := shown.SVG()
	sum := sha256.Sum256(svg)
	return image{svg, `"` + base64.RawURLEncoding.EncodeToString(sum[:12]) + `"`}
}

// params has the appearance parameters of a request. Like shields.io, it ignores invalid values.
type params struct {
	color, labelColor string
	logo, logoColor   string
	style             badge.Style
}

// maxParam is the maximum length of a parameter. Names of logos and colors are far shorter.
const maxParam = 64

// parseParams parses a query. Some parameters have two spellings, such as Tallygate's label-color and shields.io's labelColor.
// Tallygate's spelling takes precedence.
func parseParams(q url.Values) params {
	get := func(names ...string) string {
		for _, name := range names {
			if v := q.Get(name); v != "" && len(v) <= maxParam {
				return strings.Clone(v) // the value is cached, and must not keep a long query in memory
			}
		}
		return ""
	}
	p := params{
		color:      get("color"),
		labelColor: get("label-color", "labelColor"),
		logo:       get("logo"),
		logoColor:  get("logo-color", "logoColor"),
	}
	style, ok := badge.ParseStyle(get("style"))
	if !ok {
		style = badge.Flat
	}
	p.style = style
	return p
}

// packageTypes returns the types to search for a name: the requested one, or all.
func packageTypes(q url.Values) []catalog.PackageType {
	for _, name := range []string{"package-type", "packageType"} {
		if v := q.Get(name); v != "" {
			return []catalog.PackageType{catalog.PackageType(v)}
		}
	}
	return []catalog.PackageType{catalog.Docker, catalog.Python, catalog.File, catalog.NPM, catalog.Hackage, catalog.Event}
}
