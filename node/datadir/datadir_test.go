package datadir

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/keys/keystest"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestDirectoryOfARunningNodeIsNotChanged(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	lock, err := Lock(dir)
	if err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("others can read the directory: %v, %v", info, err)
	}
	_, second := Lock(dir)
	_, _, restore := Restore(dir, cluster.RestoreOptions{})
	_, recovery := Recover(dir, nil, nil)
	for name, err := range map[string]error{"second node": second, "restore": restore, "recovery": recovery} {
		if err == nil || !strings.Contains(err.Error(), "in use by another node") {
			t.Errorf("%s: got %v", name, err)
		}
	}
	lock.Close()
	// The second time shows that a failure releases the directory.
	for range 2 {
		if _, err := Recover(dir, nil, nil); err == nil || strings.Contains(err.Error(), "in use") {
			t.Errorf("recovery without a log: got %v", err)
		}
	}
}

func TestNodeIDIsNeverReplaced(t *testing.T) {
	dir := t.TempDir()
	first, err := NodeID(dir)
	if again, _ := NodeID(dir); err != nil || first == "" || again != first {
		t.Errorf("got %q and then %q, %v", first, again, err)
	}
	write(t, filepath.Join(dir, "node.id"), "")
	if id, err := NodeID(dir); err == nil || !strings.Contains(err.Error(), "restore the file") {
		t.Errorf("damaged file: got %q, %v", id, err)
	}
}

func TestHasAllEvents(t *testing.T) {
	dir := t.TempDir()
	for _, step := range []struct {
		file string
		want bool
	}{{"other", false}, {"events.duckdb", true}, {peers.IncompleteFile, false}} {
		if write(t, filepath.Join(dir, "analytics", step.file), ""); HasAllEvents(dir) != step.want {
			t.Errorf("with %s: got %t", step.file, !step.want)
		}
	}
}

func TestRestoreForgetsTheReadersOfTheOldCluster(t *testing.T) {
	dir := t.TempDir()
	readers := filepath.Join(dir, "spool", "readers.json")
	write(t, readers, "{}")
	var file bytes.Buffer
	salts := map[string][]byte{SaltAttachment + time.Now().UTC().Format("2006-01"): bytes.Repeat([]byte{7}, 32)}
	sealer := keys.NewSealer(keystest.New(t).Ring(t, "first", true))
	if _, err := backup.Write(&file, catalog.NewStore().View(), sealer, backup.Options{Passphrase: "correct horse battery", Now: time.Now(), Attachments: salts}); err != nil {
		t.Fatal(err)
	}
	if _, hasSalt, err := Restore(dir, cluster.RestoreOptions{Backup: &file, Passphrase: "correct horse battery"}); err != nil || !hasSalt {
		t.Errorf("got %v, has the month's salt: %t", err, hasSalt)
	}
	if _, err := os.Stat(readers); err == nil {
		t.Error("the spool still keeps events for the old nodes")
	}
}
