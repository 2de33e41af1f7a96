package catalog

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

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
	as := func(kind, name string, op Op) string {
		cmd := command(NewID(), op)
		cmd.Actor = Actor{Kind: kind, ID: "user-" + name, Name: name, Operator: kind == "node"}
		r, _ := s.Apply(cmd)
		return fmt.Sprint(codes(r.Errors))
	}
	mustApply(t, s, withdrawing(Withdrawal{Version: "1.4.2", Reason: "Stolen token", By: "someone else"}))
	copied := *rocket()

	mustApply(t, s, put(pkg("acme", "rocket"))) // as an older catalog file would
	mustApply(t, s, withdrawing(Withdrawal{Version: "1.4.2", Reason: "x", UndoneAt: testTime}))
	if w := rocket().Withdrawal("v1.4.2"); !reflect.DeepEqual(w, &Withdrawal{Version: "1.4.2", Reason: "Stolen token", At: testTime}) {
		t.Fatalf("after storing the package: got %+v", w)
	}

	undo := Op{Approve: &Approval{PackageID: rocket().ID, Version: "1.4.2"}}
	forbidden := fmt.Sprint([]Code{CodeForbidden})
	if member, node := as("user", "member", undo), as("node", "", undo); member != forbidden || node != forbidden {
		t.Errorf("got %s for a member and %s for a node, want %s", member, node, forbidden)
	}
	if got := as("user", "admin", undo); got != "[]" || rocket().Withdrawal("1.4.2") != nil || rocket().Withdrawn[0].UndoneBy != "admin" {
		t.Fatalf("an admin got %s, and the package has %+v", got, rocket().Withdrawn)
	}
	if mustApply(t, s, put(&copied)); rocket().Withdrawal("1.4.2") != nil {
		t.Error("a copy from before it was undone withdraws the version again")
	}
	if mustApply(t, s, withdrawing(Withdrawal{Version: "v1.4.2", Reason: "Again"})); len(rocket().Withdrawn) != 1 || rocket().Withdrawal("1.4.2") == nil {
		t.Errorf("withdrawn again: got %+v", rocket().Withdrawn)
	}
}

func TestOnlyAPersonDeletesAPackageWithWithdrawals(t *testing.T) {
	const id = "package-acme-rocket"
	token := Actor{Kind: "token", ID: "t"}
	for _, tt := range []struct {
		actor           Actor
		undone, deleted bool
	}{{token, false, false}, {token, true, true}, {Actor{Kind: "user", ID: "user-admin"}, false, true}, {Actor{Kind: "local"}, false, true}} {
		s := withMembers(t)
		mustApply(t, s, withdrawing(Withdrawal{Version: "1.4.2", Reason: "x"}),
			Op{Token: &Token{ID: "t", UserID: "user-admin", Name: "ci", Hash: strings.Repeat("ab", 32), Scopes: []Scope{ScopeWrite}}})
		if tt.undone {
			mustApply(t, s, Op{Approve: &Approval{PackageID: id, Version: "1.4.2"}})
		}
		cmd := command(NewID(), remove(KindPackage, id))
		cmd.Actor = tt.actor
		r, _ := s.Apply(cmd)
		if (s.View().Package(id) == nil) != tt.deleted || !tt.deleted && !strings.Contains(fmt.Sprint(r.Errors), "only a person can delete it") {
			t.Errorf("%+v: got %v", tt, r.Errors)
		}
	}
}

func TestDigestsOfAWithdrawalAreOnlyAdded(t *testing.T) {
	s := withMembers(t)
	for _, digests := range []map[string]string{{"1": "sha256:a"}, {"1": "sha256:b", "1-slim": "sha256:c"}, nil} {
		mustApply(t, s, withdrawing(Withdrawal{Version: "1", Reason: "x", Digests: digests}))
	}
	if got := fmt.Sprint(s.View().Package("package-acme-rocket").Withdrawal("1").Digests); got != "map[1:sha256:a 1-slim:sha256:c]" {
		t.Errorf("got %s", got)
	}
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
	if !rocket().Confirms("v1", "x", digest) || rocket().Confirms("1", "x", strings.Repeat("b", 64)) {
		t.Errorf("got %+v", rocket().Confirmed)
	}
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
	if r, _ := s.Apply(command("both", installer("anvil", new(true)))); len(r.Errors) != 1 || r.Errors[0].Field != "installer.main" {
		t.Errorf("two main installers: got %v", r.Errors)
	}
	expect("without the first", "", remove(KindPackage, "package-acme-rocket"), installer("anvil", nil))
	expect("chosen", "anvil", installer("anvil", new(true)))
	if s.View().Installer("acme", "", "anvil") == nil || s.View().Installer("acme", "get.acme.org", "anvil") != nil {
		t.Error("an installer must be found by its name, on its own hosts only")
	}
}

