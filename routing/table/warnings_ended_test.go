package table_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/table"
)

func TestEndedAddresses(t *testing.T) {
	file := func(name, keys string) string {
		return "packages: [{id: " + name + ", name: " + name + ", type: file, domains: [w.test], " + keys + "}]\n---\n"
	}
	route := func(path, to string) string {
		return "incoming_path: '" + path + "', outgoing_url: 'https://o.test" + to + "'"
	}
	kite := func(path, to string) string { return file("kite", route(path, to)) }
	expression := func(path string) string { return file("kite", "kind: regexp, "+route(path, "/")) }
	with := func(keys string) string { return file("kite", route("/dl/{version}", "/{version}")+", "+keys) }
	collection := func(pattern, registry string) string {
		return "collections: [{id: c, public_domain: w.test, pattern: '" + pattern + "', backend_domain: " + registry + "}]\n---\n"
	}
	const (
		image   = "packages: [{name: kite, type: docker, domains: [w.test], image: r.test/wind/kite}]\n---\n"
		pending = "domains: [{name: w.test, state: pending}]\n---\n"
	)
	site := file("site", route("/*", "/www/*"))

	for _, tt := range []struct{ name, before, after, want string }{
		{"a variable is renamed", kite("/dl/{v}", "/{v}"), kite("/dl/{version}", "/new/{version}"), ""},
		{"a path is narrowed", kite("/dl/{v}", "/{v}"), kite("/dl/{v}.tgz", "/{v}"), "w.test/dl/{v}"},
		{"a path needs a query", kite("/dl", "/"), kite("/dl?v={v}", "/"), "w.test/dl"},
		{"a catch-all replaces a template", kite("/dl/{v}", "/{v}"), kite("/dl/*", "/new/*"), ""},
		{"a template replaces a catch-all", kite("/dl/*", "/*"), kite("/dl/{v}", "/{v}"), "w.test/dl/*"},
		{"charts get another path", kite("/charts/*", "/*"), kite("/helm/*", "/*"), "w.test/charts/*"},
		{"a route goes to another package", kite("/dl/{v}", "/{v}"), file("sail", route("/dl/{v}", "/new/{v}")), ""},
		{"downloads fall through to a website", kite("/dl/{v}", "/{v}") + site, site, "w.test/dl/{v}"},
		{"a catch-all leads to the same file", kite("/a.tgz", "/www/a.tgz") + site, site, ""},
		{"the domain was never served", pending + kite("/a", "/"), pending + kite("/b", "/"), ""},
		{"an expression gains a branch", expression("^/(linux|mac)$"), expression("^/(bsd|linux|mac)$"), ""},
		{"an expression loses a branch", expression("^/(linux|mac)$"), expression("^/(linux)$"), "w.test/(linux|mac)$"},
		{"an expression loses an option", expression("^/a(-sig)?$"), expression("^/a$"), "w.test/a(-sig)?$"},
		{"the installer is switched off", with("installer: true"), with("installer: false"), "w.test/install/kite.sh w.test/install.sh"},
		{"apt is switched off", with("apt: true"), with("apt: false"), "w.test/apt/"},
		{"apt gets the key of another owner", with("apt: true"), with("owner: gale"), "w.test/apt/"},
		{"a collection has a deleted image", image, collection("wind/*", "r.test"), ""},
		{"a collection leads elsewhere", image, collection("wind/*", "s.test"), "w.test/wind/kite"},
		{"a collection is widened and moved", collection("wind/*", "r.test"), collection("wind/**", "s.test"), ""},
		{"a collection is narrowed", collection("wind/**", "r.test"), collection("wind/*", "r.test"), "w.test/wind/**"},
		{"a collection loses an alternative", collection("{wind, gale}/*", "r.test"), collection("wind/*", "r.test"), "w.test/{wind, gale}/*"},
		{"a pixel gets a domain", "pixels: [{name: docs}]", "pixels: [{name: docs, domains: [w.test]}]", ""},
		{"a pixel loses its domain", "pixels: [{name: docs, domains: [w.test]}]", "pixels: [{name: docs}]", "w.test"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			store := catalog.NewStore()
			routes := applyFile(t, store, tt.before)

			ended := routes.EndedAddresses(store.View(), commandFor(t, store.View(), tt.after))
			if got := slicesx.Join(ended, " ", func(e table.EndedAddress) string { return e.Address }); got != tt.want {
				t.Errorf("got %q, want %q", ended, tt.want)
			}
		})
	}
}

// commandFor returns the command after which the catalog has only the objects of a file.
func commandFor(t *testing.T, view *catalog.View, file string) *catalog.Command {
	t.Helper()
	doc, _ := document.Parse("c.yaml", []byte("organizations: [{name: wind}, {name: gale}]\n"+strings.TrimSuffix(file, "---\n")))
	plan, problems := doc.Plan(view, document.PlanOptions{
		Owner: "wind", NewID: catalog.NewID, Now: time.Now().UTC(), Actor: catalog.Actor{Kind: "local", Operator: true},
		Prune: true, Includes: func(string, string) bool { return false },
	})
	if len(problems) > 0 {
		t.Fatal(problems)
	}
	return plan.Commands(0, catalog.NewID)[0]
}
