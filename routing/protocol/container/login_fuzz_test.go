package container

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// FuzzTokenRequest checks that only valid repository names, and not too many, reach a
// registry's token server.
func FuzzTokenRequest(f *testing.F) {
	f.Add(false, "service=x&scope=repository:acme/app:pull,push&scope=repository(plugin):a:*&offline_token=true", "Basic YTpi", "")
	f.Add(true, "", "", "grant_type=password&username=a&password=b&scope=repository%3Aacme%2Fapp%3Apull+registry:catalog:*&access_type=offline")
	f.Add(true, "grant_type=password", "Bearer x", "grant_type=refresh_token&refresh_token=r&%zz")
	f.Add(false, "scope=repository:a:b:pull&scope=::&scope=repository(:x:pull;", "Basic Og==", "")
	f.Fuzz(func(t *testing.T, post bool, query, authorization, body string) {
		r := httptest.NewRequest(http.MethodGet, TokenPath, nil)
		if post {
			r = httptest.NewRequest(http.MethodPost, TokenPath, strings.NewReader(body))
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		}
		r.URL.RawQuery = query
		if authorization != "" {
			r.Header.Set("Authorization", authorization)
		}
		req, err := readTokenRequest(httptest.NewRecorder(), r)
		if err != nil {
			return
		}
		assert.LessOrEqual(t, len(req.names), req.scopes, "more repository names than scopes in %+v", req)
		assert.LessOrEqual(t, req.scopes, maxScopes, "number of scopes")
		assert.NotContains(t, req.user, ":", "user name")

		for _, name := range req.names {
			if !validName(name) {
				t.Errorf("got invalid repository name %q", name)
			}
		}
		if (req.user != "" || req.password != "" || req.refresh != "") && !req.given {
			t.Errorf("credentials are not marked as given: %+v", req)
		}
	})
}

// FuzzReadToken reads responses of a registry's token server.
func FuzzReadToken(f *testing.F) {
	for _, seed := range []string{
		`{"token":"a","expires_in":60,"refresh_token":"r"}`, `{"access_token":"a","expires_in":1e308}`, `{"token":"a\r\nb"}`,
		`{"token":"a","expires_in":-1,"refresh_token":"\u0000"}`, `{"token":"a","expires_in":1e-300}`, `[]`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, body string) {
		answer, err := readToken(strings.NewReader(body))
		if err != nil {
			return
		}
		lifetime := answer.lifetime()
		assert.GreaterOrEqual(t, lifetime, time.Duration(0), "%q: lifetime", body)
		assert.LessOrEqual(t, lifetime, longestLifetime, "%q: lifetime", body)

		given := clientToken{tokenBearer, "https://registry.example", answer.value()}
		back, ok := parseClientToken(given.String())
		assert.True(t, ok, "%q: the client token can't be parsed", body)
		assert.Equal(t, given, back, "%q: client token after a round trip", body)
	})
}
