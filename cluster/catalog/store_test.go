package catalog

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func org(name string) Op {
	return Op{Organization: &Organization{ID: "org-" + name, Name: name}}
}

func user(name string) Op { return Op{User: &User{ID: "user-" + name, Name: name}} }

func claim(owner, name string, state DomainState) Op {
	return Op{Domain: &Domain{ID: "domain-" + owner + "-" + name, Owner: owner, Name: name, State: state}}
}

func pkg(owner, name string, domains ...string) *Package {
	p := &Package{ID: "package-" + owner + "-" + name, Owner: owner, Name: name, Type: File}
	for _, d := range domains {
		p.Domains = append(p.Domains, PackageDomain{ID: "at-" + d, Name: d})
	}
	return p
}

func image(owner, name string, domains ...string) *Package {
	p := pkg(owner, name, domains...)
	p.Type, p.Image = Docker, &Image{Registry: "ghcr.io", Repository: name}
	return p
}

func put(p *Package) Op { return Op{Package: p} }

func remove(k Kind, id string) Op { return Op{Delete: &Ref{Kind: k, ID: id}} }

// mustApply applies operations after encoding and decoding them, as raft does.
func mustApply(t *testing.T, s *Store, ops ...Op) []Change {
	t.Helper()
	r, changes := s.Apply(recoded(t, command(fmt.Sprintf("command-%d", s.View().Version()+1), ops...)))
	require.NoError(t, r.Err())
	return changes
}

// refuse applies operations that must be refused with these codes, and returns the errors.
func refuse(t *testing.T, s *Store, want []Code, ops ...Op) []*Error {
	t.Helper()
	before := s.View()
	r, changes := s.Apply(command("refused", ops...))
	if got := codes(r.Errors); !slices.Equal(got, want) {
		t.Fatalf("codes %v, want %v:\n%v", got, want, r.Err())
	}
	require.Nil(t, changes, "changes of a refused command")
	require.Same(t, before, s.View(), "a refused command must keep the view")
	require.Equal(t, before.Version(), r.Version, "version in the result of a refused command")

	return r.Errors
}

func codes(errs []*Error) []Code {
	var list []Code
	for _, e := range errs {
		list = append(list, e.Code)
	}
	return list
}

func TestApplySetsVersionsAndTimes(t *testing.T) {
	s := NewStore()
	mustApply(t, s, org("acme"))
	later := command("later", put(pkg("acme", "rocket")))
	later.Time = testTime.Add(time.Hour)
	s.Apply(later)
	changed := command("changed", put(&Package{
		ID: "package-acme-rocket", Owner: "acme", Name: "rocket", Type: File,
		CreatedAt: time.Unix(1, 0), Version: 99,
	}))
	changed.Time = testTime.Add(2 * time.Hour)
	r, _ := s.Apply(changed)
	require.NoError(t, r.Err())
	require.EqualValues(t, 3, r.Version, "version in the result")
	require.EqualValues(t, 3, s.View().Version(), "version of the catalog")

	got := s.View().PackageByName("acme", File, "rocket").Meta
	want := Meta{CreatedAt: testTime.Add(time.Hour), UpdatedAt: testTime.Add(2 * time.Hour), Version: 3}
	if got != want {
		t.Errorf("meta %+v, want %+v", got, want)
	}
}

func TestRoutesAndDomainsKeepTheirCreationTime(t *testing.T) {
	s := NewStore()
	mustApply(t, s, org("acme"), claim("acme", "get.acme.dev", Asserted))
	p := pkg("acme", "rocket", "get.acme.dev")
	p.Routes = []Route{{ID: "r1", IncomingPath: "/a"}}
	mustApply(t, s, put(p))
	again := pkg("acme", "rocket", "get.acme.dev")
	imported := time.Date(2020, 1, 1, 0, 0, 0, 0, time.FixedZone("", 3600))
	again.Routes = []Route{{ID: "r2", IncomingPath: "/b"}, {ID: "r1", IncomingPath: "/a"}, {ID: "r3", IncomingPath: "/c", CreatedAt: imported}}
	cmd := command("later", put(again))
	cmd.Time = testTime.Add(time.Hour)
	r, _ := s.Apply(cmd)
	require.NoError(t, r.Err())
	got := s.View().Package(p.ID)
	if at := got.Domains[0].CreatedAt; at != testTime {
		t.Errorf("domain created at %s, want %s", at, testTime)
	}
	for i, want := range []time.Time{testTime.Add(time.Hour), testTime, imported.UTC()} {
		if at := got.Routes[i].CreatedAt; at != want {
			t.Errorf("route %s created at %s, want %s", got.Routes[i].ID, at, want)
		}
	}
	if !again.Routes[0].CreatedAt.IsZero() {
		t.Error("Apply changed the command's own object")
	}
}

