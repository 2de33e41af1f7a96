package document

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

const team = "ann:owner bob:admin cid:member"

// membersFile returns a file in which acme has members, which are given as in [team].
func membersFile(members string) string {
	return "organizations:\n  - name: acme\n    members: [" + slicesx.Join(strings.Fields(members), ",\n      ", func(member string) string {
		name, role, _ := strings.Cut(member, ":")
		return "{username: " + name + ", role: " + role + "}"
	}) + "]\n"
}

// withTeam returns a catalog in which acme has the [team]. author applies the next files, or the node's socket if it is empty.
func withTeam(t *testing.T, author string) *testCatalog {
	w := newTestCatalog(t)
	w.apply(membersFile(team) + "users: [{name: ann}, {name: bob}, {name: cid}, {name: dee}]")
	if author != "" {
		id := w.store.View().UserByName(author).ID
		w.opts.Actor = catalog.Actor{Kind: "user", ID: id, Name: author}
		w.opts.Owns = func(owner string) bool { return w.store.View().Role(id, owner).Includes(catalog.RoleAdmin) }
	}
	return w
}

func (w *testCatalog) members() string {
	view := w.store.View()
	return slicesx.Join(membersOf(view, view.Organization("acme").ID), " ", func(m Member) string { return m.Username + ":" + string(m.Role) })
}

func TestAFileSetsMembers(t *testing.T) {
	for name, c := range map[string]struct {
		author, file string
		prune        bool
		want         string
	}{
		"without the key, pruning removes nobody": {"", "organizations: [{name: acme}]", true, team},
		"null is like no key":                     {"", "organizations: [{name: acme, members: null}]", true, team},
		"without pruning, the others stay":        {"ann", membersFile("dee:admin bob:member"), false, "ann:owner bob:member cid:member dee:admin"},
		"pruning removes the others":              {"ann", membersFile("ann:owner dee:member"), true, "ann:owner dee:member"},
		"names may have capitals":                 {"ann", membersFile("Ann:owner BOB:admin Cid:member"), true, team},
		"an operator replaces the owner":          {"", membersFile("dee:owner"), true, "dee:owner"},
		"an owner steps down after all else":      {"ann", membersFile("ann:member dee:owner") + "pixels: [{owner: acme, name: a}]", true, "ann:member dee:owner"},
		"an admin adds and removes members":       {"bob", membersFile("ann:owner bob:admin dee:admin"), true, "ann:owner bob:admin dee:admin"},
	} {
		t.Run(name, func(t *testing.T) {
			w := withTeam(t, c.author)
			w.opts.Prune = c.prune
			w.apply(c.file)
			assert.Equal(t, c.want, w.members(), "members")

			w.opts.Actor, w.opts.Owns = operator, nil
			w.applyUnchanged(c.file)
		})
	}
}

func TestPruningKeepsTheAuthorAndTheLastOwner(t *testing.T) {
	for name, c := range map[string]struct{ author, before, members, want, warning string }{
		"an empty list":             {"", "", "", "ann:owner", "ann stays an owner of acme"},
		"several owners":            {"", "bob:owner", "cid:admin", "ann:owner bob:owner cid:admin", "bob stays an owner of acme"},
		"the listed owner is lower": {"", "bob:owner", "ann:member", "ann:member bob:owner", "bob stays an owner of acme"},
		"an admin":                  {"bob", "", "ann:owner", "ann:owner bob:admin", "bob stays in acme as admin"},
		"an owner is the last one":  {"ann", "bob:owner", "", "ann:owner", "`tallygate delete member acme ann`"},
	} {
		t.Run(name, func(t *testing.T) {
			w := withTeam(t, c.author)
			actor := w.opts.Actor
			w.opts.Actor = operator
			w.apply(membersFile(c.before))

			w.opts.Actor, w.opts.Prune = actor, true
			w.apply(membersFile(c.members))
			assert.Equal(t, c.want, w.members(), "members")

			again, _ := w.plan(membersFile(c.members))
			assert.True(t, again.Empty(), "the file changes nothing the second time")
			assert.Contains(t, strings.Join(again.Warnings, "\n"), c.warning, "warnings")
		})
	}
}

func TestADisabledOwnerDoesNotReplaceTheLastOne(t *testing.T) {
	w := withTeam(t, "")
	disable := catalog.Op{Login: &catalog.Login{ID: w.store.View().UserByName("dee").ID, Disabled: true}}
	result, _ := w.store.Apply(catalog.NewCommand(now, operator, disable))
	require.NoError(t, result.Err())

	w.opts.Prune = true
	w.apply(membersFile("dee:owner"))
	assert.Equal(t, "ann:owner dee:owner", w.members(), "members")
}

func TestAFileChangesOnlyTheMembersThatItsAuthorMay(t *testing.T) {
	w := withTeam(t, "bob")
	w.opts.Prune = true
	checkProblems(t, w, map[string]string{
		membersFile(team):                            "",
		membersFile("ann:owner bob:owner"):           "members[1].role: only an owner can change or remove owners and admins",
		membersFile("ann:owner bob:admin dee:owner"): "members[2].role: only an owner can make someone an owner",
	})

	w = withTeam(t, "")
	w.apply(membersFile("dee:admin") + "packages: [{owner: acme, name: a, type: npm}]")
	w.opts.Actor, w.opts.Prune = catalog.Actor{Kind: "user", ID: w.store.View().UserByName("bob").ID}, true
	checkProblems(t, w, map[string]string{membersFile(team): "deleting membership acme/dee: only an owner can change or remove owners and admins"})

	w.opts.Prune, w.opts.Owns, w.opts.Administers = false, func(string) bool { return false }, func(*catalog.Package) bool { return true }
	checkProblems(t, w, map[string]string{
		membersFile("") + "packages: [{owner: acme, name: a, type: npm}]": "you may change only single packages",
	})
}

func TestErrorsInMembers(t *testing.T) {
	w := withTeam(t, "")
	w.opts.Prune = true
	checkProblems(t, w, map[string]string{
		membersFile("ann:owner eve:member"):           `catalog.yaml:4:18: organizations[0].members[1].username: no user is named "eve"`,
		membersFile("acme:member"):                    `no user is named "acme"`,
		membersFile("ann:owner bob:admin Bob:member"): "members[2].username: this member is already in line 4",
		membersFile("ann:boss"):                       `"boss" is not a role; use member, admin or owner`,
		membersFile("ann:admin"):                      `members[0].role: is the only owner of "acme"`,

		"organizations: [{name: acme, members: [{username: ann}]}]": "role",
		"organizations: [{name: acme, members: [ann]}]":             "members[0]",
		"organizations: [{name: acme, members: {ann: owner}}]":      "members",
	})
}

func TestMembersAreExportedOnlyOnRequest(t *testing.T) {
	w := withTeam(t, "")
	w.apply("organizations: [{name: empty}]")
	assert.NotContains(t, w.export(), "members", "a plain export")

	var file strings.Builder
	require.NoError(t, ExportWith(w.store.View(), &file, ExportOptions{Members: true}))
	assert.Contains(t, file.String(), "members: []", "an organization without members")
	w.opts.Prune = true
	w.applyUnchanged(file.String())

	restored := newTestCatalog(t)
	assert.Contains(t, restored.apply(file.String()), "+ membership acme/bob\n+   role: admin\n", "diff")
	assert.Equal(t, team, restored.members(), "members of a new catalog")
}
