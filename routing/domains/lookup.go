package domains

import (
	"context"
	"net/netip"
	"strings"

	"github.com/miekg/dns"
	"golang.org/x/net/publicsuffix"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Lookup returns the addresses of a name, or why it has none. Callers poll it until a record appears, so it asks the name servers
// of the zone if it can: other resolvers remember for up to hours that a name was missing.
func (v *Verifier) Lookup(ctx context.Context, name string) ([]netip.Addr, catalog.DomainFinding) {
	r := v.records()
	zone, _ := publicsuffix.EffectiveTLDPlusOne(name) // if zone is empty, only the recursive resolvers are asked
	if servers := r.zoneServers(ctx, name, zone); len(servers) > 0 {
		direct := &records{resolver: &Resolver{servers: servers, timeout: r.resolver.timeout / 3}}
		// Use the zone's own servers only if their answer is final. Aliases and delegations to other zones need a recursive
		// resolver.
		if there := direct.addresses(ctx, name); there.failure == "" && len(there.aliases) == 0 && (there.absent || len(there.addresses) > 0) {
			r = direct
		}
	}
	there := r.addresses(ctx, name)
	if len(there.addresses) > 0 {
		return there.addresses, finding(catalog.RecordRight, "")
	}
	if zone != "" && there.absent {
		if twice := r.addresses(ctx, name+"."+zone); len(twice.addresses) > 0 {
			return nil, finding(catalog.RecordWrong, "the record is at %s.%s, because your DNS provider adds %[2]s automatically", name, zone)
		}
	}
	return nil, there.none(name)
}

// zoneServers returns up to two name servers of the nearest zone above name. The search ends at the registered domain. If name is
// the registered domain itself, it returns that domain's name servers.
func (r *records) zoneServers(ctx context.Context, name, registered string) (servers []string) {
	for zone := name; registered != "" && len(servers) == 0; {
		if zone != registered {
			_, zone, _ = strings.Cut(zone, ".")
		}
		found := r.resolver.lookup(ctx, zone, dns.TypeNS).records
		for _, rr := range found[:min(len(found), 2)] {
			if ips := r.addresses(ctx, plain(rr.(*dns.NS).Ns)).addresses; len(ips) > 0 {
				servers = append(servers, netip.AddrPortFrom(ips[0], 53).String())
			}
		}
		if zone == registered {
			break
		}
	}
	return servers
}
