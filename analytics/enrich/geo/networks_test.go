package geo

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestNetworkListIsValid(t *testing.T) {
	lines, last := 0, uint64(0)
	for line := range strings.Lines(networksFile) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		lines++

		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		asn, err := strconv.ParseUint(f[0], 10, 32)
		require.NoError(t, err, "%q must begin with a number above %d", line, last)
		require.Greater(t, asn, last, "%q must begin with a number above %d", line, last)
		require.GreaterOrEqual(t, len(f), 2, "%q needs a tab and a type", line)
		require.NotEmpty(t, listTypes[f[1]], "%q has an unknown type", line)

		last = asn
	}

	if len(listedNetworks()) != lines {
		t.Errorf("%d of %d lines read", len(listedNetworks()), lines)
	}
	if len(networksFile) > 1_000_000 {
		t.Errorf("the list adds %d bytes to the binary", len(networksFile))
	}
}

func TestNetwork(t *testing.T) {
	tests := map[string]struct {
		in                                Result
		kind, company, domain, confidence string
	}{
		"unknown":                              {in: Result{}},
		"an unlisted network":                  {in: Result{ASN: 64500, Organization: "X University"}},
		"a listed cloud":                       {in: Result{ASN: 16509, Organization: "Amazon"}, kind: Hosting},
		"a listed university":                  {in: Result{ASN: 3, Organization: "MIT", Domain: "mit.edu"}, kind: Education, company: "MIT", domain: "mit.edu", confidence: "medium"},
		"a network shared by universities":     {in: Result{ASN: 680, Organization: "DFN"}, kind: Other},
		"the same with a type in the database": {in: Result{ASN: 680, Organization: "DFN", UserType: "education"}, kind: Other},
		"a university within it":               {in: Result{ASN: 680, Organization: "TU", Customer: true, UserType: "college"}, kind: Education, company: "TU", confidence: "high"},
		"a web gateway":                        {in: Result{ASN: 22616, Organization: "Zscaler", UserType: "business"}, kind: Other},
		"a business in the database": {
			in:         Result{ASN: 1, Organization: "Acme", Customer: true, Domain: "acme.example", UserType: "business"},
			kind:       Business,
			company:    "Acme",
			domain:     "acme.example",
			confidence: "high",
		},
		"a home connection":                           {in: Result{ASN: 1, Organization: "Acme", UserType: "residential"}, kind: ISP},
		"the database contradicts the list":           {in: Result{ASN: 16509, Organization: "Acme", Customer: true, UserType: "business"}, kind: Business, company: "Acme", confidence: "high"},
		"a provider's business line":                  {in: Result{ASN: 7922, Organization: "Cable", UserType: "business"}, kind: ISP},
		"the same under another name of the provider": {in: Result{ASN: 7922, Organization: "Cable Business", Customer: true, IsProvider: true, UserType: "business"}, kind: ISP},
		"a university that is its own provider": {
			in: Result{ASN: 680, Organization: "TU", Customer: true, IsProvider: true, UserType: "college"}, kind: Education, company: "TU", confidence: "high",
		},
		"an authority in the database": {in: Result{Organization: "Navy", UserType: "military"}, kind: Government, company: "Navy", confidence: "high"},
		"a type without a meaning":     {in: Result{ASN: 16509, UserType: "traveler"}},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			kind, company, domain, confidence := tt.in.Network()
			assert.Equal(t, tt.kind, kind, "kind")
			assert.Equal(t, tt.company, company, "company")
			assert.Equal(t, tt.domain, domain, "domain")
			assert.Equal(t, tt.confidence, confidence, "confidence")
		})
	}
}
