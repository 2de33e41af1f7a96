package api

import (
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// exempt has documented error codes that never occur, because there are no plans and no limits on
// members.
var exempt = map[string]bool{
	"billing-error": true, "max-organization-members-reached": true, "not-a-pro-member": true,
}

// transferOperations matches the operations that node/api/importexport implements and tests.
var transferOperations = regexp.MustCompile(`/(events|aggregates|import|company-rollup|imports/.*)$|^[A-Z]+ /v2/imports/`)

// request is a request with the expected response.
type request struct {
	name         string
	method, path string
	body         string
	as           string // user; default: ann, an owner of acme
	status       int
	code         string
}

const acme = "/v2/packages/acme"

// requests covers the success and each documented error code of the reference's operations.
var requests = []request{
	{"search", "POST", "/v2/search", `{"query":"rock"}`, "", 200, ""},
	{"search of an owner", "POST", "/v2/search", `{"query":"","context":"acme"}`, "", 200, ""},
	{"overview", "GET", acme + "/overview", "", "cid", 200, ""},
	{"packages", "GET", acme + "?type=docker&type=python", "", "cid", 200, ""},
	{"packages of another organization", "GET", acme, "", "gil", 404, "not-found"},
	{"package by name", "GET", acme + "/docker/acme%2Fapp", "", "", 200, ""},
	{"missing package by name", "GET", acme + "/docker/nothing", "", "", 404, "not-found"},
	{"package", "GET", acme + "/file", "", "", 200, ""},
	{"missing package", "GET", acme + "/nothing", "", "", 404, "not-found"},
	{"package of another owner", "GET", acme + "/private", "", "", 404, "not-found"},

	{"create docker package", "POST", acme, `{"type":"docker","name":"acme/new","backend_registry":"docker.io","domain":"cr.acme.dev"}`, "", 201, ""},
	{"create file package", "POST", acme, `{"type":"file","name":"new","incoming_path":"/n/{v}","outgoing_url":"https://o.example/{v}","website":"acme.dev"}`, "", 201, ""},
	{"create file package with null as outgoing URL", "POST", acme, `{"type":"file","name":"new","incoming_path":"/n/{v}","outgoing_url":null}`, "", 201, ""},
	{"create file package without outgoing URL", "POST", acme, `{"type":"file","name":"new","incoming_path":"/n/{v}"}`, "", 201, ""},
	{"create python package", "POST", acme, `{"type":"python","name":"New.Skates"}`, "", 201, ""},
	{"create npm package", "POST", acme, `{"type":"npm","name":"@acme/new"}`, "", 201, ""},
	{"create hackage package", "POST", acme, `{"type":"hackage","name":"new-hs"}`, "", 201, ""},
	{"create package for a missing owner", "POST", "/v2/packages/nobody", `{"type":"npm","name":"x"}`, "", 404, "not-found"},

	{"no registry", "POST", acme, `{"type":"docker","name":"acme/new"}`, "", 422, "backend-registry-is-empty"},
	{"invalid registry", "POST", acme, `{"type":"docker","name":"acme/new","backend_registry":"https://x/y"}`, "", 422, "backend-registry-has-invalid-characters"},
	{"empty domain", "POST", acme, `{"type":"npm","name":"x","domain":""}`, "", 422, "public-domain-is-empty"},
	{"domain of another owner", "POST", acme, `{"type":"npm","name":"x","domain":"get.globex.dev"}`, "", 422, "public-domain-is-already-in-use"},
	{"invalid domain", "POST", acme, `{"type":"npm","name":"x","domain":"a b"}`, "", 422, "public-domain-has-invalid-characters"},
	{"domain of the gateway", "POST", acme, `{"type":"npm","name":"x","domain":"x.` + base + `"}`, "", 422, "public-domain-is-invalid-scarf-domain"},
	{"image name too long", "POST", acme, `{"type":"docker","backend_registry":"docker.io","name":"` + strings.Repeat("a", 256) + `"}`, "", 422, "docker-image-name-is-longer-than-255-characters"},
	{"empty segment in image name", "POST", acme, `{"type":"docker","backend_registry":"docker.io","name":"a//b"}`, "", 422, "docker-image-name-has-empty-segments"},
	{"uppercase image name", "POST", acme, `{"type":"docker","backend_registry":"docker.io","name":"Acme/App"}`, "", 422, "docker-image-name-has-invalid-characters"},
	{"same project on another host", "POST", acme, `{"type":"python","name":"Ski","repository_url":"https://pypi.org/simple/","domain":"get.acme.dev"}`, "", 201, ""},
	{"same project on the same host", "POST", acme, `{"type":"python","name":"Skates"}`, "", 422, "package-is-conflicting"},
	{"package already exists", "POST", acme, `{"type":"file","name":"rocket","incoming_path":"/x"}`, "", 422, "package-already-exists"},
	{"no name", "POST", acme, `{"type":"npm"}`, "", 422, "package-name-is-empty"},
	{"invalid outgoing template", "POST", acme, `{"type":"file","name":"x","incoming_path":"/x","outgoing_url":"https://o.example/{"}`, "", 422, "outgoing-url-invalid-url-template"},
	{"relative outgoing URL", "POST", acme, `{"type":"file","name":"x","incoming_path":"/x","outgoing_url":"/y"}`, "", 422, "outgoing-url-must-be-absolute"},
	{"empty outgoing URL", "POST", acme, `{"type":"file","name":"x","incoming_path":"/x","outgoing_url":""}`, "", 422, "outgoing-url-must-not-be-empty"},
	{"invalid incoming template", "POST", acme, `{"type":"file","name":"x","incoming_path":"/{","outgoing_url":"https://o.example/"}`, "", 422, "incoming-path-invalid-url-template"},
	{"incoming URL", "POST", acme, `{"type":"file","name":"x","incoming_path":"https://x.example/y","outgoing_url":"https://o.example/"}`, "", 422, "incoming-path-must-be-relative"},
	{"no incoming path", "POST", acme, `{"type":"file","name":"x","outgoing_url":"https://o.example/"}`, "", 422, "incoming-path-must-not-be-empty"},
	{"incoming path without slash", "POST", acme, `{"type":"file","name":"x","incoming_path":"y","outgoing_url":"https://o.example/"}`, "", 422, "incoming-path-must-start-with-slash"},
	{"unknown variable in outgoing URL", "POST", acme, `{"type":"file","name":"x","incoming_path":"/y","outgoing_url":"https://o.example/{v}"}`, "", 422, "incoming-path-missing-variables"},
	{"invalid project name", "POST", acme, `{"type":"python","name":"a b"}`, "", 422, "invalid-python-project-name"},
	{"invalid index URL", "POST", acme, `{"type":"python","name":"x","repository_url":"pypi"}`, "", 422, "repository-url-invalid"},
	{"index URL without TLS", "POST", acme, `{"type":"python","name":"x","repository_url":"http://pypi.example/simple/"}`, "", 422, "repository-url-not-https"},
	{"index URL without trailing slash", "POST", acme, `{"type":"python","name":"x","repository_url":"https://pypi.org/simple"}`, "", 422, "repository-url-missing-trailing-slash"},

	{"update docker package", "PUT", acme + "/docker", `{"type":"docker","name":"acme/app","backend_registry":"quay.io"}`, "bob", 200, ""},
	{"rename docker package", "PUT", acme + "/docker", `{"type":"docker","name":"acme/renamed","backend_registry":"quay.io"}`, "", 200, ""},
	{"update file package", "PUT", acme + "/file", `{"type":"file","name":"rocket2"}`, "", 200, ""},
	{"update python package", "PUT", acme + "/python", `{"type":"python","name":"skates","repository_url":"https://mirror.example/simple/"}`, "", 200, ""},
	{"update npm package", "PUT", acme + "/npm", `{"type":"npm","name":"@acme/ui2"}`, "", 200, ""},
	{"update hackage package", "PUT", acme + "/hackage", `{"type":"hackage","name":"acme-hs2"}`, "", 200, ""},
	{"update missing package", "PUT", acme + "/nothing", `{"type":"npm","name":"x"}`, "", 404, "not-found"},
	{"update: no registry", "PUT", acme + "/docker", `{"type":"docker","name":"acme/app"}`, "", 422, "backend-registry-is-empty"},
	{"update: invalid registry", "PUT", acme + "/docker", `{"type":"docker","name":"acme/app","backend_registry":"a/b"}`, "", 422, "backend-registry-has-invalid-characters"},
	{"update: name too long", "PUT", acme + "/docker", `{"type":"docker","backend_registry":"docker.io","name":"` + strings.Repeat("a", 256) + `"}`, "", 422, "docker-image-name-is-longer-than-255-characters"},
	{"update: empty segment in name", "PUT", acme + "/docker", `{"type":"docker","backend_registry":"docker.io","name":"a//b"}`, "", 422, "docker-image-name-has-empty-segments"},
	{"update: uppercase name", "PUT", acme + "/docker", `{"type":"docker","backend_registry":"docker.io","name":"A"}`, "", 422, "docker-image-name-has-invalid-characters"},
	{"update: name of another package", "PUT", acme + "/docker", `{"type":"docker","backend_registry":"docker.io","name":"acme/other"}`, "", 422, "package-already-exists"},
	{"update: project of another package", "PUT", acme + "/python", `{"type":"python","name":"Wheels","repository_url":"https://pypi.org/simple/"}`, "", 422, "package-is-conflicting"},
	{"update: no name", "PUT", acme + "/file", `{"type":"file"}`, "", 422, "package-name-is-empty"},
	{"update: invalid project name", "PUT", acme + "/python", `{"type":"python","name":"a b","repository_url":"https://pypi.org/simple/"}`, "", 422, "invalid-python-project-name"},
	{"update: no index URL", "PUT", acme + "/python", `{"type":"python","name":"skates"}`, "", 422, "repository-url-invalid"},
	{"update: index URL without TLS", "PUT", acme + "/python", `{"type":"python","name":"skates","repository_url":"http://pypi.example/simple/"}`, "", 422, "repository-url-not-https"},
	{"update: index URL without trailing slash", "PUT", acme + "/python", `{"type":"python","name":"skates","repository_url":"https://pypi.org/simple"}`, "", 422, "repository-url-missing-trailing-slash"},
	{"delete package", "DELETE", acme + "/npm", "", "", 204, ""},
	{"delete missing package", "DELETE", acme + "/nothing", "", "", 404, "not-found"},

	{"pixels of a package", "GET", acme + "/file/tracking-pixels", "", "", 200, ""},
	{"domains of a package", "GET", acme + "/file/domains", "", "", 200, ""},
	{"default host of a package", "GET", acme + "/docker/domains", "", "", 200, ""},
	{"add domain", "POST", acme + "/file/domains", `{"name":"new.acme.dev"}`, "", 201, ""},
	{"add domain without name", "POST", acme + "/file/domains", `{}`, "", 422, "domain-is-empty"},
	{"add domain of another owner", "POST", acme + "/file/domains", `{"name":"get.globex.dev"}`, "", 422, "domain-is-already-in-use"},
	{"add domain twice", "POST", acme + "/file/domains", `{"name":"GET.acme.dev"}`, "", 422, "domain-is-already-in-use"},
	{"add invalid domain", "POST", acme + "/file/domains", `{"name":"a b"}`, "", 422, "domain-has-invalid-characters"},
	{"add domain below the base domain", "POST", acme + "/file/domains", `{"name":"a.` + base + `"}`, "", 422, "domain-is-invalid-scarf-domain"},
	{"domain", "GET", acme + "/file/domains/d1", "", "", 200, ""},
	{"missing domain", "GET", acme + "/file/domains/x", "", "", 404, "not-found"},
	{"remove domain", "DELETE", acme + "/file/domains/d1", "", "", 204, ""},
	{"remove missing domain", "DELETE", acme + "/file/domains/x", "", "", 404, "not-found"},
	{"remove only domain", "DELETE", acme + "/file2/domains/d3", "", "", 422, "package-must-have-one-domain"},
	{"remove default host", "DELETE", acme + "/docker/domains/own-host", "", "", 422, "package-must-have-one-domain"},

	{"routes", "GET", acme + "/file/routes", "", "", 200, ""},
	{"create route", "POST", acme + "/file/routes", `{"incoming_path":"/a/{v}","outgoing_url":"https://o.example/{v}"}`, "", 201, ""},
	{"create route with null as outgoing URL", "POST", acme + "/file/routes", `{"incoming_path":"/a/{v}","outgoing_url":null}`, "", 201, ""},
	{"create route of a docker package", "POST", acme + "/docker/routes", `{"incoming_path":"/a","outgoing_url":"https://o.example/"}`, "", 422, "not-a-file-package"},
	{"route: outgoing template", "POST", acme + "/file/routes", `{"incoming_path":"/x","outgoing_url":"https://o.example/{"}`, "", 422, "outgoing-url-invalid-url-template"},
	{"route: outgoing path", "POST", acme + "/file/routes", `{"incoming_path":"/x","outgoing_url":"/y"}`, "", 422, "outgoing-url-must-be-absolute"},
	{"route: empty outgoing URL", "POST", acme + "/file/routes", `{"incoming_path":"/x","outgoing_url":""}`, "", 422, "outgoing-url-must-not-be-empty"},
	{"route: incoming template", "POST", acme + "/file/routes", `{"incoming_path":"/{","outgoing_url":"https://o.example/"}`, "", 422, "incoming-path-invalid-url-template"},
	{"route: incoming URL", "POST", acme + "/file/routes", `{"incoming_path":"https://x/y","outgoing_url":"https://o.example/"}`, "", 422, "incoming-path-must-be-relative"},
	{"route: no incoming path", "POST", acme + "/file/routes", `{"outgoing_url":"https://o.example/"}`, "", 422, "incoming-path-must-not-be-empty"},
	{"route: no slash", "POST", acme + "/file/routes", `{"incoming_path":"x","outgoing_url":"https://o.example/"}`, "", 422, "incoming-path-must-start-with-slash"},
	{"route: unknown variable", "POST", acme + "/file/routes", `{"incoming_path":"/x","outgoing_url":"https://o.example/{v}"}`, "", 422, "incoming-path-missing-variables"},
	{"route", "GET", acme + "/file/routes/route", "", "", 200, ""},
	{"missing route", "GET", acme + "/file/routes/x", "", "", 404, "not-found"},
	{"delete route", "DELETE", acme + "/file/routes/route", "", "", 204, ""},
	{"delete missing route", "DELETE", acme + "/file/routes/x", "", "", 404, "not-found"},
	{"delete route of a docker package", "DELETE", acme + "/docker/routes/x", "", "", 422, "not-a-file-package"},

	{"permissions", "GET", "/v2/packages/joe/joes/permissions", "", "joe", 200, ""},
	{"permissions of an organization's package", "GET", acme + "/file/permissions", "", "", 200, ""},
	{"create permission", "POST", "/v2/packages/joe/joes/permissions", `{"username":"kay","permission_level":"admin"}`, "joe", 204, ""},
	{"create permission for a missing user", "POST", "/v2/packages/joe/joes/permissions", `{"username":"nobody","permission_level":"admin"}`, "joe", 422, "user-does-not-exist"},
	{"delete permission", "DELETE", "/v2/packages/joe/joes/permissions/cid", "", "joe", 204, ""},
	{"delete missing permission", "DELETE", "/v2/packages/joe/joes/permissions/kay", "", "joe", 404, "not-found"},
	{"delete permission of the owner", "DELETE", "/v2/packages/joe/joes/permissions/joe", "", "joe", 422, "cannot-delete-owner"},
	{"delete permission of the owner as a member", "DELETE", "/v2/packages/joe/joes/permissions/joe", "", "cid", 403, "forbidden"},

	{"organization", "GET", "/v2/organizations/acme", "", "cid", 200, ""},
	{"another organization", "GET", "/v2/organizations/globex", "", "", 404, "not-found"},
	{"update organization", "PUT", "/v2/organizations/acme", `{"name":"acme2","billing_email":"b@acme.dev","website":"acme.dev"}`, "", 200, ""},
	{"update organization as a member", "PUT", "/v2/organizations/acme", `{"name":"acme2","billing_email":"b@acme.dev"}`, "cid", 403, "role-does-not-allow"},
	{"update organization: invalid name", "PUT", "/v2/organizations/acme", `{"name":"A B","billing_email":"b@acme.dev"}`, "", 422, "invalid-organization-name"},
	{"update organization: name in use", "PUT", "/v2/organizations/acme", `{"name":"joe","billing_email":"b@acme.dev"}`, "", 422, "entity-already-exists"},
	{"update organization: no billing address", "PUT", "/v2/organizations/acme", `{"name":"acme"}`, "", 422, "invalid-billing-email"},
	{"update organization: invalid website", "PUT", "/v2/organizations/acme", `{"name":"acme","billing_email":"b@acme.dev","website":"ftp://x"}`, "", 422, "invalid-website-url"},
	{"members", "GET", "/v2/organizations/acme/members", "", "cid", 200, ""},
	{"add member", "POST", "/v2/organizations/acme/members", `{"username":"kay","role":"member"}`, "bob", 201, ""},
	{"add missing user", "POST", "/v2/organizations/acme/members", `{"username":"nobody","role":"member"}`, "", 404, "not-found"},
	{"add owner as an admin", "POST", "/v2/organizations/acme/members", `{"username":"kay","role":"owner"}`, "bob", 403, "role-does-not-allow"},
	{"add the only owner as a member", "POST", "/v2/organizations/globex/members", `{"username":"gil","role":"member"}`, "gil", 422, "cannot-revoke-ownership"},
	{"member", "GET", "/v2/organizations/acme/members/bob", "", "cid", 200, ""},
	{"user who isn't a member", "GET", "/v2/organizations/acme/members/kay", "", "cid", 404, "not-found"},
	{"change role", "PUT", "/v2/organizations/acme/members/cid", `{"role":"admin"}`, "bob", 200, ""},
	{"change role of an owner as an admin", "PUT", "/v2/organizations/acme/members/ann", `{"role":"member"}`, "bob", 403, "role-does-not-allow"},
	{"change role of a user who isn't a member", "PUT", "/v2/organizations/acme/members/kay", `{"role":"member"}`, "", 404, "not-found"},
	{"change role of the only owner", "PUT", "/v2/organizations/globex/members/gil", `{"role":"member"}`, "gil", 422, "cannot-revoke-ownership"},
	{"remove member", "DELETE", "/v2/organizations/acme/members/cid", "", "bob", 204, ""},
	{"remove owner as an admin", "DELETE", "/v2/organizations/acme/members/ann", "", "bob", 403, "role-does-not-allow"},
	{"remove user who isn't a member", "DELETE", "/v2/organizations/acme/members/kay", "", "", 404, "not-found"},
	{"remove only owner", "DELETE", "/v2/organizations/globex/members/gil", "", "gil", 422, "cannot-delete-owner"},

	{"user", "GET", "/v2/users/joe", "", "", 200, ""},
	{"organization as a user", "GET", "/v2/users/acme", "", "", 200, ""},
	{"missing user", "GET", "/v2/users/nobody", "", "", 404, "not-found"},
	{"organizations of a user", "GET", "/v2/users/ann/organizations", "", "", 200, ""},
	{"organizations of another user", "GET", "/v2/users/gil/organizations", "", "", 404, "not-found"},

	{"pixels", "GET", "/v2/tracking-pixels/acme", "", "cid", 200, ""},
	{"pixels of a missing owner", "GET", "/v2/tracking-pixels/nobody", "", "", 404, "not-found"},
	{"create pixel", "POST", "/v2/tracking-pixels/acme", `{"name":"new","package_id":"file"}`, "", 201, ""},
	{"create pixel without name", "POST", "/v2/tracking-pixels/acme", `{}`, "", 422, "name-is-empty"},
	{"create pixel with a name in use", "POST", "/v2/tracking-pixels/acme", `{"name":"docs"}`, "", 422, "name-already-exists"},
	{"pixel", "GET", "/v2/tracking-pixels/acme/pixel", "", "", 200, ""},
	{"missing pixel", "GET", "/v2/tracking-pixels/acme/x", "", "", 404, "not-found"},
	{"update pixel", "PUT", "/v2/tracking-pixels/acme/pixel", `{"name":"docs2"}`, "", 200, ""},
	{"update pixel with an empty name", "PUT", "/v2/tracking-pixels/acme/pixel", `{"name":""}`, "", 422, "name-is-empty"},
	{"update pixel with a name in use", "PUT", "/v2/tracking-pixels/acme/pixel", `{"name":"blog"}`, "", 422, "name-already-exists"},
	{"update pixel with a package of another owner", "PUT", "/v2/tracking-pixels/acme/pixel", `{"name":"docs","package_id":"private"}`, "", 422, "invalid-package-owner"},
	{"update missing pixel", "PUT", "/v2/tracking-pixels/acme/x", `{"name":"docs"}`, "", 404, "not-found"},
	{"delete pixel", "DELETE", "/v2/tracking-pixels/acme/pixel", "", "", 204, ""},
	{"delete pixel as a member", "DELETE", "/v2/tracking-pixels/acme/pixel", "", "cid", 403, "role-does-not-allow"},
	{"delete missing pixel", "DELETE", "/v2/tracking-pixels/acme/x", "", "", 404, "not-found"},

	{"collections", "GET", "/v2/collections/acme", "", "cid", 200, ""},
	{"collections of another organization", "GET", "/v2/collections/globex", "", "", 404, "not-found"},
	{"create collection", "POST", "/v2/collections/acme", `{"pattern":"new/*","backend_domain":"docker.io","type":"docker","public_domain":"cr.acme.dev"}`, "", 201, ""},
	{"collection", "GET", "/v2/collections/acme/collection", "", "", 200, ""},
	{"missing collection", "GET", "/v2/collections/acme/x", "", "", 404, "not-found"},
	{"update collection", "PUT", "/v2/collections/acme/collection", `{"pattern":"acme/**","backend_domain":"quay.io"}`, "", 200, ""},
	{"update missing collection", "PUT", "/v2/collections/acme/x", `{"pattern":"acme/**","backend_domain":"quay.io"}`, "", 404, "not-found"},
	{"update collection as a member", "PUT", "/v2/collections/acme/collection", `{"pattern":"acme/**","backend_domain":"quay.io"}`, "cid", 403, "role-does-not-allow"},
	{"create collection of an invalid type", "POST", "/v2/collections/acme", `{"pattern":"new/*","backend_domain":"docker.io","type":"file"}`, "", 422, "type-is-invalid"},
	{"delete collection", "DELETE", "/v2/collections/acme/collection", "", "", 204, ""},
	{"delete missing collection", "DELETE", "/v2/collections/acme/x", "", "", 404, "not-found"},
}

// collectionRequests returns the errors that creating and updating collections have in common.
func collectionRequests() (list []request) {
	for code, body := range map[string]string{
		"backend-registry-is-empty":               `"pattern":"new/*"`,
		"backend-registry-has-invalid-characters": `"pattern":"new/*","backend_domain":"a/b"`,
		"public-domain-is-empty":                  `"pattern":"new/*","backend_domain":"docker.io","public_domain":""`,
		"public-domain-is-already-in-use":         `"pattern":"new/*","backend_domain":"docker.io","public_domain":"get.globex.dev"`,
		"public-domain-has-invalid-characters":    `"pattern":"new/*","backend_domain":"docker.io","public_domain":"a b"`,
		"public-domain-is-invalid-scarf-domain":   `"pattern":"new/*","backend_domain":"docker.io","public_domain":"x.base.test"`,
		"collection-is-conflicting":               `"pattern":"tools/{b, a}","backend_domain":"docker.io"`,
		"pattern-is-empty":                        `"backend_domain":"docker.io"`,
		"pattern-is-invalid":                      `"pattern":"new//*","backend_domain":"docker.io"`,
		"pattern-is-duplicated":                   `"pattern":"tools/{a,b}","backend_domain":"docker.io"`,
		"pattern-has-invalid-characters":          `"pattern":"New/*","backend_domain":"docker.io"`,
	} {
		list = append(list,
			request{"collection: " + code, "POST", "/v2/collections/acme", `{"type":"docker",` + body + `}`, "", 422, code},
			request{"collection changes: " + code, "PUT", "/v2/collections/acme/collection", `{` + body + `}`, "", 422, code})
	}
	return list
}

// matcher returns a function that finds the reference's operation for a method and path.
func matcher(t *testing.T, d *document) func(method, path string) string {
	t.Helper()
	type entry struct {
		key  string
		re   *regexp.Regexp
		vars int
	}
	var entries []entry
	d.each(t, func(key string, _ *documentOperation) {
		re := regexp.MustCompile(`\\\{[^}]*\\\}`).ReplaceAllString(regexp.QuoteMeta(key), `[^/]+`)
		entries = append(entries, entry{key, regexp.MustCompile("^" + re + "$"), strings.Count(key, "{")})
	})
	slices.SortFunc(entries, func(a, b entry) int { return a.vars - b.vars })
	return func(method, path string) string {
		path, _, _ = strings.Cut(path, "?")
		for _, e := range entries {
			if e.re.MatchString(method + " " + path) {
				return e.key
			}
		}
		return ""
	}
}

func TestReferenceOperationsAndErrorCodes(t *testing.T) {
	d := reference(t, "public-api.openapi.json")
	operationOf := matcher(t, d)
	operations := map[string]*documentOperation{}
	d.each(t, func(key string, op *documentOperation) { operations[key] = op })
	seen := map[string]map[string]bool{}
	for _, at := range append(requests, collectionRequests()...) {
		key := operationOf(at.method, at.path)
		if key == "" {
			t.Errorf("%s: %s %s is not in the reference", at.name, at.method, at.path)
			continue
		}
		if seen[key] == nil {
			seen[key] = map[string]bool{}
		}
		seen[key][at.code] = true
		seen[key][strconv.Itoa(at.status)] = true
		t.Run(at.name, func(t *testing.T) {
			env := newTestEnv(t)
			if at.as == "" {
				at.as = "ann"
			}
			got := env.as(at.as, at.method, at.path, at.body)
			if got.Code != at.status {
				t.Fatalf("got status %d, want %d: %s", got.Code, at.status, got.Body)
			}
			if at.code != "" {
				if got.field(t, "code") != at.code {
					t.Fatalf("got code %q, want %q: %s", got.field(t, "code"), at.code, got.Body)
				}
			}
			if at.status == http.StatusNoContent {
				if got.Body.Len() > 0 {
					t.Fatalf("204 with a body: %s", got.Body)
				}
				return
			}
			response, documented := operations[key].Responses[strconv.Itoa(at.status)]
			if content, ok := response.Content["application/json"]; ok && documented && at.status < 300 {
				if err := d.check(content.Schema, got.json(t), "body"); err != nil {
					t.Fatalf("the response doesn't match the reference: %v\n%s", err, got.Body)
				}
			}
			if m, _ := got.json(t).(map[string]any); at.status >= 400 && (m["message"] == nil || m["message"] == "") {
				t.Errorf("the error has no message: %s", got.Body)
			}
		})
	}
	for key, op := range operations {
		if transferOperations.MatchString(key) {
			continue
		}
		for status, response := range op.Responses {
			if !seen[key][status] && status != "401" && status != "404" && status != "403" { // TestPermissions covers these
				t.Errorf("%s: no request covers status %s", key, status)
			}
			for _, content := range response.Content {
				if status != "422" {
					continue
				}
				for _, code := range d.codes(content.Schema) {
					if !seen[key][code] && !exempt[code] && !exemptIn[key+" "+code] {
						t.Errorf("%s: no request covers code %s", key, code)
					}
				}
			}
		}
	}
}

// exemptIn has documented codes that can't occur in an operation. This one accepts no domain.
var exemptIn = map[string]bool{
	"PUT /v2/packages/{owner}/{package_id} public-domain-is-empty":                true,
	"PUT /v2/packages/{owner}/{package_id} public-domain-is-already-in-use":       true,
	"PUT /v2/packages/{owner}/{package_id} public-domain-has-invalid-characters":  true,
	"PUT /v2/packages/{owner}/{package_id} public-domain-is-invalid-scarf-domain": true,
}

func TestDocumentHasTheOperationsOfTheReference(t *testing.T) {
	env := newTestEnv(t)
	operations := map[string]operation{}
	for _, op := range env.api.operations {
		operations[op.method+" "+op.path] = op
	}
	reference(t, "public-api.openapi.json").each(t, func(key string, op *documentOperation) {
		if transferOperations.MatchString(key) {
			return
		}
		declared, ok := operations[key]
		if !assert.True(t, ok, "%s of the reference isn't declared", key) {
			return
		}
		assert.Equal(t, op.OperationID, declared.id, "ID of %s", key)
		assert.False(t, declared.ours, "%s is in the reference, but marked as ours", key)

		delete(operations, key)
		for status := range op.Responses {
			n, _ := strconv.Atoi(status)
			if n != declared.status && n != 401 && n != 403 && !slices.Contains(declared.statuses, n) {
				t.Errorf("%s: %s isn't declared", key, status)
			}
		}
	})
	for key, op := range operations {
		if !op.ours {
			t.Errorf("%s is not in the reference and not marked as ours", key)
		}
	}
	got := env.do("", "GET", "/openapi.json", "")
	m, ok := got.json(t).(map[string]any)
	require.True(t, ok, "/openapi.json must be an object")
	assert.Equal(t, 200, got.Code, "status of /openapi.json")
	assert.Equal(t, "3.1.0", m["openapi"], "version of OpenAPI")
}
