package api

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/effects"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// signIn returns the identity of a user with a new session.
func (env *testEnv) signIn(user string) access.Identity {
	s := &catalog.Session{ID: "session-" + user, UserID: "user-" + user, Hash: access.Hash(user), ExpiresAt: time.Now().Add(time.Hour)}
	env.apply(catalog.Op{Session: s})
	return access.Identity{User: env.catalog.View().UserByName(user), Session: s}
}

func filePackage(owner string, domains ...string) *catalog.Package {
	p := &catalog.Package{ID: "new", Owner: owner, Name: "new", Type: catalog.File, Routes: []catalog.Route{{ID: "r", IncomingPath: "/new"}}}
	for _, d := range domains {
		p.Domains = append(p.Domains, catalog.PackageDomain{ID: "d-" + d, Name: d})
	}
	return p
}

func firstCode(err error) string {
	if refusal, ok := errors.AsType[catalog.Refusal](err); ok {
		return string(refusal[0].Code)
	}
	if err != nil {
		return err.Error()
	}
	return ""
}

func TestEditPermissions(t *testing.T) {
	for _, tt := range []struct {
		name string
		who  string
		op   func(v *catalog.View) catalog.Op
		want string
	}{
		{"admin creates package", "bob", func(*catalog.View) catalog.Op { return catalog.Op{Package: filePackage("acme")} }, ""},
		{"member creates package", "cid", func(*catalog.View) catalog.Op { return catalog.Op{Package: filePackage("acme")} }, string(catalog.CodeForbidden)},
		{"another organization's owner creates package", "gil", func(*catalog.View) catalog.Op { return catalog.Op{Package: filePackage("acme")} }, string(catalog.CodeNotFound)},
		{"operator creates package", "root", func(*catalog.View) catalog.Op { return catalog.Op{Package: filePackage("acme")} }, ""},
		{"anonymous creates package", "", func(*catalog.View) catalog.Op { return catalog.Op{Package: filePackage("acme")} }, string(catalog.CodeForbidden)},
		{"admin of a package changes it", "bob", changed("joes", func(p *catalog.Package) { p.Website = "https://x.example" }), ""},
		{"admin of a package transfers it", "bob", changed("joes", func(p *catalog.Package) { p.Owner = "acme" }), string(catalog.CodeForbidden)},
		{"owner of a package transfers it", "ann", changed("joes", func(p *catalog.Package) { p.Owner = "acme" }), ""},
		{"owner transfers a domain that another package uses", "ann", changed("file", func(p *catalog.Package) { p.Owner = "ann" }), string(catalog.CodePublicDomainInUse)},
		{"owner transfers a package with its own domain", "ann", changed("file", func(p *catalog.Package) { p.Owner, p.Domains = "ann", p.Domains[1:] }), ""},
		{"member deletes pixel", "cid", deleted(catalog.KindPixel, "pixel"), string(catalog.CodeForbidden)},
		{"admin transfers package to another organization", "bob", changed("file", func(p *catalog.Package) { p.Owner = "globex" }), string(catalog.CodeNotFound)},
		{"stranger takes package", "gil", changed("npm", func(p *catalog.Package) { p.Owner = "globex" }), string(catalog.CodeNotFound)},
		{"stranger deletes package", "gil", deleted(catalog.KindPackage, "npm"), string(catalog.CodeNotFound)},
		{"stranger deletes pixel", "gil", deleted(catalog.KindPixel, "pixel"), string(catalog.CodeNotFound)},
		{"stranger deletes collection", "gil", deleted(catalog.KindCollection, "collection"), string(catalog.CodeNotFound)},
		{"stranger deletes operator's domain", "gil", deleted(catalog.KindDomain, "asserted"), string(catalog.CodeNotFound)},
		{"admin deletes operator's domain", "bob", deleted(catalog.KindDomain, "asserted"), string(catalog.CodeOperatorOnly)},
		{"operator deletes operator's domain", "root", deleted(catalog.KindDomain, "asserted"), ""},
		{"admin deletes domain", "bob", deleted(catalog.KindDomain, "claim-acme"), ""},
		{"admin of a package deletes it", "bob", deleted(catalog.KindPackage, "joes"), ""},
		{"admin adds route that can't be served", "bob", changed("file2", func(p *catalog.Package) {
			p.Routes = []catalog.Route{{ID: "r", IncomingPath: "/a/{v}/{+v}"}}
		}), "incoming-path-invalid-url-template"},
		{"admin claims domain for collection", "bob", func(*catalog.View) catalog.Op {
			return catalog.Op{Collection: &catalog.Collection{ID: "c", Owner: "acme", Pattern: "new/*", Registry: "ghcr.io", Domain: "cr.acme.dev"}}
		}, ""},
		{"admin claims domain", "bob", func(*catalog.View) catalog.Op {
			return catalog.Op{Domain: &catalog.Domain{ID: "d", Owner: "acme", Name: "x.acme.dev"}, IfVersion: new(uint64)}
		}, ""},
		{"admin adds verified domain", "bob", func(*catalog.View) catalog.Op {
			return catalog.Op{Domain: &catalog.Domain{ID: "d", Owner: "acme", Name: "x.acme.dev", State: catalog.Verified}, IfVersion: new(uint64)}
		}, string(catalog.CodeOperatorOnly)},
		{"operator deletes user", "root", deleted(catalog.KindUser, "user-ann"), string(catalog.CodeOperationInvalid)},
	} {
		t.Run(tt.name, func(t *testing.T) {
			env := newTestEnv(t)
			env.apply(catalog.Op{Domain: &catalog.Domain{ID: "asserted", Owner: "acme", Name: "op.acme.dev", State: catalog.Asserted}})
			var id access.Identity
			if tt.who != "" {
				id = env.signIn(tt.who)
			}
			editor := NewEditor(env.api.opts)
			op := tt.op(env.catalog.View())
			if err := editor.Refused(id, op); firstCode(err) != tt.want {
				t.Errorf("Refused: %v, want %q", err, tt.want)
			}
			if err := editWith(t, editor, id, "request", effects.ConsentToAll(), op); firstCode(err) != tt.want {
				t.Errorf("Edit: %v, want %q", err, tt.want)
			}
		})
	}
}

