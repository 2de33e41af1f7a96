package geo

import (
	"cmp"
	"errors"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/oschwald/maxminddb-golang/v2"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// The paths of each field in the supported formats, the most specific first. A field of an
// unexpected type is ignored, because providers use the same name for different things: "country"
// is a map in MaxMind's databases and a text in IPinfo's.
var (
	countryPaths = [][]any{
		{"country", "iso_code"}, // MaxMind, DB-IP
		{"country_code"},        // ip-location-db, IPinfo Lite
		{"country"},             // IPinfo
	}
	statePaths = [][]any{
		{"subdivisions", 0, "names", "en"},
		{"subdivisions", 0, "iso_code"},
		{"region"}, // IPinfo
		{"state1"}, // ip-location-db
	}
	cityPaths      = [][]any{{"city", "names", "en"}, {"city"}}
	latitudePaths  = [][]any{{"location", "latitude"}, {"latitude"}, {"lat"}}
	longitudePaths = [][]any{{"location", "longitude"}, {"longitude"}, {"lng"}}
	asnPaths       = [][]any{
		{"autonomous_system_number"},           // GeoLite2-ASN, GeoIP2-ISP, ip-location-db
		{"traits", "autonomous_system_number"}, // GeoIP2-Enterprise
		{"asn"},                                // IPinfo: "AS15169"
	}
	userPaths = [][]any{
		{"traits", "organization"},
		{"organization"},
		{"name"}, // IPinfo ASN and IP to Company
	}
	holderPaths = [][]any{
		{"traits", "autonomous_system_organization"},
		{"autonomous_system_organization"},
		{"as_name"}, // IPinfo Lite and IP to Company
		{"traits", "isp"},
		{"isp"},
	}
	providerPaths = [][]any{{"traits", "isp"}, {"isp"}}
	domainPaths   = [][]any{{"domain"}} // IPinfo; MaxMind's "traits.domain" describes the host, not the network's owner
	userTypePaths = [][]any{{"traits", "user_type"}, {"user_type"}, {"type"}}

	// IPinfo's fields for the holder of an autonomous system. They don't describe the holder's customers.
	holderDomainPaths = [][]any{{"as_domain"}}
	holderTypePaths   = [][]any{{"as_type"}}
)

// decode reads a record field by field. It returns an error if the database is damaged.
func decode(from maxminddb.Result) (Result, error) {
	d := decoder{from: from}
	user, holder := d.text(userPaths), d.text(holderPaths)
	r := Result{
		Country:      country(d.text(countryPaths)),
		State:        d.text(statePaths),
		City:         d.text(cityPaths),
		Latitude:     d.degrees(latitudePaths, 90),
		Longitude:    d.degrees(longitudePaths, 180),
		ASN:          d.asn(),
		Organization: cmp.Or(user, holder),
		Customer:     user != "" && holder != "" && !strings.EqualFold(user, holder),
		IsProvider:   user != "" && strings.EqualFold(user, d.text(providerPaths)),
		Domain:       strings.ToLower(d.text(domainPaths)),
		UserType:     strings.ToLower(d.text(userTypePaths)),
	}
	r.IsProvider = r.IsProvider || r.Domain != "" && strings.EqualFold(r.Domain, d.text(holderDomainPaths))
	if !r.Customer {
		r.Domain = cmp.Or(r.Domain, strings.ToLower(d.text(holderDomainPaths)))
		r.UserType = cmp.Or(r.UserType, strings.ToLower(d.text(holderTypePaths)))
	}
	if d.err != nil {
		return Result{}, d.err
	}
	return r, nil
}

type decoder struct {
	from maxminddb.Result
	err  error // the first error
}

// get decodes the value at the path into v, a pointer to a pointer.
func (d *decoder) get(v any, path []any) {
	err := d.from.DecodePath(v, path...)
	if err == nil || d.err != nil {
		return
	}
	var other maxminddb.UnmarshalTypeError
	if !errors.As(err, &other) && !d.passesText(path) {
		d.err = err
	}
}

// passesText reports whether the path's first element holds a string where a map is expected. The maxminddb library reports that
// as a damaged database.
func (d *decoder) passesText(path []any) bool {
	if len(path) < 2 {
		return false
	}
	var s *string
	return d.from.DecodePath(&s, path[0]) == nil && s != nil
}

// maxNameLength is the maximum length of a name, in bytes.
const maxNameLength = 200

func (d *decoder) text(paths [][]any) string {
	for _, path := range paths {
		var s *string
		if d.get(&s, path); s == nil {
			continue
		}
		out := strings.TrimSpace(strings.ToValidUTF8(*s, ""))
		if len(out) > maxNameLength {
			cut := maxNameLength
			for !utf8.RuneStart(out[cut]) {
				cut--
			}
			out = out[:cut]
		}
		if out != "" {
			return out
		}
	}
	return ""
}

func (d *decoder) degrees(paths [][]any, most float64) float64 {
	for _, path := range paths {
		var f *float64
		d.get(&f, path)
		if f == nil {
			var s *string
			if d.get(&s, path); s == nil {
				continue
			}
			parsed, err := strconv.ParseFloat(*s, 64)
			if err != nil {
				continue
			}
			f = &parsed
		}
		if !math.IsNaN(*f) && math.Abs(*f) <= most {
			return *f
		}
	}
	return 0
}

func (d *decoder) asn() uint32 {
	for _, path := range asnPaths {
		var n *uint64
		if d.get(&n, path); n != nil {
			if *n <= math.MaxUint32 {
				return uint32(*n)
			}
			continue
		}
		var s *string
		if d.get(&s, path); s == nil {
			continue
		}
		digits := *s
		if len(digits) > 2 && strings.EqualFold(digits[:2], "AS") {
			digits = digits[2:]
		}
		if n, err := strconv.ParseUint(digits, 10, 32); err == nil {
			return uint32(n)
		}
	}
	return 0
}

// country returns the code in upper case, or "" if it is not a country: "EU", "AP" and "A1" in
// old databases, "ZZ", or a name.
func country(code string) string {
	if code = strings.ToUpper(code); catalog.RegionOf(code) == "" {
		return ""
	}
	return code
}
