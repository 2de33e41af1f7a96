package e2e

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

const pairClient = "203.0.113.44"

// nodePair is a cluster of two. The survivor's settings name the voter, and a key file that is never updated.
type nodePair struct {
	t                       *testing.T
	voter, survivor         correctedNode
	voterSeed, survivorSeed string
}

func startNodePair(t *testing.T, survivorFlags ...string) *nodePair {
	t.Parallel()
	harness.Long(t, "restarts and recovers nodes")

	first, second := clusterListeners(t), clusterListeners(t)
	p := &nodePair{t: t, voterSeed: first[1], survivorSeed: second[1]}
	p.voter = correctedNode{harness.StartNode(t, append(first, "--name", "oslo")...), t}
	p.voter.Apply(correctionsCatalog)

	joining := []string{"--name", "lima", "--join", first[1], "--cluster-key-file", writeTemp(t, "cluster.key", p.voter.Run("key", "show"))}
	p.survivor = correctedNode{harness.StartNode(t, slices.Concat(second, joining, survivorFlags)...), t}
	p.awaitHealth("note: Changes and sign-in depend on oslo")
	harness.WaitFor(t, "the voter's saved address", func() error {
		_, err := os.Stat(filepath.Join(p.survivor.Dir, "peers.json"))
		return err
	})
	return p
}

func (p *nodePair) awaitHealth(want string) {
	p.t.Helper()
	harness.WaitFor(p.t, want, func() error {
		out, err := p.survivor.Try("health")
		if err == nil && !strings.Contains(out, want) {
			return fmt.Errorf("got %s", out)
		}
		return err
	})
}

// refuses checks that a command fails on the survivor.
func (p *nodePair) refuses(command, want string) {
	p.t.Helper()
	_, err := p.survivor.Try(strings.Fields(command)...)
	require.ErrorContains(p.t, err, want, command)
}

// recoverAndStart checks that the survivor accepts changes after a recovery.
func (p *nodePair) recoverAndStart() {
	p.t.Helper()
	assert.Contains(p.t, p.survivor.Run("recover", "--lost", "oslo"), "oslo must return with an empty data directory")
	p.survivor.Start()
	p.survivor.Run("update", "package", "acme/rocket", "website=https://acme.test")
}

// addNode starts an empty node with the key that the survivor shows.
func (p *nodePair) addNode(flags ...string) correctedNode {
	joining := []string{"--join", p.survivorSeed, "--cluster-key-file", writeTemp(p.t, "cluster.key", p.survivor.Run("key", "show"))}
	return correctedNode{harness.StartNode(p.t, slices.Concat(flags, joining)...), p.t}
}

// useCopy gives the stopped survivor a copy of a data directory.
func (p *nodePair) useCopy(from, to string) {
	harness.Command(p.t, "cp", "-a", from+"/.", to)
	p.survivor.Dir = to
	p.survivor.ChangeOptions(func(o *harness.NodeOptions) { o.Dir = to })
}

func TestSurvivorOfTwoKeepsWhatItServed(t *testing.T) {
	p := startNodePair(t)
	p.survivor.Stop()
	p.refuses("recover", "add --lost oslo")
	p.refuses("recover --lost oslo", "still running (oslo)")
	p.survivor.Start()
	p.refuses("recover --lost oslo", "in use")

	p.voter.download("/dl/1.0", pairClient, 3)
	p.survivor.awaitDownloads("rocket", 3)
	p.survivor.Run("update", "package", "acme/rocket", "website=https://acme.test")
	served := p.survivor.Catalog()

	p.voter.Kill()
	p.survivor.Get("GET", "get.acme.test", "/dl/1.0", "X-Forwarded-For", pairClient, "User-Agent", "curl/8.5.0")
	p.awaitHealth("`tallygate recover --lost oslo`")
	p.refuses("user create sam", "`tallygate recover --lost oslo`")
	p.survivor.Kill()

	p.recoverAndStart()
	if got := p.survivor.Catalog(); got != served {
		t.Errorf("got the catalog\n%s\nwant\n%s", got, served)
	}
	p.survivor.download("/dl/1.0", pairClient, 1)
	p.survivor.awaitDownloads("rocket", 5)
	if got := p.survivor.Count("select count(distinct origin_id)::INTEGER from events"); got != 1 {
		t.Errorf("one client counts as %d visitors", got)
	}
	if noted, _ := filepath.Glob(filepath.Join(p.survivor.Dir, "last-backup*")); len(noted) > 0 {
		t.Errorf("the recovery counts as a backup: %s", noted)
	}

	p.voter.Start()
	p.awaitHealth("If oslo runs with its old data, stop it")
	p.voter.Stop()

	returned := p.addNode(p.voter.Options().Args...)
	p.awaitHealth("depend on lima")
	returned.Run("user", "create", "sam")
	returned.awaitDownloads("rocket", 5)
}

func TestSurvivorWithoutVoteAndAnalyticsKeepsItsSpool(t *testing.T) {
	p := startNodePair(t, "--voter", "never", "--no-analytics")
	p.voter.Kill()
	p.survivor.Get("GET", "get.acme.test", "/dl/1.0", "User-Agent", "curl/8.5.0")
	p.survivor.Stop()

	p.recoverAndStart()
	p.addNode("--name", "pune").awaitDownloads("rocket", 1)

	// The old voter is also noticed after the cluster has grown.
	p.voter.Start()
	p.awaitHealth("recovered without oslo")
	p.awaitHealth("Another cluster was detected by lima")
}

