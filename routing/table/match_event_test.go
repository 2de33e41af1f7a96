package table

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestOnlyEventsMayHaveEmptyVariables(t *testing.T) {
	p := &catalog.Package{ID: "p", Owner: "acme", Name: "usage", Type: catalog.File, Routes: []catalog.Route{
		{IncomingPath: "/pixel/{id}/{version}/{sha}/{build}"},
		{IncomingPath: "/ping/{version}-{platform}.gif?from={channel}"},
		{IncomingPath: "/{name}"},
		{IncomingPath: "/dl/{version}/{file}", OutgoingURL: new("https://acme.test/{version}/{file}")},
		{IncomingPath: "/check/{version}/now", Kind: catalog.CheckRoute, LatestVersion: "1.0"},
	}}
	for i := range 2 * burst { // enough for the search to tell them apart by their literals
		p.Routes = append(p.Routes, catalog.Route{IncomingPath: fmt.Sprintf("/many/p%d-{version}", i)})
	}
	for i := range p.Routes {
		p.Routes[i].ID = fmt.Sprint("r", i)
	}

	store := catalog.NewStore()
	ops := []catalog.Op{{Organization: &catalog.Organization{ID: "o", Name: "acme"}}, {Package: p}}
	result, _ := store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local"}, ops...))
	require.NoError(t, result.Err())
	routes, err := Build(store.View(), Options{BaseDomain: "base.test"})
	require.NoError(t, err)

	for target, want := range map[[2]string]string{
		{"/pixel/web/4.1.2//null"}:    "[{id web} {version 4.1.2} {sha } {build null}]",
		{"/pixel////"}:                "[{id } {version } {sha } {build }]",
		{"/ping/-linux.gif", "from="}: "[{version } {platform linux} {channel }]",
		{"/many/p3-"}:                 "[{version }]",
		{"/pixel/web/4.1.2/"}:         "none",
		{"/"}:                         "none",
		{"/dl//a.tgz"}:                "none",
		{"/check//now"}:               "none",
	} {
		var m Match
		got := "none"
		if routes.Host("acme.gateway.base.test").MatchEvent(target[0], target[1], &m) {
			got = fmt.Sprint(m.Vars)
		}
		assert.Equal(t, want, got, target)
	}
}
