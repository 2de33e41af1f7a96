package geo

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// FreeOrigins returns where to download the free databases for the given country file and ASN file. If a file contains another
// kind of database, which may be paid for or more detailed, FreeOrigins leaves the file out and returns an error for it.
func FreeOrigins(country, asn string) ([]Origin, error) {
	if country == asn {
		return nil, fmt.Errorf("%s can't hold both free databases: set --geo-country-url to update it", country)
	}

	var origins []Origin
	var errs []error
	for _, free := range []struct {
		Origin
		kind, flag string
	}{
		{Origin{freeCountry, country}, "dbip-country-lite", "--geo-country-url"},
		{Origin{freeASN, asn}, "dbip-asn-lite", "--geo-asn-url"},
	} {
		// A missing or damaged file has no type.
		d, _ := stateOf(free.File, time.Now())
		if !isReplaceable(d.Type, free.kind) {
			errs = append(errs, fmt.Errorf("%s is a database of type %s: set %s to update it, or delete it to get the free one", free.File, d.Type, free.flag))
			continue
		}
		origins = append(origins, free.Origin)
	}
	return origins, errors.Join(errs...)
}

// isReplaceable reports whether an installed database can be replaced by the free database without losing detail. Both arguments
// are database types. `make geo` in 0.3.0 and older installed the types "tallygate-asn" and "country ipvall".
func isReplaceable(installed, free string) bool {
	installed = strings.ToLower(installed)
	return installed == "" || strings.HasPrefix(installed, free) || installed == "tallygate-asn" || installed == "country ipvall"
}
