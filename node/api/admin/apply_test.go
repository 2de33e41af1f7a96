package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
)

// laggingCatalog returns an outdated view a few times.
type laggingCatalog struct {
	leader local
	old    *catalog.View
	reads  int // how often View returns old
}

func (l *laggingCatalog) View() *catalog.View {
	if l.reads--; l.reads < 0 {
		l.old = l.leader.View()
	}
	return l.old
}

func (l *laggingCatalog) Propose(ctx context.Context, cmd *catalog.Command) (catalog.Result, error) {
	return l.leader.Propose(ctx, cmd)
}

func TestApplyIsRetriedIfTheNodeIsBehind(t *testing.T) {
	leader := local{catalog.NewStore()}
	apply := func(c access.Catalog, website string) error {
		_, err := Apply(t.Context(), ApplyOptions{
			Catalog: c, BaseDomain: "base.test", Name: "c.yaml", Actor: catalog.Actor{Kind: "local", Operator: true},
			Data: []byte(`{organizations: [{name: acme}], packages: [{owner: acme, name: p, type: npm, website: "` + website + `"}]}`),
		})
		return err
	}
	require.NoError(t, apply(leader, "https://one.example"))
	old := leader.View()
	require.NoError(t, apply(leader, "https://two.example"))
	if err := apply(&laggingCatalog{leader: leader, old: old, reads: 3}, "https://three.example"); err != nil {
		t.Errorf("apply on a node that is behind: %v", err)
	}
	if got := leader.View().PackageByName("acme", catalog.NPM, "p").Website; got != "https://three.example" {
		t.Errorf("got website %s, want https://three.example", got)
	}
}

func TestRoutesWithTheSamePathAreOnlyAllowedInManifests(t *testing.T) {
	apply := func(data string, manifest bool) error {
		_, err := Apply(t.Context(), ApplyOptions{
			Catalog: local{catalog.NewStore()}, BaseDomain: "base.test", Name: "c.yaml", Owner: "acme", Manifest: manifest,
			Actor: catalog.Actor{Kind: "local", Operator: true}, Data: []byte(data),
		})
		return err
	}
	err := apply(`{organizations: [{name: acme}], packages: [{owner: acme, name: p, type: file, domains: [get.acme.test], routes: [
		{incoming_path: "/{v}", outgoing_url: "https://one.example/{v}"}, {incoming_path: /other}, {incoming_path: "/{v}", outgoing_url: "https://two.example/{v}"}]}]}`, false)
	var p *api.Error
	if !errors.As(err, &p) || len(p.Errors) != 1 || !strings.Contains(p.Errors[0].Message, "redirects to https://one.example/{v}") {
		t.Errorf("got %+v, want one error that names the other route", err)
	}
	if err := apply(`{"rules": [
		{"type": "file-v1", "domain": "get.acme.test", "incoming-path": "/{v}", "outgoing-url": "https://one.example/{v}", "package-id": "p"},
		{"type": "file-v1", "domain": "get.acme.test", "incoming-path": "/{v}", "outgoing-url": "https://two.example/{v}", "package-id": "p"}]}`, true); err != nil {
		t.Errorf("manifest: %v", err)
	}
}

func TestCommandsAreAtomicAndIdempotent(t *testing.T) {
	f := newFixture(t)
	const first = `{"id":"c1","ops":[{"organization":{"id":"o","name":"acme"}},{"package":{"id":"p","owner":"acme","type":"file","name":"rocket","routes":[{"id":"r","kind":"template","incoming_path":"/{v}","outgoing_url":"https://a.example/{v}"}]}}]}`
	tests := []struct {
		name, body string
		status     int
		want       string
		version    uint64 // in the response; not checked if zero
	}{
		{"two objects", first, 200, "", 1},
		{"repeated command", first, 200, "", 1},
		{"command without ID", `{"ops":[{"pixel":{"id":"x","owner":"acme","name":"docs"}}]}`, 200, "", 2},
		{"create an existing object", `{"ops":[{"package":{"id":"p","owner":"acme","type":"file","name":"rocket"},"if_version":0}]}`, 409, "already exists", 0},
		{"delete a known version", `{"ops":[{"delete":{"kind":"pixel","id":"x"},"if_version":2}]}`, 200, "", 3},
		{"two objects, one invalid", `{"ops":[{"pixel":{"id":"y","owner":"acme","name":"y"}},{"pixel":{"id":"z","owner":"nobody","name":"z"}}]}`, 422, "nobody", 0},
		{"no operations", `{}`, 422, "at least one", 0},
		{"version of another change", `{"ops":[{"delete":{"kind":"package","id":"p"},"if_version":2}]}`, 409, "", 0},
		{"user", `{"ops":[{"user":{"id":"u","name":"eve","operator":true}}]}`, 422, "ops[0]", 0},
		{"token", `{"ops":[{"token":{"id":"t","user_id":"u","name":"t","hash":"00"}}]}`, 422, "their own API operations", 0},
		{"delete a node", `{"ops":[{"delete":{"kind":"node","id":"n"}}]}`, 422, "their own API operations", 0},
		{"domain of the gateway", `{"ops":[{"domain":{"id":"d","owner":"acme","name":"x.base.test","state":"asserted"}}]}`, 422, "is a host of the gateway itself", 0},
		{"invalid route", `{"ops":[{"package":{"id":"q","owner":"acme","type":"file","name":"q","routes":[{"id":"r","kind":"template","incoming_path":"/{v*}","outgoing_url":"https://a.example/{v}"}]}}]}`, 422, "routes[0]", 0},
		{"unknown field", `{"opps":[]}`, 400, "opps", 0},
	}
	for _, tt := range tests {
		w := f.do(f.api.Local(), "POST", "/v1/commands", tt.body)
		if w.Code != tt.status || !strings.Contains(w.Body.String(), tt.want) {
			t.Errorf("%s: got %d %s, want %d with %q", tt.name, w.Code, w.Body, tt.status, tt.want)
		}
		var answer struct{ Version uint64 }
		if json.Unmarshal(w.Body.Bytes(), &answer); tt.version != 0 && answer.Version != tt.version {
			t.Errorf("%s: got version %d, want %d", tt.name, answer.Version, tt.version)
		}
	}
	if v := f.api.opts.Catalog.View(); v.Version() != 3 || v.Pixel("y") != nil {
		t.Errorf("got version %d, want 3 without a part of a rejected command", v.Version())
	}
	f.expect("POST", "/v1/commands", `{"actor":{"kind":"user","name":"eve"},"time":"2001-01-01T00:00:00Z","ops":[{"pixel":{"id":"y","owner":"acme","name":"y"}}]}`, 200)
	if got := f.expect("GET", "/v1/audit?id=y", "", 200, `"kind":"local"`); strings.Contains(got, "2001-") {
		t.Errorf("the caller chose the time: %s", got)
	}
}

