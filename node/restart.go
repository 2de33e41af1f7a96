package node

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/node/status/probe"
)

const (
	// answerDelay is how far a name server may lag behind this node in noticing that a gateway is serving.
	answerDelay = 5 * time.Second

	// keeperInterval is the time between the checks of a [listenerKeeper].
	keeperInterval = 5 * time.Second
)

// keepListeners lets systemd hold the HTTP listeners if clients have no other node to try, so that connections wait
// while this one restarts. Otherwise it lets them close: clients are refused at once, and try the next address.
func (n *gatewayLayer) keepListeners() {
	if !n.clientsMustWait() {
		n.kept.Clear()
		return
	}

	n.kept.CloseUnused()
	for _, s := range slices.Concat(n.servers(), n.gateways()) {
		if err := s.Keep(); err != nil {
			n.logger.Warn("cannot store a listener with systemd; it refuses connections during a restart", "listener", s.String(), "err", err)
		}
	}
}

// clientsMustWait reports whether some clients may know no other gateway than this one.
func (n *gatewayLayer) clientsMustWait() bool {
	if n.cluster.Alone() {
		return true
	}

	return cachedAnswers{
		members: n.cluster.Roster(),
		probed:  n.prober.Gateways(),
		oldest:  time.Now().Add(-n.settings.DNS.TTL - answerDelay),
		held:    n.kept.Has(n.settings.GatewayListen),
	}.mayListOnlySelf()
}

// cachedAnswers holds what this node knows about the cluster's DNS answers that resolvers may still have cached.
type cachedAnswers struct {
	members []member.Member
	probed  map[string]probe.Gateway // by node ID
	oldest  time.Time                // earlier answers have expired
	held    bool                     // systemd holds the listeners already
}

// mayListOnlySelf reports whether this node may be the only working gateway in an answer. The states of this node
// and of the name servers don't matter, because answers outlast a drain or a stop.
func (c cachedAnswers) mayListOnlySelf() bool {
	i := slices.IndexFunc(c.members, func(m member.Member) bool { return m.Self })
	if i < 0 || !slices.ContainsFunc(c.members, c.mayAnswerDNS) {
		return false
	}
	self := c.members[i]

	var others []netip.Addr
	for _, m := range c.members {
		if !m.Self && m.Region == self.Region && c.servedThroughout(m) {
			others = append(others, m.Public...)
		}
	}

	// IPv4 and IPv6 addresses are separate answers, and a client may be able to use only one of them.
	onlySelfHas := func(family func(netip.Addr) bool) bool {
		return slices.ContainsFunc(self.Public, family) && !slices.ContainsFunc(others, family)
	}
	return len(others) == 0 || onlySelfHas(netip.Addr.Is4) || onlySelfHas(netip.Addr.Is6)
}

// mayAnswerDNS reports whether a member counts as a name server. Just after a start, this node hasn't learned the other members'
// roles from gossip yet, so the decision of the previous process stands.
func (c cachedAnswers) mayAnswerDNS(m member.Member) bool {
	isUnheard := !m.Self && m.Gossip == ""
	return m.State != member.StateLeft && (m.DNS || isUnheard && c.held)
}

// servedThroughout reports whether a member has served without interruption since the oldest DNS answer that may
// still be cached. Being up isn't enough: in a rolling upgrade, the previously restarted node is back before the
// answers that omit it have expired.
func (c cachedAnswers) servedThroughout(m member.Member) bool {
	stayedAlive := m.State == member.StateAlive && m.Since != nil && m.Since.Before(c.oldest)

	g, isProbed := c.probed[m.ID]
	keptResponding := !isProbed || g.Up && g.Since.Before(c.oldest)
	return stayedAlive && keptResponding
}

// listenerKeeper is the actor that stores or releases the listeners as other members come and go. A clean stop makes this decision
// again, but a crashing node can't, so the decision must always be up to date.
type listenerKeeper struct{ n *gatewayLayer }

// String returns the actor's name for the supervisor's log.
func (listenerKeeper) String() string { return "listener keeper" }

// Serve follows the members until ctx ends.
func (k listenerKeeper) Serve(ctx context.Context) error {
	wasNeeded := k.n.kept.Has(k.n.settings.GatewayListen)
	for range loop.Every(ctx, keeperInterval) {
		isNeeded := k.n.clientsMustWait()
		if isNeeded != wasNeeded {
			k.n.keepListeners()
		}
		wasNeeded = isNeeded
	}
	return ctx.Err()
}

// httpAddresses returns the addresses of all HTTP listeners that the settings name.
func (n *process) httpAddresses() []string {
	s := n.settings
	addresses := []string{s.GatewayListen, s.AdminListen}
	if s.GatewayTLS != nil {
		addresses = append(addresses, s.GatewayTLS.Listen)
	}
	if s.AdminTLS != nil {
		addresses = append(addresses, s.AdminTLS.Listen)
	}
	for _, port := range s.LaterPorts {
		addresses = append(addresses, n.laterAddress(port))
	}
	return addresses
}

// laterAddress returns the address of a [laterListener].
func (n *process) laterAddress(port int) string {
	host, _, _ := net.SplitHostPort(n.settings.GatewayListen)
	return net.JoinHostPort(host, strconv.Itoa(port))
}
