package config

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/member"
	"github.com/tallygate/tallygate/node/nameserver"
)

// DNS configures the name server of the base domain.
type DNS struct {
	Listen  string // empty: off
	TTL     time.Duration
	Limit   int // responses per second and network; 0: no limit
	CAA     []string
	Regions nameserver.Regions

	// Public lists the public addresses of this node's gateway. Empty: the address that
	// other nodes use.
	Public []netip.Addr
}

// dns checks the flags of the name server.
func (v *validator) dns(c *Config) DNS {
	s := DNS{TTL: c.DNSTTL, Limit: c.DNSLimit, Regions: nameserver.Regions{
		Places: make(map[string]nameserver.Place), Countries: make(map[string]string),
	}}
	for _, text := range c.PublicAddress {
		a, err := netip.ParseAddr(strings.Trim(text, "[]"))
		if err != nil || a.IsUnspecified() || a.IsMulticast() || a.Zone() != "" {
			v.wrong("public-address", text, "must be a public IP address without a port, such as 192.0.2.7 or 2001:db8::7")
			continue
		}
		s.Public = append(s.Public, a.Unmap())
	}
	if len(s.Public) > member.MaxPublic {
		v.wrong("public-address", strings.Join(c.PublicAddress, ","), fmt.Sprintf("has more than %d addresses; remove some", member.MaxPublic))
	}
	for _, text := range c.DNSRegions {
		region, where, ok := strings.Cut(text, "=")
		place, err := nameserver.ParsePlace(where)
		if !ok || !nodeName.MatchString(region) || err != nil {
			v.wrong("dns-regions", text, "must be REGION=PLACE, where PLACE is a country code or LATITUDE:LONGITUDE, such as eu=DE or eu=50.1:8.7")
			continue
		}
		s.Regions.Places[region] = place
	}
	for _, text := range c.DNSCountries {
		country, region, ok := strings.Cut(text, "=")
		country = strings.ToUpper(country)
		if !ok || !nameserver.KnownCountry(country) || !nodeName.MatchString(region) {
			v.wrong("dns-countries", text, "must be COUNTRY=REGION with a two-letter country code, such as TR=eu")
			continue
		}
		s.Regions.Countries[country] = region
	}
	for _, name := range c.DNSCAA {
		s.CAA = append(s.CAA, v.domain("dns-caa", name))
	}
	if c.DNSListen != "" && c.DNSListen != "off" {
		s.Listen = v.address("dns-listen", c.DNSListen)
		v.distinctPorts("gossip-listen", os.ExpandEnv(c.GossipListen), "dns-listen", s.Listen)
		if s.TTL < time.Second || s.TTL > time.Hour {
			v.wrong("dns-ttl", s.TTL.String(), "must be between 1s and 1h")
		}
		if s.Limit < 0 {
			v.wrong("dns-limit", strconv.Itoa(s.Limit), "must not be negative; use 0 for no limit")
		}
	}
	return s
}

// program checks that a file is executable.
func (v *validator) program(field, path string) string {
	if path == "" {
		return ""
	}
	found, err := exec.LookPath(path)
	if err != nil {
		v.wrong(field, path, "is not an executable file; check its path and permissions")
	}
	return found
}

// Domains configures how domains are verified.
type Domains struct {
	Resolvers []string // HOST:PORT; none: the system's
	Grace     time.Duration
}

func (v *validator) domains(c *Config) (s Domains) {
	for _, text := range c.DNSResolver {
		if a, err := netip.ParseAddr(text); err == nil {
			s.Resolvers = append(s.Resolvers, net.JoinHostPort(a.String(), "53"))
		} else if a, err := netip.ParseAddrPort(text); err == nil && a.Port() > 0 {
			s.Resolvers = append(s.Resolvers, a.String())
		} else {
			v.wrong("dns-resolver", text, "must be the IP address of a name server, such as 192.0.2.53 or [2001:db8::53]:5353")
		}
	}
	if s.Grace = c.DomainGrace; s.Grace < 0 {
		v.wrong("domain-grace", c.DomainGrace.String(), "must not be negative; use a duration such as 72h")
	}
	return s
}
