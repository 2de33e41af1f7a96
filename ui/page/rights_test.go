package page

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// localCatalog is a catalog without consensus.
type localCatalog struct{ *catalog.Store }

func (l localCatalog) Propose(_ context.Context, cmd *catalog.Command) (catalog.Result, error) {
	result, _ := l.Apply(cmd)
	return result, nil
}

// testSite has the organization acme with the package tool, and users who are named after their roles.
type testSite struct {
	*Site
	t     *testing.T
	store *catalog.Store
	now   time.Time
}

var nodeActor = catalog.Actor{Kind: "node", Operator: true}

func newTestSite(t *testing.T) *testSite {
	t.Helper()
	s := &testSite{t: t, store: catalog.NewStore(), now: time.Date(2026, 11, 24, 12, 0, 0, 0, time.UTC)}
	now := func() time.Time { return s.now }
	control := access.New(access.Options{Catalog: localCatalog{s.store}, Now: now})
	s.Site = New(Options{Catalog: s.store.View, Access: control, Now: now}, nil, nil)

	for _, name := range []string{"operator", "founder", "manager", "member", "maintainer", "guest", "stranger"} {
		s.put(catalog.Op{User: &catalog.User{ID: name, Name: name, Operator: name == "operator"}})
	}
	s.put(
		catalog.Op{Cluster: &catalog.Cluster{ID: catalog.ClusterObject, ClusterID: "c", Authorities: [][]byte{{1}}, Format: catalog.Format}},
		catalog.Op{Organization: &catalog.Organization{ID: "acme", Name: "acme"}},
		catalog.Op{Membership: &catalog.Membership{ID: "m1", OrganizationID: "acme", UserID: "founder", Role: catalog.RoleOwner}},
		catalog.Op{Membership: &catalog.Membership{ID: "m2", OrganizationID: "acme", UserID: "manager", Role: catalog.RoleAdmin}},
		catalog.Op{Membership: &catalog.Membership{ID: "m3", OrganizationID: "acme", UserID: "member", Role: catalog.RoleMember}},
		catalog.Op{Package: &catalog.Package{ID: "tool", Owner: "acme", Name: "tool", Type: catalog.File}},
	)
	s.permit("maintainer", "tool", catalog.RoleAdmin)
	s.permit("guest", "tool", catalog.RoleMember)
	return s
}

func (s *testSite) put(ops ...catalog.Op) {
	s.t.Helper()
	result, _ := s.store.Apply(catalog.NewCommand(s.now, nodeActor, ops...))
	require.NoError(s.t, result.Err())
}

func (s *testSite) permit(user, packageID string, role catalog.Role) {
	s.t.Helper()
	cat := s.Catalog()
	s.put(catalog.Op{Permission: cat.NewPermission(catalog.NewID(), cat.Package(packageID), user, role)})
}

// addOwners adds the organization zeta, and the founder's own package hobby, which the member maintains.
func (s *testSite) addOwners() {
	s.t.Helper()
	s.put(catalog.Op{Organization: &catalog.Organization{ID: "zeta", Name: "zeta"}},
		catalog.Op{Package: &catalog.Package{ID: "hobby", Owner: "founder", Name: "hobby", Type: catalog.File}})
	s.permit("member", "hobby", catalog.RoleAdmin)
}

func TestWhatEachRoleMayDoWithAPackage(t *testing.T) {
	s := newTestSite(t)
	s.addOwners()
	cat := s.Catalog()

	for _, tt := range []struct {
		user, id              string
		refusal               error // of a change
		editsOwner, addresses bool
	}{
		{user: "operator", id: "tool", editsOwner: true, addresses: true},
		{user: "founder", id: "tool", editsOwner: true, addresses: true},
		{user: "manager", id: "tool", editsOwner: true, addresses: true},
		{user: "maintainer", id: "tool"},
		{user: "member", id: "tool", refusal: ErrReadOnly},
		{user: "guest", id: "tool", refusal: ErrReadOnly},
		{user: "stranger", id: "tool", refusal: ErrNotFound},
		{user: "founder", id: "hobby", editsOwner: true, addresses: true},
		{user: "member", id: "hobby", addresses: true},
	} {
		user, p := cat.User(tt.user), cat.Package(tt.id)
		if _, err := s.EditablePackage(user, tt.id); !errors.Is(err, tt.refusal) {
			t.Errorf("%s changes %s: got %v, want %v", tt.user, tt.id, err, tt.refusal)
		}
		if got := s.MayEdit(user, p.Owner); got != tt.editsOwner {
			t.Errorf("%s may change the objects of %s: got %t", tt.user, p.Owner, got)
		}
		if got := s.MayChangeAddresses(user, p); got != tt.addresses {
			t.Errorf("%s may change the addresses of %s: got %t", tt.user, tt.id, got)
		}
	}

	if _, err := VisiblePackage(cat, cat.User("operator"), "missing"); !errors.Is(err, ErrNotFound) {
		t.Errorf("a missing package: got %v, want %v", err, ErrNotFound)
	}
}

