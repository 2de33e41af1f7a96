package certificates

import (
	"slices"
	"testing"
	"time"

	"github.com/mholt/acmez/v3/acme"
	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// rateLimited returns an issuer's error for an exceeded rate limit.
func rateLimited(detail string) *acme.Problem {
	return &acme.Problem{Type: acme.ProblemTypeRateLimited, Status: 429, Detail: detail}
}

func TestRateLimitScopes(t *testing.T) {
	const limited, sibling, other = "get.example.org", "docs.example.org", "get.example.net"
	for name, tt := range map[string]struct {
		detail    string
		unlimited []string
	}{
		"set of identifiers": {"too many certificates (5) already issued for this exact set of identifiers in the last 168h0m0s, retry after 2026-01-01 00:00:00 UTC: see https://letsencrypt.org/docs/rate-limits/#new-certificates-per-exact-set-of-identifiers", []string{sibling, other}},
		"failed validations": {`too many failed authorizations (5) for "get.example.org" in the last 1h0m0s, retry after 2026-01-01 00:00:00 UTC`, []string{sibling, other}},
		"registered domain":  {`too many certificates (50) already issued for "example.org" in the last 168h0m0s, retry after 2026-01-01 00:00:00 UTC`, []string{other}},
		"account":            {"too many new orders (300) from this account in the last 3h0m0s, retry after 2026-01-01 00:00:00 UTC", nil},
		"paused name":        {"Your account is temporarily prevented from requesting certificates for get.example.org and possibly others. Please visit: https://portal.example/unpause", []string{sibling, other}},
		"unknown limit":      {"Quota exceeded.", []string{sibling, other}},
	} {
		t.Run(name, func(t *testing.T) {
			tc := newTestCluster(t)
			issuer := newFakeACME(t, tc)
			tm := tc.lead(t, issuer)
			issuer.refuse = func(order) (*acme.Problem, string) { return rateLimited(tt.detail), "7200" }
			tc.domain(t, "acme", limited, catalog.Verified)
			tm.scanAndWait()
			issuer.refuse = nil
			issuer.newOrders()

			tc.domain(t, "acme", sibling, catalog.Verified)
			tc.domain(t, "acme", other, catalog.Verified)
			for range 2 {
				tc.now = tc.now.Add(59 * time.Minute)
				tm.scanAndWait()
			}
			if got := names(issuer.newOrders()); !slices.Equal(got, slices.Sorted(slices.Values(tt.unlimited))) {
				t.Errorf("got orders for %q during the limit, want %q", got, tt.unlimited)
			}
			tc.now = tc.now.Add(2 * time.Minute)
			tm.scanAndWait()
			if len(issuer.issued) != 3 {
				t.Errorf("after the limit, %d of 3 names have a certificate", len(issuer.issued))
			}
		})
	}
}

func names(orders []order) (list []string) {
	for _, o := range orders {
		list = append(list, o.Name)
	}
	slices.Sort(list)
	return list
}

func TestRateLimitIsShownForEveryPausedName(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tm := tc.lead(t, issuer)
	issuer.refuse = func(order) (*acme.Problem, string) {
		return rateLimited("too many new orders (300) from this account"), "36"
	}
	for _, name := range []string{"a.example.org", "b.example.org", "c.example.org"} {
		tc.domain(t, "acme", name, catalog.Verified)
	}
	tm.scanAndWait()
	for _, info := range tm.i.store.List() {
		if info.Problem == "" {
			t.Errorf("%s has no certificate, and the list shows no reason", info.Domain)
		}
	}
	if n := len(tm.i.store.List()); n != 3 {
		t.Fatalf("%d names are listed, want 3", n)
	}
	tc.now = tc.now.Add(37 * time.Second)
	if err := tm.want("a.example.org").wait(t.Context()); err == nil {
		t.Fatal("no error, although the issuer still limits orders")
	}
	before := tc.catalog.View().Version()
	tm.scanAndWait()
	if after := tc.catalog.View().Version(); after != before {
		t.Error("the state of the other paused names was written again")
	}
}

func TestRenewalIsExemptFromRateLimits(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tm := tc.lead(t, issuer)
	tc.domain(t, "acme", "get.example.org", catalog.Verified)
	tm.scanAndWait()
	tc.now = tc.now.Add(61 * 24 * time.Hour)
	issuer.refuse = func(o order) (*acme.Problem, string) {
		if o.Replaces {
			return nil, ""
		}
		return rateLimited("too many new orders (300) from this account"), "7200"
	}
	issuer.newOrders()
	if err := tm.want("other.example.org").wait(t.Context()); err == nil {
		t.Fatal("a certificate was issued for a name that isn't served")
	}
	tc.domain(t, "acme", "new.example.org", catalog.Verified)
	if err := tm.want("new.example.org").wait(t.Context()); err == nil {
		t.Fatal("no error for a new name, although the issuer limits orders")
	}
	tm.scanAndWait()
	want := []order{{"new.example.org", false}, {"get.example.org", true}}
	assert.Equal(t, want, issuer.newOrders(), "orders")
	assert.Len(t, issuer.issued, 2, "issued certificates")
}

func TestShortLimitOfTheAccountStaysShort(t *testing.T) {
	tc := newTestCluster(t)
	issuer := newFakeACME(t, tc)
	tm, busy := tc.lead(t, issuer), true
	tm.intercept(func(path string) *acme.Problem {
		if path == "/account" && busy {
			return rateLimited("Service busy; retry later.")
		}
		return nil
	})
	tc.domain(t, "acme", "a.acme.org", catalog.Verified)
	tm.scanAndWait()
	busy = false
	tc.now = tc.now.Add(6 * time.Second) // the limit has ended, but the lookup's error is still kept
	tm.scanAndWait()
	tc.now = tc.now.Add(2 * time.Minute)
	tm.scanAndWait()
	assert.Len(t, issuer.issued, 1, "issued certificates; reported problem: %q", tm.i.store.failing("a.acme.org"))
}

func TestErrorsOfIssuers(t *testing.T) {
	for _, tt := range []struct {
		problem        acme.Problem
		final, forgets bool
	}{
		{problem: acme.Problem{Type: acme.ProblemTypeUnauthorized, Status: 403}, final: true, forgets: true},
		{problem: acme.Problem{Type: acme.ProblemTypeUnauthorized, Status: 403, Resource: acme.Authorization{}}, final: true, forgets: false},
		{problem: acme.Problem{Type: acme.ProblemTypeMalformed, Status: 400}, final: true, forgets: true},
		{problem: acme.Problem{Type: acme.ProblemTypeBadNonce, Status: 400}, final: false, forgets: false},
		{problem: acme.Problem{Status: 429}, final: false, forgets: false},
		{problem: acme.Problem{Status: 500}, final: false, forgets: false},
	} {
		a := &authority{known: new(acme.Account)}
		a.checkAccount(tt.problem)
		assert.Equal(t, tt.final, isFinal(tt.problem), "whether the error is final: %+v", tt)
		assert.Equal(t, tt.forgets, a.known == nil, "whether the account is forgotten: %+v", tt)
	}
}

func TestLongestLimitOfTheFirstFreeIssuerCounts(t *testing.T) {
	tc := newTestCluster(t)
	tm := tc.lead(t, newFakeACME(t, tc), newFakeACME(t, tc))
	for _, tt := range []struct {
		issuer      int
		scope       string
		hours, want time.Duration
	}{
		{issuer: 0, hours: 3, want: 0},
		{issuer: 1, hours: 5, want: 3},
		{issuer: 0, scope: ".acme.org", hours: 1, want: 3},
		{issuer: 0, scope: "get.acme.org", hours: 9, want: 5},
	} {
		tm.authorities[tt.issuer].addLimit(tt.scope, limit{until: tc.now.Add(tt.hours * time.Hour)}, tc.now)
		got := max(tm.limitedUntil(tc.catalog.View(), "get.acme.org").Sub(tc.now), 0)
		assert.Equal(t, tt.want*time.Hour, got, "wait after issuer %d limited scope %q for %d hours", tt.issuer, tt.scope, tt.hours)
	}
}
