package api

import (
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestErrorsNameTheField(t *testing.T) {
	env := newTestEnv(t)
	for name, tt := range map[string]struct{ body, field, code, message string }{
		"outgoing URL with another scheme": {`{"type":"file","name":"x","incoming_path":"/x","outgoing_url":"ftp://o.example/"}`, "outgoing_url", "outgoing-url-must-be-absolute", "must start with https://"},
		"variable in the host":             {`{"type":"file","name":"x","incoming_path":"/{version}","outgoing_url":"https://{version}.example/"}`, "outgoing_url", "outgoing-url-host-must-be-literal", "must not have a variable in the host"},
		"domain of the gateway":            {`{"type":"npm","name":"x","domain":"acme.docker.` + base + `"}`, "domain", "public-domain-is-invalid-scarf-domain", "is a host of the gateway itself; packages without a domain are served"},
		"invalid JSON":                     {`name=x`, "", "invalid-request", "is not valid JSON"},
		"body above 1 MiB":                 {`{"type":"npm","name":"` + strings.Repeat("x", 1<<20) + `"}`, "", "body-too-large", "larger than 1 MiB"},
		"invalid UTF-8":                    {"{\"type\":\"npm\",\"name\":\"caf\xe9\"}", "name", "text-has-invalid-characters", "UTF-8"},
	} {
		t.Run(name, func(t *testing.T) {
			got := env.as("ann", "POST", acme, tt.body)
			m, _ := got.json(t).(map[string]any)
			field, _ := m["field"].(string)
			message, _ := m["message"].(string)
			if got.Code < 400 || field != tt.field || m["code"] != tt.code || !strings.Contains(message, tt.message) || m["errors"] != nil {
				t.Errorf("got status %d: %s", got.Code, got.Body)
			}
		})
	}
}

func TestErrorsUseTheFieldNamesOfTheRequest(t *testing.T) {
	env := newTestEnv(t)
	for range 2 {
		env.as("ann", "POST", acme+"/file/routes", `{"incoming_path":"/more/`+catalog.NewID()+`"}`).expect(t, 201)
	}
	for _, tt := range []struct{ path, body, field string }{
		{"/file/routes", `{"incoming_path":"/x","redirect_status":200}`, "redirect_status"},
		{"/file/routes", `{"incoming_path":"x"}`, "incoming_path"},
		{"/file/domains", `{"name":"x.` + base + `"}`, "name"},
	} {
		got := env.as("ann", "POST", acme+tt.path, tt.body)
		m, _ := got.json(t).(map[string]any)
		if message, _ := m["message"].(string); got.Code != 422 || m["field"] != tt.field || !strings.HasPrefix(message, tt.field+": ") {
			t.Errorf("%s: %d %s", tt.body, got.Code, got.Body)
		}
	}
}

func TestUsersSeeTheirOrganizations(t *testing.T) {
	env := newTestEnv(t)
	for user, want := range map[string]string{"mia": "acme", "gil": "globex", "joe": ""} {
		names := []string{}
		m, _ := env.as(user, "GET", "/v2/organizations", "").json(t).(map[string]any)
		for _, o := range m["results"].([]any) {
			names = append(names, o.(map[string]any)["name"].(string))
		}
		if strings.Join(names, " ") != want {
			t.Errorf("%s: got %v, want %s", user, names, want)
		}
	}
	if got := env.as("root", "GET", "/v2/organizations?per_page=1", ""); !strings.Contains(got.Body.String(), `"next":`) {
		t.Errorf("operator: no next page: %s", got.Body)
	}
}
