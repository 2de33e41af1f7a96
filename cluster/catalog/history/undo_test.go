package history

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// world is a catalog with the users kim and lou, and kim's package p.
type world struct {
	t     require.TestingT
	store *catalog.Store
	now   time.Time
}

// An edit changes a copy of the package that shares nothing with the stored one.
type edit func(*catalog.Package)

func newWorld(t require.TestingT, create edit) *world {
	w := &world{t: t, store: catalog.NewStore(), now: time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)}
	w.apply(catalog.Op{User: &catalog.User{ID: "k", Name: "kim"}}, catalog.Op{User: &catalog.User{ID: "l", Name: "lou"}})
	w.create(create)
	return w
}

func (w *world) apply(ops ...catalog.Op) {
	w.now = w.now.Add(time.Minute)
	cmd := catalog.NewCommand(w.now, catalog.Actor{Kind: "local"}, ops...)
	cmd.Format = catalog.Format

	result, _ := w.store.Apply(cmd)
	require.NoError(w.t, result.Err())
}

func (w *world) create(create edit) {
	p := &catalog.Package{ID: "p", Owner: "kim", Name: "rocket", Type: catalog.File}
	create(p)
	w.apply(catalog.Op{Package: p})
}

func (w *world) stored() *catalog.Package { return w.store.View().Package("p") }

// change stores each edit as a change of its own, and returns the entry of the last one.
func (w *world) change(edits ...edit) *catalog.AuditEntry {
	for _, e := range edits {
		p := objectOf(encode(w.stored())).partial()
		e(p)
		w.apply(catalog.Op{Package: p})
	}
	return changesOf(w.store.View(), "p")[0].AuditEntry
}

// undo undoes a change, and reports whether that was offered.
func (w *world) undo(e *catalog.AuditEntry) bool {
	for _, u := range Undos(w.store.View(), w.stored()) {
		if Key(u.Change) == Key(e) {
			w.apply(catalog.Op{Package: u.Package, IfVersion: &u.Package.Version})
			return true
		}
	}
	return false
}

// settings returns the package as JSON, without its version and times.
func (w *world) settings() string {
	p := *w.stored()
	p.Meta = catalog.Meta{}
	return string(encode(p))
}

func route(id string) catalog.Route {
	return catalog.Route{ID: id, IncomingPath: "/" + id, OutgoingURL: new("https://example.org/" + id)}
}

func routes(n int) edit {
	return func(p *catalog.Package) {
		for i := range n {
			p.Routes = append(p.Routes, route(fmt.Sprint("r", i)))
		}
	}
}

func all(edits ...edit) edit {
	return func(p *catalog.Package) {
		for _, e := range edits {
			e(p)
		}
	}
}

func mistype(i int) edit { return func(p *catalog.Package) { *p.Routes[i].OutgoingURL += "x" } }

func remove(i int) edit {
	return func(p *catalog.Package) { p.Routes = slices.Delete(p.Routes, i, i+1) }
}

func insert(i int, id string) edit {
	return func(p *catalog.Package) { p.Routes = slices.Insert(p.Routes, i, route(id)) }
}

func swap(i, j int) edit {
	return func(p *catalog.Package) { p.Routes[i], p.Routes[j] = p.Routes[j], p.Routes[i] }
}

func website(url string) edit { return func(p *catalog.Package) { p.Website = url } }

func firstMatch(p *catalog.Package) { p.FirstMatch = true }

func withdraw(p *catalog.Package) { p.Withdraw(catalog.Withdrawal{Version: "1.2", Reason: "broken"}) }

func image(p *catalog.Package) {
	mirrors := []catalog.Mirror{{For: []string{"CN"}, Origin: "cn.example"}, {For: []string{"IN"}, Origin: "in.example"}}
	p.Type, p.Image = catalog.Docker, &catalog.Image{Registry: "ghcr.io", Repository: "acme/rocket", Mirrors: mirrors}
}

func python(p *catalog.Package) {
	p.Type, p.Index = catalog.Python, &catalog.PythonProject{Project: "rocket", RepositoryURL: catalog.PyPI}
	for _, version := range []string{"1", "2", "3"} {
		name := "rocket-" + version + ".tar.gz"
		p.Index.Files = append(p.Index.Files, catalog.PythonFile{FileName: name, Version: version, URL: "https://example.org/" + name})
	}
}

func events(hash string) edit {
	return func(p *catalog.Package) {
		p.Type, p.Events = catalog.Event, &catalog.EventAccess{Restricted: true, TokenHashes: []string{strings.Repeat(hash, 64)}}
	}
}

