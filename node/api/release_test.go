package api

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/withdraw"
)

// downloaded knows two versions of every package, by their downloads.
var downloaded = &withdraw.Finder{Downloads: func(context.Context, *catalog.Package, int) (map[string]int64, error) {
	return map[string]int64{"1.1": 3, "1.2": 5}, nil
}}

const withdrawals = "/v1/releases/acme/file/withdrawals"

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
		if got := env.as("bob", "POST", withdrawals, body); !strings.Contains(got.Body.String(), want) || env.catalog.View().Package("file").Withdrawn != nil {
			t.Errorf("%s: got %d %s, want %s", body, got.Code, got.Body, want)
		}
	}
	env.as("bob", "POST", withdrawals, `{"version":"v1.2","reason":"Stolen token"}`)
	if w := env.catalog.View().Package("file").Withdrawal("1.2"); w == nil || w.Previous != "1.1" || w.By != "bob" {
		t.Errorf("got %+v", w)
	}
	if got := env.as("cid", "GET", "/v1/releases/acme/file", ""); !strings.Contains(got.Body.String(), `"withdrawn":"Stolen token"`) {
		t.Errorf("got %d %s", got.Code, got.Body)
	}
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

func TestFailedWithdrawalSaysThatNothingWasStopped(t *testing.T) {
	env := newTestEnv(t)
	for want, c := range map[string]refusing{
		"the cluster has no leader":       {err: cluster.ErrNoLeader},
		"some nodes run an older version": {result: catalog.Result{Errors: []*catalog.Error{env.catalog.View().CheckFormat(catalog.Format + 1)}}},
	} {
		c.local = env.catalog.(local)
		env.api.opts.Catalog = c
		if got := env.as("bob", "POST", withdrawals, `{"version":"1.2","reason":"x"}`); !strings.Contains(got.Body.String(), "Nothing was stopped, because "+want) {
			t.Errorf("got %d %s", got.Code, got.Body)
		}
	}
}

func TestInstallerAndAdvisoriesAreKeptUnlessSent(t *testing.T) {
	env := newTestEnv(t)
	put := func(fields string) string {
		return env.as("bob", "PUT", acme+"/file", `{"name":"rocket"`+fields+`}`).Body.String()
	}
	put(`,"installer":{"files":{"macos/aarch64":"a.zip","Linux/x86_64":"none"}},"advisories":[{"id":"A-1","affected":">= 1.0, < 1.2"}]`)
	shown := put("")
	if !strings.Contains(shown, `"files":{"darwin/arm64":"a.zip","linux/amd64":"none"}`) || !strings.Contains(shown, `"id":"A-1"`) {
		t.Errorf("got %s", shown)
	}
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
	if got := put(`,"installer":{"enabled":false},"advisories":[]`); strings.Contains(got, "installer") || strings.Contains(got, "advisories") {
		t.Errorf("got %s", got)
	}
}

func TestReleasesHaveWithdrawnVersionsThatTheHostLacks(t *testing.T) {
	p := *newTestEnv(t).catalog.View().Package("file")
	p.Withdrawn = []catalog.Withdrawal{{Version: "0.9", Reason: "deleted"}, {Version: "0.8", Reason: "undone", UndoneAt: time.Now()}}
	out, err := listReleases(&Call{Request: httptest.NewRequest("GET", "/", nil), api: shared, pkg: &p}, nil)
	require.NoError(t, err)
	if list := out.Body; len(list) != 1 || list[0].Version != "0.9" || list[0].Withdrawn != "deleted" {
		t.Errorf("got %+v, want only 0.9", list)
	}
}
