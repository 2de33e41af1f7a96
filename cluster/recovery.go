package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/replication"
	"github.com/tallygate/tallygate/cluster/rpc"
)

// RecoverOptions describe a node of a cluster that has permanently lost its majority.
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

	served *catalog.View // the catalog that the node last served; nil unless it lists the node as a member
}

// Inspect reads the log of a stopped node, and the catalog that it served. The catalog may be newer and have more voters, because
// a voter without a leader fetches the catalog from other voters, but not the log.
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
	self := served.NodeByID(nodeID)
	if self == nil || self.State != catalog.NodeMember {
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
// majority of the voters is still alive, this would fork history, so every other voter must be listed as lost;
// see [consensus.Recover]. Errors: a *[member.Refusal] that names a voter that is missing from Lost, or one in Lost
// that still responds, and any error of [consensus.Recover].
func Recover(o RecoverOptions) error {
	state, err := Inspect(o.Dir, o.NodeID, o.Logger)
	if err != nil && !errors.Is(err, consensus.ErrRecovering) {
		return err
	}

	lost, err := o.lostIDs(state)
	if err != nil {
		return err
	}
	if err := o.checkNoVoterRuns(state); err != nil {
		return err
	}

	address := o.NodeID
	for _, s := range state.Servers {
		if s.ID == o.NodeID {
			address = s.Address
		}
	}
	return consensus.Recover(consensus.Recovery{
		Dir:     o.Dir,
		NodeID:  o.NodeID,
		Address: address,
		Lost:    lost,
		Known:   state.served,
		Time:    time.Now(),
		Logger:  o.Logger,
	})
}

// lostIDs returns the IDs of the nodes in Lost, or a *[member.Refusal] if another voter is missing there.
func (o RecoverOptions) lostIDs(state LogState) ([]string, error) {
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
		return nil, &member.Refusal{Reason: fmt.Sprintf("the cluster can continue when %s returns, so start it again. Only if it is permanently lost, add --lost %s; otherwise there would be two conflicting clusters. If it may run at a new address, also add --join with that address",
			strings.Join(missing, " or "), strings.Join(missing, " --lost "))}
	}
	return lost, nil
}

// checkNoVoterRuns returns a *[member.Refusal] if another voter is running, or may be.
func (o RecoverOptions) checkNoVoterRuns(state LogState) error {
	running, unchecked := o.runningVoters(state, o.Dir)
	if len(running) > 0 {
		names, run := strings.Join(running, " and "), "is still running as a voter"
		if len(running) > 1 {
			run = "are still running as voters"
		}
		return &member.Refusal{Reason: fmt.Sprintf("%s %s, so there would be two conflicting clusters. If most voters are running, wait until they elect a leader. Otherwise stop %s first, or recover from there if `tallygate status` shows a newer catalog",
			names, run, names)}
	}
	return refuseUnchecked(unchecked)
}

// refuseUnchecked returns the *[member.Refusal] for an error of [RecoverOptions.runningVoters], or nil.
func refuseUnchecked(unchecked error) error {
	if unchecked != nil {
		return &member.Refusal{Reason: "cannot check whether other voters are running: " + unchecked.Error()}
	}
	return nil
}

// runningVoters returns the names of the nodes that are running as voters. The log may not list all voters, and voters may have
// moved. So it asks every member that this node or any responding node knows, both at the member's last known address and at the
// addresses in Join.
//
// A node may respond but be impossible to query, because this node's certificate has expired or this node has missed a key
// rotation. Such a node counts as a running voter if state.Voters lists it, or if it presents a voter's certificate.
//
// If the error isn't nil, the search was incomplete, and more voters may be running. The error includes the remedy.
func (o RecoverOptions) runningVoters(state LogState, keysDir string) (names []string, unchecked error) {
	ring, err := keys.OpenKeyring(keysDir, o.NodeID, nil, o.Logger)
	if err != nil {
		return nil, err
	}

	seeds, unchecked := o.seeds()
	s := &voterSearch{
		opts:      o,
		ring:      ring,
		seeds:     seeds,
		voters:    state.Voters,
		asked:     make(map[rpc.Peer]bool),
		running:   make(map[string]string),
		unchecked: unchecked,
	}
	s.visit(state.withUnsavedPeers(openPeers(o.Dir).all()))
	s.calls.Wait()

	return slices.Sorted(maps.Values(s.running)), s.unchecked
}

// voterSearch is the state of [RecoverOptions.runningVoters].
type voterSearch struct {
	opts   RecoverOptions
	ring   *keys.Keyring
	seeds  []string // addresses of the hosts in Join
	voters []string // IDs, as far as this node knows them
	calls  sync.WaitGroup

	mu        sync.Mutex // guards the fields below
	asked     map[rpc.Peer]bool
	running   map[string]string // names by ID
	unchecked error
}