func TestApplyIgnoresARepeatedCommand(t *testing.T) {
	s := NewStore()
	cmd := command("once", org("acme"))
	first, changes := s.Apply(cmd)
	require.Len(t, changes, 1, "changes of the first application")

	mustApply(t, s, org("other"))
	before := s.View()
	second, changes := s.Apply(cmd)
	assert.Equal(t, first, second, "result of the repeated command")
	assert.Nil(t, changes, "changes of the repeated command")
	assert.Same(t, before, s.View(), "a repeated command must keep the view")

	if errs := Validate(s.View(), cmd); errs != nil {
		t.Errorf("Validate of an applied command: %v", errs)
	}
}

func TestRefusedCommandCanBeRetried(t *testing.T) {
	s := NewStore()
	cmd := command("early", put(pkg("acme", "rocket")))
	if r, _ := s.Apply(cmd); r.Err() == nil {
		t.Fatal("accepted a package without its owner")
	}
	mustApply(t, s, org("acme"))
	r, _ := s.Apply(cmd)
	require.NoError(t, r.Err())
	assert.EqualValues(t, 2, r.Version, "version of the retried command")
}

func TestOnlyRecentCommandIDsAreRemembered(t *testing.T) {
	s := NewStore()
	mustApply(t, s, org("acme"))
	for range RememberedCommands {
		mustApply(t, s, Op{Organization: &Organization{ID: "org-acme", Name: "acme"}})
	}
	if _, ok := s.View().Applied("command-1"); ok {
		t.Error("the oldest ID is still remembered")
	}
	version, ok := s.View().Applied("command-2")
	assert.True(t, ok, "the second oldest ID is remembered")
	assert.EqualValues(t, 2, version, "version of the second oldest command")

	n := 0
	for range s.View().remembered.at(s.View().Version()) {
		n++
	}
	if n != RememberedCommands {
		t.Errorf("%d IDs are remembered, want %d", n, RememberedCommands)
	}
	for range 2 * rememberedPerChunk {
		mustApply(t, s, org("acme"))
	}
	v := s.View()
	_, ok = v.Applied(fmt.Sprint("command-", v.Version()-RememberedCommands+1))
	assert.True(t, ok, "after more commands, the oldest ID within the limit is remembered")
	assert.LessOrEqual(t, len(v.remembered.chunks), RememberedCommands/rememberedPerChunk, "chunks of remembered IDs")
}

func TestReplayGivesTheSameStateAndDigest(t *testing.T) {
	s, second, log := NewStore(), NewStore(), storedLog(t)
	for _, b := range log {
		for _, replica := range []*Store{s, second} {
			cmd, err := DecodeCommand(b)
			require.NoError(t, err)
			replica.Apply(cmd)
		}
	}
	assert.Equal(t, second.View().Digest(), s.View().Digest(), "digests of two replicas")
	assert.Equal(t, second.View().Version(), s.View().Version(), "versions of two replicas")

	if !bytes.Equal(snapshotOf(t, s), snapshotOf(t, second)) {
		t.Error("snapshots differ")
	}
	shorter := NewStore()
	for _, b := range log[:len(log)-1] {
		cmd, _ := DecodeCommand(b)
		shorter.Apply(cmd)
	}
	if shorter.View().Digest() == s.View().Digest() {
		t.Error("a replica that is behind has the same digest")
	}
}

// storedLog returns an encoded log with objects of all kinds and a refused command.
func storedLog(t *testing.T) [][]byte {
	t.Helper()
	var log [][]byte
	add := func(ops ...Op) {
		b, err := EncodeCommand(command(fmt.Sprintf("log-%d", len(log)), ops...))
		require.NoError(t, err)
		log = append(log, b)
	}
	add(everything()...)
	add(org("acme"), put(pkg("unknown", "rocket"))) // refused
	add(put(image("acme", "acme/other")))
	add(Op{Organization: &Organization{ID: "org-acme", Name: "renamed"}})
	add(remove(KindUser, "user-robot"))
	return log
}

