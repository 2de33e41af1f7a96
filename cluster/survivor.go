package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/durable"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/replication"
)

// A cluster of two has one voter. The other node has neither a log nor the authority's key, so it can't continue that cluster. It
// restores a backup of itself instead, which creates a new cluster.

// ErrNotSurvivor is returned for a node that votes, or whose cluster doesn't have two members.
var ErrNotSurvivor = errors.New("this node is not the non-voter of a cluster of two")

const (
	// survivorFolder holds the backup and a copy of the old keys until the node starts, so that a recovery can be repeated.
	survivorFolder = "recover.tmp"
	// survivorBackup is written last: if it exists, the folder is complete.
	survivorBackup = "catalog.backup"

	// lostVoterFileName is the name of a file with [RestoreOptions.LostVoter], until that node joins again.
	lostVoterFileName = "lost-voter"
)

// Survivor is the stopped non-voter of a cluster of two, as it was before its recovery.
type Survivor struct {
	Voter  *catalog.Node // the other member
	View   *catalog.View // the catalog that the survivor served last
	Sealer *keys.Sealer  // for the secrets of View

	BackupFile, KeyFile string // for [Restore]
	Restored            bool   // an earlier recovery has finished, and the node hasn't run since
}

// BackUpSurvivor checks that the voter of a cluster of two is lost, and saves a backup in the data directory of the other node. If
// the restore of that backup has begun, it reuses the backup instead of making another. Errors: [ErrNotSurvivor], a *[member.Refusal].
func BackUpSurvivor(o RecoverOptions) (*Survivor, error) {
	folder := filepath.Join(o.Dir, survivorFolder)
	s := &Survivor{BackupFile: filepath.Join(folder, survivorBackup), KeyFile: filepath.Join(folder, keyFileName)}

	restoring := exists(filepath.Join(o.Dir, restoringFileName))
	served := exists(filepath.Join(o.Dir, "replica")) // a restored node has none until it runs
	begun := exists(s.BackupFile) && (restoring || !served)
	s.Restored = begun && !restoring

	var err error
	keysDir := o.Dir
	switch {
	case begun:
		keysDir = folder
		s.View, err = catalogOfBackup(s.BackupFile)
	case restoring:
		err = interruptedRestore(o.Dir)
	case !served || o.mayVote():
		err = ErrNotSurvivor
	default:
		s.View, err = servedCatalog(o.Dir)
	}
	if err != nil {
		return nil, err
	}

	s.Voter = voterOfPair(s.View, o.NodeID)
	if s.Voter == nil {
		return nil, ErrNotSurvivor
	}
	ring, err := keys.OpenKeyring(keysDir, o.NodeID, nil, o.Logger)
	if err != nil {
		return nil, err
	}
	s.Sealer = keys.NewSealer(ring)

	if err := o.checkVoterIsLost(s.Voter, keysDir, begun); err != nil {
		return nil, err
	}
	if begun {
		return s, nil
	}
	if err := s.save(o.Dir, ring.Key()); err != nil {
		return nil, errors.Join(fmt.Errorf("back up the catalog: %w", err), removeSurvivorBackup(o.Dir))
	}
	return s, nil
}

// voterOfPair returns the other member if a cluster has two, and only that one votes. Otherwise it returns nil.
func voterOfPair(view *catalog.View, self string) *catalog.Node {
	var members []*catalog.Node
	for n := range view.Nodes() {
		if n.State == catalog.NodeMember {
			members = append(members, n)
		}
	}

	own := slices.IndexFunc(members, func(n *catalog.Node) bool { return n.ID == self })
	if len(members) != 2 || own < 0 {
		return nil
	}
	other := members[1-own]
	if members[own].Voter || !other.Voter {
		return nil
	}
	return other
}

// mayVote reports whether the node's log gives it a vote, or can't be read. It checks the log because the node's catalog may not
// show the vote yet.
func (o RecoverOptions) mayVote() bool {
	if !consensus.Exists(o.Dir) {
		return false
	}
	state, err := consensus.Inspect(o.Dir, o.NodeID, o.Logger)
	return err != nil || slices.ContainsFunc(state.Servers, func(s consensus.Server) bool { return s.ID == o.NodeID && s.Voter })
}

// servedCatalog returns the catalog that the stopped node last served. It refuses a damaged catalog, because the readable part
// may be far older.
func servedCatalog(dir string) (*catalog.View, error) {
	view, err := replication.ReadStored(dir)
	if err != nil {
		return nil, fmt.Errorf("read the catalog: %w. If it is damaged, run `tallygate restore --replace` with a backup, "+
			"or start the node once to keep what is readable, and recover again", err)
	}
	return view, nil
}

