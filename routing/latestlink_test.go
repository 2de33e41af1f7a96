package routing_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
)

func TestVersionOfADownloadThroughAHostsLatestLink(t *testing.T) {
	const current, fallback = "1.4.0", "1.3.0"
	withdrawal := []catalog.Withdrawal{{Version: current, Reason: "Broken"}}

	for _, tt := range []struct {
		name, file, query string
		withdrawn         []catalog.Withdrawal
		want              string
	}{
		{name: "no number", file: "rocket-linux.tgz", want: current},
		{name: "a release of Ubuntu", file: "rocket-ubuntu-22.04.tgz", want: current},
		{name: "a known runtime", file: "rocket-cuda-12.1.0.tgz", want: current},
		{name: "an unknown runtime", file: "rocket-py3.11-linux.zip", want: current},
		{name: "a package's revision", file: "rocket_1.4.0-2_amd64.deb", want: "1.4.0-2"},
		{name: "another program", file: "helper-0.3.1.tgz", want: "0.3.1"},
		{name: "a version in the query", file: "data-2.0.zip", query: "?version=2.0", want: "2.0"},
		{name: "a release of Ubuntu after a withdrawal", file: "rocket-ubuntu-22.04.tgz", withdrawn: withdrawal, want: fallback},
		{name: "a runtime numbered like a withdrawn release", file: "rocket-py1.2.zip", withdrawn: []catalog.Withdrawal{{Version: "1.2", Reason: "Broken"}}, want: current},
		{name: "a runtime after a withdrawal", file: "rocket-py3.11-linux.zip", withdrawn: withdrawal, want: fallback},
	} {
		t.Run(tt.name, func(t *testing.T) {
			const link = testProject + "/releases/latest/download/"
			p := catalog.Package{Withdrawn: tt.withdrawn, Routes: []catalog.Route{
				{IncomingPath: "/chosen/{file}", OutgoingURL: new(link + "{file}")},
				{IncomingPath: "/fixed", OutgoingURL: new(link + tt.file)},
			}}
			files := []releases.File{{Name: tt.file}}
			g := gatewayWithReleases(t, p, &releases.List{
				Marked:   "v" + current,
				Releases: []releases.Release{{Tag: "v" + current, Files: files}, {Tag: "v" + fallback, Files: files}},
			})

			for _, path := range []string{"/chosen/" + tt.file, "/fixed"} {
				g.get(t, path+tt.query)
				if got := g.recorder.take()[0].Version; got != tt.want {
					t.Errorf("%s records the version %q, want %q", path, got, tt.want)
				}
			}
		})
	}
}

const testProject = "https://git.test/acme/rocket"

// gatewayWithReleases returns a gateway that serves a package, and has read the list of [testProject].
func gatewayWithReleases(t *testing.T, p catalog.Package, list *releases.List, changes ...func(*routing.Options)) *testGateway {
	t.Helper()
	store := storeWith(p)
	require.NoError(t, store.Save(t.Context(), 1, catalog.ReleaseLists+testProject, list))

	lists := releases.NewLists(store, func(context.Context, releases.Question) (time.Duration, error) { return time.Hour, nil })
	t.Cleanup(func() { lists.Close(context.Background()) })

	rules, _ := table.Build(store.View(), table.Options{BaseDomain: base})
	return newTestGateway(t, append(changes, func(o *routing.Options) {
		o.Table = func() *table.Table { return rules }
		o.Releases = lists
	})...)
}

// storeWith returns a store for lists of releases, on a catalog that has one package.
func storeWith(p catalog.Package) *webapi.Store { return storeOf(rocketCatalog(p)) }

func storeOf(ops []catalog.Op) *webapi.Store {
	c := catalog.NewStore()
	if result, _ := c.Apply(catalog.NewCommand(now, catalog.Actor{Kind: "local", Operator: true}, ops...)); result.Err() != nil {
		panic(result.Err())
	}

	store := &webapi.Store{View: c.View, Sealer: unsealed{}, Actor: catalog.Actor{Kind: "node"}}
	store.ProposeAs = func(_ context.Context, _ uint64, cmd *catalog.Command) (catalog.Result, error) {
		result, _ := c.Apply(cmd)
		return result, nil
	}
	return store
}
