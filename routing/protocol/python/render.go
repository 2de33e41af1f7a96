package python

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"html"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/tallygate/tallygate/cluster/lib/httpheader"
	"github.com/tallygate/tallygate/routing/table"
)

// projectPath returns the path of a project's page. The name is normalized, so it needs no
// escaping.
func projectPath(project string) string { return "/simple/" + project + "/" }

// link returns the path of a file on the gateway.
func link(project, name string) string { return projectPath(project) + url.PathEscape(name) }

// linkWithHash returns a file's link on a page. Links in JSON need the fragment too: without it, older versions of pipenv
// download the files of all platforms to compute their hashes.
func linkWithHash(project string, f *file) string {
	return strings.TrimSuffix(link(project, f.Name)+"#"+f.Hashes.preferred(), "#")
}

// renderHTML renders a project's page according to PEP 503, with the attributes of PEP 592, 658, 714 and 740, and the size and
// time of PEP 700. The metadata attribute is written under both its old and its new name, as PEP 714 recommends.
func renderHTML(p *page) []byte {
	var b strings.Builder
	b.Grow(512 + 400*len(p.Files))
	b.WriteString("<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n")
	meta := func(name, content string) {
		if content != "" {
			b.WriteString("<meta name=\"" + name + "\" content=\"" + html.EscapeString(content) + "\">\n")
		}
	}
	attribute := func(name, value string) { b.WriteString(" " + name + "=\"" + html.EscapeString(value) + "\"") }
	meta("pypi:repository-version", p.Meta.APIVersion)
	meta("pypi:project-status", p.Status.Status)
	meta("pypi:project-status-reason", p.Status.Reason)
	title := "Links for " + html.EscapeString(p.Name)
	b.WriteString("<title>" + title + "</title>\n</head>\n<body>\n<h1>" + title + "</h1>\n")
	for _, f := range p.Files {
		b.WriteString("<a")
		attribute("href", linkWithHash(p.Name, f))
		if f.RequiresPython != "" {
			attribute("data-requires-python", f.RequiresPython)
		}
		if f.Metadata != nil {
			value := cmp.Or(f.Metadata.detail.preferred(), "true")
			attribute("data-core-metadata", value)
			attribute("data-dist-info-metadata", value)
		}
		if f.Yanked.set {
			attribute("data-yanked", f.Yanked.detail)
		}
		if f.GPGSig != nil {
			attribute("data-gpg-sig", strconv.FormatBool(*f.GPGSig))
		}
		if f.Size != nil {
			attribute("data-size", strconv.FormatInt(*f.Size, 10))
		}
		if f.UploadTime != "" {
			attribute("data-upload-time", f.UploadTime)
		}
		if f.Provenance != "" {
			attribute("data-provenance", f.Provenance)
		}
		b.WriteString(">" + html.EscapeString(f.Name) + "</a><br>\n")
	}
	b.WriteString("</body>\n</html>\n")
	return []byte(b.String())
}

// renderJSON renders a project's page according to PEP 691.
func renderJSON(p *page) []byte {
	served := *p
	served.Files = make([]*file, len(p.Files))
	for i, f := range p.Files {
		served.Files[i] = new(*f)
		served.Files[i].URL = linkWithHash(p.Name, f)
	}
	return marshal(served)
}

// listHTML renders the list of projects according to PEP 503.
func listHTML(rules iter.Seq[*table.Rule]) []byte {
	var b strings.Builder
	b.WriteString("<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n" +
		"<meta name=\"pypi:repository-version\" content=\"1.0\">\n<title>Simple index</title>\n</head>\n<body>\n")
	for rule := range rules {
		name := rule.Package.Index.Project
		b.WriteString("<a href=\"" + projectPath(name) + "\">" + name + "</a><br>\n")
	}
	b.WriteString("</body>\n</html>\n")
	return []byte(b.String())
}

// listJSON renders the list of projects according to PEP 691.
func listJSON(rules iter.Seq[*table.Rule]) []byte {
	type project struct {
		Name string `json:"name"`
	}
	out := struct {
		Meta     meta      `json:"meta"`
		Projects []project `json:"projects"`
	}{meta{"1.0"}, []project{}}
	for rule := range rules {
		out.Projects = append(out.Projects, project{rule.Package.Index.Project})
	}
	return marshal(out)
}

// body is the body of a response, uncompressed and compressed, with the entity tags.
type body struct {
	plain, gzipped       []byte // gzipped is nil if it isn't smaller
	etag, gzipTag        string // strong: equal tags, equal bytes (RFC 9110 section 8.8.1)
	length, gzippedBytes string
}

// compressFrom is the size from which a body is compressed, in bytes. Smaller ones fit into one
// packet.
const compressFrom = 1400

func newBody(plain []byte) *body {
	sum := sha256.Sum256(plain)
	tag := hex.EncodeToString(sum[:16])
	b := &body{plain: plain, etag: `"` + tag + `"`, length: strconv.Itoa(len(plain))}
	if len(plain) < compressFrom {
		return b
	}
	var z bytes.Buffer
	zw, _ := gzip.NewWriterLevel(&z, gzip.DefaultCompression) // the level is valid
	_, _ = zw.Write(plain)                                    // a buffer accepts everything
	_ = zw.Close()
	if z.Len() < len(plain) {
		b.gzipped, b.gzipTag, b.gzippedBytes = bytes.Clone(z.Bytes()), `"`+tag+`-gzip"`, strconv.Itoa(z.Len())
	}
	return b
}

