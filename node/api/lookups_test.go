package api

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/effects"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// storedRows answers the reports that tell the effects of a change.
type storedRows struct {
	orphans  []catalog.Orphan
	imports  map[string][]string // IDs of packages
	networks map[uint32][]string
	err      error
}

func (env *testEnv) useStatistics(s storedRows) {
	env.client = env.reports.client().
		Override(report.OrphansKind, s.readOrphans).
		Override(report.PackagesKind, s.readPackages).
		Override(report.NetworkOwnersKind, s.readNetworkOwners).
		Override(report.NetworksKind, s.readNetworks).
		Override(report.LatestKind, s.readLatest).
		Override(report.TotalsKind, s.readTotals)
	env.api.opts.Reports = env.client
}

func (s storedRows) readOrphans(context.Context, report.Query, report.NoArgs) ([]catalog.Orphan, error) {
	return s.orphans, s.err
}

func (s storedRows) readPackages(_ context.Context, _ report.Query, args report.SelectionArgs) ([]string, error) {
	return s.imports[args.Selection.ImportID], s.err
}

func (s storedRows) readNetworkOwners(context.Context, report.Query, report.NetworkOwnersArgs) (map[uint32][]string, error) {
	return s.networks, s.err
}

func (s storedRows) readNetworks(context.Context, report.Query, report.LimitArgs) ([]report.Network, error) {
	return nil, s.err
}

// readLatest finds an event for every company, so no name is new.
func (s storedRows) readLatest(context.Context, report.Query, report.LimitArgs) ([]report.Latest, error) {
	return []report.Latest{{}}, s.err
}

func (s storedRows) readTotals(context.Context, report.Query, report.NoArgs) (report.Totals, error) {
	return report.Totals{}, s.err
}

// warns checks that the warnings contain each part. A part that begins with "!" must be absent instead.
func (a response) warns(t *testing.T, parts ...string) {
	t.Helper()
	text := strings.Join(a.Header().Values("Warning"), "\n")
	for _, part := range parts {
		if unwanted, ok := strings.CutPrefix(part, "!"); ok {
			assert.NotContains(t, text, unwanted, "warnings")
		} else {
			assert.Contains(t, text, part, "warnings")
		}
	}
}

func TestAdminsOfAPackageUndoOnlyItsImports(t *testing.T) {
	env := newTestEnv(t)
	env.useStatistics(storedRows{imports: map[string][]string{"own": {"file"}, "both": {"file", "npm"}, "wide": {"file", "python"}, "views": {""}}})
	view := env.catalog.View()
	for id, role := range map[string]catalog.Role{"file": catalog.RoleAdmin, "npm": catalog.RoleAdmin, "python": catalog.RoleMember} {
		env.apply(catalog.Op{Permission: view.NewPermission("kay-"+id, view.Package(id), "user-kay", role)})
	}

	for body, status := range map[string]int{
		`{"import":"wide"}`: 403, `{"import":"views"}`: 403, `{"import":"wide","package":"python"}`: 403,
		`{"query":"version=1","package":"file"}`: 403, `{"package":"file"}`: 403, `{"import":"empty"}`: 422,
	} {
		env.as("kay", "POST", acmeExclusions+"/preview", body).expect(t, status)
		env.as("kay", "POST", acmeExclusions, body).expect(t, status)
	}

	env.as("kay", "POST", acmeExclusions+"/preview", `{"import":"own"}`).expect(t, 200)
	id := env.as("kay", "POST", acmeExclusions, `{"import":"own"}`).expect(t, 201, `"package_id":"file"`).field(t, "id")
	env.as("kay", "POST", acmeExclusions, `{"import":"both"}`).expect(t, 201)
	env.as("bob", "POST", acmeExclusions, `{"import":"wide","package":"file","reason":"Internal"}`).expect(t, 201)
	env.as("kay", "GET", acmeExclusions, "").expect(t, 200, id, `"package_id":"npm"`, "wide", "!spam", "!Internal")

	env.as("kay", "DELETE", acmeExclusions+"/exclusion", "").expect(t, 404)
	env.as("cid", "DELETE", acmeExclusions+"/"+id, "").expect(t, 403)
	env.as("kay", "DELETE", acmeExclusions+"/"+id, "").expect(t, 204)
}

