package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// newServer got its URLs from the catalog file after the old server was lost.
type newServer struct {
	correctedNode
	passphrase                 string
	backup, catalogBackup, old string   // of the old server; old is its archive
	histories                  []string // files that both servers have imported
}

const (
	joinClient = "203.0.113.31"
	joinedNote = "joined the histories of acme/rocket"

	// The old server has served 4 and the new one 2. Both have imported the same 9.
	joinedDownloads = 15
)

func startNewServer(t *testing.T) *newServer {
	t.Parallel()
	harness.Long(t, "restarts and restores nodes")

	dir := t.TempDir()
	harness.Command(t, "tar", "-x", "-C", dir, "-f", writeTemp(t, "old.tar", filesOfOldServer(t)))

	s := serverWithFilesIn(dir)
	s.serve(t, 2)
	return s
}

func serverWithFilesIn(dir string) *newServer {
	return &newServer{
		passphrase:    filepath.Join(dir, "passphrase"),
		backup:        filepath.Join(dir, "full.backup"),
		catalogBackup: filepath.Join(dir, "catalog.backup"),
		old:           filepath.Join(dir, "archive"),
		histories:     []string{filepath.Join(dir, "access.log"), filepath.Join(dir, "events.ndjson"), filepath.Join(dir, "events.csv")},
	}
}

var oldServer struct {
	mu    sync.Mutex // guards files
	files string
}

// filesOfOldServer returns a tar file with all that is left of the old server. That server runs only for the first caller.
func filesOfOldServer(t *testing.T) string {
	oldServer.mu.Lock()
	defer oldServer.mu.Unlock()
	if oldServer.files != "" {
		return oldServer.files
	}

	dir := t.TempDir()
	s := serverWithFilesIn(dir)
	require.NoError(t, os.WriteFile(s.passphrase, []byte("the server room is on fire"), 0o600))
	require.NoError(t, os.Mkdir(s.old, 0o700))
	for i, history := range historiesInEachFormat() {
		require.NoError(t, os.WriteFile(s.histories[i], []byte(history), 0o600))
	}

	s.serve(t, 4, "--archive-url", s.old, "--archive-passphrase-file", s.passphrase)
	s.Run("backup", s.backup, "--passphrase-file", s.passphrase)
	s.Run("backup", s.catalogBackup, "--passphrase-file", s.passphrase, "--catalog-only")
	s.updateArchive()
	s.Stop()

	oldServer.files = harness.Command(t, "tar", "-c", "-C", dir, "-f", "-", ".")
	return oldServer.files
}

// historiesInEachFormat returns an access log, JSON lines and a CSV table, with three downloads each.
func historiesInEachFormat() []string {
	var log, lines, table strings.Builder
	table.WriteString("id,time,version,user_agent\n")
	for i := range 3 {
		at := time.Now().UTC().AddDate(0, 0, -2).Add(time.Duration(i) * time.Minute)
		fmt.Fprintf(&log, `198.51.100.%d - - [%s] "GET /dl/1.0 HTTP/1.1" 200 90000 "-" "curl/8.5.0"`+"\n", i+1, at.Format("02/Jan/2006:15:04:05 -0700"))
		fmt.Fprintf(&lines, `{"$time": %q, "$version": "1.1", "$user_agent": "curl/8.5.0"}`+"\n", at.Format(time.RFC3339))
		fmt.Fprintf(&table, "row%d,%s,1.2,curl/8.5.0\n", i, at.Format(time.RFC3339))
	}
	return []string{log.String(), lines.String(), table.String()}
}

// serve starts a node with an empty data directory, and gives it the catalog, the histories and some downloads.
func (s *newServer) serve(t *testing.T, downloads int, flags ...string) {
	s.correctedNode = correctedNode{harness.StartNode(t, flags...), t}
	s.Apply(correctionsCatalog)
	s.importHistories()
	s.download("/dl/2.0?phone=555-0142", joinClient, downloads)
}

func (s *newServer) importHistories() {
	for _, file := range s.histories {
		s.Run("import", file, "--owner", "acme", "--package", "rocket")
	}
}

