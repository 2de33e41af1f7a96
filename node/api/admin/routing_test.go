package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/protocol/container"
)

func TestApplyRejectsRedirectLoops(t *testing.T) {
	const packages = `organizations: [{name: acme}]
packages:
  - {owner: acme, name: there, type: file, domains: [get.acme.test], incoming_path: "/dl/{version}", outgoing_url: "https://%s/{version}"}
  - {owner: acme, name: back, type: file, domains: [dl.acme.test], incoming_path: "/{version}", outgoing_url: "https://get.acme.test/dl/{version}"}
  - {owner: acme, name: own, type: file, incoming_path: "/{version}", outgoing_url: "https://acme.gateway.base.test/{version}"}
`
	f := newFixture(t)
	f.apply(strings.Replace(packages, "%s", "dl.acme.test", 1)+"  - {owner: acme, name: x, type: dokcer}\n", 422,
		`"line":3`, "get.acme.test/dl/x → dl.acme.test/x → get.acme.test/dl/x",
		`"line":4`, "dl.acme.test/x → get.acme.test/dl/x → dl.acme.test/x",
		`"line":5`, "acme.gateway.base.test/x → acme.gateway.base.test/x", "outgoing_url", "dokcer")
	valid := strings.Replace(packages[:strings.Index(packages, "  - {owner: acme, name: own")], "%s", "origin.example", 1)
	f.apply(valid, 200)
	f.apply(strings.Replace(valid, "origin.example", "dl.acme.test", 1), 422, "dl.acme.test/x → get.acme.test/dl/x")
	f.expect("POST", "/v1/commands", `{"ops":[{"package":{"id":"p","owner":"acme","type":"file","name":"p","routes":[{"id":"r","incoming_path":"/{v}","outgoing_url":"https://acme.gateway.base.test/{v}"}]}}]}`, 422, "redirects back")
}

func TestDeletionThatCausesALoopIsAWarning(t *testing.T) {
	const packages = `organizations: [{name: acme}]
packages:
  - {owner: acme, name: all, type: file, domains: [get.acme.test], kind: catch-all, incoming_path: "/*", outgoing_url: "https://get.acme.test/files/*"}
`
	f := newFixture(t)
	for _, step := range []struct{ file, want string }{
		{packages + `  - {owner: acme, name: files, type: file, domains: [get.acme.test], kind: catch-all, incoming_path: "/files/*", outgoing_url: "https://origin.example/*"}` + "\n", ""},
		{packages, "warning: /* of acme/all redirects back to itself: get.acme.test/"},
	} {
		w := f.do(f.api.Local(), "POST", "/v1/apply?name=catalog.yaml&prune=true", step.file)
		body := w.Body.String()
		assert.Equal(t, 200, w.Code, "status; body: %s", w.Body)
		if step.want == "" {
			assert.NotContains(t, body, "redirects back", "before the deletion")
		} else {
			assert.Contains(t, body, step.want, "after the deletion")
		}
	}
}

func TestRoutesWithoutHTTPSAreWarnedOf(t *testing.T) {
	f := newFixture(t)
	for origin, warned := range map[string]bool{
		`outgoing_url: "http://old.example/{v}"`:                                                true,
		`outgoing_url: "http://old.example/{v}", failover_origins: ["https://new.example/{v}"]`: false,
		`outgoing_url: "https://new.example/{v}"`:                                               false,
		`outgoing_url: "http://192.0.2.1/{v}"`:                                                  false,
		`outgoing_url: "http://files/{v}"`:                                                      false,
		`outgoing_url: "http://old.example/{v}", failover_origins: ["http://new.example/{v}"]`:  true,
		`outgoing_url: "http://files.internal/{v}"`:                                             false,
		`outgoing_url: null`:                                                                    false,
	} {
		w := f.do(f.api.Local(), "POST", "/v1/apply?name=catalog.yaml", "organizations: [{name: acme}]\npackages: [{owner: acme, name: cli, type: file, incoming_path: \"/{v}\", "+origin+"}]\n")
		body := w.Body.String()
		assert.Equal(t, 200, w.Code, "%s: status; body: %s", origin, w.Body)
		assert.Equal(t, warned, strings.Contains(body, "without HTTPS"), "%s: whether the warning about HTTPS is in %s", origin, body)
	}
}

