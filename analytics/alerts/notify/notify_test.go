package notify

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/emersion/go-smtp"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin"
)

// world is a cluster with the user kim, who is a member of acme.
type world struct {
	companies []report.Company // none is new or growing
	t         *testing.T
	store     *catalog.Store
	now       time.Time
	failures  []Failure
	domains   []Failure
	days      func(time.Time) int64 // downloads of a day
	parts     func(from time.Time) []report.Part
	changes   map[report.Dimension]report.Changes // nil: countries have changed
	asked     []report.Query                      // of all reports
	lacking   error                               // why reports are incomplete
	broken    error                               // of reports and failures
	refused   error                               // returned to duties, as after a change of leader
	mail      *Mail
}

// usualKinds are all kinds for people who aren't operators.
var usualKinds = slices.DeleteFunc(Kinds(), func(k Kind) bool { return k == ClusterProblem })

type plainSealer struct{}

func (plainSealer) Seal(_ *catalog.View, _ string, plain []byte) ([]byte, error) { return plain, nil }

func (plainSealer) Open(_ *catalog.View, _ string, sealed []byte) ([]byte, error) { return sealed, nil }

// Totals and Top are the statistics of every query: fewer downloads in earlier weeks.
func (w *world) Totals(_ context.Context, q report.Query) (report.Totals, error) {
	w.asked = append(w.asked, q)
	return report.Totals{Downloads: 1000 + 10*int64(q.From.Day()), Events: 1}, w.broken
}

func (w *world) Top(_ context.Context, _ report.Query, by report.Dimension, _ int) ([]report.Row, error) {
	return []report.Row{{Label: string(by) + " 1", Count: 900}, {Count: 100}}, nil
}

func (w *world) Series(_ context.Context, q report.Query, _ report.Bucket) (points []report.Point, err error) {
	for at := q.From; at.Before(q.To); at = at.Add(day) {
		points = append(points, report.Point{Time: at, Count: w.days(at)})
	}
	return points, nil
}

func (w *world) Changes(_ context.Context, q report.Query, from, to time.Time, _ []report.Dimension, _ int) (map[report.Dimension]report.Changes, error) {
	if q.Owner != "acme" || q.To.Sub(q.From) != day || q.From.Sub(from) != 7*day || to.Sub(from) != day {
		w.t.Errorf("%+v is compared with %v to %v, want a day of acme and the week before", q, from, to)
	}
	if w.changes != nil {
		return w.changes, nil
	}
	return map[report.Dimension]report.Changes{report.ByCountry: {
		Compared: true, Moved: []report.Change{{Row: report.Row{Key: "NL", Count: 1}, Before: 500}, {Row: report.Row{Key: "DE", Count: 900}, Before: 100}},
	}}, nil
}

func (w *world) Breakdown(_ context.Context, q report.Query, _ report.Dimension, _ int) ([]report.Part, error) {
	w.asked = append(w.asked, q)
	return w.parts(q.From), nil
}

func (*world) Installations(context.Context, report.Query, report.Bucket) (report.Installations, error) {
	return report.Installations{}, nil
}

func (w *world) Companies(_ context.Context, _ report.Query, list report.CompanyList) (found report.Companies, _ error) {
	found.Counts = report.CompanyCounts{All: int64(len(w.companies))}
	for _, c := range w.companies {
		if c.Stage == report.Quiet {
			found.Counts.Quiet++
		}
		if (list.Stage == report.AnyStage || list.Stage == c.Stage) && len(found.Results) < list.Limit {
			found.Results = append(found.Results, c)
		}
	}
	return found, nil
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, store: catalog.NewStore(), now: time.Date(2026, 12, 16, 12, 0, 0, 0, time.UTC)}
	w.days = func(time.Time) int64 { return 100 }
	w.parts = func(time.Time) []report.Part { return nil }
	w.must(
		catalog.Op{User: &catalog.User{ID: "u-kim", Name: "kim"}},
		catalog.Op{Organization: &catalog.Organization{ID: "o-acme", Name: "acme"}},
		catalog.Op{Membership: &catalog.Membership{ID: "m-kim", OrganizationID: "o-acme", UserID: "u-kim", Role: catalog.RoleOwner}},
		catalog.Op{User: &catalog.User{ID: "u-eve", Name: "eve"}},
	)
	return w
}

func (w *world) must(ops ...catalog.Op) {
	w.t.Helper()
	result, _ := w.store.Apply(catalog.NewCommand(w.now, catalog.Actor{Kind: "local", Operator: true}, ops...))
	if err := result.Err(); err != nil {
		w.t.Fatal(err)
	}
}

// node returns the service of one node.
func (w *world) node() *Service {
	propose := func(_ context.Context, cmd *catalog.Command) (catalog.Result, error) {
		result, _ := w.store.Apply(cmd)
		return result, nil
	}
	pool := origin.New(origin.Options{AllowPrivate: true})
	w.t.Cleanup(pool.CloseIdle)
	return New(Options{
		View: w.store.View, Propose: propose, Sealer: plainSealer{}, Actor: catalog.Actor{Kind: "node", Operator: true},
		ProposeAs: func(ctx context.Context, _ uint64, cmd *catalog.Command) (catalog.Result, error) {
			if w.refused != nil {
				return catalog.Result{}, w.refused
			}
			return propose(ctx, cmd)
		},
		Mail: w.mail, Transport: pool.Transport(), BaseURL: func() string { return "https://gate.example.org" }, Reports: w,
		Failures: func(context.Context) (FailuresOf, error) {
			return func(string, string) ([]Failure, error) { return w.failures, nil }, w.broken
		},
		Example:  func(string, string) Failure { return Failure{Title: "registry.example.org is down."} },
		Domains:  func(string, string) []Failure { return w.domains },
		Complete: func(context.Context) error { return w.lacking },
		Logger:   slog.New(slog.DiscardHandler), Now: func() time.Time { return w.now },
	})
}