func TestUndoRestoresThePackage(t *testing.T) {
	// After an earlier change of a field, the entry of the creation no longer tells its value.
	used := func(create edit, earlier ...edit) []edit { return append([]edit{create}, earlier...) }
	proxy := func(p *catalog.Package) { p.Image.AlwaysProxy = true }
	yank := func(p *catalog.Package) { p.Index.Files = slices.Delete(p.Index.Files, 1, 2) }
	otherIndex := func(p *catalog.Package) { p.Index.RepositoryURL += "x/" }

	for name, tt := range map[string]struct {
		earlier []edit // the first one creates the package
		mistake edit
	}{
		"a new field":                         {used(routes(1)), website("https://a.example")},
		"a cleared field":                     {used(website("https://a.example")), website("")},
		"a new name":                          {used(routes(1)), func(p *catalog.Package) { p.Name = "roket" }},
		"the URL of the only route":           {used(all(routes(1), firstMatch), mistype(0)), mistype(0)},
		"one URL of 100":                      {used(routes(100), mistype(3)), mistype(57)},
		"one URL of 1,000":                    {used(routes(1000)), mistype(570)},
		"a path":                              {used(routes(3), swap(0, 2)), all(remove(1), insert(1, "typo"))},
		"a removed route":                     {used(routes(3), insert(3, "later")), remove(1)},
		"all routes removed":                  {used(routes(3), mistype(0)), func(p *catalog.Package) { p.Routes = nil }},
		"an added route with first_match":     {used(all(routes(3), firstMatch), mistype(0)), insert(1, "new")},
		"another order with first_match":      {used(all(routes(5), firstMatch), mistype(0)), swap(1, 3)},
		"the first edit with first_match":     {used(all(routes(4), firstMatch)), all(mistype(0), swap(0, 1))},
		"a registry":                          {used(image, proxy), func(p *catalog.Package) { p.Image.Registry = "gchr.io" }},
		"a repository":                        {used(image, proxy), func(p *catalog.Package) { p.Image.Repository = "acme/roket" }},
		"the index of a project with files":   {used(python, otherIndex), otherIndex},
		"a removed file":                      {used(python, otherIndex), yank},
		"the website of a package with token": {used(events("a")), website("https://a.example")},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, tt.earlier[0])
			w.change(tt.earlier[1:]...)
			before := w.settings()

			mistake := w.change(tt.mistake)
			after := w.settings()
			assert.False(t, IsUndone(w.store.View(), w.stored(), Key(mistake)), "undone before the undo")

			require.True(t, w.undo(mistake), "undo is offered")
			assert.Equal(t, before, w.settings(), "package after the undo")
			assert.True(t, IsUndone(w.store.View(), w.stored(), Key(mistake)), "undone after the undo")
			assert.False(t, w.undo(mistake), "undo is offered again")

			if !w.stored().FirstMatch {
				require.True(t, w.undo(w.change()), "undo of the undo is offered")
				assert.Equal(t, after, w.settings(), "package after the undo of the undo")
			}
		})
	}
}

func TestUndoIsNotOffered(t *testing.T) {
	ordered := all(routes(3), firstMatch)
	site := website("https://a.example")
	owner := func(name string) edit { return func(p *catalog.Package) { p.Owner = name } }
	mirror := func(p *catalog.Package) { p.Image.Mirrors[0].Origin += "x" }

	for name, tt := range map[string]struct {
		create  edit
		changes []edit // the last one is to be undone
		later   []edit
	}{
		"for the creation":                     {create: routes(1)},
		"after another change of the field":    {routes(3), []edit{mistype(0)}, []edit{mistype(1)}},
		"after the field changed and returned": {routes(1), []edit{site}, []edit{website(""), site}},
		"after a change of one of its fields":  {routes(1), []edit{all(site, mistype(0))}, []edit{website("")}},
		"for a transfer":                       {routes(1), []edit{all(site, owner("lou"))}, nil},
		"after a transfer":                     {routes(1), []edit{site}, []edit{owner("lou")}},
		"for a withdrawal":                     {routes(1), []edit{withdraw}, nil},
		"for another token":                    {events("a"), []edit{all(site, events("b"))}, nil},
		"for an edit with first_match":         {ordered, []edit{mistype(0), mistype(1)}, nil},
		"for a removal with first_match":       {ordered, []edit{mistype(0), remove(1)}, nil},
		"for one of several mirrors":           {image, []edit{mirror, mirror}, nil},
		"for a change that is too large":       {site, []edit{routes(1000)}, nil},
		"after a change that is too large":     {site, []edit{website("")}, []edit{routes(1000)}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, tt.create)
			e := w.change(tt.changes...)
			w.change(tt.later...)
			assert.False(t, w.undo(e), "undo is offered")
		})
	}
}

