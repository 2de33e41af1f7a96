package company

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/language"
)

func TestProfilesAreWellFormed(t *testing.T) {
	domain := regexp.MustCompile(`^([a-z0-9][a-z0-9-]*\.)+[a-z][a-z0-9-]+$`)
	sizes := []string{"", "1-999", "1000-9999", "10000+"}
	industries := []string{
		"", "Technology", "Finance", "Health", "Manufacturing", "Retail and wholesale", "Media and entertainment",
		"Energy and mining", "Transport", "Construction and property", "Hotels and travel", "Services", "Nonprofit",
	}

	var previous string
	seen := map[string]bool{}
	for line := range dataLines(profilesFile) {
		name, p := parseProfile(line)
		key, groupDomain := Key(name), Domain(name)

		for rule, holds := range map[string]bool{
			"a line has two to five fields":                p != Profile{} && strings.Count(line, "\t") < 5,
			"names are sorted, ignoring case":              previous < strings.ToLower(name),
			"a business has one line":                      !seen[key],
			"the domain is in lower case, without www":     p.Domain == "" || domain.MatchString(p.Domain) && p.Domain == BareDomain(p.Domain),
			"a group has its domain from groups.tsv":       groupDomain == "" || p.Domain == groupDomain,
			"industry and size are those from the heading": slices.Contains(industries, p.Industry) && slices.Contains(sizes, p.Size),
			"the country is an ISO code":                   p.Country == "" || isCountry(p.Country),
		} {
			if !holds {
				t.Errorf("%q breaks a rule: %s", line, rule)
			}
		}
		previous, seen[key] = strings.ToLower(name), true
	}
}

func isCountry(code string) bool {
	region, err := language.ParseRegion(code)
	return err == nil && region.IsCountry() && region.Canonicalize().String() == code
}

func TestADomainFindsItsNames(t *testing.T) {
	for domain, want := range map[string][]string{"www.Wegmans.com": {"Wegmans Food Markets"}, "egmans.com": nil, "": nil} {
		if got := NamesWithDomain(domain); !slices.Equal(got, want) {
			t.Errorf("%q: got %q, want %q", domain, got, want)
		}
	}
}

func TestABusinessOfTheDemoIsDescribed(t *testing.T) {
	want := Profile{Domain: "motors.example", Industry: "Manufacturing", Size: "10000+", Country: "DE"}
	if got := Describe("Example Motors", "motors.example"); got != want {
		t.Errorf("profile of Example Motors: got %+v, want %+v", got, want)
	}
}
