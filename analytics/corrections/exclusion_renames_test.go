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

// recordedLookups answers from [threeNetworks], whose events are all excluded and labeled by the view's entries.
type recordedLookups struct {
	view *catalog.View
	err  error
}

func (r recordedLookups) reports() *report.Client {
	return report.New(nil).
		Override(report.NetworkOwnersKind, r.readNetworkOwners).
		Override(report.NetworksKind, r.readNetworks).
		Override(report.LatestKind, r.readLatest).
		Override(report.TotalsKind, r.readTotals)
}

func (r recordedLookups) readNetworkOwners(context.Context, report.Query, report.NetworkOwnersArgs) (map[uint32][]string, error) {
	owners := map[uint32][]string{}
	for asn, owner := range threeNetworks.owners {
		owners[asn] = []string{owner}
	}
	return owners, r.err
}

func (r recordedLookups) readNetworks(_ context.Context, q report.Query, _ report.LimitArgs) (list []report.Network, err error) {
	for asn, owner := range threeNetworks.owners {
		network := report.Network{ASN: asn, Owner: owner}
		name := Relabeling{ASN: asn, Owner: owner}.companyWith(entryIn(r.view, &catalog.Network{Number: asn}))
		if q.WithExcluded && slices.ContainsFunc(q.Filters[0].Values, func(wanted string) bool { return sameCompany(wanted, name) }) {
			list = append(list, network)
		}
	}
	return list, r.err
}

func (r recordedLookups) readLatest(ctx context.Context, q report.Query, args report.LimitArgs) ([]report.Latest, error) {
	q.WithExcluded = true
	networks, err := r.readNetworks(ctx, q, report.LimitArgs{Limit: args.Limit})
	return make([]report.Latest, len(networks)), err
}

// readTotals counts a download of Hooli, whose events have expired.
func (r recordedLookups) readTotals(_ context.Context, q report.Query, _ report.NoArgs) (report.Totals, error) {
	if q.Filters[0].Values[0] == "Hooli" {
		return report.Totals{Downloads: 1}, r.err
	}
	return report.Totals{}, r.err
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
		"one network of two":     {commands{naming("Nova", orbit1)}, "company=Orbit", ""},
		"one network at a time":  {commands{naming("Nova", orbit1), naming("nova", orbit2)}, "company=Orbit", "company=nova"},
		"three steps":            {commands{namingRange("Orbit"), naming("Nova", orbit1), namingRange("Nova"), naming("Nova", orbit2)}, "company=Orbit", "company=Nova"},
		"another one joins":      {commands{naming("Nova", orbit1), naming("Nova", globex), naming("Nova", orbit2)}, "company=Orbit", ""},
		"a new range joins":      {commands{naming("Nova", orbit1), namingRange("Nova"), naming("Nova", orbit2)}, "company=Orbit", ""},
		"only a new range":       {commands{namingRange("Nova")}, "company=Orbit", ""},
		"a reused name":          {commands{naming("Nova", orbit1), undoing(orbit1), namingRange("Nova"), naming("Nova", orbit1, orbit2)}, "company=Orbit", ""},
		"a part left earlier":    {commands{naming("East", orbit1), naming("Nova", orbit2)}, "company=Orbit", "company=Nova"},
		"a merge in two steps":   {commands{naming("Globex", orbit1), naming("Globex", orbit2)}, "company=Orbit", ""},
		"with an expired one":    {commands{naming("Hooli", orbit1, orbit2)}, "company=Orbit", ""},
		"a split":                {commands{slices.Concat(naming("East", orbit1), naming("West", orbit2))}, "company=Orbit", "company=East&company=West"},
		"a second rename":        {commands{naming("Nova", orbit1, orbit2), naming("Vega", orbit1, orbit2)}, "company=Orbit", "company=Nova&company=Vega"},
		"a range":                {commands{namingRange("Lab"), namingRange("Nova")}, "company=Lab", "company=Nova"},
		"with a new range":       {commands{slices.Concat(naming("Nova", orbit1, orbit2), namingRange("Nova"))}, "company=Orbit", "company=Nova"},
		"an undone rename":       {commands{naming("Nova", orbit1, orbit2), undoing(orbit1, orbit2)}, "company=Orbit", "company=Nova"},
		"a listed name":          {commands{naming("Nova", orbit1, orbit2)}, "company=Orbit&company=Nova", ""},
		"another company":        {commands{naming("Nova", globex)}, "company=Orbit", ""},
		"a merge":                {commands{naming("Globex", orbit1, orbit2)}, "company=Orbit", ""},
		"an undone merge":        {commands{naming("Orbit", globex), undoing(globex)}, "company=Orbit", ""},
		"a merge with an entry":  {commands{namingRange("Lab"), naming("Lab", orbit1, orbit2)}, "company=Orbit", ""},
		"a rename after a merge": {commands{naming("Globex", orbit1, orbit2), naming("Nova", orbit1, orbit2, globex)}, "company=Orbit", ""},
		"two get one name":       {commands{naming("Nova", orbit1, orbit2, globex)}, "company=Orbit", ""},
		"both are listed":        {commands{naming("Nova", orbit1, orbit2, globex)}, "company=Orbit&company=Globex", "company=Nova"},
	} {
		t.Run(name, func(t *testing.T) {
			view := excluding(tt.query)
			for _, ops := range tt.commands {
				updates, err := FindNetworkChanges(recordedLookups{view: view}.reports(), view, ops).followInExclusions(t.Context())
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
	_, err := FindNetworkChanges(down.reports(), excluding("company=Orbit"), naming("Nova", orbit1)).followInExclusions(t.Context())
	require.ErrorIs(t, err, down.err)

	_, err = FindNetworkChanges(down.reports(), excluding("client=curl"), naming("Nova", orbit1)).followInExclusions(t.Context())
	require.NoError(t, err, "with another exclusion")

	_, err = FindNetworkChanges(recordedLookups{view: catalog.NewStore().View(), err: report.ErrDisabled}.reports(), excluding("company=Orbit"), naming("Nova", orbit1)).followInExclusions(t.Context())
	require.NoError(t, err, "without statistics")
}
