package engines

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	_ "github.com/duckdb/duckdb-go/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// In the sandbox, nothing can reach the registries of the stored catalog, or a cloud.
func TestMain(m *testing.M) { os.Exit(harness.MainInSandbox(m)) }

const (
	archive     = "s3://events/archive"
	waitTimeout = 6 * time.Minute

	// Both have the same meaning in DuckDB and in Trino.
	byVersion = `SELECT owner, package, CAST(CAST(time AS date) AS varchar), coalesce(version, 'none'), count(*) FROM downloads GROUP BY 1, 2, 3, 4`
	byDay     = `SELECT owner, package_id, CAST(CAST(time AS date) AS varchar), count(*) FROM downloads GROUP BY 1, 2, 3`

	// totalsByDay is byDay from a node's totals, which include expired days.
	totalsByDay = `SELECT owner, package_id, day, sum(downloads) FROM daily WHERE downloads > 0 GROUP BY 1, 2, 3`
)

// installation is a node with its archive, and the cluster that reads it.
type installation struct {
	t     *testing.T
	node  *harness.Node
	s3    s3Server // zero: the archive is a directory
	trino trino
	flags []string // of the node, besides its name

	url, dir string // of the archive
}

func TestEnginesGiveTheAnswersOfTheNode(t *testing.T) {
	harness.Long(t, "starts a Trino cluster")
	harness.NeedsSandbox(t)
	harness.Needs(t, "versitygw", "trino-server", "deltalake-python")

	in := &installation{t: t, s3: startS3(t), url: archive}
	in.dir = filepath.Join(in.s3.bucket, "archive")
	in.trino = startTrino(t, in.s3.trinoProperties()...)
	in.upgradeFromRelease()

	in.createViews()
	in.expectSame("after the upgrade", byVersion, byVersion)
	in.expectSame("single events", `SELECT CAST(id AS varchar), counted, coalesce(uncounted, 'none') FROM events WHERE version = '2.1'`, "")

	in.node.Run("update", "package", "acme", "rocket", "domains:=[]", "--force") // it shares them, which would prevent its transfer

	stop := in.queryAllTheTime()
	for _, change := range [][]string{
		{"create", "exclusion", "acme", "query=version=2.2", "reason=Spam"},
		{"update", "package", "acme", "rocket-cli", "name=rocket-tool"},
		{"update", "package", "acme", "rocket", "owner=bolt", "--force"},
	} {
		in.node.Run(change...)
		in.expectSame(strings.Join(change, " "), byVersion, byVersion)
	}

	in.restore()
	in.expectSame("after a restore", byVersion, byVersion)

	all := in.askNode(byVersion)
	in.sealOldMonths()
	in.expectSame("with expired days", byDay, totalsByDay)
	if got := in.askTrino(byVersion); !slices.Equal(got, all) {
		t.Errorf("the table has %d groups of versions after the node's rows expired, want the earlier %d", len(got), len(all))
	}

	in.restore()
	in.expectSame("after a restore with sealed months", byDay, totalsByDay)
	in.commitUntilCheckpoint("rocket-tool")
	stop()

	in.removeCommitsBeforeCheckpoint()
	in.expectSame("from a checkpoint", byDay, totalsByDay)
	in.expectDeltaRS()
}

func (in *installation) createViews() {
	statements := harness.Command(in.t, harness.Binary(), "views", "trino", in.url)
	for statement := range strings.SplitSeq(strings.TrimSuffix(statements, ";\n"), ";\n\n") {
		in.askTrino(statement)
	}
}

// dataOfFirstRelease returns the data directory of the node a.
func dataOfFirstRelease(t *testing.T) string {
	dir := t.TempDir()
	harness.Command(t, "tar", "-C", dir, "-xmzf", "../released/testdata/bc6605d/data.tar.gz")
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "a", "clock.json"))) // after so long a pause, the node would doubt its clock for a day
	return filepath.Join(dir, "a")
}

// upgradeFromRelease lets the last release write the archive, and then continues it. The first release has written the
// oldest files, which lack some columns.
func (in *installation) upgradeFromRelease() {
	t, dir := in.t, in.t.TempDir()
	keys, passphrase := filepath.Join(dir, "keys"), filepath.Join(dir, "passphrase")
	writeLines(t, keys, "[default]", "aws_access_key_id = "+accessKey, "aws_secret_access_key = "+secretKey)
	writeLines(t, passphrase, "a passphrase for the test")

	in.flags = []string{"--retention", "0", "--archive-passphrase-file", passphrase, "--archive-url", in.s3.endpoint + "/events/archive", "--archive-credentials", keys}
	in.node = harness.StartNodeWith(t, harness.NodeOptions{Dir: dataOfFirstRelease(t), Binary: harness.Released(t, "9c62e965"), Args: append([]string{"--name", "a"}, in.flags...)})
	for _, pkg := range []string{"rocket", "rocket-cli"} {
		in.importDownloads(pkg, 300)
	}
	in.awaitMonthFiles()

	in.flags = []string{"--retention", "0", "--archive-passphrase-file", passphrase, "--archive-url", archive}
	in.node.ChangeOptions(func(o *harness.NodeOptions) { o.Binary, o.Env = "", in.s3.env() })
	in.round()
}

