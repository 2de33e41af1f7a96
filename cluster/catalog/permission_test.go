package catalog

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The node that received a request may not know yet that a role was revoked.
func TestAdminsOfAPackageExcludeOnlyItsImports(t *testing.T) {
	undo := Exclusion{Import: "march", PackageID: "tool"}
	for name, tt := range map[string]struct {
		user      string
		exclusion Exclusion
		code      Code
	}{
		"the owner excludes a version":               {"founder", Exclusion{Query: "version=1"}, accepted},
		"its admin undoes an import":                 {"maintainer", undo, accepted},
		"its admin undoes an import for all":         {"maintainer", Exclusion{Import: "march"}, CodeForbidden},
		"its admin excludes a version":               {"maintainer", Exclusion{Query: "version=1", PackageID: "tool"}, CodeForbidden},
		"a guest who may only view undoes an import": {"guest", undo, CodeForbidden},
	} {
		t.Run(name, func(t *testing.T) {
			store := NewStore()
			result, _ := store.Apply(NewCommand(time.Now(), Actor{Kind: "node", Operator: true},
				Op{User: &User{ID: "founder", Name: "founder"}},
				Op{User: &User{ID: "maintainer", Name: "maintainer"}},
				Op{User: &User{ID: "guest", Name: "guest"}},
				Op{Package: &Package{ID: "tool", Owner: "founder", Name: "tool", Type: File}},
				Op{Permission: &Permission{ID: "p1", PackageID: "tool", UserID: "maintainer", Level: RoleAdmin}},
				Op{Permission: &Permission{ID: "p2", PackageID: "tool", UserID: "guest", Level: RoleMember}}))
			require.NoError(t, result.Err())

			x := tt.exclusion
			x.ID, x.Owner = "x", "founder"
			cmd := NewCommand(time.Now(), Actor{Kind: "user", ID: tt.user}, Op{Exclusion: &x})
			result, _ = store.Apply(cmd)

			assertFirstCode(t, tt.code, result.Errors)
		})
	}
}