// everything returns objects of all kinds, with most fields set.
func everything() []Op {
	expires := testTime.Add(time.Hour)
	hash := func(c string) string { return string(bytes.Repeat([]byte(c), 64)) }
	full := &Package{
		ID: "package-acme-rocket", Owner: "acme", Name: "rocket", Type: File,
		ShortDescription: "short", LongDescription: "long\nlonger", Website: "acme.dev",
		Domains: []PackageDomain{{ID: "d1", Name: "get.acme.dev"}},
		Routes: []Route{
			{
				ID: "r1", Kind: TemplateRoute, IncomingPath: "/{v}/{+rest}?x={x}", OutgoingURL: new("https://dl.acme.dev/{v}/{x}{/rest}"),
				FailoverOrigins: []string{"http://two.acme.dev:8080/{v}"}, RedirectStatus: 308, Domain: "get.acme.dev",
			},
			{ID: "r2", Kind: RegexpRoute, IncomingPath: `^/re/(?<name>[a-z]+)$`, OutgoingURL: new("https://dl.acme.dev/{name}")},
			{ID: "r3", Kind: CatchAllRoute, IncomingPath: "/*", OutgoingURL: new("https://dl.acme.dev/*")},
		},
	}
	python := &Package{
		ID: "package-python", Owner: "acme", Name: "Rocket_Skates", Type: Python,
		Index: &PythonProject{
			Project: "rocket-skates", RepositoryURL: "https://pypi.org/simple/",
			FailoverIndexes: []string{"http://two.pypi.org/simple/"}, PlainHTTP: true,
			Files: []PythonFile{{
				FileName: "rocket_skates-1.0.tar.gz", Version: "1.0", URL: "https://files.acme.dev/x.tar.gz",
				HashType: "sha256", Hash: hash("a"), GPGSig: new(true), RequiresPython: ">=3.8",
			}},
		},
	}
	docker := image("acme", "acme/app")
	docker.Image = &Image{
		Name: "app", Registry: "registry.acme.dev:5000", Repository: "acme/app",
		FailoverRegistries: []string{"ghcr.io"}, AlwaysProxy: true, PlainHTTP: true,
	}
	events := &Package{
		ID: "package-events", Owner: "robot2", Name: "calls", Type: Event,
		Routes: []Route{{ID: "r1", IncomingPath: "/call"}},
		Events: &EventAccess{Restricted: true, TokenHashes: []string{hash("b")}},
	}
	return []Op{
		{Organization: &Organization{
			ID: "org-acme", Name: "acme", Description: "Rockets", Website: "https://acme.dev",
			BillingEmail: "billing@acme.dev", VariableOverrides: map[string]string{"v": "version", "os": "platform"},
		}},
		{User: &User{ID: "user-robot", Name: "robot", Operator: true}},
		user("robot2"),
		{Domain: &Domain{ID: "domain-1", Name: "get.acme.dev", Owner: "acme", State: Verified, Code: "code"}},
		put(full), put(python), put(docker), put(events),
		{Pixel: &Pixel{ID: "pixel-1", Owner: "acme", Name: "docs", PackageID: "package-acme-rocket", Domains: []string{"get.acme.dev"}}},
		{Collection: &Collection{ID: "col-1", Owner: "acme", Pattern: "acme/{a, b}", Domain: "get.acme.dev", Registry: "ghcr.io", AlwaysProxy: true, PlainHTTP: true}},
		{Token: &Token{ID: "token-1", UserID: "user-robot", Name: "ci", Hash: hash("c"), Scopes: []Scope{ScopeRead, ScopeSQL}, ExpiresAt: expires}},
		{Session: &Session{ID: "session-1", UserID: "user-robot", Hash: hash("d"), UserAgent: "curl/8", ExpiresAt: expires}},
		{SignInLink: &SignInLink{ID: "link-1", UserID: "user-robot2", Hash: hash("e"), ExpiresAt: expires}},
		{Credential: &Credential{ID: "credential-1", Owner: "acme", Registry: "ghcr.io", Username: "acme-bot", Sealed: []byte("sealed"), TokenHost: "auth.acme.dev", ServePrivate: true}},
	}
}

func snapshotOf(t *testing.T, s *Store) []byte {
	t.Helper()
	var b bytes.Buffer
	require.NoError(t, s.WriteSnapshot(&b))
	return b.Bytes()
}

