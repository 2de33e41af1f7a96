//go:build cgo && unix

package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/node/api/wire"
)

const crewFile = `
users: [{name: kim}, {name: lee}, {name: ola}]
organizations: [{name: wind, members: [{username: kim, role: owner}, {username: lee, role: admin}]}]
`

// browse returns the page that follows a request. With fields, it submits a form.
func (g *entrances) browse(t *testing.T, path string, fields url.Values) string {
	method := http.MethodGet
	if fields != nil {
		method = http.MethodPost
	}

	response, text := exchange(t, g.browser, method, g.admin+path, "application/x-www-form-urlencoded", fields.Encode())
	if next := response.Header.Get("Location"); next != "" {
		return g.browse(t, next, nil)
	}
	return text
}

func TestMembersAtEveryEntrance(t *testing.T) {
	g := startEntrances(t)
	g.run(t, crewFile, "apply", "-f", "-")
	add := func(name, role string) string {
		return g.browse(t, "/organizations/wind/members", url.Values{"member": {name}, "role": {role}, "add": {"yes"}})
	}

	code, _, stderr := runCLI(t, "create", "member", "wind", "username=lee", "role=member", "--data-dir", g.dir)
	assert.Equal(t, exitRefused, code, "exit code of create member with a lower role")
	assert.Contains(t, stderr, "`tallygate update member wind lee role=member`")
	assert.Contains(t, add("lee", "member"), "lee is already an admin.")
	assert.Contains(t, add("lee", "admin"), "already a member with this role")
	assert.Contains(t, g.run(t, crewFile, "apply", "-f", "-", "--prune", "--dry-run"), "no changes")

	assert.Contains(t, add("ola", "member"), "Member added.")
	assert.Contains(t, add("ola", "admin"), "Role changed.")
	assert.Contains(t, g.run(t, "", "export", "--members"), "- username: ola\n        role: admin\n")
	assert.NotContains(t, g.run(t, "", "export"), "members")

	assert.Contains(t, g.run(t, "", "delete", "member", "wind", "ola"), "will add them again")
	assert.Contains(t, g.browse(t, "/organizations/wind/members/remove", url.Values{"member": {"lee"}}), "will add them again")
}

func TestAFileWithMembersCanBeExportedWithoutTheirUsers(t *testing.T) {
	file := tempFile(t, "catalog.yaml", "organizations: [{name: wind, members: [{username: kim, role: owner}]}]")
	code, _, stderr := runCLI(t, "export", "-f", file, "--format", "nginx")
	assert.Equal(t, exitDone, code, "exit code; stderr: %s", stderr)
}

func TestExitCodesOfADryRun(t *testing.T) {
	k := startBusyKite(t)
	k.awaitDownloads(t)
	same, moved := k.file("/dl/{version}/{file}", k.leadingTo("old")), k.file("/other/{version}/{file}", k.leadingTo("old"))
	check := func(file string, flags ...string) (code int, stdout, stderr string) {
		return runWithInput(t, file, append([]string{"apply", "-f", "-", "--exit-code", "--data-dir", k.dir}, flags...)...)
	}

	for name, c := range map[string]struct {
		file   string
		flags  []string
		code   int
		stdout string
	}{
		"no changes":       {same, []string{"--dry-run"}, exitDone, "no changes"},
		"changes":          {same + "pixels: [{name: a}]", []string{"--dry-run"}, exitChanges, "+ pixel wind/a"},
		"an error":         {"pixels: [{}]", []string{"--dry-run", "-o", "json"}, exitRefused, `"line": 1`},
		"a refusal":        {moved, []string{"--dry-run", "-o", "json"}, exitRefused, `"refused": true`},
		"a forced change":  {moved, []string{"--dry-run", "--force"}, exitChanges, "~ package wind/file/kite"},
		"without dry runs": {moved, []string{"--force"}, exitUsage, ""},
	} {
		code, stdout, stderr := check(c.file, c.flags...)
		assert.Equal(t, c.code, code, "%s: exit code; stderr: %s", name, stderr)
		assert.Contains(t, stdout, c.stdout, name)
	}

	var plan wire.Plan
	_, stdout, _ := check(same, "--dry-run", "-o", "json")
	require.NoError(t, json.Unmarshal([]byte(stdout), &plan))
	assert.Empty(t, plan.Changes, "changes after all dry runs")
}

func TestExitCodeFailsIfTheNodeSendsOnlyText(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(t, "true", r.URL.Query().Get("dry_run"), "the parameter that every release reads")
		fmt.Fprintln(w, "+ organization wind")
	}))
	defer node.Close()

	code, _, stderr := runWithInput(t, crewFile, "apply", "-f", "-", "--dry-run", "--exit-code", "--addr", node.URL, "--token", "secret")
	assert.Equal(t, exitRefused, code, "exit code")
	assert.Contains(t, stderr, errOtherVersion.Error())
}

func TestPagesOfferAnOrganizationsDomain(t *testing.T) {
	g := startEntrances(t)
	g.run(t, "organizations: [{name: wind}]\ndomains: [{owner: wind, name: get.wind.test}]", "apply", "-f", "-")
	assert.Contains(t, g.browse(t, "/domains", nil), `">get.wind.test <span`, "the Domains page of an operator who is no member")

	g.run(t, "organizations: [{name: sea}, {name: bare}]\ndomains: [{owner: sea, name: get.sea.test}]", "apply", "-f", "-")
	for owner, want := range map[string]string{"wind": "get.wind.test", "sea": "get.sea.test", "bare": "bare.gateway.base.test"} {
		fields := inputsOf(t, g.page(t, "GET", "/packages/new?owner=wind&type=event", nil))
		fields.Set("owner", owner)
		fields.Set("name", "kite")
		fields.Set("do", "save")
		g.page(t, "POST", "/packages/new", fields)
		assert.Contains(t, g.run(t, "", "get", "domain", owner, "kite"), want, "domains after choosing the owner %s", owner)
	}
}
