package domains

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// acme controls the zone acme.org and has verified get.acme.org. mallory claims names without control
// over their zones.
func TestDomainCannotBeTakenOver(t *testing.T) {
	const proof = "_tallygate-challenge-mallory."
	tests := map[string]struct {
		name    string   // claimed by mallory
		records []string // added to the records that verify get.acme.org
	}{
		"same name":                                   {name: "get.acme.org"},
		"uppercase":                                   {name: "GET.Acme.ORG"},
		"trailing dot":                                {name: "get.acme.org."},
		"full-width letters":                          {name: "ｇｅｔ.acme.org"},
		"ideographic full stops":                      {name: "get。acme。org"},
		"parent domain":                               {name: "acme.org"},
		"subdomain":                                   {name: "eu.get.acme.org"},
		"subdomain, wildcard for the gateway":         {name: "new.acme.org", records: []string{"*.acme.org. 60 IN CNAME gw.example.org."}},
		"subdomain, wildcard for mallory's host":      {name: "new.acme.org", records: []string{"*.acme.org. 60 IN CNAME host.mallory.example.", "host.mallory.example. 60 IN A 192.0.2.9", "host.mallory.example. 60 IN TXT code-mallory/new.acme.org"}},
		"forgotten alias":                             {name: "old.acme.org", records: []string{"old.acme.org. 60 IN CNAME gw.example.org."}},
		"forgotten alias with acme's proof":           {name: "old.acme.org", records: []string{"old.acme.org. 60 IN CNAME gw.example.org.", "_tallygate-challenge-acme.old.acme.org. 60 IN TXT code-acme/old.acme.org"}},
		"forgotten alias with an old code of mallory": {name: "old.acme.org", records: []string{"old.acme.org. 60 IN CNAME gw.example.org.", proof + "old.acme.org. 60 IN TXT code-of-a-claim-given-up"}},
		"proof at a sibling name":                     {name: "old.acme.org", records: []string{"old.acme.org. 60 IN CNAME gw.example.org.", proof + "other.acme.org. 60 IN TXT code-mallory/old.acme.org"}},
		"proof at the parent domain":                  {name: "old.acme.org", records: []string{"old.acme.org. 60 IN CNAME gw.example.org.", proof + "acme.org. 60 IN TXT code-mallory/old.acme.org"}},
		"wildcard TXT record":                         {name: "old.acme.org", records: []string{"old.acme.org. 60 IN CNAME gw.example.org.", "*.acme.org. 60 IN TXT \"v=spf1 -all\""}},
		"proof with the code of another claim":        {name: "old.acme.org", records: []string{"old.acme.org. 60 IN CNAME gw.example.org.", proof + "old.acme.org. 60 IN TXT code-acme/get.acme.org"}},
		"public suffix":                               {name: "org"},
		"wildcard":                                    {name: "*.acme.org"},
		"name with a port":                            {name: "get.acme.org:443"},
		"invalid punycode":                            {name: "xn--get-.acme.org"},
		"leading dot":                                 {name: ".get.acme.org"},
		"parent of the base domain":                   {name: "example.org"},
		"gateway's IP address":                        {name: "192.0.2.9"},
	}
	for title, tt := range tests {
		t.Run(title, func(t *testing.T) {
			v := newTestVerifier(t)
			acme := v.claim("acme", "get.acme.org")
			v.zones.set(t, append(tt.records, rightRecord, v.proofOf(acme))...)
			require.Equal(t, catalog.Verified, v.checkAfter(acme, 0), "acme's claim: %s", v.status(acme).Summary)

			name, err := catalog.CanonicalDomain(tt.name)
			if err != nil {
				return // rejected before any check
			}
			v.apply(catalog.Op{Domain: &catalog.Domain{ID: "m", Owner: "mallory", Name: name, State: catalog.Pending, Code: "code-mallory/" + name}})
			for range 5 {
				if s := v.checkAfter("m", time.Hour); s != catalog.Pending {
					t.Fatalf("%s is %s: %+v", name, s, v.store.View().DomainCheck("m"))
				}
				if s := v.checkAfter(acme, 7*time.Hour); s != catalog.Verified {
					t.Fatalf("acme's domain is %s", s)
				}
			}
		})
	}
}

func TestLookalikeNamesAreShownInPunycode(t *testing.T) {
	v := newTestVerifier(t)
	name, err := catalog.CanonicalDomain("get.аcme.org") // with a Cyrillic а
	require.NoError(t, err)
	require.NotEqual(t, "get.acme.org", name, "canonical form of the lookalike")

	id := v.claim("mallory", name)
	s := v.status(id)
	assert.Regexp(t, `^get\.xn--`, s.Name, "name in punycode")
	assert.Equal(t, "get.аcme.org", s.Shown, "shown name")
}

