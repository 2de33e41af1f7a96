package api

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestUnverifiedDomainsAreNamed(t *testing.T) {
	env := newTestEnv(t)
	const entry, lack = "/v1/entries/acme/packages/file", "xn--bcher-kva.test is not served, because its DNS records aren't verified"

	added := env.as("ann", "PATCH", entry, `{"keys":{"domains":["get.acme.dev","dl.acme.dev","xn--bcher-kva.test"]}}`).expect(t, http.StatusOK)
	got := added.Header().Values("Warning")
	require.Len(t, got, 1, "warnings after adding a domain")
	assert.Contains(t, got[0], lack, "warning")

	later := env.as("ann", "PATCH", entry, `{"keys":{"website":"https://acme.test"}}`).expect(t, http.StatusOK)
	if got := later.Header().Values("Warning"); len(got) > 0 {
		t.Errorf("a change of another key got the warnings %q", got)
	}

	const explain = "/explain?url=https://b%C3%BCcher.test/a"
	env.as("ann", "GET", "/v1/owners/acme"+explain, "").expect(t, http.StatusOK, `"owner":"acme"`, lack)
	env.as("ann", "GET", "/v1/owners/ann"+explain, "").expect(t, http.StatusOK, "no route of ann serves this URL")
}