func catalogOfBackup(path string) (*catalog.View, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	b, err := backup.Read(f, "")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return b.View(), nil
}

// checkVoterIsLost returns a *[member.Refusal] unless the voter is listed as lost, and doesn't respond.
func (o RecoverOptions) checkVoterIsLost(voter *catalog.Node, keysDir string, begun bool) error {
	state := LogState{Names: map[string]string{voter.ID: voter.Name}}
	state.Voters = []string{voter.ID}
	if _, err := o.lostIDs(state); err != nil {
		return err
	}

	hasAddress := len(o.Join) > 0 || openPeers(o.Dir).get(voter.ID).Cluster != ""
	if !hasAddress {
		return &member.Refusal{Reason: fmt.Sprintf("cannot check whether %s is running, because this node hasn't saved its address; add --join with that address", voter.Name)}
	}

	running, unchecked := o.runningVoters(state, keysDir)
	if len(running) == 0 {
		return refuseUnchecked(unchecked)
	}

	rejoin := "start this node again, with a running member in its --join; if it was removed, move its data directory aside first"
	if begun {
		rejoin = "move this node's data directory aside, and let it join again"
	}
	return &member.Refusal{Reason: fmt.Sprintf("a voter is still running (%s), so there would be two conflicting clusters. To keep the cluster, %s. Otherwise stop the voter first",
		strings.Join(running, ", "), rejoin)}
}

// save fills the survivorFolder of a data directory. The backup needs no passphrase, because it stays next to its key.
func (s *Survivor) save(dir string, key *keys.Key) error {
	if err := removeSurvivorBackup(dir); err != nil {
		return err
	}
	if err := copyFiles(filepath.Join(dir, "keys"), filepath.Join(dir, survivorFolder, "keys")); err != nil {
		return err
	}
	if err := key.Write(s.KeyFile); err != nil {
		return err
	}

	var content bytes.Buffer
	if _, err := backup.Write(&content, s.View, s.Sealer, backup.Options{NoPassphrase: true, Now: time.Now()}); err != nil {
		return err
	}
	return errors.Join(durable.WriteFile(s.BackupFile, content.Bytes()), durable.SyncDir(dir))
}

// copyFiles durably copies the files of a directory, without its subdirectories and links.
func copyFiles(from, to string) error {
	entries, err := os.ReadDir(from)
	if err := errors.Join(err, os.MkdirAll(to, 0o700)); err != nil {
		return err
	}

	for _, e := range entries {
		if !e.Type().IsRegular() {
			continue
		}
		content, err := os.ReadFile(filepath.Join(from, e.Name()))
		if err != nil {
			return err
		}
		if err := durable.WriteFile(filepath.Join(to, e.Name()), content); err != nil {
			return err
		}
	}
	return nil
}

// removeSurvivorBackup removes what [BackUpSurvivor] has saved in a data directory, if anything.
func removeSurvivorBackup(dir string) error {
	folder := filepath.Join(dir, survivorFolder)
	if err := os.RemoveAll(filepath.Join(folder, survivorBackup)); err != nil {
		return err
	}
	return os.RemoveAll(folder)
}

// noteLostVoter saves [RestoreOptions.LostVoter]. An empty name means an ordinary restore, which supersedes any earlier recovery,
// so the files of that recovery are deleted.
func noteLostVoter(dir, name string) error {
	path := filepath.Join(dir, lostVoterFileName)
	if name == "" {
		return errors.Join(removeSurvivorBackup(dir), os.RemoveAll(path))
	}
	return durable.WriteFile(path, []byte(name))
}

// lostVoter returns the name of the voter without which this node was recovered, or "".
func (c *Cluster) lostVoter() string {
	name, _ := os.ReadFile(filepath.Join(c.opts.Dir, lostVoterFileName)) // usually missing
	return string(name)
}

// checkLostVoter forgets the lost voter once a node with the same name has joined. Otherwise, [Cluster.OtherCluster] would name
// that node as the likely source of gossip from any other cluster.
func (w *watch) checkLostVoter(view *catalog.View) {
	if w.lostVoter == "" {
		return
	}
	returned := view.NodeByName(w.lostVoter)
	if returned == nil || returned.ID == w.c.opts.NodeID {
		return
	}

	w.lostVoter = ""
	if err := os.Remove(filepath.Join(w.c.opts.Dir, lostVoterFileName)); err != nil {
		w.c.log.Warn("cannot record that the lost node has joined again; the next start retries", "err", err)
	}
}
