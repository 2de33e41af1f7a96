package catalog

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestInstallNamesCannotBeTakenOver(t *testing.T) {
	npm := func(id, owner, name string) Op {
		return put(&Package{ID: id, Owner: owner, Name: name, Type: NPM})
	}
	s := NewStore()
	robot := func(organization string) Op {
		return Op{Membership: &Membership{ID: organization, OrganizationID: "org-" + organization, UserID: "user-robot", Role: RoleAdmin}}
	}
	mustApply(t, s, org("acme"), org("evil"), org("late"), user("robot"), robot("evil"), robot("late"),
		npm("early", "evil", "anything"), npm("victim", "acme", "skates"),
		npm("both-1", "acme", "shared"), npm("both-2", "evil", "shared"),
		put(&Package{ID: "file", Owner: "evil", Name: "skates", Type: File}))
	for _, tc := range []struct {
		name string
		op   Op
		want []Code
	}{
		{"new package", npm("new", "evil", "skates"), []Code{CodePackageIsConflicting}},
		{"rename", npm("early", "evil", "skates"), []Code{CodePackageIsConflicting}},
		{"change of type", npm("file", "evil", "skates"), []Code{CodePackageIsConflicting}},
		{"change of owner", npm("both-2", "late", "shared"), []Code{CodePackageIsConflicting}},
		{"unused name", npm("early", "evil", "nothing"), nil},
		{"change of owner of the only package with a name", npm("early", "late", "nothing"), nil},
		{"other change of a package that shares its name", Op{Package: &Package{ID: "both-2", Owner: "evil", Name: "shared", Type: NPM, Website: "https://evil.dev"}}, nil},
	} {
		cmd := command(tc.name, tc.op)
		cmd.Actor = Actor{Kind: "user", ID: "user-robot"}
		r, _ := s.Apply(cmd)
		assert.Equal(t, tc.want, codes(r.Errors), "%s: %s", tc.name, describe(r.Errors))
		if len(r.Errors) > 0 {
			assert.Equal(t, "name", r.Errors[0].Field, "%s: refused field", tc.name)
		}
	}
	// Existing packages with the same name remain separate, also after a restart.
	for _, s := range []*Store{s, restored(t, s)} {
		mustApply(t, s, remove(KindPackage, "both-1"))
		if s.View().PackageByName("evil", NPM, "shared") == nil {
			t.Error("the package of another owner was deleted, too")
		}
	}
}
