package api

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// Programs written for other services and versions send fields that an operation doesn't have.
func TestUnknownFieldsAreIgnoredWithAWarning(t *testing.T) {
	tried := 0
	for _, op := range newTestEnv(t).api.operations {
		right := rights[op.id]
		if !strings.HasPrefix(right.body, "{") || right.who == people {
			continue
		}
		tried++
		env := newTestEnv(t)
		before := env.catalog.View().Version()
		caller := "ann"
		if right.who == operators || right.who == inPerson {
			caller = "root"
		}
		body := strings.Replace(right.body, "{", `{"surprise":1,`, 1)
		got := env.as(caller, op.method, right.path, body, "Prefer", "respond-async, handling=strict")
		assert.Equal(t, 422, got.Code, "strict %s: status; body: %s", got.request, got.Body)
		assert.Contains(t, got.Body.String(), "surprise", "strict %s: body", got.request)
		assert.Equal(t, before, env.catalog.View().Version(), "strict %s: version of the catalog", got.request)

		got = env.as(caller, op.method, right.path, body)
		assert.Less(t, got.Code, 300, "%s: status; body: %s", got.request, got.Body)
		assert.Equal(t, `299 - "ignored unknown fields: surprise"`, got.Header().Get("Warning"), "%s: Warning", got.request)
	}
	if tried < 20 {
		t.Errorf("only %d operations have a body, want at least 20", tried)
	}
}

// A caller would take status 200 to mean that the field was set.
func TestMisspelledFieldsAreRejected(t *testing.T) {
	env := newTestEnv(t)
	env.as("ann", "PATCH", "/v2/organizations/acme", `{"websit":"https://acme.dev"}`).expect(t, 422, `did you mean \"website\"?`)
}

func TestFieldsOfOtherTypesAreRejected(t *testing.T) {
	for _, tt := range []struct{ method, path, body, field string }{
		{"POST", acme, `{"type":"npm","name":"x","incoming_path":"/x"}`, "incoming_path"},
		{"POST", acme, `{"type":"file","name":"x","incoming_path":"/x","access_tokens":["a"]}`, "access_tokens"},
		{"POST", acme, `{"type":"docker","name":"acme/x","backend_registry":"ghcr.io","repository_url":"https://pypi.org/simple/"}`, "repository_url"},
		{"PUT", acme + "/file", `{"name":"rocket","backend_registry":"ghcr.io"}`, "backend_registry"},
		{"PUT", acme + "/file", `{"name":"rocket","repository_name":"up/stream"}`, "repository_name"},
		{"PUT", acme + "/file", `{"name":"rocket","mirrors":[]}`, "mirrors"},
		{"POST", acme, `{"type":"npm","name":"x","outgoing_url":"https://o.example/"}`, "outgoing_url"},
		{"PUT", acme + "/event", `{"name":"usage","restricted":true}`, "restricted"},
		{"PUT", acme + "/file", `{"name":"rocket","id":"other"}`, "id"},
		{"PATCH", "/v2/organizations/acme", `{"created_at":"2001-01-01T00:00:00Z"}`, "created_at"},
		{"PUT", "/v2/collections/acme/collection", `{"pattern":"acme/*","backend_domain":"ghcr.io","type":"file"}`, "type"},
		{"PUT", "/v2/organizations/acme/members/cid", `{"role":"member","username":"mia"}`, "username"},
	} {
		env := newTestEnv(t)
		got := env.as("ann", tt.method, tt.path, tt.body).expect(t, 422)
		m, _ := got.json(t).(map[string]any)
		assert.Equal(t, tt.field, m["field"], "%s: refused field", got.request)
	}
}

// Many clients read an object, change a field and send the whole object.
func TestResponsesCanBeUsedAsRequests(t *testing.T) {
	for path, change := range map[string][2]string{
		acme + "/docker":                     {"website", "https://acme.dev"},
		acme + "/event":                      {"name", "heartbeat"},
		acme + "/python":                     {"short_description", "fast"},
		"/v2/organizations/acme":             {"description", "Makers of rockets"},
		"/v2/organizations/acme/members/mia": {"role", "admin"},
		"/v2/tracking-pixels/acme/pixel":     {"name", "manual"},
		"/v2/collections/acme/collection":    {"pattern", "acme/**"},
	} {
		env := newTestEnv(t)
		object, _ := env.as("ann", "GET", path, "").json(t).(map[string]any)
		object[change[0]] = change[1]
		body, err := json.Marshal(object)
		require.NoError(t, err)
		got := env.as("ann", "PUT", path, string(body)).expect(t, 200)
		after, _ := got.json(t).(map[string]any)
		assert.Equal(t, change[1], after[change[0]], "%s: %s in the response", got.request, change[0])

		if env.catalog.View().Pixel("pixel").PackageID != "file" {
			t.Errorf("%s: the pixel's package was removed", got.request)
		}
	}
}