func TestUndoKeepsWithdrawalsAndOtherChanges(t *testing.T) {
	w := newWorld(t, routes(2))
	mistake := w.change(all(mistype(0), withdraw))
	w.change(website("https://a.example"), func(p *catalog.Package) { p.Name = "skates" })
	w.apply(catalog.Op{User: &catalog.User{ID: "k", Name: "kimberly"}})

	require.True(t, w.undo(mistake), "undo is offered")
	p := w.stored()
	assert.Equal(t, "https://example.org/r0", *p.Routes[0].OutgoingURL, "outgoing URL")
	assert.NotNil(t, p.Withdrawal("1.2"), "withdrawal")
	assert.Equal(t, "https://a.example", p.Website, "website")
	assert.Equal(t, "skates", p.Name, "name")
	assert.Equal(t, "kimberly", p.Owner, "owner")
	assert.True(t, IsUndone(w.store.View(), p, Key(mistake)), "undone")
}

func TestUndoDoesNotReachADeletedPackageWithTheSameID(t *testing.T) {
	w := newWorld(t, website("https://old.example"))
	e := w.change(website(""))
	w.apply(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "p"}})
	w.create(routes(1))

	assert.False(t, w.undo(e), "undo is offered")
}

func TestUndoBringsBackOnlyDomainsThatTheOwnerHas(t *testing.T) {
	attach := func(p *catalog.Package) { p.Domains = []catalog.PackageDomain{{ID: "d", Name: "get.example.org"}} }
	detach := func(p *catalog.Package) { p.Domains = nil }

	w := newWorld(t, routes(1))
	w.apply(catalog.Op{Domain: &catalog.Domain{ID: "claim", Owner: "kim", Name: "get.example.org", State: catalog.Asserted}})
	assert.True(t, w.undo(w.change(attach, detach)), "undo is offered with the domain")

	e := w.change(detach)
	w.apply(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindDomain, ID: "claim"}})
	assert.False(t, w.undo(e), "undo is offered without the domain")
}

func TestKeysDifferAfterARestore(t *testing.T) {
	original, restored := newWorld(t, routes(2)), newWorld(t, routes(2))
	restored.now = restored.now.Add(time.Hour)

	lost, other := original.change(mistype(0)), restored.change(mistype(1))
	require.Equal(t, lost.Number, other.Number, "numbers of the entries")
	assert.False(t, restored.undo(lost), "undo is offered for the lost change")
}

// After any changes, an undo gives the package as it was. Only the order of routes may differ, and only without first_match.
func TestUndoIsExactAfterAnyChanges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		added := 0
		anyEdit := func(p *catalog.Package) {
			place := func() int { return rapid.IntRange(0, len(p.Routes)-1).Draw(t, "place") }
			switch kind := rapid.IntRange(0, 5).Draw(t, "kind"); {
			case kind == 0:
				p.FirstMatch = !p.FirstMatch
			case kind == 1:
				p.ShortDescription += "x"
			case kind == 2 || len(p.Routes) == 0:
				added++
				insert(rapid.IntRange(0, len(p.Routes)).Draw(t, "place"), fmt.Sprint("new", added))(p)
			case kind == 3:
				remove(place())(p)
			case kind == 4:
				swap(place(), place())(p)
			default:
				mistype(place())(p)
			}
		}

		w := newWorld(t, routes(rapid.IntRange(0, 6).Draw(t, "routes")))
		for range rapid.IntRange(1, 6).Draw(t, "changes") {
			before, previous := w.stored(), w.change()
			e := w.change(all(slices.Repeat([]edit{anyEdit}, rapid.IntRange(1, 3).Draw(t, "edits"))...))
			if e.Number == previous.Number || e.After == e.Before {
				continue // the edits cancel each other
			}

			undos := Undos(w.store.View(), w.stored())
			if len(undos) == 0 || undos[0].Change.Number != e.Number {
				require.True(t, before.FirstMatch, "only first_match may prevent an undo")
				continue
			}

			restored := undos[0].Package
			require.Equal(t, before.FirstMatch, restored.FirstMatch, "first_match")
			require.Equal(t, before.ShortDescription, restored.ShortDescription, "description")

			asJSON := func(r catalog.Route) string { return string(encode(r)) }
			want, got := slicesx.Map(before.Routes, asJSON), slicesx.Map(restored.Routes, asJSON)
			require.ElementsMatch(t, want, got, "routes")
			if before.FirstMatch {
				require.Equal(t, want, got, "order of the routes")
			}
		}
	})
}
