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
	cmd := command("x", Op{Address: &Address{ID: AddressObject, Name: "mine.example"}})
	cmd.Actor = user
	if r, _ := s.Apply(cmd); !slices.Equal(codes(r.Errors), []Code{CodeOperatorOnly}) {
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
