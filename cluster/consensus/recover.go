package consensus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// Errors of Recover.
var (
	// ErrNotVoter is returned if this node has no vote, because its log may not contain everything
	// that the voters committed.
	ErrNotVoter = errors.New("this node is not a voter")
	// ErrVoterLeft is returned if a voter was not listed as lost, because the group might
	// continue with it.
	ErrVoterLeft = errors.New("a voter is not listed as lost")
)

// Recovery describes how to continue after a quorum was permanently lost.
type Recovery struct {
	Dir     string // as in Options
	NodeID  string // this node, which continues alone
	Address string // this node's address in the new group, as in raft.Transport

	// Lost lists all other voters, which must be permanently lost. Those that still have their
	// disk must be started with an empty data directory. It may include IDs that are not
	// voters; these are removed too.
	Lost []string

	// Known is the latest catalog that the node has from elsewhere, or nil. If the log lacks some of the commands that Known
	// includes, the new history continues from Known.
	Known *catalog.View

	Time   time.Time    // of the command that removes the lost nodes
	Logger *slog.Logger // nil: discarded
}

// LogState is the end of a stopped member's log.
type LogState struct {
	Servers   []Server // the group at the end of the log
	Voters    []string // nodes that may have a vote, including this one, according to the last two changes of the group
	LastTerm  uint64
	LastIndex uint64
	Epoch     uint64 // number of recoveries, see Epoch
}

// epochBits is the number of bits for terms within an epoch: each recovery starts at a new
// multiple of 2^32.
const epochBits = 32

// Epoch is the number of recoveries before a term.
func Epoch(term uint64) uint64 { return term >> epochBits }

// Inspect returns the end of the log in dir, which belongs to a stopped node. If several voters remain, recover from the one with
// the highest LastTerm, then the highest LastIndex. Inspect returns the same errors as [Open].
func Inspect(dir, nodeID string, logger *slog.Logger) (LogState, error) {
	files, err := openExisting(dir, nodeID, loggerOrDiscard(logger))
	if err != nil {
		return LogState{}, err
	}
	state, err := files.logState()
	return state, errors.Join(err, files.Close())
}

// Recover turns this node, a voter of a group that has permanently lost its majority, into a
// cluster of one that continues from its log and snapshots. Commands that only the lost voters
// had are lost; uncommitted commands in its log may take effect.
//
// If a majority of the voters is still alive, this would fork history. So every other voter
// must be listed as lost, and none of them can return:
//
//  1. The new history's first command removes their nodes from the catalog, so that all nodes
//     that have it reject their certificates.
//  2. The new history's terms start a new [Epoch], so that raft prefers it too.
//
// Other nodes may have commands of the lost history that this one never had. So the catalog's
// versions continue far beyond them ([catalog.View.Renumbered]). All other nodes then consider
// the new history the newer one, and load it as a snapshot.
//
// The node must not be running. The recovery needs no network and can be repeated. Until it has finished, Open returns
// [ErrRecovering]. Other errors: [ErrNotVoter], [ErrVoterLeft], and any error of [Open].
func Recover(r Recovery) error {
	logger := loggerOrDiscard(r.Logger)
	if r.Address == "" || r.Time.IsZero() {
		return errors.New("recover: Address and Time must be set")
	}

	files, err := openExisting(r.Dir, r.NodeID, logger)
	if err != nil {
		return err
	}
	err = r.rewrite(files, logger)
	err = errors.Join(err, files.Close())
	if err != nil {
		return fmt.Errorf("recover: %w", err)
	}

	if err := r.removeLost(logger); err != nil {
		return fmt.Errorf("recover: %w", err)
	}
	return durable.Remove(filepath.Join(r.Dir, "raft", recoveringFile))
}

// noVoterLeft is the remedy for a cluster that has only nodes without a vote.
const noVoterLeft = "if no voter is left, start this node, make a `tallygate backup` of it, and create a new cluster with `tallygate restore`"

// recoveringFile exists until a recovery has finished.
const recoveringFile = "recovering"