func deleted(kind catalog.Kind, id string) func(*catalog.View) catalog.Op {
	return func(*catalog.View) catalog.Op { return catalog.Op{Delete: &catalog.Ref{Kind: kind, ID: id}} }
}

func changed(id string, edit func(*catalog.Package)) func(*catalog.View) catalog.Op {
	return func(v *catalog.View) catalog.Op {
		p := *v.Package(id)
		edit(&p)
		return catalog.Op{Package: &p}
	}
}

func TestEditClaimsNewDomains(t *testing.T) {
	env := newTestEnv(t)
	editor := NewEditor(env.api.opts)
	require.NoError(t, editWith(t, editor, env.signIn("bob"), "request", effects.ConsentTo(""), catalog.Op{Package: filePackage("acme", "new.acme.dev", "get.acme.dev")}))
	c := env.catalog.View().Claim("acme", "new.acme.dev")
	require.NotNil(t, c, "claim of new.acme.dev")
	assert.Equal(t, catalog.Pending, c.State, "state of the claim")
	assert.NotEmpty(t, c.Code, "verification code of the claim")

	taken := filePackage("acme", "get.globex.dev")
	taken.ID, taken.Name = "other", "other"
	err := editWith(t, editor, env.signIn("bob"), "", effects.ConsentTo(""), catalog.Op{Package: taken})
	var refusal catalog.Refusal
	require.ErrorAs(t, err, &refusal, "domain of another owner")
	assert.Equal(t, "domains[0].name", refusal[0].Field, "refused field")
	assert.Zero(t, refusal[0].Op, "index of the refused operation")

	entry := (*catalog.AuditEntry)(nil)
	for e := range env.catalog.View().AuditBefore(0) {
		if e.ID == "new" {
			entry = e
			break
		}
	}
	require.NotNil(t, entry, "audit entry of the new package")
	assert.Equal(t, "bob", entry.Actor.Name, "Actor.Name")
	assert.Equal(t, "session-bob", entry.Actor.SessionID, "Actor.SessionID")
	assert.Equal(t, "request", entry.Actor.RequestID, "Actor.RequestID")

	// An error's index counts only the caller's operations, not the claims that the editor adds.
	wrong := filePackage("acme", "one.acme.dev", "two.acme.dev")
	wrong.ID, wrong.Name, wrong.Routes = "wrong", "", nil
	err = editor.Refused(env.signIn("bob"), deleted(catalog.KindPixel, "pixel")(nil), catalog.Op{Package: wrong})
	require.ErrorAs(t, err, &refusal, "package without a name")
	assert.Equal(t, 1, refusal[0].Op, "index of the refused operation")
}

