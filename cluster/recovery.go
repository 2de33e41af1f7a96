package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/durable"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/loop"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/replication"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// BackupOptions configure a backup.
type BackupOptions struct {
	Passphrase   string
	NoPassphrase bool // the backup then doesn't contain the keys of its secrets

	// Attachments are secrets outside the catalog, by name; see [backup.Options].
	Attachments map[string][]byte
}

// backupWait is how long a backup waits for the leader's newest changes.
const backupWait = 10 * time.Second

// Backup writes a backup of the catalog with all acknowledged changes or, if no leader responds, as
// this node has it. Errors: [ErrNotJoined], those of [backup.Write].
func (c *Cluster) Backup(ctx context.Context, w io.Writer, o BackupOptions) (backup.Header, error) {
	if !c.Known() {
		return backup.Header{}, fmt.Errorf("%w, so it has no catalog; back up another node", ErrNotJoined)
	}
	if err := c.refreshForBackup(ctx); err != nil {
		c.log.Warn("cannot get the leader's newest changes; the backup has the catalog of this node", "version", c.View().Version(), "err", err)
	}
	return backup.Write(w, c.View(), c.sealer, backup.Options{
		Passphrase: o.Passphrase, NoPassphrase: o.NoPassphrase, Attachments: o.Attachments, Now: time.Now(), Build: c.opts.Version,
	})
}

// refreshForBackup repeats [Cluster.Refresh] during an election, and until a node without a vote has heard of the leader.
func (c *Cluster) refreshForBackup(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, backupWait)
	defer cancel()
	ctx, cancel = c.whileElectable(ctx)
	defer cancel()
	for {
		if err := c.Refresh(ctx); err == nil || !retryable(err) || loop.Sleep(ctx, retryMax) != nil {
			return err
		}
	}
}

// RestoreOptions describe a backup and the node on which it is restored.
type RestoreOptions struct {
	Dir        string // data directory of the node
	NodeID     string
	Backup     io.Reader
	Passphrase string
	Replace    bool         // move the catalog and keys in Dir to replaced-TIME there; otherwise they are an error
	OldKeyFile string       // of the original cluster, for a backup without a passphrase; may be empty
	Logger     *slog.Logger // nil: discarded

	// Attachments restores the backup's attachments. If it is nil, they are ignored. After an
	// error, the restore is incomplete and can be repeated.
	Attachments func(map[string][]byte) error
}

// Restored is the result of a restore.
type Restored struct {
	backup.Header
	Lost []string // secrets that can't be decrypted, with the consequence and the remedy
}

// restoringFileName is the name of a file that exists during a restore. A node that is started
// after an interrupted restore would otherwise create an empty cluster.
const restoringFileName = "restoring"

// replacedPrefix begins the names of the directories with what restores replaced.
const replacedPrefix = "replaced-"

// restoredFileName is the name of a file with the IDs of the clusters that were restored or replaced, one
// in a line. The operator's key file may still be that of such a cluster.
const restoredFileName = "restored"

func restoredFrom(dir string) []string {
	b, _ := os.ReadFile(filepath.Join(dir, restoredFileName)) // usually missing
	return strings.Fields(string(b))
}

// noteRestored adds the cluster of a backup to the file of restoredFrom, and the one that it replaces.
func noteRestored(dir, clusterID string) error {
	ids := append(restoredFrom(dir), clusterID)
	if key, err := keys.ReadKey(filepath.Join(dir, keyFileName)); err == nil {
		ids = append(ids, key.ClusterID)
	}
	slices.Sort(ids)
	return durable.WriteFile(filepath.Join(dir, restoredFileName), []byte(strings.Join(slices.Compact(ids), "\n")+"\n"))
}

