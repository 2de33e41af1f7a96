package cluster

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/testwait"
)

// failFirstStart starts a new node while one of its addresses is taken.
func failFirstStart(t *testing.T, opts Options, taken string) {
	t.Helper()
	l, err := listen(taken)
	require.NoError(t, err)
	defer l.Close()

	_, err = tryStart(t, opts)
	require.ErrorContains(t, err, taken, "start while an address is taken")
}

func TestFailedFirstStartCanBeRepeated(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		opts := testOptions(t, "n1")
		failFirstStart(t, opts, opts.GossipListen)
		failFirstStart(t, opts, opts.ClusterListen)

		joining := opts
		joining.Join = []string{loopback.FreeAddress()}
		reason := awaitRefusal(t, joining)
		assert.Contains(t, reason, "without --join", "remedy for an unfinished first start")
		assert.Contains(t, reason, "empty --data-dir", "remedy for an unfinished first start")

		n := start(t, opts)
		if !n.Alone() {
			t.Fatalf("the cluster is unfinished: %v", n.Leaderless())
		}
		require.NoFileExists(t, n.creatingPath(), "marker of an unfinished cluster")

		n.write("acme")
	})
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
	opts.Join = []string{loopback.FreeAddress()}
	n := start(t, opts)
	if n.View().Organization("acme") == nil {
		t.Error("the node lacks the organization of the backup")
	}
	n.write("later")
}

func TestFirstStartThatWasKilledWithinRaftsBootstrapCanBeRepeated(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
		opts := testOptions(t, "n1")
		failFirstStart(t, opts, opts.GossipListen)
		os.MkdirAll(filepath.Join(opts.Dir, "raft"), 0o700)
		s, err := raftboltdb.NewBoltStore(filepath.Join(opts.Dir, "raft", "state.db"))
		require.NoError(t, err)
		require.NoError(t, errors.Join(s.Set([]byte("TallygateNode"), []byte(opts.NodeID)), s.Set([]byte("TallygateOrigin"), []byte("bootstrap")),
			s.SetUint64([]byte("CurrentTerm"), 1), s.Close()))
		testwait.Until(t, "a cluster", start(t, opts).Known)
	})
}

// Kubernetes does this to a volume each time it mounts one.
func TestNodeStartsAfterItsFilesBecameWritableForTheGroup(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	stopAll(n)
	out, err := exec.Command("chmod", "-R", "ug+rw", n.opts.Dir).CombinedOutput()
	require.NoError(t, err, "chmod: %s", out)

	n = n.restart(nil)
	assert.NotNil(t, n.ring.Certificate(), "the node's certificate")
	assert.NotNil(t, n.ring.Authority(), "key of the authority")
}

func TestNoNewKeyReplacesOneThatSecretsNeed(t *testing.T) {
	t.Parallel()
	opts := testOptions(t, "n1")
	stopAll(start(t, opts))
	require.NoError(t, os.Remove(filepath.Join(opts.Dir, keyFileName)))

	_, err := tryStart(t, opts)
	assert.ErrorContains(t, err, "secrets of the catalog", "start without the key file")
}

func TestKeyFileElsewhereAndKeysOfTheNode(t *testing.T) {
	t.Parallel()
	testwait.Simulate(t, func(t *testing.T) {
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
	})
}

func TestFirstStartThatEndedBeforeTheCertificateCanBeRepeated(t *testing.T) {
	t.Parallel()
	opts := testOptions(t, "n1")
	interrupted := &Cluster{opts: opts}
	require.NoError(t, interrupted.newKeys())

	n := start(t, opts)
	assert.True(t, n.Alone(), "the repeated start must create a cluster of one")
	assert.Equal(t, interrupted.ring.Key().ClusterID, n.View().Cluster().ClusterID, "the cluster ID must come from the existing key")
}

func TestFailedRestoreChangesNothing(t *testing.T) {
	t.Parallel()
	n := start(t, testOptions(t, "n1"))
	var file bytes.Buffer
	header, err := n.Backup(t.Context(), &file, BackupOptions{NoPassphrase: true})
	require.NoError(t, err)
	require.Equal(t, "test", header.Build, "Build")

	n.write("later")
	n.stop()
	for want, o := range map[string]RestoreOptions{
		"add --replace":        {Backup: bytes.NewReader(file.Bytes())},
		"backup":               {Replace: true, Backup: bytes.NewReader(file.Bytes()[:file.Len()-1])},
		"read the cluster key": {Replace: true, Backup: bytes.NewReader(file.Bytes()), OldKeyFile: filepath.Join(t.TempDir(), "missing")},
	} {
		o.Dir, o.NodeID = n.opts.Dir, n.ID()
		_, err := Restore(o)
		assert.ErrorContains(t, err, want)
	}
	if n.restart(nil).View().Organization("later") == nil {
		t.Error("the node lost a change")
	}
}
