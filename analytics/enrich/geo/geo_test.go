package geo

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

type object = mmdbtype.Map

func text(s string) mmdbtype.String { return mmdbtype.String(s) }

func names(s string) object { return object{"names": object{"en": text(s)}} }

// build returns a database with value for 198.51.100.0/24 and 2001:db8::/32.
func build(t testing.TB, kind string, built time.Time, value object) []byte {
	t.Helper()
	tree, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: kind, BuildEpoch: built.Unix(), IncludeReservedNetworks: true})
	require.NoError(t, err)
	for _, cidr := range []string{"198.51.100.0/24", "2001:db8::/32"} {
		_, network, err := net.ParseCIDR(cidr)
		require.NoError(t, err)
		require.NoError(t, tree.Insert(network, value))
	}
	var b bytes.Buffer
	_, err = tree.WriteTo(&b)
	require.NoError(t, err)
	return b.Bytes()
}

func write(t testing.TB, path string, data []byte) string {
	t.Helper()
	// Replace the file by renaming, as operators should. This changes the inode.
	require.NoError(t, os.WriteFile(path+".new", data, 0o600))
	require.NoError(t, os.Rename(path+".new", path))
	return path
}

var (
	inside = netip.MustParseAddr("198.51.100.7")
	dutch  = object{"country_code": text("NL")}
)

