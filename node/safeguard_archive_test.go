package node

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/alerts/problems"
	"github.com/tallygate/tallygate/analytics/archive/s3test"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
	"github.com/tallygate/tallygate/cluster/safeguard"
	"github.com/tallygate/tallygate/node/config"
	"github.com/tallygate/tallygate/node/datadir/restore"
)

// startArchiveBucket returns a function that makes the setting for a prefix and a node, and the folder of the bucket.
func startArchiveBucket(t *testing.T) (at func(prefix, node string) safeguard.Archive, dir string) {
	t.Helper()
	dir = t.TempDir()
	objects := s3test.New(filepath.Dir(dir))
	objects.Public.Store(true)
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		signature := r.Header.Get("Authorization")
		lacksKeys := signature == "" && !strings.Contains(r.URL.Path, "/public/") && !strings.Contains(r.URL.String(), "export")
		if lacksKeys || strings.Contains(signature, "revoked-id") {
			s3test.WriteError(w, http.StatusForbidden, signature)
			return
		}
		objects.ServeHTTP(w, r)
	}))
	t.Cleanup(service.Close)

	return func(prefix, node string) safeguard.Archive {
		address := service.URL + "/" + filepath.Base(dir) + "/" + prefix + "?region=r"
		return safeguard.Archive{URL: address, Node: node, AccessKey: "typed-id", SecretKey: "typed-secret", Passphrase: sharedPassword}
	}, dir
}

func (n *testNode) storeArchive(value safeguard.Archive) {
	n.t.Helper()
	op, err := safeguard.Save(n.cluster.View(), n.cluster.Sealer(), value)
	require.NoError(n.t, err)
	n.propose(op)
}

// useArchive checks, tests and saves a setting, resumes a restored node, and waits for the first round.
func (n *testNode) useArchive(value safeguard.Archive) {
	n.t.Helper()
	value, err := n.archiveService().Check(value)
	require.NoError(n.t, err)
	require.NoError(n.t, n.archiveService().Test(n.t.Context(), value, ""))

	saved := time.Now()
	n.storeArchive(value)
	if setup := n.cluster.View().Setup(); setup.Paused {
		setup.Paused = false
		n.propose(setup.Op())
	}
	n.awaitArchiveRound(saved)
}

func (n *testNode) awaitArchiveRound(after time.Time) {
	n.t.Helper()
	testwait.ForAssertions(n.t, "a round of the archive", func(check *assert.Assertions) {
		got := n.archiveService().Status(n.t.Context())
		check.GreaterOrEqual(got.LastSuccess, after, "time of the last success")
		check.False(got.Updating, "whether an update is running")
		check.Empty(got.Problem, "problem")
	})
}

func (n *testNode) refusesArchive(value safeguard.Archive, want string) {
	n.t.Helper()
	value, err := n.archiveService().Check(value)
	if err == nil {
		err = n.archiveService().Test(n.t.Context(), value, "")
	}
	assert.ErrorContains(n.t, err, want)
}

func TestARestoredNodeContinuesTheCatalogsArchiveOnceItIsResumed(t *testing.T) {
	t.Parallel()
	at, dir := startArchiveBucket(t)
	original := startTestNode(t, behindProxy)
	download(t, original, 3)
	original.useArchive(at("a", ""))
	require.NoError(t, original.Stop())

	restored := startRestored(t, restore.Source{Location: filepath.Join(dir, "a"), Passphrase: sharedPassword}, t.TempDir())
	restored.awaitEvents(3)
	own, err := restored.ownArchive()
	require.NoError(t, err)
	assert.Empty(t, own.Bucket.URL, "bucket in use while the archive is paused")
	assert.False(t, restored.isArchived(), "the node counts as archived while the archive is paused")
	assert.Empty(t, restored.archiveFaults(), "faults while the archive is paused")

	restored.useArchive(at("a", ""))

	revoked := at("a", restored.id)
	revoked.AccessKey = "revoked-id"
	restored.storeArchive(revoked)
	awaitText(t, "Credential=***", restored.log.String)
	faults := restored.archiveFaults()
	require.Len(t, faults, 1, "faults with a revoked key")
	assert.False(t, faults[0].At.IsZero(), "the fault has no time")
	assert.NotContains(t, fmt.Sprint(faults, restored.log), revoked.AccessKey, "the key must be in neither the faults nor the log")

	require.NoError(t, restored.Stop())
	restarted := startTestNode(t, behindProxy, func(c *config.Config) { c.DataDir = restored.settings.DataDir })
	isSame := func(a, b problems.Fault) bool { return a.At.Equal(b.At) }
	if got := restarted.archiveFaults(); !slices.EqualFunc(got, faults, isSame) {
		t.Errorf("right after a restart: got %+v, want %+v", got, faults)
	}
}