func TestPagesShowOnlyOwnersThatTheUserMaySee(t *testing.T) {
	s := newTestSite(t)
	one := s.Catalog()
	s.addOwners()
	several := s.Catalog()

	for _, tt := range []struct {
		cat               *catalog.View
		user, asked, want string
	}{
		{cat: one, user: "operator", want: "acme"},
		{cat: one, user: "stranger", want: "stranger"},
		{cat: several, user: "operator", want: ""},
		{cat: several, user: "operator", asked: "zeta", want: "zeta"},
		{cat: several, user: "member", want: "acme"},
		{cat: several, user: "member", asked: "member", want: "member"},
		{cat: several, user: "member", asked: "zeta", want: "acme"},
		{cat: several, user: "member", asked: "founder", want: "acme"},
		{cat: several, user: "guest", asked: "acme", want: "guest"},
		{cat: several, user: "stranger", asked: "acme", want: "stranger"},
	} {
		if got := ChosenOwner(tt.cat, tt.cat.User(tt.user), tt.asked); got != tt.want {
			t.Errorf("%s asks for %q: got %q, want %q", tt.user, tt.asked, got, tt.want)
		}
	}
}

func TestOwnersThatEachRoleIsOffered(t *testing.T) {
	type offer struct{ inUse, editable, implied string }
	s := newTestSite(t)
	expect := func(name string, want offer) {
		t.Helper()
		cat := s.Catalog()
		user := cat.User(name)
		got := offer{strings.Join(OwnersInUse(cat, user), " "), strings.Join(s.EditableOwners(user), " "), ImpliedOwner(cat, user)}
		if got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}

	expect("operator", offer{"operator", "acme", ""})
	expect("manager", offer{"acme", "acme", ""})
	expect("member", offer{"acme", "member", ""})
	expect("stranger", offer{"stranger", "stranger", "stranger"})

	s.addOwners()
	expect("operator", offer{"operator", "acme zeta operator", ""})
	expect("founder", offer{"acme founder", "acme founder", ""})
	expect("manager", offer{"acme", "acme manager", ""})
	expect("member", offer{"acme member", "member", ""})

	for i := range MaxListed {
		s.put(catalog.Op{Organization: &catalog.Organization{ID: catalog.NewID(), Name: fmt.Sprint("team", i)}})
	}
	if got := len(s.EditableOwners(s.Catalog().User("operator"))); got != MaxListed+1 {
		t.Errorf("got %d owners, want %d organizations and the operator", got, MaxListed)
	}
}

func TestWhoCanProvePresence(t *testing.T) {
	kim := &catalog.User{Name: "kim"}
	for name, tt := range map[string]struct {
		account               access.Account
		proves, needsPassword bool
	}{
		"no session":            {access.Account{}, false, false},
		"password":              {access.Account{User: kim, HasPassword: true}, true, false},
		"link, just now":        {access.Account{User: kim, JustSignedIn: true}, true, true},
		"link, a while ago":     {access.Account{User: kim}, false, true},
		"provider, a while ago": {access.Account{User: kim, Provider: "https://id.test"}, false, false},
		"token":                 {access.Account{User: kim, ByToken: true, JustSignedIn: true}, false, false},
	} {
		p := Presence{Account: tt.account}
		assert.Equal(t, tt.proves, p.CanProve(), "%s: CanProve", name)
		assert.Equal(t, tt.needsPassword, p.NeedsPassword(), "%s: NeedsPassword", name)
	}
}
