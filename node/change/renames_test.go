package change

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/effects"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/member"
)

// noEvents are the statistics of a cluster that has recorded nothing.
type noEvents struct {
	err          error
	ownerQueries int
}

func (n *noEvents) reports() *report.Client {
	return report.New(nil).
		Override(report.NetworkOwnersKind, n.readNetworkOwners).
		Override(report.NetworksKind, n.readNetworks).
		Override(report.LatestKind, n.readLatest).
		Override(report.TotalsKind, n.readTotals)
}

func (n *noEvents) readNetworkOwners(context.Context, report.Query, report.NetworkOwnersArgs) (map[uint32][]string, error) {
	n.ownerQueries++
	return nil, n.err
}

func (n *noEvents) readNetworks(context.Context, report.Query, report.LimitArgs) ([]report.Network, error) {
	return nil, n.err
}

func (n *noEvents) readLatest(context.Context, report.Query, report.LimitArgs) ([]report.Latest, error) {
	return nil, n.err
}

func (n *noEvents) readTotals(context.Context, report.Query, report.NoArgs) (report.Totals, error) {
	return report.Totals{}, n.err
}

func naming(company string) catalog.Op {
	return catalog.Op{Network: &catalog.Network{ID: "network", Number: 64500, Type: catalog.Business, Company: company}}
}

// renameInFile renames Orbit to Nova. Further networks can be appended.
const renameInFile = "networks:\n  - {asn: 64500, network_type: business, company: Nova}\n"

// newServiceWithOrbit returns a service in whose catalog a segment and an exclusion filter by the company Orbit.
func newServiceWithOrbit(t *testing.T, statistics *noEvents) (*Service, *fakeCatalog) {
	s, c := newService(t,
		naming("Orbit"),
		catalog.Op{Segment: &catalog.Segment{ID: "segment", Owner: "acme", Name: "Customer", Query: "company=Orbit"}},
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "exclusion", Owner: "acme", Query: "company=Orbit"}},
	)
	s.Reports = statistics.reports()
	return s, c
}

func assertFollowed(t *testing.T, view *catalog.View) {
	t.Helper()
	want := []catalog.MovedNetwork{{Network: "AS64500", From: "Orbit", To: "Nova", IsNew: true, Renamed: true}}
	assert.Equal(t, want, view.Segment("segment").Moved, "moved networks of the segment")
	assert.Equal(t, "company=Nova", view.Exclusion("exclusion").Followed, "followed names of the exclusion")
}

// renames prepare the rename of Orbit to Nova.
var renames = map[string]func(*testing.T, *Service) (*Plan, error){
	"operations": func(t *testing.T, s *Service) (*Plan, error) {
		return s.Prepare(t.Context(), byOperator(), s.Catalog.View(), naming("Nova"))
	},
	"file": func(t *testing.T, s *Service) (*Plan, error) { return prepareFile(t, s, byOperator(), renameInFile) },
}

func TestARenameIsFollowedInTheSameCommand(t *testing.T) {
	for name, prepare := range renames {
		t.Run(name, func(t *testing.T) {
			statistics := &noEvents{}
			s, c := newServiceWithOrbit(t, statistics)
			plan, err := prepare(t, s)
			require.NoError(t, err)
			assert.Empty(t, plan.Effects.Texts(), "effects, although the exclusion keeps its events")

			result, err := s.Commit(t.Context(), plan)
			require.NoError(t, err)
			assertFollowed(t, c.View())
			assert.Equal(t, 1, result.Commands, "commands")
			assert.Equal(t, 1, statistics.ownerQueries, "queries for the owners of the changed networks")
		})
	}
}