func TestObjectsAreFoundByTheirKeys(t *testing.T) {
	s := NewStore()
	mustApply(t, s, everything()...)
	for name, v := range map[string]*View{"applied": s.View(), "restored": restored(t, s).View()} {
		t.Run(name, func(t *testing.T) {
			assert.Equal(t, "billing@acme.dev", v.Organization("acme").BillingEmail, "organization by name")
			assert.NotNil(t, v.OrganizationByID("org-acme"), "organization by ID")
			assert.True(t, v.User("user-robot").Operator, "the user found by ID is an operator")
			assert.NotNil(t, v.UserByName("robot2"), "user by name")
			assert.True(t, v.HasOwner("acme"), "an organization is an owner")
			assert.True(t, v.HasOwner("robot"), "a user is an owner")
			assert.False(t, v.HasOwner("unknown"), "an unknown name is an owner")
			assert.Equal(t, 1, length(v.Organizations()), "all organizations")
			assert.Equal(t, 2, length(v.Users()), "all users")

			assert.EqualValues(t, 308, v.Package("package-acme-rocket").Routes[0].RedirectStatus, "redirect status of the package found by ID")
			assert.NotNil(t, v.PackageByName("acme", Docker, "acme/app"), "package by name")
			assert.Equal(t, 4, length(v.Packages()), "all packages")
			assert.Equal(t, 4, v.Count(KindPackage), "count of packages")
			assert.Equal(t, 3, length(v.PackagesOf("acme")), "an owner's packages")
			assert.Zero(t, length(v.PackagesOf("acm")), "packages for a prefix of an owner's name")

			assert.NotNil(t, v.Domain("domain-1"), "domain by ID")
			assert.NotNil(t, v.Claim("acme", "get.acme.dev"), "domain by owner and name")
			assert.NotNil(t, v.ServingDomain("get.acme.dev"), "serving domain")
			assert.Nil(t, v.ServingDomain("acme.dev"), "parent of a serving domain")
			assert.Equal(t, 1, length(v.Domains()), "all domains")
			assert.Equal(t, 1, length(v.DomainsOf("acme")), "an owner's domains")

			assert.NotNil(t, v.Pixel("pixel-1"), "pixel by ID")
			assert.NotNil(t, v.PixelByName("acme", "docs"), "pixel by name")
			assert.Equal(t, 1, length(v.Pixels()), "all pixels")
			assert.Equal(t, 1, length(v.PixelsOf("acme")), "an owner's pixels")
			assert.Equal(t, 1, length(v.PixelsOfPackage("package-acme-rocket")), "a package's pixels")

			assert.NotNil(t, v.Collection("col-1"), "collection by ID")
			assert.Equal(t, 1, length(v.Collections()), "all collections")
			assert.Equal(t, 1, length(v.CollectionsOf("acme")), "an owner's collections")

			assert.Equal(t, "ci", v.TokenByHash(v.Token("token-1").Hash).Name, "token by hash")
			assert.Equal(t, 1, length(v.Tokens()), "all tokens")
			assert.Equal(t, 1, length(v.TokensOf("user-robot")), "a user's tokens")

			assert.Equal(t, "curl/8", v.SessionByHash(v.Session("session-1").Hash).UserAgent, "session by hash")
			assert.Equal(t, 1, length(v.Sessions()), "all sessions")
			assert.Equal(t, 1, length(v.SessionsOf("user-robot")), "a user's sessions")

			assert.NotNil(t, v.SignInLinkByHash(v.SignInLink("link-1").Hash), "sign-in link by hash")
			assert.Equal(t, 1, length(v.SignInLinksOf("user-robot2")), "a user's sign-in links")

			assert.Equal(t, "docs", v.Object(KindPixel, "pixel-1").(*Pixel).Name, "object by kind and ID")
			assert.True(t, v.Object(KindPixel, "x") == nil, "the object for an unknown ID is an untyped nil")
			assert.True(t, v.Object("x", "y") == nil, "the object for an unknown kind is an untyped nil")
			assert.Zero(t, v.Count("x"), "count of an unknown kind")
		})
	}
}

