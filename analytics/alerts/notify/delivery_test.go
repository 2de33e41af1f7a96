package notify

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

func TestAMessageSurvivesTheLeaderAndKeepsItsID(t *testing.T) {
	w, hook := newWorld(t), newWebhook(t)
	first, second := w.node(), w.node()
	sub := w.subscribe(first, Webhook, hook.URL)

	w.fail("ghcr.io")
	hook.status = http.StatusServiceUnavailable
	w.round(first)
	id := hook.wantRequests(t, 1)[0]["id"]
	require.NotEmpty(t, id, "message ID")

	// The origin has recovered, but the pending message is still delivered.
	w.failures = nil
	hook.status = http.StatusOK
	w.refused = errors.New("not the leader")
	w.round(first) // delivers the message, but can't record it

	w.refused = nil
	w.round(second)
	w.round(second)

	for _, m := range hook.wantRequests(t, 3) {
		wantFields(t, m, object{"id": id, "header": id, "title": "acme: ghcr.io has been unavailable."})
	}
	got := w.stored(second, sub)
	assert.Empty(t, got.Pending, "pending messages")
	assert.Empty(t, got.Problem, "problem after the delivery")
}

// The next leader would send the message again, with another ID.
func TestAnUnstoredMessageIsNotSent(t *testing.T) {
	w, s, hook, _ := setup(t, Webhook, usualKinds...)
	w.fail("ghcr.io")
	w.refused = errors.New("not the leader")

	w.round(s)
	hook.wantRequests(t, 0)
}

func TestOnlyDiscordTurnsAWebhookOffWith404(t *testing.T) {
	for channel, stays := range map[Channel]bool{Discord: false, Webhook: true} {
		w, s, hook, sub := setup(t, channel, usualKinds...)
		hook.status = http.StatusNotFound
		w.fail("ghcr.io")
		w.now = w.now.Add(time.Hour)
		w.round(s)

		got := w.stored(s, sub)
		assert.Equal(t, stays, got.Confirmed, "%s: webhook is still on after a 404", channel)
		assert.NotEmpty(t, got.Problem, "%s: problem after a 404", channel)
	}
}

func TestGoneWebhookIsTurnedOffUntilATestMessageArrives(t *testing.T) {
	w, s, hook, sub := setup(t, Webhook, usualKinds...)
	fail := func(host string) {
		w.fail(host)
		w.now = w.now.Add(time.Hour)
		w.round(s)
	}

	hook.status = http.StatusGone
	fail("ghcr.io")
	hook.wantRequests(t, 1)
	fail("quay.io")
	hook.wantRequests(t, 1)

	got := w.stored(s, sub)
	assert.False(t, got.Confirmed, "410 Gone must turn the webhook off")
	assert.Contains(t, got.Problem, "410 Gone", "problem of the subscription")

	if err := s.Test(t.Context(), byKim, "u-kim", sub.ID); err == nil {
		t.Error("a refused test message was reported as delivered")
	}
	fail("docker.io")
	hook.wantRequests(t, 2)

	hook.status = http.StatusOK
	require.NoError(t, s.Test(t.Context(), byKim, "u-kim", sub.ID))
	fail("gcr.io")
	wantFields(t, hook.wantRequests(t, 4)[2], object{"kind": "test"})

	got = w.stored(s, sub)
	assert.True(t, got.Confirmed, "a delivered test message must turn the webhook on")
	assert.Empty(t, got.Problem, "problem after the test message")
}

func TestTestMessagesAreLimited(t *testing.T) {
	w, s, _, sub := setup(t, Discord, usualKinds...)
	for range maxTestsPerHour {
		require.NoError(t, s.Test(t.Context(), byKim, "u-kim", sub.ID))
	}
	if err := s.Test(t.Context(), byKim, "u-kim", sub.ID); !errors.Is(err, ErrTooMany) {
		t.Errorf("beyond the limit: got %v, want %v", err, ErrTooMany)
	}

	if err := s.sendTestOrConfirmation(t.Context(), &Subscription{UserID: "u-eve", OwnerID: "u-eve", Channel: Discord, Address: sub.Address}); err != nil {
		t.Errorf("another user: got %v, want no error", err)
	}

	for _, want := range []error{ErrTooMany, nil} {
		w.now = w.now.Add(59 * time.Minute)
		if err := s.Test(t.Context(), byKim, "u-kim", sub.ID); !errors.Is(err, want) {
			t.Errorf("at %v: got %v, want %v", w.now, err, want)
		}
	}
}

func TestDisabledUsersGetNoMessages(t *testing.T) {
	w, s, hook, sub := setup(t, Webhook, usualKinds...)
	hook.status = http.StatusBadGateway
	w.fail("quay.io")
	w.round(s) // this message is pending
	hook.wantRequests(t, 1)

	w.disable("u-kim", true)
	hook.status = http.StatusOK
	w.now = w.now.Add(time.Hour)
	w.fail("ghcr.io")
	w.round(s)

	if err := s.Test(t.Context(), byKim, "u-kim", sub.ID); !errors.Is(err, errDisabled) {
		t.Errorf("test message: got %v, want %v", err, errDisabled)
	}
	if err := s.Subscribe(t.Context(), byKim, kimsSubscription(Webhook, hook.URL, usualKinds...)); !errors.Is(err, errDisabled) {
		t.Errorf("new subscription: got %v, want %v", err, errDisabled)
	}
	hook.wantRequests(t, 1)

	w.disable("u-kim", false)
	w.round(s)
	wantFields(t, hook.wantRequests(t, 2)[1], object{"origin": "ghcr.io"})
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
		if requests.Load() != 1 {
			t.Errorf("%s: %d messages were sent, want 1", name, requests.Load())
		}
	}
}

func TestRefusedMessageDoesNotBlockLaterOnes(t *testing.T) {
	w, s, hook, sub := setup(t, Webhook, OriginFailure)
	hook.status = http.StatusBadRequest
	w.fail("quay.io")
	w.round(s)

	w.now = w.now.Add(maxAge)
	w.round(s)
	got := w.stored(s, sub)
	if len(got.Pending) != 1 {
		t.Fatalf("%d messages are pending after %s, want 1", len(got.Pending), maxAge)
	}

	w.now = w.now.Add(time.Second)
	w.round(s)
	got = w.stored(s, sub)
	assert.Empty(t, got.Pending, "pending messages after the maximum age")
	assert.NotEmpty(t, got.Problem, "reason for dropping the message")
}
