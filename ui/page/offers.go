package page

import (
	"bytes"
	"cmp"
	"net/http"
	"path"
	"slices"
	"strings"

	"golang.org/x/net/html"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Templates decide what to offer by the reader's role. This file handles what their shared parts can't know: whether
// the reader is an operator, and the scopes of a session that began with a token. Handlers check rights themselves.

// setupText appears in _local.gohtml, which is also part of public pages and of pages that non-operators see.
const setupText = "<span>sets the gateway’s address</span>"

// scopeRule is the scope that requests need. pattern is for [path.Match].
type scopeRule struct {
	method, pattern string
	scope           catalog.Scope
}

// scopeRules lists the exceptions to the default, which is that links need the "read" scope and POST forms the "write" scope.
var scopeRules = []scopeRule{
	{http.MethodGet, "/credentials", catalog.ScopeWrite},
	{http.MethodGet, "/download/events", catalog.ScopeExport},
	{http.MethodGet, "/drain", catalog.ScopeCluster},
	{http.MethodGet, "/sql", catalog.ScopeSQL},

	{http.MethodPost, "/backup", catalog.ScopeCluster},
	{http.MethodPost, "/cluster/*/*", catalog.ScopeCluster},
	{http.MethodPost, "/drain", catalog.ScopeCluster},
	{http.MethodPost, "/safeguards", catalog.ScopeCluster},
	{http.MethodPost, "/safeguards/*", catalog.ScopeCluster},
	{http.MethodPost, "/setup", catalog.ScopeCluster},
	{http.MethodPost, "/setup/*", catalog.ScopeCluster},
	{http.MethodPost, "/steps/*", catalog.ScopeCluster},
	{http.MethodPost, "/users", catalog.ScopeCluster},
	{http.MethodPost, "/users/*", catalog.ScopeCluster},

	{http.MethodPost, "/sql", catalog.ScopeSQL},
	{http.MethodPost, "/sql/file", catalog.ScopeSQL},

	{http.MethodPost, "/invitation", catalog.ScopeRead},
	{http.MethodPost, "/notifications/confirm", catalog.ScopeRead},
	{http.MethodPost, "/notifications/unsubscribe", catalog.ScopeRead},
	{http.MethodPost, "/sign-in", catalog.ScopeRead},
	{http.MethodPost, "/sign-in/*", catalog.ScopeRead},
	{http.MethodPost, "/sign-out", catalog.ScopeRead},
	{http.MethodPost, "/theme", catalog.ScopeRead},
}

// scopeFor returns the scope that a request for a URL of a page needs.
func (s *Site) scopeFor(method, target string) catalog.Scope {
	target, _, _ = strings.Cut(strings.TrimPrefix(target, s.Prefix), "#")
	target, _, _ = strings.Cut(target, "?")

	for _, rule := range scopeRules {
		matches, _ := path.Match(rule.pattern, target) // the patterns are valid
		if matches && rule.method == method {
			return rule.scope
		}
	}

	if method == http.MethodPost {
		return catalog.ScopeWrite
	}
	return catalog.ScopeRead
}

// fitOffers returns a rendered page with the links and forms that the request's session may use.
func (s *Site) fitOffers(r *http.Request, body *bytes.Buffer) *bytes.Buffer {
	if s.Access == nil { // public pages have no users
		return body
	}
	id, ok := s.Access.Session(s.Session(r))
	if !ok {
		return body
	}

	if id.Operator() && id.May(catalog.ScopeCluster) {
		link := `<a href="` + s.Prefix + `/setup">` + setupText + "</a>"
		body = bytes.NewBuffer(bytes.ReplaceAll(body.Bytes(), []byte(setupText), []byte(link)))
	}
	if id.Token != nil {
		body = s.disableOffers(body, id.Token.Scopes)
	}
	return body
}

// disableOffers returns a page in which links and buttons are disabled unless they work with the scopes.
func (s *Site) disableOffers(body *bytes.Buffer, scopes []catalog.Scope) *bytes.Buffer {
	out := new(bytes.Buffer)
	tokens := html.NewTokenizer(body)
	var form html.Token // start tag of the enclosing form

	for tokens.Next() != html.ErrorToken {
		raw := string(tokens.Raw()) // Token changes these bytes
		tag := tokens.Token()
		if tag.Data == "form" && tag.Type != html.TextToken {
			form = tag
		}

		method, target := requestOf(tag, form)
		if needed := s.scopeFor(method, target); target != "" && !slices.Contains(scopes, needed) {
			raw = disabled(tag, "You signed in with a token that lacks the scope “"+string(needed)+"”.")
		}
		out.WriteString(raw)
	}
	return out
}

// requestOf returns the request that a link or a button of a form sends. For other tokens, target is empty.
func requestOf(tag, form html.Token) (method, target string) {
	switch {
	case tag.Type != html.StartTagToken:
		return "", ""
	case tag.Data == "a":
		return http.MethodGet, attribute(tag, "href")
	case tag.Data == "button" && attribute(tag, "type") != "button":
		method = cmp.Or(attribute(tag, "formmethod"), attribute(form, "method"), http.MethodGet)
		return strings.ToUpper(method), cmp.Or(attribute(tag, "formaction"), attribute(form, "action"))
	}
	return "", ""
}

// disabled returns the start tag of a link or button in its disabled form, with the reason as a tooltip.
func disabled(tag html.Token, why string) string {
	tag.Attr = slices.DeleteFunc(tag.Attr, func(a html.Attribute) bool { return a.Key == "href" || a.Key == "title" })
	tag.Attr = append(tag.Attr, html.Attribute{Key: "title", Val: why})

	if tag.Data == "a" {
		tag.Attr = append(tag.Attr, html.Attribute{Key: "role", Val: "link"}, html.Attribute{Key: "aria-disabled", Val: "true"})
	} else {
		tag.Attr = append(tag.Attr, html.Attribute{Key: "disabled"})
	}
	return tag.String()
}

func attribute(tag html.Token, name string) string {
	for _, a := range tag.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}