// startRestored restores a backup to a data directory, and starts its node.
func startRestored(t *testing.T, from restore.Source, dir string) *testNode {
	t.Helper()
	_, err := restore.Run(t.Context(), from, restore.Target{Dir: dir})
	require.NoError(t, err)
	return startTestNode(t, behindProxy, func(c *config.Config) { c.DataDir = dir })
}

// eventsOf returns the source that [safeguard.MergeCommand] restores.
func eventsOf(t *testing.T, value safeguard.Archive) restore.Source {
	t.Helper()
	credentials := filepath.Join(t.TempDir(), "credentials")
	require.NoError(t, os.WriteFile(credentials, []byte(safeguard.CredentialsFile), 0o600))
	return restore.Source{Location: value.URL, Credentials: credentials, StatisticsOnly: true}
}

func TestAnOlderBackupLosesNeitherThePassphraseNorTheEventsOfTheArchive(t *testing.T) {
	t.Parallel()
	at, dir := startArchiveBucket(t)
	original := startTestNode(t, behindProxy)
	original.useArchive(at("a", ""))
	older := t.TempDir()
	require.NoError(t, os.CopyFS(older, os.DirFS(filepath.Join(dir, "a"))))

	download(t, original, 3)
	current := at("a", "")
	current.Passphrase = "the one after the leak"
	original.useArchive(current)

	restored := startRestored(t, restore.Source{Location: older, Passphrase: sharedPassword}, t.TempDir())
	restored.refusesArchive(at("a", ""), "with its current passphrase")
	restored.useArchive(current)
	original.refusesArchive(current, "has taken it over")

	faults := func() string { return fmt.Sprint(restored.archiveFaults()) }
	awaitText(t, restored.mergeCommand(current.URL), faults)
	restored.useArchive(at("b", ""))
	awaitText(t, "the former archive at "+current.URL, faults)

	require.NoError(t, restored.Stop())
	merged := startRestored(t, eventsOf(t, current), restored.settings.DataDir)
	merged.awaitEvents(3)
	assert.Empty(t, merged.leftoverFaults(), "faults about leftovers after the merge")
}

func TestARestoredNodeReturnsFromAnotherPrefixAsTheTestAdvises(t *testing.T) {
	t.Parallel()
	at, dir := startArchiveBucket(t)
	own := at("a", "")
	original := startTestNode(t, behindProxy)
	original.useArchive(own)
	require.NoError(t, original.Stop())

	restored := startRestored(t, restore.Source{Location: filepath.Join(dir, "a"), Passphrase: sharedPassword}, t.TempDir())
	restored.useArchive(at("temporary", ""))
	restored.refusesArchive(own, "discards this node's catalog")
	restored.refusesArchive(own, restored.mergeCommand(own.URL))

	require.NoError(t, restored.Stop())
	stopped := time.Now()
	merged := startRestored(t, eventsOf(t, own), restored.settings.DataDir)
	merged.awaitArchiveRound(stopped) // at the temporary prefix, before anybody can change it
	merged.useArchive(own)
}

func TestAWriterWithoutAnalyticsOrThatIsDownIsReported(t *testing.T) {
	t.Parallel()
	at, _ := startArchiveBucket(t)
	first := startTestNode(t)
	writer := startJoined(t, first, "n2")
	first.storeArchive(at("a", writer.id))

	for _, want := range []string{"n2, runs with --no-analytics", "/safeguards"} {
		awaitText(t, want, func() string {
			return fmt.Sprint(first.problems.List(t.Context(), problems.Scope{Cluster: true, NoOwners: true}, problems.Fresh))
		})
	}

	require.NoError(t, writer.Stop())
	awaitText(t, "n2, is down", func() string { return archiveProblem(first.writerFaults(writer.id, time.Now().Add(time.Hour))) })
	if got := first.archiveFaults(); len(got) > 0 {
		t.Errorf("a short stop is reported: %+v", got)
	}
}

