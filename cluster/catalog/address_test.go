package catalog

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestAddressReplacesOnlyTheLocalBaseDomain(t *testing.T) {
	s := NewStore()
	for _, name := range []string{"", "one.example", "two.example", "one.example", "three.example"} {
		mustApply(t, s, Op{Address: &Address{ID: AddressObject, Name: name, Former: []string{"ignored.example"}}})
	}
	a := restored(t, s).View().Address()
	assert.Equal(t, "three.example", a.Base(LocalBase), "base domain")
	assert.Equal(t, []string{"one.example", "two.example", LocalBase}, a.FormerBases(LocalBase), "former base domains")

	assert.Equal(t, "flag.example", a.Base("flag.example"), "base domain with --base-domain")
	assert.Nil(t, a.FormerBases("flag.example"), "former base domains with --base-domain")

	user := Actor{Kind: "user", ID: "u"}
	r := applyAs(t, s, user, Op{Address: &Address{ID: AddressObject, Name: "mine.example"}})
	assert.Equal(t, []Code{CodeOperatorOnly}, codes(r.Errors), "address set by a user: %v", r.Err())

	for _, tt := range []struct {
		actor    Actor
		name     string
		reserved bool
	}{{operator(), "three.example", false}, {user, "three.example", true}, {operator(), "static.three.example", true}} {
		cmd := command("y", Op{Domain: &Domain{ID: "d", Owner: "acme", Name: tt.name}})
		cmd.Actor = tt.actor
		errs := CheckReserved(s.View(), cmd, LocalBase)
		assert.Equal(t, tt.reserved, len(errs) > 0, "%s is refused as reserved for %+v; errors: %v", tt.name, tt.actor, errs)
	}
}

func TestAddressKeepsItsLatestFormerNames(t *testing.T) {
	s := NewStore()
	for _, name := range "abcdefghij" {
		mustApply(t, s, Op{Address: &Address{ID: AddressObject, Name: string(name) + ".example"}})
	}
	for host, want := range map[string]bool{"j.example": true, "i.example": true, "b.example": true, "a.example": false, "": false} {
		assert.Equal(t, want, s.View().Address().Has(host), "the address has the host %q", host)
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
	type domains struct{ acme, acmeByOperator, other, otherByOperator string }
	defaults := func() domains {
		v := s.View()
		return domains{
			acme: v.DefaultDomain("acme", false), acmeByOperator: v.DefaultDomain("acme", true),
			other: v.DefaultDomain("other", false), otherByOperator: v.DefaultDomain("other", true),
		}
	}
	reserved := func(op Op) bool {
		return len(CheckReserved(s.View(), NewCommand(testTime, asUser("robot"), op), LocalBase)) > 0
	}

	assert.Equal(t, domains{acmeByOperator: "a.example", otherByOperator: "a.example"}, defaults(), "default domains while the address has no owner")
	assert.True(t, reserved(put(pkg("acme", "x", "a.example"))), "an address without an owner is reserved for operators")

	mustApply(t, s, claim("acme", "a.example", Asserted))
	assert.Equal(t, domains{acme: "a.example", acmeByOperator: "a.example"}, defaults(), "default domains once acme owns the address")
	assert.False(t, reserved(put(pkg("acme", "x", "a.example"))), "acme's address is refused for acme's package")
	assert.True(t, reserved(claim("other", "a.example", Pending)), "acme's address is refused for another owner")
}

// An operator may set a base domain under which objects exist already.
func TestObjectsKeepDomainsThatBecameReserved(t *testing.T) {
	errs := CheckReserved(withEveryKind(t).View(), command("x", everyKind()...), "acme.dev")
	assert.Empty(t, errs, "errors for existing objects under the base domain")
}

func TestAnOwnersOnlyServedDomainIsProposed(t *testing.T) {
	s := withSamples(t)
	mustApply(t, s, Op{Organization: &Organization{ID: "fresh", Name: "fresh"}})
	mustApply(t, s, claim("fresh", "pending.example", Pending))
	assert.Empty(t, s.View().ProposedDomain("fresh", false), "with a domain that isn't served")

	mustApply(t, s, claim("fresh", "one.example", Asserted))
	mustApply(t, s, Op{Address: &Address{ID: AddressObject, Name: "a.example"}})
	assert.Equal(t, "one.example", s.View().ProposedDomain("fresh", true), "with one served domain")

	mustApply(t, s, claim("fresh", "two.example", Asserted))
	assert.Empty(t, s.View().ProposedDomain("fresh", false), "with two served domains")
	assert.Equal(t, "a.example", s.View().ProposedDomain("fresh", true), "with two served domains, for an operator")
}
