package restore

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// after returns a catalog after one command for each operation.
func after(t *testing.T, view *catalog.View, ops ...catalog.Op) *catalog.View {
	t.Helper()
	store := catalog.NewStore()
	store.Reset(view)
	for _, op := range ops {
		result, _ := store.Apply(catalog.NewCommand(time.Now(), catalog.Actor{Kind: "local", Operator: true}, op))
		require.NoError(t, result.Err())
	}
	return store.View()
}

func deletion(kind catalog.Kind, id string) catalog.Op {
	return catalog.Op{Delete: &catalog.Ref{Kind: kind, ID: id}}
}

func user(name string, isOperator bool) catalog.Op {
	return catalog.Op{User: &catalog.User{ID: name, Name: name, Operator: isOperator}}
}

func member(name string, role catalog.Role) catalog.Op {
	return catalog.Op{Membership: &catalog.Membership{ID: "wind-" + name, OrganizationID: "wind", UserID: name, Role: role}}
}

func disabled(name string) catalog.Op {
	return catalog.Op{Login: &catalog.Login{ID: name, Disabled: true}}
}

func image(name string, withdrawn ...string) catalog.Op {
	p := &catalog.Package{ID: name, Owner: "wind", Name: name, Type: catalog.Docker, Image: &catalog.Image{Registry: "r.test", Repository: name}}
	for _, version := range withdrawn {
		p.Withdraw(catalog.Withdrawal{Version: version, Reason: "Deletes data"})
	}
	return catalog.Op{Package: p}
}

func hashOf(secret string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(secret))) }

func lastNight(t *testing.T) *catalog.View {
	t.Helper()
	return after(t, catalog.NewStore().View(),
		catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: "one", Authorities: [][]byte{{1}}, Format: catalog.Format}},
		catalog.Op{Organization: &catalog.Organization{ID: "wind", Name: "wind"}},
		user("root", true), user("ana", false), user("bo", false), member("ana", catalog.RoleOwner), member("bo", catalog.RoleAdmin), image("kite"),
		catalog.Op{Token: &catalog.Token{ID: "job", UserID: "bo", Name: "job", Hash: hashOf("job"), Scopes: []catalog.Scope{catalog.ScopeRead}, PackageID: "kite"}},
		catalog.Op{Token: &catalog.Token{ID: "ci", OrganizationID: "wind", Name: "ci", Hash: hashOf("ci"), Scopes: []catalog.Scope{catalog.ScopeRead}}},
		catalog.Op{Share: &catalog.Share{ID: "link", Owner: "wind", PackageID: "kite", Hash: hashOf("link")}},
	)
}

// stoppedIn lists what a catalog has stopped of [lastNight].
func stoppedIn(view *catalog.View) (stopped []string) {
	sail := view.KeptFor(image("sail").Package)
	for what, isStopped := range map[string]bool{
		"1.0":     view.Package("kite").Withdrawal("1.0") != nil,
		"sail":    sail != nil && len(sail.Kept.Withdrawn) > 0,
		"token":   view.Token("job") == nil,
		"ci":      view.Token("ci") == nil,
		"link":    view.Object(catalog.KindShare, "link") == nil,
		"account": view.IsDisabled("bo"),
		"admin":   !view.Role("bo", "wind").Includes(catalog.RoleAdmin),
		"owner":   view.Role("ana", "wind") != catalog.RoleOwner || view.IsDisabled("ana"),
		"root":    view.IsDisabled("root"),
	} {
		if isStopped {
			stopped = append(stopped, what)
		}
	}
	return slices.Sorted(slices.Values(stopped))
}

func TestARestoreKeepsWhatWasStopped(t *testing.T) {
	mistake, token, link := deletion(catalog.KindPackage, "kite"), deletion(catalog.KindToken, "job"), deletion(catalog.KindShare, "link")
	renamed, namesake := image("kite"), image("kite", "1.0")
	renamed.Package.Name, namesake.Package.ID = "old", "new-kite"
	for name, c := range map[string]struct {
		later         []catalog.Op
		want, notKept string
	}{
		"nothing":                    {},
		"a withdrawal":               {later: []catalog.Op{image("kite", "1.0")}, want: "1.0"},
		"one of a new package":       {later: []catalog.Op{image("sail", "2.0")}, want: "sail"},
		"a token and a link":         {later: []catalog.Op{token, link}, want: "link token"},
		"an organization's token":    {later: []catalog.Op{deletion(catalog.KindToken, "ci")}, want: "ci"},
		"a disabled user":            {later: []catalog.Op{disabled("bo")}, want: "account"},
		"a removed member":           {later: []catalog.Op{deletion(catalog.KindMembership, "wind-bo")}, want: "admin"},
		"a lower role":               {later: []catalog.Op{member("bo", catalog.RoleMember)}, want: "admin"},
		"a deleted user":             {later: []catalog.Op{deletion(catalog.KindUser, "bo")}, want: "account admin token"},
		"a deleted package":          {later: []catalog.Op{mistake}},
		"a deleted organization":     {later: []catalog.Op{mistake, deletion(catalog.KindOrganization, "wind")}},
		"decisions before a delete":  {later: []catalog.Op{image("kite", "1.0"), token, mistake}, want: "1.0 token"},
		"a withdrawal of a namesake": {later: []catalog.Op{renamed, mistake, namesake}, want: "1.0"},

		"the only operator": {later: []catalog.Op{user("next", true), disabled("root")}, notKept: "no operator"},
		"the only owner":    {later: []catalog.Op{member("bo", catalog.RoleOwner), deletion(catalog.KindMembership, "wind-ana")}, notKept: "owner"},
		"the owner of a deleted organization": {
			later: []catalog.Op{member("bo", catalog.RoleOwner), disabled("ana"), mistake, deletion(catalog.KindOrganization, "wind")}, notKept: "no owner",
		},
		"a disabled owner": {later: []catalog.Op{member("bo", catalog.RoleOwner), disabled("ana")}, notKept: "wind would have no owner"},
	} {
		t.Run(name, func(t *testing.T) {
			backup := lastNight(t)
			restored, notes := keepDecisions(backup, after(t, backup, c.later...), time.Now())

			assert.Equal(t, c.want, strings.Join(stoppedIn(restored), " "))
			if c.notKept == "" {
				assert.Len(t, notes, len(strings.Fields(c.want)))
			} else if assert.Len(t, notes, 1) {
				assert.Regexp(t, "^not kept.*"+c.notKept, notes[0])
			}

			again, _ := keepDecisions(backup, restored, time.Now())
			assert.Equal(t, stoppedIn(restored), stoppedIn(again), "after a second restore")
		})
	}
}

func TestOnlyALaterStateOfTheCatalogDescendsFromIt(t *testing.T) {
	backup := lastNight(t)
	later, sibling := after(t, backup, disabled("bo")), after(t, backup, user("cy", false), user("di", false))

	assert.True(t, later.DescendsFrom(backup))
	assert.True(t, backup.DescendsFrom(backup))
	assert.False(t, backup.DescendsFrom(later))
	assert.False(t, sibling.DescendsFrom(later))
	assert.False(t, after(t, lastNight(t), disabled("bo")).DescendsFrom(backup), "another cluster with the same objects")
}