func (w *world) round(s *Service) { s.round(w.t.Context(), 1, make(map[string]*progress)) }

func (w *world) subscribe(s *Service, channel Channel, address string) *Subscription {
	w.t.Helper()
	sub := &Subscription{UserID: "u-kim", OwnerID: "o-acme", Channel: channel, Address: address, Kinds: usualKinds}
	if err := s.Subscribe(w.t.Context(), sub); err != nil {
		w.t.Fatal(err)
	}
	return sub
}

func (w *world) subscribeTo(s *Service, hook *webhook, kinds ...Kind) {
	w.t.Helper()
	if err := s.Subscribe(w.t.Context(), &Subscription{UserID: "u-kim", OwnerID: "o-acme", Channel: Webhook, Address: hook.URL, Kinds: kinds}); err != nil {
		w.t.Fatal(err)
	}
}

// fail lets an origin fail for some minutes.
func (w *world) fail(host string) {
	w.failures = []Failure{{Key: host, Since: w.now.Add(-5 * time.Minute), Title: host + " has been unavailable.", Detail: "8 requests failed."}}
}

// webhook records the requests to it.
type webhook struct {
	*httptest.Server
	status int
	wait   string // Retry-After

	mu       sync.Mutex
	requests []map[string]any
}

func newWebhook(t *testing.T) *webhook {
	h := &webhook{status: http.StatusNoContent}
	h.Server = httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		h.mu.Lock()
		defer h.mu.Unlock()
		body := map[string]any{}
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			t.Error(err)
		}
		body["header"] = r.Header.Get("Webhook-Id")
		h.requests = append(h.requests, body)
		rw.Header().Set("Retry-After", h.wait)
		rw.Header().Set("Location", "/elsewhere")
		rw.WriteHeader(h.status)
	}))
	t.Cleanup(h.Close)
	return h
}

// setup returns a world, one of its nodes, and a webhook with kim's subscription to acme.
func setup(t *testing.T, channel Channel, kinds ...Kind) (*world, *Service, *webhook, *Subscription) {
	t.Helper()
	w, hook := newWorld(t), newWebhook(t)
	s, sub := w.node(), &Subscription{UserID: "u-kim", OwnerID: "o-acme", Channel: channel, Address: hook.URL, Kinds: kinds}
	if err := s.Subscribe(t.Context(), sub); err != nil {
		t.Fatal(err)
	}
	return w, s, hook, sub
}

func (h *webhook) received() []map[string]any {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.requests
}

// values returns a field of all requests.
func (h *webhook) values(field string) (list []string) {
	for _, m := range h.received() {
		list = append(list, fmt.Sprint(m[field]))
	}
	return list
}

func TestAMessageSurvivesTheLeaderAndKeepsItsID(t *testing.T) {
	w, hook := newWorld(t), newWebhook(t)
	first, second := w.node(), w.node()
	sub := w.subscribe(first, Webhook, hook.URL)
	w.fail("ghcr.io")
	hook.status = http.StatusServiceUnavailable
	w.round(first)
	if n := len(hook.received()); n != 1 {
		t.Fatalf("%d requests, want 1", n)
	}
	// The origin has recovered, but people are still told.
	w.failures, hook.status = nil, http.StatusOK
	w.refused = errors.New("not the leader")
	w.round(first) // delivers the message, but can't record it
	w.refused = nil
	w.round(second)
	w.round(second)
	list := hook.received()
	if len(list) != 3 {
		t.Fatalf("%d requests, want 3: %v", len(list), list)
	}
	for _, m := range list {
		if m["id"] == "" || m["id"] != list[0]["id"] || m["header"] != m["id"] || m["title"] != "acme: ghcr.io has been unavailable." {
			t.Errorf("got %v, want the message of %v", m, list[0])
		}
	}
	if got, err := second.Get("u-kim", sub.ID); err != nil || len(got.Pending) != 0 || got.Problem != "" {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestAnUnstoredMessageIsNotSent(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, usualKinds...)
	w.fail("ghcr.io")
	w.refused = errors.New("not the leader")
	w.round(s)
	if n := len(hook.received()); n != 0 {
		t.Fatalf("%d requests: the next leader would send the message with another ID", n)
	}
}

func TestFailuresAndRecoveriesOfOriginsAreReportedOnce(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, usualKinds...)
	seen := make(map[string]*progress)
	for _, step := range []struct {
		after time.Duration
		fails string
		want  string // new message
	}{
		{0, "ghcr.io", "origin-failure ghcr.io"},
		{time.Minute, "ghcr.io", ""},
		{time.Minute, "", ""},
		{5 * time.Minute, "ghcr.io", ""},
		{time.Minute, "", ""},
		{10 * time.Minute, "", "origin-recovery ghcr.io"},
		{time.Minute, "", ""},
		{time.Minute, "ghcr.io", ""}, // within an hour of the first failure
		{time.Hour, "ghcr.io", "origin-failure ghcr.io"},
		{time.Hour, "quay.io", "origin-failure quay.io"},
		{10 * time.Minute, "quay.io", "origin-recovery ghcr.io"},
		{time.Hour, "ghcr.io", "origin-failure ghcr.io"},
		{10*time.Minute - time.Second, "ghcr.io", ""},
		{time.Second, "ghcr.io", "origin-recovery quay.io"},
		{time.Minute, "ghcr.io", ""},
	} {
		w.now = w.now.Add(step.after)
		if w.failures = nil; step.fails != "" {
			w.fail(step.fails)
		}
		before := len(hook.received())
		s.round(t.Context(), 1, seen)
		var got []string
		for _, m := range hook.received()[before:] {
			got = append(got, fmt.Sprint(m["kind"], " ", m["origin"]))
		}
		if got := strings.Join(got, ", "); got != step.want {
			t.Fatalf("got %q after %v of %q, want %q", got, step.after, step.fails, step.want)
		}
	}
	if sub := s.Of("u-kim")[0]; len(sub.Failing) != 1 || len(sub.Recovered)+len(seen[sub.ID].workingSince) > 0 {
		t.Errorf("quay.io isn't forgotten: failing %v, recovered %v, works %v", sub.Failing, sub.Recovered, seen[sub.ID].workingSince)
	}
}

