package notify

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
)

func TestTheWeeklySummary(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, usualKinds...)
	w.round(s)
	hook.wantRequests(t, 0) // the week isn't over

	w.now = time.Date(2026, 12, 21, 0, 0, 1, 0, time.UTC) // Monday
	w.round(s)
	w.round(s)

	m := hook.wantRequests(t, 1)[0]
	wantFields(t, m, object{
		"about": "acme",
		"title": "acme: 1,140 downloads last week",
		"text": "1,140 downloads from 14 December to 20 December 2026, after 1,070 in the week before. An average day (UTC) had 100 sources (steady).\n\n" +
			"Top packages:\npackage 1: 900\nunknown: 100",
		"created_at": "2026-12-21T00:00:01Z",
		"url":        "https://gate.example.org/?owner=acme&from=2026-12-14&to=2026-12-20&tz=UTC",
		"path":       nil,
	})
	wantJSON(t, m["summary"], `{
		"from": "2026-12-14", "to": "2026-12-20", "measure": "downloads", "download_sources_per_day": 100,
		"count": 1140, "previous": 1070, "change": "was 1,070", "sources_per_day": 100,
		"top": [{"name": "package 1", "count": 900}, {"name": "unknown", "count": 100}],
		"days": [
			{"name": "2026-12-14", "count": 100}, {"name": "2026-12-15", "count": 100}, {"name": "2026-12-16", "count": 100},
			{"name": "2026-12-17", "count": 100}, {"name": "2026-12-18", "count": 100}, {"name": "2026-12-19", "count": 100},
			{"name": "2026-12-20", "count": 100}
		]
	}`)

	weekBefore := w.asked[len(w.asked)-1]
	if weekBefore.To.Day() != 14 {
		t.Errorf("the week before ends at %v, want 14 December", weekBefore.To)
	}
}

func TestSummariesNameTheFirstCompaniesOfEachTab(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, WeeklySummary)
	w.companies = []report.Company{{Name: "A", Count: 9}, {Name: "B"}, {Name: "C"}, {Name: "D"}, {Name: "Gone", Domain: "gone.test", Stage: report.Quiet, Previous: 40}}
	w.round(s)
	w.now = time.Date(2026, 12, 21, 0, 0, 1, 0, time.UTC)
	w.round(s)

	m := hook.wantRequests(t, 1)[0]
	const want = "\n\nCompanies:\nAll: A, B, C and 2 more\nGone quiet: Gone"
	if !strings.HasSuffix(m["text"].(string), want) {
		t.Errorf("got %q, want it to end with %q", m["text"], want)
	}
	wantJSON(t, m["summary"].(object)["companies"], `[
		{"stage": "all", "count": 5, "first": [{"name": "A", "count": 9}, {"name": "B", "count": 0}, {"name": "C", "count": 0}]},
		{"stage": "quiet", "count": 1, "first": [{"name": "Gone", "count": 40, "domain": "gone.test"}]}
	]`)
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
		if len(hook.received()) != step.want {
			t.Fatalf("%s: got %d messages, want %d", step.day, len(hook.received()), step.want)
		}
	}

	m := hook.received()[0]
	wantFields(t, m, object{"title": "acme: 1,010 downloads in December"})

	const want = "1,010 downloads from 1 December to 31 December 2026, after 1,010 in the month before."
	if !strings.HasPrefix(m["text"].(string), want) {
		t.Errorf("got %q, want it to begin with %q", m["text"], want)
	}
}

func TestWeeksBeginOnMonday(t *testing.T) {
	for day, want := range map[string]string{
		"2026-12-20T23:59:59Z": "2026-12-14", "2026-12-21T00:00:00Z": "2026-12-21", "2027-01-01T05:00:00+14:00": "2026-12-28",
	} {
		at, err := time.Parse(time.RFC3339, day)
		require.NoError(t, err)

		got := weekOf(at).Format(time.DateOnly)
		if got != want {
			t.Errorf("%s: got %s, want %s", day, got, want)
		}
	}
}
