package problems

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/routing/table"
)

type unsealed struct{}

func (unsealed) Seal(_ *catalog.View, _ string, data []byte) ([]byte, error) { return data, nil }
func (unsealed) Open(_ *catalog.View, _ string, data []byte) ([]byte, error) { return data, nil }

const (
	cliProject = "https://github.com/acme/cli"
	oldLink    = "/dl/latest/cli_latest_Linux.tgz"
	newLink    = "/dl/latest/cli_latest_linux_amd64.tgz"
)

// addRoute adds a route from a path to a released file of acme/cli.
func (w *world) addRoute(path, version, file string) {
	p := *w.store.View().Package("cli")
	route := catalog.Route{
		ID: "r" + version, Kind: catalog.TemplateRoute, IncomingPath: path, Version: version, CreatedAt: now,
		OutgoingURL: new(cliProject + "/releases/download/v{version}/" + file),
	}
	p.Routes = append([]catalog.Route{route}, p.Routes...)
	w.apply(0, catalog.Op{Package: &p})
}

// afterRename returns a finder after acme/cli has renamed its build, and several clients have used some paths.
func (w *world) afterRename(paths ...string) *Finder {
	w.addRoute("/dl/{version}/{file}", "", "{file}")
	for _, path := range paths {
		w.redirects = append(w.redirects, report.Redirect{PackageID: "cli", Domain: "get.acme.test", Path: path})
	}

	store := &webapi.Store{View: w.store.View, Sealer: unsealed{}, Actor: catalog.Actor{Kind: "node"}}
	store.ProposeAs = func(_ context.Context, _ uint64, cmd *catalog.Command) (catalog.Result, error) {
		result, _ := w.store.Apply(cmd)
		return result, nil
	}
	list := &releases.List{Releases: []releases.Release{
		{Tag: "v1.1", Files: []releases.File{{Name: "cli_1.1_linux_amd64.tgz"}}},
		{Tag: "v1.0", Files: []releases.File{{Name: "cli_1.0_Linux.tgz"}}},
	}}
	require.NoError(w.t, store.Save(w.t.Context(), 1, catalog.ReleaseLists+cliProject, list))

	f := w.finder()
	f.opts.Releases = releases.NewLists(store, nil)
	f.opts.Table = func(context.Context) *table.Table {
		routes, err := table.Build(w.store.View(), table.Options{BaseDomain: "gate.test"})
		assert.NoError(w.t, err)
		return routes
	}
	return f
}

func TestALinkIsLeftBehindUntilItHasARoute(t *testing.T) {
	w := newWorld(t)
	f := w.afterRename(oldLink, "/dl/latest/cli_1.0_Linux.tgz")

	list, _ := f.List(t.Context(), Scope{}, Fresh)
	if len(list) != 1 {
		t.Fatalf("got %+v, want one problem", list)
	}
	for _, want := range []string{"cli_1.0_Linux.tgz", "cli_1.1_linux_amd64.tgz", oldLink, newLink} {
		if !strings.Contains(list[0].Detail(), want) {
			t.Errorf("%q lacks %s", list[0].Detail(), want)
		}
	}

	w.addRoute("/dl/latest/cli_{any}_Linux.tgz", "latest", "cli_{version}_linux_amd64.tgz")
	if list, _ = f.List(t.Context(), Scope{}, Fresh); len(list) > 0 {
		t.Errorf("with a route: got %+v", list)
	}
}

func TestCurrentAndPinnedLinksAreNoProblem(t *testing.T) {
	f := newWorld(t).afterRename(newLink, "/dl/1.0/cli_1.0_Linux.tgz", "/dl/latest/missing.tgz")
	list, _ := f.List(t.Context(), Scope{}, Fresh)
	assert.Empty(t, list, "problems")
}

func TestOtherOwnersDoNotSeeALinkThatIsLeftBehind(t *testing.T) {
	f := newWorld(t).afterRename(oldLink)
	list, _ := f.List(t.Context(), Scope{Owner: "orbit"}, Fresh)
	assert.Empty(t, list, "problems")
}