// updateArchive restarts the node, which then updates its archive.
func (s *newServer) updateArchive() {
	s.Stop()
	s.Start()
	harness.WaitFor(s.t, "the archive", func() error {
		var status struct {
			Recording struct {
				Store struct{ Bucket struct{ Updated time.Time } }
			}
		}
		err := s.Call("GET", "/v1/status", nil, &status)
		if err == nil && status.Recording.Store.Bucket.Updated.IsZero() {
			return errors.New("not updated yet")
		}
		return err
	})
}

// restore stops the node, restores a backup, and checks that the output has all parts. It returns the output.
func (s *newServer) restore(from, flag string, parts ...string) string {
	s.t.Helper()
	if s.Running() {
		s.Stop()
	}

	out, err := exec.CommandContext(s.t.Context(), harness.Binary(), "restore", from, flag, "--passphrase-file", s.passphrase, "--data-dir", s.Dir).CombinedOutput()
	require.NoError(s.t, err, "restore %s printed:\n%s", flag, out)
	for _, part := range parts {
		require.Contains(s.t, string(out), part, "output of restore %s", flag)
	}

	return string(out)
}

// startsWith starts the node, and checks that rocket shows all downloads that have its name.
func (s *newServer) startsWith(downloads int) {
	s.t.Helper()
	s.Start()
	s.AwaitEvents()
	s.awaitDownloads("rocket", downloads)
}

func TestJoinedHistoriesCountEachEventOnce(t *testing.T) {
	s := startNewServer(t)
	own := filepath.Join(t.TempDir(), "new.backup")
	s.Run("backup", own, "--passphrase-file", s.passphrase)

	s.restore(s.backup, "--replace", joinedNote+": moved 11 events")
	s.startsWith(joinedDownloads)
	s.importHistories()

	if out := s.restore(s.backup, "--replace"); strings.Contains(out, joinedNote) {
		t.Errorf("joined again:\n%s", out)
	}
	s.startsWith(joinedDownloads)

	// The new server's own backup has the former ID.
	s.restore(own, "--statistics-only")
	s.startsWith(joinedDownloads)
}

func TestHistoriesAreJoinedAfterTheStatisticsAlone(t *testing.T) {
	for name, sources := range map[string]func(*newServer) (statistics, catalog string){
		"file":         func(s *newServer) (string, string) { return s.backup, s.backup },
		"archive":      func(s *newServer) (string, string) { return s.old, s.old },
		"catalog only": func(s *newServer) (string, string) { return s.old, s.catalogBackup },
	} {
		t.Run(name, func(t *testing.T) {
			s := startNewServer(t)
			statistics, catalog := sources(s)

			s.restore(statistics, "--statistics-only", "acme/rocket doesn't show", "again with --replace")
			s.restore(catalog, "--replace", joinedNote+": moved 11 events")
			s.startsWith(joinedDownloads)
		})
	}
}

func TestJoinTakesTheSpoolAndTheErasuresAlong(t *testing.T) {
	s := startNewServer(t)
	s.Run("create", "erasure", "acme", "package=rocket", "variable=phone", "--yes")
	s.Run("create", "exclusion", "acme", "package=rocket", "query=version=2.0", "--yes")
	s.awaitDownloads("rocket", 9)

	// Without analytics, the download stays in the spool.
	s.Stop()
	usual := s.Options().Args
	s.ChangeOptions(func(o *harness.NodeOptions) { o.Args = append(slices.Clone(usual), "--no-analytics") })
	s.Start()
	s.Get("GET", "get.acme.test", "/dl/3.0", "User-Agent", "curl/8.5.0")
	s.ChangeOptions(func(o *harness.NodeOptions) { o.Args = usual })

	out := s.restore(s.old, "--replace", joinedNote+": moved 12 events", "phone stays erased from acme/rocket")
	changeDatabase(t, s.Node, "SELECT error('a row has the erased variable') FROM events_raw WHERE map_contains(variables, 'phone')")
	s.startsWith(joinedDownloads + 1)

	s.download("/dl/3.0?phone=555-0199", joinClient, 1)
	s.awaitRows(joinedDownloads+2, "variables['phone'] IS NULL")

	// The printed command excludes the version's downloads from both servers.
	_, command, _ := strings.Cut(out, "to keep its events out: tallygate ")
	command, _, _ = strings.Cut(command, "\n")
	s.prints(strings.ReplaceAll(command, "'", "") + " --yes")
	s.awaitDownloads("rocket", 11)
}