// The exclusion changes too, but only by a pending name, so the network's events count again.
func TestAnUnfinishedRenameHasAnEffectOnExclusions(t *testing.T) {
	s, c := newServiceWithOrbit(t, &noEvents{})
	c.mustApply(t, catalog.Op{Network: &catalog.Network{ID: "second", Number: 64501, Type: catalog.Business, Company: "Orbit"}})

	plan, err := s.Prepare(t.Context(), byOperator(), c.View(), naming("Nova"))
	require.NoError(t, err)
	assert.Equal(t, []string{"exclusion"}, plan.Effects.Only(effects.RelabeledExclusions).Exclusions(), "affected exclusions")

	_, err = s.Commit(t.Context(), plan)
	require.NoError(t, err)
	assert.Equal(t, []string{"Nova"}, c.View().Exclusion("exclusion").PendingNames, "pending names")
}

func TestADryRunFailsIfARenameCannotBeFollowed(t *testing.T) {
	for name, prepare := range renames {
		t.Run(name+" without statistics", func(t *testing.T) {
			s, _ := newServiceWithOrbit(t, &noEvents{err: report.ErrUnreachable})
			_, err := prepare(t, s)
			assert.ErrorIs(t, err, report.ErrUnreachable)
		})

		t.Run(name+" with an exclusion that has no room for the name", func(t *testing.T) {
			s, c := newServiceWithOrbit(t, &noEvents{})
			full := *c.View().Exclusion("exclusion")
			full.Followed = "company=" + strings.Repeat("x", catalog.MaxLongTextBytes-len("company="))
			c.mustApply(t, catalog.Op{Exclusion: &full})

			var refusal catalog.Refusal
			_, err := prepare(t, s)
			require.ErrorAs(t, err, &refusal)
			assert.Equal(t, "followed", refusal[0].Field, "refused field")
		})
	}
}

// lines returns n lines of a file. The format gets their numbers, from 1.
func lines(n int, format string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format+"\n", i+1)
	}
	return b.String()
}

func TestAnInterruptedFileLosesNoRename(t *testing.T) {
	s, c := newServiceWithOrbit(t, &noEvents{})
	file := renameInFile + lines(MaxFileOps, "  - {asn: %d, network_type: isp}") +
		"pixels:\n" + lines(MaxFileOps, "  - {owner: acme, name: p%d}")

	before := c.View().Version()
	c.failure = func(*catalog.Command) error {
		if c.View().Version() > before {
			return member.ErrNoLeader
		}
		return nil
	}
	plan, err := prepareFile(t, s, byOperator(), file)
	require.NoError(t, err)
	result, err := s.Commit(t.Context(), plan)
	require.ErrorIs(t, err, member.ErrNoLeader)
	require.Positive(t, result.Commands, "commands before the interruption")

	c.failure = nil
	plan, err = prepareFile(t, s, byOperator(), file)
	require.NoError(t, err)
	_, err = s.Commit(t.Context(), plan)
	require.NoError(t, err)

	assertFollowed(t, c.View())
	assert.Equal(t, 1+MaxFileOps, c.View().Count(catalog.KindNetwork), "networks")
	assert.Equal(t, MaxFileOps, c.View().Count(catalog.KindPixel), "pixels")
}

func TestAFileWithMoreNetworksThanFitIntoACommandFollowsARename(t *testing.T) {
	s, c := newServiceWithOrbit(t, &noEvents{})
	plan, err := prepareFile(t, s, byOperator(), renameInFile+lines(catalog.MaxOps, "  - {asn: %d, network_type: isp}"))
	require.NoError(t, err)

	_, err = s.Commit(t.Context(), plan)
	require.NoError(t, err)
	assertFollowed(t, c.View())
}

func TestAnExclusionThatIsSavedAfterThePlanFollowsTheRename(t *testing.T) {
	for name, prepare := range renames {
		t.Run(name, func(t *testing.T) {
			s, c := newServiceWithOrbit(t, &noEvents{})
			plan, err := prepare(t, s)
			require.NoError(t, err)
			c.mustApply(t, catalog.Op{Exclusion: &catalog.Exclusion{ID: "late", Owner: "acme", Query: "client=curl&company=Orbit"}})

			_, err = s.Commit(t.Context(), plan)
			require.NoError(t, err)
			assertFollowed(t, c.View())
			assert.Equal(t, "company=Nova", c.View().Exclusion("late").Followed, "followed names of the later exclusion")
		})
	}
}
