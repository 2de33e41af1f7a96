package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
)

// fakeCluster fails with the arguments that it gets.
type fakeCluster struct {
	view     func() *catalog.View
	draining bool
}

func refusal(args ...any) error {
	return &member.Refusal{Reason: "[" + strings.TrimSpace(fmt.Sprintln(args...)) + "]"}
}

func (c *fakeCluster) View() *catalog.View { return c.view() }
func (c *fakeCluster) SetDraining(on bool) { c.draining = on }
func (*fakeCluster) Leaderless() error     { return errors.New("no quorum") }

func (*fakeCluster) Members(context.Context) []member.Member {
	return []member.Member{{Name: "a", CatalogVersion: 77}, {Name: "b", Role: member.RoleLeader}, {Name: "c"}}
}

func (*fakeCluster) Remove(_ context.Context, node string, force bool) (*catalog.Node, string, error) {
	if node == "n2" {
		return &catalog.Node{ID: "id2", Name: node, State: catalog.NodeLeft}, "5 events", nil
	}
	if node != "" {
		return nil, "", member.ErrUnknownMember
	}
	return nil, "", refusal("remove", node, force)
}

func (*fakeCluster) RotateKey(_ context.Context, force bool) error { return refusal("rotate", force) }

func (*fakeCluster) Leave(_ context.Context, force bool) (string, error) {
	return "", refusal("leave", force)
}

func TestOperationsOnTheCluster(t *testing.T) {
	f := newFixture(t)
	f.expect("GET", "/v1/cluster", "", 200, `"leader": "b"`, `"problem": "no quorum"`, "\n  \"catalog_version\": 77")
	f.expect("POST", "/v1/cluster/remove", `{"node":"n2"}`, 200, `"id": "id2"`, `"name": "n2"`, `"state": "left"`, `"lost": "5 events"`)
	f.expect("POST", "/v1/cluster/remove", `{"node":"n3"}`, 404, "tallygate members")
	for body, force := range map[string]string{`{}`: "false]", `{"force":true}`: "true]"} {
		f.expect("POST", "/v1/cluster/leave", body, 409, "[leave "+force)
		f.expect("POST", "/v1/cluster/key/rotate", body, 409, "[rotate "+force)
		f.expect("POST", "/v1/cluster/remove", body, 409, "[remove  "+force)
	}
	for body, want := range map[string]bool{`{}`: true, `{"off":true}`: false} {
		if f.expect("POST", "/v1/cluster/drain", body, 200, fmt.Sprint(want)); f.api.opts.Cluster.(*fakeCluster).draining != want {
			t.Errorf("%s: draining is %t", body, !want)
		}
	}
}

// reverser is a [Sealer] whose results tests can read.
type reverser struct{}

func (reverser) Seal(_ *catalog.View, _ string, plain []byte) ([]byte, error) {
	slices.Reverse(plain)
	return plain, nil
}

func TestCredentials(t *testing.T) {
	f := newFixture(t)
	f.apply(goodFile, 200)
	const path, start = "/v1/credentials", `{"owner":"acme","registry":"ghcr.io","username":"kim",`
	f.expect("POST", path, start+`"password":""}`, 422, "must not be empty")
	f.expect("POST", path, start+`"password":"`+strings.Repeat("x", maxPassword+1)+`"}`, 422, "longer than")
	f.expect("POST", path, start+`"password":"x","id":"c"}`, 422, "must not be set")
	f.expect("POST", path, start+`"password":"`+strings.Repeat("x", maxPassword)+`"}`, 200)
	first := f.api.opts.Catalog.View().CredentialFor("acme", "ghcr.io")
	f.expect("POST", path, start+`"password":"drawer","token_host":"tokens.example","serve_private":true}`, 200, first.ID)
	list := f.expect("GET", path, "", 200, `"owner": "acme"`, `"registry": "ghcr.io"`, `"username": "kim"`, `"token_host": "tokens.example"`, `"serve_private": true`)
	sealed := string(f.api.opts.Catalog.View().Credential(first.ID).Sealed)
	assert.Equal(t, "reward", sealed, "sealed password in the catalog")
	assert.NotContains(t, list, "drawer", "the list must not show the password")

	f.expect("DELETE", path+"/"+first.ID, "", 204)
	f.expect("GET", path, "", 200, "[]")
}
