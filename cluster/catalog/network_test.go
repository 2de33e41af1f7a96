package catalog

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestNetworksAreFoundByTheirCanonicalName(t *testing.T) {
	s := NewStore()
	mustApply(t, s,
		Op{Network: &Network{ID: "a", Number: 64500, Type: ISP}},
		Op{Network: &Network{ID: "b", CIDR: "198.51.100.77/24", Type: Business, Company: "ACME", Domain: "ACME.org.", Confidence: Low}},
		Op{Network: &Network{ID: "c", CIDR: "::ffff:192.0.2.7", Type: Hosting}},
		Op{Network: &Network{ID: "d", CIDR: "2001:DB8::1/32", Type: Education}})
	for name, id := range map[string]string{"AS64500": "a", "198.51.100.0/24": "b", "192.0.2.7/32": "c", "2001:db8::/32": "d"} {
		n := restored(t, s).View().NetworkByName(name)
		require.NotNil(t, n, "network %s after a restore", name)
		assert.Equal(t, id, n.ID, "ID of the network %s", name)
	}
	if n := s.View().Network("b"); n.Domain != "acme.org" {
		t.Errorf("got domain %q, want acme.org", n.Domain)
	}

	e := lastAuditEntry(s.View())
	assert.Equal(t, KindNetwork, e.Kind, "kind of the last audit entry")
	assert.Equal(t, "2001:db8::/32", e.Label, "label of the last audit entry")
}

func lastAuditEntry(v *View) (e *AuditEntry) {
	for e = range v.AuditBefore(0) {
		break
	}
	return e
}

func TestMistakesInNetworks(t *testing.T) {
	network := func(n Network) Op {
		n.ID = "new"
		return Op{Network: &n}
	}
	s := NewStore()
	mustApply(t, s, Op{Network: &Network{ID: "existing", Number: 64500, Type: Hosting}})
	checkCases(t, s, operator(), []refusalCase{
		{"no AS number or range", network(Network{Type: ISP}), CodeFieldIsMissing, "asn"},
		{"AS number and range", network(Network{Number: 1, CIDR: "192.0.2.0/24", Type: ISP}), CodeFieldNotForType, "cidr"},
		{"invalid range", network(Network{CIDR: "192.0.2.0-9", Type: ISP}), CodeTextInvalid, "cidr"},
		{"range of IPv4 and IPv6 addresses", network(Network{CIDR: "::ffff:0.0.0.0/95", Type: ISP}), CodeTextInvalid, "cidr"},
		{"all IPv4 addresses", network(Network{CIDR: "::ffff:0.0.0.0/96", Type: ISP}), accepted, ""},
		{"no type", network(Network{Number: 1}), CodeTypeIsInvalid, "network_type"},
		{"company of an ISP", network(Network{Number: 1, Type: ISP, Company: "ACME"}), CodeFieldNotForType, "company"},
		{"company of a host", network(Network{Number: 1, Type: Hosting, Company: "ACME"}), CodeFieldNotForType, "company"},
		{"a school", network(Network{Number: 1, Type: Education, Company: "ACME", Confidence: Medium}), accepted, ""},
		{"an agency", network(Network{Number: 1, Type: Government, Company: "ACME", Confidence: High}), accepted, ""},
		{"domain without a company", network(Network{Number: 1, Type: Business, Domain: "acme.org"}), CodeFieldNotForType, "company_domain"},
		{"invalid domain", network(Network{Number: 1, Type: Business, Company: "ACME", Domain: "a b"}), CodeDomainInvalidCharacters, "company_domain"},
		{"unknown confidence", network(Network{Number: 1, Type: ISP, Confidence: "sure"}), CodeOperationInvalid, "confidence"},
		{"duplicate AS number", network(Network{Number: 64500, Type: ISP}), CodeDuplicate, ""},
		{"changed", Op{Network: &Network{ID: "existing", Number: 64500, Type: ISP}}, accepted, ""},
	})
	checkCases(t, s, Actor{Kind: "user", ID: "u"}, []refusalCase{
		{"added by a user", network(Network{Number: 1, Type: ISP}), CodeOperatorOnly, "id"},
		{"deleted by a user", remove(KindNetwork, "existing"), CodeOperatorOnly, "id"},
	})
}