func TestAdminsOfAPackageSeeNoneOfItsOtherExclusions(t *testing.T) {
	env := newTestEnv(t)
	view := env.catalog.View()
	env.apply(
		catalog.Op{Permission: view.NewPermission("kay-file", view.Package("file"), "user-kay", catalog.RoleAdmin)},
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "office", Owner: "acme", PackageID: "file", CIDR: "192.0.2.0/24"}},
	)

	env.as("kay", "GET", acmeExclusions, "").expect(t, 200, "!192.0.2")
	env.as("kay", "GET", acmeExclusions+"/office", "").expect(t, 404)
}

// The store may not know yet that a package has left the owner.
func TestAdminsOfAPackageUndoNothingInPackagesOfOtherOwners(t *testing.T) {
	env := newTestEnv(t)
	env.useStatistics(storedRows{imports: map[string][]string{"moved": {"joes"}}})
	view := env.catalog.View()
	env.apply(permission("kay", catalog.RoleAdmin), catalog.Op{Permission: view.NewPermission("kay-file", view.Package("file"), "user-kay", catalog.RoleAdmin)})

	for _, path := range []string{acmeExclusions + "/preview", acmeExclusions} {
		env.as("kay", "POST", path, `{"import":"moved"}`).expect(t, 403, "has events outside the packages")
	}
}

func TestTransfersNameNoExclusionsToATokenThatCannotRead(t *testing.T) {
	env := newTestEnv(t)
	env.do(tokenOf("ann", catalog.ScopeWrite), "POST", "/v2/packages/joe/joes/transfer", `{"owner":"acme"}`).expect(t, 200).
		warns(t, "new owner has 1 exclusion;", "!version=spam")
}

func TestTransfersNameOnlyExclusionsThatTheCallerMayRead(t *testing.T) {
	env := newTestEnv(t)
	env.useStatistics(storedRows{})
	env.apply(
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "junk", Owner: "joe", Query: "version=junk", Reason: "Internal"}},
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "home", Owner: "joe", CIDR: "192.0.2.0/24"}},
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "unrelated", Owner: "acme", Import: "march"}},
	)
	env.as("ann", "POST", "/v2/packages/joe/joes/transfer", `{"owner":"acme"}`).expect(t, 200).
		warns(t, "brings along 1 exclusion", "version=junk", "new owner has 1 exclusion", "version=spam", "joe keeps 1 exclusion;", "!192.0.2", "!march")
	env.as("cid", "GET", acmeExclusions, "").expect(t, 200, `"query":"version=junk","package_id":"joes"`, "!Internal", "!192.0.2")
}

func TestChangesOfNetworksNameTheExclusionsThatTheyAffect(t *testing.T) {
	env := newTestEnv(t)
	env.useStatistics(storedRows{networks: map[uint32][]string{64500: {"Tidal Labs Inc."}}})
	env.apply(
		catalog.Op{Network: &catalog.Network{ID: "network", Number: 64500, Type: catalog.Business}},
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "old", Owner: "acme", Query: "company=Tidal+Labs"}},
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "joined", Owner: "globex", Query: "company=Reef"}},
		catalog.Op{Exclusion: &catalog.Exclusion{ID: "either", Owner: "acme", Query: "company=Reef&company=Tidal+Labs"}},
	)
	env.as("root", "PUT", "/v1/networks/network", `{"asn":64500,"network_type":"business","company":"Reef"}`).expect(t, 200).
		warns(t, "no longer match 1 exclusion: old of acme", "begin to match 1 exclusion: joined of globex")
	env.as("root", "PUT", "/v1/networks/network", `{"asn":64500,"network_type":"business","company":"Reef Inc."}`).expect(t, 200).warns(t, "!exclusion")
	env.as("root", "DELETE", "/v1/networks/network", "").expect(t, 204).warns(t, "no longer match", "joined of globex")
}

