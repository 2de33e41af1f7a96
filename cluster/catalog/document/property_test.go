package document

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// drawCatalog returns a store with random objects. It tries to put them, and ignores refusals.
func drawCatalog(t *rapid.T) *catalog.Store {
	store := catalog.NewStore()
	n := 0
	newID := func() string { n++; return fmt.Sprintf("g-%d", n) }
	put := func(op catalog.Op) {
		store.Apply(&catalog.Command{Format: catalog.Format, ID: newID(), Time: now, Actor: operator, Ops: []catalog.Op{op}})
	}
	owner := rapid.SampledFrom([]string{"acme", "beep", "yes"})
	name := rapid.OneOf(rapid.SampledFrom([]string{"rocket", "1.0", "true", "a: b", "- x", "null", "docker/x", "é", "#1", "a #b", "'q'", "x:"}), rapid.StringN(1, 8, 20))
	variable := name.Filter(func(s string) bool { return catalog.VariableName(s) == s && s != "" })
	words := rapid.OneOf(rapid.Just(""), rapid.SampledFrom([]string{"two\nlines\n", " lead", "a\n\n  b", "tab\tand\n", "~", "0x10", "\u2028", "x\n ", "\n"}), rapid.String())
	domains := []string{"a.example", "b.example", "c.example"}
	notes := func() (list []catalog.Note) {
		for range rapid.IntRange(0, 2).Draw(t, "notes") {
			list = append(list, catalog.Note{ID: newID(), Date: "2026-11-30", Text: name.Draw(t, "note"), Shared: rapid.Bool().Draw(t, "shared")})
		}
		return list
	}
	url := rapid.SampledFrom([]string{"https://o.example/{version}", "https://o.example/a?b={version}", "http://o.example/"})
	flag := rapid.Bool()
	mirrors := func(origin string) (list []catalog.Mirror) {
		for range rapid.IntRange(0, 2).Draw(t, "mirrors") {
			clients := rapid.SliceOfN(rapid.SampledFrom([]string{"CN", "NO", "asia", "AS64500", "2001:db8::/32", "acme.org"}), 1, 3).Draw(t, "for")
			list = append(list, catalog.Mirror{For: clients, Origin: origin})
		}
		return list
	}
	for _, o := range []string{"acme", "beep", "yes"} {
		put(catalog.Op{Organization: &catalog.Organization{
			ID: newID(), Name: o, Description: words.Draw(t, "description"),
			VariableOverrides: map[string]string{variable.Draw(t, "override"): "version"},
			Notes:             notes(),
			HideFrontPage:     flag.Draw(t, "hide"),
		}})
		for _, d := range domains {
			state := rapid.SampledFrom([]catalog.DomainState{"", catalog.Asserted, catalog.Pending, catalog.Verified, catalog.Failing, catalog.Lost}).Draw(t, "state")
			if state != "" {
				put(catalog.Op{Domain: &catalog.Domain{ID: newID(), Name: d, Owner: o, State: state}})
			}
		}
	}
	// A file without networks deletes none, even when pruning. So add at least one.
	put(catalog.Op{Network: &catalog.Network{ID: newID(), Number: 64500, Type: rapid.SampledFrom(catalog.NetworkTypes()).Draw(t, "network")}})
	if flag.Draw(t, "range") {
		put(catalog.Op{Network: &catalog.Network{ID: newID(), CIDR: "192.0.2.0/24", Type: catalog.Business, Company: name.Draw(t, "company"), Confidence: catalog.Low}})
	}
	put(catalog.Op{User: &catalog.User{ID: newID(), Name: "wile", Operator: flag.Draw(t, "operator")}})
	for range rapid.IntRange(0, 6).Draw(t, "packages") {
		k := &catalog.Package{
			ID: newID(), Owner: owner.Draw(t, "owner"), Name: name.Draw(t, "name"), ShortDescription: name.Draw(t, "short"), LongDescription: words.Draw(t, "long"),
			Type: catalog.PackageType(rapid.SampledFrom(packageTypes).Draw(t, "type")), Notes: notes(),
			PublicCounts: rapid.SampledFrom([][]string{nil, {"github:acme/rocket", "npm:@acme/cli"}}).Draw(t, "public counts"), HiddenPublicCounts: rapid.SampledFrom([][]string{nil, {"pypi:rocket"}}).Draw(t, "hidden"),
		}
		for _, d := range domains {
			if flag.Draw(t, "on") {
				k.Domains = append(k.Domains, catalog.PackageDomain{ID: newID(), Name: d})
			}
		}
		limit := func() string {
			if len(k.Domains) > 0 && flag.Draw(t, "limited") {
				return k.Domains[0].Name
			}
			return ""
		}
		switch k.Type {
		case catalog.Docker:
			k.Image = &catalog.Image{Registry: "r.example", Repository: "acme/a", Name: rapid.SampledFrom([]string{"", "acme/a", "b"}).Draw(t, "public"), AlwaysProxy: flag.Draw(t, "proxy"), PlainHTTP: flag.Draw(t, "http")}
			if flag.Draw(t, "private") {
				k.Image.PrivatePulls = catalog.PrivatePulls{AllowPrivatePulls: true, ServeStored: rapid.Bool().Draw(t, "serve stored"), TokenHost: rapid.SampledFrom([]string{"", "auth.example:5001"}).Draw(t, "token host")}
			}
			if flag.Draw(t, "failover") {
				k.Image.FailoverRegistries = []string{"f.example:5000"}
			}
			k.Image.Mirrors = mirrors("m.example/acme/b")
		case catalog.Python:
			k.Index = &catalog.PythonProject{Project: rapid.SampledFrom([]string{"rocket", "x"}).Draw(t, "project"), RepositoryURL: rapid.SampledFrom([]string{"", "https://i.example/"}).Draw(t, "index")}
			if k.Index.RepositoryURL != "" {
				k.Index.Mirrors = mirrors("https://m.example/simple/")
			}
			if flag.Draw(t, "file") {
				signed := flag.Draw(t, "signed")
				k.Index.Files = []catalog.PythonFile{{FileName: "x.whl", Version: name.Draw(t, "version"), URL: "https://o.example/x.whl", UploadTime: "2026-11-01T00:00:00Z", GPGSig: &signed, RequiresPython: words.Draw(t, "python"), Domain: limit()}}
			}
		case catalog.Event, catalog.File:
			for i := range rapid.IntRange(0, 3).Draw(t, "routes") {
				r := catalog.Route{ID: newID(), IncomingPath: fmt.Sprintf("/%d/{version}", i%2), Domain: limit(), RedirectStatus: rapid.SampledFrom([]int{0, 301}).Draw(t, "status")}
				switch rapid.IntRange(0, 3).Draw(t, "kind") {
				case 1:
					r.Kind, r.IncomingPath = catalog.RegexpRoute, `^/(?<version>[0-9]+)$`
				case 2:
					r.Kind = catalog.TemplateRoute
				case 3:
					if k.Type == catalog.File {
						r.Kind, r.LatestVersion = catalog.CheckRoute, name.Draw(t, "newest")
					}
				}
				if r.Kind == catalog.CheckRoute {
					k.Routes = append(k.Routes, r)
					continue
				}
				if flag.Draw(t, "redirect") {
					u := url.Draw(t, "url")
					r.OutgoingURL, r.FailoverOrigins = &u, rapid.SliceOfN(url, 0, 2).Draw(t, "failover")
					r.Mirrors = mirrors("https://m.example/{version}")
				}
				k.Routes = append(k.Routes, r)
			}
			if k.Type == catalog.Event && flag.Draw(t, "restricted") {
				k.Events = &catalog.EventAccess{Restricted: true, TokenHashes: rapid.SampledFrom([][]string{nil, {HashToken("a")}, {HashToken("b"), HashToken("a")}}).Draw(t, "tokens")}
			}
		}
		put(catalog.Op{Package: k})
		if flag.Draw(t, "pixel") {
			put(catalog.Op{Pixel: &catalog.Pixel{ID: newID(), Owner: k.Owner, Name: name.Draw(t, "pixel name"), PackageID: rapid.SampledFrom([]string{"", k.ID}).Draw(t, "of"), Domains: rapid.SampledFrom([][]string{nil, {"a.example"}}).Draw(t, "pixel domains")}})
		}
		if flag.Draw(t, "collection") {
			put(catalog.Op{Collection: &catalog.Collection{ID: newID(), Owner: k.Owner, Pattern: rapid.SampledFrom([]string{"**", "acme/{a, b}", "*"}).Draw(t, "pattern"), Domain: rapid.SampledFrom([]string{"", "a.example"}).Draw(t, "domain"), Registry: "r.example"}})
		}
	}
	return store
}