func TestSpellingsOfAnInternationalNameAreEqual(t *testing.T) {
	v := newTestVerifier(t)
	const name = "xn--bcher-kva.acme.org"
	holder := v.claim("acme", name)
	v.zones.set(t, name+". 60 IN CNAME gw.example.org.", v.proofOf(holder))
	require.Equal(t, catalog.Verified, v.checkAfter(holder, 0), "the holder's claim: %s", v.status(holder).Summary)

	for _, spelling := range []string{"bücher.acme.org", "BÜCHER.acme.org", "bu\u0308cher.acme.org", "XN--BCHER-KVA.acme.org", "bücher。acme.org.", "b\u00adücher.acme.org"} {
		got, err := catalog.CanonicalDomain(spelling)
		if err != nil {
			continue // rejected before any check
		}
		if got != name {
			t.Errorf("%q: got %s, want %s", spelling, got, name)
		}
	}
}

// The name of the TXT record contains the owner's name, which another owner may get after the first
// one was renamed.
func TestReusedOwnerNameDoesNotGetTheDomains(t *testing.T) {
	v := newTestVerifier(t)
	holder := v.claim("acme", "get.acme.org")
	v.zones.set(t, rightRecord, v.proofOf(holder))
	v.checkAfter(holder, 0)
	v.apply(catalog.Op{Organization: &catalog.Organization{ID: "o1", Name: "acme-inc"}})
	v.apply(catalog.Op{Organization: &catalog.Organization{ID: "o2", Name: "acme"}})
	v.apply(catalog.Op{Domain: &catalog.Domain{ID: "m", Owner: "acme", Name: "get.acme.org", State: catalog.Pending, Code: "code-mallory"}})
	if ProofName(v.store.View().Domain("m")) != ProofName(v.store.View().Domain(holder)) {
		t.Fatal("the claims have different record names, so this test checks nothing")
	}
	for range 3 {
		if s := v.checkAfter("m", 7*time.Hour); s != catalog.Pending {
			t.Fatalf("mallory's claim is %s", s)
		}
		if s := v.checkAfter(holder, 7*time.Hour); s != catalog.Verified {
			t.Fatalf("the first owner's claim is %s", s)
		}
	}
}

func TestFirstVerifierOwnsTheDomain(t *testing.T) {
	v := newTestVerifier(t)
	a, m := v.claim("acme", "get.acme.org"), v.claim("mallory", "get.acme.org")
	v.zones.set(t, rightRecord, v.proofOf(a), v.proofOf(m))
	require.Equal(t, catalog.Verified, v.checkAfter(m, 0), "the claim that is checked first")
	assert.Equal(t, catalog.Pending, v.checkAfter(a, time.Hour), "the claim that is checked second")
	assert.Contains(t, v.status(a).Summary, "another owner is served", "summary of the second claim")

	v.checkAfter(m, 0)
	v.checkAfter(a, firstPause)

	view := v.store.View()
	assert.Greater(t, view.DomainCheck(a).Next, v.now, "the next check of the pending claim must follow a pause")
	assert.False(t, view.DomainCheck(m).Next.IsZero(), "the next check of the verified claim must follow a pause")
}

// A verified owner only loses a domain to another one when its own record has disappeared, because the
// zone then has a new owner.
func TestNewZoneOwnerReplacesTheOldClaim(t *testing.T) {
	v := newTestVerifier(t)
	old, next := v.claim("acme", "get.acme.org"), v.claim("mallory", "get.acme.org")
	v.zones.set(t, rightRecord, v.proofOf(old))
	v.checkAfter(old, 0)

	v.zones.set(t, rightRecord, v.proofOf(next))
	require.Equal(t, catalog.Pending, v.checkAfter(next, time.Hour), "the new claim, while the old one is verified")
	require.Equal(t, catalog.Verified, v.state(old), "the old claim, before its next check")

	if last := v.store.View().DomainCheck(old); !last.Next.IsZero() {
		t.Error("the new claim didn't schedule a check of the old one")
	}
	require.Equal(t, catalog.Failing, v.checkAfter(old, time.Second), "the old claim, without its proof")

	v.zones.set(t, rightRecord)
	if v.checkAfter(next, time.Hour); v.state(old) != catalog.Failing {
		t.Fatal("a claim without a proof ended the old one")
	}

	v.zones.set(t, rightRecord, v.proofOf(next))
	require.Equal(t, catalog.Verified, v.checkAfter(next, time.Hour), "the new claim, after the takeover")
	require.Equal(t, catalog.Lost, v.state(old), "the old claim, after the takeover")

	v.zones.set(t, rightRecord, v.proofOf(next), v.proofOf(old))
	if s := v.checkAfter(old, 7*time.Hour); s != catalog.Lost {
		t.Errorf("the former owner's claim is %s, want %s", s, catalog.Lost)
	}
}

func TestDomainAddedByOperatorCannotBeTakenOver(t *testing.T) {
	v := newTestVerifier(t)
	v.apply(catalog.Op{Domain: &catalog.Domain{ID: "set", Owner: "acme", Name: "get.acme.org", State: catalog.Asserted}})
	m := v.claim("mallory", "get.acme.org")
	v.zones.set(t, rightRecord, v.proofOf(m))
	for range 3 {
		require.Equal(t, catalog.Pending, v.checkAfter(m, 24*time.Hour), "mallory's claim")
		require.Equal(t, catalog.Asserted, v.state("set"), "the operator's domain")
	}
}
