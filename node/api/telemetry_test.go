package api

import (
	"net/http"
	"strings"
	"testing"
)

func TestTelemetrySettingsChangeOnlyWhereARequestHasThem(t *testing.T) {
	env := newTestEnv(t)
	env.as("ann", "POST", acme, `{"type":"event","name":"beat","incoming_path":"/heartbeat","installation_id":"instance","variables":["nodes"]}`).
		expect(t, http.StatusCreated, `"installation_id":"instance","variables":["nodes"]}`)
	path := acme + "/" + env.catalog.View().PackageByName("acme", "event", "beat").ID

	for _, step := range []struct{ fields, want string }{
		{`"website":"https://acme.test"`, `"installation_id":"instance","variables":["nodes"]}`},
		{`"variables":null,"public_page":true`, `"variables":["nodes"],"public_page":true}`},
		{`"variables":[],"installation_id":""`, `"restricted":false,"variables":[],"public_page":true}`},
		{`"all_variables":true,"public_page":false`, `"restricted":false}`},
	} {
		env.as("ann", "PUT", path, `{"name":"beat",`+step.fields+`}`).expect(t, http.StatusOK, step.want)
	}

	for fields, want := range map[string]string{
		`"variables":["a"],"all_variables":true`: "can't be used together",
		`"public_page":true`:                     "until variables are declared",
	} {
		if got := env.as("ann", "PUT", path, `{"name":"beat",`+fields+`}`); got.Code < 400 || !strings.Contains(got.Body.String(), want) {
			t.Errorf("%s: got %d %s, want %s", fields, got.Code, got.Body, want)
		}
	}
}

func TestReportsOfVariablesAndShares(t *testing.T) {
	const reports = "/v1/reports/acme/"
	env := newTestEnv(t)

	env.as("cid", "GET", reports+"variables", "").expect(t, http.StatusOK, `{"name":"user","events":2,"looks_like":"email"}`)
	env.as("cid", "GET", reports+"values?by=version&filter=variable:status=failed&share=variable:status", "").
		expect(t, http.StatusOK, `"count":1,"unique":0,"total":4,"share":0.25`)
	env.as("cid", "GET", reports+"top?by=version&share=variable:status", "").expect(t, http.StatusUnprocessableEntity, "needs a filter")
}