func TestInheritedExclusionsAreListedAndDeleted(t *testing.T) {
	env := newTestEnv(t)
	env.apply(catalog.Op{Exclusion: &catalog.Exclusion{ID: "junk", Owner: "globex", PackageID: "private", Query: "version=junk"}})
	for _, ref := range []catalog.Ref{{Kind: catalog.KindPackage, ID: "private"}, {Kind: catalog.KindDomain, ID: "claim-globex"}, {Kind: catalog.KindOrganization, ID: "org-globex"}} {
		env.apply(catalog.Op{Delete: &ref})
	}
	env.as("gil", "POST", "/v2/organizations", `{"name":"globex"}`)

	const path = "/v1/owners/globex/exclusions"
	env.as("gil", "GET", path, "").expect(t, 200, "version=junk")
	env.as("gil", "DELETE", path+"/junk", "").expect(t, 204)
	env.as("gil", "GET", path, "").expect(t, 200, "!version=junk")
}

func TestPackagesOfOperatorsContinueRestoredCounts(t *testing.T) {
	env := newTestEnv(t)
	var rows storedRows
	for id, name := range map[string]string{"lost-a": "a", "lost-b": "b", "lost-c": "c", "lost-d": "d", "lost-e1": "e", "lost-e2": "e"} {
		rows.orphans = append(rows.orphans, catalog.Orphan{Kind: catalog.KindPackage, ID: id, Owner: "acme", Name: name, Type: catalog.NPM})
	}
	env.useStatistics(rows)

	env.as("root", "POST", acme, `{"type":"npm","name":"a"}`).expect(t, 201, "lost-a").warns(t, "takes the ID lost-a")
	env.as("root", "POST", "/v1/entries/acme/packages", `{"keys":{"type":"npm","name":"b"}}`).expect(t, 201, "lost-b").warns(t, "takes the ID lost-b")
	env.as("bob", "POST", acme, `{"type":"npm","name":"d"}`).expect(t, 201, "!lost").warns(t, "!lost")
	env.as("root", "POST", acme, `{"type":"npm","name":"e"}`).expect(t, 201, "!lost").warns(t, "lost-e1", "lost-e2")

	form := catalog.Op{Package: &catalog.Package{ID: "new", Owner: "acme", Name: "c", Type: catalog.NPM}}
	require.NoError(t, editWith(t, NewEditor(env.api.opts), env.signIn("root"), "", effects.ConsentTo(""), form))
	env.as("root", "GET", acme+"/lost-c", "").expect(t, 200)

	env.useStatistics(storedRows{err: report.ErrUnreachable})
	env.as("root", "POST", acme, `{"type":"npm","name":"f"}`).expect(t, 201).warns(t, "statistics can't be read")
}

func TestAdminsOfAPackageExcludeNothingForTheWholeOwner(t *testing.T) {
	env := newTestEnv(t)
	view := env.catalog.View()
	env.apply(catalog.Op{Permission: view.NewPermission("kay-file", view.Package("file"), "user-kay", catalog.RoleAdmin)})
	env.as("kay", "POST", acmeExclusions, `{"import":"own"}`).expect(t, 503) // no store knows its packages

	env.useStatistics(storedRows{imports: map[string][]string{"own": {"file"}}})
	for _, body := range []string{`{"import":"own","query":"version=1"}`, `{"query":"version=1"}`, `{"cidr":"192.0.2.0/24"}`} {
		env.as("kay", "POST", acmeExclusions, body).expect(t, 403, "can only undo imports")
	}
}
