package serverconfig

import (
	"html"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/protocol/container"
	"github.com/tallygate/tallygate/routing/releases/versioning"
	"github.com/tallygate/tallygate/routing/table"
)

// realm is the token server for a repository.
type realm struct{ url, service string }

// noToken satisfies clients that ask for a token for a registry that requires none.
const noToken = `{"token":"none"}`

// image adds the images of a rule. Clients request a token for the name in their command, but the registry requires a token for its
// own name of the image, so the configuration redirects token requests with the scope rewritten.
func (w *writer) image(s *site, r *table.Rule) {
	names := r.ImageRegexp()
	img := image{about: r.String(), expr: "^/v2/(" + names + ")/((?:manifests|blobs|referrers)/[^/]+|tags/list)$"}
	name := "$1"
	if c := r.Collection; r.Package == nil {
		if strings.Contains(c.Pattern, "/") || strings.Contains(c.Pattern, "**") {
			name = "$1/" // the slash tells container.Upstream that the name includes a namespace
		}
	} else {
		name = r.Package.Image.Repository
	}
	img.registry, img.repository = container.Upstream(r, name)
	img.repository = strings.TrimSuffix(img.repository, "/")
	_, host, _ := strings.Cut(img.registry, "://")
	if r.MayNeedCredentials() {
		w.differ(img.about, "only public images can be pulled; private ones must be pulled from "+host)
	}

	known, cached := w.realms[img.registry]
	if !cached {
		var err error
		repository := img.repository
		if strings.Contains(repository, "$") {
			repository = ""
		}
		if known.url, known.service, err = w.opts.TokenServer(w.ctx, img.registry, repository); err != nil {
			w.differ(img.about, host+" did not respond, so it is unknown whether pulls need a token; export again when it does")
		}
		w.realms[img.registry] = known
	}
	scope := "^/token[?](?:.*&)?scope=repository(?::|%3[Aa])(" + encodedNames.Replace(names) + ")(?::|%3[Aa])"
	if known.url != "" {
		img.token = true
		sep := "?"
		if strings.Contains(known.url, "?") {
			sep = "&"
		}
		s.tokens = append(s.tokens, response{
			about: "token for " + img.about, expr: scope, code: found,
			text: known.url + sep + "service=" + url.QueryEscape(known.service) + "&scope=repository:" + img.repository + ":pull",
		})
	} else {
		s.tokens = append(s.tokens, response{about: "token for " + img.about, expr: scope, code: "200", text: noToken})
	}
	for _, withdrawal := range withdrawals(r) {
		expr := "^/v2/(?:" + names + ")/manifests/(?:[A-Za-z][^/]*[-_])?" + stoppedVersions(r.Package, withdrawal) + "(?:[-_].*)?$"
		s.images = append(s.images, image{about: img.about, expr: expr, gone: goneText(r.Package, withdrawal)})
		w.differ(img.about, "tags such as latest may lead to withdrawn versions, and pre-releases of these get 410")
	}
	s.images = append(s.images, img)
}

// stoppedVersions returns an expression for the withdrawn version of an image and its builds, such as 4.0.19.2979.
func stoppedVersions(p *catalog.Package, w *catalog.Withdrawal) string {
	versions := []string{versionExpr(w.Version)}
	for _, tag := range slices.Sorted(maps.Keys(w.Digests)) {
		build := versionExpr(versioning.OfTag(tag))
		isBuild := versioning.Stops(p, w, tag) && !versioning.Covers(p, w.Version, tag)
		if isBuild && !slices.Contains(versions, build) {
			versions = append(versions, build)
		}
	}
	return "(?:" + strings.Join(versions, "|") + ")"
}

// encodedNames adapts a regular expression for image names, so that it matches the names as they are encoded in a query.
var encodedNames = strings.NewReplacer("[^/]+", "[^/%&]+", ".+", "[^&]+", "/", "(?:/|%2[Ff])")

func quote(s string) string { return regexp.QuoteMeta(url.PathEscape(s)) }

// projectPage returns the page of a Python project (PEP 503), in one line.
func projectPage(project string, files []catalog.PythonFile) string {
	var b strings.Builder
	b.WriteString("<!DOCTYPE html>")
	for _, f := range files {
		// Link to this server rather than to the file's own URL, so that the download is logged.
		link := "/simple/" + project + "/" + url.PathEscape(f.FileName)
		if f.Hash != "" {
			link += "#" + f.HashType + "=" + f.Hash
		}
		b.WriteString("<a href='" + html.EscapeString(link) + "'")
		if f.RequiresPython != "" {
			b.WriteString(" data-requires-python='" + html.EscapeString(f.RequiresPython) + "'")
		}
		b.WriteString(">" + html.EscapeString(f.FileName) + "</a><br>")
	}
	return strings.ReplaceAll(b.String(), "$", "&#36;")
}

// projects returns the response with the list of a host's Python projects.
func projects(h *table.Host) response {
	page := "<!DOCTYPE html>"
	for r := range h.PythonProjects() {
		page += "<a href='/simple/" + r.Package.Index.Project + "/'>" + r.Package.Index.Project + "</a><br>"
		if len(page) > maxNginxText {
			page = "" // installers don't need it
			break
		}
	}
	return response{about: "list of Python projects", expr: "^/simple/?(?:[?]|$)", code: "200", text: page}
}
