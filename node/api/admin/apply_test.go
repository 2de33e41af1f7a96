package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/node/api"
	"github.com/tallygate/tallygate/node/api/wire"
	"github.com/tallygate/tallygate/node/change"
	"github.com/tallygate/tallygate/routing/table/publish"
)

func changesOf(c change.Catalog) change.Service {
	return change.Service{Catalog: c, BaseDomain: "base.test", Check: publish.Checker{}.Check}
}

// laggingCatalog returns an outdated view until somebody waits for the leader's.
type laggingCatalog struct {
	leader local
	old    *catalog.View
}

func (l *laggingCatalog) View() *catalog.View { return l.old }

func (l *laggingCatalog) AwaitView(_ context.Context, version uint64) error {
	if version > l.old.Version() {
		l.old = l.leader.View()
	}
	return nil
}

func (l *laggingCatalog) Propose(ctx context.Context, cmd *catalog.Command) (catalog.Result, error) {
	return l.leader.Propose(ctx, cmd)
}

func TestApplyIsRetriedIfTheNodeIsBehind(t *testing.T) {
	leader := local{catalog.NewStore()}
	apply := func(c change.Catalog, website string) error {
		_, err := Apply(t.Context(), changesOf(c), ApplyOptions{
			Actor: catalog.Actor{Kind: "local", Operator: true},
			Files: oneFile(`{organizations: [{name: acme}], packages: [{owner: acme, name: p, type: npm, website: "` + website + `"}]}`),
		})
		return err
	}
	require.NoError(t, apply(leader, "https://one.example"))
	old := leader.View()
	require.NoError(t, apply(leader, "https://two.example"))
	if err := apply(&laggingCatalog{leader: leader, old: old}, "https://three.example"); err != nil {
		t.Errorf("apply on a node that is behind: %v", err)
	}
	if got := leader.View().PackageByName("acme", catalog.NPM, "p").Website; got != "https://three.example" {
		t.Errorf("got website %s, want https://three.example", got)
	}
}

func oneFile(content string) []document.File {
	return []document.File{{Name: "c.yaml", Data: []byte(content)}}
}

func TestRoutesWithTheSamePathAreOnlyAllowedInManifests(t *testing.T) {
	apply := func(data string, manifest bool) error {
		_, err := Apply(t.Context(), changesOf(local{catalog.NewStore()}), ApplyOptions{
			Owner: "acme", Manifest: manifest,
			Actor: catalog.Actor{Kind: "local", Operator: true}, Files: oneFile(data),
		})
		return err
	}
	err := apply(`{organizations: [{name: acme}], packages: [{owner: acme, name: p, type: file, domains: [get.acme.test], routes: [
		{incoming_path: "/{v}", outgoing_url: "https://one.example/{v}"}, {incoming_path: /other}, {incoming_path: "/{v}", outgoing_url: "https://two.example/{v}"}]}]}`, false)
	var p *api.Error
	require.ErrorAs(t, err, &p, "two routes with the same path")
	require.Len(t, p.Errors, 1, "errors in the file")
	assert.Contains(t, p.Errors[0].Message, "redirects to https://one.example/{v}", "the error must name the other route")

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
		{name: "two objects", body: first, status: 200, version: 1},
		{name: "repeated command", body: first, status: 200, version: 1},
		{name: "command without ID", body: `{"ops":[{"pixel":{"id":"x","owner":"acme","name":"docs"}}]}`, status: 200, version: 2},
		{
			name:   "create an existing object",
			body:   `{"ops":[{"package":{"id":"p","owner":"acme","type":"file","name":"rocket"},"if_version":0}]}`,
			status: 409,
			want:   "already exists",
		},
		{name: "delete a known version", body: `{"ops":[{"delete":{"kind":"pixel","id":"x"},"if_version":2}]}`, status: 200, version: 3},
		{
			name:   "two objects, one invalid",
			body:   `{"ops":[{"pixel":{"id":"y","owner":"acme","name":"y"}},{"pixel":{"id":"z","owner":"nobody","name":"z"}}]}`,
			status: 422,
			want:   "nobody",
		},
		{name: "no operations", body: `{}`, status: 422, want: "at least one"},
		{name: "version of another change", body: `{"ops":[{"delete":{"kind":"package","id":"p"},"if_version":2}]}`, status: 409},
		{name: "user", body: `{"ops":[{"user":{"id":"u","name":"eve","operator":true}}]}`, status: 422, want: "ops[0]"},
		{name: "token", body: `{"ops":[{"token":{"id":"t","user_id":"u","name":"t","hash":"00"}}]}`, status: 422, want: "their own API operations"},
		{name: "delete a node", body: `{"ops":[{"delete":{"kind":"node","id":"n"}}]}`, status: 422, want: "their own API operations"},
		{
			name:   "domain of the gateway",
			body:   `{"ops":[{"domain":{"id":"d","owner":"acme","name":"x.base.test","state":"asserted"}}]}`,
			status: 422,
			want:   "is a host of the gateway itself",
		},
		{
			name:   "invalid route",
			body:   `{"ops":[{"package":{"id":"q","owner":"acme","type":"file","name":"q","routes":[{"id":"r","kind":"template","incoming_path":"/{v*}","outgoing_url":"https://a.example/{v}"}]}}]}`,
			status: 422,
			want:   "routes[0]",
		},
		{name: "unknown field", body: `{"opps":[]}`, status: 400, want: "opps"},
	}
	for _, tt := range tests {
		w := f.do(f.api.Local(), "POST", "/v1/commands", tt.body)
		assert.Equal(t, tt.status, w.Code, "%s: status; body: %s", tt.name, w.Body)
		assert.Contains(t, w.Body.String(), tt.want, "%s: body", tt.name)

		var answer struct{ Version uint64 }
		if json.Unmarshal(w.Body.Bytes(), &answer); tt.version != 0 && answer.Version != tt.version {
			t.Errorf("%s: got version %d, want %d", tt.name, answer.Version, tt.version)
		}
	}
	v := f.api.opts.Catalog.View()
	assert.EqualValues(t, 3, v.Version(), "version of the catalog")
	assert.Nil(t, v.Pixel("y"), "pixel of a rejected command")

	f.expect("POST", "/v1/commands", `{"actor":{"kind":"user","name":"eve"},"time":"2001-01-01T00:00:00Z","ops":[{"pixel":{"id":"y","owner":"acme","name":"y"}}]}`, 200)
	if got := f.expect("GET", "/v1/audit?id=y", "", 200, `"kind":"local"`); strings.Contains(got, "2001-") {
		t.Errorf("the caller chose the time: %s", got)
	}
}

