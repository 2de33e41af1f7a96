package python

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/html"
)

// parseJSON parses a project's JSON page. Relative links are resolved against base.
func parseJSON(data []byte, base *url.URL, project string) (*page, error) {
	p := &page{}
	if err := json.Unmarshal(data, p); err != nil {
		return nil, fmt.Errorf("%w: %w", errBadPage, err)
	}
	if p.Files == nil {
		return nil, fmt.Errorf("%w: the JSON has no files", errBadPage)
	}
	return p, p.clean(base, project)
}

// maxToken limits the length of a tag or text in an HTML page, in bytes.
const maxToken = 1 << 20

// parseHTML parses a project's HTML page (PEP 503): its anchors, <base> and the <meta> elements
// of PEP 629 and 792. Relative links are resolved against base.
//
// It reads tokens instead of building a tree: installers use anchors at any position, and deep
// nesting in a hostile page has no effect.
func parseHTML(data []byte, base *url.URL, project string) (*page, error) {
	p := &page{Meta: meta{"1.0"}}
	z := html.NewTokenizer(bytes.NewReader(data))
	z.SetMaxBuf(maxToken)
	var open *file // the link whose text is being read
	var baseHref string
	for z.Next() != html.ErrorToken {
		switch t := z.Token(); {
		case t.Type == html.TextToken && open != nil && len(open.Name) <= maxFileName:
			open.Name += t.Data
		case t.Type == html.EndTagToken && t.Data == "a":
			open = nil
		case t.Type != html.StartTagToken && t.Type != html.SelfClosingTagToken:
		case t.Data == "a":
			if open = fileOf(t); open.URL != "" {
				p.Files = append(p.Files, open)
			}
			if len(p.Files) > maxFiles {
				return nil, errTooManyFiles
			}
		case t.Data == "base":
			href, _ := attribute(t, "href")
			baseHref = cmp.Or(baseHref, href) // the first counts
		case t.Data == "meta":
			content, _ := attribute(t, "content")
			switch name, _ := attribute(t, "name"); name {
			case "pypi:repository-version":
				p.Meta.APIVersion = content
			case "pypi:project-status":
				p.Status.Status = content
			case "pypi:project-status-reason":
				p.Status.Reason = content
			}
		}
	}
	if err := z.Err(); !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w: %w", errBadPage, err)
	}
	if u, err := base.Parse(strings.TrimSpace(baseHref)); err == nil {
		base = u
	}
	for _, f := range p.Files {
		// Like installers, use the name in the URL. If that isn't a file name ("download?id=7"), use
		// the text of the link.
		f.Name = strings.TrimSpace(f.Name)
		if u := resolve(base, f.URL); u != nil && validFileName(lastSegment(u)) {
			f.Name = lastSegment(u)
		}
	}
	return p, p.clean(base, project)
}

// attribute returns an attribute of a tag. If its name is repeated, the first counts, as in browsers.
func attribute(t html.Token, name string) (value string, ok bool) {
	i := slices.IndexFunc(t.Attr, func(a html.Attribute) bool { return a.Key == name })
	if i < 0 {
		return "", false
	}
	return t.Attr[i].Val, true
}

// fileOf returns the file of an anchor, without its name.
func fileOf(a html.Token) *file {
	metadata := func(name string) *flagOr[hashes] {
		if value, ok := attribute(a, name); ok {
			return &flagOr[hashes]{value != "false", hashes{}.with(value)}
		}
		return nil
	}
	f := &file{Metadata: metadata("data-core-metadata"), OldMetadata: metadata("data-dist-info-metadata")}
	f.URL, _ = attribute(a, "href")
	f.RequiresPython, _ = attribute(a, "data-requires-python")
	f.Provenance, _ = attribute(a, "data-provenance")
	f.Yanked.detail, f.Yanked.set = attribute(a, "data-yanked") // an empty attribute also means yanked (PEP 592)
	if signed, _ := attribute(a, "data-gpg-sig"); signed == "true" || signed == "false" {
		f.GPGSig = new(signed == "true")
	}

	// PEP 700 defines the upload time and the size only for JSON, but indexes also write them in HTML, and installers read them
	// there.
	uploaded, _ := attribute(a, "data-upload-time")
	f.UploadTime = uploadTime(uploaded)
	size, _ := attribute(a, "data-size")
	if n, err := strconv.ParseInt(strings.TrimSpace(size), 10, 64); err == nil {
		f.Size = &n
	}
	return f
}

// timeLayouts are the forms of ISO 8601 that are read. A time without a zone is in UTC.
var timeLayouts = []string{time.RFC3339, "2006-01-02T15:04:05Z0700", "2006-01-02T15:04:05"}

// uploadTime returns a time in the form of PEP 700, or "" if it is invalid. Installers ignore an invalid time in HTML,
// but may reject it in JSON.
func uploadTime(text string) string {
	if text == "" {
		return ""
	}

	text = strings.Replace(strings.TrimSpace(text), " ", "T", 1)
	for _, layout := range timeLayouts {
		if t, err := time.Parse(layout, text); err == nil {
			return t.UTC().Format("2006-01-02T15:04:05.999999Z")
		}
	}
	return ""
}