func TestDomainCanBeSentBack(t *testing.T) {
	env := newTestEnv(t)
	path := "/v1/domains/" + env.as("ann", "POST", "/v1/domains", `{"owner":"acme","name":"new.acme.dev"}`).field(t, "id")
	env.as("ann", "PUT", path, env.as("ann", "GET", path, "").Body.String()).expect(t, 200, "!hsts")
	env.as("ann", "PUT", path, `{"hsts":60}`).expect(t, 200)
	env.as("ann", "PUT", path, `{"summary":"Read before the last check."}`).expect(t, 200, `"hsts":60`)
}

func TestOnlyAdminsGetHashesOfTokensInEntries(t *testing.T) {
	env := newTestEnv(t)
	const path = "/v1/entries/acme/packages/event"
	env.as("ann", "PATCH", path, `{"keys":{"access_tokens":["hush"]}}`).expect(t, 200, "token_hashes")
	env.as("mia", "GET", path, "").expect(t, 200, "routes", "!token_hashes")
}

func TestVariableOverrides(t *testing.T) {
	env := newTestEnv(t)
	env.as("bob", "PATCH", "/v2/organizations/acme", `{"variable_overrides":{"build":"version"}}`).expect(t, 200, `"build":"version"`)
	env.as("bob", "PUT", "/v2/organizations/acme", `{"name":"acme","billing_email":"b@acme.dev"}`).expect(t, 200)
	assert.Equal(t, "version", env.catalog.View().Organization("acme").VariableOverrides["build"], "override after an update without the field")

	got := env.as("bob", "PATCH", "/v2/organizations/acme", `{"variable_overrides":{"build":"color"}}`).expect(t, 422)
	assert.Equal(t, string(catalog.CodeOverrideInvalid), got.field(t, "code"), "error code of an invalid override")

	env.as("bob", "PATCH", "/v2/organizations/acme", `{"variable_overrides":{" {build} ":"version","os name":"platform"}}`).expect(t, 200, `{"build":"version","os name":"platform"}`)
	env.as("bob", "PATCH", "/v2/organizations/acme", `{"variable_overrides":{}}`).expect(t, 200)
	assert.Empty(t, env.catalog.View().Organization("acme").VariableOverrides, "overrides after an update with an empty object")
}

// Each body sets all fields. The response must have each of them, with the same value.
func TestFieldsAreStored(t *testing.T) {
	const texts = `"short_description":"short","long_description":"long","website":"https://acme.dev"`
	const mirror, index = `"mirrors":[{"for":["CN"],"origin":"cn.example"}]`, `"mirrors":[{"for":["CN"],"origin":"https://cn.example/simple/"}]`
	for _, tt := range []struct{ create, update, fields string }{
		{acme, acme + "/docker", `"type":"docker","name":"acme/new","backend_registry":"quay.io","repository_name":"up/stream",` + mirror + "," + texts},
		{acme, acme + "/python", `"type":"python","name":"new","repository_url":"https://index.example/simple/",` + index + "," + texts},
		{acme + "/file/routes", acme + "/file/routes/route", `"incoming_path":"/a/{v}","outgoing_url":"https://o.example/{v}","redirect_status":308,"counts":false,"domain":"dl.acme.dev",` +
			`"failover_origins":["https://f.example/{v}"],"mirrors":[{"for":["CN"],"origin":"https://cn.example/{v}"}]`},
		{acme + "/file/routes", acme + "/file/routes/route", `"incoming_path":"/check","kind":"check","latest_version":"1.3"`},
		{acme + "/file/routes", acme + "/file/routes/route", `"incoming_path":"/get","outgoing_url":"https://o.example/{version}","version":"latest","always_proxy":true,` +
			`"platform_urls":{"windows":"https://o.example/{version}.ps1"}`},
		{"", acme + "/file", `"name":"rocket","first_match":true`},
		{"/v2/organizations", "/v2/organizations/acme", `"name":"apex","description":"Makers","website":"https://apex.dev","billing_email":"b@apex.dev","hide_front_page":true`},
		{"/v2/collections/acme", "/v2/collections/acme/collection", `"type":"docker","pattern":"new/*","backend_domain":"quay.io","public_domain":"cr.acme.dev"`},
		{"/v1/networks", "/v1/networks/network", `"asn":64501,"network_type":"business","company":"Widgets","company_domain":"widgets.com","confidence":"low"`},
		{"/v1/networks", "/v1/networks/network", `"cidr":"192.0.2.0/24","network_type":"hosting"`},
		{"/v2/organizations/acme/invitations", "", `"role":"admin","email":"kim@acme.dev"`},
		{acme + "/event/routes", acme + "/event/routes/er", `"incoming_path":"/beat"`},
		{acme + "/file/notes", acme + "/file/notes/note", `"date":"2026-12-01","text":"Moved","shared":true`},
		{"/v2/organizations/acme/members", "", `"username":"kay","role":"admin"`},
		{"/v1/owners/acme/shares", "", `"package_id":"npm"`},
		{"/v1/owners/acme/shares", "", `"segment_id":"segment"`},
		{"/v1/owners/acme/segments", "", `"name":"Germany","query":"country=DE"`},
		{"", acme + "/file", `"name":"rocket","installer":{"enabled":true,"program":"rk","programs":["rkx"],"main":true}`},
		{"", "/v1/domains/claim-acme", `"hsts":3600`},
	} {
		for method, path := range map[string]string{"POST": tt.create, "PUT": tt.update} {
			if path == "" {
				continue
			}
			var sent map[string]any
			require.NoError(t, json.Unmarshal([]byte("{"+tt.fields+"}"), &sent))
			got := newTestEnv(t).as("root", method, path, "{"+tt.fields+"}")
			shown, _ := got.json(t).(map[string]any)
			for name, want := range sent {
				if !reflect.DeepEqual(shown[name], want) {
					t.Errorf("%s %s: %s is not %v in %d %s", method, path, name, want, got.Code, got.Body)
				}
			}
		}
	}
}

