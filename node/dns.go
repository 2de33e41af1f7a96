package node

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/rpc"
	"github.com/tallygate/tallygate/node/nameserver"
	"github.com/tallygate/tallygate/routing/domains"
)

// serveNames starts the DNS server, if it is enabled.
func (n *Node) serveNames() error {
	s := n.settings.DNS
	if s.Listen == "" {
		return nil
	}
	hosts := n.hostNames()
	names := nameserver.New(nameserver.Options{
		Address: s.Listen, Base: n.baseDomain(), TTL: s.TTL, Limit: s.Limit, CAA: s.CAA,
		Region: n.settings.Region, Regions: s.Regions, Gateways: n.namedGateways,
		Country: func(a netip.Addr) string { return n.analytics.Networks().Lookup(a).Country },
		Serves: func(host string) bool {
			_, _, serves := hosts.Owner(n.cluster.View(), host)
			return serves
		},
		Parent: func(host string) bool { return hosts.In(n.cluster.View()).Parent(host) }, Challenges: n.issuer.Record,
		Serial: func() uint32 { return uint32(n.cluster.View().Version()) },
		Logger: n.component("dns"), Registerer: n.registry,
	})
	if err := names.Bind(); err != nil {
		return err
	}
	n.names.Store(names)
	names.SetBase(n.baseDomain()) // it may have changed meanwhile
	n.supervise("name server", names)
	return nil
}

// namedGateways returns the members for DNS responses. Gossip shows which nodes exist and
// drain, and probes show which gateways respond: one that hangs, or whose listener fails, is
// left out. If a gateway was not probed yet, or can't be, the state from gossip is used.
func (n *Node) namedGateways() (list []nameserver.Gateway) {
	probed := n.prober.Gateways()
	for _, m := range n.cluster.Roster() {
		if m.State == cluster.StateLeft {
			continue
		}
		present := m.State == cluster.StateAlive || m.State == cluster.StateSuspect
		if g, asked := probed[m.ID]; asked {
			present = present && g.Up
		}
		list = append(list, nameserver.Gateway{
			Name: m.Name, Region: m.Region, Addresses: m.Public, Serves: present, DNS: m.DNS && m.State.Present(),
		})
	}
	return list
}

// answersDNS reports whether a running node is a name server of the base domain, or a program sets its
// records elsewhere.
func (n *Node) answersDNS() bool {
	if n.settings.ACME.DNSHook != "" {
		return true
	}
	return slices.ContainsFunc(n.cluster.Roster(), func(m cluster.Member) bool {
		return m.DNS && (m.State == cluster.StateAlive || m.State == cluster.StateDraining)
	})
}

// pathText is the path at which a node returns the TXT records that its name server publishes.
const pathText = "/v1/dns/text"

type textRequest struct {
	Name string `json:"name"`
}

type textAnswer struct {
	Values []string `json:"values"`
}

// Times for waiting until all name servers return the same record.
const (
	answeredTime  = 30 * time.Second
	answeredPause = 200 * time.Millisecond
	textTime      = 3 * time.Second
)

// answered returns when the name servers of all running nodes return a TXT record, because an
// issuer may query any of them. It doesn't wait longer than the limit for a node: if one
// doesn't respond, resolvers ask the next.
func (n *Node) answered(ctx context.Context, name, value string) {
	ctx, cancel := context.WithTimeout(ctx, answeredTime)
	defer cancel()
	_, client := n.cluster.RPC()
	ready := make(map[string]bool)
	for {
		var silent []string
		for _, m := range n.cluster.Roster() {
			if !m.DNS || ready[m.ID] || !m.State.Present() {
				continue
			}
			var told textAnswer
			var err error
			if m.Self {
				told, err = n.text(ctx, textRequest{name})
			} else {
				asking, done := context.WithTimeout(ctx, textTime)
				err = client.Call(asking, rpc.Peer{ID: m.ID}, pathText, textRequest{name}, &told)
				done()
			}
			if ready[m.ID] = err == nil && slices.Contains(told.Values, value); !ready[m.ID] {
				silent = append(silent, m.Name)
			}
		}
		if len(silent) == 0 {
			return
		}
		if loop.Sleep(ctx, answeredPause) != nil {
			n.component("dns").Warn("DNS challenge record not visible on the name servers yet; continuing with the issuer", "name", name, "nodes", silent)
			return
		}
	}
}

// text returns the TXT records that this node's name server publishes.
func (n *Node) text(ctx context.Context, in textRequest) (textAnswer, error) {
	names := n.names.Load()
	if names == nil {
		return textAnswer{}, rpc.Errorf(rpc.CodeUnavailable, "this node's name server has not started yet")
	}
	values, err := names.Text(ctx, in.Name)
	return textAnswer{values}, err
}

// newDomains returns the verifier of domains' DNS records.
func (n *Node) newDomains() *domains.Verifier {
	return domains.New(domains.Options{
		View: n.cluster.View, Propose: n.cluster.Propose, ProposeAs: n.cluster.ProposeAs, Shown: n.publisher.Wait,
		Resolver: domains.NewResolver(n.settings.Domains.Resolvers), Base: n.settings.BaseDomain, Members: n.gatewayAddresses,
		Answers:     func(ctx context.Context, name string) bool { return n.address.Answers(ctx, name) },
		Certificate: n.certificateOf, Grace: n.settings.Domains.Grace,
		Logger: n.component("domains"), Registerer: n.registry,
	})
}

// verifyDomains is a duty of the leader. See issueCertificates.
func (n *Node) verifyDomains(ctx context.Context, term uint64) error {
	select {
	case <-n.issuing:
		return n.domains.Run(ctx, term)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// gatewayAddresses returns the addresses of all gateways, both public and as the nodes see them.
func (n *Node) gatewayAddresses() (list []netip.Addr) {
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

// certificateOf returns the state of a domain's certificate.
func (n *Node) certificateOf(name string) domains.Certificate {
	c := domains.Certificate{State: "none"}
	info, ok := n.certs.Of(name)
	switch {
	case ok && info.Kind == "expired":
		c.State, c.NotAfter, c.Text = "expired", &info.NotAfter, "Expired."
	case ok:
		c.State, c.NotAfter, c.Text = "valid", &info.NotAfter, "Valid, renewed automatically."
		switch info.Kind {
		case "own":
			c.Text = "Valid. You set this certificate, so replace it before it expires."
		case "files":
			c.Text, info.Problem = "Valid, from the node's --gateway-tls-cert file.", ""
		}
	case !n.issuer.Issues():
		c.Text = "None. This gateway doesn't request certificates; an operator can set one."
	default:
		c.Text = "None yet. It is requested once the domain is verified."
	}
	if info.Problem != "" {
		c.Text, c.Failed = "There is "+info.Problem+".", true
	}
	return c
}
