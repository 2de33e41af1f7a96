package catalog

import (
	"slices"
	"testing"
)

func TestAddressReplacesOnlyTheLocalBaseDomain(t *testing.T) {
	s := NewStore()
	for _, name := range []string{"", "one.example", "two.example", "one.example", "three.example"} {
		mustApply(t, s, Op{Address: &Address{ID: AddressObject, Name: name, Former: []string{"ignored.example"}}})
	}
	a := restored(t, s).View().Address()
	if got := a.FormerBases(LocalBase); a.Base(LocalBase) != "three.example" || !slices.Equal(got, []string{"one.example", "two.example", LocalBase}) {
		t.Errorf("got base domain %s, and formerly %v", a.Base(LocalBase), got)
	}
	if a.Base("flag.example") != "flag.example" || a.FormerBases("flag.example") != nil {
		t.Error("the address overrides --base-domain")
	}

	user := Actor{Kind: "user", ID: "u"}
	if r := applyAs(t, s, user, Op{Address: &Address{ID: AddressObject, Name: "mine.example"}}); !slices.Equal(codes(r.Errors), []Code{CodeOperatorOnly}) {
		t.Errorf("set by a user: %v", r.Err())
	}
	for _, tt := range []struct {
		actor    Actor
		name     string
		reserved bool
	}{{operator(), "three.example", false}, {user, "three.example", true}, {operator(), "static.three.example", true}} {
		cmd := command("y", Op{Domain: &Domain{ID: "d", Owner: "acme", Name: tt.name}})
		cmd.Actor = tt.actor
		if errs := CheckReserved(s.View(), cmd, LocalBase); len(errs) > 0 != tt.reserved {
			t.Errorf("%s claims %s: %v", tt.actor.Kind, tt.name, errs)
		}
	}
}

func TestAddressKeepsItsLatestFormerNames(t *testing.T) {
	s := NewStore()
	for _, name := range "abcdefghij" {
		mustApply(t, s, Op{Address: &Address{ID: AddressObject, Name: string(name) + ".example"}})
	}
	for host, want := range map[string]bool{"j.example": true, "i.example": true, "b.example": true, "a.example": false, "": false} {
		if got := s.View().Address().Has(host); got != want {
			t.Errorf("has %q: got %t", host, got)
		}
	}
	checkCases(t, s, operator(), []refusalCase{
		{"another ID", Op{Address: &Address{ID: "x"}}, CodeOperationInvalid, "id"},
		{"a name as IP address", Op{Address: &Address{ID: AddressObject, IP: "a.example"}}, CodeTextInvalid, "ip"},
		{"an IP address", Op{Address: &Address{ID: AddressObject, IP: "203.0.113.7"}}, accepted, ""},
		{"a URL", Op{Address: &Address{ID: AddressObject, Name: "https://a.example"}}, CodeDomainInvalidCharacters, "name"},
		{"deleted", remove(KindAddress, AddressObject), CodeOperationInvalid, ""},
	})
}

func TestAddressIsTheDefaultDomainOfOneOwner(t *testing.T) {
	s := withSamples(t)
	mustApply(t, s, Op{Address: &Address{ID: AddressObject, Name: "a.example"}})
	defaults := func() [4]string {
		v := s.View()
		return [4]string{v.DefaultDomain("acme", false), v.DefaultDomain("acme", true), v.DefaultDomain("other", false), v.DefaultDomain("other", true)}
	}
	reserved := func(op Op) bool {
		return len(CheckReserved(s.View(), NewCommand(testTime, asUser("robot"), op), LocalBase)) > 0
	}
	if got := defaults(); got != [4]string{"", "a.example", "", "a.example"} || !reserved(put(pkg("acme", "x", "a.example"))) {
		t.Errorf("without an owner, it is not only for operators: %q", got)
	}
	mustApply(t, s, claim("acme", "a.example", Asserted))
	if got := defaults(); got != [4]string{"a.example", "a.example", "", ""} || reserved(put(pkg("acme", "x", "a.example"))) || !reserved(claim("other", "a.example", Pending)) {
		t.Errorf("it is not only for acme: %q", got)
	}
}

// An operator may set a base domain under which objects exist already.
func TestObjectsKeepDomainsThatBecameReserved(t *testing.T) {
	if errs := CheckReserved(withEveryKind(t).View(), command("x", everyKind()...), "acme.dev"); len(errs) > 0 {
		t.Error(describe(errs))
	}
}
