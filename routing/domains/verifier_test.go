package domains

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

const rightRecord = "get.acme.org. 60 IN CNAME gw.example.org."

func TestDomainStates(t *testing.T) {
	v := newTestVerifier(t)
	id := v.claim("acme", "get.acme.org")
	want := func(step string, got, state catalog.DomainState, words string) {
		t.Helper()
		s := v.status(id)
		assert.Equal(t, state, got, step)
		assert.Contains(t, s.Summary+" "+s.Todo, words, step)
	}
	want("new", v.state(id), catalog.Pending, "Set the records below")
	s := v.status(id)
	assert.False(t, s.Serves, "new: Serves")
	assert.Empty(t, s.Shown, "new: Shown")
	assert.Nil(t, s.CheckedAt, "new: CheckedAt")
	assert.Nil(t, s.NextCheckAt, "new: NextCheckAt")
	assert.Nil(t, s.ServesUntil, "new: ServesUntil")
	assert.Equal(t, "none", s.Certificate.State, "new: Certificate.State")

	v.zones.failWith(dns.RcodeRefused, "get.acme.org")
	v.zones.failWith(dns.RcodeRefused, "_tallygate-challenge-acme.get.acme.org")
	want("name server refuses", v.checkAfter(id, 0), catalog.Pending, "Not served yet: its records could not be read")
	v.zones.repair()
	want("before the next check", v.checkAfter(id, time.Second), catalog.Pending, "REFUSED")
	want("without records", v.checkAfter(id, time.Hour), catalog.Pending, "(the name doesn't exist); the TXT record")
	v.zones.set(t, rightRecord)
	want("without the TXT record", v.checkAfter(id, time.Hour), catalog.Pending, "is missing (the name doesn't exist)")
	v.zones.set(t, rightRecord, v.proofOf(id))
	want("with both records", v.checkAfter(id, time.Hour), catalog.Verified, "Served.")
	s = v.status(id)
	assert.Empty(t, s.Todo, "with both records: Todo")
	assert.Equal(t, catalog.RecordRight, s.Records[0].Outcome, "with both records: first record")
	assert.Equal(t, catalog.RecordRight, s.Records[1].Outcome, "with both records: second record")

	v.zones.failWith(dns.RcodeServerFailure, "get.acme.org")
	want("name server fails", v.checkAfter(id, 7*time.Hour), catalog.Verified, "SERVFAIL")
	v.zones.repair()
	v.zones.set(t, v.proofOf(id))
	want("alias removed", v.checkAfter(id, 7*time.Hour), catalog.Failing, "Served until")
	want("a day later", v.checkAfter(id, 24*time.Hour), catalog.Failing, "Served until")
	v.zones.failWith(dns.RcodeServerFailure, "get.acme.org")
	want("name server fails after the grace period", v.checkAfter(id, 72*time.Hour), catalog.Failing, "SERVFAIL")
	v.zones.repair()
	want("after the grace period", v.checkAfter(id, 7*time.Hour), catalog.Lost, "No longer served")
	s = v.status(id)
	assert.False(t, s.Serves, "after the grace period: Serves")
	assert.Nil(t, s.ServesUntil, "after the grace period: ServesUntil")

	v.zones.set(t, rightRecord, v.proofOf(id))
	want("records restored", v.checkAfter(id, 7*time.Hour), catalog.Verified, "Served.")
	last := v.store.View().DomainCheck(id)
	assert.True(t, last.FailingSince.IsZero(), "records restored: still failing since %s", last.FailingSince)
	assert.Zero(t, last.Misses, "records restored: Misses")
}

func TestLeaderChecksNewClaimsAndOnRequest(t *testing.T) {
	v := newTestVerifier(t)
	v.lead()
	id := v.claim("acme", "get.acme.org")
	require.NoError(t, v.awaitCheck(t.Context(), id, 0))
	require.Equal(t, catalog.Pending, v.state(id), "state without records")

	v.zones.set(t, rightRecord, v.proofOf(id))
	v.mu.Lock()
	v.now = v.now.Add(2 * recentTime)
	v.mu.Unlock()
	var requests sync.WaitGroup
	for range 8 {
		requests.Go(func() {
			assert.NoError(t, v.Check(t.Context(), id))
		})
	}
	requests.Wait()
	assert.Equal(t, catalog.Verified, v.state(id), "state after the requested checks: %s", v.status(id).Summary)

	if err := v.Check(t.Context(), "nobody"); !errors.Is(err, ErrUnknown) {
		t.Errorf("unknown claim: got %v, want %v", err, ErrUnknown)
	}
}

