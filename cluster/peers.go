package cluster

import (
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/membership"
)

// peers are the last known addresses and formats of the members. They are stored on disk, so that the node
// finds the cluster after a restart without --join.
type peers struct {
	path string

	mu   sync.Mutex    // guards the fields below
	list []member.Peer // by id
}

// openPeers reads the file. An unreadable file is ignored, because --join and gossip provide the
// addresses again.
func openPeers(dir string) *peers {
	p := &peers{path: filepath.Join(dir, "peers.json")}
	if data, err := os.ReadFile(p.path); err == nil {
		json.Unmarshal(data, &p.list) //nolint:errcheck // unreadable: see above
	}
	return p
}

// learn stores the addresses of running members. It keeps an absent node's addresses as long as the catalog
// lists the node as a member.
func (p *peers) learn(members []membership.Member, belongs func(id string) bool) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	known := make(map[string]member.Peer)
	for _, one := range p.list {
		if belongs(one.ID) {
			known[one.ID] = one
		}
	}

	for _, m := range members {
		isRunningPeer := !m.Self && m.State.Present()
		if !isRunningPeer || !belongs(m.ID) || !m.Address.IsValid() {
			continue
		}
		known[m.ID] = member.Peer{
			ID:      m.ID,
			Name:    m.Name,
			Region:  m.Region,
			Gossip:  m.Address.String(),
			Cluster: withPort(m.Address, m.ClusterPort),
			Format:  m.Formats[1],
		}
	}

	list := slices.SortedFunc(maps.Values(known), func(a, b member.Peer) int { return cmp.Compare(a.ID, b.ID) })
	if slices.Equal(list, p.list) {
		return nil
	}
	p.list = list
	return p.write()
}

// write replaces the file. It isn't synced, because the node can do without it.
func (p *peers) write() error {
	data, err := json.MarshalIndent(p.list, "", "  ")
	if err != nil {
		return err
	}
	if err := os.WriteFile(p.path+".new", data, 0o600); err != nil {
		return err
	}
	return os.Rename(p.path+".new", p.path)
}

func (p *peers) all() []member.Peer {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.list)
}

// get returns what is known of a member, or zero.
func (p *peers) get(id string) member.Peer {
	for _, one := range p.all() {
		if one.ID == id {
			return one
		}
	}
	return member.Peer{}
}