// importDownloads imports some downloads for every fifth day up to yesterday.
func (in *installation) importDownloads(pkg string, days int) {
	var lines []string
	for ago := 1; ago <= days; ago += 5 {
		for i := range 4 {
			at := time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, -ago).Add(time.Duration(i)*8*time.Hour - time.Duration(i)*time.Millisecond) // Trino rounds to these
			lines = append(lines, fmt.Sprintf(`{"$time":%q,"$type":"binary-download","$unique_id":"%d-%d","version":"2.%d","email":"kim@a.example"}`, at.Format(time.RFC3339Nano), time.Now().UnixNano(), len(lines), i))
		}
	}

	file := filepath.Join(in.t.TempDir(), "downloads.ndjson")
	writeLines(in.t, file, lines...)
	in.node.Run("import", file, "--owner", "acme", "--package", pkg)
	in.node.AwaitEvents()
}

type storeStatus struct {
	FileEvents int `json:"file_events"`
	Bucket     struct {
		Updated    time.Time
		Error      string
		TableError string `json:"table_error"`
	}
}

func (in *installation) status() (storeStatus, error) {
	var s struct{ Recording struct{ Store storeStatus } }
	err := in.node.Call(http.MethodGet, "/v1/status", nil, &s)
	return s.Recording.Store, err
}

// round restarts the node, because it begins with a round of its archive.
func (in *installation) round() {
	in.t.Helper()
	if in.node.Running() {
		in.node.Stop()
	}
	in.node.ChangeOptions(func(o *harness.NodeOptions) { o.Args = append([]string{"--name", "a"}, in.flags...) })
	in.node.Start()

	harness.WaitUpTo(in.t, waitTimeout, "a round of the archive", func() error {
		s, err := in.status()
		if err == nil && (s.Bucket.Updated.IsZero() || s.Bucket.Error+s.Bucket.TableError != "") {
			return fmt.Errorf("%+v", s.Bucket)
		}
		return err
	})
}

// passDays makes the node's totals and files two days older, and makes a round. The S3 server would refuse a node whose clock is ahead.
func (in *installation) passDays() {
	in.node.Stop()
	db, err := sql.Open("duckdb", filepath.Join(in.node.Dir, "analytics", "events.duckdb"))
	require.NoError(in.t, err)
	_, err = db.Exec(`UPDATE rolled_days SET built = built - INTERVAL 2 DAYS; UPDATE archive_files SET created = created - INTERVAL 2 DAYS`)
	require.NoError(in.t, errors.Join(err, db.Close()))
	in.round()
}

// awaitMonthFiles waits until old months are in files, and the archive has those.
func (in *installation) awaitMonthFiles() {
	in.passDays()
	old := in.node.Count("SELECT count(*) FROM events WHERE time < date_trunc('month', now()::TIMESTAMP) - INTERVAL 2 MONTHS")
	harness.WaitUpTo(in.t, waitTimeout, "the files of old months", func() error {
		s, err := in.status()
		if err == nil && s.FileEvents < old {
			return fmt.Errorf("%d of %d events", s.FileEvents, old)
		}
		return err
	})
	in.round()
}

// restore replaces the node by one that is restored from the archive, and takes that over.
func (in *installation) restore() {
	in.round()
	in.node.Stop()

	passphrase := in.flags[slices.Index(in.flags, "--archive-passphrase-file")+1]
	dir := in.t.TempDir()
	harness.Command(in.t, "env", append(in.s3.env(), harness.Binary(), "restore", in.url, "--resume", "--passphrase-file", passphrase, "--data-dir", dir)...)
	in.node = harness.StartNodeWith(in.t, harness.NodeOptions{Dir: dir, Env: in.s3.env(), Args: append([]string{"--name", "a"}, in.flags...)})
}

// sealOldMonths shortens the node's retention. Later starts don't repeat the archive's.
func (in *installation) sealOldMonths() {
	in.flags[slices.Index(in.flags, "--retention")+1] = "90d"
	in.flags = append(in.flags, "--retention-delay", "0", "--archive-retention", "0")
	in.awaitSealedMonths()
	in.flags = in.flags[:len(in.flags)-2]

	out := in.node.Run("create", "exclusion", "acme", "query=version=2.3", "reason=Spam", "--dry-run")
	if !strings.Contains(out, "the archive's sealed files of 20") {
		in.t.Errorf("an exclusion doesn't name the months that it misses:\n%s", out)
	}
}

