package container

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/table"
)

// domainOp returns the operation that adds or changes an owner's domain.
func domainOp(owner, name string, state catalog.DomainState) catalog.Op {
	return catalog.Op{Domain: &catalog.Domain{ID: owner + "@" + name, Name: name, Owner: owner, State: state}}
}

// collectionOp returns the operation that adds a collection.
func collectionOp(id, owner, domain, pattern, registry string) catalog.Op {
	return catalog.Op{Collection: &catalog.Collection{ID: id, Owner: owner, Domain: domain, Pattern: pattern, Registry: registry}}
}

// testCatalog is a catalog to which tests apply commands.
type testCatalog struct {
	store *catalog.Store
	n     int // number of commands
}

func newTestCatalog(t *testing.T, owners ...string) *testCatalog {
	t.Helper()
	h := &testCatalog{store: catalog.NewStore()}
	for _, owner := range owners {
		h.apply(t, catalog.Op{Organization: &catalog.Organization{ID: owner, Name: owner}})
	}
	return h
}

// try applies a command and returns its errors.
func (h *testCatalog) try(ops ...catalog.Op) []*catalog.Error {
	h.n++
	result, _ := h.store.Apply(&catalog.Command{
		Format: catalog.Format, ID: fmt.Sprint(h.n), Time: time.Date(2026, 1, 1, 0, 0, h.n, 0, time.UTC),
		Actor: catalog.Actor{Kind: "local", Operator: true}, Ops: ops,
	})
	return result.Errors
}

func (h *testCatalog) apply(t *testing.T, ops ...catalog.Op) {
	t.Helper()
	require.Empty(t, h.try(ops...), "errors of the catalog")
}

// host compiles the catalog and returns a host, or nil if it isn't served.
func (h *testCatalog) host(t *testing.T, name string) *table.Host {
	t.Helper()
	built, err := table.Build(h.store.View(), table.Options{BaseDomain: "gw.example"})
	require.NoError(t, err)
	return built.Host(name)
}

// registryOf returns the registry that serves an image on host, or "" if none does.
func (h *testCatalog) registryOf(t *testing.T, host, image string) string {
	t.Helper()
	served := h.host(t, host)
	if served == nil {
		return ""
	}
	rule := served.Image(image)
	if rule == nil {
		return ""
	}
	src, ok := upstreamOf(rule, image)
	if !ok {
		t.Fatalf("rule of %s has no upstream", image)
	}
	return src.endpoints[0].host
}

func TestOverlappingCollections(t *testing.T) {
	const host = "cr.acme.dev"
	type want map[string]string // image → registry
	for _, tt := range []struct {
		name     string
		patterns []string // of the registries one.example, two.example, …, in order of creation
		want     want
	}{
		{
			"longest literal prefix",
			[]string{"acme/*", "acme/tool-*"},
			want{"acme/app": "one.example", "acme/tool-a": "two.example", "acme/tool-": "one.example"},
		},
		{
			"creation order is ignored",
			[]string{"acme/tool-*", "acme/*"},
			want{"acme/app": "two.example", "acme/tool-a": "one.example"},
		},
		{
			"alternatives count as literals",
			[]string{"acme/*", "acme/{saw, axe}"},
			want{"acme/saw": "two.example", "acme/axe": "two.example", "acme/app": "one.example", "acme/sawn": "one.example"},
		},
		{
			"same prefix, more literals",
			[]string{"acme/*/v1", "acme/**"},
			want{"acme/app/v1": "one.example", "acme/app/v2": "two.example", "acme/a/b/v1": "two.example"},
		},
		{
			"older collection wins a tie",
			[]string{"acme/{a, b}", "acme/{b, c}"},
			want{"acme/a": "one.example", "acme/b": "one.example", "acme/c": "two.example"},
		},
		{
			"catch-all comes last",
			[]string{"**", "acme/**", "acme/*", "acme/app"},
			want{"acme/app": "four.example", "acme/x": "two.example", "acme/x/y": "two.example", "bolt/x": "one.example", "bolt": "one.example"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newTestCatalog(t, "acme")
			h.apply(t, domainOp("acme", host, catalog.Asserted))
			for i, pattern := range tt.patterns {
				registry := []string{"one", "two", "three", "four"}[i] + ".example"
				h.apply(t, collectionOp(registry, "acme", host, pattern, registry))
			}
			for image, registry := range tt.want {
				if got := h.registryOf(t, host, image); got != registry {
					t.Errorf("%s: got registry %q, want %q", image, got, registry)
				}
			}
		})
	}
}

