package catalog

import (
	_ "embed"
	"strings"
	"sync"
)

// countries.tsv has the officially assigned codes of ISO 3166-1 alpha-2, and XK, which databases use
// for Kosovo, with the region according to UN M.49 and the English name as in CLDR. Commands are checked
// with the codes and regions, so a change of these requires a new [Format].
//
//go:embed countries.tsv
var countryTable string

type country struct{ region, name string }

var countries = sync.OnceValue(func() map[string]country {
	all := make(map[string]country, 256)
	for line := range strings.Lines(countryTable) {
		code, rest, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
		region, name, _ := strings.Cut(rest, "\t")
		all[code] = country{region, name}
	}
	return all
})

// CountryNames returns the names of countries by code.
var CountryNames = sync.OnceValue(func() map[string]string {
	names := make(map[string]string, 256)
	for code, c := range countries() {
		names[code] = c.name
	}
	return names
})

// RegionOf returns the region of a country, or "" if code isn't a country code.
func RegionOf(code string) string { return countries()[code].region }

// CountryCode returns the code of a country that a person names or abbreviates, such as GB for UK, or
// "".
func CountryCode(name string) string {
	switch strings.ToUpper(name) {
	case "UK":
		return "GB"
	case "USA":
		return "US"
	}

	for code, c := range countries() {
		if strings.EqualFold(c.name, name) {
			return code
		}
	}
	return ""
}
