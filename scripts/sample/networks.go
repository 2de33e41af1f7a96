package sample

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
)

// network is a fictional autonomous system. Its number (RFC 5398), addresses (RFC 3849) and domain (RFC 2606) are reserved for
// documentation, so no real client is ever attributed to it.
type network struct {
	asn                uint32
	name, kind, domain string
	country            string // empty: it has addresses in all countries

	// The days since its first and its last request. Zero sets no limit.
	firstAge, lastAge int
}

var (
	// motors is the company whose CI explains the recent rise.
	motors = &network{asn: 64496, name: "Example Motors", kind: "business", domain: "motors.example", country: "DE"}

	// companies is ordered by traffic. Each business has a line in analytics/report/company/profiles.tsv.
	companies = []*network{
		motors,
		{asn: 64497, name: "Example Bank", kind: "business", domain: "bank.example", country: "US"},
		{asn: 64498, name: "Northern Example Rail", kind: "business", domain: "rail.example", country: "GB"},
		{asn: 64499, name: "Example Telescope Society", kind: "education", domain: "telescope.example", country: "US"},
		{asn: 64500, name: "University of Example", kind: "education", domain: "university.example", country: "NL"},
		{asn: 64501, name: "Example Foods", kind: "business", domain: "foods.example", country: "FR"},
		{asn: 64502, name: "City of Example", kind: "government", domain: "city.example", country: "CA"},
		{asn: 64503, name: "Example Press", kind: "business", domain: "press.example", country: "US", firstAge: 20},
		{asn: 64504, name: "Example Energy", kind: "business", domain: "energy.example", country: "NO", lastAge: 35},
		{asn: 64505, name: "Example Shipyards", kind: "business", domain: "shipyards.example", country: "KR", lastAge: 120},
	}
	clouds = []*network{
		{asn: 64506, name: "Example Cloud", kind: "hosting"},
		{asn: 64507, name: "Example Hosting", kind: "hosting"},
	}
	providers = []*network{
		{asn: 64508, name: "Example Telecom", kind: "isp"},
		{asn: 64509, name: "Example Cable", kind: "isp"},
		{asn: 64510, name: "Example Mobile", kind: "isp"},
		{asn: 64511, name: "Example Networks"}, // no database knows the type of every network
	}
)

// countries is ordered by traffic. The most frequent one is listed twice.
var countries = strings.Fields(`US DE US IN GB CN FR NL JP CA BR SG PL ES AU KR IT SE CH IE FI CZ AT BE ID DK NO PT UA VN TW HK MX RO TR AR IL ZA
	HU GR TH CO NZ CL MY BG PK PH RS EG KE NG LT HR BD SK EE PE SI LV MA LK UY KZ TN EC IS LU GE GH AE SA DO CR MT CY NP`)

// pickNetwork draws the network of a client.
func pickNetwork(r *rand.Rand) *network {
	switch share := r.Float64(); {
	case share < 0.14:
		return pickByRank(r, companies)
	case share < 0.50:
		return pickByRank(r, clouds)
	}
	return pickEarly(r, providers)
}

// isActive reports whether the network sends requests on a given day. The day's age is the number of days until the year's end.
func (n *network) isActive(age int) bool {
	hasBegun := n.firstAge == 0 || age <= n.firstAge
	return hasBegun && age >= n.lastAge
}

func (n *network) countries() []string {
	if n.country == "" {
		return countries
	}
	return []string{n.country}
}

// address returns the address of a host. A network has a /48 in each of its countries, and a host has a /64.
func (n *network) address(country string, host int) netip.Addr {
	return netip.MustParseAddr(fmt.Sprintf("2001:db8:%02x%02x:%x::1", byte(n.asn), slices.Index(countries, country), host))
}

// WriteNetworks writes a database of the made-up networks to dir. It returns the flags with which a node uses it.
func WriteNetworks(dir string) (flags []string, err error) {
	path := filepath.Join(dir, "made-up-networks.mmdb")
	if err := writeFile(path, writeDatabase); err != nil {
		return nil, fmt.Errorf("write the made-up networks: %w", err)
	}
	return []string{"--geo-country", path, "--geo-asn", path}, nil
}

// writeDatabase writes a MaxMind DB with the fields of IPinfo's databases.
func writeDatabase(w io.Writer) error {
	tree, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: "Made-Up-Networks", IncludeReservedNetworks: true})
	if err != nil {
		return err
	}

	mask := net.CIDRMask(48, 128)
	for _, n := range slices.Concat(companies, clouds, providers) {
		for _, country := range n.countries() {
			block := &net.IPNet{IP: net.IP(n.address(country, 0).AsSlice()).Mask(mask), Mask: mask}
			record := mmdbtype.Map{
				"country":   mmdbtype.String(country),
				"asn":       mmdbtype.String(fmt.Sprint("AS", n.asn)),
				"as_name":   mmdbtype.String(n.name),
				"as_domain": mmdbtype.String(n.domain),
				"as_type":   mmdbtype.String(n.kind),
			}
			if err := tree.Insert(block, record); err != nil {
				return err
			}
		}
	}

	_, err = tree.WriteTo(w)
	return err
}
