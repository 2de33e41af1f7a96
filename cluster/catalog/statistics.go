package catalog

import (
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Segment is a named set of filters for statistics.
type Segment struct {
	ID    string `json:"id"`
	Owner string `json:"owner" memory:"shared"`
	Name  string `json:"name"`  // unique within an owner
	Query string `json:"query"` // of the page's address: "country=DE&client!=pip"

	Meta
}

// SharingFormat introduced [Share.AllPackages] and [Share.Installations].
const SharingFormat = 8

// Share lets anyone with the link view the statistics of an owner, a package or a segment without signing
// in.
type Share struct {
	ID        string `json:"id"`
	Owner     string `json:"owner" memory:"shared"`
	PackageID string `json:"package_id,omitempty"` // one of PackageID, SegmentID and AllPackages is set
	SegmentID string `json:"segment_id,omitempty"`
	Hash      string `json:"hash" audit:"secret"` // SHA-256 of the link's secret, hex

	AllPackages   bool `json:"all_packages,omitempty"`  // of the owner. Since format 8.
	Installations bool `json:"installations,omitempty"` // also show active installations. Since format 8.

	Meta
}

func (s *Segment) kind() Kind    { return KindSegment }
func (s *Segment) id() string    { return s.ID }
func (s *Segment) label() string { return s.Owner + "/" + s.Name }

func (s *Segment) check(c *checker, before object) {
	s.Owner = c.owner(s.Owner)
	c.required("name", s.Name, MaxNameBytes)
	c.required("query", s.Query, MaxLongTextBytes)
	if other := c.tx.SegmentByName(s.Owner, s.Name); other != nil && other.ID != s.ID {
		c.fail("name", CodeNameAlreadyExists, "%s already has a saved filter with this name: segment %s", quoted(s.Owner), quoted(other.ID))
	}
	if was, ok := before.(*Segment); ok && was.Owner != s.Owner {
		c.fail("owner", CodeOperationInvalid, "the owner of a saved filter can't be changed; create a new one")
	}
}

// cascade deletes the links to a deleted segment.
func (s *Segment) cascade(tx *transaction, after object) {
	if after == nil {
		tx.removeShares(s.Owner, func(sh *Share) bool { return sh.SegmentID == s.ID })
	}
}

func (s *Share) kind() Kind    { return KindShare }
func (s *Share) id() string    { return s.ID }
func (s *Share) label() string { return s.Owner + "/" + s.ID }

func (s *Share) check(c *checker, before object) {
	s.Owner = c.owner(s.Owner)
	c.secretHash(s, s.Hash)
	s.checkSubject(c)

	was, ok := before.(*Share)
	if ok && !s.sameSubject(was) {
		c.fail("package_id", CodeOperationInvalid, "the package or saved filter of a link can't be changed; create a new link")
	}
}

// checkSubject checks that the link shows exactly one of these: all of its owner's packages, one of them, or a segment.
func (s *Share) checkSubject(c *checker) {
	hasPackage, hasSegment := s.PackageID != "", s.SegmentID != ""
	switch {
	case s.AllPackages:
		if hasPackage || hasSegment {
			c.fail("all_packages", CodeOperationInvalid, "a link to all packages has no package_id or segment_id; remove them")
		}
	case hasPackage == hasSegment:
		c.fail("package_id", CodeOperationInvalid, "set either package_id or segment_id")
	case hasPackage:
		p := c.tx.Package(s.PackageID)
		if p == nil || p.Owner != s.Owner {
			c.fail("package_id", CodePackageNotFound, "%s has no package with the ID %s", quoted(s.Owner), quoted(s.PackageID))
		}
	default:
		segment := c.tx.Segment(s.SegmentID)
		if segment == nil || segment.Owner != s.Owner {
			c.fail("segment_id", CodeNotFound, "%s has no saved filter with the ID %s", quoted(s.Owner), quoted(s.SegmentID))
		}
	}
}

func (s *Share) sameSubject(other *Share) bool {
	return s.Owner == other.Owner && s.PackageID == other.PackageID && s.SegmentID == other.SegmentID
}

// removeShares deletes an owner's matching links.
func (tx *transaction) removeShares(owner string, matches func(*Share) bool) {
	for sh := range tx.SharesOf(owner) {
		if matches(sh) {
			tx.remove(sh)
		}
	}
}

// Segment returns the segment with an ID, or nil.
func (v *View) Segment(id string) *Segment { return get[Segment](v, byID, id) }

// SegmentByName returns the segment with an owner and a name, or nil.
func (v *View) SegmentByName(owner, name string) *Segment {
	return get[Segment](v, byOwner, join(owner, name))
}

// Segments returns those of all owners, ordered by ID.
func (v *View) Segments() iter.Seq[*Segment] { return list[Segment](v, byID, "") }

// SegmentsOf returns an owner's segments, ordered by name.
func (v *View) SegmentsOf(owner string) iter.Seq[*Segment] {
	return list[Segment](v, byOwner, join(owner, ""))
}

// Share returns the link with an ID, or nil.
func (v *View) Share(id string) *Share { return get[Share](v, byID, id) }

// ShareByHash returns the link with the SHA-256 of its secret, in hex, or nil.
func (v *View) ShareByHash(hex string) *Share { return get[Share](v, byHash, hex) }

// SharesOf returns an owner's links, ordered by ID.
func (v *View) SharesOf(owner string) iter.Seq[*Share] {
	return list[Share](v, byOwner, join(owner, ""))
}

// Note is a remark about one day of a package or an organization, such as an article or an outage.
// Charts show it.
type Note struct {
	ID     string `json:"id"`
	Date   string `json:"date"` // such as 2026-11-30
	Text   string `json:"text"`
	Shared bool   `json:"shared,omitempty"` // also visible on shared links, to anyone who has one
}

func (c *checker) notes(notes []Note) {
	if !c.count("notes", len(notes), MaxNotes, "notes", "delete old ones") {
		return
	}

	ids := make(map[string]bool)
	for i, n := range notes {
		c.unique(at("notes", i, "id"), n.ID, ids)
		if _, err := time.Parse(time.DateOnly, n.Date); err != nil {
			c.fail(at("notes", i, "date"), CodeTimeInvalid, "%s is not a date; use one such as 2026-11-30", quoted(n.Date))
		}
		c.required(at("notes", i, "text"), n.Text, MaxDescriptionBytes)
	}
}

// PackagesWithNotes returns an owner's packages that have notes, or those of all owners for "".
func (v *View) PackagesWithNotes(owner string) iter.Seq[*Package] {
	if owner == "" {
		return list[Package](v, byNotes, "")
	}
	return list[Package](v, byNotes, join(owner, ""))
}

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

// WithInstallations returns the packages that count installations: of an owner or, unless packageID is empty, only that one.
func (v *View) WithInstallations(owner, packageID string) (list []*Package) {
	for p := range v.PackagesOf(owner) {
		selected := packageID == "" || p.ID == packageID
		if selected && p.CountsInstallations() {
			list = append(list, p)
		}
	}
	return list
}

// CountsInstallations reports whether the package has update checks, or events with an installation ID.
func (p *Package) CountsInstallations() bool {
	eventsHaveID := p.Type == Event && p.TelemetrySettings().InstallationID != ""
	return eventsHaveID || p.HasUpdateChecks()
}
