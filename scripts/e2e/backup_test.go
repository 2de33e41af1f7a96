package e2e

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	_ "github.com/duckdb/duckdb-go/v2" // the driver of the node's database
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
	"github.com/tallygate/tallygate/scripts/sample"
)

const backupToken = "tgt_a-token-of-the-backup-tests"

var yearProject = sample.Project{Owner: "acme", Domain: "get.acme.test", Image: "skates", File: "rocket", Python: "launcher", Events: "beat"}

const yearCatalog = `
organizations: [{name: acme}]
pixels: [{owner: acme, name: readme, id: demo-pixel, domains: [get.acme.test]}]
packages:
  - {owner: acme, name: rocket, type: file, domains: [get.acme.test], incoming_path: "/dl/{version}/{file}", outgoing_url: "https://origin.example/{version}/{file}"}
  - {owner: acme, name: skates, type: docker, domains: [get.acme.test], backend_registry: registry.example, repository_name: acme/skates}
  - {owner: acme, name: launcher, type: python, domains: [get.acme.test], repository_url: "https://index.example/simple/"}
  - {owner: acme, name: beat, type: event, domains: [get.acme.test], incoming_path: /events}
`

func writeTemp(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// restartWith restarts a node with other arguments.
func restartWith(n *harness.Node, args ...string) {
	if n.Running() {
		n.Stop()
	}
	n.ChangeOptions(func(o *harness.NodeOptions) { o.Args = args })
	n.Start()
}

// changeDatabase runs a statement in the database of a stopped node.
func changeDatabase(t *testing.T, n *harness.Node, statement string) {
	t.Helper()
	db, err := sql.Open("duckdb", filepath.Join(n.Dir, "analytics", "events.duckdb"))
	require.NoError(t, err)
	defer db.Close()
	_, err = db.Exec(statement)
	require.NoError(t, err)
}

// storeStatus is a part of a node's status.
type storeStatus struct {
	Files  int
	Bucket struct {
		Updated time.Time
		Error   string
	}
}

func awaitStore(t *testing.T, n *harness.Node, what string, reached func(storeStatus) bool) {
	t.Helper()
	harness.WaitFor(t, what, func() error {
		var s struct{ Recording struct{ Store storeStatus } }
		if err := n.Call(http.MethodGet, "/v1/status", nil, &s); err != nil || reached(s.Recording.Store) {
			return err
		}
		return fmt.Errorf("the store's status is %+v", s.Recording.Store)
	})
}

func awaitRound(t *testing.T, n *harness.Node) {
	t.Helper()
	awaitStore(t, n, "a round of the archive", func(s storeStatus) bool { return !s.Bucket.Updated.IsZero() })
}

// awaitMetric waits until a counter has reached a value.
func awaitMetric(t *testing.T, n *harness.Node, name string, least int) {
	t.Helper()
	harness.WaitFor(t, name, func() error {
		_, metrics := n.GetAdmin("/metrics")
		_, rest, _ := strings.Cut(metrics, "\n"+name+" ")
		var value int
		if _, err := fmt.Sscan(rest, &value); err != nil || value >= least {
			return err
		}
		return fmt.Errorf("it is %d, want %d", value, least)
	})
}

// The first days of the demo's year expire with this retention.
const (
	yearRetention = "--retention=345d"
	keptDays      = 345
)

// startYearNode returns a node with the demo's year: expired days, months in files, and days in the database. In
// short tests, the year is sparse.
func startYearNode(t *testing.T) *harness.Node {
	networks, err := sample.WriteNetworks(t.TempDir())
	require.NoError(t, err)
	n := harness.StartNodeWith(t, harness.NodeOptions{Args: append(networks, "--archive-after=-1"), Env: []string{"TALLYGATE_ADMIN_TOKEN=" + backupToken}})
	n.Apply(yearCatalog)

	year := sample.Year{Project: yearProject, End: time.Now(), Sparse: testing.Short()}
	command := func(_ context.Context, args ...string) (string, error) { return n.Try(args...) }
	require.NoError(t, year.Import(t.Context(), t.TempDir(), command))

	// A day expires one day after its totals were computed. They are all computed after a restart, so that the metric
	// counts each day once.
	n.Stop()
	changeDatabase(t, n, `INSERT INTO unrolled_days SELECT day FROM rolled_days; DELETE FROM rolled_days`)
	restartWith(n, "--archive-after=-1")
	pastDays := n.Count(`SELECT count(DISTINCT time::DATE)::INTEGER FROM events WHERE time::DATE < current_date - 1`)
	awaitMetric(t, n, "tallygate_store_rollup_duration_seconds_count", pastDays)
	n.Stop()
	changeDatabase(t, n, `UPDATE rolled_days SET built = built - INTERVAL 2 DAYS`)

	restartWith(n, yearRetention, "--retention-delay=0")
	first := time.Now().UTC().AddDate(0, 0, -keptDays)
	const inFiles = `SELECT count(DISTINCT date_trunc('month', time))::INTEGER FROM events WHERE time >= '%s' AND time < date_trunc('month', now()::TIMESTAMP) - INTERVAL 2 MONTHS`
	months := n.Count(inFiles, first.Format(time.DateOnly))
	awaitStore(t, n, "old months to move to files", func(s storeStatus) bool { return s.Files >= months })
	if n.Count(`SELECT count(*)::INTEGER FROM daily WHERE day < (SELECT min(time)::DATE FROM events)`) == 0 {
		t.Fatal("no day has expired")
	}
	return n
}

// answers returns the rows, reports and badges of a node up to a day, by their address.
func answers(t *testing.T, n *harness.Node, until time.Time) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, view := range []string{"events", "downloads", "daily", "companies", "packages"} {
		all[view] = fmt.Sprint(n.SQL("SELECT count(*), sum(hash(v))::VARCHAR FROM %s v", view))
	}

	period := url.Values{"start_date": {until.AddDate(0, 0, -365).Format(time.DateOnly)}, "end_date": {until.Format(time.DateOnly)}}.Encode()
	for _, path := range []string{"aggregates?rollup=daily&", "aggregates?rollup=monthly&", "company-rollup?"} {
		all[path] = adminGet(t, n, "/v2/packages/acme/"+path+period)
	}

	for _, path := range []string{"installs-badge/acme/rocket?package-type=file", "installs-badge/acme/skates?package-type=docker", "company-badge/acme/skates?package-type=docker"} {
		harness.WaitFor(t, path, func() error {
			badge, err := io.ReadAll(n.Get("GET", "gateway.localhost", "/"+path).Body)
			if all[path] = string(badge); err == nil && (!strings.Contains(all[path], "<svg") || strings.Contains(all[path], "unknown")) {
				return fmt.Errorf("got %s", badge)
			}
			return err
		})
	}
	return all
}