func TestFieldsThatFollowOthers(t *testing.T) {
	env := newTestEnv(t)
	env.as("ann", "PUT", acme+"/docker", `{"name":"acme/renamed","backend_registry":"ghcr.io"}`).expect(t, 200, `"repository_name":"acme/renamed"`)
	env.as("ann", "PUT", acme+"/docker", `{"name":"acme/renamed","backend_registry":"ghcr.io","repository_name":"up/stream"}`).expect(t, 200)
	env.as("ann", "PUT", acme+"/docker", `{"name":"acme/again","backend_registry":"ghcr.io"}`).expect(t, 200, `"repository_name":"up/stream"`)
	assert.Equal(t, "acme/again", env.catalog.View().Package("docker").Image.PublicName(), "public name of the renamed image")
	env.as("ann", "PUT", acme+"/python", `{"name":"Ice.Skates","repository_url":"https://pypi.org/simple/"}`).expect(t, 200, `"project":"ice-skates"`)
	env.as("ann", "PUT", acme+"/npm", `{"name":"x","type":"file"}`).expect(t, 422, "can't be changed")
	env.as("ann", "PATCH", "/v2/organizations/acme", `{"description":"Makers"}`).expect(t, 200, "billing@acme.dev")
	env.as("ann", "PUT", "/v2/organizations/acme", `{"name":"acme","billing_email":"b@acme.dev"}`).expect(t, 200, "!Makers")

	events := env.as("ann", "POST", acme, `{"type":"event","name":"e","incoming_path":"/e","access_tokens":["hunter2"]}`).expect(t, 201, `"restricted":true`)
	hashes := env.catalog.View().Package(events.field(t, "id")).Events.TokenHashes
	assert.Equal(t, []string{access.Hash("hunter2")}, hashes, "hashes of the package's tokens")
	env.as("ann", "POST", acme, `{"type":"event","name":"closed","incoming_path":"/c","access_tokens":[]}`).expect(t, 201, `"restricted":true`)

	// Events belong to the ID, so an object that is created again gets its former one.
	for _, object := range [][3]string{{acme, "npm", `{"type":"npm","name":"@acme/ui"}`}, {"/v2/tracking-pixels/acme", "pixel2", `{"name":"blog"}`}} {
		env.as("ann", "DELETE", object[0]+"/"+object[1], "").expect(t, 204)
		env.as("ann", "POST", object[0], object[2]).expect(t, 201, `"id":"`+object[1]+`"`)
	}

	now := time.Now().UTC().Truncate(time.Second)
	env.api.opts.Now = func() time.Time { return now }
	env.as("ann", "POST", acme+"/file/invitations", `{"role":"member"}`).expect(t, 201, `"expires_at":"`+now.AddDate(0, 0, 7).Format(time.RFC3339))
	env.as("ann", "GET", acme+"/file/invitations", "").expect(t, 200, "!secret")
	// Names that differ from the package's were chosen, and stay.
	image, project := *env.catalog.View().Package("docker2"), *env.catalog.View().Package("python2")
	image.Image = &catalog.Image{Name: "short", Registry: "ghcr.io", Repository: "acme/other", AlwaysProxy: true}
	project.Index = &catalog.PythonProject{Project: "tires", RepositoryURL: catalog.PyPI}
	env.apply(catalog.Op{Package: &image}, catalog.Op{Package: &project})
	env.as("ann", "PUT", acme+"/docker2", `{"name":"acme/next","backend_registry":"ghcr.io"}`).expect(t, 200)
	got := env.catalog.View().Package("docker2").Image
	assert.Equal(t, "short", got.PublicName(), "public name of the renamed image")
	assert.True(t, got.AlwaysProxy, "the renamed image must keep AlwaysProxy")

	env.as("ann", "PUT", acme+"/python2", `{"name":"rims","repository_url":"https://pypi.org/simple/"}`).expect(t, 200, `"project":"tires"`)
	env.as("ann", "PUT", acme+"/python2", `{"name":"rims","repository_url":""}`).expect(t, 422, "must not be empty")
	made := env.as("ann", "POST", acme, `{"type":"docker","name":"mine","backend_registry":"ghcr.io","repository_name":"up/mine"}`).field(t, "id")
	assert.Equal(t, "mine", env.catalog.View().Package(made).Image.PublicName(), "public name of the new image")
	env.as("ann", "PATCH", "/v2/organizations/acme", `{"hide_front_page":true,"website":"https://acme.dev","description":"Makers"}`).expect(t, 200)
	env.as("ann", "PATCH", "/v2/organizations/acme", `{}`).expect(t, 200, `"hide_front_page":true`, "https://acme.dev", "Makers")
	env.as("ann", "GET", "/v2/users/ann/organizations", "").expect(t, 200,
		`{"organization_id":"org-acme","organization_name":"acme","organization_description":"Makers","organization_website":"https://acme.dev","role":"owner"}`)
	env.as("ann", "PUT", "/v2/organizations/acme", `{"name":"acme","billing_email":"b@acme.dev"}`).expect(t, 200, `"hide_front_page":true`, "!website")
	for _, step := range [][2]string{{`,"public_domain":"dl.acme.dev"`, "dl.acme.dev"}, {"", "dl.acme.dev"}, {`,"public_domain":"acme.docker.base.test"`, "acme.docker.base.test"}} {
		env.as("ann", "PUT", "/v2/collections/acme/collection", `{"pattern":"acme/*","backend_domain":"ghcr.io"`+step[0]+`}`).expect(t, 200, `"public_domain":"`+step[1])
	}
	for id, want := range map[string]string{"docker": `"acme.docker.base.test"`, "python": `"acme.gateway.base.test"`, "npm": "[]", "hackage": "[]"} {
		env.as("ann", "GET", acme+"/"+id+"/domains", "").expect(t, 200, want)
	}
}