func TestSurvivorGetsOlderEventsBackAsRecoverAdvises(t *testing.T) {
	edgeFlags := []string{"--voter=never", "--no-analytics"}
	p := startNodePair(t, edgeFlags...)
	p.voter.download("/dl/1.0", pairClient, 3)
	p.survivor.Run("user", "create", "sam") // so that it has all earlier changes

	// A new store is complete once it has asked all members. Otherwise, its backup fails while one of them is down.
	harness.WaitFor(t, "the voter's store to be complete", func() error {
		out, err := p.voter.Try("members")
		if err == nil && !strings.Contains(out, " complete") {
			return fmt.Errorf("got %s", out)
		}
		return err
	})
	p.voter.Kill()
	p.survivor.Stop()

	out := p.survivor.Run("recover", "--lost", "oslo")
	for _, want := range []string{"Older events are missing", "move its data directory aside", "--voter never, remove that", "may still work"} {
		if !strings.Contains(out, want) {
			t.Errorf("output of recover: got %s, want it to contain %q", out, want)
		}
	}

	file, passphrase := filepath.Join(t.TempDir(), "backup"), writeTemp(t, "passphrase", "seven herons cross the fjord")
	p.voter.Start()
	p.voter.awaitDownloads("rocket", 3)
	p.voter.Run("backup", file, "--passphrase-file", passphrase)
	p.voter.Kill()

	p.survivor.Run("restore", file, "--statistics-only", "--passphrase-file", passphrase)
	p.survivor.ChangeOptions(func(o *harness.NodeOptions) {
		o.Args = slices.DeleteFunc(o.Args, func(arg string) bool { return slices.Contains(edgeFlags, arg) })
	})
	p.survivor.Start()
	p.survivor.awaitDownloads("rocket", 3)
}

func TestRecoverRefusesANonVoterOfThree(t *testing.T) {
	p := startNodePair(t, "--voter", "never", "--no-analytics")
	p.addNode("--name", "pune", "--no-analytics")
	p.awaitHealth("when three nodes vote")
	p.voter.Kill()
	p.survivor.Stop()

	p.refuses("recover --lost oslo,pune", "`tallygate restore`")
}

func TestRecoverNeedsTheAddressOfTheVoter(t *testing.T) {
	p := startNodePair(t, "--no-analytics")
	p.survivor.Stop()
	require.NoError(t, os.Remove(filepath.Join(p.survivor.Dir, "peers.json")))

	p.refuses("recover --lost oslo", "add --join")
	p.refuses("recover --lost oslo --join "+p.voterSeed, "still running (oslo)")
}

func TestKilledRecoveryCanBeRepeated(t *testing.T) {
	harness.Needs(t, "strace")
	p := startNodePair(t)
	p.survivor.download("/dl/1.0", pairClient, 2)
	p.voter.Kill()
	p.survivor.Stop()
	original := p.survivor.Dir

	// killAt kills a recovery when it is about to rename or delete a file.
	killAt := func(call, file string) {
		p.useCopy(original, t.TempDir())
		dir := p.survivor.Dir
		out, err := exec.CommandContext(t.Context(), "strace", "-f", "-P", filepath.Join(dir, file), "-e", "inject=/^"+call+":signal=KILL",
			harness.Binary(), "recover", "--lost", "oslo", "--data-dir", dir).CombinedOutput()
		if !strings.Contains(string(out), "killed by SIGKILL") {
			t.Fatalf("not killed at %s %s: %v\n%s", call, file, err, out)
		}
	}

	for _, file := range []string{"recover.tmp/catalog.backup", "restoring", "keys", "cluster.key", "replica", "lost-voter", "keys/node.crt", "analytics/succession.json"} {
		t.Log("killed before renaming", file)
		killAt("rename", file)
		p.recoverAndStart()
		p.survivor.awaitDownloads("rocket", 2)
		p.survivor.Kill()
	}

	killAt("unlink", "restoring")
	if log := harness.ExpectRefusal(t, p.survivor.Options()); !strings.Contains(log, "run `tallygate recover` again") {
		t.Errorf("the start doesn't name the remedy: %s", log)
	}
	p.voter.Start()
	p.refuses("recover --lost oslo", "still running (oslo)")
	p.voter.Kill()

	p.survivor.Run("recover", "--lost", "oslo")
	key := p.survivor.Run("key", "show")
	p.recoverAndStart()
	if p.survivor.Run("key", "show") != key {
		t.Error("repeating a finished recovery has replaced the key")
	}
}

func TestRecoveryByRootOnAFullDisk(t *testing.T) {
	disk := harness.SmallDisk(t, "64m")
	p := startNodePair(t)
	p.voter.Kill()
	p.survivor.Stop()
	p.useCopy(p.survivor.Dir, disk)

	const owner = 4711
	harness.Command(t, "chown", "-R", fmt.Sprint(owner), disk)
	free := harness.FillDisk(t, disk)
	p.refuses("recover --lost oslo", "the disk is full")
	free()
	p.survivor.Run("recover", "--lost", "oslo")

	err := filepath.Walk(disk, func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Sys().(*syscall.Stat_t).Uid != owner {
			t.Errorf("%s doesn't belong to the owner of the data directory", path)
		}
		return err
	})
	require.NoError(t, err)

	harness.Command(t, "chown", "-R", "0", disk)
	p.recoverAndStart()
}
