package catalog

import (
	"bytes"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func glider(id, owner string) *Package {
	return &Package{ID: id, Owner: owner, Name: "glider", Type: File}
}

// withDecisions returns a catalog whose package harbor/glider has a note, a confirmed file, a withdrawal and an undone one.
func withDecisions(t *testing.T, format int) (*Store, *Kept) {
	t.Helper()
	p := glider("first", "harbor")
	p.Notes = []Note{{ID: "n", Date: "2026-11-01", Text: "Talk"}}
	p.Withdrawn = []Withdrawal{{Version: "1.0", Reason: "Leaks a key"}, {Version: "1.1", Reason: "False alarm"}}

	s := NewStore()
	cmd := command("decisions", clusterWithFormat(format), harbor, Op{Package: p},
		Op{Approve: &Approval{PackageID: p.ID, Version: "1.1"}},
		Op{Approve: &Approval{PackageID: p.ID, Version: "1.2", File: "glider.tgz", SHA256: hashOfDigit("a")}})
	cmd.Time, cmd.Actor.Name = testTime.Add(-time.Hour), "maintainer"
	result, _ := s.Apply(cmd)
	require.NoError(t, result.Err())
	return s, keptOf(s.View().Package(p.ID))
}

func TestAPackageThatComesBackKeepsItsDecisions(t *testing.T) {
	deleted, ownerDeleted := remove(KindPackage, "first"), remove(KindOrganization, "harbor-1")
	again, otherID := Op{Package: glider("first", "harbor")}, Op{Package: glider("second", "harbor")}
	renamed := Op{Package: &Package{ID: "first", Owner: "harbor", Name: "sailplane", Type: File}}
	owner := func(id, name string) Op { return Op{Organization: &Organization{ID: id, Name: name}} }
	strangerOwns := Op{Membership: &Membership{ID: "m", OrganizationID: "new", UserID: "user-stranger", Role: RoleOwner}}

	for name, tt := range map[string]struct {
		commands [][]Op
		keeper   string // ID of the only package that has the decisions afterwards
	}{
		"with its ID":                 {[][]Op{{deleted}, {again}}, "first"},
		"with another ID":             {[][]Op{{deleted}, {otherID}}, "second"},
		"replaced in one command":     {[][]Op{{deleted, otherID}}, "second"},
		"twice":                       {[][]Op{{deleted}, {otherID}, {remove(KindPackage, "second")}, {again}}, "first"},
		"the ID wins over the name":   {[][]Op{{deleted}, {otherID, renamed}}, "first"},
		"at its renamed owner":        {[][]Op{{deleted}, {owner("harbor-1", "port"), {Package: glider("first", "port")}}}, "first"},
		"together with its owner":     {[][]Op{{deleted, ownerDeleted}, {owner("new", "harbor"), again}}, "first"},
		"not with another type":       {[][]Op{{deleted}, {{Package: &Package{ID: "npm", Owner: "harbor", Name: "glider", Type: NPM}}}}, ""},
		"not at another owner":        {[][]Op{{deleted}, {owner("new", "port"), {Package: glider("first", "port")}}}, ""},
		"not at a former name":        {[][]Op{{deleted, owner("harbor-1", "port")}, {owner("new", "harbor"), otherID}}, ""},
		"not for strangers of a name": {[][]Op{{deleted, ownerDeleted}, {user("stranger"), owner("new", "harbor"), strangerOwns, again}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s, decisions := withDecisions(t, KeptFormat)
			for _, ops := range tt.commands {
				applyInCatalogsFormat(t, s, ops...)

				var snapshot bytes.Buffer
				require.NoError(t, s.WriteSnapshot(&snapshot))
				require.NoError(t, s.Restore(&snapshot))
			}

			for p := range s.View().Packages() {
				var want *Kept
				if p.ID == tt.keeper {
					want = decisions
				}
				if got := keptOf(p); !reflect.DeepEqual(got, want) {
					t.Errorf("package %s has %+v, want %+v", p.ID, got, want)
				}
			}
		})
	}
}

func TestDeletionsInLogsBeforeKeptFormatKeepNothing(t *testing.T) {
	for _, format := range []int{PastFormat, KeptFormat} {
		s, _ := withDecisions(t, format)
		applyInCatalogsFormat(t, s, remove(KindPackage, "first"))
		kept := get[Deletion](s.View(), byID, "first").Kept
		require.Equal(t, format == KeptFormat, kept != nil, "the deletion keeps something in format %d", format)
	}
}

func TestKeptWithdrawalsCountTowardsTheLimit(t *testing.T) {
	s, _ := withDecisions(t, Format)
	mustApply(t, s, remove(KindPackage, "first"))

	p := glider("first", "harbor")
	for i := range MaxWithdrawals {
		p.Withdrawn = append(p.Withdrawn, Withdrawal{Version: fmt.Sprint("2.", i), Reason: "Broken"})
	}
	r := applyAs(t, s, operator(), Op{Package: p})
	require.Equal(t, []Code{CodeTooMany}, codes(r.Errors), "a full list in addition to a kept withdrawal: %v", r.Err())

	p.Withdrawn = p.Withdrawn[1:]
	mustApply(t, s, Op{Package: p})
	got := s.View().Package("first")
	assert.NotNil(t, got.Withdrawal("1.0"), "kept withdrawal of 1.0")
	assert.NotNil(t, got.Withdrawal("2.1"), "new withdrawal of 2.1")
}