// checkRecovered returns an error if a recovery was interrupted, unless it is being continued.
func (f *files) checkRecovered(recovering bool) error {
	switch _, err := os.Stat(filepath.Join(f.root, recoveringFile)); {
	case errors.Is(err, os.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("open consensus: %w", err)
	case recovering:
		return nil
	default:
		return fmt.Errorf("%w: run `tallygate recover` again", ErrRecovering)
	}
}

// openExisting opens the files of a member that isn't running.
func openExisting(dir, nodeID string, logger *slog.Logger) (*files, error) {
	if !Exists(dir) {
		return nil, fmt.Errorf("%w: %s has no raft log; recover from a voter instead; %s", ErrNotVoter, dir, noVoterLeft)
	}
	files, err := openFiles(dir, logger)
	if err != nil {
		return nil, err
	}
	if _, err := files.identify(raft.ServerID(nodeID), true, 0); err != nil {
		return nil, errors.Join(err, files.Close())
	}
	return files, nil
}

// logState reads the latest snapshot's metadata and the log after it.
func (f *files) logState() (LogState, error) {
	var s LogState
	var groups []raft.Configuration

	snapshots, err := f.snapshots.List()
	if err != nil {
		return s, fmt.Errorf("list raft snapshots in %s: %w", f.snapshots.dir, err)
	}
	if len(snapshots) > 0 {
		s.LastIndex, s.LastTerm = snapshots[0].Index, snapshots[0].Term
		groups = append(groups, snapshots[0].Configuration)
	}

	last, err := f.store.LastIndex()
	if err != nil {
		return s, damagedError(f.path, err)
	}

	var unseated []string // nodes that the catalog recorded as non-voters after the last change of the group
	for i := s.LastIndex + 1; i <= last; i++ {
		var l raft.Log
		if err := f.store.GetLog(i, &l); err != nil {
			return s, damagedError(f.path, fmt.Errorf("entry %d: %w", i, err))
		}

		s.LastIndex, s.LastTerm = l.Index, l.Term
		switch l.Type {
		case raft.LogConfiguration:
			groups = append(groups, raft.DecodeConfiguration(l.Data))
			unseated = nil
		case raft.LogCommand:
			unseated = append(unseated, unseatedBy(l.Data)...)
		}
	}
	if len(groups) == 0 {
		return s, nil
	}

	s.Servers = servers(groups[len(groups)-1])
	previous := servers(groups[max(0, len(groups)-2)])
	s.Voters = possibleVoters(previous, s.Servers, unseated)

	term, err := f.store.GetUint64([]byte("CurrentTerm"))
	if err != nil && !errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return s, damagedError(f.path, err)
	}
	s.Epoch = Epoch(max(term, s.LastTerm))
	return s, nil
}

// possibleVoters returns the sorted IDs of the nodes that may have a vote.
//
// The last change of the group may not be committed, so the previous one may still apply. raft allows only one uncommitted
// change. Unseated nodes don't count as previous voters, because the leader revokes a node's vote in the catalog only after its
// removal from the group is committed.
func possibleVoters(previous, latest []Server, unseated []string) (ids []string) {
	for _, server := range previous {
		if server.Voter && !slices.Contains(unseated, server.ID) {
			ids = append(ids, server.ID)
		}
	}
	for _, server := range latest {
		if server.Voter && !slices.Contains(ids, server.ID) {
			ids = append(ids, server.ID)
		}
	}

	slices.Sort(ids)
	return ids
}

// unseatedBy returns the IDs of the nodes that an encoded command records in the catalog as non-voters.
func unseatedBy(command []byte) (ids []string) {
	cmd, err := catalog.DecodeCommand(command)
	if err != nil {
		return nil // reported when the log is applied
	}
	for _, op := range cmd.Ops {
		if op.Node != nil && !op.Node.Voter {
			ids = append(ids, op.Node.ID)
		}
	}
	return ids
}

