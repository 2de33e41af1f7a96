package table_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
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
		{"a catch-all loses paths", kite("/*", ""), kite("/*", both), "taken /install.sh, taken /apt/wind.sources"},
		{"that of another package does", off + site("/*"), on + site("/*"), "taken /install.sh, taken /apt/wind.sources"},
		{"a new catch-all loses nothing", on, on + site("/*"), ""},
		{"nothing changes for a catch-all", kite("/*", both), kite("/*", both+", website: 'https://w.test'"), ""},
		{"variables only happen to match", kite("/{version}/{file}", ""), kite("/{version}/{file}", both), ""},
		{"a template keeps the main script", kite("/{file}", ""), kite("/{file}", both), "hidden /install.sh"},
		{"there is no main script", kite("/{file}", ""), kite("/{file}", "installer: {main: false}"), ""},
		{"another package has the folder", off + site("/apt/*"), on + site("/apt/*"), "hidden /apt/wind.sources"},
		{"another package gets the folder", on, on + site("/install/*"), "hidden /install/kite.sh"},
		{"a route takes the PowerShell script", on, on + site("/install.ps1"), "hidden /install.ps1"},
		{"a route takes only the files", on, on + site("/apt/pool/*"), "hidden /apt/pool/"},
		{"a route takes other paths in the folder", on, on + site("/apt/dists/*"), ""},
		{"it was hidden before", kite("/{file}", both), kite("/{name}", both), ""},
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
				t.Errorf("got %q, want %q", got, tt.want)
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
			got := routes.Explain("GET", "w.test"+path, nil)
			isSelected := strings.HasPrefix(got.Candidates[0].Why, "Selected")
			if !strings.HasPrefix(got.Summary, want) || isSelected != (want == redirect) {
				t.Errorf("%s after %s: got %q and %q, want %q", path, step.file, got.Summary, got.Candidates[0].Why, want)
			}
		}
	}
}
