package geo

import (
	"bytes"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestCoverageListsUnlabelledNetworksBySize(t *testing.T) {
	tree, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: "test", IncludeReservedNetworks: true})
	require.NoError(t, err)
	for cidr, asn := range map[string]uint32{
		"10.0.0.0/22": 3, // listed
		"10.1.0.0/24": 64500, "10.2.0.0/23": 64501, "10.3.0.0/24": 64501, "2001:db8::/32": 64502,
	} {
		_, block, _ := net.ParseCIDR(cidr)
		value := object{"autonomous_system_number": mmdbtype.Uint32(asn), "autonomous_system_organization": text("Example\tInc.")}
		require.NoError(t, tree.Insert(block, value))
	}
	var data bytes.Buffer
	_, err = tree.WriteTo(&data)
	require.NoError(t, err)

	got, err := ReadCoverage(write(t, filepath.Join(t.TempDir(), "asn.mmdb"), data.Bytes()))
	require.NoError(t, err)

	want := []Autonomous{{64501, 768, "Example Inc."}, {64500, 256, "Example Inc."}, {64502, 0, "Example Inc."}}
	assert.Equal(t, want, got.Unlabelled, "Unlabelled")
	assert.Equal(t, 4, got.Networks, "Networks")
	assert.Equal(t, 0.5, got.Share(), "Share")
}

func TestCoverageNeedsNetworkNumbers(t *testing.T) {
	path := write(t, filepath.Join(t.TempDir(), "country.mmdb"), build(t, "test", time.Now(), object{"country_code": text("DE")}))
	_, err := ReadCoverage(path)
	assert.ErrorContains(t, err, "no network numbers")
}
