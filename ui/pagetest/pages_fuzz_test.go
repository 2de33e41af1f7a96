package pagetest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/html"

	"github.com/tallygate/tallygate/ui"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// FuzzPages opens any page and submits any form as a signed-in user. There must be no server error,
// and the input must not appear as script or as a link to script.
func FuzzPages(f *testing.F) {
	for _, get := range []string{
		"/?days=7&type=file", "/events?q=%ff", "/companies/%2e%2e?from=2026-01-01&to=x", "/top/country?page=99999999999999999999", "/packages?owner=acme&sort=-",
		"/packages/acme/file/rocket?tab=x", "/packages/new?type=python", "/packages/edit?id=%00", "/collections/edit?id=1", "/explain?url=http%3a%2f%2f%5b", "/badge?package=x&color=%22",
		"/audit?before=x", "/cluster/n1", "/panel/latest?after=x", "/segments?name=%3Cscript%3E", "/domains", "/sign-in?next=//evil.example", "/invitation?token=x", "/download/top?format=csv",
	} {
		f.Add(false, get, "")
	}
	for path, form := range map[string]string{
		"/packages/new":             "type=file&name=x&owner=acme&incoming=/x/{v}&outgoing=https://e.example/{v}&step=2",
		"/packages/outlook":         "type=docker&name=%00&incoming=%7b&outgoing=javascript:alert(1)",
		"/collections/edit":         "name=x&packages=1&packages=2",
		"/pixels":                   "name=<script>&owner=acme",
		"/domains":                  "name=a..b&owner=acme",
		"/domains/check":            "name=*.%5c",
		"/segments":                 "name=x&q=type%3Dfile",
		"/people/organizations":     "name=..",
		"/organizations/o1/members": "user=kim&role=king",
		"/account/tokens":           "name=x&scope=write&expires=-1",
		"/sign-in":                  "token=x&next=javascript:x",
		"/theme":                    "theme=x&back=//evil.example",
		"/sql":                      "query=SELECT+1",
	} {
		f.Add(true, path, form)
	}
	f.Fuzz(func(t *testing.T, post bool, target, form string) {
		at, err := url.ParseRequestURI(target)
		if err != nil || at.Host != "" || !strings.HasPrefix(target, "/") || strings.HasPrefix(at.Path, "/live") {
			return // a stream has no end
		}
		opts := fake.Sample()
		opts.Logger = quiet
		opts.AddGateway(t)
		defer opts.Live.Close()
		site := ui.New(opts.Options)
		send := func(method string, at *url.URL, body string, cookies []*http.Cookie) *http.Response {
			r := httptest.NewRequest(method, "/", strings.NewReader(body)).WithContext(t.Context())
			r.URL, r.RequestURI = at, at.RequestURI()
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
			for _, c := range cookies {
				r.AddCookie(c)
			}
			w := httptest.NewRecorder()
			site.ServeHTTP(w, r)
			return w.Result()
		}
		cookies := send(http.MethodPost, &url.URL{Path: "/sign-in"}, "token="+fake.OperatorToken, nil).Cookies()
		if len(cookies) == 0 {
			t.Fatal("not signed in")
		}
		method := http.MethodGet
		if post {
			method = http.MethodPost
		}
		answer := send(method, at, form, cookies)
		assert.Less(t, answer.StatusCode, 500, "status of %s %s", method, target)
		if next := answer.Header.Get("Location"); next != "" {
			redirect := fmt.Sprintf("%s %s redirects to %q, which must be a local path", method, target, next)
			u, err := url.Parse(next)
			require.NoError(t, err, redirect)
			assert.Empty(t, u.Host, redirect)
			assert.Empty(t, u.Scheme, redirect)
			assert.NotRegexp(t, `^//`, next, redirect)
			assert.NotContains(t, next, `\`, redirect)
		}
		if !strings.HasPrefix(answer.Header.Get("Content-Type"), "text/html") {
			return
		}
		for z := html.NewTokenizer(answer.Body); z.Next() != html.ErrorToken; {
			token := z.Token()
			for _, a := range token.Attr {
				value := strings.ToLower(strings.TrimSpace(a.Val))
				if strings.HasPrefix(a.Key, "on") {
					t.Errorf("%s %s: an event handler is in %s", method, target, token)
				}
				isURL := a.Key == "href" || a.Key == "src" || a.Key == "action"
				if isURL && strings.HasPrefix(value, "javascript:") {
					t.Errorf("%s %s: a javascript: URL is in %s", method, target, token)
				}
			}
		}
	})
}
