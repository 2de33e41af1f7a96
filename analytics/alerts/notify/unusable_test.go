package notify

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// watched is a cluster with a problem, whose operator eve has a webhook for that. She is no member of acme.
type watched struct {
	*world
	leader *Service
	hook   *webhook
	sub    *Subscription
}

func newWatched(t *testing.T) *watched {
	w := &watched{world: newWorld(t), hook: newWebhook(t)}
	w.leader = w.node()
	w.leader.opts.Cluster = func(context.Context) ([]Failure, error) { return w.failures, nil }
	w.fail("disk-low")

	w.setOperator("kim", true)
	w.setOperator("eve", true)
	w.sub = kimsSubscription(Webhook, w.hook.URL, ClusterProblem)
	w.sub.UserID = "u-eve"
	w.mustSubscribe(w.leader, w.sub)
	return w
}

func (w *watched) setOperator(name string, isOperator bool) {
	w.must(catalog.Op{User: &catalog.User{ID: "u-" + name, Name: name, Operator: isOperator}})
}

func (w *watched) makeMail(isConfirmed bool) {
	sub := w.stored(w.leader, w.sub)
	sub.Channel, sub.Confirmed = Email, isConfirmed
	w.leader.store(w.t.Context(), 1, sub)
}

func TestTheLeaderKnowsSinceWhenNobodyIsTold(t *testing.T) {
	for want, change := range map[string]func(*watched){
		"wasn’t delivered":      func(w *watched) { w.hook.status = http.StatusBadGateway },
		"is gone":               func(w *watched) { w.hook.status = http.StatusGone },
		"is disabled":           func(w *watched) { w.disable("u-eve", true) },
		"no longer an operator": func(w *watched) { w.setOperator("eve", false) },
		"paused or not set":     func(w *watched) { w.makeMail(true) },
	} {
		t.Run(want, func(t *testing.T) {
			w := newWatched(t)
			began := w.now
			change(w)
			for range 3 {
				w.round(w.leader)
				w.now = w.now.Add(maxAge)
			}

			since, reasons := w.leader.Unusable()
			if !since.Equal(began) {
				t.Errorf("time since which the subscriptions are unusable: got %v, want %v", since, began)
			}
			assert.Contains(t, strings.Join(reasons, ""), want, "reasons")
		})
	}
}

func TestWhatEndsTheTimeWithoutUsableNotifications(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()

	for name, change := range map[string]func(*watched){
		"a delivered message":         func(w *watched) { w.round(w.leader) },
		"a test on another node":      func(w *watched) { require.NoError(w.t, w.node().Test(t.Context(), byKim, "u-eve", w.sub.ID)) },
		"no notification":             func(w *watched) { require.NoError(w.t, w.node().Unsubscribe(t.Context(), byKim, "u-eve", w.sub.ID)) },
		"only an unconfirmed address": func(w *watched) { w.makeMail(false) },
		"another address":             func(w *watched) { w.subscribeTo(w.leader, newWebhook(w.t), ClusterProblem) },
		"the end of the term":         func(w *watched) { _ = w.leader.Run(ended, 1) },
		"a paused heartbeat": func(w *watched) {
			w.leader.opts.Paused = func() bool { return true }
			w.round(w.leader)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWatched(t)
			w.hook.status = http.StatusBadGateway
			w.round(w.leader)

			w.hook.status = http.StatusOK
			change(w)
			if since, reasons := w.leader.Unusable(); !since.IsZero() {
				t.Errorf("still unusable: %q", reasons)
			}
		})
	}
}

func TestAFormerOperatorsNotificationEndsOnceAnotherIsUsable(t *testing.T) {
	w := newWatched(t)
	w.setOperator("eve", false)
	w.round(w.leader)

	w.subscribeTo(w.leader, newWebhook(t), ClusterProblem)
	w.round(w.leader)
	w.hook.wantRequests(t, 0)
	if len(w.leader.Of("u-eve")) > 0 {
		t.Error("the notification still exists")
	}
}

func TestOnlyTestsAreSentWhileTheHeartbeatIsPaused(t *testing.T) {
	w := newWatched(t)
	w.subscribeTo(w.leader, w.hook, WeeklySummary)
	w.leader.opts.Paused = func() bool { return true }
	disk := w.leader.WatchDisk(func(bool) *Failure { return &Failure{Key: "disk-low"} })

	seen := map[string]*progress{}
	for _, pause := range []time.Duration{7 * day, time.Hour} {
		w.now = w.now.Add(pause)
		w.leader.roundWithDeliveries(t.Context(), seen)
		disk.round(t.Context())
	}
	w.hook.wantRequests(t, 0)

	require.NoError(w.t, w.leader.Test(t.Context(), byKim, "u-eve", w.sub.ID))
	w.hook.wantRequests(t, 1)

	// The summary has waited, but not the problem, which is over.
	w.failures = nil
	w.leader.opts.Paused = func() bool { return false }
	w.leader.roundWithDeliveries(t.Context(), seen)
	wantFields(t, w.hook.wantRequests(t, 2)[1], map[string]any{"kind": string(WeeklySummary)})
}
