package corrections

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// recordedOwners has the name of each autonomous system in the database.
type recordedOwners struct {
	owners   map[uint32]string
	ofOthers []report.Network // only in the events of another owner than acme
	err      error
}

func (r recordedOwners) reports() *report.Client {
	return report.New(nil).
		Override(report.NetworksKind, r.readNetworks).
		Override(report.TotalsKind, r.readTotals).
		Override(report.LatestKind, r.readLatest)
}

// readNetworks returns all networks, because stored events may have outdated labels.
func (r recordedOwners) readNetworks(_ context.Context, q report.Query, _ report.LimitArgs) (list []report.Network, err error) {
	if q.Owner == "" {
		list = slices.Clone(r.ofOthers)
	}
	for asn, owner := range r.owners {
		list = append(list, report.Network{ASN: asn, Owner: owner})
	}
	return list, r.err
}

// readTotals counts a download for a company that the database names.
func (r recordedOwners) readTotals(_ context.Context, q report.Query, _ report.NoArgs) (report.Totals, error) {
	if slices.Contains([]string{"Orbit", "Globex", "Hooli"}, q.Filters[0].Values[0]) {
		return report.Totals{Downloads: 1}, r.err
	}
	return report.Totals{}, r.err
}

// readLatest finds an event of Initech, whose events are all excluded.
func (r recordedOwners) readLatest(_ context.Context, q report.Query, _ report.LimitArgs) ([]report.Latest, error) {
	if q.Filters[0].Values[0] == "Initech" {
		return []report.Latest{{}}, r.err
	}
	return nil, r.err
}

const (
	orbit1 uint32 = 64500 + iota
	orbit2
	globex
)

var threeNetworks = recordedOwners{
	owners:   map[uint32]string{orbit1: "Orbit, Inc.", orbit2: "ORBIT", globex: "Globex"},
	ofOthers: []report.Network{{ASN: 64600, Owner: "Orbit"}, {ASN: 64601, Owner: "Hooli"}},
}

func naming(name string, asns ...uint32) (ops []catalog.Op) {
	for _, asn := range asns {
		ops = append(ops, catalog.Op{Network: &catalog.Network{ID: fmt.Sprint("n-", asn), Number: asn, Type: catalog.Business, Company: name}})
	}
	return ops
}

func undoing(asns ...uint32) (ops []catalog.Op) {
	for _, asn := range asns {
		ops = append(ops, catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindNetwork, ID: fmt.Sprint("n-", asn)}})
	}
	return ops
}

func namingRange(name string) []catalog.Op {
	return []catalog.Op{{Network: &catalog.Network{ID: "n-range", CIDR: "192.0.2.0/24", Type: catalog.Business, Company: name}}}
}

// savedFor returns a catalog with a segment that includes a company, and a link that excludes it.
func savedFor(name string) *catalog.View {
	return catalog.NewStore().View().With([]catalog.Op{
		{Organization: &catalog.Organization{ID: "o", Name: "acme"}},
		{Segment: &catalog.Segment{ID: "g", Owner: "acme", Name: "Customer", Query: "company=" + name}},
		{Share: &catalog.Share{ID: "s", Owner: "acme", AllPackages: true, Query: "company!=" + name}},
	})
}