// For example, an empty hash must not find a token.
func TestEmptyKeysFindNothing(t *testing.T) {
	s := NewStore()
	mustApply(t, s, everything()...)
	v := s.View()

	for lookup, found := range map[string]any{
		"Organization":     v.Organization(""),
		"OrganizationByID": v.OrganizationByID(""),
		"User":             v.User(""),
		"UserByName":       v.UserByName(""),
		"Package":          v.Package(""),
		"PackageByName":    v.PackageByName("", "", ""),
		"Domain":           v.Domain(""),
		"Claim":            v.Claim("", ""),
		"ServingDomain":    v.ServingDomain(""),
		"Pixel":            v.Pixel(""),
		"PixelByName":      v.PixelByName("", ""),
		"Collection":       v.Collection(""),
		"Token":            v.Token(""),
		"TokenByHash":      v.TokenByHash(""),
		"Session":          v.Session(""),
		"SessionByHash":    v.SessionByHash(""),
		"SignInLink":       v.SignInLink(""),
		"SignInLinkByHash": v.SignInLinkByHash(""),
	} {
		assert.Nil(t, found, "%s with an empty key", lookup)
	}

	assert.Zero(t, length(v.PackagesOf("")), "packages of an empty owner name")
	assert.Zero(t, length(v.PixelsOfPackage("")), "pixels of an empty package ID")
	assert.Zero(t, length(v.TokensOf("")), "tokens of an empty user ID")
	assert.Zero(t, length(v.SessionsOf("")), "sessions of an empty user ID")
	assert.Zero(t, length(v.SignInLinksOf("")), "sign-in links of an empty user ID")

	assert.False(t, v.HasOwner(""), "an owner has the empty name")
	_, applied := v.Applied("")
	assert.False(t, applied, "a command with an empty ID was applied")
}

func length[T any](seq func(func(T) bool)) int {
	n := 0
	for range seq {
		n++
	}
	return n
}

func TestViewsAreImmutable(t *testing.T) {
	s := NewStore()
	mustApply(t, s, org("acme"), put(pkg("acme", "rocket")))
	old := s.View()
	mustApply(t, s, remove(KindPackage, "package-acme-rocket"), put(pkg("acme", "other")))
	assert.NotNil(t, old.PackageByName("acme", File, "rocket"), "the old view must keep a package that was deleted later")
	assert.Nil(t, old.PackageByName("acme", File, "other"), "the old view must not get a package that was created later")
	assert.Equal(t, 1, old.Count(KindPackage), "packages in the old view")
}

func TestApplyChecksIfVersion(t *testing.T) {
	s := NewStore()
	mustApply(t, s, org("acme"))
	at := func(v uint64) Op { op := org("acme"); op.IfVersion = &v; return op }
	refuse(t, s, []Code{CodeVersionMismatch}, at(0))
	refuse(t, s, []Code{CodeVersionMismatch}, at(7))
	fresh := org("fresh")
	fresh.IfVersion = new(uint64(1))
	refuse(t, s, []Code{CodeVersionMismatch}, fresh)
	gone := remove(KindOrganization, "org-acme")
	gone.IfVersion = new(uint64(2))
	refuse(t, s, []Code{CodeVersionMismatch}, gone)
	fresh.IfVersion = new(uint64(0))
	mustApply(t, s, at(1), fresh)
	refuse(t, s, []Code{CodeVersionMismatch}, at(1))
}

func TestChangesListEachObjectOnce(t *testing.T) {
	s := NewStore()
	mustApply(t, s, org("acme"), put(pkg("acme", "old")))
	old := s.View().Package("package-acme-old")
	changes := mustApply(t, s,
		put(pkg("acme", "brief")), remove(KindPackage, "package-acme-brief"), // created and deleted
		put(&Package{ID: "package-acme-old", Owner: "acme", Name: "older", Type: File}),
		put(&Package{ID: "package-acme-old", Owner: "acme", Name: "oldest", Type: File}),
		put(pkg("acme", "new")),
	)
	if len(changes) != 2 {
		t.Fatalf("got %d changes, want 2: %+v", len(changes), changes)
	}

	ch := changes[0]
	assert.Same(t, old, ch.Before, "changed package: Before")
	assert.Equal(t, "oldest", ch.After.(*Package).Name, "changed package: Name")

	ch = changes[1]
	assert.True(t, ch.Before == nil, "new package: Before is an untyped nil; got %#v", ch.Before)
	assert.Equal(t, "new", ch.After.(*Package).Name, "new package: Name")
	assert.Equal(t, KindPackage, ch.Kind, "new package: Kind")
	assert.Equal(t, "package-acme-new", ch.ID, "new package: ID")

	changes = mustApply(t, s, remove(KindPackage, "package-acme-new"))
	require.Len(t, changes, 1, "deleted package: changes")
	assert.True(t, changes[0].After == nil, "deleted package: After is an untyped nil; got %#v", changes[0].After)
	assert.NotNil(t, changes[0].Before, "deleted package: Before")

	if n := s.View().Count(KindPackage); n != 1 {
		t.Errorf("counted %d packages, want 1", n)
	}
}

