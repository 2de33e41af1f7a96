package api

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/routing/origin"
)

// Pages of a Python index are rarely requested while it refuses connections.
func TestHealthListsAnIndexAfterOneFailure(t *testing.T) {
	env := newTestEnv(t)
	env.api.opts.Origins = func() []origin.Health {
		return []origin.Health{{Host: "pypi.org", Up: true, Failures: 1, Error: "connection refused"}}
	}
	if got := env.as("ann", "GET", "/v1/owners/acme/health?problems=true", "").Body.String(); !strings.Contains(got, `"origin":"https://pypi.org","state":"down"`) || !strings.Contains(got, "connection refused") {
		t.Errorf("got %s", got)
	}
}

func TestHealth(t *testing.T) {
	env := newTestEnv(t)
	env.apply(catalog.Op{Domain: &catalog.Domain{ID: "lost", Owner: "globex", Name: "old.globex.dev", State: catalog.Lost}})
	since := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	env.api.opts.Origins = func() []origin.Health {
		return []origin.Health{{Host: "ghcr.io", Error: "connection refused", Since: since}, {Host: "origin.example", Up: true}}
	}
	ask := func(user, path string) (h Health) {
		require.NoError(t, json.Unmarshal(env.as(user, "GET", path, "").Body.Bytes(), &h))
		return h
	}
	env.apply(
		catalog.Op{Domain: &catalog.Domain{ID: "hidden", Owner: "globex", Name: base, State: catalog.Asserted}},
		catalog.Op{Collection: &catalog.Collection{ID: "hub", Owner: "globex", Pattern: "hub/*", Registry: "docker.io"}},
	)
	if all := ask("root", "/v1/health?problems=true"); len(all.Domains) != 2 || all.Domains[0].Serves || all.Domains[1].Serves {
		t.Errorf("the domain that equals the base domain is missing: %+v", all.Domains)
	}
	env.apply(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindDomain, ID: "hidden"}})
	if all := ask("root", "/v1/health"); !slices.ContainsFunc(all.Origins, func(o OriginHealth) bool {
		return o.Origin == "https://registry-1.docker.io" && o.Collections == 1
	}) {
		t.Errorf("the collection's registry is missing: %+v", all.Origins)
	}
	bad := ask("root", "/v1/health?problems=true")
	if len(bad.Domains) != 1 || bad.Domains[0].Owner != "globex" || bad.Domains[0].Serves || bad.Domains[0].Summary == "" {
		t.Errorf("got domains %+v, want old.globex.dev", bad.Domains)
	}
	if len(bad.Origins) != 1 || bad.Origins[0].Origin != "https://ghcr.io" || bad.Origins[0].Packages != 2 || bad.Origins[0].Owners[0] != "acme" ||
		bad.Origins[0].Error == "" || !time.Time(*bad.Origins[0].Since).Equal(since) {
		t.Errorf("got origins %+v, want ghcr.io", bad.Origins)
	}
	env.api.opts.Origins = func() []origin.Health {
		return []origin.Health{{Host: "ghcr.io", Up: true, Refusals: []origin.Refusal{
			{PackageID: "somebody else's", Origin: "ghcr.io", Path: "/secret", Answer: "answered 500 to /secret", Status: 500},
		}}}
	}
	if own := ask("cid", "/v1/owners/acme/health?problems=true"); len(own.Origins) != 0 {
		t.Errorf("got problems of other owners: %+v", own.Origins)
	}
	refusing := origin.Health{Host: "ghcr.io", Up: true}
	for p := range env.api.opts.Catalog.View().PackagesOf("acme") {
		refusing.Refusals = append(refusing.Refusals, origin.Refusal{
			PackageID: p.ID, Origin: "ghcr.io", Path: "/a", Answer: "answered 429 to /a: quota exceeded", Status: 429, Since: since, Retry: since.Add(time.Hour),
		})
	}
	env.api.opts.Origins = func() []origin.Health { return []origin.Health{refusing} }
	refused := ask("cid", "/v1/owners/acme/health?problems=true").Origins
	if len(refused) != 1 || refused[0].State != "down" || refused[0].Status != 429 || refused[0].Path != "/a" || refused[0].RetryAt == nil ||
		refused[0].Error != "ghcr.io answered 429 to /a: quota exceeded; retried at 01:00 UTC" {
		t.Errorf("got origins %+v, want ghcr.io with its refusal", refused)
	}
	if all := ask("root", "/v1/health"); len(all.Domains) < 4 || len(all.Origins) < 3 {
		t.Errorf("got %+v, want all domains and origins", all)
	}
	env.api.opts.Problem = func() error { return errors.New("a task hangs") }
	if all := ask("root", "/v1/health?problems=true"); all.Problem != "a task hangs" {
		t.Errorf("operators see the node's problem as %q", all.Problem)
	}
	if own := ask("cid", "/v1/owners/acme/health?problems=true"); len(own.Domains) != 0 || len(own.Origins) != 1 || own.Problem != "" {
		t.Errorf("got %+v, want only the problems of acme", own)
	}
}

func TestHealthListsTheProblemsOfTheCaller(t *testing.T) {
	env := newTestEnv(t)
	var got problems.Scope
	env.api.opts.Problems = func(_ context.Context, scope problems.Scope, _ time.Duration) (problems.List, bool) {
		got = scope
		return problems.List{{Title: "Broken"}}, scope.Cluster
	}
	env.as("cid", "GET", "/v1/owners/acme/health", "").expect(t, 200, "Broken", `"incomplete":true`, `{"name":"get.acme.dev","owner":"acme","state":"verified","serves":true`, "!globex")
	if want := (problems.Scope{User: env.catalog.View().UserByName("cid"), Owner: "acme"}); got != want {
		t.Errorf("got scope %+v, want %+v", got, want)
	}
	env.as("root", "GET", "/v1/health", "").expect(t, 200, "Broken", "!incomplete")
}

func TestHealthNamesAbsentNodesToOperators(t *testing.T) {
	env := newTestEnv(t)
	env.api.opts.Roster = func() []member.Member { return []member.Member{{Name: "eu2", State: member.StateStopped}} }

	env.as("root", "GET", "/v1/health", "").expect(t, 200, `"needs_attention":[]`, `"absent_nodes":["eu2"]`, `"notes":["eu2 is stopped.`)
	env.as("ann", "GET", "/v1/owners/acme/health", "").expect(t, 200, "!eu2")
}
