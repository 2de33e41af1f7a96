package python

import (
	"bytes"
	"context"
	"crypto/sha256"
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

// LinkRules say how the links of a page change.
type LinkRules struct {
	// Change returns the replacement for a link's absolute URL.
	Change func(string) string

	// Yank returns the reason why the file of a changed link is marked as yanked (PEP 592), or "".
	Yank func(string) string

	// Key is comparable, and differs from that of all rules that change a page in another way.
	Key any
}

// maxChangedBytes limits the cached pages of links.
const maxChangedBytes = 16 << 20

type linksKey struct {
	at    string
	rules any
	forUV bool
}

// changedPage is a page of links, with what identifies the origin's page that it was made from.
type changedPage struct {
	body []byte

	validators origin.Validators
	base       string // URL after redirects
	sum        [sha256.Size]byte
}

func newLinksCache() *origin.Cache[linksKey, changedPage] {
	return origin.NewCache(origin.CacheOptions[linksKey, changedPage]{
		Limit: maxChangedBytes,
		Size: func(k linksKey, p changedPage) int64 {
			return int64(2<<10 + 2*len(k.at) + len(p.base) + cap(p.body))
		},
	})
}

// Links fetches a page of links, and changes them. If the page were redirected instead, relative links would bypass the gateway,
// because installers resolve them against the final URL. The caller must not change the result.
//
// The origin is asked each time, so that a wheel can be installed right after its upload. Only the work of changing the same page
// again is saved.
func (h *Handler) Links(r *http.Request, at string, rules LinkRules) ([]byte, error) {
	ctx, cancel := context.WithTimeout(r.Context(), headTimeout)
	defer cancel()

	get := func(v origin.Validators) (*http.Response, error) {
		header := v.Header()
		header.Set("Via", origin.Via(r.Header))
		return h.client.Get(ctx, at, header)
	}

	key := linksKey{at, rules.Key, isFindLinksOfUV(r)}
	known, _ := h.links.Get(key)
	resp, err := get(known.validators)
	if err == nil && resp.StatusCode == http.StatusNotModified && resp.Request.URL.String() != known.base { // it is about another page
		_ = resp.Body.Close()
		resp, err = get(origin.Validators{})
	}
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()

	switch {
	case resp.StatusCode == http.StatusNotModified && known.body != nil:
		return known.body, nil
	case resp.StatusCode != http.StatusOK || !strings.HasPrefix(resp.Header.Get("Content-Type"), "text/html"):
		return nil, errNoLinks
	}
	data, err := origin.ReadBody(resp, origin.MaxBody)
	if err != nil {
		return nil, err
	}

	page := changedPage{validators: origin.ValidatorsOf(resp), base: resp.Request.URL.String(), sum: sha256.Sum256(data)}
	if page.sum == known.sum && page.base == known.base {
		page.body = known.body
	} else {
		if key.forUV {
			rules.Change = withoutYanked(rules.Change, rules.Yank)
		}
		page.body = changeLinks(data, *resp.Request.URL, rules.Change, rules.Yank)
	}

	h.links.Put(key, page, h.opts.TTL)
	return page.body, nil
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