func TestPausesBetweenChecks(t *testing.T) {
	now := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	d := &catalog.Domain{ID: "d", State: catalog.Ready}
	var last *catalog.DomainCheck
	for _, tt := range []struct {
		target catalog.DomainOutcome
		pauses string
		state  catalog.DomainState // after them
	}{
		{catalog.RecordMissing, "30s 1m0s 2m0s 4m0s 8m0s 16m0s 32m0s 1h0m0s" + strings.Repeat(" 1h0m0s", 60), catalog.Ready},
		{catalog.RecordRight, "6h0m0s 6h0m0s", catalog.Verified},
		{catalog.RecordUnknown, "30s 1m0s", catalog.Verified},
		{catalog.RecordWrong, "30s 1m0s 2m0s 4m0s 8m0s 16m0s 32m0s 1h0m0s 56m30s", catalog.Failing}, // three hours in all
		{catalog.RecordWrong, "4h16m0s", catalog.Lost},
		{catalog.RecordRight, "6h0m0s", catalog.Verified},
	} {
		var got []string
		for range strings.FieldsSeq(tt.pauses) {
			d.State, last = nextState(d, last, catalog.DomainFinding{Outcome: catalog.RecordRight}, catalog.DomainFinding{Outcome: tt.target}, now, 3*time.Hour)
			got, now = append(got, last.Next.Sub(now).String()), last.Next
		}

		assert.Equal(t, tt.pauses, strings.Join(got, " "), "record %s: pauses", tt.target)
		assert.Equal(t, tt.state, d.State, "record %s: state", tt.target)
	}
}

func TestUnprovedClaimExpires(t *testing.T) {
	v := newTestVerifier(t)
	const month = 31 * 24 * time.Hour
	idle, used, proved := v.claim("acme", "idle.acme.org"), v.claim("acme", "used.acme.org"), v.claim("acme", "proved.acme.org")
	v.apply(catalog.Op{Package: &catalog.Package{
		ID: "p", Owner: "acme", Name: "files", Type: catalog.File, Domains: []catalog.PackageDomain{{ID: "pd", Name: "used.acme.org"}},
	}})
	v.zones.set(t, v.proofOf(proved))
	for _, id := range []string{idle, used, proved} {
		v.checkAfter(id, 0)
	}
	v.checkAfter(idle, 29*24*time.Hour)
	for _, id := range []string{used, proved} {
		if s := v.status(id); strings.Contains(s.Todo, "this claim ends") {
			t.Errorf("%s: the status announces an expiry: %s", id, s.Todo)
		}
	}
	if s := v.status(idle); !strings.Contains(s.Todo, "this claim ends on 31 December 2026") {
		t.Errorf("the status doesn't announce the expiry: %s", s.Todo)
	}
	v.zones.failWith(dns.RcodeServerFailure, "idle.acme.org")
	v.zones.failWith(dns.RcodeServerFailure, "_tallygate-challenge-acme.idle.acme.org")
	if s := v.checkAfter(idle, month); s != catalog.Pending {
		t.Errorf("got %s while the name server fails, want %s", s, catalog.Pending)
	}
	v.zones.repair()
	v.mu.Lock()
	v.now = v.now.Add(7 * time.Hour)
	v.mu.Unlock()
	for _, id := range []string{idle, used, proved, idle} {
		v.checkClaim(t.Context(), 1, id)
	}
	view := v.store.View()
	if view.Domain(idle) != nil {
		t.Error("the unproved claim still exists")
	}

	assert.NotNil(t, view.Domain(used), "a claim that a package uses must stay")
	assert.NotNil(t, view.Domain(proved), "a proved claim must stay")

	for state, expires := range map[catalog.DomainState]bool{catalog.Pending: true, catalog.Lost: true, catalog.Failing: false, catalog.Asserted: false} {
		for name, inUse := range map[string]bool{"idle.acme.org": false, "used.acme.org": true} {
			d := &catalog.Domain{Owner: "acme", Name: name, State: state}
			if got := !expiryOf(view, d).IsZero(); got != (expires && !inUse) {
				t.Errorf("%s, %s: expires: %t", name, state, got)
			}
		}
	}
}