// Restore creates a new cluster from a backup in a data directory. The node must not run, and is
// then started normally. An interrupted restore can be repeated. Errors: a *[Refusal] if the
// directory contains a catalog and Replace is not set, and those of the backup.
func Restore(o RestoreOptions) (*Restored, error) {
	restoring := filepath.Join(o.Dir, restoringFileName)
	// While the former files are moved, the marker contains where to. What is there later belongs to the
	// interrupted restore.
	aside, err := os.ReadFile(restoring)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	again := err == nil && len(aside) == 0
	var replaced []string
	for _, name := range []string{"raft", "keys", keyFileName, "replica"} {
		if again {
			if err := os.RemoveAll(filepath.Join(o.Dir, name)); err != nil {
				return nil, err
			}
		}
		if exists(filepath.Join(o.Dir, name)) {
			replaced = append(replaced, name)
		}
	}
	if len(replaced) > 0 && !o.Replace && len(aside) == 0 {
		return nil, &Refusal{fmt.Sprintf("%s already contains the data of a node (%s); to keep its events and replace its catalog, add --replace, otherwise restore into an empty --data-dir", o.Dir, replaced[0])}
	}
	b, err := backup.Read(o.Backup, o.Passphrase)
	if err != nil {
		return nil, err
	}
	if o.OldKeyFile != "" {
		key, err := keys.ReadKey(o.OldKeyFile)
		if err != nil {
			return nil, err
		}
		if err := b.Unlock(key); err != nil {
			return nil, err
		}
	}
	logger := o.Logger
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	c := &Cluster{opts: Options{Dir: o.Dir, NodeID: o.NodeID, Logger: logger}, log: logger}
	if err := os.MkdirAll(o.Dir, 0o700); err != nil {
		return nil, err
	}
	if err := noteRestored(o.Dir, b.ClusterID); err != nil {
		return nil, err
	}
	if len(replaced) > 0 {
		if len(aside) == 0 {
			aside = []byte(replacedPrefix + time.Now().UTC().Format("20060102T150405.000Z"))
		}
		if err := moveAside(o.Dir, string(aside), replaced); err != nil {
			return nil, err
		}
	}
	if err := durable.WriteFile(restoring, nil); err != nil {
		return nil, err
	}
	if err := c.newKeys(); err != nil {
		return nil, err
	}
	// With a certificate, the node starts as a member of its new cluster, even if its settings have
	// --join.
	if err := c.signSelf(); err != nil {
		return nil, err
	}
	made, err := b.Restore(keys.NewSealer(c.ring))
	if err != nil {
		return nil, err
	}
	if err := consensus.Begin(o.Dir, o.NodeID, o.NodeID, made.View, logger); err != nil {
		return nil, err
	}
	if o.Attachments != nil {
		if err := o.Attachments(b.Attachments); err != nil {
			return nil, err
		}
	}
	if err := durable.Remove(restoring); err != nil {
		return nil, err
	}
	return &Restored{Header: b.Header, Lost: made.Lost}, nil
}

// moveAside moves files of a data directory to a directory in it. If that is interrupted, the node doesn't
// start, and the next restore continues.
func moveAside(dir, aside string, files []string) error {
	if err := durable.WriteFile(filepath.Join(dir, restoringFileName), []byte(aside)); err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Join(dir, aside), 0o700); err != nil {
		return err
	}
	for _, name := range files {
		if err := os.Rename(filepath.Join(dir, name), filepath.Join(dir, aside, name)); err != nil {
			return err
		}
	}
	return errors.Join(durable.SyncDir(filepath.Join(dir, aside)), durable.SyncDir(dir))
}

// RecoverOptions describe a voter of a cluster that has permanently lost its majority.
type RecoverOptions struct {
	Dir    string
	NodeID string
	Lost   []string     // names or IDs of all other voters
	Join   []string     // HOST or HOST:PORT of members that may have new addresses
	Logger *slog.Logger // nil: discarded
}

// LogState is the state of a stopped voter's log.
type LogState struct {
	consensus.LogState
	Names map[string]string // of known nodes, by ID

	served *catalog.View // nil unless the node is a member in it
}

