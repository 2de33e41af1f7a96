package api

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

// downloaded knows two versions of every package, by their downloads.
var downloaded = &withdraw.Finder{Downloads: func(context.Context, *catalog.Package, int) (map[string]int64, error) {
	return map[string]int64{"1.1": 3, "1.2": 5}, nil
}}

const withdrawals = "/v1/releases/acme/file/withdrawals"

func TestADryRunInTheQueryWithdrawsNothing(t *testing.T) {
	env := newTestEnv(t)
	for query, want := range map[string]string{"dry_run=true": `"previous":"1.1"`, "dry_run": "dry_run must be true or false"} {
		got := env.as("bob", "POST", withdrawals+"?"+query, `{"version":"1.2","reason":"x"}`)
		assert.Contains(t, got.Body.String(), want, "response to %s", query)
		assert.Nil(t, env.catalog.View().Package("file").Withdrawn, "withdrawals after %s", query)
	}
}

func TestWithdrawAVersion(t *testing.T) {
	env := newTestEnv(t)
	for body, want := range map[string]string{
		`{"version":"1.3","reason":"x"}`:                     "The nearest are 1.2, 1.1.",
		`{"version":"1.2","reason":"x","previous":"0.9"}`:    `\"0.9\" is unknown`,
		`{"version":"1.2"}`:                                  "reason: must not be empty",
		`{"version":"1.2","reason":"a\nb"}`:                  "reason: ",
		`{"version":"1.1","previous":"v1.2","dry_run":true}`: `"previous":"1.2"`,
		`{"version":"1.2","reason":"x","dry_run":true}`:      `"previous":"1.1","versions":["1.2"],"weekly_downloads":5`,
	} {
		got := env.as("bob", "POST", withdrawals, body)
		assert.Contains(t, got.Body.String(), want, "response to %s", body)
		assert.Nil(t, env.catalog.View().Package("file").Withdrawn, "withdrawals after %s", body)
	}
	env.as("bob", "POST", withdrawals, `{"version":"v1.2","reason":"Stolen token"}`)
	w := env.catalog.View().Package("file").Withdrawal("1.2")
	require.NotNil(t, w, "withdrawal of 1.2")
	assert.Equal(t, "1.1", w.Previous, "previous version")
	assert.Equal(t, "bob", w.By, "user who withdrew the version")

	got := env.as("cid", "GET", "/v1/releases/acme/file", "")
	assert.Contains(t, got.Body.String(), `"withdrawn":"Stolen token"`, "list of releases")
}

// refusing is a catalog that can't be changed.
type refusing struct {
	local
	result catalog.Result
	err    error
}

func (r refusing) Propose(context.Context, *catalog.Command) (catalog.Result, error) {
	return r.result, r.err
}

func TestFailedWithdrawalSaysWhetherItMayTakeEffect(t *testing.T) {
	env := newTestEnv(t)
	for want, c := range map[string]refusing{
		"It may still take effect":                                     {err: member.ErrNoLeader},
		"Nothing was stopped, because some nodes run an older version": {result: catalog.Result{Errors: []*catalog.Error{env.catalog.View().CheckFormat(catalog.Format + 1)}}},
	} {
		c.local = env.catalog.(local)
		env.api.opts.Catalog = c
		got := env.as("bob", "POST", withdrawals, `{"version":"1.2","reason":"x"}`)
		assert.Contains(t, got.Body.String(), want, "body")
	}
}

func TestInstallerAndAdvisoriesAreKeptUnlessSent(t *testing.T) {
	env := newTestEnv(t)
	put := func(fields string) string {
		return env.as("bob", "PUT", acme+"/file", `{"name":"rocket"`+fields+`}`).Body.String()
	}
	put(`,"installer":{"files":{"macos/aarch64":"a.zip","Linux/x86_64":"none"}},"advisories":[{"id":"A-1","affected":">= 1.0, < 1.2"}]`)
	shown := put("")
	assert.Contains(t, shown, `"files":{"darwin/arm64":"a.zip","linux/amd64":"none"}`, "after an update without the fields")
	assert.Contains(t, shown, `"id":"A-1"`, "after an update without the fields")

	env.as("bob", "PUT", acme+"/file", shown).expect(t, 200)
	for fields, want := range map[string]string{
		`,"installer":{"files":{"plan10/amd64":"a"}}`:                    "unknown operating system",
		`,"installer":{"files":{"darwin/arm64":"a","macos/arm64":"b"}}`:  "another name of darwin/arm64",
		`,"advisories":[{"id":"A-1","affected":"most of the old ones"}]`: "is not a range of versions",
	} {
		if got := put(fields); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", fields, got, want)
		}
	}
	got := put(`,"installer":{"enabled":false},"advisories":[]`)
	assert.NotContains(t, got, "installer", "after an update that clears the fields")
	assert.NotContains(t, got, "advisories", "after an update that clears the fields")
}

func TestReleasesHaveWithdrawnVersionsThatTheHostLacks(t *testing.T) {
	p := *newTestEnv(t).catalog.View().Package("file")
	p.Withdrawn = []catalog.Withdrawal{{Version: "0.9", Reason: "deleted"}, {Version: "0.8", Reason: "undone", UndoneAt: time.Now()}}
	out, err := listReleases(&Call{Request: httptest.NewRequest("GET", "/", nil), api: shared, pkg: &p}, nil)
	require.NoError(t, err)
	list := out.Body
	require.Len(t, list, 1, "releases")
	assert.Equal(t, "0.9", list[0].Version, "version")
	assert.Equal(t, "deleted", list[0].Withdrawn, "reason of the withdrawal")
}
