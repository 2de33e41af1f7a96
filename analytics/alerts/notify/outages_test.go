package notify

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// operatorsHooks returns two webhooks of an operator with weekly summaries. Only the first follows the cluster.
func operatorsHooks(t *testing.T) (w *world, s *Service, following, other *webhook) {
	w, following, other = newWorld(t), newWebhook(t), newWebhook(t)
	s = w.node()
	s.opts.Cluster = func(context.Context) ([]Failure, error) { return nil, nil }

	w.must(catalog.Op{User: &catalog.User{ID: "u-kim", Name: "kim", Operator: true}})
	w.subscribeTo(s, following, WeeklySummary, ClusterProblem)
	w.subscribeTo(s, other, WeeklySummary)
	return w, s, following, other
}

func TestOperatorsAreToldOfAnOutageOnce(t *testing.T) {
	w, s, following, other := operatorsHooks(t)
	outages := []report.Span{
		{From: w.now.Add(-day), To: w.now.Add(-time.Hour)}, // before the subscription
		{From: w.now, To: w.now.Add(minOutage - time.Second)},
		{From: w.now.Add(time.Hour), To: w.now.Add(time.Hour + minOutage)},
	}
	s.opts.SettledOutages = func() []report.Span { return outages }

	for range 3 {
		w.now = w.now.Add(2 * time.Hour)
		w.round(s)
	}

	other.wantRequests(t, 0)
	wantFields(t, following.wantRequests(t, 1)[0], object{
		"kind":  "cluster-outage",
		"title": "The gateway was down from 16 December 2026, 13:00 UTC to 16 December 2026, 13:15 UTC.",
	})
}

func TestSummariesMentionDowntime(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, WeeklySummary)
	outage := report.Span{From: w.now, To: w.now.Add(80 * time.Hour)}
	s.opts.Outages = func() []report.Span { return []report.Span{outage} }

	for i, want := range []string{"week before. The gateway was down for 80 hours in this period. ", "down for 80 hours in the week before."} {
		w.now = w.now.Add(7 * day)
		w.round(s)
		got := hook.wantRequests(t, i+1)[i]["text"].(string)
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want it to contain %q", got, want)
		}
	}
}

func TestTheWeeklySummaryBeginsWithOpenProblems(t *testing.T) {
	for _, tt := range []struct {
		name  string
		found []Failure
		err   error
		want  string
	}{
		{name: "none", want: ""},
		{
			name:  "two",
			found: []Failure{{Title: "There is no backup."}, {Title: "eu2 is slow."}},
			want:  "Open problems:\nThere is no backup.\neu2 is slow.\n\n",
		},
		{name: "unknown", err: errors.New("not checked"), want: "Open problems:\n" + problemsUnknown + "\n\n"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			w, s, following, other := operatorsHooks(t)
			s.opts.Cluster = func(context.Context) ([]Failure, error) { return tt.found, tt.err }
			w.now = w.now.Add(7 * day)
			w.round(s)

			usual := other.wantRequests(t, 1)[0]["text"].(string)
			wantFields(t, following.wantRequests(t, 1)[0], object{"text": tt.want + usual})
		})
	}
}

func TestOpenProblemsComeFirstInHTML(t *testing.T) {
	m := Message{Text: "Open problems:\nThere is no backup.\n\n7 downloads.", Summary: &Summary{Problems: []string{"There is no backup."}}}
	html, err := summaryHTML(m, "", "")
	require.NoError(t, err)

	_, rest, _ := strings.Cut(html, "<b>Open problems:</b><br>There is no backup.</p>")
	assert.Contains(t, rest, `">7 downloads.</p>`, "the problems must come first, as lines, and then the count:\n%s", html)
}
