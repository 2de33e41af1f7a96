package domains

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/tallygate/tallygate/cluster/catalog"
)

const rightRecord = "get.acme.org. 60 IN CNAME gw.example.org."

func TestDomainStates(t *testing.T) {
	v := newTestVerifier(t)
	id := v.claim("acme", "get.acme.org")
	want := func(step string, got, state catalog.DomainState, words string) {
		t.Helper()
		if s := v.status(id); got != state || !strings.Contains(s.Summary+" "+s.Todo, words) {
			t.Errorf("%s: got %s, want %s with %q: %s %s", step, got, state, words, s.Summary, s.Todo)
		}
	}
	want("new", v.state(id), catalog.Pending, "Set the records below")
	want("without records", v.checkAfter(id, 0), catalog.Pending, "the name doesn't exist")
	v.zones.set(t, rightRecord)
	want("without the TXT record", v.checkAfter(id, time.Hour), catalog.Pending, "is missing (the name doesn't exist)")
	v.zones.set(t, rightRecord, v.proofOf(id))
	want("with both records", v.checkAfter(id, time.Hour), catalog.Verified, "Served.")
	if s := v.status(id); s.Todo != "" || s.Records[0].Outcome != catalog.RecordRight || s.Records[1].Outcome != catalog.RecordRight {
		t.Errorf("got %+v, want two correct records", s)
	}

	v.zones.fail["get.acme.org"] = dns.RcodeServerFailure
	want("name server fails", v.checkAfter(id, 7*time.Hour), catalog.Verified, "SERVFAIL")
	delete(v.zones.fail, "get.acme.org")
	v.zones.set(t, v.proofOf(id))
	want("alias removed", v.checkAfter(id, 7*time.Hour), catalog.Failing, "Served until")
	want("a day later", v.checkAfter(id, 24*time.Hour), catalog.Failing, "Served until")
	v.zones.fail["get.acme.org"] = dns.RcodeServerFailure
	want("name server fails after the grace period", v.checkAfter(id, 72*time.Hour), catalog.Failing, "SERVFAIL")
	delete(v.zones.fail, "get.acme.org")
	want("after the grace period", v.checkAfter(id, 7*time.Hour), catalog.Lost, "No longer served")
	v.zones.set(t, rightRecord, v.proofOf(id))
	want("records restored", v.checkAfter(id, 7*time.Hour), catalog.Verified, "Served.")
}

func TestLeaderChecksNewClaimsAndOnRequest(t *testing.T) {
	v := newTestVerifier(t)
	ctx, stop := context.WithCancel(t.Context())
	var leader sync.WaitGroup
	leader.Go(func() {
		if err := v.Run(ctx, 1); !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})
	defer leader.Wait()
	defer stop()
	id := v.claim("acme", "get.acme.org")
	if err := v.awaitCheck(t.Context(), id, 0); err != nil {
		t.Fatal(err)
	}
	if s := v.state(id); s != catalog.Pending {
		t.Fatal(s)
	}
	v.zones.set(t, rightRecord, v.proofOf(id))
	v.mu.Lock()
	v.now = v.now.Add(2 * recentTime)
	v.mu.Unlock()
	var requests sync.WaitGroup
	for range 8 {
		requests.Go(func() {
			if err := v.Check(t.Context(), id); err != nil {
				t.Error(err)
			}
		})
	}
	requests.Wait()
	if s := v.state(id); s != catalog.Verified {
		t.Error(s, v.status(id).Summary)
	}
	if err := v.Check(t.Context(), "nobody"); !errors.Is(err, ErrUnknown) {
		t.Errorf("unknown claim: got %v, want %v", err, ErrUnknown)
	}
}

func TestPausesBetweenChecks(t *testing.T) {
	missing, right := catalog.DomainFinding{Outcome: catalog.RecordMissing}, catalog.DomainFinding{Outcome: catalog.RecordRight}
	now := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	d := &catalog.Domain{ID: "d", State: catalog.Pending}
	var last *catalog.DomainCheck
	pause := time.Duration(0)
	for range 20 {
		_, seen := nextState(d, last, missing, missing, now, 72*time.Hour)
		if next := seen.Next.Sub(now); next < pause || next > longestPause {
			t.Fatalf("got a pause of %s after one of %s", next, pause)
		} else {
			pause = next
		}
		now, last = seen.Next, seen
	}
	if pause != longestPause {
		t.Errorf("got a last pause of %s, want %s", pause, longestPause)
	}
	d.State, last = catalog.Verified, nil
	begun := now
	for d.State != catalog.Lost {
		var seen *catalog.DomainCheck
		d.State, seen = nextState(d, last, right, missing, now, 100*time.Minute)
		if d.State == catalog.Lost && now != begun.Add(100*time.Minute) {
			t.Errorf("lost after %s, want 100 minutes", now.Sub(begun))
		}
		now, last = seen.Next, seen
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
	if s := v.status(idle); !strings.Contains(s.Todo, "this claim ends on 31 December 2026") {
		t.Errorf("the status doesn't announce the expiry: %s", s.Todo)
	}
	v.zones.fail["idle.acme.org"] = dns.RcodeServerFailure
	v.zones.fail["_tallygate-challenge-acme.idle.acme.org"] = dns.RcodeServerFailure
	if s := v.checkAfter(idle, month); s != catalog.Pending {
		t.Errorf("got %s while the name server fails, want %s", s, catalog.Pending)
	}
	clear(v.zones.fail)
	for _, id := range []string{idle, used, proved} {
		v.checkClaim(t.Context(), 1, id)
	}
	v.mu.Lock()
	v.now = v.now.Add(7 * time.Hour)
	v.mu.Unlock()
	for _, id := range []string{idle, used, proved} {
		v.checkClaim(t.Context(), 1, id)
	}
	view := v.store.View()
	if view.Domain(idle) != nil {
		t.Error("the unproved claim still exists")
	}
	if view.Domain(used) == nil || view.Domain(proved) == nil {
		t.Error("a claim that is proved or used by a package was deleted")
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
	if s := v.status("set"); !s.Serves || !strings.Contains(s.Summary, "its DNS records don't lead here") {
		t.Errorf("without a record: got %+v", s)
	}
	v.zones.set(t, rightRecord)
	v.checkAfter("set", time.Hour)
	if s := v.status("set"); !strings.Contains(s.Summary, "An operator added it") || s.Records[0].Outcome != catalog.RecordRight {
		t.Errorf("with its record: got %+v", s)
	}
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
			if (found.Outcome == catalog.RecordRight) != (tt.want == "") || !strings.Contains(found.Text, tt.want) {
				t.Errorf("got %+v, want %q", found, tt.want)
			}
		})
	}
}

func TestDomainEqualToTheBaseDomainIsNotServed(t *testing.T) {
	v := newTestVerifier(t)
	v.apply(catalog.Op{Domain: &catalog.Domain{ID: "hidden", Owner: "acme", Name: base, State: catalog.Asserted}})
	if s := v.status("hidden"); s.Serves || !strings.Contains(s.Summary+s.Todo, "--base-domain") {
		t.Errorf("got %+v, want a domain that isn't served, with the reason", s)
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
