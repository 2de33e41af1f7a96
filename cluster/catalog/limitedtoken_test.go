package catalog

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	trustedNode  = Actor{Kind: "node", Operator: true}
	limitedActor = Actor{Kind: "token", ID: "job"}
)

func tokenFor(id, userID, packageID, madeBy string) *Token {
	hash := strings.Repeat("0", 63) + string("0123456789"[len(id)])
	return &Token{ID: id, UserID: userID, Name: id, Hash: hash, Scopes: []Scope{ScopeWrite}, PackageID: packageID, MadeBy: madeBy}
}

// storeWithLimitedToken returns a catalog in which an operator who owns acme has a token for the package rocket.
func storeWithLimitedToken(t *testing.T) *Store {
	store := NewStore()
	routes := []Route{{ID: "r", IncomingPath: "/dl/{version}", OutgoingURL: new("https://old.example/{version}")}}
	mustSubmit(t, store, trustedNode,
		Op{User: &User{ID: "root", Name: "root", Operator: true}},
		Op{User: &User{ID: "kim", Name: "kim"}},
		Op{Organization: &Organization{ID: "acme", Name: "acme"}},
		Op{Membership: &Membership{ID: "m", OrganizationID: "acme", UserID: "root", Role: RoleOwner}},
		Op{Package: &Package{ID: "rocket", Owner: "acme", Name: "rocket", Type: File, Routes: routes}},
		Op{Package: &Package{ID: "anvil", Owner: "acme", Name: "anvil", Type: File}},
		Op{Token: tokenFor("job", "root", "rocket", "")},
		Op{Token: tokenFor("laptop", "root", "", "")})
	return store
}

func submit(store *Store, actor Actor, ops ...Op) Result {
	cmd := NewCommand(time.Now(), actor, ops...)
	result, _ := store.Apply(cmd)
	return result
}

func mustSubmit(t *testing.T, store *Store, actor Actor, ops ...Op) {
	t.Helper()
	require.NoError(t, submit(store, actor, ops...).Err())
}

func TestALimitedTokenChangesOnlyItsPackage(t *testing.T) {
	view := storeWithLimitedToken(t).View()
	rocket := func(edit func(*Package)) []Op { return []Op{{Package: edited(view.Package("rocket"), edit)}} }
	route := func(path, url string) []Route { return []Route{{ID: "r", IncomingPath: path, OutgoingURL: &url}} }
	deleting := func(kind Kind, id string) Op { return Op{Delete: &Ref{Kind: kind, ID: id}} }

	for name, tt := range map[string]struct {
		ops  []Op
		code Code
	}{
		"changes a destination": {rocket(func(p *Package) { p.Routes = route("/dl/{version}", "https://new.example/{version}") }), accepted},
		"undoes an import":      {[]Op{{Exclusion: &Exclusion{ID: "x", Owner: "acme", PackageID: "rocket", Import: "march"}}}, accepted},
		"creates its like":      {[]Op{{Token: tokenFor("next", "root", "rocket", "job")}}, accepted},
		"revokes itself":        {[]Op{deleting(KindToken, "job")}, accepted},

		"changes a path":          {rocket(func(p *Package) { p.Routes = route("/get/{version}", "https://old.example/{version}") }), CodeForbidden},
		"removes a route":         {rocket(func(p *Package) { p.Routes = nil }), CodeForbidden},
		"renames the package":     {rocket(func(p *Package) { p.Name = "missile" }), CodeForbidden},
		"transfers the package":   {rocket(func(p *Package) { p.Owner = "root" }), CodeForbidden},
		"deletes the package":     {[]Op{deleting(KindPackage, "rocket")}, CodeForbidden},
		"changes another package": {[]Op{{Package: view.Package("anvil")}}, CodeForbidden},
		"grants access":           {[]Op{{Permission: view.NewPermission("p", view.Package("rocket"), "kim", RoleMember)}}, CodeForbidden},
		"excludes downloads":      {[]Op{{Exclusion: &Exclusion{ID: "x", Owner: "acme", PackageID: "rocket", Query: "version=1"}}}, CodeForbidden},
		"converts its user":       {[]Op{{Convert: &Conversion{UserID: "root", NewName: "toor", OrganizationID: "o", MembershipID: "n"}}}, CodeForbidden},

		"creates a token without a limit":     {[]Op{{Token: tokenFor("next", "root", "", "job")}}, CodeForbidden},
		"creates a token for another package": {[]Op{{Token: tokenFor("next", "root", "anvil", "job")}}, CodeForbidden},
		"creates a token that outlives it":    {[]Op{{Token: tokenFor("next", "root", "rocket", "")}}, CodeForbidden},
		"revokes another token":               {[]Op{deleting(KindToken, "laptop")}, CodeForbidden},
		"escapes by revoking itself first":    {[]Op{deleting(KindToken, "job"), {Organization: &Organization{ID: "o", Name: "new"}}}, CodeForbidden},
	} {
		t.Run(name, func(t *testing.T) {
			assertFirstCode(t, tt.code, submit(StoreAt(view), limitedActor, tt.ops...).Errors)
		})
	}
}

