package admin

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestASessionCannotSkipItsConfirmation(t *testing.T) {
	f := newFixture(t)
	link, _, err := f.access.NewSignInLink(t.Context(), catalog.Actor{Kind: "node", Operator: true}, access.OperatorName)
	require.NoError(t, err)
	session, _, err := f.access.Redeem(t.Context(), link, "")
	require.NoError(t, err)
	cookie, token := "session="+session, "Bearer "+f.token(AllScopes...)

	for _, request := range []string{
		"POST /v1/cluster/backup", "POST /v1/cluster/%62ackup", "POST /v1/cluster/backup/saved",
		"PUT /v1/safeguards/archive", "POST /v1/safeguards/mail/test", "DELETE /v1/safeguards/heartbeat", "POST /v1/safeguards/resume",
		"POST /v1/tokens", "POST /v1/users/operator/tokens", "PATCH /v1/users/operator", "POST /v1/sign-in-links",
	} {
		method, path, _ := strings.Cut(request, " ")
		status := func(authorization string) int {
			return f.do(f.api.Remote(), method, path, "", "Cookie", cookie, "Authorization", authorization).Code
		}

		assert.Equal(t, http.StatusForbidden, status(""), "status of %s with a session", request)
		assert.Equal(t, http.StatusUnauthorized, status("Bearer wrong"), "status of %s with a session and a wrong token", request)
		assert.NotContains(t, []int{http.StatusForbidden, http.StatusUnauthorized}, status(token), "status of %s with a valid token", request)
	}

	applied := f.do(f.api.Remote(), "POST", "/v1/apply", "users: [{name: second, operator: true}]", "Cookie", cookie)
	if !strings.Contains(applied.Body.String(), "can't change users") {
		t.Errorf("a file with an operator: got %d %s, want a refusal", applied.Code, applied.Body)
	}

	for _, op := range []string{`{"secret":{"id":"s","name":"safeguards/mail","sealed":"eA=="}}`, `{"delete":{"kind":"secret","id":"s"}}`} {
		f.expect("POST", "/v1/commands", `{"ops":[`+op+`]}`, http.StatusUnprocessableEntity, "their own API operations")
	}
}