// check returns an error if the recovery could fork history.
func (r Recovery) check(s LogState) error {
	if !slices.ContainsFunc(s.Servers, func(server Server) bool { return server.ID == r.NodeID && server.Voter }) {
		return fmt.Errorf("%w: its log may not have all changes committed by the voters (%s); recover from one of them instead; %s", ErrNotVoter, strings.Join(s.Voters, ", "), noVoterLeft)
	}
	left := slices.DeleteFunc(slices.Clone(s.Voters), func(id string) bool { return id == r.NodeID || slices.Contains(r.Lost, id) })
	if len(left) > 0 {
		return fmt.Errorf("%w: the cluster may continue when %s returns; list it as lost only if it never returns, or returns with an empty data directory",
			ErrVoterLeft, strings.Join(left, ", "))
	}
	if slices.Contains(r.Lost, r.NodeID) {
		return fmt.Errorf("node %s can't be both the node to recover from and lost", r.NodeID)
	}
	return nil
}

// rewrite turns the group into a cluster of one.
func (r Recovery) rewrite(on *files, logger *slog.Logger) (err error) {
	defer recoverDamage(on.path, &err)

	state, err := on.logState()
	if err != nil {
		return err
	}
	if err := r.check(state); err != nil {
		return err
	}

	lost := strings.Join(r.Lost, "\n") + "\n"
	if err := durable.WriteFile(filepath.Join(on.root, recoveringFile), []byte(lost)); err != nil {
		return err
	}

	address, trans := raft.NewInmemTransport(raft.ServerAddress(r.Address))
	group := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(r.NodeID), Address: address}}}
	f := &renumbering{known: r.Known}
	f.fsm = newFSM(Options{Store: catalog.NewStore(), OnApplied: f.compare}, logger)
	err = raft.RecoverCluster(raftConfig(raft.ServerID(r.NodeID), logger), f, on.store, on.store, on.snapshots, trans, group)
	if failed := f.failure(); failed != nil {
		return failed // prefer the state machine's own error, because raft keeps only its text
	}
	if err != nil {
		return err
	}

	logger.Warn("removed all other voters; this node is now the only one", "index", state.LastIndex, "term", state.LastTerm, "lost", r.Lost)
	return on.store.SetUint64([]byte("CurrentTerm"), (state.Epoch+1)<<epochBits)
}

// renumbering is the state machine of a recovery, which ends with a snapshot.
type renumbering struct {
	*fsm
	known    *catalog.View // see Recovery.Known
	diverged bool          // the log disagrees with the known catalog, so some of the log's commands were never committed
}

func (r *renumbering) compare(batch []Applied) {
	for _, a := range batch {
		if r.known != nil && a.Version == r.known.Version() {
			r.diverged = a.Digest != r.known.Digest()
		}
	}
}

// Snapshot implements [raft.FSM]. Afterwards, raft deletes the log.
func (r *renumbering) Snapshot() (raft.FSMSnapshot, error) {
	if err := r.failure(); err != nil {
		return nil, err
	}
	view := r.store.View()
	if r.known != nil && (r.diverged || r.known.Version() > view.Version()) {
		view = r.known
	}
	return fsmSnapshot{fsm: r.fsm, view: view.Renumbered()}, nil
}

// removeLost commits the removal of the lost nodes, as the first command of the new history.
func (r Recovery) removeLost(logger *slog.Logger) (err error) {
	address, trans := raft.NewInmemTransport(raft.ServerAddress(r.Address))
	trans.Connect(address, trans)
	store := catalog.NewStore()
	c, err := Open(Options{Dir: r.Dir, NodeID: r.NodeID, Store: store, Transport: trans, Logger: logger, recovering: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()

	var ops []catalog.Op
	for node := range store.View().Nodes() {
		if slices.Contains(r.Lost, node.ID) && node.State != catalog.NodeRemoved {
			removed := *node
			removed.State = catalog.NodeRemoved
			removed.Voter = false
			ops = append(ops, catalog.Op{Node: &removed})
		}
	}
	if len(ops) == 0 {
		return nil
	}

	cmd := catalog.NewCommand(r.Time, catalog.Actor{Kind: "local", Operator: true}, ops...)
	cmd.Format = min(cmd.Format, store.View().Format()) // the leader raises an older catalog when the node runs again
	result, err := c.Propose(context.Background(), cmd)
	if err != nil {
		return err
	}
	return result.Err()
}