func TestTheWeeklySummary(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, usualKinds...)
	w.round(s)
	if n := len(hook.received()); n != 0 {
		t.Fatalf("%d messages before the week is over", n)
	}
	w.now = time.Date(2026, 12, 21, 0, 0, 1, 0, time.UTC) // Monday
	w.round(s)
	w.round(s)
	list := hook.received()
	if len(list) != 1 {
		t.Fatalf("%d messages, want 1", len(list))
	}
	const text = "1,140 downloads from 14 December to 20 December 2026, 7% more than in the week before (1,070). An average day (UTC) had 100 sources (steady).\n\n" +
		"Top packages:\npackage 1: 900\nunknown: 100"
	if m := list[0]; m["title"] != "acme: 1,140 downloads last week" || m["text"] != text || m["url"] != "https://gate.example.org/?owner=acme" {
		t.Errorf("got %v", m)
	}
	const summary = "map[change:up 7%% count:1140 days:[%s] from:2026-12-14 measure:downloads previous:1070 sources_per_day:100 to:2026-12-20 top:[map[count:900 name:package 1] map[count:100 name:unknown]]]"
	var days []string
	for i := range 7 {
		days = append(days, fmt.Sprintf("map[count:100 name:2026-12-%d]", 14+i))
	}
	got := fmt.Sprintln(list[0]["summary"], list[0]["about"], list[0]["created_at"], list[0]["path"])
	if want := fmt.Sprintf(summary+" acme 2026-12-21T00:00:01Z <nil>\n", strings.Join(days, " ")); got != want {
		t.Errorf("got  %swant %s", got, want)
	}
	if q := w.asked[len(w.asked)-1]; q.To.Day() != 14 {
		t.Errorf("the week before ends at %v", q.To)
	}
}

func TestSummariesNameTheFirstCompaniesOfEachTab(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, WeeklySummary)
	w.companies = []report.Company{{Name: "A", Count: 9}, {Name: "B"}, {Name: "C"}, {Name: "D"}, {Name: "Gone", Domain: "gone.test", Stage: report.Quiet, Previous: 40}}
	w.round(s)
	w.now = time.Date(2026, 12, 21, 0, 0, 1, 0, time.UTC)
	w.round(s)

	m := hook.received()[0]
	if want := "\n\nCompanies:\nAll: A, B, C and 2 more\nGone quiet: Gone"; !strings.HasSuffix(m["text"].(string), want) {
		t.Errorf("got %q, want it to end with %q", m["text"], want)
	}
	if want := "map[count:1 first:[map[count:40 domain:gone.test name:Gone]] stage:quiet]"; !strings.Contains(fmt.Sprint(m["summary"]), want) {
		t.Errorf("got %v, want %s", m["summary"], want)
	}
}

func TestTheMonthlySummary(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, MonthlySummary)
	for _, step := range []struct {
		day  time.Time
		want int // messages so far
	}{
		{time.Date(2026, 12, 31, 23, 59, 0, 0, time.UTC), 0},
		{time.Date(2027, 1, 1, 0, 0, 1, 0, time.UTC), 1},
		{time.Date(2027, 1, 31, 0, 0, 0, 0, time.UTC), 1},
	} {
		w.now = step.day
		w.round(s)
		if n := len(hook.received()); n != step.want {
			t.Fatalf("%s: %d messages, want %d", step.day, n, step.want)
		}
	}
	m := hook.received()[0]
	if m["title"] != "acme: 1,010 downloads in December" || !strings.HasPrefix(m["text"].(string), "1,010 downloads from 1 December to 31 December 2026, 3% fewer per day than in the month before (1,010).") {
		t.Errorf("got %v", m)
	}
}

