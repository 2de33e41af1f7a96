package problems

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestUnreadPublicCountsAreProblemsOfTheirOwner(t *testing.T) {
	store := catalog.NewStore()
	result, _ := store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true},
		catalog.Op{Organization: &catalog.Organization{ID: "acme", Name: "acme"}},
		catalog.Op{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "kite", Type: catalog.NPM, PublicCounts: []string{"npm:a", "npm:b", "npm:fine", "npm:typo"}}}))
	require.NoError(t, result.Err())

	var oldMembers []string
	history := &publiccounts.History{Read: time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)}
	f := New(Options{View: store.View, OldMembers: func() []string { return oldMembers }, Counters: func(p *catalog.Package) []publiccounts.Counter {
		sources := publiccounts.Sources(p)
		return []publiccounts.Counter{
			{Source: sources[0], History: history, IsStale: true, IsOverdue: true, Problem: "npm sent an error."},
			{Source: sources[1], History: history, IsStale: true, IsOverdue: true},
			{Source: sources[2], History: history, IsStale: true},
			{Source: sources[3], History: new(publiccounts.History), IsMissing: true, Problem: "Not found at npm."},
		}
	}})
	problemsOf := func(scope Scope) List {
		return viewer{Scope: scope, view: store.View()}.countProblems(f.readCounts(t.Context(), countFacts{}))
	}

	list := problemsOf(Scope{Owner: "acme"})
	require.Len(t, list, 2)
	assert.Equal(t, "The public counts of a and b at npm haven’t been read for two days or more", list[0].Title)
	assert.Equal(t, "Last read on 1 March 2026. npm sent an error.", list[0].Cause)
	assert.Equal(t, "npm has no public counts of typo", list[1].Title)
	assert.Equal(t, "/public-counts?in=p", list[1].Action.Path)
	assert.Empty(t, problemsOf(Scope{Owner: "orbit"}))

	oldMembers = []string{"eu2"}
	assert.Contains(t, problemsOf(Scope{})[0].Cause, "eu2 runs the previous release")
	assert.NotContains(t, problemsOf(Scope{Public: true})[0].Detail(), "eu2")
}
