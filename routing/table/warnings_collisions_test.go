package table_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing"
	"github.com/tallygate/tallygate/routing/routingtest"
	"github.com/tallygate/tallygate/routing/table"
)

// onDomain returns a catalog file with a package at w.test that has one route.
func onDomain(name, path, keys string) string {
	return "packages: [{id: " + name + ", name: " + name + ", type: file, domains: [w.test], incoming_path: '" + path + "', " +
		"outgoing_url: 'https://o.test/', " + keys + "}]\n---\n"
}

// applyFile applies a file with [commandFor], and returns the table after it.
func applyFile(t *testing.T, store *catalog.Store, file string) *table.Table {
	t.Helper()
	result, _ := store.Apply(commandFor(t, store.View(), file))
	require.NoError(t, result.Err())

	routes, err := table.Build(store.View(), table.Options{BaseDomain: "base.test"})
	require.NoError(t, err)
	return routes
}

func TestNewCollisions(t *testing.T) {
	const both = "installer: true, apt: true"
	kite := func(path, keys string) string { return onDomain("kite", path, keys) }
	site := func(path string) string { return onDomain("site", path, "") }
	off, on := kite("/dl", ""), kite("/dl", both)

	for _, tt := range []struct{ name, before, after, want string }{
		{
			name: "a catch-all loses paths", before: kite("/*", ""),
			after: kite("/*", both), want: "taken /install.sh, taken /apt/wind.sources",
		},
		{
			name: "another package's catch-all loses paths", before: off + site("/*"),
			after: on + site("/*"), want: "taken /install.sh, taken /apt/wind.sources",
		},
		{name: "a new catch-all loses nothing", before: on, after: on + site("/*")},
		{name: "nothing changes for a catch-all", before: kite("/*", both), after: kite("/*", both+", website: 'https://w.test'")},
		{name: "variables only happen to match", before: kite("/{version}/{file}", ""), after: kite("/{version}/{file}", both)},
		{
			name: "a template keeps the main script", before: kite("/{file}", ""), after: kite("/{file}", both), want: "hidden /install.sh",
		},
		{name: "there is no main script", before: kite("/{file}", ""), after: kite("/{file}", "installer: {main: false}")},
		{
			name: "another package has the folder", before: off + site("/apt/*"), after: on + site("/apt/*"), want: "hidden /apt/wind.sources",
		},
		{name: "another package gets the folder", before: on, after: on + site("/install/*"), want: "hidden /install/kite.sh"},
		{name: "a route takes the PowerShell script", before: on, after: on + site("/install.ps1"), want: "hidden /install.ps1"},
		{name: "a route takes only the files", before: on, after: on + site("/apt/pool/*"), want: "hidden /apt/pool/"},
		{name: "a route takes other paths in the folder", before: on, after: on + site("/apt/dists/*")},
		{name: "it was hidden before", before: kite("/{file}", both), after: kite("/{name}", both)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			store := catalog.NewStore()
			routes := applyFile(t, store, tt.before)

			found := routes.NewCollisions(store.View(), commandFor(t, store.View(), tt.after))
			got := slicesx.Join(found, ", ", func(c table.Collision) string {
				path, _, _ := strings.Cut(c.Path, "000") // the digest of a .deb
				if c.Hidden {
					return "hidden " + path
				}
				return "taken " + path
			})
			if got != tt.want {
				t.Errorf("new collisions (hidden or taken, path): got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestHiddenBuiltInsConcernBothPackages(t *testing.T) {
	store := catalog.NewStore()
	routes := applyFile(t, store, onDomain("kite", "/dl", "installer: true, apt: true")+onDomain("old", "/apt/*", "")+onDomain("site", "/*", ""))

	const hidden = "the route /apt/* of wind/old hides the apt repository of wind/kite at w.test/apt/; change the route"
	for id, want := range map[string]string{"kite": hidden, "old": hidden, "site": ""} {
		if got := slicesx.Join(routes.HiddenBuiltIns(store.View().Package(id)), "\n", table.Collision.String); got != want {
			t.Errorf("%s: got %q, want %q", id, got, want)
		}
	}
}

func TestBuiltInsFollowChangesBesideACatchAll(t *testing.T) {
	store := catalog.NewStore()
	site := onDomain("site", "/*", "")
	routes := applyFile(t, store, site)

	gateway := routingtest.Previewer(t)
	const script, repository = "This is the install script of ", "This path belongs to the apt repository."
	const redirect = "The catch-all /* of wind/site serves it."
	kite := func(keys string) string { return onDomain("kite", "/kite", keys) }
	sail := func(keys string) string { return onDomain("sail", "/sail", keys) }

	for _, step := range []struct{ file, script, apt string }{
		{kite("installer: true, apt: true") + sail("apt: true"), script + "kite", repository},
		{kite("installer: {main: false}, apt: false") + sail("apt: true"), redirect, repository},
		{kite("installer: false") + sail("installer: true, apt: false"), script + "sail", redirect},
		{kite(""), redirect, redirect},
	} {
		result, changes := store.Apply(commandFor(t, store.View(), step.file+site))
		require.NoError(t, result.Err())
		routes = routes.Update(store.View(), changes)

		for path, want := range map[string]string{"/install.sh": step.script, "/apt/stable/InRelease": step.apt} {
			got := gateway.Explain(t.Context(), routes, routing.Question{Method: "GET", URL: "w.test" + path, IsDraft: true})
			isSelected := strings.HasPrefix(got.Candidates[0].Why, "Selected")
			assert.Regexp(t, "^"+regexp.QuoteMeta(want), got.Summary, "%s after %s: summary", path, step.file)
			assert.Equal(t, want == redirect, isSelected, "%s after %s: whether the catch-all is selected: %s", path, step.file, got.Candidates[0].Why)
		}
	}
}
