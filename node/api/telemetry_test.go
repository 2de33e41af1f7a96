package api

import (
	"net/http"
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
		{`"variables":[],"all_variables":true,"public_page":false`, `"restricted":false}`},
	} {
		env.as("ann", "PUT", path, `{"name":"beat",`+step.fields+`}`).expect(t, http.StatusOK, step.want)
	}

	env.as("ann", "PUT", path, `{"name":"beat","public_page":true}`).expect(t, http.StatusUnprocessableEntity, "until variables are declared")
}

func TestReportsOfVariablesAndShares(t *testing.T) {
	const reports = "/v1/reports/acme/"
	env := newTestEnv(t)

	env.as("cid", "GET", reports+"variables", "").expect(t, http.StatusOK, `{"name":"user","events":2,"looks_like":"email"}`)
	env.as("cid", "GET", reports+"values?by=version&filter=variable:status=failed&share=variable:status", "").
		expect(t, http.StatusOK, `"count":1,"unique":0,"total":4,"share":0.25`)
	env.as("cid", "GET", reports+"top?by=version&share=variable:status", "").expect(t, http.StatusUnprocessableEntity, "needs a filter")
}