func TestACommandReportsTheErrorsOfCatalogAndGatewayTogether(t *testing.T) {
	f := newFixture(t)
	const ops = `{"pixel":{"id":"x","owner":"nobody","name":"docs"}},{"domain":{"id":"d","owner":"acme","name":"x.base.test","state":"asserted"}}`
	f.expect("POST", "/v1/commands", `{"ops":[{"organization":{"id":"o","name":"acme"}},`+ops+`]}`, 422, "nobody", "is a host of the gateway itself")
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
		{pixels: 1, accepts: 0, want: slices.Repeat([]int{2}, 1+maxReplans)},
		{pixels: change.MaxFileOps, accepts: 1, want: []int{change.MaxFileOps, 1}}, // a part is applied, so the user has to know
	} {
		var file strings.Builder
		file.WriteString("owner: acme\norganizations: [{name: acme}]\npixels:\n")
		for i := range tt.pixels {
			fmt.Fprintf(&file, "  - {name: p%d}\n", i)
		}
		c := &contested{local: local{catalog.NewStore()}, accepts: tt.accepts}
		_, err := Apply(t.Context(), changesOf(c), ApplyOptions{Actor: catalog.Actor{Kind: "local", Operator: true}, Files: oneFile(file.String())})
		assert.Error(t, err, "with %d accepted commands", tt.accepts)
		assert.Equal(t, tt.want, c.sizes, "with %d accepted commands: operations in each proposed command", tt.accepts)

		partly := strings.Contains(fmt.Sprint(err), wire.PartlyApplied)
		assert.Equal(t, tt.accepts > 0, partly, "with %d accepted commands: whether %q reports a partly applied file", tt.accepts, err)
	}
}

func TestApplyLeavesAnOperator(t *testing.T) {
	f := newFixture(t)
	w := f.as(f.token(AllScopes...), "POST", "/v1/apply", "users: [{name: operator, operator: false}]")
	assert.Equal(t, 422, w.Code, "status; body: %s", w.Body)
	assert.Contains(t, w.Body.String(), "no operator would be left", "body")
}

func TestNoTokenApproves(t *testing.T) {
	f := newFixture(t)
	token := f.token(AllScopes...)
	for _, body := range []string{`{"ops":[{"approve":{}}]}`, `{"actor":{"kind":"local"},"ops":[{"approve":{}}]}`} {
		w := f.as(token, "POST", "/v1/commands", body)
		assert.Equal(t, 403, w.Code, "%s: status; body: %s", body, w.Body)
		assert.Contains(t, w.Body.String(), "a person must do this", "%s: body", body)
	}
}

func TestOnlyAdminsApplyAndExport(t *testing.T) {
	f := newFixture(t)
	f.apply(goodFile, 200)
	kim := f.tokenOf("kim")
	f.apply(`pixels: [{owner: kim, name: diary}]`, 200)
	for role, may := range map[string]bool{"member": false, "admin": true} {
		f.expect("POST", "/v2/organizations/acme/members", `{"username":"kim","role":"`+role+`"}`, 201)
		w := f.as(kim, "POST", "/v1/apply?dry_run=true", `pixels: [{owner: acme, name: new}]`)
		assert.Equal(t, may, w.Code == 200, "whether apply succeeds as %s; response: %d %s", role, w.Code, w.Body)

		got := f.as(kim, "GET", "/v1/export", "").Body.String()
		assert.Equal(t, may, strings.Contains(got, "rocket"), "export as %s: whether acme's package rocket is in\n%s", role, got)
		assert.Contains(t, got, "diary", "export as %s", role)
	}
}
