package node

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/node/nameserver"
	"github.com/tallygate/tallygate/routing/domains"
)

// serveNames starts the DNS server, if it is enabled.
func (n *gatewayLayer) serveNames() error {
	s := n.settings.DNS
	if s.Listen == "" {
		return nil
	}

	hosts := n.hostNames()
	names := nameserver.New(nameserver.Options{
		Address: s.Listen,
		Base:    n.baseDomain(),
		TTL:     s.TTL,
		Limit:   s.Limit,
		CAA:     s.CAA,

		Region:   n.settings.Region,
		Regions:  s.Regions,
		Gateways: n.namedGateways,
		Country:  func(a netip.Addr) string { return n.analytics.Networks().Lookup(a).Country },

		Serves: func(host string) bool {
			_, _, serves := hosts.Owner(n.cluster.View(), host)
			return serves
		},
		Parent:     func(host string) bool { return hosts.In(n.cluster.View()).Parent(host) },
		Challenges: n.issuer.Record,
		Serial:     func() uint32 { return uint32(n.cluster.View().Version()) },

		Logger:     n.component("dns"),
		Registerer: n.registry,
	})
	if err := names.Bind(); err != nil {
		return err
	}

	n.names.Store(names)
	names.SetBase(n.baseDomain()) // it may have changed meanwhile
	n.startNameServer(names)
	return nil
}

// namedGateways returns the members for DNS responses. Gossip shows which nodes exist and
// drain, and probes show which gateways respond: one that hangs, or whose listener fails, is
// left out. If a gateway was not probed yet, or can't be, the state from gossip is used.
func (n *gatewayLayer) namedGateways() (list []nameserver.Gateway) {
	probed := n.prober.Gateways()
	for _, m := range n.cluster.Roster() {
		if m.State == member.StateLeft {
			continue
		}

		serves := m.State == member.StateAlive || m.State == member.StateSuspect
		if g, ok := probed[m.ID]; ok && !g.Up {
			serves = false
		}

		list = append(list, nameserver.Gateway{
			Name:      m.Name,
			Region:    m.Region,
			Addresses: m.Public,
			Serves:    serves,
			DNS:       m.DNS && m.State.Present(),
		})
	}
	return list
}

// answersDNS reports whether a running node is a name server of the base domain, or a program sets its
// records elsewhere.
func (n *clusterLayer) answersDNS() bool {
	if n.settings.ACME.DNSHook != "" {
		return true
	}
	return slices.ContainsFunc(n.cluster.Roster(), func(m member.Member) bool {
		return m.DNS && (m.State == member.StateAlive || m.State == member.StateDraining)
	})
}

// pathTXT is the path at which a node returns the TXT records that its name server publishes.
const pathTXT = "/v1/dns/text"

type txtRequest struct {
	Name string `json:"name"`
}

type txtAnswer struct {
	Values []string `json:"values"`
}

// Times for waiting until all name servers return the same record.
const (
	txtTimeout     = 30 * time.Second
	txtPause       = 200 * time.Millisecond
	txtCallTimeout = 3 * time.Second
)

// awaitTXT returns when the name servers of all running nodes return a TXT record, because an
// issuer may query any of them. It doesn't wait longer than txtTimeout: if a node
// doesn't respond, resolvers ask the next.
func (n *gatewayLayer) awaitTXT(ctx context.Context, name, value string) {
	ctx, cancel := context.WithTimeout(ctx, txtTimeout)
	defer cancel()

	hasRecord := make(map[string]bool) // by node ID
	for {
		var lacking []string
		for _, m := range n.cluster.Roster() {
			if !m.DNS || hasRecord[m.ID] || !m.State.Present() {
				continue
			}
			hasRecord[m.ID] = n.publishesTXT(ctx, m, name, value)
			if !hasRecord[m.ID] {
				lacking = append(lacking, m.Name)
			}
		}
		if len(lacking) == 0 {
			return
		}

		if err := loop.Sleep(ctx, txtPause); err != nil {
			n.component("dns").Warn("DNS challenge record not visible on the name servers yet; continuing with the issuer", "name", name, "nodes", lacking)
			return
		}
	}
}

// publishesTXT reports whether a member's name server returns a TXT record.
func (n *gatewayLayer) publishesTXT(ctx context.Context, m member.Member, name, value string) bool {
	var answer txtAnswer
	var err error
	if m.Self {
		answer, err = n.localTXT(ctx, txtRequest{name})
	} else {
		err = n.call(ctx, txtCallTimeout, m.ID, pathTXT, txtRequest{name}, &answer)
	}
	return err == nil && slices.Contains(answer.Values, value)
}

// localTXT returns the TXT records that this node's name server publishes.
func (n *gatewayLayer) localTXT(ctx context.Context, in txtRequest) (txtAnswer, error) {
	names := n.names.Load()
	if names == nil {
		return txtAnswer{}, rpc.Errorf(rpc.CodeUnavailable, "this node's name server has not started yet")
	}

	values, err := names.Text(ctx, in.Name)
	return txtAnswer{values}, err
}

// newDomains returns the verifier of domains' DNS records.
func (n *gatewayLayer) newDomains() *domains.Verifier {
	return domains.New(domains.Options{
		View:      n.cluster.View,
		Propose:   n.cluster.Propose,
		ProposeAs: n.cluster.ProposeAs,
		Shown:     n.publisher.Wait,

		Resolver: domains.NewResolver(n.settings.Domains.Resolvers),
		Base:     n.settings.BaseDomain,
		Members:  n.gatewayAddresses,
		Grace:    n.settings.Domains.Grace,

		// The address and the verifier need each other, and the address is built second.
		Answers:     func(ctx context.Context, name string) bool { return n.address.Answers(ctx, name) },
		Certificate: n.certificateOf,

		Logger:     n.component("domains"),
		Registerer: n.registry,
	})
}

// gatewayAddresses returns the addresses of all gateways, both public and as the nodes see them.
func (n *clusterLayer) gatewayAddresses() (list []netip.Addr) {
	if a := n.cluster.View().Address(); a != nil {
		if ip, err := netip.ParseAddr(a.IP); err == nil {
			list = append(list, ip)
		}
	}

	for _, m := range n.cluster.Roster() {
		list = append(list, m.Public...)
		if a, err := netip.ParseAddrPort(m.Gateway); err == nil {
			list = append(list, a.Addr().Unmap())
		}
	}
	return list
}
