package e2e

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

func TestACopyTouchesNothingUntilItIsResumed(t *testing.T) {
	t.Parallel()
	var posts atomic.Int64
	chat := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { posts.Add(1) }))
	t.Cleanup(chat.Close)

	dir := t.TempDir()
	archive, export := filepath.Join(dir, "archive"), filepath.Join(dir, "export")
	flags := []string{"--archive-url", archive, "--export-to", export}
	awaitFile := func(pattern string) (content string) {
		harness.WaitFor(t, pattern, func() error {
			names, _ := filepath.Glob(pattern)
			if len(names) == 0 {
				return errors.New("no such file")
			}
			data, err := os.ReadFile(names[0])
			content = string(data)
			return err
		})
		return content
	}

	original := harness.StartNode(t)
	original.Apply(`
organizations: [{name: wind}]
packages: [{owner: wind, name: kite, type: file, domains: [get.wind.test], incoming_path: "/dl/{version}", outgoing_url: "https://origin.example/{version}"}]
`)
	_, err := original.TryWithInput(chat.URL, "notifications", "create", "--owner", "wind", "--channel", "webhook", "--webhook-stdin")
	require.NoError(t, err)
	backup := filepath.Join(dir, "backup")
	original.Run("backup", backup, "--no-passphrase")
	original.Get("GET", "get.wind.test", "/dl/1.0")
	original.AwaitEvents()
	original.Stop()
	original = harness.StartNodeWith(t, harness.NodeOptions{Dir: original.Dir, Args: flags})
	awaitFile(filepath.Join(archive, "_tallygate.json"))
	recent := filepath.Join("owner=wind", "*", "events.parquet")
	exported := awaitFile(filepath.Join(export, "_recent", recent))
	original.Stop()
	claim := awaitFile(filepath.Join(archive, "_tallygate.json"))
	postsBefore := posts.Load()

	restored := &harness.Node{Dir: t.TempDir()}
	_, err = restored.Try("restore", backup, "--old-key-file", filepath.Join(original.Dir, "cluster.key"))
	require.NoError(t, err)
	restored = harness.StartNodeWith(t, harness.NodeOptions{Dir: restored.Dir, Args: flags})
	restored.Get("GET", "get.wind.test", "/dl/2.0")
	restored.AwaitEvents()
	restored.Run("withdraw", "wind/kite", "2.0", "--reason", "A drill", "--yes")
	health, _ := restored.Try("health", "-o", "json") // fails for a critical problem
	assert.Regexp(t, `"kind": "safeguards-paused",\s+"severity": "critical"`, health)
	restored.Stop()

	assert.Equal(t, claim, awaitFile(filepath.Join(archive, "_tallygate.json")))
	assert.Equal(t, exported, awaitFile(filepath.Join(export, "_recent", recent)))
	assert.Equal(t, postsBefore, posts.Load(), "messages")

	restored = harness.StartNodeWith(t, harness.NodeOptions{Dir: restored.Dir, Args: flags})
	restored.Run("safeguards", "resume")
	assert.Equal(t, exported, awaitFile(filepath.Join(export, "_set-aside", "*", recent)))
	harness.WaitFor(t, "the archive to be taken over", func() error {
		if awaitFile(filepath.Join(archive, "_tallygate.json")) == claim {
			return errors.New("it has the original's claim")
		}
		return nil
	})
}

func TestTheExportKeepsTheRowsOfALostDatabase(t *testing.T) {
	t.Parallel()
	export := t.TempDir()
	awaitFile := func(pattern ...string) {
		harness.WaitFor(t, filepath.Join(pattern...), func() error {
			if names, _ := filepath.Glob(filepath.Join(export, filepath.Join(pattern...), "owner=wind", "*", "events.parquet")); len(names) == 0 {
				return errors.New("no such file")
			}
			return nil
		})
	}

	n := harness.StartNode(t)
	n.Apply(`
organizations: [{name: wind}]
packages: [{owner: wind, name: kite, type: file, domains: [get.wind.test], incoming_path: "/dl/{version}", outgoing_url: "https://origin.example/{version}"}]
`)
	n.Get("GET", "get.wind.test", "/dl/1.0")
	n.AwaitEvents()
	n.Stop()
	options := harness.NodeOptions{Dir: n.Dir, Args: []string{"--export-to", export}}
	n = harness.StartNodeWith(t, options)
	awaitFile("_recent")
	n.Stop()

	require.NoError(t, errors.Join(os.RemoveAll(filepath.Join(n.Dir, "analytics")), os.RemoveAll(filepath.Join(n.Dir, "spool"))))
	harness.StartNodeWith(t, options)
	awaitFile("_set-aside", "*")
}