// Inspect reads the log of a stopped node, and the catalog that it served. That may be newer and have more
// voters, because a voter without a leader fetches the catalog from other voters, but not the log.
func Inspect(dir, nodeID string, logger *slog.Logger) (LogState, error) {
	s, err := consensus.Inspect(dir, nodeID, logger)
	names := make(map[string]string)
	for _, p := range openPeers(dir).all() {
		names[p.ID] = p.Name
	}
	names[nodeID] = "this node"
	state := LogState{LogState: s, Names: names}
	if err != nil {
		return state, err
	}
	served, err := replication.Load(dir, logger)
	if err != nil {
		return state, err
	}
	if self := served.NodeByID(nodeID); self == nil || self.State != catalog.NodeMember {
		return state, nil
	}
	state.served = served
	for n := range served.Nodes() {
		if n.State != catalog.NodeMember {
			continue
		}
		names[n.ID] = cmp.Or(names[n.ID], n.Name)
		if n.Voter && !slices.Contains(state.Voters, n.ID) {
			state.Voters = append(state.Voters, n.ID)
		}
	}
	return state, nil
}

// Recover turns a stopped voter into a cluster of one that continues from its log or its newer catalog. If a
// majority of the voters is still alive, this would fork history, so every other voter must be
// listed as lost; see [consensus.Recover]. Errors: a *[Refusal] that names a voter that is
// missing from Lost, or one in Lost that still responds, and those of [consensus.Recover].
func Recover(o RecoverOptions) error {
	state, err := Inspect(o.Dir, o.NodeID, o.Logger)
	if err != nil && !errors.Is(err, consensus.ErrRecovering) {
		return err
	}
	var lost []string
	for _, name := range o.Lost {
		lost = append(lost, state.nodeID(name))
	}
	var missing []string
	for _, id := range state.Voters {
		if id != o.NodeID && !slices.Contains(lost, id) {
			missing = append(missing, state.NodeName(id))
		}
	}
	if len(missing) > 0 {
		return &Refusal{fmt.Sprintf("the cluster can continue when %s returns, so start it again. Only if it is permanently lost, add --lost %s; otherwise there would be two conflicting clusters. If it may run at a new address, also add --join with that address",
			strings.Join(missing, " or "), strings.Join(missing, " --lost "))}
	}
	voting, unchecked := o.voting(state)
	if len(voting) > 0 {
		names, run := strings.Join(voting, " and "), "is still running as a voter"
		if len(voting) > 1 {
			run = "are still running as voters"
		}
		return &Refusal{fmt.Sprintf("%s %s, so there would be two conflicting clusters. If most voters are running, wait until they elect a leader. Otherwise stop %s first, or recover from there if `tallygate status` shows a newer catalog",
			names, run, names)}
	}
	if unchecked != nil {
		return &Refusal{"cannot check whether other voters are running: " + unchecked.Error()}
	}
	address := o.NodeID
	for _, s := range state.Servers {
		if s.ID == o.NodeID {
			address = s.Address
		}
	}
	return consensus.Recover(consensus.Recovery{
		Dir: o.Dir, NodeID: o.NodeID, Address: address, Lost: lost, Known: state.served, Time: time.Now(), Logger: o.Logger,
	})
}

// voting returns the names of the nodes that run as voters. It asks all members that this node or a
// responding one knows, at their last known addresses and at those in Join, because the log may not
// include all voters, and they may have moved. A voter in the state also counts if it responds
// but can't be asked, because this node's certificate has expired or it has missed a rotation.
// If unchecked isn't nil, there may be more; it includes the remedy.
func (o RecoverOptions) voting(state LogState) (names []string, unchecked error) {
	ring, err := keys.OpenKeyring(o.Dir, o.NodeID, nil, o.Logger)
	if err != nil {
		return nil, err
	}
	seeds, unchecked := o.seeds()
	var mu sync.Mutex // guards the results and asked
	asked := make(map[rpc.Peer]bool)
	var calls sync.WaitGroup
	var visit func(known []peer)
	visit = func(known []peer) {
		mu.Lock()
		defer mu.Unlock()
		for _, p := range known {
			for _, at := range append([]string{p.Cluster}, seeds...) {
				to := rpc.Peer{ID: p.ID, Address: at}
				if p.ID == o.NodeID || asked[to] {
					continue
				}
				asked[to] = true
				calls.Go(func() {
					// A client has one connection for each node ID, whatever the address.
					client := rpc.NewClient(rpc.ClientOptions{Keyring: ring, Logger: o.Logger})
					defer client.Close() //nolint:errcheck // it has written nothing
					ctx, cancel := context.WithTimeout(context.Background(), recoverTimeout)
					defer cancel()
					var r Report
					err := client.Call(ctx, to, pathReport, nil, &r)
					untrusted := errors.Is(err, keys.ErrUntrusted)
					if err != nil {
						// An untrusted certificate doesn't prove whose it is, so only the address does.
						responds := errors.Is(err, rpc.ErrRefused) || untrusted && at == p.Cluster
						r = Report{Votes: responds && slices.Contains(state.Voters, p.ID)}
					}
					visit(r.Peers)
					mu.Lock()
					defer mu.Unlock()
					if r.Votes && !slices.Contains(names, p.Name) {
						names = append(names, p.Name)
					}
					if untrusted && slices.Contains(seeds, at) {
						unchecked = fmt.Errorf("a node with other keys responds at %s. Stop it, or leave it out of --join if it is no voter of this cluster", at)
					}
				})
			}
		}
	}
	visit(state.complete(openPeers(o.Dir).all()))
	calls.Wait()
	slices.Sort(names)
	return names, unchecked
}