func TestUsualDownloads(t *testing.T) {
	for name, c := range map[string]struct {
		n       int64
		earlier []int64
		median  int64
		ok      bool
	}{
		"as ever":                       {110, []int64{100, 90, 110, 100, 95, 105, 100, 100}, 100, true},
		"a spike":                       {300, []int64{100, 90, 110, 100, 95, 105, 100, 100}, 100, false},
		"a drop":                        {20, []int64{100, 90, 110, 100, 95, 105, 100, 100}, 100, false},
		"nothing":                       {0, []int64{100, 90, 110, 100, 95, 105, 100, 100}, 100, false},
		"small numbers":                 {30, []int64{3, 1, 0, 4, 2, 2, 5, 1}, 2, true},
		"a spike after one spike":       {300, []int64{100, 900, 110, 100, 95, 105, 100, 100}, 100, false},
		"a drop after one outage":       {0, []int64{100, 0, 110, 100, 95, 105, 100, 100}, 100, false},
		"numbers that always vary":      {700, []int64{20, 900, 30, 800, 25, 20, 40, 30}, 30, true},
		"a package that is a week old":  {900, []int64{10, 0, 0, 0, 0, 0, 0, 0}, 0, true},
		"a package that is a month old": {900, []int64{100, 90, 110, 100, 0, 0, 0, 0}, 100, false},
		"twice as many":                 {200, []int64{100, 100, 100, 100}, 100, false},
		"almost twice as many":          {199, []int64{100, 100, 100, 100}, 100, true},
		"half as many":                  {50, []int64{100, 100, 100, 100}, 100, false},
		"almost half as many":           {101, []int64{200, 200, 200, 200}, 200, true},
		"fifty more":                    {60, []int64{10, 10, 10, 10}, 10, false},
		"fewer than fifty less":         {0, []int64{49, 49, 49, 49}, 49, true},
		"a package of three weeks":      {900, []int64{100, 100, 100, 0}, 0, true},
		"no downloads before":           {900, []int64{0, 0, 0, 0}, 0, true},
		"a drop after two outages":      {0, []int64{100, 0, 0, 100, 100}, 100, true},
		"steady growth":                 {200, []int64{180, 160, 150, 130, 120, 110, 100, 90}, 125, true},
	} {
		if median, ok := compareWithMedian(c.n, c.earlier); median != c.median || ok != c.ok {
			t.Errorf("%s: %d, %v; want %d, %v", name, median, ok, c.median, c.ok)
		}
	}
}

func TestUnusualDownloadsAreReportedOnce(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, UnusualDownloads)
	begin := time.Date(2026, 12, 21, 0, 0, 0, 0, time.UTC) // Monday
	w.days = func(at time.Time) int64 {
		switch {
		case at.Weekday() == time.Sunday || at.Weekday() == time.Saturday:
			return 100
		case !at.Before(begin):
			return 4000 // from now on
		}
		return 1000
	}
	for range 40 {
		w.now = w.now.Add(day)
		w.round(s)
	}
	list := hook.received()
	if len(list) != 1 {
		t.Fatalf("%d messages, want 1: %v", len(list), list)
	}
	const text = "4,000 downloads on Monday, 21 December 2026. Typical for a Monday: 1,000.\n\nBiggest changes since the week before:\nGermany: 900 instead of 100"
	if m := list[0]; m["title"] != "acme: 300% more downloads than usual" || m["text"] != text {
		t.Errorf("got %v", m)
	}
	// A drop is news even right after a spike, and another spike after a week.
	today := w.now.AddDate(0, 0, 1).Truncate(day)
	unusual := map[time.Time]int64{today: 900, today.Add(day): 10, today.Add(7 * day): 900, today.Add(15 * day): 300}
	w.days = func(at time.Time) int64 { return cmp.Or(unusual[at], 100) }
	for range 20 {
		w.now = w.now.Add(day)
		w.round(s)
	}
	if got, want := hook.values("title")[1:], []string{
		"acme: 800% more downloads than usual", "acme: 90% fewer downloads than usual", "acme: 200% more downloads than usual",
	}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestWhatExplainsUnusualDownloads(t *testing.T) {
	w := newWorld(t)
	moved := func(compared bool, count int64, keys ...string) (c report.Changes) {
		for _, key := range keys {
			c.Moved = append(c.Moved, report.Change{Row: report.Row{Key: key, Count: count}, Before: 10})
		}
		c.Compared = compared
		return c
	}
	w.changes = map[report.Dimension]report.Changes{
		report.ByPackage: moved(true, 110, "rocket"), report.ByVersion: moved(true, 110, "", report.Others, "2.1", "2.2"),
		report.ByCountry: moved(false, 110, "DE"), report.ByClient: moved(true, 30, "x"), report.ByCompany: moved(true, 29, "ACME"),
	}
	for id, want := range map[string]string{"": "[{rocket 110 10} {client x 30 10}]", "p": "[{version 2.1 110 10} {client x 30 10}]"} {
		if got, err := w.node().explainDifference(t.Context(), subject{owner: "acme", packageID: id}, w.now, 100); err != nil || fmt.Sprint(got) != want {
			t.Errorf("package %q: got %v, %v; want %s", id, got, err, want)
		}
	}
}

