package catalog

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func withdrawing(list ...Withdrawal) Op {
	return putWith(pkg("acme", "rocket"), func(p *Package) { p.Withdrawn = list })
}

func TestMistakesAboutReleases(t *testing.T) {
	with := func(change func(*Package)) Op { return putWith(pkg("acme", "new"), change) }
	withdrawn := func(w Withdrawal) Op { return with(func(p *Package) { p.Withdrawn = []Withdrawal{w} }) }
	checkRefusals(t, operator(), []refusalCase{
		{"no reason", withdrawn(Withdrawal{Version: "1.2", Reason: " "}), CodeFieldIsEmpty, "withdrawn[0].reason"},
		{"two lines", withdrawn(Withdrawal{Version: "1.2", Reason: "a\nb"}), CodeTextInvalid, "withdrawn[0].reason"},
		{"a line separator", withdrawn(Withdrawal{Version: "1.2", Reason: "a\u2028b"}), CodeTextInvalid, "withdrawn[0].reason"},
		{"a terminal's escape", withdrawn(Withdrawal{Version: "1.2", Reason: "\x1b[2J"}), CodeTextInvalid, "withdrawn[0].reason"},
		{"a long reason", withdrawn(Withdrawal{Version: "1.2", Reason: strings.Repeat("x", MaxReasonBytes+1)}), CodeFieldTooLong, "withdrawn[0].reason"},
		{"latest", withdrawn(Withdrawal{Version: "latest", Reason: "x"}), CodeTextInvalid, "withdrawn[0].version"},
		{"a range", withdrawn(Withdrawal{Version: "< 1.2", Reason: "x"}), CodeTextInvalid, "withdrawn[0].version"},
		{"a path as the previous version", withdrawn(Withdrawal{Version: "1.2", Reason: "x", Previous: "../1"}), CodeTextInvalid, "withdrawn[0].previous"},
		{"no digest", withdrawn(Withdrawal{Version: "1.2", Reason: "x", Digests: map[string]string{"1.2": "abc"}}), CodeHashInvalid, "withdrawn[0].digests"},
		{"an advisory without versions", with(func(p *Package) { p.Advisories = []Advisory{{ID: "A"}} }), CodeFieldIsEmpty, "advisories[0].affected"},
		{"a script as a link", with(func(p *Package) { p.Advisories = []Advisory{{ID: "A", Affected: "1", URL: "javascript:x"}} }), CodeFileURLInvalid, "advisories[0].url"},
		{"a path as a program", with(func(p *Package) { p.Installer = &Installer{Program: "../sh"} }), CodeTextInvalid, "installer.program"},
		{"a name that no path can have", with(func(p *Package) { p.Name, p.Installer = "a b", new(Installer) }), CodeTextInvalid, "installer"},
		{"no system", with(func(p *Package) { p.Installer = &Installer{Files: map[string]string{"linux": "x"}} }), CodeTextInvalid, "installer.files"},
		{"an installer of an image", putWith(image("acme", "new"), func(p *Package) { p.Installer = new(Installer) }), CodeNotAFilePackage, "installer"},
	})
}

func TestOnlyAPersonUndoesAWithdrawal(t *testing.T) {
	s := withMembers(t)
	rocket := func() *Package { return s.View().Package("package-acme-rocket") }
	as := func(kind, name string, op Op) []Code {
		cmd := command(NewID(), op)
		cmd.Actor = Actor{Kind: kind, ID: "user-" + name, Name: name, Operator: kind == "node"}
		r, _ := s.Apply(cmd)
		return codes(r.Errors)
	}
	mustApply(t, s, withdrawing(Withdrawal{Version: "1.4.2", Reason: "Stolen token", By: "someone else"}))
	copied := *rocket()

	mustApply(t, s, put(pkg("acme", "rocket"))) // as an older catalog file would
	mustApply(t, s, withdrawing(Withdrawal{Version: "1.4.2", Reason: "x", UndoneAt: testTime}))
	want := &Withdrawal{Version: "1.4.2", Reason: "Stolen token", At: testTime}
	require.Equal(t, want, rocket().Withdrawal("v1.4.2"), "withdrawal after storing the package again")

	undo := Op{Approve: &Approval{PackageID: rocket().ID, Version: "1.4.2"}}
	assert.Equal(t, []Code{CodeForbidden}, as("user", "member", undo), "a member undoes the withdrawal")
	assert.Equal(t, []Code{CodeForbidden}, as("node", "", undo), "a node undoes the withdrawal")

	require.Empty(t, as("user", "admin", undo), "errors when an admin undoes the withdrawal")
	require.Nil(t, rocket().Withdrawal("1.4.2"), "withdrawal after an admin undid it")
	require.Equal(t, "admin", rocket().Withdrawn[0].UndoneBy, "user who undid the withdrawal")

	if mustApply(t, s, put(&copied)); rocket().Withdrawal("1.4.2") != nil {
		t.Error("a copy from before it was undone withdraws the version again")
	}

	mustApply(t, s, withdrawing(Withdrawal{Version: "v1.4.2", Reason: "Again"}))
	assert.Len(t, rocket().Withdrawn, 1, "withdrawals after withdrawing the version again")
	assert.NotNil(t, rocket().Withdrawal("1.4.2"), "withdrawal in force after withdrawing the version again")
}