// seeds returns the addresses of the hosts in Join, and the error of a lookup that failed. A name that doesn't exist is
// no error, because its node may be lost.
func (o RecoverOptions) seeds() (all []string, failed error) {
	for _, seed := range o.Join {
		addresses, err := membership.Resolve(context.Background(), seed) // the resolver has timeouts
		if dns, ok := errors.AsType[*net.DNSError](err); err != nil && (!ok || !dns.IsNotFound) {
			failed = fmt.Errorf("--join %s: %w. Try again, or give its IP address and port", seed, err)
		}
		for _, at := range addresses {
			all = append(all, at.String())
		}
	}
	return all, failed
}

// complete adds the nodes that are missing from the saved peers, whose file may be lost. Only members of the
// group have an address in the log: the one at which they were added.
func (s LogState) complete(saved []peer) []peer {
	add := func(id, address string) {
		if !slices.ContainsFunc(saved, func(p peer) bool { return p.ID == id }) {
			saved = append(saved, peer{ID: id, Name: s.NodeName(id), Cluster: address})
		}
	}
	for _, server := range s.Servers {
		add(server.ID, server.Address)
	}
	for id := range s.Names {
		add(id, "")
	}
	return saved
}

// recoverTimeout is how long Recover waits for each response. With a common deadline, a slow
// one would make the remaining nodes seem lost.
const recoverTimeout = 3 * time.Second

// NodeName returns the name of a node, or its ID if the name is unknown.
func (s LogState) NodeName(id string) string {
	if name := s.Names[id]; name != "" {
		return name
	}
	return id
}

// nodeID returns the ID of the node with a name, preferably of a voter, because a replaced node had the
// name before. For an unknown name, it returns that.
func (s LogState) nodeID(name string) string {
	found := name
	for id, of := range s.Names {
		if of == name && (found == name || slices.Contains(s.Voters, id)) {
			found = id
		}
	}
	return found
}

// reopen starts raft from the log on disk. If the log is damaged and the other voters have a
// majority, the node continues without a vote until they add it again.
func (s *raftMember) reopen() error {
	// A node that was added to a group and stopped before it knew that must not create its own.
	err := s.open(s.c.othersHaveQuorum())
	if errors.Is(err, consensus.ErrDamaged) && s.c.othersHaveQuorum() {
		return s.c.resetRaft(err)
	}
	return err
}

// othersHaveQuorum reports whether the group has a majority without this node, as far as the
// catalog on this node's disk knows.
func (c *Cluster) othersHaveQuorum() bool {
	all := c.Voters()
	others := len(all)
	if slices.Contains(all, c.opts.NodeID) {
		others--
	}
	return others > len(all)/2
}

// resetRaft makes a voter whose log can't be read continue without a vote. It must not vote
// with an older or an empty log, because that could undo entries that it had confirmed. The
// leader notices that it doesn't run raft, removes it from the group and adds it again.
func (c *Cluster) resetRaft(damage error) error {
	path, err := consensus.SetAside(c.opts.Dir)
	if err != nil {
		return errors.Join(damage, err)
	}
	c.log.Error("moved damaged raft data aside; fetching it again from the other voters", "path", path, "err", damage)
	return nil
}
