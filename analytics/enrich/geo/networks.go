package geo

import (
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// The types of networks. The empty string is unknown.
const (
	Hosting    = string(catalog.Hosting)
	ISP        = string(catalog.ISP)
	Education  = string(catalog.Education)
	Government = string(catalog.Government)
	Business   = string(catalog.Business)
	Other      = string(catalog.Other)
)

// userTypes maps the types in databases to ours: MaxMind's traits.user_type and IPinfo's type.
// Types that don't identify an organization (a router, a traveler, a privacy network) stay
// unknown.
var userTypes = map[string]string{
	"business":                 Business,
	"cellular":                 ISP,
	"college":                  Education,
	"content_delivery_network": Hosting,
	"dialup":                   ISP,
	"education":                Education,
	"government":               Government,
	"hosting":                  Hosting,
	"isp":                      ISP,
	"library":                  Education,
	"military":                 Government,
	"residential":              ISP,
	"school":                   Education,
	"search_engine_spider":     Hosting,
	"university":               Education,
}

// NetworkType returns our type for the name in a database or another system, or "" if it is
// unknown.
func NetworkType(word string) string { return userTypes[strings.ToLower(strings.TrimSpace(word))] }

// Network returns the type of the network and, for businesses, schools and public authorities,
// the company. The operator's database takes precedence over the built-in list.
// confidence is "high" if the type is from the database and "medium" if it is from the list. It
// is empty without a company.
func (r *Result) Network() (kind, company, domain, confidence string) {
	kind, confidence = userTypes[r.UserType], string(catalog.High)
	if r.UserType == "" {
		kind, confidence = Listed(r.ASN), string(catalog.Medium)
	}
	if !catalog.NetworkType(kind).Tells() || r.Organization == "" {
		return kind, "", "", ""
	}

	// A database may label a provider's line as "business", or an academic backbone as "education", but the network's operator
	// isn't the one who downloads. So on such a network, only a customer that the database names counts as a company.
	listed := Listed(r.ASN)
	sellsAccess := listed == ISP || listed == Hosting
	if sellsAccess && r.IsProvider || (sellsAccess || listed == Other) && !r.Customer {
		return listed, "", "", ""
	}
	return kind, r.Organization, r.Domain, confidence
}