func TestConflictingEditChangesNothing(t *testing.T) {
	env := newTestEnv(t)
	editor := NewEditor(env.api.opts)
	view := env.catalog.View()
	edit := func(site string) []catalog.Op {
		var ops []catalog.Op
		for _, id := range []string{"file2", "npm"} {
			p := *view.Package(id)
			p.Website = site
			ops = append(ops, catalog.Op{Package: &p, IfVersion: &view.Package(id).Version})
		}
		return ops
	}
	require.NoError(t, editWith(t, editor, env.signIn("ann"), "", effects.ConsentTo(""), edit("https://one.example")[1]))
	err := editWith(t, editor, env.signIn("bob"), "", effects.ConsentTo(""), edit("https://two.example")...)
	require.Equal(t, string(catalog.CodeVersionMismatch), firstCode(err), "code of the error %v", err)

	now := env.catalog.View()
	assert.Empty(t, now.Package("file2").Website, "website of file2 after the rejected edit")
	assert.Equal(t, "https://one.example", now.Package("npm").Website, "website of npm after the rejected edit")
}

func TestRoutesOfAPackageHaveDifferentPaths(t *testing.T) {
	env := newTestEnv(t)
	add := func(body string) response { return env.as("ann", "POST", acme+"/file/routes", body) }
	got := add(`{"incoming_path":"/twice/{v}","outgoing_url":"https://one.example/{v}"}`)
	require.Equal(t, 201, got.Code, "status; body: %s", got.Body)

	add(`{"incoming_path":"/twice/{v}","outgoing_url":"https://two.example/{v}"}`).
		expect(t, 422, `"item-is-duplicated"`, "redirects to https://one.example/{v}")

	// A package that already has duplicate paths can be corrected one route at a time.
	p := *env.catalog.View().Package("file")
	for _, id := range []string{"x1", "x2", "y1", "y2"} {
		p.Routes = append(slices.Clone(p.Routes), catalog.Route{ID: id, IncomingPath: "/" + id[:1]})
	}
	env.apply(catalog.Op{Package: &p})
	env.as("ann", "DELETE", acme+"/file/routes/x2", "").expect(t, 204)
}

func TestOrganizationsPerUserAreLimited(t *testing.T) {
	env := newTestEnv(t)
	env.api.opts.OrganizationsPerUser = 3 // gil owns one
	for i, want := range []int{201, 201, 422} {
		got := env.as("gil", "POST", "/v2/organizations", fmt.Sprintf(`{"name":"gils-%d"}`, i))
		got.expect(t, want)
		if want == 422 {
			assert.Contains(t, got.Body.String(), "you own 3 organizations", got.request)
		}
	}
	gil, byToken := env.signIn("gil"), env.api.opts.Identify
	env.api.opts.Identify = func(*http.Request) access.Identity { return gil }
	env.as("", "POST", "/v2/users/gil/convert", `{"new_username":"gil-2"}`).expect(t, 422)
	env.api.opts.Identify = byToken
	for i := range 3 {
		env.as("root", "POST", "/v2/organizations", fmt.Sprintf(`{"name":"roots-%d"}`, i)).expect(t, 201)
	}
	env.as("gil", "DELETE", "/v2/organizations/gils-0", "").expect(t, 204)
	env.as("gil", "POST", "/v2/organizations", `{"name":"gils-2"}`).expect(t, 201)
	env.api.opts.OrganizationsPerUser = 1
	env.as("bob", "POST", "/v2/organizations", `{"name":"bobs"}`).expect(t, 201) // being an admin doesn't count
}