func TestNewCompanies(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, NewCompany)
	w.parts = func(from time.Time) []report.Part {
		if from.IsZero() { // ever before
			return []report.Part{{Key: "ACME", Downloads: 9}, {Key: "Globex", Views: 2}}
		}
		return []report.Part{{Key: "ACME", Downloads: 30}, {Key: "Globex", Downloads: 20}, {Key: "Example", Downloads: 10}, {Key: "Visitor", Views: 1}}
	}
	since := w.now.Truncate(day)
	w.now = w.now.Add(3 * day) // no node has been the leader meanwhile
	w.round(s)
	w.round(s)
	if q := w.asked; len(q) != 2 || !q[0].From.Equal(since) || !q[0].To.Equal(since.Add(3*day)) || !q[1].To.Equal(since) {
		t.Errorf("asked for %+v", q)
	}
	list := hook.received()
	if len(list) != 1 || list[0]["title"] != "acme: first downloads by Globex and 1 other company" || list[0]["text"] != "Globex: 20\nExample: 10" {
		t.Errorf("got %v", list)
	}

	// Both queries keep the filters of a segment, and events count instead of downloads.
	for events, want := range map[bool]int{false: 0, true: 1} {
		w.asked, w.parts = nil, func(from time.Time) []report.Part {
			if from.IsZero() {
				return []report.Part{{Key: "ACME", Downloads: 9}}
			}
			return []report.Part{{Key: "ACME", Downloads: 1, Events: 2}}
		}
		got, err := s.checkCompanies(t.Context(), subject{filters: "country=DE", events: events}, since)
		filters := fmt.Sprint(w.asked[0].Filters, w.asked[1].Filters)
		if err != nil || len(got) != want || filters != "[{country [DE] false } {company [] true }] [{country [DE] false } {company [ACME] false }]" {
			t.Errorf("events %t: got %+v, %v, with the filters %s", events, got, err, filters)
		}
	}
	if m := s.newCompanies(subject{}, make([]Count, 12)); strings.Count(m.Text, "\n") != 10 || !strings.HasSuffix(m.Text, "\nand 2 more") || len(m.Companies) != 12 {
		t.Errorf("12 companies: got %+v", m)
	}
}

func TestFailuresAndRecoveriesOfDomainsAreReportedOnce(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, OriginFailure, DomainFailure)
	w.domains = []Failure{{Key: "get.acme.org", Since: w.now.Add(-time.Hour), Title: "get.acme.org is about to stop working.", Detail: "Fix the records."}}
	w.fail("get.acme.org") // also an origin
	seen := make(map[string]*progress)
	s.round(t.Context(), 1, seen)
	s.round(t.Context(), 1, seen)
	list := hook.received()
	if len(list) != 2 || list[1]["domain"] != "get.acme.org" || list[1]["url"] != "https://gate.example.org/domains?owner=acme" {
		t.Errorf("got %v", list)
	}
	w.domains = []Failure{{Key: "get.acme.org", Silent: true}, {Key: "new.acme.org", Silent: true}} // the first is no longer served
	s.round(t.Context(), 1, seen)
	w.now = w.now.Add(workingFor)
	if s.round(t.Context(), 1, seen); len(hook.received()) != 2 {
		t.Errorf("silent problems: got %v, want no new message", hook.received())
	}
	w.domains = nil
	s.round(t.Context(), 1, seen)
	w.now = w.now.Add(workingFor)
	s.round(t.Context(), 1, seen)
	list = hook.received()
	if len(list) != 3 || list[2]["kind"] != "domain-recovery" || list[2]["title"] != "acme: the problem with get.acme.org is resolved." {
		t.Errorf("got %v", list)
	}
}

func TestOperatorsGetEachProblemOfTheClusterOnce(t *testing.T) {
	w, hook := newWorld(t), newWebhook(t)
	s, found := w.node(), []Failure{{Key: "disk-low on eu2", Title: "The disk of eu2 is almost full."}}
	s.opts.Cluster = func(context.Context) ([]Failure, error) { return slices.Clone(found), nil }
	if err := s.Subscribe(t.Context(), &Subscription{UserID: "u-kim", OwnerID: "o-acme", Channel: Webhook, Address: hook.URL, Kinds: Kinds()}); err == nil {
		t.Error("a user who is no operator has subscribed")
	}
	w.must(catalog.Op{User: &catalog.User{ID: "u-kim", Name: "kim", Operator: true}})
	w.subscribeTo(s, hook, OriginFailure, ClusterProblem)
	seen := make(map[string]*progress)
	after := func(pause time.Duration, want ...string) {
		t.Helper()
		w.now = w.now.Add(pause)
		s.round(t.Context(), 1, seen)
		var got []string
		for _, m := range hook.received() {
			got = append(got, m["kind"].(string)+" "+m["problem"].(string))
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	const problem, over = "cluster-problem disk-low on eu2", "cluster-recovery disk-low on eu2"
	after(0)
	after(failingFor, problem)
	clear(seen) // another leader
	after(time.Hour, problem)
	after(time.Hour, problem)
	found = nil
	after(0, problem)
	after(workingFor, problem, over)
	w.must(catalog.Op{User: &catalog.User{ID: "u-kim", Name: "kim"}})
	found = []Failure{{Key: "no-leader", Since: w.now}}
	after(time.Hour, problem, over)
}

func TestWhoLosesAccessGetsNoMoreMessages(t *testing.T) {
	w, s, hook, sub := setup(t, Webhook, usualKinds...)
	w.must(catalog.Op{Membership: &catalog.Membership{ID: "m-eve", OrganizationID: "o-acme", UserID: "u-eve", Role: catalog.RoleOwner}})
	w.must(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindMembership, ID: "m-kim"}})
	w.fail("ghcr.io")
	w.round(s)
	if n := len(hook.received()); n != 0 {
		t.Errorf("%d messages", n)
	}
	if _, err := s.Get("u-kim", sub.ID); !errors.Is(err, ErrNotFound) {
		t.Errorf("the subscription is still there: %v", err)
	}
	var mistake *Mistake
	if err := s.Subscribe(t.Context(), &Subscription{UserID: "u-kim", OwnerID: "o-acme", Channel: Webhook, Address: hook.URL, Kinds: usualKinds}); !errors.As(err, &mistake) || mistake.Field != "about" {
		t.Errorf("a new subscription: %v", err)
	}
}