func TestDomainAddedByOperatorIsCheckedUntilItsRecordIsRight(t *testing.T) {
	v := newTestVerifier(t)
	v.apply(catalog.Op{Domain: &catalog.Domain{ID: "set", Owner: "acme", Name: "get.acme.org", State: catalog.Asserted}})
	started := v.now
	due := func(want bool, when string) {
		t.Helper()
		if ids, _ := v.due(started); slices.Contains(ids, "set") != want {
			t.Errorf("%s: due claims are %q; want this one: %v", when, ids, want)
		}
	}
	due(true, "new")
	started = v.now.Add(time.Second)
	due(false, "older than the leader's start")
	started = v.now.Add(-firstPause)
	due(true, "a while after the leader's start")
	v.checkAfter("set", 0)
	due(false, "just checked")
	s := v.status("set")
	assert.True(t, s.Serves, "without a record: Serves")
	assert.Contains(t, s.Summary, "its DNS records don't lead here", "without a record: Summary")
	assert.Equal(t, "Point get.acme.org to gw.example.org.", s.Todo, "without a record: Todo")
	require.Len(t, s.Records, 1, "without a record: Records")
	assert.Equal(t, "CNAME", s.Records[0].Type, "without a record: type of the record")
	assert.Nil(t, s.NextCheckAt, "without a record: NextCheckAt")

	v.now = v.now.Add(firstPause)
	due(true, "after the pause")
	v.zones.set(t, rightRecord)
	v.checkAfter("set", time.Hour)
	s = v.status("set")
	assert.Contains(t, s.Summary, "An operator added it", "with its record: Summary")
	assert.Equal(t, catalog.RecordRight, s.Records[0].Outcome, "with its record: outcome")

	v.mu.Lock()
	v.now = v.now.Add(30 * 24 * time.Hour)
	v.mu.Unlock()
	due(false, "a month later")
}

func TestCheckBase(t *testing.T) {
	const nodes, owners = "gw.example.org. 60 IN A 192.0.2.9", "*.docker.gw.example.org. 60 IN CNAME gw.example.org."
	for name, tt := range map[string]struct {
		records []string
		want    string // empty if the records are correct
	}{
		"no records":      {nil, "gw.example.org has no records yet"},
		"another address": {[]string{"gw.example.org. 60 IN A 192.0.2.77"}, "192.0.2.77, which is not this gateway"},
		"no wildcard":     {[]string{nodes, owners}, "acme.gateway.gw.example.org"},
		"all records":     {[]string{nodes, owners, "*.gateway.gw.example.org. 60 IN A 192.0.2.9"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			found := newTestVerifier(t, tt.records...).CheckBase(t.Context(), "acme")
			assert.Equal(t, tt.want == "", found.Outcome == catalog.RecordRight, "whether the records are right: %+v", found)
			assert.Contains(t, found.Text, tt.want, "Text")
		})
	}
}

func TestDomainEqualToTheBaseDomainIsNotServed(t *testing.T) {
	v := newTestVerifier(t)
	v.apply(catalog.Op{Domain: &catalog.Domain{ID: "hidden", Owner: "acme", Name: base, State: catalog.Asserted}})

	s := v.status("hidden")
	assert.False(t, s.Serves, "the domain must not be served")
	assert.Contains(t, s.Summary+s.Todo, "--base-domain", "the status must give the reason")

	v.apply(catalog.Op{Address: &catalog.Address{ID: catalog.AddressObject, Name: base}})
	if s := v.status("hidden"); !s.Serves {
		t.Errorf("as the gateway's address: got %+v", s)
	}
}

func TestCheckOfAWrongClockDelaysNothing(t *testing.T) {
	now := time.Now()
	for ahead, want := range map[time.Duration]bool{0: false, 365 * 24 * time.Hour: true} {
		last := &catalog.DomainCheck{At: now.Add(ahead), Next: now.Add(ahead + time.Hour)}
		if got := isDue(last, now); got != want {
			t.Errorf("clock %s ahead: the next check is due: %t, want %t", ahead, got, want)
		}
	}
}

