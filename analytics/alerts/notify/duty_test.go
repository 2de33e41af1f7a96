package notify

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report/trend"
	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestPausesGrowWhileAWebhookFails(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, OriginFailure)
	seen := map[string]*progress{}
	// next checks that the webhook is tried after a pause, and not earlier.
	next := func(pause time.Duration) {
		t.Helper()
		before := len(hook.received())
		for want, d := range []time.Duration{pause - time.Second, time.Second} {
			w.now = w.now.Add(d)
			if s.roundWithDeliveries(t.Context(), seen); len(hook.received()) != before+want {
				t.Fatalf("%d attempts around a pause of %v, want %d", len(hook.received())-before, pause, want)
			}
		}
	}
	hook.status = http.StatusFound // redirects aren't followed
	w.failures = []Failure{{Key: "ghcr.io", Since: w.now}}
	next(time.Minute) // brief failures get no message
	version := w.store.View().Version()
	for pause := 15 * time.Second; pause < 3*time.Hour; pause *= 2 {
		next(min(pause, time.Hour))
	}
	if w.store.View().Version() != version {
		t.Error("the same problem is stored after each attempt")
	}
	hook.status, hook.wait = http.StatusTooManyRequests, "7200"
	next(time.Hour)
	hook.status, hook.wait = http.StatusOK, ""
	next(2 * time.Hour)

	// After a success, pauses are short again.
	hook.status = http.StatusBadGateway
	w.failures = append(w.failures, Failure{Key: "quay.io", Since: w.now})
	next(time.Minute)
	next(15 * time.Second)
}

func TestOnlyTheNewestMessagesWait(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, OriginFailure)
	var want []string
	for i := range 25 {
		w.failures = append(w.failures, Failure{Key: fmt.Sprint("host", i)})
		want = append(want, fmt.Sprint("host", i))
	}
	if w.round(s); !slices.Equal(hook.values("origin"), want[5:]) {
		t.Errorf("got %q, want the last 20", hook.values("origin"))
	}
}

func TestFailuresAreThoseOfTheSubjectAndKinds(t *testing.T) {
	w, hook := newWorld(t).withSubjects(), newWebhook(t)
	s, reads := w.node(), 0
	s.opts.Domains = func(owner, id string) []Failure {
		return []Failure{{Key: "d", Title: "domain of " + owner + " " + id}}
	}
	s.opts.Failures = func(context.Context) (FailuresOf, error) {
		reads++
		return func(owner, id string) ([]Failure, error) {
			return []Failure{{Key: "o", Title: "origin of " + owner + " " + id, Detail: "Wait."}}, nil
		}, nil
	}
	w.subscribeTo(s, hook, OriginFailure)
	require.NoError(t, s.Subscribe(t.Context(), byKim, &Subscription{UserID: "u-kim", PackageID: "p-rocket", Channel: Webhook, Address: hook.URL, Kinds: usualKinds}))
	w.round(s)

	want := []string{"acme/rocket: domain of acme p-rocket", "acme/rocket: origin of acme p-rocket", "acme: origin of acme "}
	got := slices.Sorted(slices.Values(hook.values("title")))
	assert.Equal(t, want, got, "titles")
	assert.Equal(t, 1, reads, "reads of the failures")
	assert.Contains(t, hook.values("text"), "Wait.", "texts")
}

func TestUnreadableFailuresAreNoRecovery(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, OriginFailure)
	seen := map[string]*progress{}
	w.fail("ghcr.io")
	for range 3 {
		s.roundWithDeliveries(t.Context(), seen)
		w.now, w.failures, w.broken = w.now.Add(time.Hour), nil, errors.New("no analytics node")
	}
	if got := hook.values("kind"); !slices.Equal(got, []string{"origin-failure"}) {
		t.Errorf("got %q, want only origin-failure", got)
	}
}

func TestSummariesWaitForCompleteReports(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, WeeklySummary)
	monday := time.Date(2026, 12, 21, 0, 0, 0, 0, time.UTC)
	w.lacking = errors.New("a node is away")
	for _, step := range []struct {
		after  time.Duration
		broken error
		want   int
	}{{12*time.Hour - time.Second, nil, 0}, {12 * time.Hour, errors.New("no memory"), 0}, {12 * time.Hour, nil, 1}} {
		w.now, w.broken = monday.Add(step.after), step.broken
		if w.round(s); len(hook.received()) != step.want {
			t.Errorf("after %v, with the error %v: got %d messages, want %d", step.after, step.broken, len(hook.received()), step.want)
		}
	}
}

func TestTheLeaderSendsNewsUntilItStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		s, _, _ := w.leader()
		var sent atomic.Int32
		s.client.Transport = roundTripper(func(*http.Request) (*http.Response, error) {
			sent.Add(1)
			return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
		})
		w.subscribe(s, Slack, "https://chat.example.org/hook")
		go s.Run(t.Context(), 1)
		synctest.Wait()
		w.must(catalog.Op{Package: &catalog.Package{ID: "p", Owner: "acme", Name: "p", Type: catalog.File, Withdrawn: []catalog.Withdrawal{{Version: "1", Reason: "Broken"}}}})
		time.Sleep(interval)
		if synctest.Wait(); sent.Load() != 1 {
			t.Errorf("%d messages, want 1", sent.Load())
		}
	})
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestChangesInWords(t *testing.T) {
	for counts, want := range map[[2]int64]string{
		{5, 0}: ", after none in May", {1001, 1000}: ", about as many as in May (1,000)", {150, 100}: ", 50% more than in May (100)",
		{100, 300}: ", 67% fewer than in May (300)", {15, 10}: ", after 10 in May", {50, 0}: ", after none in May", {0, 30}: ", after 30 in May",
		{0, 3}: ", after 3 in May", {120, 10}: ", 12 times as many as in May (10)", {0, 0}: "",
	} {
		if got := change(trend.Comparison{Verdict: trend.Comparable, Scale: 1}, counts[0], counts[1], "May"); got != want {
			t.Errorf("%v: %q, want %q", counts, got, want)
		}
	}
}

func TestMonthsAreComparedPerDay(t *testing.T) {
	const want = ", 3% fewer per day than in June (90,000)"
	if got := change(trend.Comparison{Verdict: trend.Comparable, Scale: 31.0 / 30}, 90_000, 90_000, "June"); got != want {
		t.Errorf("comparison of equal totals in months of 31 and 30 days: got %q, want %q", got, want)
	}
}

func TestChartsOfMonthsNameTheHighestDay(t *testing.T) {
	days := []Count{{Name: "2026-12-01"}, {Name: "2026-12-02", Count: 2000}, {Name: "2026-12-03", Count: 1000}}
	for range 5 {
		days = append(days, Count{Name: "2026-12-04"})
	}
	html, err := summaryHTML(Message{Title: "<b>", Summary: &Summary{Days: days}}, "https://gate.test/details", "https://gate.test/stop")
	require.NoError(t, err)
	for _, want := range []string{"&lt;b&gt;", "Highest: 2,000 on 2 December", `height="1"`, `height="120"`, `height="60"`, `/stop">Unsubscribe`} {
		assert.Contains(t, html, want)
	}

	html, err = summaryHTML(Message{Summary: &Summary{Days: days[3:]}}, "", "")
	require.NoError(t, err, "without downloads")
	assert.NotContains(t, html, "Chart", "without downloads")
}
