package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const emptyRefusal = "refusing to create an empty cluster"

// archivedNode returns a running node whose archive has one download.
func archivedNode(t *testing.T, args ...string) *harness.Node {
	t.Helper()
	n := harness.StartNode(t)
	n.Apply(yearCatalog)
	n.Get("GET", "get.acme.test", "/dl/1.0/linux.tgz")
	n.AwaitEvents()

	restartWith(n, args...)
	awaitRound(t, n)
	return n
}

// advisedRestores returns the commands that a node prints when it refuses to start. It must do so each time.
func advisedRestores(t *testing.T, opts harness.NodeOptions, want int) (commands []string) {
	t.Helper()
	for range 2 {
		said := harness.ExpectRefusal(t, opts)
		commands = regexp.MustCompile(`tallygate restore .*`).FindAllString(said, -1)
		require.Contains(t, said, emptyRefusal)
		require.Len(t, commands, want, "restore commands in the refusal:\n%s", said)
	}
	return commands
}

// runAsPrinted runs a command in a shell.
func runAsPrinted(t *testing.T, command string) {
	t.Helper()
	out, err := exec.Command("sh", "-c", `tallygate() { "$0" "$@"; }; `+command, harness.Binary()).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
}

// expectContinued checks that a node has the download and the URL of [archivedNode], and writes the archive once it is resumed.
func expectContinued(t *testing.T, n *harness.Node) {
	t.Helper()
	if got := n.Count("SELECT count(*)::INTEGER FROM downloads"); got != 1 {
		t.Errorf("got %d downloads, want 1", got)
	}
	if got := n.Get("HEAD", "get.acme.test", "/dl/1.0/linux.tgz").StatusCode; got/100 != 3 {
		t.Errorf("the URL gives %d, want a redirect", got)
	}
	n.Run("safeguards", "resume")
	awaitRound(t, n)
	n.Stop()
}

func TestNodeWithoutItsVolumeIsRestoredAsAdvised(t *testing.T) {
	t.Parallel()
	passphrase := "--archive-passphrase-file=" + writeTemp(t, "pass phrase", "correct horse battery\n")
	lose := func(t *testing.T, args ...string) harness.NodeOptions {
		archivedNode(t, append(args, passphrase)...).Stop()
		return harness.NodeOptions{Dir: t.TempDir(), Args: append(args, passphrase)}
	}
	follow := func(t *testing.T, empty harness.NodeOptions) {
		runAsPrinted(t, advisedRestores(t, empty, 1)[0])
		expectContinued(t, harness.StartNodeWith(t, empty))
	}

	t.Run("from a directory", func(t *testing.T) {
		follow(t, lose(t, "--archive-url", filepath.Join(t.TempDir(), "Ann's archive")))
	})
	t.Run("from a bucket", func(t *testing.T) {
		address, credentials := startS3(t)
		follow(t, lose(t, "--archive-url", address, credentials))
	})
	t.Run("after a first start that failed", func(t *testing.T) {
		harness.Long(t, "starts six nodes")
		empty := lose(t, "--archive-url", t.TempDir())

		// A file in place of the catalog's folder ends the start after it has created the keys.
		obstacle := filepath.Join(empty.Dir, "replica")
		require.NoError(t, os.WriteFile(obstacle, nil, 0o600))
		harness.ExpectRefusal(t, harness.NodeOptions{Dir: empty.Dir})
		require.NoError(t, os.Remove(obstacle))

		follow(t, empty)
	})
}

func TestAdviceForAnArchiveWithoutACatalog(t *testing.T) {
	harness.Long(t, "restores three times")
	t.Parallel()
	archive, file := t.TempDir(), filepath.Join(t.TempDir(), "backup")
	passphrase := writeTemp(t, "passphrase", "correct horse battery\n")
	fillIn := strings.NewReplacer("BACKUP_FILE", file, "PASSPHRASE_FILE", passphrase).Replace
	empty := harness.NodeOptions{Args: []string{"--archive-url", archive}}

	original := archivedNode(t, empty.Args...)
	original.Run("backup", file, "--passphrase-file", passphrase)
	original.Stop()

	t.Run("with a backup file", func(t *testing.T) {
		empty.Dir = t.TempDir()
		for _, command := range advisedRestores(t, empty, 2) {
			runAsPrinted(t, fillIn(command))
		}
		expectContinued(t, harness.StartNodeWith(t, empty))
	})
	t.Run("without a backup file", func(t *testing.T) {
		empty.Dir = t.TempDir()
		runAsPrinted(t, advisedRestores(t, empty, 2)[1])
		n := harness.StartNodeWith(t, empty)
		n.Apply(yearCatalog)
		expectContinued(t, n)
	})
	t.Run("without the archive's list", func(t *testing.T) {
		empty.Dir = t.TempDir()
		require.NoError(t, os.RemoveAll(filepath.Join(archive, "_restore")))
		runAsPrinted(t, fillIn(advisedRestores(t, empty, 1)[0]))
		expectContinued(t, harness.StartNodeWith(t, empty))
	})
}

func TestEmptyNodesThatMayStart(t *testing.T) {
	t.Parallel()
	listeners, archive := clusterListeners(t), "--archive-url="+t.TempDir()
	first := harness.StartNode(t, append(listeners, "--name=first", archive)...)
	awaitRound(t, first)
	key := "--cluster-key-file=" + filepath.Join(first.Dir, "cluster.key")

	t.Run("one that begins anew as advised", func(t *testing.T) {
		noKeyYet := "--cluster-key-file=" + filepath.Join(t.TempDir(), "cluster.key")
		empty := harness.NodeOptions{Dir: t.TempDir(), Args: []string{noKeyYet, archive}}
		advisedRestores(t, empty, 2)

		empty.Args = []string{noKeyYet, "--archive-url", t.TempDir()}
		awaitRound(t, harness.StartNodeWith(t, empty))
	})
	t.Run("one that joins", func(t *testing.T) {
		awaitReadyz(t, harness.StartNode(t, "--name=second", "--join", listeners[1], key, archive), http.StatusOK)
	})
	t.Run("one that has the key, and waits for the members", func(t *testing.T) {
		awaitReadyz(t, harness.StartNode(t, key, archive), http.StatusServiceUnavailable)
	})
	t.Run("one with a manifest", func(t *testing.T) {
		awaitReadyz(t, harness.StartNode(t, archive, "--manifest", writeTemp(t, "manifest.json", `{"rules": []}`)), http.StatusOK)
	})
	t.Run("one whose archive hangs", func(t *testing.T) {
		harness.Long(t, "waits for a timeout")
		bucket := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
		t.Cleanup(bucket.Close)

		n := harness.StartNode(t, "--archive-url", bucket.URL+"/bucket?region=test")
		awaitReadyz(t, n, http.StatusOK)
		if !strings.Contains(n.Log(), "cannot check whether the archive belongs to another node") {
			t.Errorf("the log has no warning:\n%s", n.Log())
		}
	})
}

// awaitReadyz waits until /readyz responds with a status.
func awaitReadyz(t *testing.T, n *harness.Node, want int) {
	t.Helper()
	harness.WaitFor(t, fmt.Sprint("/readyz to respond with ", want), func() error {
		got, body := n.GetAdmin("/readyz")
		if got != want {
			return errors.New(body)
		}
		return nil
	})
}