func TestOnlyTheNamedNodeWritesTheCatalogsArchive(t *testing.T) {
	t.Parallel()
	at, _ := startArchiveBucket(t)
	first := startTestNode(t, behindProxy, func(c *config.Config) { c.ExportTo = at("export/", "").URL })
	second := startJoined(t, first, "n2", behindProxy, func(c *config.Config) { c.Analytics = true })
	first.refusesArchive(at("export", "n2"), "--export-to")

	first.useArchive(at("a", "n1"))
	first.refusesArchive(at("a", "n2"), "belongs to node n1 of this cluster")
	first.refusesArchive(at("public", "n2"), "the bucket is public")
	first.useArchive(at("b", "n2"))
	testwait.For(t, "the end of the first archive", func() error {
		if first.analytics.ArchiveStatus() != nil {
			return errors.New("it still runs")
		}
		return nil
	})
	if !first.recording().Archived {
		t.Error("the public pages don't mention the archive of another node")
	}

	_, err := second.leave(t.Context(), true)
	require.NoError(t, err)
	awaitText(t, "n2, was removed or replaced", func() string { return first.archiveService().Status(t.Context()).Problem })
	awaitText(t, "No node writes the archive", func() string {
		return fmt.Sprint(first.problems.List(t.Context(), problems.Scope{Cluster: true, NoOwners: true}, problems.Fresh))
	})
	first.refusesArchive(at("b", "n1"), "n2, which is no longer a member; choose another node and an empty prefix")
	first.useArchive(at("c", ""))
}

func TestUnusableArchivesAreRefused(t *testing.T) {
	t.Parallel()
	at, _ := startArchiveBucket(t)
	n := startTestNode(t)
	startJoined(t, n, "edge")
	startJoined(t, n, "flagged", func(c *config.Config) { c.ArchiveURL = t.TempDir() })

	for want, change := range map[string]func(*safeguard.Archive){
		"url must be a bucket":     func(a *safeguard.Archive) { a.URL = t.TempDir() },
		"access_key is required":   func(a *safeguard.Archive) { a.AccessKey = " " },
		"secret_key is required":   func(a *safeguard.Archive) { a.SecretKey = "" },
		"passphrase must have":     func(a *safeguard.Archive) { a.Passphrase = "short" },
		"passphrase must be one":   func(a *safeguard.Archive) { a.Passphrase += "\nstaple" },
		"node must be":             func(a *safeguard.Archive) { a.Node = "nobody" },
		"choose an analytics node": func(a *safeguard.Archive) { a.Node = "edge" },
		"has --archive-url":        func(a *safeguard.Archive) { a.Node = "flagged" },
		"private IP address":       func(a *safeguard.Archive) { a.URL, _, _ = strings.Cut(a.URL, "?") },
	} {
		value := at("a", "")
		change(&value)
		n.refusesArchive(value, want)
	}

	assert.Equal(t, []string{"flagged"}, n.archiveService().Status(t.Context()).ReplacedOn, "nodes whose flags replace the setting")
}

func TestSavesAndImportsOnAnotherNodeUpdateTheArchive(t *testing.T) {
	t.Parallel()
	at, dir := startArchiveBucket(t)
	writer := startTestNode(t, behindProxy)
	writer.apply(actorsCatalog)
	edge := startJoined(t, writer, "edge")
	writer.useArchive(at("a", ""))
	edge.catchUp(writer)

	saved := time.Now()
	edge.must("PUT", "/v1/safeguards/archive", "{}")
	writer.awaitArchiveRound(saved)

	imported := time.Now()
	line := fmt.Sprintf(`{"$time": %q}`, imported.AddDate(0, 0, -2).Format(time.DateOnly))
	send(t, edge.local, "POST", "http://node/v2/packages/acme/rocket/import", line, "Content-Type", "application/x-ndjson")
	writer.awaitArchiveRound(imported)

	contents, err := restore.Check(t.Context(), restore.Source{Location: filepath.Join(dir, "a"), StatisticsOnly: true})
	require.NoError(t, err)
	if got := contents.Statistics.Events; got != 1 {
		t.Errorf("the archive has %d events, want 1", got)
	}
}

func TestDeletingAPackageAndStoppingLeavesTheArchivesCatalogUnchanged(t *testing.T) {
	t.Parallel()
	at, dir := startArchiveBucket(t)
	n := startTestNode(t, behindProxy)
	n.apply(actorsCatalog)
	n.useArchive(at("a", ""))
	archivedVersion := func() uint64 {
		contents, err := restore.Check(t.Context(), restore.Source{Location: filepath.Join(dir, "a"), Passphrase: sharedPassword})
		require.NoError(t, err)
		return contents.Catalog.Version
	}
	before, updated := archivedVersion(), n.analytics.ArchiveStatus().Updated

	for p := range n.cluster.View().Packages() {
		n.propose(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: p.ID}})
	}
	if n.analytics.ArchiveIsUpdating() {
		t.Error("the deletion has begun a round")
	}
	require.NoError(t, n.Stop())

	if got := archivedVersion(); got != before {
		t.Errorf("the archive has version %d of the catalog, want %d", got, before)
	}
	awaitText(t, "updated="+updated.UTC().Format(time.RFC3339), n.log.String)
}