func TestLookupReadsKnownFormats(t *testing.T) {
	tests := map[string]struct {
		value object
		want  Result
	}{
		"GeoLite2-Country": {
			object{"country": object{"iso_code": text("DE")}, "registered_country": object{"iso_code": text("US")}},
			Result{Country: "DE"},
		},
		"GeoIP2-City": {
			object{
				"country": object{"iso_code": text("DE")}, "city": names("Bremen"),
				"subdivisions": mmdbtype.Slice{names("Land Bremen")},
				"location":     object{"latitude": mmdbtype.Float64(53.07), "longitude": mmdbtype.Float64(8.8)},
			},
			Result{Country: "DE", City: "Bremen", State: "Land Bremen", Latitude: 53.07, Longitude: 8.8},
		},
		"GeoLite2-ASN": {
			object{"autonomous_system_number": mmdbtype.Uint32(64500), "autonomous_system_organization": text("Example Net")},
			Result{ASN: 64500, Organization: "Example Net"},
		},
		"GeoIP2-ISP": {
			object{
				"autonomous_system_number": mmdbtype.Uint32(64500), "autonomous_system_organization": text("Example Net"),
				"isp": text("Example ISP"), "organization": text("Example University"),
			},
			Result{ASN: 64500, Organization: "Example University", Customer: true},
		},
		"GeoIP2-Enterprise": {
			object{
				"country": object{"iso_code": text("FR")},
				"traits": object{
					"autonomous_system_number": mmdbtype.Uint32(64501), "autonomous_system_organization": text("Net"),
					"organization": text("Lycée"), "user_type": text("school"), "domain": text("host.example"),
				},
			},
			Result{Country: "FR", ASN: 64501, Organization: "Lycée", Customer: true, UserType: "school"},
		},
		"ipinfo company": {
			object{"name": text("Orbit"), "type": text("business"), "asn": text("AS7"), "as_name": text("Valley"), "as_domain": text("valley.test"), "as_type": text("isp")},
			Result{ASN: 7, Organization: "Orbit", Customer: true, UserType: "business"},
		},
		"ipinfo lite": {
			object{"country": text("Germany"), "country_code": text("DE"), "asn": text("AS15169"), "as_name": text("Google LLC"), "as_domain": text("Google.com")},
			Result{Country: "DE", ASN: 15169, Organization: "Google LLC", Domain: "google.com"},
		},
		"ipinfo standard_location": {
			object{"country": text("US"), "city": text("Ashburn"), "region": text("Virginia"), "lat": text("39.04"), "lng": text("-77.5")},
			Result{Country: "US", City: "Ashburn", State: "Virginia", Latitude: 39.04, Longitude: -77.5},
		},
		"country ipvAll": {object{"country_code": text("nl")}, Result{Country: "NL"}},
		"asn ipvAll": {
			object{"autonomous_system_number": mmdbtype.Uint32(64502), "autonomous_system_organization": text(" X ")},
			Result{ASN: 64502, Organization: "X"},
		},
		"an invalid country and an AS number": {
			object{"country_code": text("EU"), "asn": text("64503")},
			Result{ASN: 64503},
		},
		"ipinfo asn": {
			object{"asn": text("as7"), "name": text("Seven"), "domain": text("seven.example"), "type": text("ISP")},
			Result{ASN: 7, Organization: "Seven", Domain: "seven.example", UserType: "isp"},
		},
		"only a type": {object{"user_type": text("hosting"), "autonomous_system_number": mmdbtype.Uint64(1<<32 + 1)}, Result{UserType: "hosting"}},
		"long and blank names": {
			object{"country_code": text("NL"), "city": text("x" + strings.Repeat("é", 100)), "region": text(" "), "state1": text("Utrecht"), "lat": text("-90.5"), "lng": text("180")},
			Result{Country: "NL", City: "x" + strings.Repeat("é", 99), State: "Utrecht", Longitude: 180},
		},
		"a state's code, and no number": {
			object{"country_code": text("US"), "subdivisions": mmdbtype.Slice{object{"iso_code": text("VA")}}, "lat": text("NaN"), "asn": text("AS4294967296")},
			Result{Country: "US", State: "VA"},
		},
		"invalid coordinates": {
			object{"country_code": text("NL"), "latitude": text("north"), "longitude": mmdbtype.Float64(1000)},
			Result{Country: "NL"},
		},
	}
	for kind, tt := range tests {
		t.Run(kind, func(t *testing.T) {
			path := write(t, filepath.Join(t.TempDir(), "x.mmdb"), build(t, kind, time.Now(), tt.value))
			d := Open(Options{Country: path, ASN: path, Registerer: prometheus.NewRegistry()})
			for _, addr := range []string{"198.51.100.7", "::ffff:198.51.100.7", "2001:db8::1"} {
				if got := d.Lookup(netip.MustParseAddr(addr)); got != tt.want {
					t.Errorf("%s: got %+v, want %+v", addr, got, tt.want)
				}
			}
			for _, addr := range []netip.Addr{netip.MustParseAddr("203.0.113.1"), netip.MustParseAddr("::1"), {}} {
				assert.Zero(t, d.Lookup(addr), "result for %s, which isn't in the database", addr)
			}
		})
	}
}

func TestUnusableFilesAreReportedUntilReplaced(t *testing.T) {
	dir := t.TempDir()
	good := build(t, "x", time.Now(), dutch)
	tests := map[string]struct {
		data []byte
		want string
	}{
		"not a database":          {[]byte("hello"), ErrFormat.Error()},
		"an empty file":           {nil, ErrFormat.Error()},
		"truncated":               {good[:len(good)/2], ErrFormat.Error()},
		"no country or AS number": {build(t, "GeoIP2-Domain", time.Now(), object{"domain": text("example.org")}), ErrShape.Error()},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			path := write(t, filepath.Join(dir, "x.mmdb"), tt.data)
			d := Open(Options{ASN: path})
			if got := d.Lookup(inside); got != (Result{}) {
				t.Errorf("Lookup in an unusable file: %+v", got)
			}
			s := d.Status()
			require.Len(t, s, 1, "databases")
			assert.Contains(t, fmt.Sprint(s[0].Warning()), tt.want, "Warning")
			assert.Contains(t, fmt.Sprint(s[0].Warning()), path, "Warning")

			write(t, path, good)
			d.check()
			if got := d.Lookup(inside); got.Country != "NL" {
				t.Errorf("Lookup after it was replaced: %+v", got)
			}
		})
	}
}

func TestMissingFilesAreLoadedLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "country.mmdb")
		d := Open(Options{Country: path, ASN: path})
		go d.Serve(t.Context())
		time.Sleep(time.Minute)
		assert.Zero(t, d.Lookup(inside), "without a file: Lookup")
		assert.Empty(t, d.Status(), "without a file: Status")
		assert.Empty(t, d.Credits(), "without a file: Credits")
		assert.Equal(t, []string{path}, d.Missing(), "without a file: Missing")

		write(t, path, build(t, "x", time.Now(), dutch))
		time.Sleep(4 * time.Second)
		assert.Equal(t, "NL", d.Lookup(inside).Country, "with a file: Country")
		assert.Len(t, d.Status(), 1, "with a file: Status")
		assert.Empty(t, d.Missing(), "with a file: Missing")

		for days, want := range map[int]bool{59: false, 60: true} {
			if got := d.files[0].status(time.Now().AddDate(0, 0, days)); got.Stale != want {
				t.Errorf("after %d days: %+v", days, got)
			}
		}
	})
}

func TestChangedFilesAreReloadedUnlessBroken(t *testing.T) {
	old := time.Now().Add(-90 * 24 * time.Hour)
	path := filepath.Join(t.TempDir(), "country.mmdb")
	write(t, path, build(t, "GeoLite2-Country", old, object{"country": object{"iso_code": text("DE")}}))
	d := Open(Options{Country: path})
	s := d.Status()
	require.Len(t, s, 1, "databases")
	assert.True(t, s[0].Stale, "a database that is 90 days old must be stale")
	assert.Contains(t, fmt.Sprint(s[0].Warning()), old.UTC().Format(time.DateOnly), "warning")

	c := d.Credits()
	require.Len(t, c, 1, "credits")
	assert.Contains(t, c[0].Text, "MaxMind", "credit")

	write(t, path, []byte("broken"))
	d.check()
	assert.Equal(t, "DE", d.Lookup(inside).Country, "after a broken file: Country")
	assert.NotEmpty(t, d.Status()[0].Error, "after a broken file: error in the status")

	if changed, _ := d.files[0].load(); changed {
		t.Error("the same error is logged twice")
	}
	write(t, path, build(t, "GeoLite2-Country", time.Now(), object{"country": object{"iso_code": text("FR")}}))
	d.check()
	assert.Equal(t, "FR", d.Lookup(inside).Country, "after a good file: Country")
	assert.NoError(t, d.Status()[0].Warning(), "after a good file")

	// A copy over the file keeps its inode, and here its size.
	same := build(t, "GeoLite2-Country", time.Now(), object{"country": object{"iso_code": text("FR")}})
	require.NoError(t, errors.Join(os.WriteFile(path, same, 0o600), os.Chtimes(path, old, old)))
	changed, err := d.files[0].load()
	assert.True(t, changed, "a file with another time isn't read")
	assert.NoError(t, err, "reading a file with another time")

	require.NoError(t, errors.Join(os.Truncate(path, 9), os.Chtimes(path, old, old)))
	if changed, _ := d.files[0].load(); !changed {
		t.Error("a file with another size isn't read")
	}
	require.NoError(t, os.Remove(path))
	d.check()
	assert.Equal(t, "FR", d.Lookup(inside).Country, "after the file was removed: Country")
	assert.NotEmpty(t, d.Status()[0].Error, "after the file was removed: error in the status")
}

