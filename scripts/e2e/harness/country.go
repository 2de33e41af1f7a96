package harness

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
	"github.com/stretchr/testify/require"
)

// CountryDatabase writes a database with the countries of networks, by CIDR, and returns its path.
func CountryDatabase(t *testing.T, networks map[string]string) string {
	t.Helper()
	return writeDatabase(t, "Test-Country", networks, func(country string) mmdbtype.Map {
		return mmdbtype.Map{"country_code": mmdbtype.String(country)}
	})
}

// ASNDatabase is [CountryDatabase] for the numbers of autonomous systems.
func ASNDatabase(t *testing.T, networks map[string]uint32) string {
	t.Helper()
	return writeDatabase(t, "Test-ASN", networks, func(asn uint32) mmdbtype.Map {
		return mmdbtype.Map{"autonomous_system_number": mmdbtype.Uint32(asn)}
	})
}

// Business is the owner of an autonomous system.
type Business struct {
	ASN  uint32
	Name string
}

// CompanyDatabase is [ASNDatabase] with the names and the type of the owners.
func CompanyDatabase(t *testing.T, networks map[string]Business) string {
	t.Helper()
	return writeDatabase(t, "Test-ASN", networks, func(b Business) mmdbtype.Map {
		return mmdbtype.Map{
			"autonomous_system_number": mmdbtype.Uint32(b.ASN), "autonomous_system_organization": mmdbtype.String(b.Name),
			"user_type": mmdbtype.String("business"),
		}
	})
}

// FreeDatabase writes a database with one network, and returns its path. The parameter "kind" is one of DB-IP's database types,
// such as DBIP-ASN-Lite.
func FreeDatabase(t *testing.T, kind string) string {
	t.Helper()
	return writeDatabase(t, kind, map[string]string{"192.0.2.0/24": "DE"}, func(country string) mmdbtype.Map {
		return mmdbtype.Map{"country_code": mmdbtype.String(country), "autonomous_system_number": mmdbtype.Uint32(64500)}
	})
}

func writeDatabase[T any](t *testing.T, kind string, networks map[string]T, record func(T) mmdbtype.Map) string {
	t.Helper()
	tree, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: kind, RecordSize: 24, IncludeReservedNetworks: true})
	require.NoError(t, err)
	for cidr, value := range networks {
		_, network, err := net.ParseCIDR(cidr)
		require.NoError(t, err)
		require.NoError(t, tree.Insert(network, record(value)))
	}
	f, err := os.Create(filepath.Join(t.TempDir(), "networks.mmdb"))
	require.NoError(t, err)
	defer f.Close()
	_, err = tree.WriteTo(f)
	require.NoError(t, err)
	return f.Name()
}
