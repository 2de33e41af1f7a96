package notify

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
)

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
		w.failures = nil
		if step.fails != "" {
			w.fail(step.fails)
		}

		before := len(hook.received())
		s.roundWithDeliveries(t.Context(), seen)

		var messages []string
		for _, m := range hook.received()[before:] {
			messages = append(messages, fmt.Sprint(m["kind"], " ", m["origin"]))
		}
		got := strings.Join(messages, ", ")
		if got != step.want {
			t.Fatalf("at %s, while %q fails: got %q, want %q", w.now.Format(time.TimeOnly), step.fails, got, step.want)
		}
	}

	sub := s.Of("u-kim")[0]
	working := seen[sub.ID].workingSince
	assert.Len(t, sub.Failing, 1, "only ghcr.io should be failing")
	assert.Empty(t, sub.Recovered, "recovered origins; quay.io should be forgotten")
	assert.Empty(t, working, "working origins; quay.io should be forgotten")
}

func TestFailuresAndRecoveriesOfDomainsAreReportedOnce(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, OriginFailure, DomainFailure)
	seen := make(map[string]*progress)
	twoRounds := func(between time.Duration) {
		s.roundWithDeliveries(t.Context(), seen)
		w.now = w.now.Add(between)
		s.roundWithDeliveries(t.Context(), seen)
	}

	w.domains = []Failure{{Key: "get.acme.org", Since: w.now.Add(-time.Hour), Title: "get.acme.org is about to stop working.", Detail: "Fix the records."}}
	w.fail("get.acme.org") // also an origin
	twoRounds(0)
	wantFields(t, hook.wantRequests(t, 2)[1], object{"domain": "get.acme.org", "url": "https://gate.example.org/domains?owner=acme"})

	// Silent problems get no message, and are no recovery. The first domain is no longer served.
	w.domains = []Failure{{Key: "get.acme.org", Silent: true}, {Key: "new.acme.org", Silent: true}}
	twoRounds(workingFor)
	hook.wantRequests(t, 2)

	w.domains = nil
	twoRounds(workingFor)
	wantFields(t, hook.wantRequests(t, 3)[2], object{"kind": "domain-recovery", "title": "acme: the problem with get.acme.org is resolved."})
}

func TestOperatorsGetEachProblemOfTheClusterOnce(t *testing.T) {
	w, hook := newWorld(t), newWebhook(t)
	s := w.node()
	found := []Failure{{Key: "disk-low on eu2", Title: "The disk of eu2 is almost full."}}
	s.opts.Cluster = func(context.Context) ([]Failure, error) { return slices.Clone(found), nil }

	if err := s.Subscribe(t.Context(), byKim, kimsSubscription(Webhook, hook.URL, Kinds()...)); err == nil {
		t.Error("a user who is no operator has subscribed")
	}
	w.must(catalog.Op{User: &catalog.User{ID: "u-kim", Name: "kim", Operator: true}})
	w.subscribeTo(s, hook, OriginFailure, ClusterProblem)

	seen := make(map[string]*progress)
	after := func(pause time.Duration, want ...string) {
		t.Helper()
		w.now = w.now.Add(pause)
		s.roundWithDeliveries(t.Context(), seen)
		var got []string
		for _, m := range hook.received() {
			got = append(got, m["kind"].(string)+" "+m["problem"].(string))
		}
		if !slices.Equal(got, want) {
			t.Fatalf("the webhook's messages (kind, problem): got %q, want %q", got, want)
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

	w.must(catalog.Op{User: &catalog.User{ID: "u-kim", Name: "kim"}}) // no longer an operator
	found = []Failure{{Key: "no-leader", Since: w.now}}
	after(time.Hour, problem, over)
}