func TestOnlyAPersonDeletesAPackageWithWithdrawals(t *testing.T) {
	const id = "package-acme-rocket"
	token := Actor{Kind: "token", ID: "t"}
	for name, tt := range map[string]struct {
		actor           Actor
		undone, deleted bool
	}{
		"a token": {actor: token, deleted: false},
		"a token, after the withdrawal is undone": {actor: token, undone: true, deleted: true},
		"an admin":         {actor: Actor{Kind: "user", ID: "user-admin"}, deleted: true},
		"the local socket": {actor: Actor{Kind: "local"}, deleted: true},
	} {
		s := withMembers(t)
		mustApply(t, s, withdrawing(Withdrawal{Version: "1.4.2", Reason: "x"}),
			Op{Token: &Token{ID: "t", UserID: "user-admin", Name: "ci", Hash: strings.Repeat("ab", 32), Scopes: []Scope{ScopeWrite}}})
		if tt.undone {
			mustApply(t, s, Op{Approve: &Approval{PackageID: id, Version: "1.4.2"}})
		}
		cmd := command(NewID(), remove(KindPackage, id))
		cmd.Actor = tt.actor
		r, _ := s.Apply(cmd)
		assert.Equal(t, tt.deleted, s.View().Package(id) == nil, "%s: the package is deleted; errors: %v", name, r.Errors)
		if !tt.deleted {
			assert.ErrorContains(t, r.Err(), "only a person can delete it", name)
		}
	}
}

func TestDigestsOfAWithdrawalAreOnlyAdded(t *testing.T) {
	s := withMembers(t)
	for _, digests := range []map[string]string{{"1": "sha256:a"}, {"1": "sha256:b", "1-slim": "sha256:c"}, nil} {
		mustApply(t, s, withdrawing(Withdrawal{Version: "1", Reason: "x", Digests: digests}))
	}
	got := s.View().Package("package-acme-rocket").Withdrawal("1").Digests
	assert.Equal(t, map[string]string{"1": "sha256:a", "1-slim": "sha256:c"}, got, "digests of the withdrawal")
}

func TestOnlyAnApprovalConfirmsAFile(t *testing.T) {
	s := NewStore()
	digest := strings.Repeat("a", 64)
	rocket := func() *Package { return s.View().Package("package-acme-rocket") }
	mustApply(t, s, org("acme"), putWith(pkg("acme", "rocket"), func(p *Package) { p.Confirmed = []ConfirmedFile{{Version: "1", File: "x", SHA256: digest}} }))
	if rocket().Confirms("1", "x", digest) {
		t.Error("storing a package confirms a file")
	}
	mustApply(t, s, Op{Approve: &Approval{PackageID: rocket().ID, Version: "1", File: "x", SHA256: digest}}, put(pkg("acme", "rocket")))
	assert.True(t, rocket().Confirms("v1", "x", digest), "the approved digest is confirmed by %+v", rocket().Confirmed)
	assert.False(t, rocket().Confirms("1", "x", strings.Repeat("b", 64)), "another digest is confirmed by %+v", rocket().Confirmed)
}

