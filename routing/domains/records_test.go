package domains

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestRecordsTarget(t *testing.T) {
	z := newZones(t,
		"gw.example.org. 60 IN A 192.0.2.1", "gw.example.org. 60 IN AAAA 2001:db8::1",
		"alias.acme.org. 60 IN CNAME gw.example.org.",
		"region.acme.org. 60 IN CNAME acme.gateway.gw.example.org.",
		"chain.acme.org. 60 IN CNAME middle.acme.org.", "middle.acme.org. 60 IN CNAME gw.example.org.",
		"address.acme.org. 60 IN A 192.0.2.1",
		"six.acme.org. 60 IN AAAA 2001:db8::1",
		"node.acme.org. 60 IN A 192.0.2.9",
		"both.acme.org. 60 IN A 192.0.2.1", "both.acme.org. 60 IN A 203.0.113.7",
		"other.acme.org. 60 IN A 203.0.113.7",
		"old.acme.org. 60 IN CNAME pages.example.com.", "pages.example.com. 60 IN A 203.0.113.8",
		"dangling.acme.org. 60 IN CNAME gone.example.com.",
		"text.acme.org. 60 IN TXT hello",
		"eu.gw.example.org. 60 IN CNAME gw.example.org.", "upper.acme.org. 60 IN CNAME GW.Example.org.",
		"into.acme.org. 60 IN CNAME a.loop.org.", "evil.acme.org. 60 IN CNAME evilgw.example.org.",
		"a.loop.org. 60 IN CNAME b.loop.org.", "b.loop.org. 60 IN CNAME a.loop.org.",
	)
	z.failWith(dns.RcodeServerFailure, "broken.acme.org")
	z.failWith(dns.RcodeRefused, "closed.acme.org")
	tests := map[string]struct {
		name    string
		outcome catalog.DomainOutcome
		text    string
	}{
		"alias for the gateway":              {"alias.acme.org", catalog.RecordRight, ""},
		"alias for an owner's host":          {"region.acme.org", catalog.RecordRight, ""},
		"chain of aliases":                   {"chain.acme.org", catalog.RecordRight, ""},
		"gateway's IPv4 address":             {"address.acme.org", catalog.RecordRight, ""},
		"gateway's IPv6 address":             {"six.acme.org", catalog.RecordRight, ""},
		"node's address":                     {"node.acme.org", catalog.RecordRight, ""},
		"gateway's and another address":      {"both.acme.org", catalog.RecordRight, "also points to 203.0.113.7"},
		"another address":                    {"other.acme.org", catalog.RecordWrong, "points to 203.0.113.7, which is not this gateway"},
		"alias for another host":             {"old.acme.org", catalog.RecordWrong, "points to 203.0.113.8, through its alias (CNAME) pages.example.com"},
		"alias for a missing name":           {"dangling.acme.org", catalog.RecordWrong, "alias (CNAME) for gone.example.com, which doesn't exist"},
		"alias loop":                         {"a.loop.org", catalog.RecordUnknown, "with a loop"},
		"missing name":                       {"new.acme.org", catalog.RecordMissing, "the name doesn't exist"},
		"name without an address":            {"text.acme.org", catalog.RecordMissing, "text.acme.org has no address"},
		"SERVFAIL":                           {"broken.acme.org", catalog.RecordUnknown, "SERVFAIL"},
		"REFUSED":                            {"closed.acme.org", catalog.RecordUnknown, "refused to answer for closed.acme.org (REFUSED)"},
		"IP address":                         {"192.0.2.1", catalog.RecordWrong, "only an operator can add it"},
		"name with the base domain's ending": {"evilgw.example.org", catalog.RecordMissing, "doesn't exist"},
		"alias in upper case":                {"upper.acme.org", catalog.RecordRight, ""},
		"alias for a loop":                   {"into.acme.org", catalog.RecordUnknown, "with a loop"},
		"alias for a similar name":           {"evil.acme.org", catalog.RecordWrong, "doesn't exist"},
		"gateway's host, not at a node":      {"eu.gw.example.org", catalog.RecordWrong, "points to 192.0.2.1"},
		"localhost":                          {"get.localhost", catalog.RecordRight, ""},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			r := records{resolver: patientResolver(z.address), base: base, members: members}
			got := r.target(t.Context(), tt.name)
			assert.Equal(t, tt.outcome, got.Outcome, "outcome with the text %q", got.Text)
			if tt.text == "" {
				assert.Empty(t, got.Text, "Text")
			} else {
				assert.Contains(t, got.Text, tt.text, "Text")
			}
		})
	}
}

func TestNextNameServerIsAskedAfterAFailure(t *testing.T) {
	silent, broken, good := newZones(t), newZones(t), newZones(t, "get.acme.org. 60 IN CNAME gw.example.org.")
	silent.failWith(-1, "get.acme.org")
	broken.failWith(dns.RcodeServerFailure, "get.acme.org")
	r := records{resolver: patientResolver(broken.address, "127.0.0.1:no-port", good.address), base: base}
	if got := r.target(t.Context(), "get.acme.org"); got.Outcome != catalog.RecordRight {
		t.Errorf("got %+v, want %v from the third server", got, catalog.RecordRight)
	}

	r.resolver = &Resolver{servers: []string{silent.address}, timeout: 10 * time.Millisecond}
	got := r.target(t.Context(), "get.acme.org")
	assert.Equal(t, catalog.RecordUnknown, got.Outcome, "with a silent server: Outcome")
	assert.Contains(t, got.Text, "to look up get.acme.org (timeout)", "with a silent server: Text")

	r.resolver = patientResolver()
	got = r.target(t.Context(), "get.acme.org")
	assert.Equal(t, catalog.RecordUnknown, got.Outcome, "without servers: Outcome")
	assert.Contains(t, got.Text, "--dns-resolver", "without servers: Text")
}

