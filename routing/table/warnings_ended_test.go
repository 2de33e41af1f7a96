package table_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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
		{name: "a variable is renamed", before: kite("/dl/{v}", "/{v}"), after: kite("/dl/{version}", "/new/{version}")},
		{name: "a path is narrowed", before: kite("/dl/{v}", "/{v}"), after: kite("/dl/{v}.tgz", "/{v}"), want: "w.test/dl/{v}"},
		{name: "a path needs a query", before: kite("/dl", "/"), after: kite("/dl?v={v}", "/"), want: "w.test/dl"},
		{name: "a catch-all replaces a template", before: kite("/dl/{v}", "/{v}"), after: kite("/dl/*", "/new/*")},
		{name: "a template replaces a catch-all", before: kite("/dl/*", "/*"), after: kite("/dl/{v}", "/{v}"), want: "w.test/dl/*"},
		{name: "charts get another path", before: kite("/charts/*", "/*"), after: kite("/helm/*", "/*"), want: "w.test/charts/*"},
		{name: "a route goes to another package", before: kite("/dl/{v}", "/{v}"), after: file("sail", route("/dl/{v}", "/{v}"))},
		{name: "another package leads elsewhere", before: kite("/dl/{v}", "/{v}"), after: file("sail", route("/dl/{v}", "/new/{v}")), want: "w.test/dl/{v}"},
		{name: "a route loses its outgoing URL", before: kite("/dl/{v}", "/{v}"), after: file("kite", "incoming_path: '/dl/{v}'"), want: "w.test/dl/{v}"},
		{name: "a route gains an outgoing URL", before: file("kite", "incoming_path: '/dl/{v}'"), after: kite("/dl/{v}", "/{v}")},
		{
			name: "another package takes some files", before: kite("/dl/{v}/{f}", "/{v}/{f}"),
			after: kite("/dl/{v}/{f}", "/{v}/{f}") + file("sail", route("/dl/1.2/{f}", "/sail/{f}")), want: "w.test/dl/1.2/{f}",
		},
		{
			name: "another package leads to the same files", before: kite("/dl/{v}/{f}", "/{v}/{f}"),
			after: kite("/dl/{v}/{f}", "/{v}/{f}") + file("sail", route("/dl/1.2/{f}", "/1.2/{f}")),
		},
		{name: "another package has a wider route", before: kite("/dl/{v}", "/{v}"), after: kite("/dl/{v}", "/{v}") + file("sail", route("/dl/*", "/sail/*"))},
		{name: "a package gets a folder beside a website", before: site, after: site + kite("/dl/{v}", "/{v}")},
		{name: "another image takes the name", before: image, after: strings.NewReplacer("name: kite", "name: sail", "r.test", "s.test").Replace(image), want: "w.test/wind/kite"},
		{name: "the same image gets another package", before: image, after: strings.Replace(image, "name: kite", "name: sail", 1)},
		{name: "downloads fall through to a website", before: kite("/dl/{v}", "/{v}") + site, after: site, want: "w.test/dl/{v}"},
		{name: "a catch-all leads to the same file", before: kite("/a.tgz", "/www/a.tgz") + site, after: site},
		{name: "the domain was never served", before: pending + kite("/a", "/"), after: pending + kite("/b", "/")},
		{name: "an expression gains a branch", before: expression("^/(linux|mac)$"), after: expression("^/(bsd|linux|mac)$")},
		{
			name: "an expression loses a branch", before: expression("^/(linux|mac)$"),
			after: expression("^/(linux)$"), want: "w.test/(linux|mac)$",
		},
		{name: "an expression loses an option", before: expression("^/a(-sig)?$"), after: expression("^/a$"), want: "w.test/a(-sig)?$"},
		{
			name: "the installer is switched off", before: with("installer: true"),
			after: with("installer: false"), want: "w.test/install/kite.sh w.test/install.sh",
		},
		{name: "apt is switched off", before: with("apt: true"), after: with("apt: false"), want: "w.test/apt/"},
		{name: "apt gets the key of another owner", before: with("apt: true"), after: with("owner: gale"), want: "w.test/apt/"},
		{name: "a collection has a deleted image", before: image, after: collection("wind/*", "r.test")},
		{name: "a collection leads elsewhere", before: image, after: collection("wind/*", "s.test"), want: "w.test/wind/kite"},
		{name: "a collection is widened and moved", before: collection("wind/*", "r.test"), after: collection("wind/**", "s.test")},
		{
			name: "a collection is narrowed", before: collection("wind/**", "r.test"),
			after: collection("wind/*", "r.test"), want: "w.test/wind/**",
		},
		{
			name: "a collection loses an alternative", before: collection("{wind, gale}/*", "r.test"),
			after: collection("wind/*", "r.test"), want: "w.test/{wind, gale}/*",
		},
		{name: "a pixel gets a domain", before: "pixels: [{name: docs}]", after: "pixels: [{name: docs, domains: [w.test]}]"},
		{
			name: "a pixel loses its domain", before: "pixels: [{name: docs, domains: [w.test]}]",
			after: "pixels: [{name: docs, domains: []}]", want: "w.test",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			store := catalog.NewStore()
			routes := applyFile(t, store, tt.before)

			ended := routes.EndedAddresses(store.View(), commandFor(t, store.View(), tt.after))
			if got := slicesx.Join(ended, " ", func(e table.EndedAddress) string { return e.Address }); got != tt.want {
				t.Errorf("addresses that the change ends: got %q, want %q", ended, tt.want)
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
	require.Empty(t, problems, "problems of the catalog file")
	return plan.Commands(0, catalog.NewID)[0]
}

func TestADomainThatStopsBeingServedEndsItsAddresses(t *testing.T) {
	store := catalog.NewStore()
	routes := applyFile(t, store, "packages: [{name: kite, type: file, domains: [w.test], incoming_path: /a}, {name: sail, type: file, incoming_path: /b}]")

	domain := *store.View().ServingDomain("w.test")
	domain.State, domain.Code = catalog.Pending, catalog.NewID()
	cmd := catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, catalog.Op{Domain: &domain})

	ended := routes.EndedAddresses(store.View(), cmd)
	require.Equal(t, []string{"w.test/a"}, slicesx.Map(ended, func(e table.EndedAddress) string { return e.Address }))
}