// Events belong to the ID.
func TestEditCreatesDeletedObjectsWithTheirFormerID(t *testing.T) {
	env := newTestEnv(t)
	env.apply(deleted(catalog.KindPackage, "npm")(nil), deleted(catalog.KindPixel, "pixel2")(nil))
	require.NoError(t, editWith(t, NewEditor(env.api.opts), env.signIn("bob"), "", effects.ConsentTo(""),
		catalog.Op{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "@acme/ui", Type: catalog.NPM}},
		catalog.Op{Pixel: &catalog.Pixel{ID: "x", Owner: "acme", Name: "blog"}}))
	view := env.catalog.View()
	assert.NotNil(t, view.Package("npm"), "package with its former ID")
	assert.NotNil(t, view.Pixel("pixel2"), "pixel with its former ID")
}

func TestEditClaimsEachDomainOnce(t *testing.T) {
	const name = "new.acme.dev"
	pkg := catalog.Op{Package: filePackage("acme", name)}
	for what, first := range map[string]catalog.Op{
		"a claim":      {Domain: &catalog.Domain{ID: "d", Owner: "acme", Name: name}},
		"a collection": {Collection: &catalog.Collection{ID: "c", Owner: "acme", Pattern: "new/*", Registry: "ghcr.io", Domain: name}},
	} {
		for how, edits := range map[string][][]catalog.Op{"in one edit": {{first, pkg}}, "in two edits": {{first}, {pkg}}} {
			t.Run(what+" and a package "+how, func(t *testing.T) {
				env := newTestEnv(t)
				bob := env.signIn("bob")
				for _, ops := range edits {
					require.NoError(t, editWith(t, NewEditor(env.api.opts), bob, "", effects.ConsentToAll(), ops...))
					claim := env.catalog.View().Claim("acme", name)
					require.NotNil(t, claim, "claim of %s", name)
					if first.Domain != nil {
						assert.Equal(t, first.Domain.ID, claim.ID, "ID of the claim")
					}
				}
			})
		}
	}
}

func TestEditsThatEndDownloadsAreShownAndNeedAConfirmation(t *testing.T) {
	env := newTestEnv(t)
	editor, bob := NewEditor(env.api.opts), env.signIn("bob")
	ending := changed("file", func(p *catalog.Package) { p.Domains = p.Domains[:1] })(env.catalog.View())

	if len(editor.Preview(bob, ending)) == 0 {
		t.Error("the preview has no effects")
	}
	if got := editor.Preview(env.signIn("gil"), ending); got != nil {
		t.Errorf("a stranger sees %v", got)
	}

	var unconfirmed *effects.Unconfirmed
	err := editWith(t, editor, bob, "", effects.ConsentTo(""), ending)
	require.ErrorAs(t, err, &unconfirmed, "edit without a confirmation")
	assert.Len(t, env.catalog.View().Package("file").Domains, 2, "domains after the unconfirmed edit")

	var refused catalog.Refusal
	err = editor.Refused(bob, ending, deleted(catalog.KindPackage, "private")(nil))
	require.ErrorAs(t, err, &refused, "with a package of others")
	assert.Equal(t, 1, refused[0].Op, "with a package of others: index of the refused operation")
}

// editWith makes an edit, and ignores its effects.
func editWith(t *testing.T, e *Editor, id access.Identity, requestID string, consent effects.Consent, ops ...catalog.Op) error {
	t.Helper()
	_, err := e.Edit(t.Context(), id, requestID, consent, ops...)
	return err
}