func TestRecordsProof(t *testing.T) {
	const at = "_tallygate-challenge-acme."
	tests := map[string]struct {
		records []string
		outcome catalog.DomainOutcome
		text    string
	}{
		"correct code":                {[]string{at + "get.acme.org. 60 IN TXT secret"}, catalog.RecordRight, ""},
		"code in two strings":         {[]string{at + `get.acme.org. 60 IN TXT "sec" "ret"`}, catalog.RecordRight, ""},
		"code with extra quotes":      {[]string{at + `get.acme.org. 60 IN TXT "\"secret\""`}, catalog.RecordRight, ""},
		"code and another record":     {[]string{at + "get.acme.org. 60 IN TXT old", at + "get.acme.org. 60 IN TXT secret"}, catalog.RecordRight, ""},
		"response that needs TCP":     {[]string{at + "get.acme.org. 60 IN TXT secret" + strings.Repeat(" "+strings.Repeat("x", 250), 6), at + "get.acme.org. 60 IN TXT secret"}, catalog.RecordRight, ""},
		"code with spaces":            {[]string{at + `get.acme.org. 60 IN TXT " secret "`}, catalog.RecordRight, ""},
		"wrong code":                  {[]string{at + "get.acme.org. 60 IN TXT other"}, catalog.RecordWrong, `contains "other" instead of the code`},
		"record of another owner":     {[]string{"_tallygate-challenge-mallory.get.acme.org. 60 IN TXT secret"}, catalog.RecordMissing, "the name doesn't exist"},
		"record at the parent domain": {[]string{at + "acme.org. 60 IN TXT secret"}, catalog.RecordMissing, "is missing (the name doesn't exist)"},
		"zone added twice":            {[]string{at + "get.acme.org.acme.org. 60 IN TXT secret"}, catalog.RecordWrong, "your DNS provider adds acme.org automatically"},
		"no TXT record":               {[]string{at + "get.acme.org. 60 IN A 192.0.2.1"}, catalog.RecordMissing, "has no TXT record"},
		"alias from a wildcard":       {[]string{"*.get.acme.org. 60 IN CNAME mallory.example.", "mallory.example. 60 IN TXT secret"}, catalog.RecordWrong, "set a TXT record at the name itself"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			z := newZones(t, tt.records...)
			r := records{resolver: patientResolver(z.address), base: base}
			got := r.proof(t.Context(), &catalog.Domain{Name: "get.acme.org", Owner: "acme", Code: "secret"})
			assert.Equal(t, tt.outcome, got.Outcome, "outcome with the text %q", got.Text)
			assert.Contains(t, got.Text, tt.text, "Text")
		})
	}
	z := newZones(t, at+`get.acme.org. 60 IN TXT ""`)
	r := records{resolver: patientResolver(z.address), base: base}
	if got := r.proof(t.Context(), &catalog.Domain{Name: "get.acme.org", Owner: "acme"}); got.Outcome == catalog.RecordRight {
		t.Error("an empty record proves a claim without a code")
	}
}

func TestProofName(t *testing.T) {
	long := strings.Repeat("a", 63)
	for _, d := range []*catalog.Domain{{Owner: "acme"}, {Owner: long}, {Owner: "new", ClaimedAs: "acme"}} {
		d.Name = "get.acme.org"
		name := ProofName(d)

		label, _, _ := strings.Cut(name, ".")
		assert.LessOrEqual(t, len(label), 63, "length of the first label of %s", name)
		assert.Regexp(t, `\.get\.acme\.org$`, name, "name of the proof")

		if want := "_tallygate-challenge-acme.get.acme.org"; d.Owner != long && name != want {
			t.Errorf("name of the proof record: got %s, want %s", name, want)
		}
	}
}

func TestAddressIsNotWrongWhileTheGatewaysOwnIsUnknown(t *testing.T) {
	v := newTestVerifier(t, "get.acme.org. 60 IN A 192.0.2.1")
	v.zones.failWith(dns.RcodeServerFailure, base)
	got := v.records().target(t.Context(), "get.acme.org")
	assert.Equal(t, catalog.RecordUnknown, got.Outcome, "outcome with the text %q", got.Text)
}

func TestLookup(t *testing.T) {
	v := newTestVerifier(t, "get.acme.org. 60 IN A 192.0.2.1", "get.acme.org. 60 IN AAAA 2001:db8::1", "twice.acme.org.acme.org. 60 IN A 192.0.2.1")
	for name, want := range map[string]string{
		"get.acme.org":   "[192.0.2.1 2001:db8::1] {right }",
		"twice.acme.org": "[] {wrong the record is at twice.acme.org.acme.org, because your DNS provider adds acme.org automatically}",
		"new.acme.org":   "[] {missing new.acme.org has no records yet (the name doesn't exist)}",
	} {
		if got := fmt.Sprint(v.Lookup(t.Context(), name)); got != want {
			t.Errorf("result of the lookup (addresses, verdict, explanation): got %s, want %s", got, want)
		}
	}
}

// The catalog would refuse the result of the check.
func TestFindingsFitTheCatalog(t *testing.T) {
	got := finding(catalog.RecordWrong, "\x00%s", strings.Repeat("é", 1000)).Text
	assert.LessOrEqual(t, len(got), catalog.MaxDescriptionBytes, "bytes of the text")
	assert.Equal(t, catalog.Cleaned(got), got, "the text must need no cleaning")
}