// Parsing and planning an export must change nothing, with and without pruning. A new catalog made
// from an export must have the same export.
func TestApplyingAnExportChangesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newTestCatalog(t)
		w.store = drawCatalog(t)
		w.opts.Prune = rapid.Bool().Draw(t, "prune")
		first := w.export()
		w.applyUnchanged(first)
		other := newTestCatalog(t)
		other.apply(first)
		require.Equal(t, first, other.export(), "export of a catalog made from the first export")
	})
}

// Applies the export of one catalog to another one with pruning. Planning it again must then find
// no changes.
func TestAnyCatalogCanBeAppliedToAnother(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newTestCatalog(t)
		w.store = drawCatalog(t)
		w.opts.Prune = true
		target := newTestCatalog(t)
		target.store = drawCatalog(t)
		// Without IDs, objects are matched by name.
		var file []string
		for line := range strings.SplitSeq(target.export(), "\n") {
			if !strings.HasPrefix(line, "    id: ") {
				file = append(file, line)
			}
		}
		doc, problems := Parse("f", []byte(strings.Join(file, "\n")))
		require.Empty(t, problems, "problems")
		plan, problems := doc.Plan(w.store.View(), w.opts)
		for _, p := range problems {
			// Pruning keeps pending domains and the images of a collection, so their names may still be in use.
			require.Regexp(t, "who must remove it first|already serves", p.Message, "unexpected problem among %v", problems)
		}
		if len(problems) > 0 {
			t.Skip("names are still in use")
		}
		for _, cmd := range plan.Commands(3, w.newID) {
			if result, _ := w.store.Apply(cmd); result.Err() != nil {
				t.Fatalf("the catalog refused a planned command: %v", result.Err())
			}
		}

		again, problems := doc.Plan(w.store.View(), w.opts)
		require.Empty(t, problems, "problems of the second plan")
		if !again.Empty() {
			var diff bytes.Buffer
			again.WriteDiff(&diff)
			t.Fatalf("the second plan has changes:\n%s", &diff)
		}
	})
}