// adminGet returns the body of a successful request to the API.
func adminGet(t *testing.T, n *harness.Node, path string) string {
	t.Helper()
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+n.Admin+path, nil)
	req.Header.Set("Authorization", "Bearer "+backupToken)
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err, path)
	require.Equal(t, http.StatusOK, resp.StatusCode, "status of %s, with the body %s", path, body)
	require.NotEmpty(t, body, "%s: body", path)

	return string(body)
}

// startS3 starts a real S3 server, and returns the URL of a prefix and the flag with its credentials.
func startS3(t *testing.T) (address, credentials string) {
	harness.Long(t, "needs an S3 server")
	harness.Needs(t, "versitygw")
	program, _ := harness.LookPath("versitygw")
	root, host := t.TempDir(), harness.FreeAddress(t)
	require.NoError(t, os.Mkdir(filepath.Join(root, "bucket"), 0o700))

	harness.StartProcess(t, "versitygw", exec.Command(program, "--port", host, "--access", "key", "--secret", "secret-secret", "posix", "--sidecar", t.TempDir(), root))
	harness.WaitFor(t, "the S3 server", func() error {
		conn, err := net.Dial("tcp", host)
		if err == nil {
			conn.Close()
		}
		return err
	})
	file := writeTemp(t, "credentials", "[default]\naws_access_key_id = key\naws_secret_access_key = secret-secret\n")
	return "http://" + host + "/bucket/prefix?region=us-east-1", "--archive-credentials=" + file
}