func TestAptKeysAreSetByAdminsAndFollowTheirOwner(t *testing.T) {
	s := withMembers(t)
	as := func(kind, name, owner string) string {
		cmd := command(NewID(), Op{AptKeys: &RepositoryKeys{Owner: owner, Name: "apt/keys/" + owner, Sealed: []byte(name)}, IfVersion: new(uint64)})
		cmd.Actor = Actor{Kind: kind, ID: "user-" + name, Name: name, Operator: kind == "node"}
		r, _ := s.Apply(cmd)
		return fmt.Sprint(codes(r.Errors))
	}
	forbidden := fmt.Sprint([]Code{CodeForbidden})
	for _, tt := range [][4]string{
		{"user", "member", "acme", forbidden},
		{"node", "eu1", "acme", forbidden},
		{"user", "admin", "member", forbidden},
		{"user", "admin", "acme", "[]"},
		{"user", "admin", "acme", fmt.Sprint([]Code{CodeVersionMismatch})},
		{"user", "member", "member", "[]"},
	} {
		if got := as(tt[0], tt[1], tt[2]); got != tt[3] {
			t.Errorf("%v: got %s", tt, got)
		}
	}
	mustApply(t, s, Op{Convert: &Conversion{UserID: "user-member", NewName: "kim", OrganizationID: "new", MembershipID: "m"}})
	v := s.View()
	if k := v.RepositoryKeys(Apt, "member"); k == nil || string(k.Sealed) != "member" || v.OwnerOf(k) != "member" || v.RepositoryKeys(Apt, "kim") != nil || string(v.RepositoryKeys(Apt, "acme").Sealed) != "admin" {
		t.Errorf("after a conversion, the organization has %+v, and the user %+v", k, v.RepositoryKeys(Apt, "kim"))
	}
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
	if want := []Withdrawal{{Version: "2", Reason: "Stolen token", Previous: "1", At: testTime, By: "admin"}}; !reflect.DeepEqual(p.Withdrawn, want) || p.Advisories[0].Published != testTime {
		t.Errorf("got %+v and %+v", p.Withdrawn, p.Advisories)
	}
	mustApply(t, s, Op{Approve: &Approval{PackageID: p.ID, Version: "2"}})
	if now := s.View().Package(p.ID); !p.HasWithdrawals() || now.HasWithdrawals() || now.Version != s.View().Version() {
		t.Errorf("undoing changed the earlier view, or not the package's version: %+v", now)
	}
}

func TestOldestConfirmationsAreForgotten(t *testing.T) {
	s := NewStore()
	ops := []Op{org("acme"), put(pkg("acme", "rocket"))}
	for i := range 501 {
		ops = append(ops, Op{Approve: &Approval{PackageID: "package-acme-rocket", Version: fmt.Sprint(i), File: "x", SHA256: hashA}})
	}
	mustApply(t, s, ops...)
	if p := s.View().Package("package-acme-rocket"); p.Confirms("0", "x", hashA) || !p.Confirms("1", "x", hashA) || p.Confirms("1", "y", hashA) {
		t.Errorf("%d files are confirmed, the first is %+v", len(p.Confirmed), p.Confirmed[0])
	}
}

// A form that was opened before the withdrawal was undone sends it again.
func TestOldCopyOfAnUndoneWithdrawalChangesNothing(t *testing.T) {
	s := withSamples(t)
	p := &Package{ID: "p", Owner: "acme", Name: "sdk", Type: NPM, Withdrawn: []Withdrawal{{Version: "1", Reason: "Broken"}}}
	mustApply(t, s, put(p))
	old := s.View().Package("p")
	mustApply(t, s, Op{Approve: &Approval{PackageID: "p", Version: "1"}})
	for _, tt := range []struct {
		version   string
		at        time.Time
		withdrawn bool
	}{{"1", old.Withdrawn[0].At, false}, {"1", old.Withdrawn[0].At.Add(time.Hour), true}, {"2", old.Withdrawn[0].At, true}} {
		next := StoreAt(s.View())
		mustApply(t, next, put(edited(old, func(p *Package) { p.Withdrawn = []Withdrawal{{Version: tt.version, Reason: "Broken", At: tt.at}} })))
		if got := next.View().Package("p").Withdrawal(tt.version) != nil; got != tt.withdrawn {
			t.Errorf("%+v: withdrawn: %t", tt, got)
		}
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
	if got := s.View().Package("package-acme-rocket").Withdrawn; !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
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
	if result, _ := s.Apply(NewCommand(testTime, operator(), withdrawing(next))); result.Err() == nil {
		t.Error("a command of an older format has another result than on older nodes")
	}
	require.NoError(t, withdraw(t, s, "admin", next).Err())

	// The package can still be changed by a command that names no withdrawal.
	result, _ := s.Apply(NewCommand(testTime, operator(), withdrawing()))
	if p := s.View().Package("package-acme-rocket"); result.Err() != nil || len(p.Withdrawn) != MaxWithdrawals+1 {
		t.Errorf("got %v, and %d withdrawals", result.Err(), len(p.Withdrawn))
	}
}
