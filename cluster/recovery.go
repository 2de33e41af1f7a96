package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/consensus"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/membership"
	"github.com/tallygate/tallygate/cluster/replication"
	"github.com/tallygate/tallygate/cluster/rpc"
)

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