func TestALimitedTokenIsNeverAnOperator(t *testing.T) {
	store := storeWithLimitedToken(t)

	result := submit(store, Actor{Kind: "token", ID: "job", Operator: true}, Op{Package: store.View().Package("anvil")})

	assertFirstCode(t, CodeForbidden, result.Errors)
}

func TestALimitedTokenLastsWhileItsPackageKeepsItsOwner(t *testing.T) {
	view := storeWithLimitedToken(t).View()

	for name, tt := range map[string]struct {
		op    Op
		stays bool
	}{
		"rename":              {Op{Package: edited(view.Package("rocket"), func(p *Package) { p.Name = "missile" })}, true},
		"rename of the owner": {Op{Organization: edited(view.Organization("acme"), func(o *Organization) { o.Name = "apex" })}, true},
		"transfer":            {Op{Package: edited(view.Package("rocket"), func(p *Package) { p.Owner = "kim" })}, false},
		"deletion":            {Op{Delete: &Ref{Kind: KindPackage, ID: "rocket"}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			store := StoreAt(view)
			mustSubmit(t, store, trustedNode, tt.op)
			assert.Equal(t, tt.stays, store.View().Token("job") != nil)
		})
	}
}

func TestALimitedTokenHasNoMoreRightsThanItsUser(t *testing.T) {
	store := storeWithLimitedToken(t)
	rocket, ofKim := store.View().Package("rocket"), tokenFor("kims", "kim", "rocket", "")
	assertFirstCode(t, CodePackageNotFound, submit(store, trustedNode, Op{Token: ofKim}).Errors)

	mustSubmit(t, store, trustedNode, Op{Permission: store.View().NewPermission("p", rocket, "kim", RoleMember)}, Op{Token: ofKim})

	assertFirstCode(t, CodeForbidden, submit(store, Actor{Kind: "token", ID: "kims"}, Op{Package: rocket}).Errors)
}

func organizationToken(id, packageID string) *Token {
	t := tokenFor(id, "", packageID, "")
	t.OrganizationID = "acme"
	return t
}

// storeWithOrganizationTokens adds two tokens of acme, which its admin kim has created: "ci" for all packages, and "only" for rocket.
func storeWithOrganizationTokens(t *testing.T) *Store {
	store := storeWithLimitedToken(t)
	mustSubmit(t, store, trustedNode,
		Op{Membership: &Membership{ID: "k", OrganizationID: "acme", UserID: "kim", Role: RoleAdmin}},
		Op{Organization: &Organization{ID: "globex", Name: "globex"}},
		Op{Package: &Package{ID: "far", Owner: "globex", Name: "far", Type: File}})
	mustSubmit(t, store, Actor{Kind: "user", ID: "kim"}, Op{Token: organizationToken("ci", "")}, Op{Token: organizationToken("only", "rocket")})
	return store
}

