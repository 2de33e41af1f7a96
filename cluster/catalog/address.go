package catalog

import (
	"net/netip"
	"slices"
)

// AddressObject is the ID of the only object of kind [KindAddress].
const AddressObject = "address"

// LocalBase is the base domain of a gateway that has neither an address nor --base-domain.
const LocalBase = "gateway.localhost"

// MaxFormerAddresses is the number of earlier addresses that are still served.
const MaxFormerAddresses = 8

// Address is where people reach the gateway. It is the base domain, serves the admin pages, and can also be the
// domain of one owner's packages.
type Address struct {
	ID string `json:"id"` // always [AddressObject]

	// Name is in the form of [CanonicalDomain]. Empty: the operator only uses the gateway on its own machine.
	Name string `json:"name,omitempty"`

	// IP is where the DNS record must point, if the nodes don't know. It may be empty.
	IP string `json:"ip,omitempty"`

	// LetsEncrypt is set if the operator has accepted the terms of Let's Encrypt.
	LetsEncrypt bool `json:"lets_encrypt,omitempty"`

	// Former lists the earlier names, the latest first. It is set when the command is applied.
	Former []string `json:"former,omitempty"`

	Meta
}

func (a *Address) kind() Kind    { return KindAddress }
func (a *Address) id() string    { return a.ID }
func (a *Address) label() string { return a.Name }

func (a *Address) check(c *checker, before object) {
	c.operatorOnly("id", true)
	if a.ID != AddressObject {
		c.fail("id", CodeOperationInvalid, "this kind has only one object, with the ID %s", AddressObject)
	}

	if a.IP != "" && c.text("ip", a.IP, MaxNameBytes) {
		if _, err := netip.ParseAddr(a.IP); err != nil {
			c.fail("ip", CodeTextInvalid, "%s is not an IP address; use one such as 203.0.113.7", quoted(a.IP))
		}
	}

	a.Former = nil
	if a.Name == "" {
		return
	}
	c.domainName("name", a.Name, domainCodes)
	if was, ok := before.(*Address); ok && was.Name != "" {
		former := append([]string{was.Name}, was.Former...)
		former = slices.DeleteFunc(former, func(name string) bool { return name == a.Name })
		a.Former = append(a.Former, former[:min(len(former), MaxFormerAddresses)]...)
	}
}

func (a *Address) checkDelete(c *checker) {
	c.fail("", CodeOperationInvalid, "the address can't be deleted; store one without a name instead")
}

// Has reports whether host is the current address or a former address. a may be nil.
func (a *Address) Has(host string) bool {
	return a != nil && host != "" && (host == a.Name || slices.Contains(a.Former, host))
}

// Host returns the name, or "" if a is nil.
func (a *Address) Host() string {
	if a == nil {
		return ""
	}
	return a.Name
}

// Base returns the base domain in effect on a node, given the base domain in the node's configuration. The gateway's address takes
// precedence only if the configured domain is [LocalBase]. The receiver may be nil.
func (a *Address) Base(configured string) string {
	if configured == LocalBase && a.Host() != "" {
		return a.Name
	}
	return configured
}

// FormerBases returns the base domains that the address has replaced on a node: the former addresses, and the node's configured
// base domain. It returns nil if the configured domain is still in effect. The receiver may be nil.
func (a *Address) FormerBases(configured string) []string {
	if a.Base(configured) == configured {
		return nil
	}
	return append(slices.Clone(a.Former), configured)
}

// Address returns the gateway's address, or nil if no operator has decided on it yet.
func (v *View) Address() *Address { return get[Address](v, byID, AddressObject) }

// DefaultDomain returns the gateway's address if new packages and pixels of an owner should be served there, or "". The first
// owner for whom an operator adds one gets the address as a domain.
func (v *View) DefaultDomain(owner string, operator bool) string {
	name := v.Address().Host()
	d := v.ServingDomain(name)

	ownerHasIt := d != nil && d.Owner == owner
	mayTake := d == nil && operator
	if ownerHasIt || mayTake {
		return name
	}
	return ""
}

// ProposedDomain returns the domain that the form proposes for a new package of an owner, or "". That is the owner's
// domain if exactly one is served, and otherwise the [View.DefaultDomain].
func (v *View) ProposedDomain(owner string, operator bool) string {
	var served []string
	for d := range v.DomainsOf(owner) {
		if d.State.Serves() {
			served = append(served, d.Name)
		}
	}

	if len(served) == 1 {
		return served[0]
	}
	return v.DefaultDomain(owner, operator)
}
