package change

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/effects"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/catalog/document"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/routing/table"
)

// fakeCatalog is a catalog without consensus.
type fakeCatalog struct {
	*catalog.Store
	failure func(*catalog.Command) error // may be nil
	awaited []uint64                     // versions
}

func (c *fakeCatalog) Propose(_ context.Context, cmd *catalog.Command) (catalog.Result, error) {
	if c.failure != nil {
		if err := c.failure(cmd); err != nil {
			return catalog.Result{}, err
		}
	}

	result, _ := c.Apply(cmd)
	return result, nil
}

// AwaitView waits in vain, as on a node that is cut off.
func (c *fakeCatalog) AwaitView(ctx context.Context, version uint64) error {
	c.awaited = append(c.awaited, version)
	<-ctx.Done()
	return ctx.Err()
}

func (c *fakeCatalog) mustApply(t *testing.T, ops ...catalog.Op) {
	t.Helper()
	result, _ := c.Apply(catalog.NewCommand(time.Now(), access.Local.Actor(""), ops...))
	require.NoError(t, result.Err())
}

// newService returns a service whose catalog has the organization acme and some further objects.
func newService(t *testing.T, ops ...catalog.Op) (*Service, *fakeCatalog) {
	c := &fakeCatalog{Store: catalog.NewStore()}
	c.mustApply(t, slices.Concat([]catalog.Op{{Organization: &catalog.Organization{ID: "acme", Name: "acme"}}}, ops)...)

	routes := func() *table.Table {
		built, err := table.Build(c.View(), table.Options{BaseDomain: "base.test"})
		require.NoError(t, err)
		return built
	}
	return &Service{Catalog: c, BaseDomain: "base.test", Table: routes}, c
}

func byOperator() Request {
	return Request{Caller: access.Local, Actor: access.Local.Actor(""), Now: time.Now()}
}

func rocketAt(path string) catalog.Op {
	routes := []catalog.Route{{ID: "route", IncomingPath: path}}
	return catalog.Op{Package: &catalog.Package{ID: "rocket", Owner: "acme", Name: "rocket", Type: catalog.File, Routes: routes}}
}

func prepareFile(t *testing.T, s *Service, r Request, file string) (*Plan, error) {
	t.Helper()
	doc, problems := document.Parse("catalog.yaml", []byte(file))
	require.Empty(t, problems, "problems of the file")

	options := document.PlanOptions{NewID: catalog.NewID, Now: r.Now, Actor: r.Actor}
	return s.PrepareFile(t.Context(), r, s.Catalog.View(), doc, options)
}

func TestOnlyACommitWithConsentChangesTheCatalog(t *testing.T) {
	s, c := newService(t, rocketAt("/old"))
	before := c.View()

	r := byOperator()
	r.Consent = effects.ConsentTo("")
	plan, err := s.Prepare(t.Context(), r, before, rocketAt("/new"))
	require.NoError(t, err)
	require.Len(t, plan.Effects.Only(effects.EndedAddress), 1, "ended addresses")

	var question *effects.Unconfirmed
	_, err = s.Commit(t.Context(), plan)
	require.ErrorAs(t, err, &question, "commit without consent")
	assert.Equal(t, err, plan.CheckConsent(), "what a dry run predicts")
	assert.Equal(t, before.Version(), c.View().Version(), "version without consent")

	r.Consent = effects.ConsentTo(question.Digest)
	plan, err = s.Prepare(t.Context(), r, before, rocketAt("/new"))
	require.NoError(t, err)
	result, err := s.Commit(t.Context(), plan)
	require.NoError(t, err)
	assert.Equal(t, Result{Commands: 1, Version: before.Version() + 1}, result)
}

func TestAForbiddenChangeRevealsNoFurtherErrors(t *testing.T) {
	s, c := newService(t, catalog.Op{User: &catalog.User{ID: "eve", Name: "eve"}})
	s.Check = func(*catalog.View, *catalog.Command) []*catalog.Error {
		return []*catalog.Error{{Message: "leads to the package secret"}}
	}
	stranger := access.Identity{User: c.View().User("eve")}
	byStranger := Request{Caller: stranger, Actor: stranger.Actor(""), Now: time.Now()}

	for name, prepare := range map[string]func(Request) (*Plan, error){
		"operations": func(r Request) (*Plan, error) { return s.Prepare(t.Context(), r, c.View(), rocketAt("/a")) },
		"file": func(r Request) (*Plan, error) {
			return prepareFile(t, s, r, "packages: [{owner: acme, name: rocket, type: npm}]")
		},
	} {
		_, err := prepare(byOperator())
		require.ErrorContains(t, err, "secret", "%s of an operator", name)

		_, err = prepare(byStranger)
		require.ErrorContains(t, err, "only admins and owners", "%s of a stranger", name)
		assert.NotContains(t, err.Error(), "secret", "%s of a stranger", name)
	}
}

func TestErrorsHaveTheIndexOfTheCallersOperation(t *testing.T) {
	s, c := newService(t)
	reserved := rocketAt("/a")
	reserved.Package.Domains = []catalog.PackageDomain{{ID: "d", Name: "x.base.test"}}

	r := byOperator()
	r.Claims = func([]catalog.Op) []catalog.Op {
		return []catalog.Op{{Domain: &catalog.Domain{ID: "claim", Owner: "acme", Name: "x.base.test", State: catalog.Asserted}}}
	}

	var refusal catalog.Refusal
	err := s.Validate(r, c.View(), catalog.Op{Pixel: &catalog.Pixel{ID: "docs", Owner: "acme", Name: "docs"}}, reserved)
	require.ErrorAs(t, err, &refusal)
	require.Len(t, refusal, 1, "errors")
	assert.Equal(t, 1, refusal[0].Op, "index of the refused operation")
	assert.Equal(t, "domains[0].name", refusal[0].Field, "refused field")
}

func TestAReservedDomainIsReportedBesideUnrelatedErrors(t *testing.T) {
	s, c := newService(t)
	s.Check = func(*catalog.View, *catalog.Command) []*catalog.Error {
		return []*catalog.Error{{Op: 1, Kind: catalog.KindPackage, Message: "can't be served"}}
	}

	var refusal catalog.Refusal
	claim := catalog.Op{Domain: &catalog.Domain{ID: "claim", Owner: "acme", Name: "x.base.test", State: catalog.Asserted}}
	require.ErrorAs(t, s.Validate(byOperator(), c.View(), claim, rocketAt("/a")), &refusal)

	kinds := slicesx.Map(refusal, func(e *catalog.Error) catalog.Kind { return e.Kind })
	assert.Equal(t, []catalog.Kind{catalog.KindDomain, catalog.KindPackage}, kinds, "kinds of the refused objects")
}

func TestCommitWaitsBrieflyForAConcurrentChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, c := newService(t, rocketAt("/a"))
		op := rocketAt("/b")
		op.IfVersion = new(c.View().Package("rocket").Version)
		plan, err := s.Prepare(t.Context(), byOperator(), c.View(), op)
		require.NoError(t, err)
		c.mustApply(t, rocketAt("/c"))

		var refusal catalog.Refusal
		start := time.Now()
		_, err = s.Commit(t.Context(), plan)
		require.ErrorAs(t, err, &refusal)
		assert.True(t, IsConflict(refusal), "whether %q is a conflict", refusal)
		assert.Equal(t, []uint64{c.View().Version()}, c.awaited, "awaited versions")
		assert.Equal(t, conflictWait, time.Since(start), "simulated wait")
	})
}