func TestTwoFilesAreCombined(t *testing.T) {
	both := object{"country_code": text("DE"), "city": text("Bremen"), "asn": text("AS2"), "as_name": text("Two")}
	for name, tt := range map[string]struct {
		place, network object
		want           Result
	}{
		"each has priority for its subject": {
			object{"country_code": text("NL"), "asn": text("AS1"), "as_name": text("One"), "as_domain": text("one.example")},
			both,
			Result{Country: "NL", ASN: 2, Organization: "Two"},
		},
		"a place isn't mixed with another": {object{"country_code": text("DE"), "lat": text("50")}, both, Result{Country: "DE", Latitude: 50, ASN: 2, Organization: "Two"}},
		"a city isn't replaced":            {object{"country_code": text("DE"), "city": text("Ulm")}, both, Result{Country: "DE", City: "Ulm", ASN: 2, Organization: "Two"}},
		"only a type in the second":        {both, object{"type": text("isp"), "domain": text("x.example")}, Result{Country: "DE", City: "Bremen", UserType: "isp", Domain: "x.example"}},
		"only a name in the first":         {object{"country_code": text("NL"), "name": text("One")}, dutch, Result{Country: "NL", Organization: "One"}},
		"a city in the same country":       {object{"country_code": text("DE")}, both, Result{Country: "DE", City: "Bremen", ASN: 2, Organization: "Two"}},
		"a network only in the first":      {both, dutch, Result{Country: "DE", City: "Bremen", ASN: 2, Organization: "Two"}},
		"a country only in the second":     {object{"asn": text("AS1")}, dutch, Result{Country: "NL", ASN: 1}},
	} {
		dir := t.TempDir()
		place := write(t, filepath.Join(dir, "a"), build(t, "DBIP-Country", time.Now(), tt.place))
		d := Open(Options{Country: place, ASN: write(t, filepath.Join(dir, "b"), build(t, "DBIP-ASN", time.Now(), tt.network))})
		if got := d.Lookup(inside); got != tt.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tt.want)
		}
		vendor := Credit{"IP Geolocation by DB-IP", "https://db-ip.com/"}
		for link, want := range map[string][]Credit{"https://a.example/": {{"By A", "https://a.example/"}, vendor}, "javascript:alert(1)": {vendor}} {
			if write(t, place+".credit", []byte("By A\n"+link+"\n")); !slices.Equal(d.Credits(), want) {
				t.Errorf("got the credits %+v, want %+v", d.Credits(), want)
			}
		}
	}
}

// There are more records than places in the cache.
func TestEachNetworkHasItsOwnRecord(t *testing.T) {
	tree, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: "x", IPVersion: 4})
	require.NoError(t, err)
	address := func(n int) [4]byte { return [4]byte{11, byte(n >> 8), byte(n), 0} }
	for n := range 5000 {
		ip := address(n)
		tree.Insert(&net.IPNet{IP: ip[:], Mask: net.CIDRMask(24, 32)}, object{"autonomous_system_number": mmdbtype.Uint32(n + 1)})
	}
	var b bytes.Buffer
	tree.WriteTo(&b)
	d := Open(Options{ASN: write(t, filepath.Join(t.TempDir(), "x"), b.Bytes())})
	for n := range 5000 {
		if got := d.Lookup(netip.AddrFrom16(netip.AddrFrom4(address(n)).As16())); got.ASN != uint32(n+1) {
			t.Fatalf("network %d: %+v", n+1, got)
		}
	}
	if n := testing.AllocsPerRun(100, func() { d.Lookup(netip.AddrFrom4(address(1))) }); n != 0 {
		t.Errorf("%v allocations, want 0", n)
	}
}

func FuzzParse(f *testing.F) {
	good := build(f, "x", time.Now(), object{"country": object{"iso_code": text("DE")}, "asn": text("AS1"), "lat": text("1.5")})
	f.Add(good, []byte{198, 51, 100, 7}, 0, byte(0))
	f.Add(good, inside.AsSlice(), len(good)-40, byte(0xff))
	f.Fuzz(func(_ *testing.T, data, addr []byte, at int, to byte) {
		data = bytes.Clone(data)
		if at >= 0 && at < len(data) {
			data[at] ^= to
		}
		db, err := parse(data)
		if err != nil {
			return
		}
		a, _ := netip.AddrFromSlice(addr)
		if a.IsValid() {
			_, _ = db.lookup(a)
		}
	})
}
