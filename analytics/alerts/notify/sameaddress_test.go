package notify

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// subscribeAcme subscribes a webhook in the name of acme, as kim.
func (w *world) subscribeAcme(s *Service, hook *webhook, kinds ...Kind) *Subscription {
	sub := kimsSubscription(Webhook, hook.URL, kinds...)
	sub.BelongTo(w.store.View().Organization("acme"), w.store.View().User("u-kim"))
	return w.mustSubscribe(s, sub)
}

func TestAnAddressGetsAFailureOnce(t *testing.T) {
	w, hook := newWorld(t), newWebhook(t)
	s := w.node()
	first := w.subscribeAcme(s, hook, OriginFailure)
	w.subscribeTo(s, hook, OriginFailure)

	w.fail("ghcr.io")
	w.round(s)
	hook.wantRequests(t, 1)

	w.subscribeTo(s, hook, OriginFailure)
	w.round(s)
	assert.Len(t, hook.received(), 1, "messages after a further subscription")

	require.NoError(t, s.Unsubscribe(t.Context(), s.opts.Actor, first.HolderID(), first.ID))
	w.round(s)
	assert.Len(t, hook.received(), 1, "messages after the first subscription has ended")

	w.fail("quay.io")
	w.round(s)
	hook.wantRequests(t, 2)
}

func TestOnlySubscriptionsOfTheSameOwnerSignAMessage(t *testing.T) {
	w, hook := newWorld(t), newWebhook(t)
	s := w.node()
	carrier, twin := w.subscribeAcme(s, hook, OriginFailure), w.subscribeAcme(s, hook, OriginFailure)
	stranger := w.mustSubscribe(s, &Subscription{UserID: "u-eve", OwnerID: "u-eve", Channel: Webhook, Address: hook.URL, Kinds: usualKinds})
	all, m := []*Subscription{carrier, twin, stranger}, Message{Kind: OriginFailure}

	assert.Equal(t, []string{twin.SigningKey}, carrier.cosigningKeys(w.store.View(), all, m))
	assert.Empty(t, stranger.cosigningKeys(w.store.View(), all, m), "keys for a stranger's message")
}

func TestAnOrganizationsSubscriptionOutlivesItsCreator(t *testing.T) {
	w, hook := newWorld(t), newWebhook(t)
	s := w.node()
	w.subscribeAcme(s, hook, OriginFailure)
	w.must(catalog.Op{Membership: &catalog.Membership{ID: "m-eve", OrganizationID: "o-acme", UserID: "u-eve", Role: catalog.RoleOwner}},
		catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindUser, ID: "u-kim"}}, catalog.Op{Organization: &catalog.Organization{ID: "o-acme", Name: "apex"}})

	w.fail("ghcr.io")
	w.round(s)
	hook.wantRequests(t, 1)

	w.must(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindOrganization, ID: "o-acme"}})
	w.round(s)
	assert.Empty(t, s.Of("o-acme"), "subscriptions of a deleted organization")
}

func TestAnOrganizationSubscribesOnlyToItself(t *testing.T) {
	w := newWorld(t)
	w.must(catalog.Op{User: &catalog.User{ID: "u-kim", Name: "kim", Operator: true}})

	for field, sub := range map[string]*Subscription{
		"about": {OwnerID: "u-kim", Kinds: usualKinds},
		"kind":  {OwnerID: "o-acme", Kinds: []Kind{ClusterProblem}},
	} {
		sub.Channel, sub.Address = Webhook, "https://chat.example/x"
		sub.BelongTo(w.store.View().Organization("acme"), w.store.View().User("u-kim"))

		var mistake *Mistake
		require.ErrorAs(t, w.node().Subscribe(t.Context(), byKim, sub), &mistake)
		assert.Equal(t, field, mistake.Field)
	}
}

func TestChangesOfAnOrganizationsAutomationAreImportant(t *testing.T) {
	w, hook := newWorld(t), newWebhook(t)
	s := w.node()
	w.subscribeAcme(s, hook, OriginFailure)
	second := w.subscribeAcme(s, hook, OriginFailure)
	w.round(s)

	token := &catalog.Token{ID: "t", OrganizationID: "o-acme", Name: "release", Hash: strings.Repeat("0", 64), Scopes: []catalog.Scope{catalog.ScopeWrite}}
	result, _ := w.store.Apply(catalog.NewCommand(w.now, byKim, catalog.Op{Token: token}))
	require.NoError(t, result.Err())
	require.NoError(t, s.Unsubscribe(t.Context(), Recipient, second.HolderID(), second.ID))
	w.subscribeAcme(s, hook, OriginFailure)
	w.round(s)

	got := hook.wantRequests(t, 1)
	assert.Contains(t, got[0]["text"], "acme got the token “release” for all its packages")
	assert.Contains(t, got[0]["text"], "A notification of acme was ended")
}

func TestASecondSubscriptionDoesNotHideThatItsAddressFails(t *testing.T) {
	w := newWatched(t)
	w.subscribeTo(w.leader, w.hook, ClusterProblem)
	w.hook.status = http.StatusBadGateway

	w.round(w.leader)

	w.hook.wantRequests(t, 1)
	since, _ := w.leader.Unusable()
	assert.NotZero(t, since, "time since which the subscriptions are unusable")
}

func TestAnUndeliveredMessageOutlivesItsSubscription(t *testing.T) {
	w, hook := newWorld(t), newWebhook(t)
	s := w.node()
	first := w.subscribeAcme(s, hook, OriginFailure)
	w.subscribeAcme(s, hook, OriginFailure)

	hook.status = http.StatusServiceUnavailable
	w.fail("ghcr.io")
	w.round(s)
	hook.wantRequests(t, 1)

	hook.status = http.StatusOK
	require.NoError(t, s.Unsubscribe(t.Context(), s.opts.Actor, first.HolderID(), first.ID))
	w.round(s)
	w.round(s)
	requests := hook.wantRequests(t, 2)
	assert.Equal(t, requests[0]["id"], requests[1]["id"], "the same message is sent again")
}
