package cluster

import (
	"bytes"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

// failFirstStart starts a new node while one of its addresses is taken.
func failFirstStart(t *testing.T, opts Options, taken string) {
	t.Helper()
	l, err := net.Listen("tcp", taken)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if _, err := tryStart(t, opts); err == nil || !strings.Contains(err.Error(), taken) {
		t.Fatalf("got %v, want an error about %s", err, taken)
	}
}

func TestFailedFirstStartCanBeRepeated(t *testing.T) {
	opts := testOptions(t, "n1")
	failFirstStart(t, opts, opts.GossipListen)
	failFirstStart(t, opts, opts.ClusterListen)

	joining := opts
	joining.Join = []string{freeAddress(t)}
	if reason := awaitRefusal(t, joining); !strings.Contains(reason, "without --join") || !strings.Contains(reason, "empty --data-dir") {
		t.Errorf("the reason lacks a remedy: %s", reason)
	}

	n := start(t, opts)
	if !n.Alone() || exists(n.creatingPath()) {
		t.Fatalf("the cluster is unfinished: %v", n.Leaderless())
	}
	n.write("acme")
}

func TestBackupIsRestoredAfterAFailedFirstStart(t *testing.T) {
	old := start(t, testOptions(t, "old"))
	old.write("acme")
	var file bytes.Buffer
	if _, err := old.Backup(t.Context(), &file, BackupOptions{NoPassphrase: true}); err != nil {
		t.Fatal(err)
	}
	opts := testOptions(t, "n1")
	failFirstStart(t, opts, opts.GossipListen)
	if _, err := Restore(RestoreOptions{
		Dir: opts.Dir, NodeID: opts.NodeID, Backup: &file, Replace: true, OldKeyFile: filepath.Join(old.opts.Dir, keyFileName),
	}); err != nil {
		t.Fatal(err)
	}
	opts.Join = []string{freeAddress(t)}
	n := start(t, opts)
	if n.View().Organization("acme") == nil {
		t.Error("the node lacks the organization of the backup")
	}
	n.write("later")
}

func TestFirstStartThatWasKilledWithinRaftsBootstrapCanBeRepeated(t *testing.T) {
	opts := testOptions(t, "n1")
	failFirstStart(t, opts, opts.GossipListen)
	os.MkdirAll(filepath.Join(opts.Dir, "raft"), 0o700)
	s, err := raftboltdb.NewBoltStore(filepath.Join(opts.Dir, "raft", "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(s.Set([]byte("TallygateNode"), []byte(opts.NodeID)), s.Set([]byte("TallygateOrigin"), []byte("bootstrap")),
		s.SetUint64([]byte("CurrentTerm"), 1), s.Close()); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a cluster", holds(start(t, opts).Known))
}

// Kubernetes does this to a volume each time it mounts one.
func TestNodeStartsAfterItsFilesBecameWritableForTheGroup(t *testing.T) {
	n := start(t, testOptions(t, "n1"))
	stopAll(n)
	if out, err := exec.Command("chmod", "-R", "ug+rw", n.opts.Dir).CombinedOutput(); err != nil {
		t.Fatal(err, string(out))
	}
	if n = n.restart(nil); n.ring.Certificate() == nil || n.ring.Authority() == nil {
		t.Error("the node ignores its certificate or the key of the authority")
	}
}

func TestNoNewKeyReplacesOneThatSecretsNeed(t *testing.T) {
	opts := testOptions(t, "n1")
	stopAll(start(t, opts))
	if err := os.Remove(filepath.Join(opts.Dir, keyFileName)); err != nil {
		t.Fatal(err)
	}
	if _, err := tryStart(t, opts); err == nil || !strings.Contains(err.Error(), "secrets of the catalog") {
		t.Errorf("got %v, want a refusal that names the secrets", err)
	}
}
