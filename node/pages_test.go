package node

import (
	"crypto/hmac"
	"crypto/sha1" // authenticator apps require it
	"encoding/base32"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

func TestBadgesShowDownloads(t *testing.T) {
	t.Parallel()
	r := startTestNode(t)
	download(t, r, 3)
	pkg := r.cluster.View().PackageByName("acme", "file", "rocket")
	got, err := r.downloadsByVersion(t.Context(), pkg, 2)
	require.NoError(t, err)
	assert.Equal(t, map[string]int64{"1": 3}, got, "downloads by version")

	for _, c := range []struct {
		name, host, path string
		status           int
		want             string
	}{
		{"by ID", "gateway.test", "/package/installs-badge/" + pkg.ID, 200, "<title>downloads: 3</title>"},
		{"by name", "gateway.test", "/installs-badge/acme/rocket?package-type=file", 200, "<title>downloads: 3</title>"},
		{"companies", "gateway.test", "/company-badge/acme/rocket?package-type=file", 200, "<title>companies: 0 last month</title>"},
		{"unknown package", "gateway.test", "/package/company-badge/nope", 404, "<title>404: package not found</title>"},
		{"another path", "gateway.test", "/package/nope", 404, ""},
		{"owner's host", "acme.gateway.gateway.test", "/package/installs-badge/" + pkg.ID, 404, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			testwait.For(t, "the badge", func() error { // a slow node responds with "unknown" first
				if got := r.get(c.host, c.path); got.StatusCode != c.status || !strings.Contains(got.text, c.want) || c.want == "" && strings.Contains(got.text, "<svg") {
					return fmt.Errorf("got %s, want %d with %q: %.300s", got.Status, c.status, c.want, got.text)
				}
				return nil
			})
		})
	}
}

// appCode returns an authenticator app's code (RFC 6238). It doesn't use the code under test.
func appCode(t *testing.T, key string, at int64) string {
	t.Helper()
	secret, err := base32.StdEncoding.DecodeString(strings.ReplaceAll(key, " ", ""))
	require.NoError(t, err)
	mac := hmac.New(sha1.New, secret)
	require.NoError(t, binary.Write(mac, binary.BigEndian, at/30))
	sum := mac.Sum(nil)
	return fmt.Sprintf("%06d", binary.BigEndian.Uint32(sum[sum[19]&15:])&0x7fffffff%1e6)
}

var tokenText = regexp.MustCompile(`tgt_[\w-]+`)