func TestObjectsFollowARenamedOwner(t *testing.T) {
	s := NewStore()
	mustApply(t, s, everything()...)
	changes := mustApply(t, s, Op{Organization: &Organization{ID: "org-acme", Name: "apex"}})
	v := s.View()
	if len(changes) != 1+1+1+3+1+1+1 {
		t.Errorf("got %d changes, want 9", len(changes))
	}
	if length(v.PackagesOf("acme"))+length(v.DomainsOf("acme"))+length(v.PixelsOf("acme"))+length(v.CollectionsOf("acme"))+length(v.CredentialsOf("acme")) != 0 {
		t.Error("some objects still have the old owner name")
	}

	p := v.PackageByName("apex", File, "rocket")
	require.NotNil(t, p, "package under the new owner name")
	assert.EqualValues(t, 2, p.Version, "version of the package")
	assert.NotNil(t, v.Claim("apex", "get.acme.dev"), "domain under the new owner name")
	assert.Equal(t, p.ID, v.PixelByName("apex", "docs").PackageID, "package of the pixel under the new owner name")

	errs := refuse(t, s, []Code{CodeDomainStillInUse}, remove(KindDomain, "domain-1"))
	if want := `domain get.acme.dev: package "rocket" (and 2 more) still uses this domain; detach it there first`; errs[0].Error() != want {
		t.Errorf("error of deleting a domain in use, after its owner was renamed: got %q, want %q", errs[0], want)
	}
	refuse(t, s, []Code{CodePackageIsConflicting}, put(&Package{
		ID: "x", Owner: "apex", Name: "x", Type: Docker,
		Image: &Image{Name: "app", Registry: "ghcr.io", Repository: "x"},
	}))
}

func TestPixelOutlivesItsPackage(t *testing.T) {
	s := NewStore()
	mustApply(t, s, everything()...)
	mustApply(t, s, remove(KindPackage, "package-acme-rocket"))
	px := s.View().Pixel("pixel-1")
	require.NotNil(t, px, "pixel after its package was deleted")
	assert.Empty(t, px.PackageID, "package of the pixel")
	assert.EqualValues(t, 2, px.Version, "version of the pixel")
}

func TestUnusedDomainCanBeDeleted(t *testing.T) {
	s := NewStore()
	mustApply(t, s, org("acme"), claim("acme", "get.acme.dev", Asserted),
		put(pkg("acme", "one", "get.acme.dev")), put(pkg("acme", "two", "get.acme.dev")))
	id := "domain-acme-get.acme.dev"
	refuse(t, s, []Code{CodeDomainStillInUse}, remove(KindDomain, id))
	mustApply(t, s, put(pkg("acme", "one")))
	s = restored(t, s) // Restore must find out again which packages use the domain
	refuse(t, s, []Code{CodeDomainStillInUse}, remove(KindDomain, id))
	mustApply(t, s, remove(KindPackage, "package-acme-two"), remove(KindDomain, id))
}

func TestOnlyOneClaimOfADomainIsServed(t *testing.T) {
	s := NewStore()
	mustApply(t, s, org("acme"), org("other"), claim("acme", "get.dev", Pending), claim("other", "get.dev", Pending))
	if s.View().ServingDomain("get.dev") != nil {
		t.Error("a pending domain is served")
	}
	mustApply(t, s, claim("other", "get.dev", Verified))
	refuse(t, s, []Code{CodeDomainInUse}, claim("acme", "get.dev", Verified))
	mustApply(t, s, claim("other", "get.dev", Lost), claim("acme", "get.dev", Verified))
	mustApply(t, s, claim("acme", "get.dev", Failing)) // serves during the grace period
	d := s.View().ServingDomain("get.dev")
	require.NotNil(t, d, "serving domain during the grace period")
	assert.Equal(t, "acme", d.Owner, "owner of the serving domain")
}