func TestUnsubscribingByTheLinkOfAMessage(t *testing.T) {
	_, s, hook, sub := setup(t, Webhook, usualKinds...)
	if err := s.Test(t.Context(), "u-kim", sub.ID); err != nil {
		t.Fatal(err)
	}
	_, secret, _ := strings.Cut(hook.received()[0]["unsubscribe_url"].(string), "?secret=")
	for _, wrong := range []string{"", secret + "x", strings.ToLower(secret), "u-kim." + sub.ID + "."} {
		if _, err := s.BySecret(wrong); !errors.Is(err, ErrNotFound) {
			t.Errorf("%q: %v", wrong, err)
		}
	}
	got, err := s.BySecret(secret)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Unsubscribe(t.Context(), "u-eve", got.ID); err != nil || len(s.Of("u-kim")) != 1 || !errors.Is(s.Test(t.Context(), "u-eve", got.ID), ErrNotFound) {
		t.Errorf("another user can use the subscription: %v", err)
	}
	if err := s.Unsubscribe(t.Context(), got.UserID, got.ID); err != nil {
		t.Fatal(err)
	}
	if list := s.Of("u-kim"); len(list) != 0 {
		t.Errorf("%v", list)
	}
}

func TestWebhooksOnPrivateAddressesAreRefused(t *testing.T) {
	w, hook := newWorld(t), newWebhook(t)
	s := w.node()
	sub := w.subscribe(s, Slack, hook.URL+"/s3cret")
	s.client.Transport = origin.New(origin.Options{}).Transport()
	err := s.Test(t.Context(), "u-kim", sub.ID)
	if err == nil || !strings.Contains(err.Error(), "--allow-private-origins") || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("%v", err)
	}
	if n := len(hook.received()); n != 0 {
		t.Errorf("%d requests", n)
	}
}

func TestOnlyDiscordTurnsAWebhookOffWith404(t *testing.T) {
	for channel, stays := range map[Channel]bool{Discord: false, Webhook: true} {
		w, s, hook, sub := setup(t, channel, usualKinds...)
		hook.status = http.StatusNotFound
		w.fail("ghcr.io")
		w.now = w.now.Add(time.Hour)
		w.round(s)
		if got, err := s.Get("u-kim", sub.ID); err != nil || got.Confirmed != stays || got.Problem == "" {
			t.Errorf("%s: got %+v, %v; want a problem, and confirmed %v", channel, got, err, stays)
		}
	}
}

