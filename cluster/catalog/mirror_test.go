package catalog

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestMirrorsMatchTheirClients(t *testing.T) {
	serves := func(m Mirror, client Place) bool { return len(MirrorsFor(nil, []Mirror{m}, client)) == 1 }
	beijing := Place{Addr: netip.MustParseAddr("192.0.2.7"), Country: "CN", ASN: 64500, Company: "acme.org"}
	for in, want := range map[string]struct {
		canonical string
		serves    bool
	}{
		"cn": {"CN", true}, "DE": {"DE", false}, "Asia": {"asia", true}, "europe": {"europe", false},
		"as64500": {"AS64500", true}, "AS064501": {"AS64501", false}, "AS": {"AS", false}, // American Samoa
		"asn 64500": {"AS64500", true}, "ASN64501": {"AS64501", false},
		"192.0.2.77/24": {"192.0.2.0/24", true}, "192.0.2.7": {"192.0.2.7/32", true}, "2001:DB8::/32": {"2001:db8::/32", false},
		"ACME.org": {"acme.org", true}, "other.org": {"other.org", false},
	} {
		got, err := CanonicalClients(in)
		m := Mirror{For: []string{"NO", got}, Origin: "https://mirror.example/"}
		require.NoError(t, err, in)
		assert.Equal(t, want.canonical, got, "canonical form of %q", in)
		assert.Equal(t, want.serves, serves(m, beijing), "a mirror for %q serves the client %+v", in, beijing)
		assert.False(t, serves(m, Place{}), "a mirror for %q serves clients without a place", in)

		if again := ParseMirror(m.String()); !reflect.DeepEqual(again, m) {
			t.Errorf("%q is parsed as %+v", m.String(), again)
		}
	}
	for in, want := range map[string]string{
		"UK": "use GB", "EU": "use europe", "China": "use CN", "hong kong": "use HK", "64500": "use AS64500",
		"XX": "is not a country, region or network", "AS0": "is not", "10.0.0.0/99": "is not", "": "is not", "AS4294967296": "is not", "*": "is not",
	} {
		got, err := CanonicalClients(in)
		assert.ErrorContains(t, err, want, "CanonicalClients(%q) = %q", in, got)
	}
}

func TestMostSpecificMirrorComesFirst(t *testing.T) {
	var mirrors []Mirror
	for _, clients := range []string{"asia", "CN", "DE", "AS64500", "192.0.0.0/16", "acme.org", "192.0.2.0/24", "CN"} {
		mirrors = append(mirrors, Mirror{For: []string{clients, "NO"}})
	}
	client := Place{Addr: netip.MustParseAddr("192.0.2.7"), Country: "CN", ASN: 64500, Company: "acme.org"}
	if got := MirrorsFor(nil, mirrors, client); !slices.Equal(got, []uint8{6, 4, 5, 3, 1, 7, 0}) {
		t.Errorf("got order %d", got)
	}
}

func TestParseMirror(t *testing.T) {
	for line, want := range map[string][]string{
		"CN https://m.example/": {"CN"}, " CN,HK,  AS64500\thttps://m.example/ ": {"CN", "HK", "AS64500"},
		"AS 64500 NO, asn 64501: https://m.example/": {"AS64500", "NO", "AS64501"}, "AS 192.0.2.0/24 https://m.example/": {"AS", "192.0.2.0/24"},
		"https://m.example/": {},
	} {
		m := ParseMirror(line)
		if len(want) == 0 {
			assert.Empty(t, m.For, "clients in %q", line)
		} else {
			assert.Equal(t, want, m.For, "clients in %q", line)
		}
		assert.Equal(t, "https://m.example/", m.Origin, "origin in %q", line)
	}
}

func TestMistakesInMirrors(t *testing.T) {
	cn := []string{"CN"}
	routed := func(mirrors ...Mirror) Op {
		return putWith(pkg("acme", "routed"), func(p *Package) {
			url := "https://origin.example/{v}"
			p.Type, p.Routes = File, []Route{{ID: "r", IncomingPath: "/{v}", OutgoingURL: &url, Mirrors: mirrors}}
		})
	}
	pulled := func(m Mirror) Op {
		return putWith(image("acme", "x"), func(p *Package) { p.Image.Mirrors = []Mirror{m} })
	}
	checkRefusals(t, operator(), []refusalCase{
		{"no clients", routed(Mirror{Origin: "https://mirror.example/"}), CodeFieldIsMissing, "routes[0].mirrors[0].for"},
		{"the name of a country", routed(Mirror{For: []string{"CN", "Norway"}, Origin: "https://mirror.example/"}), CodeTextInvalid, "routes[0].mirrors[0].for[1]"},
		{"no origin", routed(Mirror{For: cn}), CodeOutgoingURLIsEmpty, "routes[0].mirrors[0].origin"},
		{"a variable that the path lacks", routed(Mirror{For: cn, Origin: "https://mirror.example/{w}"}), CodeIncomingPathMissingVariables, "routes[0].mirrors[0].origin"},
		{"too many", routed(make([]Mirror, MaxMirrors+1)...), CodeTooMany, "routes[0].mirrors"},
		{"too many clients", routed(Mirror{For: make([]string, MaxMirrorClients+1), Origin: "https://mirror.example/"}), CodeTooMany, "routes[0].mirrors[0].for"},
		{"a route without an origin", putWith(routed(Mirror{For: cn, Origin: "https://mirror.example/"}).Package, func(p *Package) { p.Routes[0].OutgoingURL = nil }), CodeOutgoingURLIsEmpty, "routes[0].mirrors"},
		{"a URL instead of a registry", pulled(Mirror{For: cn, Origin: "https://mirror.example/"}), CodeRegistryInvalidCharacters, "image.mirrors[0].origin"},
		{"an invalid repository", pulled(Mirror{For: cn, Origin: "mirror.example/Acme"}), CodeImageNameInvalidCharacters, "image.mirrors[0].origin"},
	})
}

func TestPlaceOfAClient(t *testing.T) {
	addr := netip.MustParseAddr("192.0.2.7")
	locate := func(a netip.Addr) Place { return Place{Addr: a, Country: "NO"} }
	for client, want := range map[string]*Place{"": nil, "192.0.2.7": {Addr: addr, Country: "NO"}, "cn": {Country: "CN"}, "as 64500": {ASN: 64500}} {
		got, err := PlaceOf(client, locate)
		require.NoError(t, err, "place of %q", client)
		assert.Equal(t, want, got, "place of %q", client)
	}
	for client, want := range map[string]string{"China": "use CN", "USA": "use US", "asia": "is not a client"} {
		_, err := PlaceOf(client, nil)
		assert.ErrorContains(t, err, want, "place of %q", client)
	}
}

// Health checks and rules know origins by their position.
func TestOriginsAreListedWithFailoversBeforeMirrors(t *testing.T) {
	others, mirrors := []string{"b"}, []Mirror{{Origin: "c/d"}}
	got := fmt.Sprint(
		(&Route{OutgoingURL: new("a"), FailoverOrigins: others, Mirrors: mirrors}).Origins(), new(Route).Origins(),
		(&Image{Registry: "a", FailoverRegistries: others, Mirrors: mirrors}).Registries(),
		(&PythonProject{RepositoryURL: "a", FailoverIndexes: others, Mirrors: mirrors}).Indexes(), new(PythonProject).Indexes())
	if want := "[a b c/d] [] [a b c] [a b c/d] []"; got != want {
		t.Errorf("origins of a route, an empty route, an image, a Python project and an empty project: got %s, want %s", got, want)
	}
}
