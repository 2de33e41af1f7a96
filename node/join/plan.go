// Package join adds a server to a cluster. On a member, it makes a [Plan] and prints it as a script. On the new
// server, the script passes the plan to the installed program, which configures the service and checks the result.
package join

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/member"
)

// Operations that a node serves only on its socket, because settings may contain passwords.
const (
	PathNode     = "/v1/join/node"      // returns a [Node]
	PathCallBack = "/v1/join/call-back" // fails unless another member reaches the node
)

// Node describes the running node of this machine.
type Node struct {
	Self    member.Member   `json:"self"`
	Others  []member.Member `json:"others"`
	Readers []string        `json:"readers"` // IDs of the nodes that have connected to fetch its events
	Problem string          `json:"problem"` // why no node can be admitted at present; usually empty
	Waiting string          `json:"waiting"` // why it has no catalog to serve; usually empty

	HasJoin      bool `json:"has_join"`
	HasAdvertise bool `json:"has_advertise"`
	NeverVotes   bool `json:"never_votes"`

	Settings  []Setting  `json:"settings"`  // all that must match
	Own       []string   `json:"own"`       // names of settings in use that may differ, but that a new node may need
	Databases []Database `json:"databases"` // of countries and networks
}

// Setting is a setting that must match on all nodes.
type Setting struct {
	Name  string `json:"name"`
	Value string `json:"value"` // empty: the default
	File  bool   `json:"file"`  // the value is a path, which may differ
}

// Database is a database of countries or networks.
type Database struct {
	File string `json:"file"`
	Type string `json:"type"`
}

// free reports whether `tallygate geo update` downloads the database.
func (d Database) free() bool {
	kind := strings.ToLower(d.Type)
	return strings.HasPrefix(kind, "dbip-country-lite") || strings.HasPrefix(kind, "dbip-asn-lite")
}

// Server describes the new node.
type Server struct {
	Name    string     `yaml:"name"`
	Region  string     `yaml:"region"`
	Address netip.Addr `yaml:"advertise"`

	// NoAnalytics turns analytics off. If it is false, the server keeps its own setting.
	NoAnalytics bool `yaml:"no-analytics,omitempty"`
}

// Plan is what a new server needs to join. Later versions of the program must be able to read it.
type Plan struct {
	Server `yaml:",inline"`

	Version string   `yaml:"version"`    // of the node that made the plan
	Seeds   []string `yaml:"join,flow"`  // HOST:PORT
	Ports   []string `yaml:"ports,flow"` // HOST:PORT of that node's cluster listeners

	Settings map[string]string `yaml:"settings,omitempty"`
	Files    map[string]string `yaml:"files,omitempty"`    // settings for which the server may have its own path
	Defaults []string          `yaml:"defaults,flow"`      // settings that the server must not set
	Own      []string          `yaml:"own,flow,omitempty"` // see [Node.Own]

	FreeDatabases bool   `yaml:"free-databases"`
	Key           string `yaml:"key"` // the text of cluster.key
}

// NewPlan returns the plan for a server to join the cluster of a node. It fails if a running member has the
// server's name or address.
func NewPlan(n *Node, s Server, key string) (*Plan, error) {
	if n.NeverVotes {
		return nil, errors.New("this node runs with --voter never, so it may lack the leader's settings; run the command on another node. " +
			"If there is none, remove that setting, add the settings for mail, exports and certificates, and restart this node")
	}
	if n.Problem != "" {
		return nil, fmt.Errorf("the cluster can't admit a node: %s", n.Problem)
	}
	if s.Address.IsLoopback() && !addressOf(n.Self).IsLoopback() {
		return nil, fmt.Errorf("other servers can't reach %s; set --address to the public IP address of the new server", s.Address)
	}
	if s.NoAnalytics && slices.Equal(n.analyticsNodes(), []string{s.Name}) {
		return nil, fmt.Errorf("%s is the only node with analytics, so no node would store events; leave out --no-analytics", s.Name)
	}

	own := slices.DeleteFunc(slices.Clone(n.Own), func(name string) bool { return s.NoAnalytics && name == "retention" })
	p := &Plan{
		Server: s, Version: n.Self.Version, Ports: listeners(n.Self), Key: key, Own: own,
		Settings: map[string]string{}, Files: map[string]string{},
		FreeDatabases: slices.ContainsFunc(n.Databases, Database.free),
	}

	for _, m := range n.members() {
		if err := s.checkConflict(m); err != nil {
			return nil, err
		}
		if s.isPeer(m) {
			p.Seeds = append(p.Seeds, m.Gossip)
		}
	}

	for _, setting := range n.Settings {
		switch {
		case setting.Value == "":
			p.Defaults = append(p.Defaults, setting.Name)
		case setting.File:
			p.Files[setting.Name] = setting.Value
		default:
			p.Settings[setting.Name] = setting.Value
		}
	}
	return p, nil
}

func (n *Node) members() []member.Member { return append([]member.Member{n.Self}, n.Others...) }

// analyticsNodes returns the names of the members that store events.
func (n *Node) analyticsNodes() (names []string) {
	for _, m := range n.members() {
		if m.Analytics && m.State != member.StateLeft {
			names = append(names, m.Name)
		}
	}
	return names
}

// checkConflict returns an error if a running member has the server's name or address. A member that matches both is the server
// itself, which is allowed to run the script again.
func (s Server) checkConflict(m member.Member) error {
	sameName, sameAddress := m.Name == s.Name, addressOf(m) == s.Address
	switch {
	case m.Report == nil, sameName && sameAddress && !m.Self:
		return nil
	case sameName:
		return fmt.Errorf("the node %s is running at %s; choose another name for the new node", m.Name, addressOf(m))
	case sameAddress:
		return fmt.Errorf("%s is the address of the node %s; set --address to that of the new server", s.Address, m.Name)
	}
	return nil
}

// isPeer reports whether the server will connect to a member.
func (s Server) isPeer(m member.Member) bool {
	return m.Gossip != "" && m.State != member.StateLeft && m.Name != s.Name && addressOf(m) != s.Address
}

// differences returns the names of the settings in which a running node differs from the plan.
func (p *Plan) differences(n *Node) (names []string) {
	check := func(name string, same bool) {
		if !same {
			names = append(names, name)
		}
	}
	check("name", n.Self.Name == p.Name)
	check("region", n.Self.Region == p.Region)
	check("advertise", addressOf(n.Self) == p.Address)
	check("analytics", !p.NoAnalytics || !n.Self.Analytics)

	for _, s := range n.Settings {
		want := cmp.Or(p.Settings[s.Name], p.Files[s.Name])
		if want == "" && !slices.Contains(p.Defaults, s.Name) {
			continue // the node that made the plan doesn't know or use this setting
		}
		bothHaveFile := s.File && want != "" && s.Value != ""
		check(s.Name, s.Value == want || bothHaveFile)
	}
	return names
}

// addressOf returns the address that a member advertises, or the zero value if it is unknown.
func addressOf(m member.Member) netip.Addr {
	at, _ := netip.ParseAddrPort(m.Gossip)
	return at.Addr().Unmap()
}

// listeners returns HOST:PORT of the listeners that a member has for other nodes.
func listeners(m member.Member) []string {
	return slices.DeleteFunc([]string{m.Gossip, m.Cluster, m.NATS}, func(at string) bool { return at == "" })
}