// contested is a catalog that rejects commands as outdated, except for the first ones.
type contested struct {
	local
	accepts int
	sizes   []int // of all commands
}

func (c *contested) Propose(ctx context.Context, cmd *catalog.Command) (catalog.Result, error) {
	if c.sizes = append(c.sizes, len(cmd.Ops)); len(c.sizes) <= c.accepts {
		return c.local.Propose(ctx, cmd)
	}
	other := catalog.Op{Organization: &catalog.Organization{ID: catalog.NewID(), Name: fmt.Sprint("other-", len(c.sizes))}}
	result, err := c.local.Propose(ctx, catalog.NewCommand(cmd.Time, cmd.Actor, other))
	result.Errors = []*catalog.Error{{Code: catalog.CodeVersionMismatch}}
	return result, err
}

func TestApplyGivesUpIfOthersKeepChangingTheCatalog(t *testing.T) {
	for _, tt := range []struct {
		pixels, accepts int
		want            []int
	}{
		{1, 0, slices.Repeat([]int{2}, 1+maxReplans)},
		{maxApplyOps, 1, []int{maxApplyOps, 1}}, // a part is applied, so the user has to know
	} {
		var file strings.Builder
		file.WriteString("owner: acme\norganizations: [{name: acme}]\npixels:\n")
		for i := range tt.pixels {
			fmt.Fprintf(&file, "  - {name: p%d}\n", i)
		}
		c := &contested{local: local{catalog.NewStore()}, accepts: tt.accepts}
		_, err := Apply(t.Context(), ApplyOptions{Catalog: c, BaseDomain: "base.test", Actor: catalog.Actor{Kind: "local", Operator: true}, Data: []byte(file.String())})
		if err == nil || !slices.Equal(c.sizes, tt.want) {
			t.Errorf("got %v after commands of %d operations, want an error after %d", err, c.sizes, tt.want)
		}
		if partly := strings.Contains(fmt.Sprint(err), wire.PartlyApplied); partly != (tt.accepts > 0) {
			t.Errorf("got %v after %d accepted commands", err, tt.accepts)
		}
	}
}

func TestApplyLeavesAnOperator(t *testing.T) {
	f := newFixture(t)
	if w := f.as(f.token(AllScopes...), "POST", "/v1/apply", "users: [{name: operator, operator: false}]"); w.Code != 422 || !strings.Contains(w.Body.String(), "no operator would be left") {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
}

func TestNoTokenApproves(t *testing.T) {
	f := newFixture(t)
	if w := f.as(f.token(AllScopes...), "POST", "/v1/commands", `{"ops":[{"approve":{}}]}`); w.Code != 403 || !strings.Contains(w.Body.String(), "a person must do this") {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
}

func TestOnlyAdminsApplyAndExport(t *testing.T) {
	f := newFixture(t)
	f.apply(goodFile, 200)
	kim := f.tokenOf("kim")
	f.apply(`pixels: [{owner: kim, name: diary}]`, 200)
	for role, may := range map[string]bool{"member": false, "admin": true} {
		f.expect("POST", "/v2/organizations/acme/members", `{"username":"kim","role":"`+role+`"}`, 201)
		if w := f.as(kim, "POST", "/v1/apply?dry_run=true", `pixels: [{owner: acme, name: new}]`); (w.Code == 200) != may {
			t.Errorf("apply as %s: got %d %s", role, w.Code, w.Body)
		}
		if got := f.as(kim, "GET", "/v1/export", "").Body.String(); strings.Contains(got, "rocket") != may || !strings.Contains(got, "diary") {
			t.Errorf("export as %s: got %s", role, got)
		}
	}
}