func TestMainInstallerNeverChangesByItself(t *testing.T) {
	s := NewStore()
	installer := func(name string, main *bool) Op {
		return putWith(pkg("acme", name), func(p *Package) { p.Installer = &Installer{Main: main} })
	}
	expect := func(when, want string, ops ...Op) {
		t.Helper()
		mustApply(t, s, ops...)
		got := ""
		if p := s.View().Installer("acme", "", ""); p != nil {
			got = p.Name
		}
		if got != want {
			t.Errorf("%s: /install.sh installs %q, want %q", when, got, want)
		}
	}
	expect("with one", "rocket", org("acme"), installer("rocket", nil))
	expect("with a second one", "rocket", installer("anvil", nil), installer("rocket", nil))
	r, _ := s.Apply(command("both", installer("anvil", new(true))))
	require.Len(t, r.Errors, 1, "errors for two main installers")
	assert.Equal(t, "installer.main", r.Errors[0].Field, "refused field for two main installers")

	expect("without the first", "", remove(KindPackage, "package-acme-rocket"), installer("anvil", nil))
	expect("chosen", "anvil", installer("anvil", new(true)))
	assert.NotNil(t, s.View().Installer("acme", "", "anvil"), "installer by its name on the default host")
	assert.Nil(t, s.View().Installer("acme", "get.acme.org", "anvil"), "installer on a host that its package doesn't have")
}

func TestAptKeysAreSetByAdminsAndFollowTheirOwner(t *testing.T) {
	s := withMembers(t)
	as := func(kind, name, owner string) []Code {
		cmd := command(NewID(), Op{AptKeys: &RepositoryKeys{Owner: owner, Name: "apt/keys/" + owner, Sealed: []byte(name)}, IfVersion: new(uint64)})
		cmd.Actor = Actor{Kind: kind, ID: "user-" + name, Name: name, Operator: kind == "node"}
		r, _ := s.Apply(cmd)
		return codes(r.Errors)
	}

	forbidden := []Code{CodeForbidden}
	assert.Equal(t, forbidden, as("user", "member", "acme"), "a member sets the organization's keys")
	assert.Equal(t, forbidden, as("node", "eu1", "acme"), "a node sets the organization's keys")
	assert.Equal(t, forbidden, as("user", "admin", "member"), "an admin sets a member's keys")
	assert.Empty(t, as("user", "admin", "acme"), "an admin sets the organization's keys")
	assert.Equal(t, []Code{CodeVersionMismatch}, as("user", "admin", "acme"), "an admin creates the keys a second time")
	assert.Empty(t, as("user", "member", "member"), "a user sets their own keys")

	mustApply(t, s, Op{Convert: &Conversion{UserID: "user-member", NewName: "kim", OrganizationID: "new", MembershipID: "m"}})
	v := s.View()
	k := v.RepositoryKeys(Apt, "member")
	require.NotNil(t, k, "keys of the organization after the conversion")
	assert.Equal(t, "member", string(k.Sealed), "keys of the organization after the conversion")
	assert.Equal(t, "member", v.OwnerOf(k), "owner of the keys after the conversion")
	assert.Nil(t, v.RepositoryKeys(Apt, "kim"), "keys of the user after the conversion")
	assert.Equal(t, "admin", string(v.RepositoryKeys(Apt, "acme").Sealed), "keys of another organization after the conversion")

	if mustApply(t, s, Op{Delete: &Ref{Kind: KindOrganization, ID: "new"}}); s.View().SecretByName("apt/keys/member") != nil {
		t.Error("the keys of a deleted owner are kept")
	}
}

func TestWithdrawalAndAdvisoryKeepTheirHistory(t *testing.T) {
	s := withMembers(t)
	for i, w := range []Withdrawal{{Version: "2", Reason: "Broken", Previous: "1"}, {Version: "V2", Reason: " Stolen token "}} {
		op := withdrawing(w)
		op.Package.Advisories = []Advisory{{ID: "A", Affected: "2"}}
		s.Apply(NewCommand(testTime.Add(time.Duration(i)*time.Hour), asUser([]string{"admin", "owner"}[i]), op))
	}
	p := s.View().Package("package-acme-rocket")
	want := []Withdrawal{{Version: "2", Reason: "Stolen token", Previous: "1", At: testTime, By: "admin"}}
	assert.Equal(t, want, p.Withdrawn, "withdrawals after the second change")
	assert.Equal(t, testTime, p.Advisories[0].Published, "publication time of the advisory")

	mustApply(t, s, Op{Approve: &Approval{PackageID: p.ID, Version: "2"}})
	now := s.View().Package(p.ID)
	assert.True(t, p.HasWithdrawals(), "the earlier view has a withdrawal after it was undone")
	assert.False(t, now.HasWithdrawals(), "the current view has a withdrawal after it was undone")
	assert.Equal(t, s.View().Version(), now.Version, "version of the package after the withdrawal was undone")
}