func TestGoneWebhookIsTurnedOffUntilATestMessageArrives(t *testing.T) {
	w, s, hook, sub := setup(t, Webhook, usualKinds...)
	next := func(host string, want int) {
		t.Helper()
		w.fail(host)
		w.now = w.now.Add(time.Hour)
		w.round(s)
		if n := len(hook.received()); n != want {
			t.Fatalf("%d requests, want %d", n, want)
		}
	}
	hook.status = http.StatusGone
	next("ghcr.io", 1)
	next("quay.io", 1)
	if got, err := s.Get("u-kim", sub.ID); err != nil || got.Confirmed || !strings.Contains(got.Problem, "410 Gone") {
		t.Errorf("%+v, %v", got, err)
	}
	if err := s.Test(t.Context(), "u-kim", sub.ID); err == nil {
		t.Error("a refused test message was reported as delivered")
	}
	next("docker.io", 2)
	hook.status = http.StatusOK
	if err := s.Test(t.Context(), "u-kim", sub.ID); err != nil {
		t.Fatal(err)
	}
	next("gcr.io", 4)
	if got, err := s.Get("u-kim", sub.ID); err != nil || !got.Confirmed || got.Problem != "" || hook.received()[2]["kind"] != "test" {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestTestMessagesAreLimited(t *testing.T) {
	w, s, _, sub := setup(t, Discord, usualKinds...)
	for range maxTestsPerHour {
		if err := s.Test(t.Context(), "u-kim", sub.ID); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Test(t.Context(), "u-kim", sub.ID); !errors.Is(err, ErrTooMany) {
		t.Errorf("%v", err)
	}
	if err := s.sendTestOrConfirmation(t.Context(), &Subscription{UserID: "u-eve", OwnerID: "u-eve", Channel: Discord, Address: sub.Address}); err != nil {
		t.Errorf("another user: %v", err)
	}
	for _, want := range []error{ErrTooMany, nil} {
		w.now = w.now.Add(59 * time.Minute)
		if err := s.Test(t.Context(), "u-kim", sub.ID); !errors.Is(err, want) {
			t.Errorf("at %v: %v, want %v", w.now, err, want)
		}
	}
}

// mailbox is a mail server that keeps all messages.
type mailbox struct {
	mu       sync.Mutex
	messages []*mail.Message
	bodies   []string
}

func (b *mailbox) Logout() error { return nil }

func (b *mailbox) Rcpt(to string, _ *smtp.RcptOptions) error {
	if strings.HasPrefix(to, "nobody@") {
		return &smtp.SMTPError{Code: 550, EnhancedCode: smtp.EnhancedCode{5, 1, 1}, Message: "no such mailbox"}
	}
	return nil
}

func (b *mailbox) Data(r io.Reader) error {
	m, err := mail.ReadMessage(r)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(m.Body)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.messages, b.bodies = append(b.messages, m), append(b.bodies, strings.ReplaceAll(string(body), "=\r\n", ""))
	return err
}

// received returns the headers and bodies of all messages.
func (b *mailbox) received() (headers []mail.Header, bodies []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range b.messages {
		headers = append(headers, m.Header)
	}
	return headers, b.bodies
}

func TestAnAddressIsConfirmedBeforeItGetsMail(t *testing.T) {
	w, server := newWorld(t), &mailServer{}
	box := &server.box
	w.mail = server.start(t, false)
	s := w.node()

	var undelivered *DeliveryError
	err := s.Subscribe(t.Context(), &Subscription{UserID: "u-kim", OwnerID: "o-acme", Channel: Email, Address: "nobody@example.org", Kinds: usualKinds})
	if !errors.As(err, &undelivered) || !strings.Contains(err.Error(), "no such mailbox") || len(s.Of("u-kim")) != 0 {
		t.Fatalf("a mailbox that doesn't exist: %v", err)
	}
	sub := w.subscribe(s, Email, "kim@example.org")
	if err := s.Test(t.Context(), "u-kim", sub.ID); err != nil { // it asks again, and confirms nothing
		t.Fatal(err)
	}
	w.fail("ghcr.io")
	w.round(s)
	headers, bodies := box.received()
	if len(headers) != 2 || headers[0].Get("Subject") != "Confirm notifications about acme" {
		t.Fatalf("%v", headers)
	}
	_, secret, _ := strings.Cut(bodies[0], "/notifications/confirm?secret=3D")
	secret, _, _ = strings.Cut(secret, "\r\n")
	found, err := s.BySecret(secret)
	if err != nil {
		t.Fatalf("%v in %s", err, bodies[0])
	}
	if err := s.Confirm(t.Context(), found); err != nil {
		t.Fatal(err)
	}
	w.round(s)
	if headers, _ = box.received(); len(headers) != 3 {
		t.Fatalf("%d messages, want 3", len(headers))
	}
	h := headers[2]
	if date, _ := h.Date(); !date.Equal(w.now) || h.Get("Auto-Submitted") != "auto-generated" || h.Get("From") != "<downloads@example.org>" || headers[0].Get("List-Unsubscribe") != "" {
		t.Errorf("got %v after the confirmation %v", h, headers[0])
	}
	link := "<https://gate.example.org/notifications/unsubscribe?secret=u-kim." + sub.ID + "." + sub.Key + ">"
	if h.Get("List-Unsubscribe") != link || h.Get("List-Unsubscribe-Post") != "List-Unsubscribe=One-Click" || !strings.HasSuffix(h.Get("Message-ID"), "@example.org>") {
		t.Errorf("%v", h)
	}

	w.now = time.Date(2026, 12, 21, 0, 0, 1, 0, time.UTC) // Monday
	w.round(s)
	headers, bodies = box.received()
	body := bodies[len(bodies)-1]
	if !strings.HasPrefix(headers[len(headers)-1].Get("Content-Type"), "multipart/alternative") ||
		!strings.Contains(body, "\r\nTop packages:\r\n") || strings.Count(body, "bgcolor") != 7 {
		t.Errorf("the summary has no text, or no bar for each day: %s", body)
	}
}

func TestWeeksBeginOnMonday(t *testing.T) {
	for day, want := range map[string]string{
		"2026-12-20T23:59:59Z": "2026-12-14", "2026-12-21T00:00:00Z": "2026-12-21", "2027-01-01T05:00:00+14:00": "2026-12-28",
	} {
		at, err := time.Parse(time.RFC3339, day)
		if err != nil {
			t.Fatal(err)
		}
		if got := weekOf(at).Format(time.DateOnly); got != want {
			t.Errorf("%s: %s, want %s", day, got, want)
		}
	}
}

// Each release reads the prefixes that it knows, and drops unknown fields.
func TestAnOlderLeaderFindsNoSubscriptionThatItWouldDamage(t *testing.T) {
	for sub, want := range map[*Subscription]string{
		{Kinds: []Kind{OriginFailure, WeeklySummary}}:       "notifications/",
		{Kinds: []Kind{WeeklySummary, NewCompany}}:          "notifications-2/",
		{Kinds: []Kind{WeeklySummary}, SegmentID: "s"}:      "notifications-2/",
		{Kinds: []Kind{WeeklySummary}, SigningKey: "whsec"}: "notifications-3/",
		{Automatic: true}: "notifications-4/",
		{Kinds: []Kind{ClusterProblem}, SigningKey: "whsec"}: "notifications-5/",
	} {
		if sub.UserID, sub.ID = "user", "id"; sub.secretName() != want+"user/id" {
			t.Errorf("%+v is stored as %s, want %s", sub, sub.secretName(), want)
		}
	}
}

func (w *world) disable(userID string, disabled bool) {
	w.t.Helper()
	w.must(catalog.Op{Login: &catalog.Login{ID: userID, Disabled: disabled}})
}

func TestDisabledUsersGetNoMessages(t *testing.T) {
	w, s, hook, sub := setup(t, Webhook, usualKinds...)
	hook.status = http.StatusBadGateway
	w.fail("quay.io")
	w.round(s) // this message is pending
	before := len(hook.received())
	w.disable("u-kim", true)
	hook.status = http.StatusOK
	w.now = w.now.Add(time.Hour)
	w.fail("ghcr.io")
	w.round(s)
	if err := s.Test(t.Context(), "u-kim", sub.ID); !errors.Is(err, errDisabled) {
		t.Errorf("test message: got %v, want %v", err, errDisabled)
	}
	if err := s.Subscribe(t.Context(), &Subscription{UserID: "u-kim", OwnerID: "o-acme", Channel: Webhook, Address: hook.URL, Kinds: usualKinds}); !errors.Is(err, errDisabled) {
		t.Errorf("new subscription: got %v, want %v", err, errDisabled)
	}
	if got := hook.received()[before:]; len(got) != 0 {
		t.Errorf("the disabled user got %v", got)
	}

	w.disable("u-kim", false)
	w.round(s)
	if got := hook.received()[before:]; len(got) != 1 || got[0]["origin"] != "ghcr.io" {
		t.Errorf("the enabled user got %v, want one message about ghcr.io", got)
	}
}

// A slow recipient must not get what is pending after the user was disabled, or lost access.
func TestDeliveryStopsWhenTheUserIsDisabled(t *testing.T) {
	for name, op := range map[string]catalog.Op{
		"disabled": {Login: &catalog.Login{ID: "u-kim", Disabled: true}},
		"removed":  {Delete: &catalog.Ref{Kind: catalog.KindMembership, ID: "m-kim"}},
	} {
		w := newWorld(t)
		w.must(catalog.Op{Membership: &catalog.Membership{ID: "m-eve", OrganizationID: "o-acme", UserID: "u-eve", Role: catalog.RoleOwner}})
		s := w.node()
		var requests atomic.Int32
		hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
			if requests.Add(1) == 1 {
				w.must(op)
			}
		}))
		t.Cleanup(hook.Close)
		w.subscribe(s, Webhook, hook.URL)
		w.failures = []Failure{{Key: "quay.io", Since: w.now.Add(-time.Hour)}, {Key: "ghcr.io", Since: w.now.Add(-time.Hour)}}
		w.round(s)
		w.round(s)
		if n := requests.Load(); n != 1 {
			t.Errorf("%s: %d messages were sent, want 1", name, n)
		}
	}
}

