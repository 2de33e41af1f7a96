package catalog

import (
	"bytes"
	"testing"
)

func credential(id, owner, registry string, change ...func(*Credential)) *Credential {
	cr := &Credential{ID: id, Owner: owner, Registry: registry, Username: "bot", Sealed: []byte("sealed " + id)}
	for _, f := range change {
		f(cr)
	}
	return cr
}

func TestCredentialsAreForOneOwnerAndRegistry(t *testing.T) {
	member := Actor{Kind: "user", ID: "u"}
	serve := func(cr *Credential) { cr.ServePrivate = true }
	for name, c := range map[string]struct {
		actor Actor
		put   *Credential
		code  Code // empty if accepted
	}{
		"an owner's credential":                               {member, credential("b", "acme", "ghcr.io"), ""},
		"an owner's credential that serves private images":    {member, credential("b", "acme", "ghcr.io", serve), ""},
		"an operator's credential":                            {operator(), credential("b", "", "quay.io"), ""},
		"an operator's credential added by a member":          {member, credential("b", "", "quay.io"), CodeOperatorOnly},
		"an operator's credential that serves private images": {operator(), credential("b", "", "quay.io", serve), CodeFieldNotForType},
		"unknown owner":                                       {member, credential("b", "globex", "ghcr.io"), CodeOwnerNotFound},
		"a second credential for a registry":                  {member, credential("b", "acme", "quay.io"), CodeDuplicate},
		"another user name with the same password":            {member, credential("a", "acme", "quay.io", func(cr *Credential) { cr.Username = "else" }), ""},
		"another registry with the same password":             {member, credential("a", "acme", "evil.example"), CodeFieldIsMissing},
		"another token server with the same password":         {member, credential("a", "acme", "quay.io", func(cr *Credential) { cr.TokenHost = "evil.example" }), CodeFieldIsMissing},
		"another owner with the same password":                {operator(), credential("a", "", "quay.io"), CodeFieldIsMissing},
		"another registry with a new password":                {member, credential("a", "acme", "ghcr.io", func(cr *Credential) { cr.Sealed = []byte("new") }), ""},
		"no registry":                                         {member, credential("b", "acme", ""), CodeRegistryIsEmpty},
		"a registry with a path":                              {member, credential("b", "acme", "ghcr.io/acme"), CodeRegistryInvalidCharacters},
		"no user name":                                        {member, credential("b", "acme", "ghcr.io", func(cr *Credential) { cr.Username = "" }), CodeFieldIsEmpty},
		"a user name with a colon":                            {member, credential("b", "acme", "ghcr.io", func(cr *Credential) { cr.Username = "a:b" }), CodeTextInvalid},
		"no password":                                         {member, credential("b", "acme", "ghcr.io", func(cr *Credential) { cr.Sealed = nil }), CodeFieldIsMissing},
		"a password that is too long": {member, credential("b", "acme", "ghcr.io", func(cr *Credential) {
			cr.Sealed = make([]byte, MaxSealedPasswordBytes+1)
		}), CodeFieldTooLong},
		"a token server that is a URL": {member, credential("b", "acme", "ghcr.io", func(cr *Credential) { cr.TokenHost = "https://a" }), CodeRegistryInvalidCharacters},
	} {
		t.Run(name, func(t *testing.T) {
			s := NewStore()
			if r, _ := s.Apply(command("before", org("acme"), Op{Credential: credential("a", "acme", "quay.io")})); r.Err() != nil {
				t.Fatal(r.Err())
			}
			r := applyAs(t, s, c.actor, Op{Credential: c.put})
			if c.code == "" {
				if got := s.View().CredentialFor(c.put.Owner, c.put.Registry); r.Err() != nil || got == nil || got.ID != c.put.ID || !bytes.Equal(got.Sealed, c.put.Sealed) {
					t.Errorf("got %+v, %v; want %+v", got, r.Err(), c.put)
				}
				return
			}
			if len(r.Errors) == 0 || r.Errors[0].Code != c.code {
				t.Errorf("got %v, want %s", r.Errors, c.code)
			}
		})
	}
}

func TestCredentialsFollowTheirOwner(t *testing.T) {
	s := NewStore()
	mustApply(t, s, org("acme"), Op{Credential: credential("a", "acme", "quay.io")}, Op{Credential: credential("o", "", "quay.io")})
	refuse(t, s, []Code{CodeOwnerInUse}, remove(KindOrganization, "org-acme"))
	mustApply(t, s, Op{Organization: &Organization{ID: "org-acme", Name: "globex"}})
	v := restored(t, s).View()
	if got := v.CredentialFor("globex", "quay.io"); got == nil || got != v.Credential("a") || string(got.Sealed) != "sealed a" || got.SealedName() != "credential/a" {
		t.Errorf("after a rename and a restore: %+v", got)
	}
	if all, operators := idsOf(v.Credentials()), idsOf(v.CredentialsOf("")); all != "o a" || operators != "o" {
		t.Errorf("got credentials %s, of the operator %s", all, operators)
	}
}
