package admin

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestPublicAPIOnBothListeners(t *testing.T) {
	f := newFixture(t)
	f.expect("POST", "/v2/organizations", `{"name":"acme"}`, 201)
	if w := f.do(f.api.Remote(), "GET", "/v2/organizations/acme", ""); w.Code != 401 {
		t.Errorf("without a token: got status %d, want 401", w.Code)
	}
	if w := f.do(f.api.Remote(), "GET", "/v2/organizations/acme", "", "Authorization", "Bearer "+f.token(catalog.ScopeRead)); w.Code != 200 {
		t.Errorf("operator's token: got %d %s, want 200", w.Code, w.Body)
	}
	// Errors of the routing table also have a code.
	f.expect("POST", "/v2/packages/acme", `{"type":"file","name":"x","incoming_path":"/a/{v}/{+v}","outgoing_url":"https://o.example/{v}"}`, 422, "incoming-path-invalid-url-template")
	w := f.do(f.api.Remote(), "GET", "/openapi.json", "")
	assert.Equal(t, 200, w.Code, "status of /openapi.json")
	assert.Contains(t, w.Body.String(), "/v1/audit", "/openapi.json: body")

	f.expect("GET", "/v1/audit", "", 200, `"acme"`)
	// Sessions are accepted, except in cross-site requests.
	session, _, err := f.access.RedeemToken(t.Context(), f.token(AllScopes...), "")
	require.NoError(t, err)
	for site, want := range map[string]int{"same-origin": 201, "cross-site": 403} {
		w := f.do(f.api.Remote(), "POST", "/v2/organizations", `{"name":"`+site+`"}`, "Cookie", "session="+session, "Sec-Fetch-Site", site)
		assert.Equal(t, want, w.Code, "%s request with a session: status; body: %s", site, w.Body)
	}
}