func TestSessionsInACluster(t *testing.T) {
	t.Parallel()
	first := startTestNode(t)
	second, third := startJoined(t, first, "n2"), startJoined(t, first, "n3")
	for _, name := range []string{"kim", "lou"} {
		first.post("/v1/users", `{"name":"`+name+`","operator":true,"password":"`+sharedPassword+`"}`)
	}
	second.catchUp(first)
	third.catchUp(first)
	kim := second.signIn("kim")
	awaitPage := func(b *browser, n *testNode, path, status string) {
		t.Helper()
		awaitText(t, status, func() string { return b.ask(n, "GET", path, nil).Status })
	}

	t.Run("session on all nodes", func(t *testing.T) {
		b := second.signIn("kim")
		awaitPage(b, third, "/account", "200")
		awaitPage(b, first, "/account", "200")
		stolen := &browser{t: t, cookies: maps.Clone(b.cookies)}
		b.submit(first, "/sign-out").expect(t, http.StatusSeeOther, "")
		awaitPage(stolen, third, "/account", "303")
	})

	t.Run("revoked token", func(t *testing.T) {
		token := tokenText.FindString(kim.submit(second, "/account/tokens", "token_name", "t", "scope", "read", "days", "30").text)
		awaitEverywhere := func(status string) {
			for _, n := range []*testNode{first, second, third} {
				awaitText(t, status, func() string { return n.request(token, "GET", "/v1/status", "").Status })
			}
		}
		awaitEverywhere("200")
		kim.submit(second, "/account/tokens/end", "id", second.cluster.View().TokenByHash(access.Hash(token)).ID).expect(t, http.StatusSeeOther, "")
		awaitEverywhere("401")
	})

	t.Run("second factor on another node", func(t *testing.T) {
		b := first.signIn("lou")
		b.submit(first, "/account/factor", "current", sharedPassword).expect(t, http.StatusSeeOther, "")
		found := regexp.MustCompile(`class="key"[^>]*>([A-Z2-7 ]+)<`).FindStringSubmatch(b.ask(first, "GET", "/account", nil).text)
		if found == nil {
			t.Fatal("no key on the page")
		}
		b.submit(first, "/account/factor/confirm", "code", appCode(t, found[1], time.Now().Unix())).expect(t, http.StatusOK, "")
		second.catchUp(first)
		again, replay := second.signIn("lou"), second.signIn("lou")
		awaitPage(again, third, "/sign-in/code", "200")
		code := appCode(t, found[1], time.Now().Unix()+30) // the next code, so that the test needn't wait for it
		again.submit(third, "/sign-in/code", "code", code).expect(t, http.StatusSeeOther, "Location:[/]")
		replay.submit(second, "/sign-in/code", "code", code).expect(t, http.StatusForbidden, "")
	})

	t.Run("session fixation", func(t *testing.T) {
		planted := second.signIn("kim")
		victim := &browser{t: t, cookies: maps.Clone(planted.cookies)}
		victim.submit(second, "/sign-in", "name", "kim", "password", sharedPassword)
		if victim.cookies["tallygate"] == planted.cookies["tallygate"] {
			t.Error("signing in didn't change the session's secret")
		}
		planted.ask(second, "GET", "/account", nil).expect(t, http.StatusSeeOther, "")
	})

	t.Run("cross-site requests", func(t *testing.T) {
		for _, path := range []string{"/sign-out", "/account/password", "/account/tokens", "/v1/users", "/v1/apply", "/v1/tokens"} {
			for _, header := range [][]string{{"Sec-Fetch-Site", "cross-site"}, {"Origin", "https://evil.example"}, {"Sec-Fetch-Site", "same-site"}} {
				kim.ask(second, "POST", path, url.Values{}, header...).expect(t, http.StatusForbidden, "")
			}
		}
		kim.ask(second, "GET", "/account", nil).expect(t, http.StatusOK, "")
	})

	t.Run("invitation on another node", func(t *testing.T) {
		const rockets = "/organizations/rockets"
		kim.submit(second, "/people/organizations", "name", "rockets").expect(t, http.StatusSeeOther, "["+rockets+"?done=founded]")
		kim.submit(second, rockets+"/settings", "name", "rockets", "website", "https://rockets.example").expect(t, http.StatusSeeOther, "["+rockets+"/settings?done=saved]")
		kim.submit(second, rockets+"/settings", "name", "a b").expect(t, http.StatusUnprocessableEntity, "can&#39;t be part of a host name")
		page := kim.submit(second, rockets+"/invitations", "role", "member", "email", "alex@example.org").expect(t, http.StatusOK, "/invitation?secret=tgi_")
		third.catchUp(second)
		guest := &browser{t: t}
		guest.submit(third, "/invitation", "secret", regexp.MustCompile(`tgi_[\w-]+`).FindString(page.text), "name", "alex", "password", "another long horse").expect(t, http.StatusSeeOther, "Location:[/]")
		if p := guest.ask(third, "GET", rockets, nil).expect(t, http.StatusOK, ""); strings.Contains(p.text, "Invite with a link") {
			t.Error("a member has the controls of admins")
		}
		guest.submit(third, rockets+"/members", "member", "kim", "role", "member").expect(t, http.StatusUnprocessableEntity, "Only owners and admins")
		kim.ask(second, "GET", "/v1/audit/export?owner=rockets&kind=organization", nil).expect(t, http.StatusOK, ",kim,user,true,create,organization,").expect(t, http.StatusOK, "audit.csv")
		kim.ask(second, "GET", "/v1/audit/export?owner=rockets&bom=true", nil).expect(t, http.StatusOK, "] \uFEFFnumber,")
		second.catchUp(third)
		kim.submit(second, rockets+"/delete", "typed", "rockets").expect(t, http.StatusSeeOther, "[/people?done=deleted]")
	})

	t.Run("security headers", func(t *testing.T) {
		for _, path := range []string{"/sign-in/code", "/account", "/invitation?secret=x", "/nothing"} {
			p := kim.ask(second, "GET", path, nil)
			for name, want := range map[string]string{
				"Content-Security-Policy": "default-src 'none'", "X-Content-Type-Options": "nosniff", "X-Frame-Options": "DENY",
				"Referrer-Policy": "same-origin", "Cache-Control": "no-store", "Cross-Origin-Opener-Policy": "same-origin",
			} {
				if got := p.Header.Get(name); !strings.HasPrefix(got, want) {
					t.Errorf("%s: %s is %q, want %q", path, name, got, want)
				}
			}
			assert.NotContains(t, p.Header.Get("Content-Security-Policy"), "unsafe", "Content-Security-Policy of %s", path)
		}
	})

	t.Run("no secrets in API responses", func(t *testing.T) {
		texts := map[string]string{}
		for path, want := range map[string]string{"/v1/users": "lou", "/v1/tokens": "tokens", "/v1/export": "lou"} {
			if texts[path] = first.must("GET", path, ""); !strings.Contains(texts[path], want) {
				t.Errorf("%s lacks %s", path, want)
			}
		}
		var trail strings.Builder
		for entry := range first.cluster.View().AuditAfter(0) {
			require.NoError(t, json.NewEncoder(&trail).Encode(entry))
		}
		if texts["the audit log"] = trail.String(); !strings.Contains(trail.String(), "login") {
			t.Error("the audit log has no changed logins")
		}
		secrets := []string{"argon2id", "tgt_", "tgs_", "tgl_"}
		view := first.cluster.View()
		for s := range view.Sessions() {
			secrets = append(secrets, s.Hash)
		}
		for token := range view.Tokens() {
			secrets = append(secrets, token.Hash)
		}
		for l := range view.Logins() {
			if l.Factor != nil {
				secrets = append(secrets, l.Factor.Recovery...)
			}
		}
		for place, text := range texts {
			for _, secret := range secrets {
				if strings.Contains(text, secret) {
					t.Errorf("%s contains %s", place, secret)
				}
			}
		}
	})
}

func TestSessionByTokenHasItsScopes(t *testing.T) {
	t.Parallel()
	n := startTestNode(t)
	reader := &browser{t: t}
	reader.submit(n, "/sign-in", "token", n.token("operator", `"read"`)).expect(t, http.StatusSeeOther, "")
	if p := reader.ask(n, "GET", "/events", nil).expect(t, http.StatusOK, ""); strings.Contains(p.text, "/download/events") {
		t.Error("the page has a download link")
	}
	reader.ask(n, "GET", "/download/events", nil).expect(t, http.StatusForbidden, "")
	for _, scope := range []string{"write", "export", "sql", "cluster"} {
		(&browser{t: t}).submit(n, "/sign-in", "token", n.token("operator", `"`+scope+`"`)).expect(t, http.StatusForbidden, "")
	}
	n.operator().ask(n, "GET", "/download/events", nil).expect(t, http.StatusOK, "")
}