func TestAnOrganizationsTokenChangesOnlyPackages(t *testing.T) {
	view := storeWithOrganizationTokens(t).View()
	changed := func(id string, edit func(*Package)) Op { return Op{Package: edited(view.Package(id), edit)} }
	successor := organizationToken("successor", "rocket")
	successor.MadeBy = "only"

	for name, tt := range map[string]struct {
		op           Op
		ofAll, ofOne Code
	}{
		"changes a package":        {Op{Package: view.Package("rocket")}, accepted, accepted},
		"undoes an import":         {Op{Exclusion: &Exclusion{ID: "x", Owner: "acme", PackageID: "rocket", Import: "march"}}, accepted, accepted},
		"changes a second one":     {Op{Package: view.Package("anvil")}, accepted, CodeForbidden},
		"renames a package":        {changed("rocket", func(p *Package) { p.Name = "missile" }), accepted, CodeForbidden},
		"creates a package":        {Op{Package: &Package{ID: "new", Owner: "acme", Name: "new", Type: File}}, accepted, CodeForbidden},
		"deletes a package":        {Op{Delete: &Ref{Kind: KindPackage, ID: "rocket"}}, accepted, CodeForbidden},
		"creates one elsewhere":    {Op{Package: &Package{ID: "new", Owner: "globex", Name: "new", Type: File}}, CodeForbidden, CodeForbidden},
		"changes one elsewhere":    {Op{Package: view.Package("far")}, CodeForbidden, CodeForbidden},
		"gives a package away":     {changed("rocket", func(p *Package) { p.Owner = "globex" }), CodeForbidden, CodeForbidden},
		"takes a package":          {changed("far", func(p *Package) { p.Owner = "acme" }), CodeForbidden, CodeForbidden},
		"grants access":            {Op{Permission: view.NewPermission("p", view.Package("rocket"), "kim", RoleMember)}, CodeForbidden, CodeForbidden},
		"removes a member":         {Op{Delete: &Ref{Kind: KindMembership, ID: "k"}}, CodeForbidden, CodeForbidden},
		"creates a token":          {Op{Token: successor}, CodeForbidden, CodeForbidden},
		"revokes a token":          {Op{Delete: &Ref{Kind: KindToken, ID: "only"}}, CodeForbidden, CodeForbidden},
		"changes its organization": {Op{Organization: view.Organization("acme")}, CodeForbidden, CodeForbidden},
		"creates an organization":  {Op{Organization: &Organization{ID: "o", Name: "new"}}, CodeForbidden, CodeForbidden},
	} {
		t.Run(name, func(t *testing.T) {
			assertFirstCode(t, tt.ofAll, submit(StoreAt(view), Actor{Kind: "token", ID: "ci"}, tt.op).Errors)
			assertFirstCode(t, tt.ofOne, submit(StoreAt(view), Actor{Kind: "token", ID: "only"}, tt.op).Errors)
		})
	}
}

func TestAnOrganizationsTokenLastsAsLongAsTheOrganization(t *testing.T) {
	store := storeWithOrganizationTokens(t)
	ci := Actor{Kind: "token", ID: "ci"}
	assert.Equal(t, "kim", store.View().Token("ci").CreatedBy)

	mustSubmit(t, store, trustedNode, Op{Login: &Login{ID: "kim", Disabled: true}})
	mustSubmit(t, store, ci, Op{Package: store.View().Package("rocket")})

	mustSubmit(t, store, trustedNode, Op{Delete: &Ref{Kind: KindUser, ID: "kim"}}, Op{Organization: &Organization{ID: "acme", Name: "apex"}})
	mustSubmit(t, store, ci, Op{Delete: &Ref{Kind: KindPackage, ID: "rocket"}}, Op{Delete: &Ref{Kind: KindPackage, ID: "anvil"}})
	assert.Nil(t, store.View().Token("only"), "the token of a deleted package")

	mustSubmit(t, store, trustedNode, Op{Delete: &Ref{Kind: KindOrganization, ID: "acme"}})
	assert.Nil(t, store.View().Token("ci"), "the token of a deleted organization")
}

func TestOnlyAdminsCreateAnOrganizationsToken(t *testing.T) {
	store := storeWithOrganizationTokens(t)
	kim := Actor{Kind: "user", ID: "kim"}
	changed := func(edit func(*Token)) Op { return Op{Token: edited(organizationToken("x", ""), edit)} }

	assertFirstCode(t, CodeForbidden, submit(store, kim, changed(func(t *Token) { t.OrganizationID = "globex" })).Errors)
	assertFirstCode(t, CodePackageNotFound, submit(store, kim, changed(func(t *Token) { t.PackageID = "far" })).Errors)
	assertFirstCode(t, CodeOperationInvalid, submit(store, kim, changed(func(t *Token) { t.UserID = "root" })).Errors)
	assertFirstCode(t, CodeScopeInvalid, submit(store, trustedNode, changed(func(t *Token) { t.Scopes = []Scope{ScopeCluster} })).Errors)

	mustSubmit(t, store, trustedNode, Op{Membership: &Membership{ID: "k", OrganizationID: "acme", UserID: "kim", Role: RoleMember}})
	assertFirstCode(t, CodeForbidden, submit(store, kim, changed(func(*Token) {})).Errors)
}