func TestSavedFiltersFollowRenamedCompanies(t *testing.T) {
	type commands = [][]catalog.Op
	hosting := []catalog.Op{{Network: &catalog.Network{ID: "n-host", Number: orbit2, Type: catalog.Hosting}}}
	for name, tt := range map[string]struct {
		commands commands
		included []string // the first is the one in the query
		excluded []string // in addition
	}{
		"a rename":               {commands{naming("Nova", orbit1, orbit2)}, []string{"Orbit", "Nova"}, nil},
		"another spelling":       {commands{naming("Orbit Ltd", orbit1, orbit2)}, []string{"Orbit"}, nil},
		"one network of two":     {commands{naming("Nova", orbit1)}, []string{"Orbit"}, []string{"Nova"}},
		"one network at a time":  {commands{naming("Nova", orbit1), naming("Nova", orbit2)}, []string{"Orbit", "Nova"}, nil},
		"the remaining network":  {commands{naming("Globex", orbit1), naming("Nova", orbit2)}, []string{"Orbit", "Nova"}, []string{"Globex"}},
		"beside a hoster":        {commands{slices.Concat(hosting, naming("Nova", orbit1))}, []string{"Orbit", "Nova"}, nil},
		"a split":                {commands{slices.Concat(naming("East", orbit1), naming("West", orbit2))}, []string{"Orbit", "East", "West"}, nil},
		"a range stays":          {commands{namingRange("Orbit"), naming("Nova", orbit1, orbit2)}, []string{"Orbit"}, []string{"Nova"}},
		"a renamed range":        {commands{namingRange("Lab"), namingRange("Nova")}, []string{"Lab", "Nova"}, nil},
		"a range is added later": {commands{naming("Nova", orbit1, orbit2), namingRange("Nova")}, []string{"Orbit", "Nova"}, nil},
		"a second rename":        {commands{naming("Nova", orbit1, orbit2), naming("Vega", orbit2), naming("Vega", orbit1)}, []string{"Orbit", "Nova", "Vega"}, nil},
		"with others' network":   {commands{naming("Nova", orbit1, orbit2, 64600)}, []string{"Orbit", "Nova"}, nil},
		"a part leaves later":    {commands{naming("Nova", orbit1, orbit2), naming("Globex", orbit1)}, []string{"Orbit", "Nova"}, []string{"Globex"}},
		"an undone rename":       {commands{naming("Nova", orbit1, orbit2), undoing(orbit1, orbit2)}, []string{"Orbit"}, nil},
		"a merge":                {commands{naming("Globex", orbit1, orbit2)}, []string{"Orbit"}, []string{"Globex"}},
		"with others' customer":  {commands{naming("Hooli", orbit1, orbit2)}, []string{"Orbit"}, []string{"Hooli"}},
		"with an excluded one":   {commands{naming("Initech", orbit1, orbit2)}, []string{"Orbit"}, []string{"Initech"}},
		"a corrected merge":      {commands{naming("Globex", orbit1, orbit2), naming("Nova", orbit1, orbit2)}, []string{"Orbit", "Nova"}, nil},
		"an undone merge":        {commands{naming("Globex", orbit1, orbit2), undoing(orbit1), undoing(orbit2)}, []string{"Orbit"}, nil},
		"a department is undone": {commands{naming("Lab", orbit1), undoing(orbit1)}, []string{"Lab"}, []string{"Orbit"}},
		"the other one's undo":   {commands{naming("Globex", orbit1, orbit2), undoing(orbit1, orbit2)}, []string{"Globex"}, []string{"Orbit"}},
	} {
		t.Run(name, func(t *testing.T) {
			view := savedFor(tt.included[0])
			for _, ops := range tt.commands {
				updates, err := FindNetworkChanges(threeNetworks.reports(), view, ops).followInSavedFilters(t.Context())
				require.NoError(t, err)
				view = view.With(slices.Concat(ops, updates))
			}

			assert.Equal(t, tt.included, filter.OfSegment(view.Segment("g"))[0].Values, "companies of the segment")
			assert.ElementsMatch(t, slices.Concat(tt.included, tt.excluded), filter.OfShare(view.Share("s"))[0].Values, "companies that the link leaves out")
		})
	}
}

func TestARenameNeedsStatisticsOnlyForSavedFilters(t *testing.T) {
	down := recordedOwners{err: errors.New("unreachable")}
	_, err := FindNetworkChanges(down.reports(), savedFor("Orbit"), naming("Nova", orbit1)).followInSavedFilters(t.Context())
	require.ErrorIs(t, err, down.err)

	_, err = FindNetworkChanges(down.reports(), catalog.NewStore().View(), naming("Nova", orbit1)).followInSavedFilters(t.Context())
	require.NoError(t, err, "without segments and links")

	_, err = FindNetworkChanges(recordedOwners{err: report.ErrDisabled}.reports(), savedFor("Orbit"), naming("Nova", orbit1)).followInSavedFilters(t.Context())
	require.NoError(t, err, "without statistics")
}
