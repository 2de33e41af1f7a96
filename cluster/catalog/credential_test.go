package catalog

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func credential(id, owner, registry string, change ...func(*Credential)) *Credential {
	cr := &Credential{ID: id, Owner: owner, Registry: registry, Username: "bot", Sealed: []byte("sealed " + id)}
	for _, f := range change {
		f(cr)
	}
	return cr
}

// withCredentials returns a store with credentials of acme, beta and the operator. The user u has a role in acme.
func withCredentials(t *testing.T, role Role) *Store {
	t.Helper()
	s := NewStore()
	mustApply(t, s, org("acme"), org("beta"), Op{User: &User{ID: "u", Name: "kim"}},
		Op{Membership: &Membership{ID: "m", OrganizationID: "org-acme", UserID: "u", Role: role}},
		Op{Credential: credential("a", "acme", "quay.io")},
		Op{Credential: credential("other", "beta", "quay.io")},
		Op{Credential: credential("common", "", "docker.io")})
	return s
}

// The node that received a request may not know yet that a role was revoked.
func TestOnlyAdminsOfItsOwnerChangeACredential(t *testing.T) {
	put := func(id, owner string) Op {
		return Op{Credential: credential(id, owner, "ghcr.io", func(cr *Credential) { cr.Sealed = []byte("new") })}
	}
	for name, tt := range map[string]struct {
		role Role
		op   Op
		want Code
	}{
		"an admin replaces it":            {RoleAdmin, put("a", "acme"), ""},
		"an admin deletes it":             {RoleAdmin, remove(KindCredential, "a"), ""},
		"a user adds a personal one":      {RoleMember, put("new", "kim"), ""},
		"a member replaces it":            {RoleMember, put("a", "acme"), CodeForbidden},
		"a member deletes it":             {RoleMember, remove(KindCredential, "a"), CodeForbidden},
		"an owner adds one for another":   {RoleOwner, put("new", "beta"), CodeForbidden},
		"an owner replaces another's":     {RoleOwner, put("other", "beta"), CodeForbidden},
		"an owner takes another's":        {RoleOwner, put("other", "acme"), CodeForbidden},
		"an owner deletes another's":      {RoleOwner, remove(KindCredential, "other"), CodeForbidden},
		"an owner takes the operator's":   {RoleOwner, put("common", "acme"), CodeOperatorOnly},
		"an owner deletes the operator's": {RoleOwner, remove(KindCredential, "common"), CodeOperatorOnly},
	} {
		s := withCredentials(t, tt.role)
		cmd := NewCommand(testTime, Actor{Kind: "user", ID: "u"}, tt.op)

		var got Code
		if r, _ := s.Apply(cmd); len(r.Errors) > 0 {
			got = r.Errors[0].Code
		}
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestCredentialsAreForOneOwnerAndRegistry(t *testing.T) {
	admin := Actor{Kind: "user", ID: "u"}
	serve := func(cr *Credential) { cr.ServePrivate = true }
	for name, c := range map[string]struct {
		actor Actor
		put   *Credential
		code  Code // empty if accepted
	}{
		"an owner's credential":                               {admin, credential("b", "acme", "ghcr.io"), ""},
		"an owner's credential that serves private images":    {admin, credential("b", "acme", "ghcr.io", serve), ""},
		"an operator's credential":                            {operator(), credential("b", "", "quay.io"), ""},
		"an operator's credential added by an admin":          {admin, credential("b", "", "quay.io"), CodeOperatorOnly},
		"an operator's credential that serves private images": {operator(), credential("b", "", "quay.io", serve), CodeFieldNotForType},
		"unknown owner":                                       {operator(), credential("b", "globex", "ghcr.io"), CodeOwnerNotFound},
		"a second credential for a registry":                  {admin, credential("b", "acme", "quay.io"), CodeDuplicate},
		"another user name with the same password":            {admin, credential("a", "acme", "quay.io", func(cr *Credential) { cr.Username = "else" }), ""},
		"another registry with the same password":             {admin, credential("a", "acme", "evil.example"), CodeFieldIsMissing},
		"another token server with the same password":         {admin, credential("a", "acme", "quay.io", func(cr *Credential) { cr.TokenHost = "evil.example" }), CodeFieldIsMissing},
		"another owner with the same password":                {operator(), credential("a", "", "quay.io"), CodeFieldIsMissing},
		"another registry with a new password":                {admin, credential("a", "acme", "ghcr.io", func(cr *Credential) { cr.Sealed = []byte("new") }), ""},
		"no registry":                                         {admin, credential("b", "acme", ""), CodeRegistryIsEmpty},
		"a registry with a path":                              {admin, credential("b", "acme", "ghcr.io/acme"), CodeRegistryInvalidCharacters},
		"no user name":                                        {admin, credential("b", "acme", "ghcr.io", func(cr *Credential) { cr.Username = "" }), CodeFieldIsEmpty},
		"a user name with a colon":                            {admin, credential("b", "acme", "ghcr.io", func(cr *Credential) { cr.Username = "a:b" }), CodeTextInvalid},
		"no password":                                         {admin, credential("b", "acme", "ghcr.io", func(cr *Credential) { cr.Sealed = nil }), CodeFieldIsMissing},
		"a password that is too long": {admin, credential("b", "acme", "ghcr.io", func(cr *Credential) {
			cr.Sealed = make([]byte, MaxSealedPasswordBytes+1)
		}), CodeFieldTooLong},
		"a token server that is a URL": {admin, credential("b", "acme", "ghcr.io", func(cr *Credential) { cr.TokenHost = "https://a" }), CodeRegistryInvalidCharacters},
	} {
		t.Run(name, func(t *testing.T) {
			s := withCredentials(t, RoleAdmin)
			r := applyAs(t, s, c.actor, Op{Credential: c.put})
			if c.code != accepted {
				assertFirstCode(t, c.code, r.Errors)
				return
			}

			require.NoError(t, r.Err())
			got := s.View().CredentialFor(c.put.Owner, c.put.Registry)
			require.NotNil(t, got, "credential of %q for %s", c.put.Owner, c.put.Registry)
			assert.Equal(t, c.put.ID, got.ID, "ID of the credential")
			assert.Equal(t, string(c.put.Sealed), string(got.Sealed), "sealed password")
		})
	}
}

func TestCredentialsFollowTheirOwner(t *testing.T) {
	s := NewStore()
	mustApply(t, s, org("acme"), Op{Credential: credential("a", "acme", "quay.io")}, Op{Credential: credential("o", "", "quay.io")})
	refuse(t, s, []Code{CodeOwnerInUse}, remove(KindOrganization, "org-acme"))
	mustApply(t, s, Op{Organization: &Organization{ID: "org-acme", Name: "globex"}})

	v := restored(t, s).View()
	got := v.CredentialFor("globex", "quay.io")
	require.NotNil(t, got, "credential of the renamed owner after a restore")
	assert.Same(t, v.Credential("a"), got, "credential of the renamed owner after a restore")
	assert.Equal(t, "sealed a", string(got.Sealed), "sealed password after a rename and a restore")
	assert.Equal(t, "credential/a", got.SealedName(), "sealed name after a rename and a restore")

	assert.Equal(t, "o a", idsOf(v.Credentials()), "IDs of all credentials")
	assert.Equal(t, "o", idsOf(v.CredentialsOf("")), "IDs of the operator's credentials")
}
