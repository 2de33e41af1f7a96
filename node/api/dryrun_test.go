package api

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// The requests are those of [rights], which [TestPermissions] shows to succeed without a dry run.
func TestADryRunChangesNothingInAnyOperation(t *testing.T) {
	for _, op := range newTestEnv(t).api.operations {
		if op.method == http.MethodGet {
			continue
		}

		t.Run(op.id, func(t *testing.T) {
			right, ok := rights[op.id]
			if !ok {
				t.Fatalf("%s is not in the table of rights", op.id)
			}
			env := newTestEnv(t)
			if op.id == "deleteOrganization" {
				env.empty("acme")
			}

			withKey := `{"dry_run":true}`
			if fields, ok := strings.CutPrefix(right.body, "{"); ok && fields != "}" {
				withKey = `{"dry_run":true,` + fields
			}
			before := env.catalog.View().Version()
			for path, body := range map[string]string{right.path + "?dry_run=true": right.body, right.path: withKey} {
				got := env.as("root", op.method, path, body)
				assert.Equal(t, before, env.catalog.View().Version(), "version of the catalog after %s", got.request)

				switch {
				case op.dryRun:
					got.expect(t, op.status)
				case op.scope != catalog.ScopeRead:
					got.expect(t, http.StatusUnprocessableEntity, "no-dry-run")
				}
			}
		})
	}
}

func TestEveryWayToAskForADryRunIsRefused(t *testing.T) {
	env := newTestEnv(t)
	for _, query := range []string{
		"dry_run=1", "dry-run=true", "dryRun=All", "dryrun=true", "DRY_RUN=true", "--dry-run", "dry_run", "dry_run=", "dry%5Frun=yes", "dry_run[]=true",
		"dry_run=false&dry_run=true", "a=b;dry_run=true", "a=b?dry_run=true", "?dry_run=true", "dry_run=true%",
	} {
		env.as("ann", "DELETE", acme+"/npm?"+query, "").expect(t, http.StatusUnprocessableEntity, "no-dry-run")
	}

	for _, body := range []string{
		`{"dryRun":["All"]}`, `{"Dry-Run":"true"}`, `{"dry\u005frun":true}`, `{"dry_run":true,"dry_run":false}`, "\uFEFF" + `{"dry_run":true}`,
		`{dry_run:true}`, `dry_run=true`, "--b\r\nContent-Disposition: form-data; name=\"dry_run\"\r\n\r\ntrue\r\n--b--",
	} {
		env.as("ann", "DELETE", acme+"/npm", body).expect(t, http.StatusUnprocessableEntity, "no-dry-run")
	}
	assert.NotNil(t, env.catalog.View().Package("npm"), "the package")
}

func TestOnlyARequestForADryRunIsRefused(t *testing.T) {
	for _, tt := range []struct {
		name, user, method, path, body string
		status                         int
	}{
		{"false in the query", "ann", "DELETE", acme + "/npm?dry_run=false", "", http.StatusNoContent},
		{"false in the body", "ann", "DELETE", acme + "/npm", `{"dry_run": false}`, http.StatusNoContent},
		{"a request that only reads", "ann", "GET", acme + "/npm?dry_run=true", "", http.StatusOK},
		{"a value", "ann", "PATCH", "/v2/organizations/acme", `{"description":"dry_run=true"}`, http.StatusOK},
		{"a variable", "ann", "PATCH", "/v2/organizations/acme", `{"variable_overrides":{"dry_run":"version"}}`, http.StatusOK},
		{"a missing token comes first", "", "DELETE", acme + "/npm?dry_run=true", "", http.StatusUnauthorized},
		{"a hidden object comes first", "gil", "DELETE", acme + "/npm?dry_run=true", "", http.StatusNotFound},
	} {
		t.Run(tt.name, func(t *testing.T) { newTestEnv(t).as(tt.user, tt.method, tt.path, tt.body).expect(t, tt.status) })
	}
}

func FuzzDryRun(f *testing.F) {
	for _, seed := range []string{`{"a":{"b":[1]},"c":null}`, "a=b;c&d=%", "\xff\xfe{\x00"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, input string) {
		asksForDryRun([]byte(input))
		isDryRun, err := IsDryRun(input + "&dry_run=true")
		assert.True(t, isDryRun || err != nil, "the query %q hides a dry run", input)
	})
}