func TestInterruptedJoinCanBeRepeated(t *testing.T) {
	s := startNewServer(t)
	s.Stop()

	// A folder in the place of a file ends the restore after it has replaced the catalog: first before it installs the
	// statistics, and then afterwards.
	for _, name := range []string{"database.id", "succession.json"} {
		obstacle := filepath.Join(s.Dir, "analytics", name)
		require.NoError(t, errors.Join(os.RemoveAll(obstacle), os.MkdirAll(filepath.Join(obstacle, "full"), 0o700)))
		if _, err := s.Try("restore", s.backup, "--replace", "--passphrase-file", s.passphrase); err == nil {
			t.Fatalf("%s hasn't interrupted the restore", name)
		}

		_, err := os.Stat(filepath.Join(s.Dir, "restoring"))
		require.NoError(t, errors.Join(err, os.RemoveAll(obstacle)))
	}

	s.restore(s.backup, "--replace", joinedNote)
	s.startsWith(joinedDownloads)
}

func TestRenamedPackageIsNotJoinedWithTheNextHolderOfItsName(t *testing.T) {
	s := startNewServer(t)
	own := filepath.Join(t.TempDir(), "new.backup")
	s.Run("backup", own, "--passphrase-file", s.passphrase)

	s.Run("update", "package", "acme/rocket", "name=classic")
	s.Run("create", "package", "acme", "name=rocket", "type=file", "domains=get.acme.test", "incoming_path=/next", "outgoing_url=https://origin.example/next")
	s.download("/next", joinClient, 3)

	s.restore(own, "--replace", "acme/rocket is another package in the backup")
	s.Start()
	s.Run("update", "package", "acme/rocket", "name=classic")
	s.awaitDownloads("classic", 11)
	s.awaitRows(3, "package = 'rocket'")
}

// saveCatalog returns a backup of the running node's catalog.
func (s *newServer) saveCatalog() string {
	path := filepath.Join(s.t.TempDir(), "catalog.backup")
	s.Run("backup", path, "--passphrase-file", s.passphrase, "--catalog-only")
	return path
}

func (s *newServer) stopAndLose(folders ...string) {
	s.Stop()
	for _, name := range folders {
		require.NoError(s.t, os.RemoveAll(filepath.Join(s.Dir, name)))
	}
}

func TestJoinedHistoryFollowsASecondRestoreWithoutAStart(t *testing.T) {
	s := startNewServer(t)
	own := s.saveCatalog()

	s.restore(s.backup, "--replace", joinedNote, "emptied the spool", "make a new backup")
	s.restore(own, "--replace", joinedNote+": moved 15 events")
	s.startsWith(joinedDownloads)
}

func TestSpoolIsJoinedWithoutADatabase(t *testing.T) {
	s := startNewServer(t)
	s.stopAndLose("analytics")

	s.restore(s.catalogBackup, "--replace", joinedNote)
	s.restore(s.backup, "--statistics-only")
	s.startsWith(joinedDownloads)
}

func TestEventsThatCannotBeJoinedAreNamed(t *testing.T) {
	s := startNewServer(t)
	s.stopAndLose("raft", "replica")

	s.restore(s.catalogBackup, "--replace", "acme/rocket doesn't show")
	s.restore(s.backup, "--replace", "acme/rocket doesn't show")
}

func TestPackageIsJoinedWithItsDeletionInTheBackup(t *testing.T) {
	s := startNewServer(t)
	s.Run("delete", "package", "acme/rocket")
	deleted := filepath.Join(t.TempDir(), "deleted.backup")
	s.Run("backup", deleted, "--passphrase-file", s.passphrase)
	s.Stop()

	s.serve(t, 4)
	s.restore(deleted, "--replace", joinedNote, "acme/rocket is deleted in the backup")
	s.Start()
	s.Apply(correctionsCatalog)
	s.awaitDownloads("rocket", joinedDownloads)
}