func TestExplanationHasTheProblemsOfItsRegistry(t *testing.T) {
	f := newFixture(t)
	f.apply(goodFile, 200)
	f.apply(`{owner: acme, packages: [{name: app, type: docker, backend_registry: docker.io, repository_name: app}], collections: [{pattern: "tools/*", backend_domain: quay.io}]}`, 200)
	f.api.opts.RegistryProblems = func() []container.Problem {
		return []container.Problem{
			{Registry: "registry-1.docker.io", Detail: "for all"},
			{Registry: "registry-1.docker.io", Owner: "acme", Detail: "for acme"},
			{Registry: "registry-1.docker.io", Owner: "orbit", Detail: "for orbit"},
			{Registry: "quay.io", Detail: "for tools"},
		}
	}
	for url, want := range map[string][]string{
		"docker.base.test/v2/app/manifests/1": {"for all", "for acme"}, "docker.base.test/v2/tools/a/manifests/1": {"for tools"},
		"docker.base.test/v2/none/manifests/1": nil, "gateway.base.test/dl/1.tgz": nil,
	} {
		if got := f.expect("GET", "/v1/explain?format=text&url=https://acme."+url, "", 200, want...); strings.Count(got, "\n! ") != len(want) {
			t.Errorf("%s: got %s, want only the problems %q", url, got, want)
		}
	}
}

func TestFilesAndUpdatesWarnOfCollisionsWithInstallers(t *testing.T) {
	const (
		file = `{organizations: [{name: acme}], packages: [{owner: acme, name: rocket, id: rocket, type: file, domains: [get.acme.test], %s routes: [
			{incoming_path: "/apt/*", outgoing_url: "https://old.test/apt/*"}, {incoming_path: "/*", outgoing_url: "https://old.test/*"}]}]}`
		taken = "with this change, get.acme.test/install.sh serves the installer of acme/rocket instead of the route /* of acme/rocket; " +
			"to keep the redirect, add a route /install.sh"
		hidden = "the route /apt/* of acme/rocket hides the apt repository of acme/rocket at get.acme.test/apt/; change the route"
	)

	f := newFixture(t)
	f.apply(fmt.Sprintf(file, ""), 200)
	f.expect("POST", "/v1/apply?dry_run=true", fmt.Sprintf(file, "installer: true, apt: true,"), 200, taken, hidden)

	w := f.do(f.api.Local(), "PATCH", "/v1/entries/acme/packages/rocket", `{"keys": {"installer": true, "apt": true}}`, "Content-Type", "application/json")
	got := w.Header()["Warning"]
	require.Len(t, got, 2, "warnings of the update; response: %d %s", w.Code, w.Body)
	assert.Contains(t, got[0], taken, "first warning of the update")
	assert.Contains(t, got[1], hidden, "second warning of the update")
}

func TestUpdatesWarnOfRoutesWithoutHTTPSAsFilesDo(t *testing.T) {
	f := newFixture(t)
	f.apply(`{organizations: [{name: acme}], packages: [{owner: acme, name: cli, id: cli, type: file, incoming_path: /cli}]}`, 200)

	const change = `{"keys": {"routes": [{"incoming_path": "/cli", "outgoing_url": "http://old.example/cli"}]}}`
	w := f.do(f.api.Local(), "PATCH", "/v1/entries/acme/packages/cli", change, "Content-Type", "application/json")
	assert.Equal(t, 200, w.Code, "status; body: %s", w.Body)
	assert.Contains(t, w.Header().Get("Warning"), "without HTTPS", "warning")
}
