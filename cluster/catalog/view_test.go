package catalog

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// everyKind returns [everything], and objects of the other kinds. ann owns acme.
func everyKind() []Op {
	expires := testTime.Add(time.Hour)
	return append(everything(),
		user("ann"), member("ann", RoleOwner), member("robot", RoleMember),
		Op{Login: &Login{ID: "user-robot", Email: "robot@example.org"}},
		Op{Token: &Token{ID: "token-2", UserID: "user-robot", Name: "made", Hash: hashOfDigit("1"), MadeBy: "token-1"}},
		Op{Session: &Session{ID: "session-2", UserID: "user-robot", Hash: hashOfDigit("2"), ExpiresAt: expires, MadeBy: "token-2"}},
		Op{SignInLink: &SignInLink{ID: "link-2", UserID: "user-robot", Hash: hashOfDigit("3")}},
		Op{Permission: &Permission{ID: "permission", PackageID: "package-acme-rocket", UserID: "user-robot2", Level: RoleAdmin, OrganizationID: "org-acme"}},
		Op{Permission: &Permission{ID: "on-events", PackageID: "package-events", UserID: "user-robot", Level: RoleMember}},
		Op{Invitation: &Invitation{ID: "to-acme", OrganizationID: "org-acme", Role: RoleMember, Email: "kit@example.org", Hash: hashOfDigit("4"), ExpiresAt: expires}},
		Op{Invitation: &Invitation{ID: "to-rocket", PackageID: "package-acme-rocket", Role: RoleMember, Hash: hashOfDigit("5"), ExpiresAt: expires}},
		Op{Segment: &Segment{ID: "segment", Owner: "acme", Name: "Germany", Query: "country=DE"}},
		Op{Segment: &Segment{ID: "robots", Owner: "robot", Name: "Norway", Query: "country=NO"}},
		Op{Share: &Share{ID: "share-segment", Owner: "acme", SegmentID: "segment", Hash: hashOfDigit("6")}},
		Op{Share: &Share{ID: "share-package", Owner: "acme", PackageID: "package-acme-rocket", Hash: hashOfDigit("7")}},
		Op{Domain: &Domain{ID: "unused", Name: "ann.dev", Owner: "ann", State: Pending}}, Op{DomainCheck: &DomainCheck{ID: "unused"}},
		Op{Network: &Network{ID: "network", Number: 64500, Type: ISP}},
		Op{Secret: &Secret{ID: "secret", Name: "tls/key", Sealed: []byte{1}}}, Op{DataKey: &DataKey{ID: "key", Wrapped: []byte{1}}},
		Op{Node: node("node", "one")}, Op{Cluster: &Cluster{ID: ClusterObject, ClusterID: "c", Format: Format, Authorities: [][]byte{{1}}}},
	)
}

func withEveryKind(t *testing.T) *Store {
	t.Helper()
	s := NewStore()
	mustApply(t, s, everyKind()...)
	return s
}

// idsOf returns the IDs of objects, separated by spaces.
func idsOf[T object](objects iter.Seq[T]) string {
	var ids []string
	for o := range objects {
		ids = append(ids, o.id())
	}
	return strings.Join(ids, " ")
}