func TestAYearComesBackFromEachKindOfBackup(t *testing.T) {
	t.Parallel()
	harness.NeedsOneDay(t)
	passphrase, today := writeTemp(t, "passphrase", "correct horse battery\n"), time.Now().UTC()
	original := startYearNode(t)
	want := answers(t, original, today)
	if health := original.Run("health"); !strings.Contains(health, "exist on one disk only") {
		t.Errorf("before the first backup, health says:\n%s", health)
	}

	// restore returns a node that has what the original has.
	restore := func(t *testing.T, source []string, args ...string) *harness.Node {
		empty := &harness.Node{Dir: t.TempDir()}
		for _, step := range [][]string{{"restore", "--dry-run"}, {"restore"}} {
			out, err := empty.Try(slices.Concat(step, source, []string{"--passphrase-file", passphrase})...)
			require.NoError(t, err, "%s printed:\n%s", step, out)
			require.Contains(t, out, "4 packages", "%s", step)
			require.Contains(t, out, "expired days", "%s", step)
		}

		n := harness.StartNodeWith(t, harness.NodeOptions{Dir: empty.Dir, Args: append(args, yearRetention, "--archive-after=-1")})
		for name, got := range answers(t, n, today) {
			if got != want[name] {
				t.Errorf("%s differs:\ngot  %.500s\nwant %.500s", name, got, want[name])
			}
		}
		return n
	}

	t.Run("file", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "backup")
		if out := original.Run("backup", file, "--passphrase-file", passphrase); !strings.Contains(out, "it has the catalog and the statistics") {
			t.Errorf("backup says:\n%s", out)
		}
		if health := original.Run("health"); !strings.Contains(health, "own disk") {
			t.Errorf("after a backup to the node's disk, health says:\n%s", health)
		}

		original.Run("backup", file+"-copied", "--passphrase-file", passphrase, "--copied-elsewhere")
		if health := original.Run("health"); strings.Contains(health, "one disk") {
			t.Errorf("after a backup that is copied elsewhere, health says:\n%s", health)
		}

		// The first line has the catalog's version, which also grows when the node notes the use of a token.
		_, inFile, _ := strings.Cut(original.Run("export", "--file", file, "--passphrase-file", passphrase), "\n")
		_, onNode, _ := strings.Cut(original.Run("export"), "\n")
		assert.Equal(t, onNode, inFile, "the catalog in the file must equal the node's")
		assert.Contains(t, inFile, "name: rocket", "the catalog in the file")

		restore(t, []string{file})
	})

	throughArchive := func(t *testing.T, address string, credentials ...string) {
		args := append([]string{"--archive-url=" + address, "--archive-passphrase-file=" + passphrase}, credentials...)
		restartWith(original, append(args, yearRetention)...)
		awaitRound(t, original)

		successor := restore(t, append([]string{address}, credentials...), args...)
		successor.Run("safeguards", "resume")
		awaitRound(t, successor)
		restartWith(original, append(args, yearRetention)...)
		awaitStore(t, original, "the former node to stop writing", func(s storeStatus) bool { return strings.Contains(s.Bucket.Error, "has taken it over") })
		successor.Stop()

		restore(t, append([]string{address}, credentials...))
	}
	t.Run("directory", func(t *testing.T) {
		harness.Long(t, "restores the year twice more")
		throughArchive(t, t.TempDir())
	})
	t.Run("S3", func(t *testing.T) {
		address, credentials := startS3(t)
		throughArchive(t, address, credentials)
	})
}

func TestNodeWithoutAnalyticsRelaysTheStatistics(t *testing.T) {
	t.Parallel()
	listeners := clusterListeners(t)
	edge := harness.StartNode(t, append(listeners, "--name", "edge", "--no-analytics")...)
	edge.Apply(yearCatalog)
	passphrase := "--passphrase-file=" + writeTemp(t, "passphrase", "correct horse battery\n")

	// describe returns what a backup with these flags has, when it is piped to restore.
	describe := func(flags ...string) string {
		file := edge.Run(append([]string{"backup", "-", passphrase}, flags...)...)
		out, err := edge.TryWithInput(file, "restore", "-", "--dry-run", passphrase)
		require.NoError(t, err)
		return out
	}
	if got := describe("--no-require-statistics"); !strings.Contains(got, "statistics: none") {
		t.Errorf("without an analytics node:\n%s", got)
	}
	dir := t.TempDir()
	for _, name := range []string{"night-1", "night-2"} {
		_, err := edge.Try("backup", filepath.Join(dir, name), passphrase)
		assert.ErrorContains(t, err, "the statistics can't be copied")
	}
	left, _ := filepath.Glob(filepath.Join(dir, "*"))
	assert.Equal(t, []string{filepath.Join(dir, "night-2.incomplete")}, left, "files left by failed backups")

	store := harness.StartNode(t, append(clusterListeners(t), "--name", "store", "--join", listeners[1], "--cluster-key-file", filepath.Join(edge.Dir, "cluster.key"))...)
	edge.Get("GET", "get.acme.test", "/dl/1.0/linux.tgz")
	harness.WaitFor(t, "the download to be stored", func() error {
		rows, err := edge.TrySQL("FROM downloads")
		if err == nil && len(rows) != 1 {
			return fmt.Errorf("%d downloads; %s", len(rows), store.Log())
		}
		return err
	})
	got := describe()
	assert.Contains(t, got, "1 download and 1 event", "with an analytics node")
	assert.NotContains(t, got, "salt: none", "with an analytics node")

	got = describe("--catalog-only", "--no-salt")
	assert.Contains(t, got, "statistics: none", "without statistics and salt")
	assert.Contains(t, got, "salt: none", "without statistics and salt")

	edge.Run("backup", filepath.Join(store.Dir, "inside"), passphrase)
	if _, err := os.Stat(filepath.Join(edge.Dir, "last-backup-of-statistics-on-same-disk")); err != nil {
		t.Errorf("a file on the disk of the analytics node isn't recorded as such: %v", err)
	}
}