func TestStatusOfAFailingDomain(t *testing.T) {
	v := newTestVerifier(t)
	v.opts.Certificate = func(name string) Certificate { return Certificate{State: "valid", Text: name} }
	v.apply(catalog.Op{Domain: &catalog.Domain{ID: "d", Owner: "acme", Name: "acme.org", State: catalog.Verified, Code: "code", HSTS: 60}})
	v.zones.set(t, v.proofOf("d"))
	v.checkAfter("d", 0)
	const found = "acme.org has no address"
	got := v.status("d")
	want := Status{
		ID: "d", Name: "acme.org", Owner: "acme", State: catalog.Failing, Serves: true, Target: base, HSTS: 60,
		Summary: "Served until 4 December 2026, 12:00 UTC, but " + found + ".", Todo: "Fix the records before then. They are checked again automatically.",
		Records: []Record{
			{Type: "ALIAS", Name: "acme.org", Value: base, Note: got.Records[0].Note, Outcome: catalog.RecordMissing, Found: found},
			{Type: "TXT", Name: "_tallygate-challenge-acme.acme.org", Value: "code", Outcome: catalog.RecordRight},
		},
		CheckedAt: &v.now, NextCheckAt: new(v.now.Add(30 * time.Second)), ServesUntil: new(v.now.Add(72 * time.Hour)),
		Certificate: Certificate{State: "valid", Text: "acme.org"},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

func TestOnlyTheGatewaysAddressMayBeBehindAProxy(t *testing.T) {
	v := newTestVerifier(t, "*.acme.org. 60 IN A 203.0.113.7")
	v.apply(catalog.Op{Address: &catalog.Address{ID: catalog.AddressObject, Name: "own.acme.org"}})
	for _, tt := range []struct {
		name    string
		answers bool
		want    string
	}{
		{"own.acme.org", false, "This is the gateway's address, but its DNS records don't lead here"},
		{"own.acme.org", true, "the gateway’s address"},
		{"other.acme.org", true, "but its DNS records don't lead here"},
		{"192.0.2.1", false, "An operator added it"},
	} {
		v.opts.Answers = func(context.Context, string) bool { return tt.answers }
		v.apply(catalog.Op{Domain: &catalog.Domain{ID: tt.name, Owner: "acme", Name: tt.name, State: catalog.Asserted}})
		v.checkAfter(tt.name, time.Hour)
		assert.Contains(t, v.status(tt.name).Summary, tt.want, "summary of %s (the gateway answers: %t)", tt.name, tt.answers)
	}
}

func TestRequestedChecksComeFirst(t *testing.T) {
	v := newTestVerifier(t)
	for name, after := range map[string]time.Duration{"a.org": 0, "b.org": time.Second, "c.org": time.Hour} {
		v.apply(catalog.Op{DomainCheck: &catalog.DomainCheck{ID: v.claim("acme", name), Next: v.now.Add(after)}})
	}
	v.claim("acme", "new.org")

	ids, next := v.due(v.now)
	assert.Equal(t, []string{"acme/new.org", "acme/a.org"}, ids, "claims that are due")
	assert.Equal(t, v.now.Add(time.Second), next, "time of the next pass")

	// The leader's timer would only notice it after a minute.
	<-v.wake
	if v.apply(catalog.Op{DomainCheck: &catalog.DomainCheck{ID: "acme/c.org"}}); len(v.wake) != 1 {
		t.Error("a request doesn't wake the leader")
	}
}

func TestCheckOverwritesNoChangeThatCameMeanwhile(t *testing.T) {
	v := newTestVerifier(t)
	id := v.claim("acme", "get.acme.org")
	v.zones.set(t, rightRecord, v.proofOf(id))
	old := v.store.View()
	v.apply(catalog.Op{Domain: &catalog.Domain{ID: id, Owner: "mallory", Name: "get.acme.org", State: catalog.Pending, Code: "other"}})
	v.opts.View = func() *catalog.View { return old }
	if s := v.checkAfter(id, 0); s != catalog.Pending {
		t.Errorf("the changed claim is %s", s)
	}
	v.zones.set(t)
	v.now = v.now.Add(2 * unprovedTime)
	if v.checkClaim(t.Context(), 1, id); v.store.View().Domain(id) == nil {
		t.Error("the changed claim has expired")
	}
}

// Only a missing proof shows that the zone has changed hands.
func TestFailingDomainWithItsProofIsKept(t *testing.T) {
	v := newTestVerifier(t)
	old, next := v.claim("acme", "get.acme.org"), v.claim("mallory", "get.acme.org")
	v.zones.set(t, rightRecord, v.proofOf(old))
	v.checkAfter(old, 0)
	v.zones.set(t, v.proofOf(old))
	v.checkAfter(old, 7*time.Hour)
	v.zones.set(t, rightRecord, v.proofOf(old), v.proofOf(next))

	assert.Equal(t, catalog.Pending, v.checkAfter(next, 0), "the new claim")
	assert.Equal(t, catalog.Failing, v.state(old), "the old claim")
}

func TestRequestedCheckIsStoredUnlessTheLastIsRecent(t *testing.T) {
	v := newTestVerifier(t)
	id := v.claim("acme", "get.acme.org")
	v.checkAfter(id, 0)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	require.NoError(t, v.Check(ended, id))
	v.now = v.now.Add(recentTime)
	for range 2 { // the second request joins the first
		err := v.Check(ended, id)
		assert.Error(t, err, "a request whose context has ended")

		last := v.store.View().DomainCheck(id)
		assert.True(t, last.Next.IsZero(), "the check must be due at once, not at %s", last.Next)
		assert.Equal(t, 1, last.Misses, "misses of the last check")
		assert.True(t, last.Proof.Missed(), "the last finding, a missing proof, must stay: %+v", last.Proof)
	}
	before := v.store.View().Version()
	if v.checkClaim(ended, 1, id); v.store.View().Version() != before {
		t.Error("an interrupted check was stored")
	}
}