func TestSubscriptionFollowsPackagesToTheOrganization(t *testing.T) {
	w, hook := newWorld(t), newWebhook(t)
	s := w.node()
	subscribe := func() *Subscription {
		t.Helper()
		sub := &Subscription{UserID: "u-eve", OwnerID: "u-eve", Channel: Webhook, Address: hook.URL, Kinds: []Kind{OriginFailure}}
		if err := s.Subscribe(t.Context(), sub); err != nil {
			t.Fatal(err)
		}
		return sub
	}
	about := func(sub *Subscription) string {
		t.Helper()
		stored, err := s.Get("u-eve", sub.ID)
		if err != nil {
			t.Fatal(err)
		}
		return s.About(stored)
	}
	convert := func(name, organization string) {
		t.Helper()
		w.must(catalog.Op{Convert: &catalog.Conversion{UserID: "u-eve", NewName: name, OrganizationID: organization, MembershipID: organization}})
		w.now = w.now.Add(time.Minute)
	}
	first := subscribe()
	w.must( // an organization that eve creates is no conversion
		catalog.Op{Organization: &catalog.Organization{ID: "o-club", Name: "club"}},
		catalog.Op{Membership: &catalog.Membership{ID: "m-club", OrganizationID: "o-club", UserID: "u-eve", Role: catalog.RoleOwner}},
	)
	if got := about(first); got != "eve" {
		t.Errorf("before the conversion, the subscription is about %q", got)
	}
	convert("eve-b", "o-eve")
	second := subscribe()
	convert("eve-c", "o-eve-b")
	third := subscribe()
	for range 2 { // before and after the leader has stored the new owners
		for sub, want := range map[*Subscription]string{first: "eve", second: "eve-b", third: "eve-c"} {
			if got := about(sub); got != want {
				t.Errorf("the subscription is about %q, want %q", got, want)
			}
		}
		w.round(s)
	}
	if stored, err := s.Get("u-eve", first.ID); err != nil || stored.OwnerID != "o-eve" {
		t.Errorf("the stored owner is %q, want o-eve; %v", stored.OwnerID, err)
	}
	w.must(catalog.Op{Membership: &catalog.Membership{ID: "m-kim-eve", OrganizationID: "o-eve", UserID: "u-kim", Role: catalog.RoleOwner}})
	if list := s.Of("u-kim"); len(list) != 0 {
		t.Errorf("another owner sees %v", list)
	}
	w.must(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindMembership, ID: "o-eve"}})
	w.round(s)
	if _, err := s.Get("u-eve", first.ID); !errors.Is(err, ErrNotFound) {
		t.Errorf("after eve left the organization, the subscription is still there: %v", err)
	}
}

func TestRefusedMessageDoesNotBlockLaterOnes(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, OriginFailure)
	hook.status = http.StatusBadRequest
	w.fail("quay.io")
	w.round(s)
	w.now = w.now.Add(maxAge)
	w.round(s)
	if n := len(s.Of("u-kim")[0].Pending); n != 1 {
		t.Fatalf("%d messages are pending after %s, want 1", n, maxAge)
	}
	w.now = w.now.Add(time.Second)
	w.round(s)
	if sub := s.Of("u-kim")[0]; len(sub.Pending) != 0 || sub.Problem == "" {
		t.Errorf("%d messages are pending, problem %q; want none, and the reason", len(sub.Pending), sub.Problem)
	}
}