func TestOperationsSeeEarlierOnesOfTheirCommand(t *testing.T) {
	s := NewStore()
	mustApply(t, s, org("acme"), put(pkg("acme", "rocket")),
		remove(KindPackage, "package-acme-rocket"), remove(KindOrganization, "org-acme"),
		user("acme"), put(pkg("acme", "rocket")))
	refuse(t, s, []Code{CodeOwnerNotFound}, put(pkg("late", "x")), org("late"))
}

func TestInvalidOwnerCausesNoFurtherErrors(t *testing.T) {
	s := NewStore()
	bad := Op{Organization: &Organization{ID: "o", Name: "acme", BillingEmail: "nonsense"}}
	refuse(t, s, []Code{CodeInvalidBillingEmail}, bad, put(pkg("acme", "rocket")))
}

func TestInvalidCommandsAreRefused(t *testing.T) {
	change := func(f func(*Command)) *Command { c := command("x", org("acme")); f(c); return c }
	for name, tc := range map[string]struct {
		cmd  *Command
		want []Code
	}{
		"newer format":               {change(func(c *Command) { c.Format = Format + 1 }), []Code{CodeCommandFormat}},
		"no format":                  {change(func(c *Command) { c.Format = 0 }), []Code{CodeCommandFormat}},
		"no id":                      {change(func(c *Command) { c.ID = "" }), []Code{CodeFieldIsEmpty}},
		"no time":                    {change(func(c *Command) { c.Time = time.Time{} }), []Code{CodeTimeInvalid}},
		"time that can't be encoded": {change(func(c *Command) { c.Time = time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC) }), []Code{CodeTimeInvalid}},
		"no operations":              {change(func(c *Command) { c.Ops = nil }), []Code{CodeCommandInvalid}},
		"too many operations":        {change(func(c *Command) { c.Ops = make([]Op, MaxOps+1) }), []Code{CodeCommandTooLarge}},
		"empty operation":            {change(func(c *Command) { c.Ops = []Op{{}} }), []Code{CodeOperationInvalid}},
		"operation with two objects": {change(func(c *Command) { c.Ops[0].User = &User{ID: "u", Name: "u"} }), []Code{CodeOperationInvalid}},
		"unknown kind":               {change(func(c *Command) { c.Ops = []Op{remove("planet", "x")} }), []Code{CodeOperationInvalid}},
		"object that doesn't exist":  {change(func(c *Command) { c.Ops = []Op{remove(KindUser, "x")} }), []Code{CodeNotFound}},
	} {
		t.Run(name, func(t *testing.T) {
			s := NewStore()
			r, changes := s.Apply(tc.cmd)
			assert.Equal(t, tc.want, codes(r.Errors), "errors of Apply")
			assert.Nil(t, changes, "changes")
			assert.Zero(t, s.View().Version(), "version of the catalog")

			assert.Equal(t, tc.want, codes(Validate(s.View(), tc.cmd)), "errors of Validate")
		})
	}
}

func TestLargeCommandIsRefused(t *testing.T) {
	s := NewStore()
	ops := []Op{org("acme")}
	for i := range MaxCommandBytes/MaxLongTextBytes + 1 {
		p := pkg("acme", fmt.Sprint("p", i))
		p.LongDescription = string(bytes.Repeat([]byte("x"), MaxLongTextBytes))
		ops = append(ops, put(p))
	}
	refuse(t, s, []Code{CodeCommandTooLarge}, ops...)
}

func TestResultErr(t *testing.T) {
	err := Result{Errors: []*Error{
		{Code: CodeNotFound, Kind: KindPackage, Object: "acme/rocket", Field: "routes[0].id", Message: "one"},
		{Code: CodeNameIsEmpty, Message: "two"},
	}}.Err()
	assert.EqualError(t, err, "package acme/rocket: routes[0].id: one\ntwo")

	var e *Error
	require.ErrorAs(t, err, &e)
	assert.Equal(t, CodeNotFound, e.Code, "code of the unwrapped error")

	if (Result{Version: 1}).Err() != nil {
		t.Error("a result without errors returned an error")
	}
}

func TestNewCommandCanBeApplied(t *testing.T) {
	s := NewStore()
	cmd := NewCommand(time.Now(), operator(), org("acme"))
	r, _ := s.Apply(recoded(t, cmd))
	assert.NoError(t, r.Err())
	if a, b := NewID(), NewID(); a >= b {
		t.Errorf("ID %s doesn't sort before the next one, %s", a, b)
	}
}
