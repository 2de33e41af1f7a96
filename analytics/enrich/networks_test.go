package enrich

import (
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/enrich/geo"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

// databases returns a location and a network database with data for 198.51.100.0/24.
func databases(t *testing.T, place, network mmdbtype.Map) *geo.Databases {
	t.Helper()
	write := func(name string, value mmdbtype.Map) string {
		tree, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: name, IncludeReservedNetworks: true})
		require.NoError(t, err)
		_, cidr, err := net.ParseCIDR("198.51.100.0/24")
		require.NoError(t, err)
		require.NoError(t, tree.Insert(cidr, value))
		f, err := os.Create(filepath.Join(t.TempDir(), name))
		require.NoError(t, err)
		defer f.Close()
		_, err = tree.WriteTo(f)
		require.NoError(t, err)
		return f.Name()
	}
	return geo.Open(geo.Options{Country: write("city", place), ASN: write("network", network)})
}

func object(pairs ...any) mmdbtype.Map {
	m := mmdbtype.Map{}
	for i := 0; i < len(pairs); i += 2 {
		m[mmdbtype.String(pairs[i].(string))] = pairs[i+1].(mmdbtype.DataType)
	}
	return m
}

func text(s string) mmdbtype.String { return mmdbtype.String(s) }

// TestEnrichWithDatabasesAndOperatorNetworks checks the fields of events with files of several
// providers, and with the networks that an operator has defined, which have priority.
func TestEnrichWithDatabasesAndOperatorNetworks(t *testing.T) {
	city := object("country", object("iso_code", text("DE")), "city", object("names", object("en", text("Bremen"))),
		"subdivisions", mmdbtype.Slice{object("names", object("en", text("Land Bremen")))},
		"location", object("latitude", mmdbtype.Float64(53.07), "longitude", mmdbtype.Float64(8.8)))
	isp := object("autonomous_system_number", mmdbtype.Uint32(64500), "autonomous_system_organization", text("Example Net"), "isp", text("Example ISP"), "organization", text("Example AG"))
	enterprise := object("traits", object("autonomous_system_number", mmdbtype.Uint32(64500), "organization", text("Example AG"), "user_type", text("business")))
	ipinfo := object("asn", text("AS64500"), "as_name", text("Example School"), "as_domain", text("school.example"), "type", text("education"))
	place := event.Event{Country: "DE", State: "Land Bremen", City: "Bremen", Latitude: 53.07, Longitude: 8.8, ASN: 64500}
	with := func(kind, owner, company, domain, confidence string) event.Event {
		e := place
		e.NetworkType, e.NetworkOwner, e.Company, e.CompanyDomain, e.Confidence = kind, owner, company, domain, confidence
		return e
	}
	tests := map[string]struct {
		network mmdbtype.Map
		known   []*catalog.Network
		want    event.Event
	}{
		"City and ISP":        {isp, nil, with("", "Example AG", "", "", "")},
		"City and Enterprise": {enterprise, nil, with("business", "Example AG", "Example AG", "", "high")},
		"City and IPinfo":     {ipinfo, nil, with("education", "Example School", "Example School", "school.example", "high")},
		"defined by AS number": {
			isp,
			[]*catalog.Network{{Number: 64500, Type: catalog.Business}, {Number: 64501, Type: catalog.ISP}},
			with("business", "Example AG", "Example AG", "", "high"),
		},
		"defined by AS number, with the database's domain": {
			ipinfo, []*catalog.Network{{Number: 64500, Type: catalog.Business}}, with("business", "Example School", "Example School", "school.example", "high"),
		},
		"defined by AS number, with a company": {
			ipinfo, []*catalog.Network{{Number: 64500, Type: catalog.Business, Company: "ACME"}}, with("business", "Example School", "ACME", "", "high"),
		},
		"defined type has priority": {ipinfo, []*catalog.Network{{Number: 64500, Type: catalog.Hosting}}, with("hosting", "Example School", "", "", "")},
		"smallest range has priority": {
			enterprise,
			[]*catalog.Network{
				{Number: 64500, Type: catalog.ISP},
				{CIDR: "198.51.0.0/16", Type: catalog.Hosting},
				{CIDR: "2001:db8::/32", Type: catalog.Hosting},
				{CIDR: "198.51.100.0/28", Type: catalog.Business, Company: "ACME", Domain: "acme.example", Confidence: catalog.Medium},
				{CIDR: "198.51.100.128/25", Type: catalog.ISP},
			},
			with("business", "Example AG", "ACME", "acme.example", "medium"),
		},
		"defined range without a company": {
			isp, []*catalog.Network{{CIDR: "198.51.100.0/28", Type: catalog.Business}}, with("business", "Example AG", "", "", ""),
		},
	}
	salts, err := OpenSalts(t.TempDir(), nil, nil)
	require.NoError(t, err)
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			n := New(salts, databases(t, city, tt.network))
			n.SetNetworks(slices.Values(tt.known))
			var e event.Event
			n.Enrich(&e, event.Source{Addr: netip.MustParseAddr("198.51.100.7")})
			e.SourceID, e.EndpointID = [16]byte{}, [16]byte{}
			if got, want := lookupFields(&e), lookupFields(&tt.want); got != want {
				t.Errorf("got  %+v\nwant %+v", got, want)
			}
		})
	}
}

// lookupFields returns the fields that a lookup sets.
func lookupFields(e *event.Event) [11]any {
	return [11]any{e.Country, e.State, e.City, e.Latitude, e.Longitude, e.ASN, e.NetworkOwner, e.NetworkType, e.Company, e.CompanyDomain, e.Confidence}
}