func TestDependentObjectsEndWithTheirCause(t *testing.T) {
	base := withEveryKind(t)
	mustApply(t, base, Op{AptKeys: &RepositoryKeys{Owner: "robot", Name: "apt", Sealed: []byte{1}}})
	v := base.View()
	emptied := []Op{
		remove(KindPackage, "package-python"), remove(KindPackage, "package-acme-acme/app"), remove(KindPackage, "package-acme-rocket"),
		remove(KindPixel, "pixel-1"), remove(KindCollection, "col-1"), remove(KindCredential, "credential-1"), remove(KindDomain, "domain-1"),
	}
	for name, tt := range map[string]struct {
		before []Op
		op     Op
		ended  string // sorted IDs of the other objects that op deletes
	}{
		"a token is revoked":                     {nil, remove(KindToken, "token-1"), "session-2 token-2"},
		"a token is renamed":                     {nil, Op{Token: v.Token("token-1")}, ""},
		"a user is disabled":                     {nil, Op{Login: &Login{ID: "user-robot", Disabled: true}}, "link-2 session-1 session-2"},
		"a password is changed":                  {nil, Op{Login: &Login{ID: "user-robot", Password: "x"}}, ""},
		"a user is deleted":                      {nil, remove(KindUser, "user-robot"), "apt-keys:user-robot link-2 m-robot on-events robots session-1 session-2 token-1 token-2 user-robot"},
		"an owner is renamed":                    {nil, Op{Organization: &Organization{ID: "org-acme", Name: "apex"}}, ""},
		"an owner is deleted":                    {emptied, remove(KindOrganization, "org-acme"), "m-ann m-robot segment share-segment to-acme"},
		"a package is changed":                   {nil, put(pkg("acme", "rocket")), ""},
		"a package is deleted":                   {nil, remove(KindPackage, "package-acme-rocket"), "permission share-package to-rocket"},
		"another one is deleted":                 {nil, remove(KindPackage, "package-python"), ""},
		"a package is given away":                {nil, putWith(pkg("acme", "rocket"), func(p *Package) { p.Owner = "ann" }), "permission share-package to-rocket"},
		"a filter is changed":                    {nil, Op{Segment: v.Segment("segment")}, ""},
		"a filter is deleted":                    {nil, remove(KindSegment, "segment"), "share-segment"},
		"a member leaves":                        {[]Op{member("robot2", RoleMember)}, remove(KindMembership, "m-robot2"), "permission"},
		"a member is promoted":                   {[]Op{member("robot2", RoleMember)}, member("robot2", RoleAdmin), ""},
		"a member with other permissions leaves": {nil, remove(KindMembership, "m-robot"), ""},
		"a domain is deleted":                    {nil, remove(KindDomain, "unused"), "unused"}, // the domain's DNS check has the same ID
		"a domain is renamed":                    {nil, Op{Domain: &Domain{ID: "unused", Name: "new.dev", Owner: "ann", State: Pending}}, "unused"},
		"a domain is verified":                   {nil, Op{Domain: &Domain{ID: "unused", Name: "ann.dev", Owner: "ann", State: Verified}}, ""},
	} {
		s := StoreAt(v)
		if tt.before != nil {
			mustApply(t, s, tt.before...)
		}
		var ended []string
		for _, ch := range mustApply(t, s, tt.op)[1:] {
			if ch.After == nil {
				ended = append(ended, ch.ID)
			}
		}
		if slices.Sort(ended); strings.Join(ended, " ") != tt.ended {
			t.Errorf("%s: ended %q, want %q", name, ended, tt.ended)
		}
	}
}

func TestListsHaveTheObjectsOfOneOwner(t *testing.T) {
	s := withEveryKind(t)
	noted := []Note{{ID: "n", Date: "2026-11-30", Text: "x"}}
	mustApply(t, s, Op{Organization: &Organization{ID: "org-acme", Name: "apex"}},
		put(&Package{ID: "apt", Owner: "ann", Name: "a", Type: File, Apt: true, Notes: noted}),
		put(&Package{ID: "npm", Owner: "apex", Name: "b", Type: NPM, Notes: noted}),
		put(&Package{ID: "twin", Owner: "apex", Name: "b", Type: File, Apt: true, Domains: []PackageDomain{{ID: "d", Name: "get.acme.dev"}}}))
	v := restored(t, s).View()
	for i, tt := range [][2]string{
		{idsOf(v.PackagesByName("apex", "")), "package-python package-acme-acme/app twin npm package-acme-rocket"},
		{idsOf(v.PackagesByName("apex", "b")), "twin npm package-acme-rocket"},
		{idsOf(v.PackagesWithNotes("")), "apt npm"},
		{idsOf(v.PackagesWithNotes("apex")), "npm"},
		{idsOf(slices.Values(v.RepositoryPackages(Apt))), "apt twin"},
		{idsOf(slices.Values(v.RepositoryPackages(Apt, "apex", "get.acme.dev"))), "twin"},
		{idsOf(slices.Values(v.RepositoryPackages(Apt, "apex", ""))), ""},
		{idsOf(v.SegmentsOf("apex")), "segment"},
		{idsOf(v.SharesOf("apex")), "share-package share-segment"},
		{idsOf(v.InvitationsTo("package-acme-rocket")), "to-rocket"},
		{idsOf(v.InvitationsTo("package-python")), ""},
		{fmt.Sprint(v.SharedPackages("user-robot2", "apex"), v.SharedPackages("user-robot", "apex")), "[package-acme-rocket] []"},
		{v.ShareByHash(hashOfDigit("6")).ID + " " + v.InvitationByHash(hashOfDigit("4")).ID, "share-segment to-acme"},
	} {
		if tt[0] != tt[1] {
			t.Errorf("list %d: got %q, want %q", i, tt[0], tt[1])
		}
	}
}

