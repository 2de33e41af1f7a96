package nameserver

import (
	"cmp"
	_ "embed"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Gateway is a node with its public addresses.
type Gateway struct {
	Name      string
	Region    string
	Addresses []netip.Addr
	Serves    bool // accepts clients now
	DNS       bool // is also a name server of the base domain
}

func (g Gateway) equal(o Gateway) bool {
	return g.Name == o.Name && g.Region == o.Region && g.Serves == o.Serves && g.DNS == o.DNS && slices.Equal(g.Addresses, o.Addresses)
}

// plan contains the responses for the current gateways, by country. It is immutable.
type plan struct {
	gateways  []Gateway // from which the plan was computed
	byCountry map[string]addresses
	nowhere   addresses // for clients whose country is unknown
	regional  bool      // responses depend on the country
	servers   []nameServer
}

// addresses has a region's IPv4 and IPv6 addresses. Both are from the same region, so that the choice
// of protocol doesn't change the region.
type addresses struct{ four, six []netip.Addr }

// nameServer is a node that answers for the base domain.
type nameServer struct {
	label string // the name server is LABEL.ns.BASE
	addresses
}

// newPlan computes the responses for the gateways.
func newPlan(gateways []Gateway, regions Regions, here string) *plan {
	p := &plan{gateways: gateways, byCountry: make(map[string]addresses)}
	for _, g := range gateways {
		if g.DNS && len(g.Addresses) > 0 {
			p.servers = append(p.servers, nameServer{label(g.Name), split(g.Addresses)})
		}
	}
	slices.SortFunc(p.servers, func(a, b nameServer) int { return strings.Compare(a.label, b.label) })
	p.servers = slices.CompactFunc(p.servers, func(a, b nameServer) bool { return a.label == b.label })

	reached := make(map[string][]netip.Addr)
	for _, any := range []bool{false, true} {
		for _, g := range gateways {
			if len(g.Addresses) > 0 && (g.Serves || any) {
				reached[g.Region] = append(reached[g.Region], g.Addresses...)
			}
		}
		if len(reached) > 0 {
			break
		}
		// No gateway seems to accept clients. Return all of them, because a response without an
		// address would certainly fail.
	}
	names := slices.Collect(maps.Keys(reached))
	if len(names) == 0 {
		return p
	}
	first := func(country string) addresses { return split(reached[regions.order(names, country, here)[0]]) }
	p.nowhere = first("")
	if len(regions.Places) == 0 && len(regions.Countries) == 0 {
		return p
	}
	for country := range places() {
		p.byCountry[country] = first(country)
	}
	p.regional = true
	return p
}

func (p *plan) nearest(country string) addresses {
	if a, ok := p.byCountry[country]; ok {
		return a
	}
	return p.nowhere
}

func split(all []netip.Addr) (a addresses) {
	for _, address := range all {
		if address = address.Unmap(); address.Is4() {
			a.four = append(a.four, address)
		} else {
			a.six = append(a.six, address)
		}
	}
	return a
}

// label converts a node's name to a valid host label (RFC 1123, section 2.1).
func label(name string) string {
	return strings.Trim(strings.Map(func(r rune) rune {
		switch {
		case r >= 'A' && r <= 'Z':
			return r + 'a' - 'A'
		case r >= 'a' && r <= 'z', r >= '0' && r <= '9':
			return r
		}
		return '-'
	}, name), "-")
}

// places.tsv has the country codes of ISO 3166-1 and XK for Kosovo, with the latitude and longitude of
// the center of each country's largest part in degrees. The source is Natural Earth's 1:50m map, which
// is in the public domain.
//
//go:embed places.tsv
var placesTSV string

// Place is a point on the globe, in degrees.
type Place struct{ Latitude, Longitude float64 }

var places = sync.OnceValue(func() map[string]Place {
	all := make(map[string]Place)
	for line := range strings.Lines(placesTSV) {
		f := strings.Fields(line)
		latitude, _ := strconv.ParseFloat(f[1], 64)
		longitude, _ := strconv.ParseFloat(f[2], 64)
		all[f[0]] = Place{latitude, longitude}
	}
	return all
})

// KnownCountry reports whether a code is one of ISO 3166-1, in upper case.
func KnownCountry(code string) bool {
	_, ok := places()[code]
	return ok
}

// ParsePlace parses a country code or LATITUDE:LONGITUDE.
func ParsePlace(text string) (Place, error) {
	if p, ok := places()[strings.ToUpper(text)]; ok {
		return p, nil
	}
	north, east, ok := strings.Cut(text, ":")
	latitude, err1 := strconv.ParseFloat(north, 64)
	longitude, err2 := strconv.ParseFloat(east, 64)
	parsed := ok && err1 == nil && err2 == nil
	inRange := math.Abs(latitude) <= 90 && math.Abs(longitude) <= 180 // false for NaN
	if !parsed || !inRange {
		return Place{}, fmt.Errorf("%q is neither a country code nor LATITUDE:LONGITUDE", text)
	}
	return Place{latitude, longitude}, nil
}

// distance returns the angle between two places in radians, by the haversine formula.
func (p Place) distance(o Place) float64 {
	const degree = math.Pi / 180
	sin := func(d float64) float64 { s := math.Sin(d * degree / 2); return s * s }
	h := sin(o.Latitude-p.Latitude) + math.Cos(p.Latitude*degree)*math.Cos(o.Latitude*degree)*sin(o.Longitude-p.Longitude)
	return 2 * math.Asin(math.Sqrt(min(h, 1)))
}

// Regions has the operator's settings by which clients are assigned to regions.
type Regions struct {
	Places    map[string]Place  // location of each region
	Countries map[string]string // region by country, if it isn't the nearest
}

// order sorts regions for a country, best first. If the country or the locations are unknown,
// the region that received the query comes first: resolvers prefer the name server that
// responds fastest, which is probably near.
func (r Regions) order(regions []string, country, here string) []string {
	from, known := places()[country]
	home, placed := r.Places[here]
	rank := func(region string) float64 {
		place, located := r.Places[region]
		switch {
		case region == r.Countries[country]:
			return -2
		case !known && region == here:
			return -1
		case known && located:
			return from.distance(place)
		case placed && located:
			return home.distance(place)
		case region == here:
			return 4 // more than any distance
		}
		return 5
	}
	sorted := slices.Clone(regions)
	slices.SortFunc(sorted, func(a, b string) int { return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b)) })
	return sorted
}
