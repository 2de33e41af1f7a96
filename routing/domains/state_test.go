package domains

import (
	"slices"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

const oldServer = "get.acme.org. 60 IN A 203.0.113.7"

// expect checks a claim after a while, and compares its state and the words of its status.
func (v *testVerifier) expect(step, id string, after time.Duration, state catalog.DomainState, words string) {
	v.t.Helper()
	v.checkAfter(id, after)
	s := v.status(id)
	assert.Equal(v.t, state, s.State, "%s: State", step)
	assert.Equal(v.t, state.Serves(), s.Serves, "%s: Serves", step)
	assert.Contains(v.t, s.Summary+" "+s.Todo, words, step)
}

func (v *testVerifier) isListed(id string) bool {
	ids, _ := v.due(v.now)
	return slices.Contains(ids, id)
}

func TestDomainIsServedWithItsProofAlone(t *testing.T) {
	v := newTestVerifier(t, oldServer)
	id := v.claim("acme", "get.acme.org")
	for range 12 {
		v.expect("without the TXT record", id, longestPause, catalog.Pending, "Not served yet")
	}
	if pause := v.status(id).NextCheckAt.Sub(v.now); pause != longestPause {
		t.Errorf("a pending domain is checked after %s, want %s", pause, longestPause)
	}

	v.zones.set(t, oldServer, v.proofOf(id))
	v.expect("with the TXT record", id, longestPause, catalog.Ready, "then point get.acme.org to gw.example.org")
	if pause := v.status(id).NextCheckAt.Sub(v.now); pause != firstPause {
		t.Errorf("a newly ready domain is checked after %s, want %s", pause, firstPause)
	}
	v.expect("months later", id, 3*unprovedTime, catalog.Ready, "points to 203.0.113.7")

	v.zones.failWith(dns.RcodeServerFailure, "_tallygate-challenge-acme.get.acme.org")
	v.expect("name server fails", id, time.Hour, catalog.Ready, "SERVFAIL")
	v.zones.repair()

	v.zones.set(t, oldServer)
	v.expect("TXT record removed", id, time.Hour, catalog.Pending, "Not served yet")
	v.zones.set(t, oldServer, v.proofOf(id))
	v.expect("TXT record restored", id, time.Hour, catalog.Ready, "Served")

	v.zones.set(t, rightRecord)
	v.expect("switched without the TXT record", id, time.Hour, catalog.Failing, "Served until")
	v.zones.set(t, rightRecord, v.proofOf(id))
	v.expect("switched", id, time.Hour, catalog.Verified, "Served.")
	v.zones.set(t, oldServer, v.proofOf(id))
	v.expect("switched back", id, steadyPause, catalog.Failing, "Served until")
	v.expect("after the grace period", id, v.opts.Grace, catalog.Lost, "No longer served")
	v.expect("later", id, longestPause, catalog.Lost, "No longer served")
}

func TestFirstProofHoldsTheName(t *testing.T) {
	v := newTestVerifier(t)
	first, second := v.claim("acme", "get.acme.org"), v.claim("mallory", "get.acme.org")
	v.zones.set(t, oldServer, v.proofOf(first), v.proofOf(second))
	v.expect("first", first, 0, catalog.Ready, "Served")
	v.expect("second", second, 0, catalog.Pending, "another owner is served")

	v.zones.set(t, oldServer, v.proofOf(second))
	v.expect("second, after the first proof is gone", second, time.Minute, catalog.Pending, "another owner is served")
	assert.True(t, v.store.View().DomainCheck(first).Next.IsZero(), "the first claim must be checked next")
	assert.False(t, v.isListed(second), "the second claim must wait for the check of the first")

	v.expect("first, without its proof", first, 0, catalog.Pending, "is missing")
	if !v.isListed(second) {
		t.Error("the second claim waits, although the name is free")
	}
	v.expect("second, at once", second, 0, catalog.Ready, "Served")

	v.zones.set(t, rightRecord, v.proofOf(first), v.proofOf(second))
	v.expect("first, after the switch", first, time.Hour, catalog.Pending, "another owner is served")
	v.expect("second, after the switch", second, 0, catalog.Verified, "Served.")
}

func TestProofAloneReplacesOnlyAClaimWithoutOne(t *testing.T) {
	v := newTestVerifier(t)
	old, next := v.claim("acme", "get.acme.org"), v.claim("mallory", "get.acme.org")
	v.zones.set(t, rightRecord, v.proofOf(old))
	v.expect("old", old, 0, catalog.Verified, "Served.")

	v.zones.set(t, oldServer, v.proofOf(old), v.proofOf(next))
	v.expect("old, pointing elsewhere", old, steadyPause, catalog.Failing, "Served until")
	v.expect("new, with both proofs", next, 0, catalog.Pending, "another owner is served")

	v.zones.set(t, oldServer, v.proofOf(next))
	v.expect("old, without its proof", old, time.Hour, catalog.Failing, "Served until")
	v.expect("new, with the only proof", next, 0, catalog.Ready, "Served")
	if s := v.state(old); s != catalog.Lost {
		t.Errorf("the old claim is %s, want %s", s, catalog.Lost)
	}
}

func TestIPAddressIsNeverReady(t *testing.T) {
	v := newTestVerifier(t)
	id := v.claim("acme", "192.0.2.9")
	v.zones.set(t, v.proofOf(id))
	v.expect("with a TXT record", id, 0, catalog.Pending, "only an operator can add it")
	if v.isListed(id) {
		t.Error("the claim is checked without a pause")
	}
}
