package draft

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/table"
)

func TestExplainNamesTheChangeThatEndedAnAddress(t *testing.T) {
	store := catalog.NewStore()
	apply := func(ops ...catalog.Op) {
		result, _ := store.Apply(catalog.NewCommand(time.Now(), operator, ops...))
		require.NoError(t, result.Err())
	}
	named := func(id, name, path string, installer *catalog.Installer) catalog.Op {
		route := catalog.Route{ID: id, IncomingPath: path + "/{version}/{file}", OutgoingURL: new("https://git.test/acme/" + id + "/releases/download/v{version}/{file}")}
		return catalog.Op{Package: &catalog.Package{ID: id, Owner: "acme", Name: name, Type: catalog.File, Routes: []catalog.Route{route}, Installer: installer}}
	}

	apply(catalog.Op{Organization: &catalog.Organization{ID: "acme", Name: "acme"}},
		named("a", "skates", "/boots", nil), named("b", "kite", "/kite", nil), named("c", "sail", "/sail", new(catalog.Installer)), named("d", "oar", "/oar", new(catalog.Installer)))
	apply(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "a"}})
	apply(named("b", "kite", "/wing", nil), named("c", "sail", "/sail", nil), named("d", "paddle", "/oar", new(catalog.Installer)))

	routes, err := table.Build(store.View(), table.Options{BaseDomain: base})
	require.NoError(t, err)
	explain := func(path string, viewer table.Viewer) string {
		q := routing.Question{Method: http.MethodGet, URL: "https://acme.gateway." + base + path, Viewer: viewer}
		return ExplainPasted(t.Context(), routingtest.Previewer(t), store.View(), routes, q).Failure
	}

	for path, want := range map[string]string{
		"/boots/1.0/a.tgz": "skates, which was deleted",
		"/kite/1.0/a.tgz":  "kite until a change",
		"/install/sail.sh": "sail, whose installer was switched off",
		"/install/oar.sh":  "Its name is paddle",
	} {
		assert.Contains(t, explain(path, nil), want, path)
	}
	assert.NotContains(t, explain("/never", nil), "belonged")

	guest := func(_ string, p *catalog.Package) bool { return p != nil && p.ID == "b" }
	assert.NotContains(t, explain("/boots/1.0/a.tgz", guest), "skates")
}