func TestDuplicatePatternsAreRefused(t *testing.T) {
	for _, tt := range []struct {
		name, pattern, again string
		code                 catalog.Code // empty: accepted
	}{
		{name: "identical", pattern: "acme/*", again: "acme/*", code: catalog.CodePatternIsDuplicated},
		{name: "equivalent", pattern: "acme/{a, b}", again: "acme/{b,a}", code: catalog.CodeCollectionConflict},
		{name: "subset", pattern: "acme/*", again: "acme/{a,b}"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newTestCatalog(t, "acme", "globex")
			h.apply(t, domainOp("acme", "cr.acme.dev", catalog.Asserted), domainOp("acme", "eu.acme.dev", catalog.Asserted))
			h.apply(t, collectionOp("c", "acme", "cr.acme.dev", tt.pattern, "one.example"))
			errs := h.try(collectionOp("d", "acme", "cr.acme.dev", tt.again, "two.example"))
			if tt.code == "" {
				assert.Empty(t, errs, "errors for the second pattern")
			} else if assert.NotEmpty(t, errs, "the second pattern was accepted, want %s", tt.code) {
				assert.Equal(t, tt.code, errs[0].Code, "errors for the second pattern: %v", errs)
			}

			h.apply(t, collectionOp("e", "acme", "eu.acme.dev", tt.again, "two.example"))
			h.apply(t, collectionOp("f", "globex", "", tt.again, "two.example"))
		})
	}
}

// A domain serves only the collections of the owner who has verified it. Another owner's
// collections on that domain take effect if the domain passes to that owner.
func TestCollectionsOfTwoOwnersOnOneDomain(t *testing.T) {
	const host = "cr.example.dev"
	h := newTestCatalog(t, "acme", "globex")
	h.apply(t,
		domainOp("acme", host, catalog.Pending), domainOp("globex", host, catalog.Pending),
		collectionOp("a", "acme", host, "tools/*", "one.example"),
		collectionOp("b", "globex", host, "tools/saw-*", "two.example"),
	)
	expect := func(when string, want map[string]string) {
		t.Helper()
		for image, registry := range want {
			if got := h.registryOf(t, host, image); got != registry {
				t.Errorf("%s: %s: got registry %q, want %q", when, image, got, registry)
			}
		}
	}
	expect("no owner verified", map[string]string{"tools/saw-1": "", "tools/axe": ""})
	h.apply(t, domainOp("acme", host, catalog.Verified))
	// The other owner's pattern is more specific, but that owner isn't verified.
	expect("first owner verified", map[string]string{"tools/saw-1": "one.example", "tools/axe": "one.example"})
	errs := h.try(domainOp("globex", host, catalog.Verified))
	require.Len(t, errs, 1, "errors of the second owner's verification")
	assert.Equal(t, catalog.CodeDomainInUse, errs[0].Code, "error of the second owner's verification")

	h.apply(t, domainOp("acme", host, catalog.Pending))
	h.apply(t, domainOp("globex", host, catalog.Verified))
	expect("second owner verified", map[string]string{"tools/saw-1": "two.example", "tools/axe": ""})
}

// The first pull of an image creates its package, which keeps the registry even if
// another collection matches later.
func TestPackagesTakePrecedenceOverCollections(t *testing.T) {
	const host = "acme.docker.gw.example"
	h := newTestCatalog(t, "acme")
	h.apply(t, collectionOp("a", "acme", "", "acme/*", "one.example"))
	h.apply(t, packageOp("acme/tool", catalog.Image{Registry: "one.example", Repository: "acme/tool"}))
	h.apply(t, collectionOp("b", "acme", "", "acme/tool", "two.example"))
	if got := h.registryOf(t, host, "acme/tool"); got != "one.example" {
		t.Errorf("got registry %q, want one.example", got)
	}
	h.apply(t, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "acme/tool"}})
	if got := h.registryOf(t, host, "acme/tool"); got != "two.example" {
		t.Errorf("without the package: got registry %q, want two.example", got)
	}
}

// The table can compile every pattern that the catalog accepts.
func FuzzPatterns(f *testing.F) {
	for _, pattern := range []string{"acme/*", "acme/{a, b}", "**", "acme/{a*, b}", "a*/*b*/**", "acme/{**}", "x*x*x*x*x*x*x*x*x*x*x*x*x*x*x*x*x*x/*"} {
		f.Add(pattern)
	}
	f.Fuzz(func(t *testing.T, pattern string) {
		h := newTestCatalog(t, "acme")
		if len(h.try(collectionOp("c", "acme", "", pattern, "one.example"))) > 0 {
			return
		}
		if h.host(t, "acme.docker.gw.example") == nil {
			t.Errorf("catalog accepts %q, but the table doesn't", pattern)
		}
	})
}
