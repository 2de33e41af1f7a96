package catalog

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unique"
)

// Mirror is an origin that only certain clients use. For them, it comes before the general origins.
type Mirror struct {
	// For lists the clients, in the form of [CanonicalClients].
	For []string `json:"for"`

	// Origin is an outgoing URL of a route, the URL of a package index, or a registry. A registry
	// may be followed by the repository there: registry.example/acme/rocket.
	Origin string `json:"origin"`
}

// String returns a mirror in one line, as [ParseMirror] reads it.
func (m Mirror) String() string { return strings.Join(append(slices.Clone(m.For), m.Origin), " ") }

// ParseMirror reads the clients and then the origin, separated by spaces or commas.
func ParseMirror(line string) (m Mirror) {
	line = strings.TrimSpace(line)
	i := strings.LastIndexAny(line, " \t") + 1
	m.Origin = line[i:]

	clients := asnPattern.ReplaceAllString(strings.TrimRight(line[:i], " \t:"), "AS$1$2")
	m.For = strings.FieldsFunc(clients, func(r rune) bool { return r == ' ' || r == '\t' || r == ',' })
	return m
}

// asnPattern finds numbers of autonomous systems in the forms that people use, such as ASN 64500.
var asnPattern = regexp.MustCompile(`(?i)\basn?[ \t]*([0-9]+)([ \t,]|$)`)

// MirrorsFor appends the indexes of a client's mirrors to a list, the most specific first.
func MirrorsFor(list []uint8, mirrors []Mirror, client Place) []uint8 {
	var precision [MaxMirrors]int
	for i := range mirrors[:min(len(mirrors), MaxMirrors)] {
		for _, clients := range mirrors[i].For {
			precision[i] = max(precision[i], client.precision(clients))
		}
		if precision[i] == 0 {
			continue
		}

		position := len(list)
		for position > 0 && precision[list[position-1]] < precision[i] {
			position--
		}
		list = slices.Insert(list, position, uint8(i))
	}
	return list
}

// Place is where a client is. Zero values are unknown.
type Place struct {
	Addr    netip.Addr
	Country string // ISO 3166-1 alpha-2
	ASN     uint32 // number of the autonomous system
	Company string // [Network.Domain] of the network
}

// PlaceOf returns the place of a client that a person describes by its address, country (CN) or
// network (AS64500), or nil for "". locate finds the place of an address; it may be nil.
func PlaceOf(client string, locate func(netip.Addr) Place) (*Place, error) {
	if client == "" {
		return nil, nil
	}

	if addr, err := netip.ParseAddr(client); err == nil {
		place := Place{Addr: addr}
		if locate != nil {
			place = locate(addr)
		}
		return &place, nil
	}

	clients, err := CanonicalClients(client)
	if RegionOf(clients) != "" {
		return &Place{Country: clients}, nil
	}
	if number, ok := asnOf(clients); ok {
		return &Place{ASN: number}, nil
	}

	if CountryCode(client) != "" {
		return nil, fmt.Errorf("%s %w", quoted(client), err) // err names the country's code
	}
	return nil, fmt.Errorf("%s is not a client; use an IP address, a country code such as CN, or a network such as AS64500", quoted(client))
}

// precision returns how specifically an element of [Mirror.For] matches the place, or 0 if it doesn't match. From lowest to
// highest, the order is region, country, autonomous system, company and address range. Narrower ranges rank higher.
func (p Place) precision(clients string) int {
	const region, country, system, company, network = 1, 2, 3, 4, 5
	switch {
	case len(clients) == 2:
		if clients == p.Country {
			return country
		}
	case strings.Contains(clients, "/"):
		if prefix, err := netip.ParsePrefix(clients); err == nil && prefix.Contains(p.Addr) {
			return network + prefix.Bits()
		}
	case strings.Contains(clients, "."):
		if clients == p.Company {
			return company
		}
	case strings.HasPrefix(clients, "AS"):
		if number, ok := asnOf(clients); ok && number == p.ASN {
			return system
		}
	default:
		if p.Country != "" && clients == RegionOf(p.Country) {
			return region
		}
	}
	return 0
}

// asnOf returns the number of an autonomous system: 64500 for AS64500.
func asnOf(s string) (number uint32, ok bool) {
	digits, ok := strings.CutPrefix(s, "AS")
	n, err := strconv.ParseUint(digits, 10, 32)
	return uint32(n), ok && err == nil && n != 0
}

// CanonicalClients returns the canonical form of the clients of a mirror: a country (CN), a region
// (europe), an autonomous system (AS64500), a range of addresses (192.0.2.0/24) or the domain of a
// company that operators have assigned networks to (acme.org).
func CanonicalClients(s string) (string, error) {
	upper, lower := strings.ToUpper(s), strings.ToLower(s)
	if RegionOf(upper) != "" {
		return upper, nil
	}

	if cidr, err := CanonicalCIDR(s); err == nil {
		return cidr, nil
	}
	if number, ok := asnOf(asnPattern.ReplaceAllString(upper, "AS$1$2")); ok {
		return "AS" + strconv.FormatUint(uint64(number), 10), nil
	}
	if number, ok := asnOf("AS" + s); ok {
		return "", fmt.Errorf("is not a network; use AS%d", number)
	}

	var regions []string
	for _, c := range countries() {
		if c.region == lower {
			return lower, nil
		}
		if !slices.Contains(regions, c.region) {
			regions = append(regions, c.region)
		}
	}

	if domain, err := CanonicalDomain(lower); err == nil && strings.Contains(domain, ".") {
		return domain, nil
	}

	if code := CountryCode(s); code != "" {
		return "", fmt.Errorf("is not a country code; use %s", code)
	}
	if upper == "EU" {
		return "", errors.New("is not a country code; use europe, or the codes of countries")
	}
	slices.Sort(regions)
	return "", fmt.Errorf("is not a country, region or network; use a country code such as CN, a region (%s), AS64500, 192.0.2.0/24, or the company_domain of a network", strings.Join(regions, ", "))
}

// mirrors checks mirrors and returns a copy to store. origin checks an origin and returns what to
// store.
func (c *checker) mirrors(list string, mirrors []Mirror, origin func(field, s string) string) []Mirror {
	if len(mirrors) == 0 || !c.count(list, len(mirrors), MaxMirrors, "mirrors", "list all clients of an origin in one mirror") {
		return nil
	}

	mirrors = slices.Clone(mirrors)
	for i := range mirrors {
		m := &mirrors[i]
		m.For = c.mirrorClients(at(list, i, "for"), m.For)
		m.Origin = origin(at(list, i, "origin"), m.Origin)
	}
	return mirrors
}

// mirrorClients checks [Mirror.For], and returns a canonical copy to store.
func (c *checker) mirrorClients(field string, given []string) []string {
	if len(given) == 0 {
		c.fail(field, CodeFieldIsMissing, "must name the clients that use the mirror, such as CN or AS64500")
	}
	if !c.count(field, len(given), MaxMirrorClients, "countries and networks", "use regions or larger networks, or add another mirror with the same origin") {
		return given
	}

	canonical := slices.Clone(given)
	for i, s := range given {
		clients, err := CanonicalClients(s)
		if err != nil {
			c.fail(at(field, i, ""), CodeTextInvalid, "%s %s", quoted(s), err)
			continue
		}
		canonical[i] = unique.Make(clients).Value()
	}
	return canonical
}
