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
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// failFirstStart starts a new node while one of its addresses is taken.
func failFirstStart(t *testing.T, opts Options, taken string) {
	t.Helper()
	l, err := net.Listen("tcp", taken)
	require.NoError(t, err)
	defer l.Close()
	if _, err := tryStart(t, opts); err == nil || !strings.Contains(err.Error(), taken) {
		t.Fatalf("got %v, want an error about %s", err, taken)
	}
}

func TestFailedFirstStartCanBeRepeated(t *testing.T) {
	t.Parallel()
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
	t.Parallel()
	old := start(t, testOptions(t, "old"))
	old.write("acme")
	var file bytes.Buffer
	_, err := old.Backup(t.Context(), &file, BackupOptions{NoPassphrase: true})
	require.NoError(t, err)
	opts := testOptions(t, "n1")
	failFirstStart(t, opts, opts.GossipListen)
	_, err = Restore(RestoreOptions{
		Dir: opts.Dir, NodeID: opts.NodeID, Backup: &file, Replace: true, OldKeyFile: filepath.Join(old.opts.Dir, keyFileName),
	})
	require.NoError(t, err)
	opts.Join = []string{freeAddress(t)}
	n := start(t, opts)
	if n.View().Organization("acme") == nil {
		t.Error("the node lacks the organization of the backup")
	}
	n.write("later")
}

func TestFirstStartThatWasKilledWithinRaftsBootstrapCanBeRepeated(t *testing.T) {
	t.Parallel()
	opts := testOptions(t, "n1")
	failFirstStart(t, opts, opts.GossipListen)
	os.MkdirAll(filepath.Join(opts.Dir, "raft"), 0o700)
	s, err := raftboltdb.NewBoltStore(filepath.Join(opts.Dir, "raft", "state.db"))
	require.NoError(t, err)
	require.NoError(t, errors.Join(s.Set([]byte("TallygateNode"), []byte(opts.NodeID)), s.Set([]byte("TallygateOrigin"), []byte("bootstrap")),
		s.SetUint64([]byte("CurrentTerm"), 1), s.Close()))
	testwait.For(t, "a cluster", holds(start(t, opts).Known))
}

// Kubernetes does this to a volume each time it mounts one.
func TestNodeStartsAfterItsFilesBecameWritableForTheGroup(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	stopAll(n)
	if out, err := exec.Command("chmod", "-R", "ug+rw", n.opts.Dir).CombinedOutput(); err != nil {
		t.Fatal(err, string(out))
	}
	n = n.restart(nil)
	if n.ring.Certificate() == nil || n.ring.Authority() == nil {
		t.Error("the node ignores its certificate or the key of the authority")
	}
}

func TestNoNewKeyReplacesOneThatSecretsNeed(t *testing.T) {
	t.Parallel()
	opts := testOptions(t, "n1")
	stopAll(start(t, opts))
	require.NoError(t, os.Remove(filepath.Join(opts.Dir, keyFileName)))
	if _, err := tryStart(t, opts); err == nil || !strings.Contains(err.Error(), "secrets of the catalog") {
		t.Errorf("got %v, want a refusal that names the secrets", err)
	}
}

func TestKeyFileElsewhereAndKeysOfTheNode(t *testing.T) {
	t.Parallel()
	opts := testOptions(t, "n1")
	opts.KeyFile = filepath.Join(t.TempDir(), keyFileName)
	stopAll(start(t, opts))

	require.NoError(t, os.WriteFile(opts.KeyFile, []byte("damaged"), 0o600))
	stopAll(start(t, opts)) // with the copy in its data directory
	empty := testOptions(t, "n2")
	empty.KeyFile = opts.KeyFile
	if _, err := tryStart(t, empty); !errors.Is(err, keys.ErrKeyFile) {
		t.Errorf("without such a copy: %v", err)
	}

	require.NoError(t, os.RemoveAll(filepath.Join(opts.Dir, "keys")))
	if reason := awaitRefusal(t, opts); !strings.Contains(reason, "are missing or can't be read") {
		t.Errorf("without the node's keys: %s", reason)
	}
}

func TestFirstStartThatEndedBeforeTheCertificateCanBeRepeated(t *testing.T) {
	t.Parallel()
	opts := testOptions(t, "n1")
	interrupted := &Cluster{opts: opts}
	require.NoError(t, interrupted.newKeys())
	if n := start(t, opts); !n.Alone() || n.View().Cluster().ClusterID != interrupted.ring.Key().ClusterID {
		t.Errorf("the cluster is %+v", n.View().Cluster())
	}
}

func TestFailedRestoreChangesNothing(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	var file bytes.Buffer
	header, err := n.Backup(t.Context(), &file, BackupOptions{NoPassphrase: true})
	if err != nil || header.Build != "test" {
		t.Fatalf("got %+v, %v", header, err)
	}
	n.write("later")
	n.stop()
	for want, o := range map[string]RestoreOptions{
		"add --replace":        {Backup: bytes.NewReader(file.Bytes())},
		"backup":               {Replace: true, Backup: bytes.NewReader(file.Bytes()[:file.Len()-1])},
		"read the cluster key": {Replace: true, Backup: bytes.NewReader(file.Bytes()), OldKeyFile: filepath.Join(t.TempDir(), "missing")},
	} {
		o.Dir, o.NodeID = n.opts.Dir, n.ID()
		_, err := Restore(o)
		wantError(t, err, want)
	}
	if n.restart(nil).View().Organization("later") == nil {
		t.Error("the node lost a change")
	}
}