func TestOldestConfirmationsAreForgotten(t *testing.T) {
	s := NewStore()
	ops := []Op{org("acme"), put(pkg("acme", "rocket"))}
	for i := range 501 {
		ops = append(ops, Op{Approve: &Approval{PackageID: "package-acme-rocket", Version: fmt.Sprint(i), File: "x", SHA256: hashA}})
	}
	mustApply(t, s, ops...)
	p := s.View().Package("package-acme-rocket")
	assert.False(t, p.Confirms("0", "x", hashA), "the oldest of 501 files is confirmed; %d are kept", len(p.Confirmed))
	assert.True(t, p.Confirms("1", "x", hashA), "the second oldest of 501 files is confirmed; %d are kept", len(p.Confirmed))
	assert.False(t, p.Confirms("1", "y", hashA), "a file that was never approved is confirmed")
}

// A form that was opened before the withdrawal was undone sends it again.
func TestOldCopyOfAnUndoneWithdrawalChangesNothing(t *testing.T) {
	s := withSamples(t)
	p := &Package{ID: "p", Owner: "acme", Name: "sdk", Type: NPM, Withdrawn: []Withdrawal{{Version: "1", Reason: "Broken"}}}
	mustApply(t, s, put(p))
	old := s.View().Package("p")
	mustApply(t, s, Op{Approve: &Approval{PackageID: "p", Version: "1"}})
	for name, tt := range map[string]struct {
		version   string
		at        time.Time
		withdrawn bool
	}{
		"the old copy":       {version: "1", at: old.Withdrawn[0].At, withdrawn: false},
		"a later withdrawal": {version: "1", at: old.Withdrawn[0].At.Add(time.Hour), withdrawn: true},
		"another version":    {version: "2", at: old.Withdrawn[0].At, withdrawn: true},
	} {
		next := StoreAt(s.View())
		mustApply(t, next, put(edited(old, func(p *Package) { p.Withdrawn = []Withdrawal{{Version: tt.version, Reason: "Broken", At: tt.at}} })))
		got := next.View().Package("p").Withdrawal(tt.version)
		assert.Equal(t, tt.withdrawn, got != nil, "%s: version %s is withdrawn", name, tt.version)
	}
}

// withdraw withdraws a version of acme/rocket in a command of the format that it needs.
func withdraw(t *testing.T, s *Store, user string, w Withdrawal) Result {
	t.Helper()
	p := edited(s.View().Package("package-acme-rocket"), func(p *Package) { p.Withdraw(w) })
	result, _ := s.Apply(recoded(t, NewCommand(testTime, asUser(user), put(p))))
	return result
}

func TestWithdrawingAgainKeepsAuthorAndReason(t *testing.T) {
	s := withMembers(t)
	mustApply(t, s, withdrawing())
	require.NoError(t, withdraw(t, s, "owner", Withdrawal{Version: "2", Reason: "Stolen token", Previous: "1"}).Err())
	require.NoError(t, withdraw(t, s, "admin", Withdrawal{Version: "v2", Reason: "False alarm", Previous: "1.1"}).Err())

	want := []Withdrawal{{Version: "2", Reason: "Stolen token", Previous: "1.1", At: testTime, By: "owner"}}
	assert.Equal(t, want, s.View().Package("package-acme-rocket").Withdrawn, "withdrawals")
}

func TestUndoneWithdrawalsDontFillTheLimit(t *testing.T) {
	s := withMembers(t)
	var full []Withdrawal
	for i := range MaxWithdrawals {
		full = append(full, Withdrawal{Version: fmt.Sprint(i), Reason: "Broken"})
	}
	mustApply(t, s, withdrawing(full...))

	next := Withdrawal{Version: "1.2", Reason: "Stolen token"}
	if withdraw(t, s, "admin", next).Err() == nil {
		t.Error("the limit was exceeded")
	}

	mustApply(t, s, Op{Approve: &Approval{PackageID: "package-acme-rocket", Version: "5"}})
	stored := NewCommand(testTime, operator(), withdrawing(next))
	stored.Format = ReleasesFormat
	if result, _ := s.Apply(stored); result.Err() == nil {
		t.Error("a command of 0.3.0 has another result than it had")
	}
	require.NoError(t, withdraw(t, s, "admin", next).Err())

	// The package can still be changed by a command that names no withdrawal.
	result, _ := s.Apply(NewCommand(testTime, operator(), withdrawing()))
	require.NoError(t, result.Err())
	assert.Equal(t, MaxWithdrawals+1, len(s.View().Package("package-acme-rocket").Withdrawn), "withdrawals, including undone ones")
}