func TestTryAndPreviewLeaveTheViewAlone(t *testing.T) {
	s, _ := storeWithFormat(t, 1)
	v := s.View()
	ops := []Op{putWith(pkg("acme", "rocket"), func(p *Package) { p.Apt = true })} // would raise the format
	tried, changes, errs := v.Try(NewCommand(testTime, operator(), ops...))
	require.Empty(t, errs, "errors of Try")
	assert.Len(t, changes, 1, "changes of Try")
	assert.NotNil(t, tried.Package("package-acme-rocket"), "package in the view that Try returns")
	assert.Equal(t, v.Version()+1, tried.Version(), "version of the view that Try returns")

	ops = append(ops, put(pkg("unknown", "x")))
	next, changes := v.Preview(operator(), testTime, ops)
	assert.Len(t, changes, 2, "changes of Preview")
	assert.NotNil(t, next.Package("package-acme-rocket"), "package in the view that Preview returns")

	assert.Equal(t, []Code{CodeForbidden}, codes(ValidateOps(v, asUser("ann"), testTime, ops[:1])), "errors of ValidateOps")

	assert.Nil(t, v.Package("package-acme-rocket"), "package in the original view")
	assert.Nil(t, v.CheckFormat(1), "the original view must accept format 1")
	assert.NotNil(t, v.CheckFormat(2), "the original view must still refuse format 2")
}

func TestMergedChangesLeadFromTheFirstStateToTheLast(t *testing.T) {
	got := MergeChanges([]Change{
		{Kind: KindUser, ID: "a", Before: 1, After: 2},
		{Kind: KindUser, ID: "brief", After: 1},
		{Kind: KindLogin, ID: "a", Before: 1},
		{Kind: KindUser, ID: "a", Before: 2, After: 3},
		{Kind: KindUser, ID: "brief", Before: 1},
	})
	if want := []Change{{Kind: KindUser, ID: "a", Before: 1, After: 3}, {Kind: KindLogin, ID: "a", Before: 1}}; !slices.Equal(got, want) {
		t.Errorf("merged changes: got %v, want %v", got, want)
	}
}

func TestLastUseOfATokenOnlyAdvances(t *testing.T) {
	s := withEveryKind(t)
	used := func(at time.Time) Op { return Op{Used: &TokenUse{Tokens: []string{"revoked", "token-1"}, At: at}} }
	mustApply(t, s, used(testTime), used(testTime.Add(-time.Hour)))
	got := s.View().Token("token-1")
	assert.Equal(t, testTime, got.LastUsedAt, "last use after an earlier use was reported")
	assert.EqualValues(t, 1, got.Version, "version of the token after its uses")

	forged := edited(s.View().Token("token-1"), func(k *Token) { k.LastUsedAt = testTime.Add(time.Hour) })
	mustApply(t, s, Op{Token: forged}, Op{Token: edited(forged, func(k *Token) { k.ID, k.Hash = "new", hashA })})
	v := s.View()
	assert.Equal(t, testTime, v.Token("token-1").LastUsedAt, "last use after storing the token with another time")
	assert.True(t, v.Token("new").LastUsedAt.IsZero(), "a new token has no last use; got %v", v.Token("new").LastUsedAt)
}

func TestSpellingsOfNamesAndTimes(t *testing.T) {
	for in, want := range map[string]string{
		"2026-11-30T10:05:00.1234567+01:00": "2026-11-30T09:05:00.123456Z",
		"2026-11-30 09:05:00":               "2026-11-30T09:05:00Z",
		"2026-11-30":                        "2026-11-30T00:00:00Z",
	} {
		got, _ := CanonicalTime(in)
		assert.Equal(t, want, got, "CanonicalTime(%q)", in)
	}

	assert.Equal(t, "rocket-skates-x", NormalizePythonProject("Rocket._-Skates.x"), "normalized Python project")

	overrides := OverridesOf(map[string]string{" { os } ": "platform", "{v": "version"})
	assert.Equal(t, "map[os:platform {v:version]", fmt.Sprint(overrides), "overrides of variables")

	for in, want := range map[string]string{"v0.1": "0.1", "V9": "9", "vista": "vista", "v": "v"} {
		assert.Equal(t, want, BareVersion(in), "BareVersion(%q)", in)
	}

	for path, want := range map[string]RouteKind{"/a/*": "catch-all", "/{a}/*": "", "/a": ""} {
		assert.Equal(t, want, RouteKind("").For(path), "default kind of the route %s", path)
	}
	assert.Equal(t, RouteKind("regexp"), RegexpRoute.For("/a/*"), "a stated kind must be kept")
}

// Nodes check the rights of a request by its targets.
func TestTargetsOfOperations(t *testing.T) {
	for want, op := range map[string]Op{
		"{package package-acme-x}acme": put(pkg("acme", "x")),
		"{user user-ann}":              user("ann"),
		"{pixel p}":                    remove(KindPixel, "p"),
		"{user u}":                     {Convert: &Conversion{UserID: "u"}},
		"{package p}":                  {Approve: &Approval{PackageID: "p"}},
	} {
		if got := fmt.Sprint(op.Target()); got != want {
			t.Errorf("target of the operation (kind, ID, owner): got %s, want %s", got, want)
		}
	}
}
