package catalog

import (
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// Network describes the type and the owner of a network. Operators set it, and it takes precedence
// over the databases.
type Network struct {
	ID     string `json:"id"`
	Number uint32 `json:"asn,omitempty"`  // of an autonomous system (RFC 6793); or
	CIDR   string `json:"cidr,omitempty"` // a range of addresses (RFC 4632, RFC 4291 section 2.3)

	Type NetworkType `json:"network_type"`

	// Company is the business, school or public authority that uses the network. If empty, the
	// name in the database for the autonomous system is used.
	Company    string     `json:"company,omitempty"`
	Domain     string     `json:"company_domain,omitempty"`
	Confidence Confidence `json:"confidence,omitempty"` // default: high

	Meta
}

// NetworkType is a kind of network.
type NetworkType string

// The empty type means unknown.
const (
	Hosting    NetworkType = "hosting"
	ISP        NetworkType = "isp"
	Education  NetworkType = "education"
	Government NetworkType = "government"
	Business   NetworkType = "business"

	// Other is a network that doesn't identify a company: a shared backbone, an exchange, a private person, a VPN or a
	// web gateway. It requires format 7.
	Other NetworkType = "other"
)

// NetworkTypes returns all types.
func NetworkTypes() []NetworkType {
	return []NetworkType{Business, Education, Government, Hosting, ISP, Other}
}

// Tells reports whether requests from such a network come from its owner.
func (t NetworkType) Tells() bool { return t == Business || t == Education || t == Government }

// Confidence is how reliable the company of a network is.
type Confidence string

// Levels of confidence.
const (
	High   Confidence = "high"
	Medium Confidence = "medium"
	Low    Confidence = "low"
)

// CanonicalCIDR returns the canonical form of a range of addresses: 192.0.2.0/24 for 192.0.2.7/24.
// A single address is a range with one address.
func CanonicalCIDR(s string) (string, error) {
	p, err := netip.ParsePrefix(s)
	if err != nil {
		addr, addrErr := netip.ParseAddr(s)
		if addrErr != nil {
			return "", err
		}
		p = netip.PrefixFrom(addr.WithZone(""), addr.BitLen())
	}

	if p.Addr().Is4In6() {
		if p.Bits() < 96 {
			return "", fmt.Errorf("%s mixes IPv4 and IPv6", s)
		}
		p = netip.PrefixFrom(p.Addr().Unmap(), p.Bits()-96)
	}
	return p.Masked().String(), nil
}

func (n *Network) kind() Kind    { return KindNetwork }
func (n *Network) id() string    { return n.ID }
func (n *Network) label() string { return n.Name() }

// Name returns the readable name of the network: AS64500, or 192.0.2.0/24.
func (n *Network) Name() string {
	if n.CIDR != "" {
		return n.CIDR
	}
	return "AS" + strconv.FormatUint(uint64(n.Number), 10)
}

func (n *Network) checkDelete(c *checker) { c.operatorOnly("id", true) }

func (n *Network) check(c *checker, _ object) {
	c.operatorOnly("id", true)

	switch {
	case n.Number != 0 && n.CIDR != "":
		c.fail("cidr", CodeFieldNotForType, "contradicts asn; remove one of them")
	case n.CIDR != "":
		cidr, err := CanonicalCIDR(n.CIDR)
		if err != nil {
			c.fail("cidr", CodeTextInvalid, "is not an IP address range; use one such as 192.0.2.0/24 or 2001:db8::/32")
			break
		}
		n.CIDR = cidr
	case n.Number == 0:
		c.fail("asn", CodeFieldIsMissing, "set asn, such as 64500, or cidr")
	}

	if !slices.Contains(NetworkTypes(), n.Type) {
		c.fail("network_type", CodeTypeIsInvalid, "%s is not a network type; use business, education, government, hosting, isp or other", quoted(string(n.Type)))
	}

	c.text("company", n.Company, MaxNameBytes)
	if n.Company != "" && !n.Type.Tells() {
		c.fail("company", CodeFieldNotForType, "can only be set for business, education and government networks")
	}

	if n.Domain != "" {
		domain, err := CanonicalDomain(strings.ToLower(n.Domain))
		switch {
		case err != nil:
			c.fail("company_domain", CodeDomainInvalidCharacters, "%s is not a domain name; use one such as acme.org", quoted(n.Domain))
		case n.Company == "":
			c.fail("company_domain", CodeFieldNotForType, "requires company")
		default:
			n.Domain = domain
		}
	}

	switch n.Confidence {
	case "", High, Medium, Low:
	default:
		c.fail("confidence", CodeOperationInvalid, "%s must be high, medium or low", quoted(string(n.Confidence)))
	}

	if other := c.tx.NetworkByName(n.Name()); other != nil && other.ID != n.ID {
		c.fail("", CodeDuplicate, "network %s already covers it", quoted(other.ID))
	}
}

// Network returns the network entry with the ID, or nil.
func (v *View) Network(id string) *Network { return get[Network](v, byID, id) }

// NetworkByName returns the entry whose [Network.Name] is name, or nil.
func (v *View) NetworkByName(name string) *Network { return get[Network](v, byName, name) }

// Networks returns all entries, ordered by name.
func (v *View) Networks() iter.Seq[*Network] { return list[Network](v, byName, "") }
