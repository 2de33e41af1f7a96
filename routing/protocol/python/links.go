package python

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"golang.org/x/net/html"

	"github.com/tallygate/tallygate/routing/origin"
)

// WantsLinks reports whether a Python installer asks for a page of links, either for pip install --find-links or from an index
// that a file route serves. Such requests are recognized by the simple API's media types in Accept, which no other request lists.
func WantsLinks(r *http.Request) bool {
	listsSimpleAPI := strings.Contains(strings.Join(r.Header["Accept"], ","), "application/vnd.pypi.simple.")
	return r.Method == http.MethodGet && (listsSimpleAPI || isFindLinksOfUV(r))
}

// isFindLinksOfUV reports whether uv asks for the page of --find-links. It accepts only HTML there, and ignores yanked marks.
func isFindLinksOfUV(r *http.Request) bool {
	return strings.HasPrefix(r.UserAgent(), "uv/") && r.Header.Get("Accept") == "text/html"
}

var errNoLinks = errors.New("the origin has no page with links")

// Links fetches a page of links, and replaces each link with the result of the function "change", which receives the link's
// absolute URL. If the page were redirected instead, relative links would bypass the gateway, because installers resolve them
// against the final URL. If the function "yank" returns a reason for a changed link, the file is marked as yanked (PEP 592).
func (h *Handler) Links(r *http.Request, at string, change, yank func(string) string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(r.Context(), headTimeout)
	defer cancel()
	resp, err := h.request(ctx, http.MethodGet, at, origin.Via(r.Header), nil)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK || !strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html") {
		return nil, errNoLinks
	}
	data, err := h.fetcher.Read(resp)
	if err != nil {
		return nil, err
	}

	if isFindLinksOfUV(r) {
		change = withoutYanked(change, yank)
	}
	return changeLinks(data, *resp.Request.URL, change, yank), nil
}

// withoutYanked returns a function like "change" that removes the links of yanked files.
func withoutYanked(change, yank func(string) string) func(string) string {
	return func(link string) string {
		if link = change(link); yank(link) != "" {
			return ""
		}
		return link
	}
}

// changeLinks changes the links of a page, and keeps all other bytes. It removes a link that is changed to "".
func changeLinks(page []byte, base url.URL, change, yank func(string) string) []byte {
	var out bytes.Buffer
	z := html.NewTokenizer(bytes.NewReader(page))
	for {
		kind := z.Next()
		if kind == html.ErrorToken {
			return out.Bytes() // the end of the page; the tokenizer has no other errors here
		}
		raw := bytes.Clone(z.Raw())
		if kind != html.StartTagToken && kind != html.SelfClosingTagToken {
			out.Write(raw)
			continue
		}
		token := z.Token()
		changed, isRemoved, losesMetadata, yanked := false, false, false, ""
		for i, a := range token.Attr {
			if a.Key != "href" || token.Data != "a" && token.Data != "base" {
				continue
			}
			link, err := base.Parse(strings.TrimSpace(a.Val))
			if err != nil {
				continue
			}
			changed = true
			if token.Data == "base" {
				base = *link
				token.Attr[i].Val = link.String()
				continue
			}
			token.Attr[i].Val = change(link.String())
			isRemoved, yanked = token.Attr[i].Val == "", yank(token.Attr[i].Val)
			if slices.ContainsFunc(token.Attr, announcesMetadata) {
				losesMetadata = change(metadataOf(link.String())) != metadataOf(token.Attr[i].Val)
			}
		}

		// A route may serve the wheel but not its .metadata file. Installers fail if announced metadata is missing, so
		// drop the announcement.
		if losesMetadata {
			token.Attr = slices.DeleteFunc(token.Attr, announcesMetadata)
		}
		if yanked != "" {
			token.Attr = slices.DeleteFunc(token.Attr, func(a html.Attribute) bool { return a.Key == "data-yanked" })
			token.Attr = append(token.Attr, html.Attribute{Key: "data-yanked", Val: yanked})
		}
		switch {
		case isRemoved:
		case changed:
			out.WriteString(token.String())
		default:
			out.Write(raw)
		}
	}
}

func announcesMetadata(a html.Attribute) bool {
	return a.Key == "data-core-metadata" || a.Key == "data-dist-info-metadata"
}

// metadataOf returns where installers look for the metadata of a linked file (PEP 658).
func metadataOf(link string) string {
	file, _, _ := strings.Cut(link, "#")
	return file + ".metadata"
}
