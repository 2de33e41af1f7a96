package api

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestErrorsNameTheField(t *testing.T) {
	env := newTestEnv(t)
	for name, tt := range map[string]struct{ body, field, code, message string }{
		"outgoing URL with another scheme": {
			body:    `{"type":"file","name":"x","incoming_path":"/x","outgoing_url":"ftp://o.example/"}`,
			field:   "outgoing_url",
			code:    "outgoing-url-must-be-absolute",
			message: "must start with https://",
		},
		"variable in the host": {
			body:    `{"type":"file","name":"x","incoming_path":"/{version}","outgoing_url":"https://{version}.example/"}`,
			field:   "outgoing_url",
			code:    "outgoing-url-host-must-be-literal",
			message: "must not have a variable in the host",
		},
		"domain of the gateway": {
			body:    `{"type":"npm","name":"x","domain":"acme.docker.` + base + `"}`,
			field:   "domain",
			code:    "public-domain-is-invalid-scarf-domain",
			message: "is a host of the gateway itself; packages without a domain are served",
		},
		"comment in JSON":  {body: "{\n// why\n}", code: "invalid-request", message: "invalid character '/' looking for beginning of object key string, at line 2, column 1"},
		"invalid JSON":     {body: `name=x`, code: "invalid-request", message: "is not valid JSON"},
		"body above 1 MiB": {body: `{"type":"npm","name":"` + strings.Repeat("x", 1<<20) + `"}`, code: "body-too-large", message: "larger than 1 MiB"},
		"invalid UTF-8":    {body: "{\"type\":\"npm\",\"name\":\"caf\xe9\"}", field: "name", code: "text-has-invalid-characters", message: "UTF-8"},
	} {
		t.Run(name, func(t *testing.T) {
			got := env.as("ann", "POST", acme, tt.body)
			m, _ := got.json(t).(map[string]any)
			field, _ := m["field"].(string)
			message, _ := m["message"].(string)
			assert.GreaterOrEqual(t, got.Code, 400, "status; body: %s", got.Body)
			assert.Equal(t, tt.field, field, "refused field")
			assert.Equal(t, tt.code, m["code"], "error code")
			assert.Contains(t, message, tt.message, "message")
			assert.Nil(t, m["errors"], "further errors")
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
		got := env.as("ann", "POST", acme+tt.path, tt.body).expect(t, 422)
		m, _ := got.json(t).(map[string]any)
		message, _ := m["message"].(string)
		assert.Equal(t, tt.field, m["field"], "%s: refused field", tt.body)
		assert.Regexp(t, "^"+regexp.QuoteMeta(tt.field+": "), message, tt.body)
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
