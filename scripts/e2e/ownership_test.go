package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// applies applies a catalog file, and checks that the output has a text.
func (n correctedNode) applies(file, want string, flags ...string) {
	n.t.Helper()
	out, err := n.TryWithInput(file, append([]string{"apply", "-f", "-"}, flags...)...)
	require.NoError(n.t, err, "apply printed:\n%s", out)
	require.Contains(n.t, out, want, "output of apply")
}

func TestCorrectionsFollowThePackage(t *testing.T) {
	t.Parallel()
	const user = "203.0.113.7"
	n := correctedNode{harness.StartNode(t, "--trusted-proxies", "127.0.0.1"), t}
	backup := filepath.Join(t.TempDir(), "backup")
	passphrase := filepath.Join(t.TempDir(), "passphrase")
	require.NoError(t, os.WriteFile(passphrase, []byte("a passphrase of the test"), 0o600))
	n.Run("backup", backup, "--passphrase-file", passphrase)
	n.Apply(strings.Replace(correctionsCatalog, "name: rocket", "name: draft", 1))
	n.download("/dl/1.0", user, 2)
	n.download("/nightly/kim/rocket.tgz", user, 1)
	n.download("/dl/junk", user, 4)
	n.prints("update package acme/draft name=rocket")
	n.awaitDownloads("rocket", 7)

	t.Log("a package that a restore has dropped continues its counts")
	n.Stop()
	n.Run("restore", backup, "--replace", "--passphrase-file", passphrase)
	n.Start()
	n.applies(correctionsCatalog, "acme/rocket takes the ID")
	n.awaitDownloads("rocket", 7)

	t.Log("a transfer copies exclusions")
	original := firstID(n.prints("create exclusion acme query=version=junk"))
	n.prints("create organization name=meadow")
	n.prints("delete package acme/skates") // it shares the domain
	n.prints("update package acme/rocket owner=meadow")
	n.prints("delete exclusion acme " + original)
	n.download("/dl/junk", user, 1)
	n.awaitRows(5, "owner = 'meadow' and uncounted = 'excluded'")

	t.Log("a variable is erased after its package and owner were deleted, and their exclusions still apply")
	n.applies("organizations: [{name: meadow}]", "2 to delete", "--prune", "--force")
	n.prints("delete organization meadow")
	n.prints("create erasure meadow package=rocket variable=build --yes")
	n.awaitRows(1, "path = '/nightly/{build}/rocket.tgz' and variables['build'] is null")
	n.awaitRows(5, "uncounted = 'excluded'")

	t.Log("the owner regains the exclusion, and can delete it")
	n.prints("create organization name=meadow")
	n.prints("get erasures meadow", "rocket", "build")
	n.prints("delete exclusion meadow " + firstID(n.prints("get exclusions meadow", "version=junk")))
	n.awaitRows(8, "owner = 'meadow' and counted")
}

func TestAnExclusionFollowsACompanyFromItsRecordedName(t *testing.T) {
	t.Parallel()
	n := correctedNode{harness.StartNode(t), t}
	n.Apply(correctionsCatalog + "networks: [{asn: 64500, network_type: business}]")
	table := filepath.Join(t.TempDir(), "events.csv")
	rows := "id,time,counted,asn,network_owner\none," + time.Now().UTC().Format(time.DateTime) + ",true,64500,Tidal Labs Inc.\n"
	require.NoError(t, os.WriteFile(table, []byte(rows), 0o600))
	n.Run("import", table, "--owner", "acme", "--package", "rocket")
	n.awaitDownloads("rocket", 1)

	id := firstID(n.Run("create", "exclusion", "acme", "query=company=Tidal Labs"))
	n.awaitDownloads("rocket", 0)

	const renamed = "networks: [{asn: 64500, network_type: business, company: Reef}]\n"
	output, err := n.TryWithInput(renamed, "apply", "-f", "-")
	require.NoError(t, err, output)
	require.NotContains(t, output, "exclusion", "a rename needs no warning")
	n.awaitRows(1, "company = 'Reef' and not counted")

	t.Log("a file with the first name, and an export with both, name the same exclusion")
	n.applies(renamed+"exclusions: [{owner: acme, query: company=Tidal Labs}]", "no changes", "--dry-run")
	exported := n.prints("export", "company=Tidal Labs&company=Reef")
	n.applies(exported, "no changes", "--dry-run", "--prune")

	t.Log("one file changes the exclusion and the name")
	n.Apply(strings.Replace(renamed, "Reef", "Atoll", 1) + "exclusions: [{owner: acme, query: company=Tidal Labs, reason: Ours}]")
	n.awaitRows(1, "company = 'Atoll' and not counted")

	t.Log("the earlier export still names it")
	n.applies(strings.Replace(exported, "company: Reef", "company: Atoll", 1), "0 to create, 1 to update, 0 to delete", "--dry-run", "--prune") // the reason

	t.Log("it doesn't follow a merge, even with a company whose events are all excluded")
	rows = "id,time,counted,asn,network_owner,network_type,company\ntwo," + time.Now().UTC().Format(time.DateTime) + ",true,64501,Lagoon,business,Lagoon\n"
	require.NoError(t, os.WriteFile(table, []byte(rows), 0o600))
	n.Run("create", "exclusion", "acme", "query=company=Lagoon")
	n.Run("import", table, "--owner", "acme", "--package", "rocket")
	n.awaitRows(1, "company = 'Lagoon' and not counted")
	n.applies(strings.Replace(renamed, "Reef", "Lagoon", 1), "no longer match 1 exclusion: "+id, "--dry-run")

	t.Log("a company with other networks is split, not renamed")
	n.Apply(strings.Replace(renamed, "Reef", "Lagoon", 1))
	n.awaitRows(2, "company = 'Lagoon'")
	n.applies(renamed, "(company=Lagoon); exclude them by their new company", "--dry-run")

	t.Log("an export lists exclusions with the same names once")
	n.Run("create", "exclusion", "acme", "query=company=Tidal Labs&company=Reef&company=Atoll", "reason=Ours")
	n.applies(n.prints("export"), "no changes", "--dry-run")
}

func TestAnExclusionFollowsACompanyOneNetworkAtATime(t *testing.T) {
	t.Parallel()
	n := correctedNode{harness.StartNode(t), t}
	const file = "networks: [{asn: 64500, network_type: business, company: %s}, {asn: 64501, network_type: business, company: %s}]\n" +
		"exclusions: [{owner: acme, query: company=Tidal}]\n"
	n.Apply(correctionsCatalog + fmt.Sprintf(file, "Tidal", "Tidal"))

	table := filepath.Join(t.TempDir(), "events.csv")
	rows := fmt.Sprintf("id,time,counted,asn\none,%[1]s,true,64500\ntwo,%[1]s,true,64501\n", time.Now().UTC().Format(time.DateTime))
	require.NoError(t, os.WriteFile(table, []byte(rows), 0o600))
	n.Run("import", table, "--owner", "acme", "--package", "rocket")
	n.awaitRows(2, "company = 'Tidal' and not counted")

	n.applies(fmt.Sprintf(file, "Reef", "Tidal"), "count again")
	n.awaitRows(1, "company = 'Reef' and counted")
	n.applies(n.prints("export"), "no changes", "--dry-run", "--prune")

	n.Apply(fmt.Sprintf(file, "Reef", "Reef"))
	n.awaitRows(2, "company = 'Reef' and not counted")
}