// awaitSealedMonths waits until the node has deleted the months beyond a retention of 90 days.
func (in *installation) awaitSealedMonths() {
	harness.WaitUpTo(in.t, waitTimeout, "old months to expire", func() error {
		in.passDays()
		if left := in.node.Count("SELECT count(*) FROM events WHERE time < now()::TIMESTAMP - INTERVAL 122 DAYS"); left > 0 {
			return fmt.Errorf("%d events are left", left)
		}
		return nil
	})
}

func (in *installation) logFiles(pattern string) []string {
	files, err := filepath.Glob(filepath.Join(in.dir, "_delta_log", pattern))
	require.NoError(in.t, err)
	return files
}

// commitUntilCheckpoint makes rounds with changes until the table has a checkpoint, and a commit after it.
func (in *installation) commitUntilCheckpoint(pkg string) {
	for done := false; !done; {
		done = len(in.logFiles("*.checkpoint.parquet")) > 0
		in.importDownloads(pkg, 1)
		in.round()
	}
}

// removeCommitsBeforeCheckpoint does what the node does a day after a checkpoint.
func (in *installation) removeCommitsBeforeCheckpoint() {
	version := strings.TrimSuffix(in.logFiles("*.checkpoint.parquet")[0], ".checkpoint.parquet")
	for _, commit := range in.logFiles("*.json") {
		if commit < version {
			require.NoError(in.t, os.Remove(commit))
		}
	}
	in.askTrino("CALL delta.system.flush_metadata_cache()")
}

// queryAllTheTime queries the table until stop is called. No query may fail, or have an event twice.
func (in *installation) queryAllTheTime() (stop func()) {
	ctx, cancel := context.WithCancel(in.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		queries := 0
		for ; ctx.Err() == nil; queries++ {
			twice, err := in.trino.query("SELECT id FROM events GROUP BY id HAVING count(*) > 1")
			if !assert.NoError(in.t, err, "query %d during the rounds", queries) {
				return
			}
			if !assert.Zero(in.t, len(twice), "duplicate events in query %d during the rounds", queries) {
				return
			}
		}
		in.t.Logf("%d queries during the rounds", queries)
	})

	stop = func() { cancel(); running.Wait() }
	in.t.Cleanup(stop)
	return stop
}

func (in *installation) askTrino(query string) []string {
	in.t.Helper()
	rows, err := in.trino.query(query)
	require.NoError(in.t, err)
	return slices.Sorted(slices.Values(rows))
}

func (in *installation) askNode(query string) []string {
	in.t.Helper()
	lines := strings.Split(strings.TrimSpace(in.node.Run("sql", "--format", "csv", query)), "\n")[1:]
	for i, line := range lines {
		lines[i] = strings.ReplaceAll(line, ",", " ")
	}
	return slices.Sorted(slices.Values(lines))
}

// expectSame makes rounds until Trino's answer is the node's, which corrects its rows in the background. An empty query
// for the node is the same as for Trino.
func (in *installation) expectSame(what, ofTrino, ofNode string) {
	in.t.Helper()
	if ofNode == "" {
		ofNode = ofTrino
	}

	harness.WaitUpTo(in.t, waitTimeout, "the same rows "+what, func() error {
		in.round()
		got, want := in.askTrino(ofTrino), in.askNode(ofNode)
		if slices.Equal(got, want) && len(got) > 0 {
			in.t.Logf("%s: %d equal rows", what, len(got))
			return nil
		}

		only := func(rows, others []string) []string {
			rows = slices.DeleteFunc(slices.Clone(rows), func(row string) bool { return slices.Contains(others, row) })
			return rows[:min(len(rows), 5)]
		}
		return fmt.Errorf("of %d and %d rows, only Trino has %q, and only the node %q", len(got), len(want), only(got, want), only(want, got))
	})
}

// expectDeltaRS compares the numbers of all rows, and of those since a time.
func (in *installation) expectDeltaRS() {
	const script = `
import datetime, os, sys, deltalake
table = deltalake.DeltaTable(sys.argv[1], storage_options={"allow_http": "true"})
recent = table.to_pyarrow_table(filters=[("time", ">=", datetime.datetime.fromisoformat(sys.argv[2]))])
print(table.to_pyarrow_table().num_rows, recent.num_rows, flush=True)
os._exit(0)  # Arrow's threads sometimes abort an ordinary exit`

	since := time.Now().UTC().AddDate(0, 0, -201).Format(time.DateOnly) + " 12:00:00"
	got := harness.Command(in.t, "env", append(in.s3.env(), tool(in.t, "deltalake-python"), "-c", script, in.url, since)...)
	want := in.askTrino("SELECT (SELECT count(id) FROM events), count(id) FROM events WHERE time >= TIMESTAMP '" + since + "'")[0]
	if strings.TrimSpace(got) != want {
		in.t.Errorf("delta-rs reads %s rows, and Trino %s", got, want)
	}
}