// A node records requests of many kinds. Each of its exports is imported into a node that has the same catalog file.
func TestOwnExportsComeBackAsTheyWere(t *testing.T) {
	t.Parallel()
	original := harness.StartNodeWith(t, harness.NodeOptions{Env: []string{"TALLYGATE_ADMIN_TOKEN=" + backupToken}})
	original.Apply(yearCatalog)
	const file = "/dl/1.0/rocket-linux-arm64.tgz"
	original.Get("GET", "get.acme.test", file+"?utm_source=blog", "User-Agent", `pip/24.0 {"ci":true,"cpu":"aarch64","system":{"name":"Linux"}}`)
	original.Get("GET", "get.acme.test", file, "User-Agent", "Mozilla/5.0 (X11; Linux x86_64; rv:130.0) Gecko/20100101 Firefox/130.0", "Referer", "https://acme.test/ü")
	original.Get("GET", "get.acme.test", file, "User-Agent", "Googlebot/2.1 (+http://www.google.com/bot.html)")
	original.Get("GET", "get.acme.test", file, "Range", "bytes=500000-")
	original.Get("HEAD", "get.acme.test", file)
	original.Get("GET", "get.acme.test", file+".sha256")
	var many []string
	for i := range 120 {
		many = append(many, fmt.Sprintf("v%d=%d", i, i))
	}
	original.Get("GET", "get.acme.test", "/events?"+strings.Join(many, "&"))
	const pull = `{"$time":%d,"$package":"skates","$version":"1.0","$remote_address":"198.51.100.7","$user_agent":"docker/27.0.1 os/linux arch/arm64"}` + "\n"
	now := time.Now().Unix()
	original.Run("import", writeTemp(t, "pulls", fmt.Sprintf(pull+pull, now-10, now-9)), "--owner", "acme")
	original.AwaitEvents()

	const rows = "SELECT * EXCLUDE (unique_id, package_id) FROM events ORDER BY id"
	want := fmt.Sprint(original.SQL(rows))
	if reasons := original.Count("SELECT count(DISTINCT uncounted)::INTEGER FROM events"); reasons != 5 {
		t.Fatalf("rows don't count for %d reasons, want 5: %s", reasons, want)
	}

	day := time.Now().UTC()
	export := "/v2/packages/acme/events?start_date=" + day.AddDate(0, 0, -1).Format(time.DateOnly) + "&end_date=" + day.Format(time.DateOnly) + "&format="
	files := map[string][]string{
		"Parquet":         {adminGet(t, original, export+"parquet")},
		"JSON lines":      {adminGet(t, original, export+"ndjson")},
		"the view events": {original.Run("sql", "--format", "parquet", "FROM events")},
	}
	archive := t.TempDir()
	restartWith(original, "--archive-url", archive)
	awaitRound(t, original)
	days, _ := filepath.Glob(filepath.Join(archive, "_recent", "*", "*", "*.parquet"))
	for _, path := range days {
		content, _ := os.ReadFile(path)
		files["the archive"] = append(files["the archive"], string(content))
	}

	for name, contents := range files {
		t.Run(name, func(t *testing.T) {
			if name == "the view events" || name == "the archive" {
				harness.Long(t, "imports Parquet from another source")
			}

			n := harness.StartNode(t)
			n.Apply(yearCatalog)

			for _, content := range contents {
				n.Run("import", writeTemp(t, "export", content), "--owner", "acme")
				_, err := n.TryWithInput(content, "import", "-", "--owner", "acme")
				assert.NoError(t, err)
			}
			if got := fmt.Sprint(n.SQL(rows)); got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
		})
	}

	cut := writeTemp(t, "cut", files["Parquet"][0][:2000])
	_, err := original.Try("import", cut, "--owner", "acme")
	assert.ErrorContains(t, err, "Parquet file is incomplete or damaged", "a cut file")
}
