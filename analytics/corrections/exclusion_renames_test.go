package corrections

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// recordedLookups answers from [threeNetworks].
type recordedLookups struct {
	report.Lookups
	err error
}

func (r recordedLookups) NetworkOwners(context.Context, []uint32) (map[uint32][]string, error) {
	owners := map[uint32][]string{}
	for asn, owner := range threeNetworks.owners {
		owners[asn] = []string{owner}
	}
	return owners, r.err
}

// Packages finds events for a company that the database names.
func (r recordedLookups) Packages(_ context.Context, s report.Selection) ([]string, error) {
	if slices.Contains([]string{"Orbit", "Globex"}, s.Filters[0].Values[0]) {
		return []string{"p"}, r.err
	}
	return nil, r.err
}

func excluding(query string) *catalog.View {
	return catalog.NewStore().View().With([]catalog.Op{
		{Organization: &catalog.Organization{ID: "o", Name: "acme"}},
		{Exclusion: &catalog.Exclusion{ID: "x", Owner: "acme", Query: query}},
	})
}

func TestExclusionsFollowNewNames(t *testing.T) {
	type commands = [][]catalog.Op
	for name, tt := range map[string]struct {
		commands        commands
		query, followed string
	}{
		"a rename":               {commands{naming("Nova Labs", orbit1, orbit2)}, "company=Orbit&client=curl", "company=Nova+Labs"},
		"all but a company":      {commands{naming("Nova", orbit1, orbit2)}, "company!=orbit", "company!=Nova"},
		"one network of two":     {commands{naming("Nova", orbit1)}, "company=Orbit", "company=Nova"},
		"a split":                {commands{slices.Concat(naming("East", orbit1), naming("West", orbit2))}, "company=Orbit", "company=East&company=West"},
		"a second rename":        {commands{naming("Nova", orbit1), naming("Vega", orbit1)}, "company=Orbit", "company=Nova&company=Vega"},
		"a range":                {commands{namingRange("Lab"), namingRange("Nova")}, "company=Lab", "company=Nova"},
		"with a new range":       {commands{slices.Concat(naming("Nova", orbit1), namingRange("Nova"))}, "company=Orbit", "company=Nova"},
		"an undone rename":       {commands{naming("Nova", orbit1), undoing(orbit1)}, "company=Orbit", "company=Nova"},
		"a listed name":          {commands{naming("Nova", orbit1)}, "company=Orbit&company=Nova", ""},
		"another company":        {commands{naming("Nova", globex)}, "company=Orbit", ""},
		"a merge":                {commands{naming("Globex", orbit1, orbit2)}, "company=Orbit", ""},
		"a merge with an entry":  {commands{namingRange("Lab"), naming("Lab", orbit1)}, "company=Orbit", ""},
		"a rename after a merge": {commands{naming("Globex", orbit1), naming("Nova", orbit1, globex)}, "company=Orbit", ""},
		"two get one name":       {commands{naming("Nova", orbit1, globex)}, "company=Orbit", ""},
		"both are listed":        {commands{naming("Nova", orbit1, globex)}, "company=Orbit&company=Globex", "company=Nova"},
	} {
		t.Run(name, func(t *testing.T) {
			view := excluding(tt.query)
			for _, ops := range tt.commands {
				updates, err := FollowInExclusions(t.Context(), recordedLookups{}, view, ops)
				require.NoError(t, err)
				view = view.With(slices.Concat(ops, updates))
			}

			x := view.Exclusion("x")
			assert.Equal(t, tt.followed, x.Followed)
			assert.Equal(t, x.CurrentQuery(), x.CopyFor("globex", "p").CurrentQuery(), "after a transfer")
		})
	}
}

func TestARenameNeedsStatisticsOnlyForExclusionsByCompany(t *testing.T) {
	down := recordedLookups{err: errors.New("unreachable")}
	_, err := FollowInExclusions(t.Context(), down, excluding("company=Orbit"), naming("Nova", orbit1))
	require.ErrorIs(t, err, down.err)

	_, err = FollowInExclusions(t.Context(), down, excluding("client=curl"), naming("Nova", orbit1))
	require.NoError(t, err, "with another exclusion")

	_, err = FollowInExclusions(t.Context(), recordedLookups{err: report.ErrDisabled}, excluding("company=Orbit"), naming("Nova", orbit1))
	require.NoError(t, err, "without statistics")
}