// visit starts to ask each node at its last known address and at all seeds. It also asks whichever member runs at these
// addresses, because that member may have joined after this node stopped.
func (s *voterSearch) visit(known []member.Peer) {
	s.mu.Lock()
	defer s.mu.Unlock()

	var anyMember member.Peer
	for _, at := range s.seeds {
		s.askOnce(anyMember, at)
	}

	for _, p := range known {
		if p.ID == s.opts.NodeID {
			continue
		}
		s.askOnce(anyMember, p.Cluster)
		for _, at := range append([]string{p.Cluster}, s.seeds...) {
			s.askOnce(p, at)
		}
	}
}

// askOnce starts a probe, unless the node was asked at that address before. The caller holds mu.
func (s *voterSearch) askOnce(p member.Peer, at string) {
	to := rpc.Peer{ID: p.ID, Address: at}
	if !s.asked[to] {
		s.asked[to] = true
		s.calls.Go(func() { s.probe(p, at) })
	}
}

const askThere = "Run `tallygate members` there. If that shows no leader, stop that node until this one is recovered"

// probe asks a node at one address whether it votes, and visits the members that it knows.
// If p has no ID, any node of this cluster may respond.
func (s *voterSearch) probe(p member.Peer, at string) {
	// A node that rejects us may reset the connection before we read why. Its certificate shows that it runs.
	var identified atomic.Pointer[keys.NodeIdentity]
	identify := func(id keys.NodeIdentity) error {
		identified.Store(&id)
		return nil
	}

	// A client has one connection for each node ID, whatever the address.
	client := rpc.NewClient(rpc.ClientOptions{Keyring: s.ring, Allowed: identify, Dial: dial, Logger: s.opts.Logger})
	defer client.Close() //nolint:errcheck // it has written nothing
	ctx, cancel := context.WithTimeout(context.Background(), recoverTimeout)
	defer cancel()

	var r member.Report
	err := client.Call(ctx, rpc.Peer{ID: p.ID, Address: at}, pathReport, nil, &r)
	identity := identified.Load()
	if identity != nil {
		p.ID = identity.ID
	}

	unverified := errors.Is(err, keys.ErrUntrusted) || errors.Is(err, keys.ErrExpired)
	if err != nil {
		// A certificate that can't be verified doesn't identify the node, so the response counts only at the
		// node's known address.
		responds := identity != nil || unverified && at == p.Cluster
		isVoter := slices.Contains(s.voters, p.ID) || identity != nil && identity.Voter
		r = member.Report{Votes: responds && isVoter}
	}
	s.visit(r.Peers)

	s.mu.Lock()
	defer s.mu.Unlock()
	// The only voter also counts while it has no log, because it may have a newer catalog.
	isOnlyVoter := err == nil && slices.Equal(s.voters, []string{p.ID})
	if r.Votes || isOnlyVoter {
		s.running[p.ID] = cmp.Or(p.Name, s.running[p.ID], "the node at "+at)
	}

	// A node that responds but can't be queried may be a voter, or know of other voters, so the search is incomplete.
	switch {
	case errors.Is(err, keys.ErrUntrusted):
		s.unchecked = fmt.Errorf("a node with other keys responds at %s. %s", at, askThere)
	case unverified, err != nil && identity != nil:
		s.unchecked = fmt.Errorf("a node responds at %s, but can't be asked (%w). %s", at, err, askThere)
	}
}

// seeds returns the addresses of the hosts in Join, and the error of a lookup that failed. A name that doesn't exist is
// no error, because its node may be lost.
func (o RecoverOptions) seeds() (all []string, failed error) {
	for _, seed := range o.Join {
		addresses, err := membership.Resolve(context.Background(), seed) // the resolver has timeouts
		dns, ok := errors.AsType[*net.DNSError](err)
		notFound := ok && dns.IsNotFound
		if err != nil && !notFound {
			failed = fmt.Errorf("--join %s: %w. Try again, or give its IP address and port", seed, err)
		}

		for _, at := range addresses {
			all = append(all, at.String())
		}
	}
	return all, failed
}

// withUnsavedPeers adds the nodes that are missing from the saved peers, whose file may be lost. Only members of the
// group have an address in the log: the one at which they were added.
func (s LogState) withUnsavedPeers(saved []member.Peer) []member.Peer {
	add := func(id, address string) {
		if !slices.ContainsFunc(saved, func(p member.Peer) bool { return p.ID == id }) {
			saved = append(saved, member.Peer{ID: id, Name: s.NodeName(id), Cluster: address})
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

// recoverTimeout is how long Recover waits for each response. With a shared deadline, one slow response would make the remaining
// nodes seem lost.
const recoverTimeout = 3 * time.Second

// NodeName returns the name of a node, or its ID if the name is unknown.
func (s LogState) NodeName(id string) string {
	return cmp.Or(s.Names[id], id)
}

// nodeID returns the ID of the node with the given name. It prefers a voter, because a replaced node may have had the same name.
// An unknown name is returned unchanged.
func (s LogState) nodeID(name string) string {
	found := name
	for id, of := range s.Names {
		if of == name && (found == name || slices.Contains(s.Voters, id)) {
			found = id
		}
	}
	return found
}