// bytes returns the approximate memory of a body.
func (b *body) bytes() int64 { return int64(len(b.plain) + len(b.gzipped) + 256) }

// write responds to r with the body, or with 304 if the client already has it, and returns the
// status. HEAD and 304 responses have the same headers as GET.
func (b *body) write(w http.ResponseWriter, r *http.Request, f format) int {
	h := w.Header()
	data, tag, length := b.plain, b.etag, b.length
	if b.gzipped != nil && httpheader.AcceptsGzip(r.Header) {
		data, tag, length = b.gzipped, b.gzipTag, b.gzippedBytes
		h.Set("Content-Encoding", "gzip")
	}
	h.Set("Content-Type", f.contentType())
	h.Set("Etag", tag)
	h.Set("Vary", "Accept, Accept-Encoding")
	h.Set("X-Content-Type-Options", "nosniff")
	if matchesTag(r.Header["If-None-Match"], tag) {
		h.Del("Content-Encoding") // the response has no body
		w.WriteHeader(http.StatusNotModified)
		return http.StatusNotModified
	}
	h.Set("Content-Length", length)
	w.WriteHeader(http.StatusOK)
	if r.Method != http.MethodHead {
		_, _ = w.Write(data) // fails only if the client has disconnected
	}
	return http.StatusOK
}

// matchesTag reports whether If-None-Match contains tag, by weak comparison (RFC 9110 section
// 13.1.2).
func matchesTag(lines []string, tag string) bool {
	for _, line := range lines {
		for item := range strings.SplitSeq(line, ",") {
			item = strings.TrimSpace(item)
			if item == "*" || strings.TrimPrefix(item, "W/") == tag {
				return true
			}
		}
	}
	return false
}

// format is one of the serializations of the simple API (PEP 691).
type format uint8

const (
	noFormat   format = iota
	jsonV1            // application/vnd.pypi.simple.v1+json
	htmlV1            // application/vnd.pypi.simple.v1+html
	legacyHTML        // text/html: the same bytes as htmlV1
)

// formats are the supported media types. Requests for "latest" get the newest supported version,
// with its number in Content-Type.
var formats = map[string]format{
	"application/vnd.pypi.simple.v1+json":     jsonV1,
	"application/vnd.pypi.simple.latest+json": jsonV1,
	"application/vnd.pypi.simple.v1+html":     htmlV1,
	"application/vnd.pypi.simple.latest+html": htmlV1,
	"text/html": legacyHTML,
}

// contentType returns the Content-Type of a format.
func (f format) contentType() string {
	switch f {
	case jsonV1:
		return "application/vnd.pypi.simple.v1+json"
	case htmlV1:
		return "application/vnd.pypi.simple.v1+html; charset=utf-8"
	default:
		return "text/html; charset=utf-8"
	}
}

// Limits for the Accept header.
const (
	maxAcceptBytes  = 4096
	maxAcceptRanges = 64
)

// How specific a media range is. The most specific one determines a format's quality (RFC 9110
// section 12.5.1).
const (
	byNothing = iota
	byAny     // */*
	byType    // text/*
	byName
)

// negotiate selects a format from the Accept header lines, or noFormat if the client accepts
// none. Among formats with the same weight, one that is named explicitly is preferred, then
// JSON. A client that accepts anything gets text/html, which browsers and old installers expect
// (PEP 691).
func negotiate(accept []string) format {
	line := strings.Join(accept, ",")
	if strings.TrimSpace(line) == "" {
		return legacyHTML
	}
	line = line[:min(len(line), maxAcceptBytes)]
	var quality [legacyHTML + 1]int
	var precision [legacyHTML + 1]int
	n := 0
	for item := range strings.SplitSeq(line, ",") {
		if n++; n > maxAcceptRanges {
			break
		}
		name, params, _ := strings.Cut(item, ";")
		name = strings.ToLower(strings.TrimSpace(name))
		q := httpheader.Quality(params)
		set := func(f format, p int) {
			// A format can be requested as "latest" and by its version. The higher quality wins.
			if p > precision[f] || p == precision[f] && q > quality[f] {
				quality[f], precision[f] = q, p
			}
		}
		switch {
		case name == "*/*" || name == "*": // Java sends a bare "*"
			set(jsonV1, byAny)
			set(htmlV1, byAny)
			set(legacyHTML, byAny)
		case name == "application/*":
			set(jsonV1, byType)
			set(htmlV1, byType)
		case name == "text/*":
			set(legacyHTML, byType)
		case formats[name] != noFormat:
			set(formats[name], byName)
		}
	}
	best := noFormat
	for _, f := range []format{jsonV1, htmlV1, legacyHTML} {
		switch {
		case quality[f] == 0:
		case best == noFormat, quality[f] > quality[best]:
			best = f
		case quality[f] == quality[best] && precision[f] > precision[best]:
			best = f
		case quality[f] == quality[best] && precision[f] == byAny && precision[best] == byAny:
			best = f
		}
	}
	return best
}

// acceptable lists the supported media types, for clients that accept none of them.
const acceptable = "This index is available as application/vnd.pypi.simple.v1+json, " +
	"application/vnd.pypi.simple.v1+html and text/html. Request one of them in the Accept header."