func TestClaimsOfDomains(t *testing.T) {
	env := newTestEnv(t)
	env.as("bob", "POST", acme+"/file/domains", `{"name":"new.acme.dev"}`).expect(t, 201, `"state":"pending"`, `"verification_code":"tallygate-domain-`)
	asserted := env.as("root", "POST", acme+"/file/domains", `{"name":"op.acme.dev"}`).expect(t, 201, `"state":"asserted"`).field(t, "id")
	env.as("bob", "POST", "/v1/domains", `{"owner":"acme","name":"NEW.acme.dev"}`).expect(t, 422, "has new.acme.dev already")
	env.as("bob", "GET", "/v1/domains", "").expect(t, 200, "new.acme.dev", "!globex")
	env.as("bob", "GET", "/v1/domains?name=OP.acme.dev", "").expect(t, 200, "op.acme.dev", "!new.acme.dev")
	// A claim ends with its last use, unless an operator has added it.
	for _, id := range []string{"d1", "d2", asserted} {
		env.as("bob", "DELETE", acme+"/file/domains/"+id, "").expect(t, 204)
	}
	env.as("bob", "GET", "/v1/domains", "").expect(t, 200, `"name":"get.acme.dev"`, `"name":"op.acme.dev"`, `!"name":"dl.acme.dev"`)
	env.as("bob", "DELETE", "/v1/domains/"+env.catalog.View().Claim("acme", "op.acme.dev").ID, "").expect(t, 403, "only an operator")
	env.as("ann", "POST", acme+"/file/transfer", `{"owner":"ann","domains":["op.acme.dev"]}`).expect(t, 422, "not a domain of the package")
	again := env.as("root", "POST", acme+"/file/domains", `{"name":"op.acme.dev"}`).expect(t, 201).field(t, "id")
	env.as("root", "DELETE", acme+"/file/domains/"+again, "").expect(t, 204)
	env.as("root", "GET", "/v1/domains?owner=acme", "").expect(t, 200, "!op.acme.dev", "!globex")
	added := env.as("root", "POST", "/v1/domains", `{"owner":"acme","name":"op.acme.dev"}`).expect(t, 201, `"state":"asserted"`).field(t, "id")
	env.as("root", "DELETE", "/v1/domains/"+added, "").expect(t, 204)
}
