package notify

import (
	"cmp"
	"errors"
	"fmt"
	"net/mail"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// withSubjects adds two packages and a segment of acme.
func (w *world) withSubjects() *world {
	w.rocket(func(*catalog.Package) {})
	w.must(catalog.Op{Package: &catalog.Package{ID: "p-signups", Owner: "acme", Name: "signups", Type: catalog.Event}},
		catalog.Op{Segment: &catalog.Segment{ID: "s-1", Owner: "acme", Name: "Germany", Query: "country=DE"}})
	return w
}

func TestInvalidSubscriptionsNameTheirField(t *testing.T) {
	w := newWorld(t).withSubjects()
	w.must(catalog.Op{User: &catalog.User{ID: "u-olga", Name: "olga", Operator: true}})
	subscribe := func(change func(*Subscription)) (field string) {
		sub := &Subscription{UserID: "u-kim", OwnerID: "o-acme", Channel: Slack, Address: " https://chat.example.org/s3cret ", Kinds: []Kind{WeeklySummary}}
		change(sub)
		err := w.node().Subscribe(t.Context(), byKim, sub)
		if mistake, ok := errors.AsType[*Mistake](err); ok {
			return cmp.Or(mistake.Field, "none")
		}
		assert.NoError(t, err)
		assert.Equal(t, "chat.example.org", sub.Recipient(), "recipient")
		return ""
	}
	for name, c := range map[string]struct {
		change func(*Subscription)
		want   string
	}{
		"a stranger's owner":     {func(s *Subscription) { s.UserID = "u-eve" }, "about"},
		"a stranger's package":   {func(s *Subscription) { s.UserID, s.OwnerID, s.PackageID = "u-eve", "", "p-rocket" }, "about"},
		"a stranger's segment":   {func(s *Subscription) { s.UserID, s.OwnerID, s.SegmentID = "u-eve", "", "s-1" }, "about"},
		"an operator's segment":  {func(s *Subscription) { s.UserID, s.OwnerID, s.SegmentID = "u-olga", "", "s-1" }, ""},
		"an operator's owner":    {func(s *Subscription) { s.UserID, s.Kinds = "u-olga", Kinds() }, ""},
		"an unknown user":        {func(s *Subscription) { s.UserID = "gone" }, "about"},
		"an unknown package":     {func(s *Subscription) { s.UserID, s.OwnerID, s.PackageID = "u-olga", "", "gone" }, "about"},
		"an unknown segment":     {func(s *Subscription) { s.UserID, s.OwnerID, s.SegmentID = "u-olga", "", "gone" }, "about"},
		"origins of a segment":   {func(s *Subscription) { s.OwnerID, s.SegmentID, s.Kinds = "", "s-1", []Kind{OriginFailure} }, "kind"},
		"an invalid URL":         {func(s *Subscription) { s.Address = "https://chat.example.org/%" }, "address"},
		"an unknown owner":       {func(s *Subscription) { s.UserID, s.OwnerID = "u-olga", "gone" }, "about"},
		"a package's cluster":    {func(s *Subscription) { s.UserID, s.OwnerID, s.PackageID, s.Kinds = "u-olga", "", "p-rocket", Kinds() }, "kind"},
		"failures of a segment":  {func(s *Subscription) { s.OwnerID, s.SegmentID, s.Kinds = "", "s-1", []Kind{DomainFailure} }, "kind"},
		"no kind":                {func(s *Subscription) { s.Kinds = nil }, "kind"},
		"an unknown kind":        {func(s *Subscription) { s.Kinds = []Kind{kindTest} }, "kind"},
		"an unknown channel":     {func(s *Subscription) { s.Channel = "fax" }, "channel"},
		"mail without a server":  {func(s *Subscription) { s.Channel = Email }, "channel"},
		"another scheme":         {func(s *Subscription) { s.Address = "ftp://chat.example.org/" }, "address"},
		"a URL without a host":   {func(s *Subscription) { s.Address = "https:///hook" }, "address"},
		"a URL that is too long": {func(s *Subscription) { s.Address = "https://a/" + strings.Repeat("x", catalog.MaxLongTextBytes) }, "address"},
	} {
		if got := subscribe(c.change); got != c.want {
			t.Errorf("%s: mistake in %q, want %q", name, got, c.want)
		}
	}
	w.mail = &Mail{From: &mail.Address{Address: "downloads@example.org"}}
	if got := subscribe(func(s *Subscription) { s.Channel = Email }); got != "address" {
		t.Errorf("a URL as an e-mail address: mistake in %q", got)
	}
	for i := range 51 {
		if got := subscribe(func(*Subscription) {}); (got == "none") != (i == 50) {
			t.Fatalf("subscription %d: mistake in %q", i+1, got)
		}
	}
}

func TestMessagesAreAboutTheirSubject(t *testing.T) {
	w := newWorld(t).withSubjects()
	s := w.node()
	const (
		ofCounts = "unusual-downloads new-company weekly-summary monthly-summary"
		all      = "origin-failure domain-failure " + ofCounts
	)
	for name, tt := range map[string]struct {
		sub        *Subscription
		kinds      string
		title, top string // of the monthly summary
		filters    []report.Filter
	}{
		"an owner": {
			sub: &Subscription{OwnerID: "o-acme"}, kinds: all,
			title: "acme: 1,010 downloads in November", top: "package 1",
		},
		"a package with downloads": {
			sub: &Subscription{PackageID: "p-rocket"}, kinds: all,
			title: "acme/rocket: 1,010 downloads in November", top: "version 1",
		},
		"a package with events": {
			sub: &Subscription{PackageID: "p-signups"}, kinds: all,
			title: "acme/signups: 1 event in November", top: "version 1",
		},
		"a segment": {
			sub: &Subscription{SegmentID: "s-1"}, kinds: ofCounts,
			title: "Germany (acme): 1,010 downloads in November", top: "package 1",
			filters: []report.Filter{{Dimension: report.ByCountry, Values: []string{"DE"}}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			sub := *tt.sub
			sub.UserID = "u-kim"
			list, err := s.Preview(t.Context(), &sub)
			require.NoError(t, err)

			var kinds []Kind
			for _, m := range list {
				kinds = append(kinds, m.Kind)
			}
			require.Equal(t, "["+tt.kinds+"]", fmt.Sprint(kinds), "previewed kinds")
			assert.Equal(t, kinds, sub.PossibleKinds(w.store.View()), "possible kinds")

			summary := list[len(list)-1]
			assert.Equal(t, tt.title, summary.Title, "title of the summary")
			assert.Equal(t, tt.top, summary.Summary.Top[0].Name, "top row of the summary")

			q := w.asked[len(w.asked)-1]
			assert.Equal(t, "acme", q.Owner, "queried owner")
			assert.Equal(t, tt.sub.PackageID, q.PackageID, "queried package")
			assert.ElementsMatch(t, tt.filters, q.Filters, "queried filters")

			sub.UserID = "u-eve"
			_, err = s.Preview(t.Context(), &sub)
			assert.ErrorIs(t, err, ErrNotFound, "a stranger's preview")
		})
	}
}

func TestNewsGoToThoseWhoCoverThePackage(t *testing.T) {
	w := newWorld(t).withSubjects()
	w.must(catalog.Op{User: &catalog.User{ID: "u-lou", Name: "lou"}}, catalog.Op{Membership: &catalog.Membership{ID: "m-lou", OrganizationID: "o-acme", UserID: "u-lou", Role: catalog.RoleOwner}})
	w.disable("u-lou", true)
	view := w.store.View()
	list, unreached := w.node().recipients(view, view.Package("p-rocket"), []*Subscription{
		{ID: "owner", UserID: "u-kim", OwnerID: "o-acme", Confirmed: true},
		{ID: "package", UserID: "u-kim", PackageID: "p-rocket", Confirmed: true},
		{ID: "another package", UserID: "u-kim", PackageID: "p-signups", Confirmed: true},
		{ID: "another owner", UserID: "u-kim", OwnerID: "u-kim", Confirmed: true},
		{ID: "segment", UserID: "u-kim", SegmentID: "s-1", Confirmed: true},
		{ID: "not confirmed", UserID: "u-kim", OwnerID: "o-acme"},
		{ID: "stranger", UserID: "u-eve", PackageID: "p-rocket", Confirmed: true},
		{ID: "disabled", UserID: "u-lou", OwnerID: "o-acme", Confirmed: true},
	})

	var recipients []string
	for _, sub := range list {
		recipients = append(recipients, sub.ID)
	}
	assert.Equal(t, []string{"owner", "package"}, recipients, "recipients")
	assert.Empty(t, unreached, "unreached")
}

// A round reads a subscription, and may need minutes before it stores it.
func TestARemovedSubscriptionIsNotStoredAgain(t *testing.T) {
	_, s, _, sub := setup(t, Webhook, OriginFailure)
	read, err := s.Get("u-kim", sub.ID)
	require.NoError(t, err)
	require.NoError(t, s.Unsubscribe(t.Context(), byKim, "u-kim", sub.ID))

	assert.False(t, s.store(t.Context(), 1, read), "storing a removed subscription must fail")
	assert.Empty(t, s.Of("u-kim"), "kim's subscriptions")
}

func TestWhoLosesAccessGetsNoMoreMessages(t *testing.T) {
	w, s, hook, sub := setup(t, Webhook, usualKinds...)
	w.must(catalog.Op{Membership: &catalog.Membership{ID: "m-eve", OrganizationID: "o-acme", UserID: "u-eve", Role: catalog.RoleOwner}})
	w.must(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindMembership, ID: "m-kim"}})

	w.fail("ghcr.io")
	w.round(s)
	hook.wantRequests(t, 0)
	if _, err := s.Get("u-kim", sub.ID); !errors.Is(err, ErrNotFound) {
		t.Errorf("the old subscription: got %v, want %v", err, ErrNotFound)
	}

	err := s.Subscribe(t.Context(), byKim, kimsSubscription(Webhook, hook.URL, usualKinds...))
	var mistake *Mistake
	require.ErrorAs(t, err, &mistake, "a new subscription")
	assert.Equal(t, "about", mistake.Field, "field of the mistake %q", err)
}

func TestUnsubscribingByTheLinkOfAMessage(t *testing.T) {
	_, s, hook, sub := setup(t, Webhook, usualKinds...)
	require.NoError(t, s.Test(t.Context(), byKim, "u-kim", sub.ID))
	_, secret, _ := strings.Cut(hook.wantRequests(t, 1)[0]["unsubscribe_url"].(string), "?secret=")

	for _, wrong := range []string{"", secret + "x", strings.ToLower(secret), "u-kim." + sub.ID + "."} {
		if _, err := s.BySecret(wrong); !errors.Is(err, ErrNotFound) {
			t.Errorf("the secret %q: got %v, want %v", wrong, err, ErrNotFound)
		}
	}

	got, err := s.BySecret(secret)
	require.NoError(t, err)
	require.NoError(t, s.Unsubscribe(t.Context(), byKim, got.UserID, got.ID))
	if len(s.Of("u-kim")) != 0 {
		t.Errorf("got %d subscriptions, want none", len(s.Of("u-kim")))
	}
}

func TestOtherUsersCannotUseASubscription(t *testing.T) {
	_, s, _, sub := setup(t, Webhook, usualKinds...)

	require.NoError(t, s.Unsubscribe(t.Context(), byKim, "u-eve", sub.ID))
	if len(s.Of("u-kim")) != 1 {
		t.Errorf("after eve has unsubscribed, kim has %d subscriptions, want 1", len(s.Of("u-kim")))
	}

	if err := s.Test(t.Context(), byKim, "u-eve", sub.ID); !errors.Is(err, ErrNotFound) {
		t.Errorf("eve's test message: got %v, want %v", err, ErrNotFound)
	}
}

// 0.9.0 stored subscriptions under five prefixes.
func TestSubscriptionsOfEveryPrefixAreReadAndSaved(t *testing.T) {
	for _, prefix := range []string{"notifications/", "notifications-2/", "notifications-3/", "notifications-4/", "notifications-5/"} {
		w, hook := newWorld(t), newWebhook(t)
		s := w.node()
		sub := w.mustSubscribe(s, &Subscription{UserID: "u-eve", OwnerID: "u-eve", Channel: Webhook, Address: hook.URL, Kinds: []Kind{OriginFailure}})

		moved, err := s.seal(sub.ID, prefix+"u-eve/"+sub.ID, w.stored(s, sub).version, sub)
		require.NoError(t, err, prefix)
		require.NoError(t, s.propose(t.Context(), byKim, moved), prefix)
		require.Len(t, s.Of("u-eve"), 1, "subscriptions under %s", prefix)

		changed := w.stored(s, sub)
		changed.Problem = "gone"
		saved, err := s.save(changed)
		require.NoError(t, err, prefix)
		require.NoError(t, s.propose(t.Context(), byKim, saved), prefix)
		assert.Len(t, s.Of("u-eve"), 1, "subscriptions after saving one of %s", prefix)
		assert.Equal(t, "gone", w.stored(s, sub).Problem, "problem after saving a subscription of %s", prefix)
	}
}

func TestSubscriptionFollowsPackagesToTheOrganization(t *testing.T) {
	w, hook := newWorld(t), newWebhook(t)
	s := w.node()
	subscribe := func() *Subscription {
		t.Helper()
		return w.mustSubscribe(s, &Subscription{UserID: "u-eve", OwnerID: "u-eve", Channel: Webhook, Address: hook.URL, Kinds: []Kind{OriginFailure}})
	}
	wantAbout := func(sub *Subscription, want string) {
		t.Helper()
		got := s.About(w.stored(s, sub))
		if got != want {
			t.Errorf("the subscription is about %q, want %q", got, want)
		}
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
	wantAbout(first, "eve")

	convert("eve-b", "o-eve")
	second := subscribe()
	convert("eve-c", "o-eve-b")
	third := subscribe()

	for range 2 { // before and after the leader has stored the new owners
		wantAbout(first, "eve")
		wantAbout(second, "eve-b")
		wantAbout(third, "eve-c")
		w.round(s)
	}
	owner := w.stored(s, first).OwnerID
	if owner != "o-eve" {
		t.Errorf("the stored owner is %q, want o-eve", owner)
	}

	w.must(catalog.Op{Membership: &catalog.Membership{ID: "m-kim-eve", OrganizationID: "o-eve", UserID: "u-kim", Role: catalog.RoleOwner}})
	if len(s.Of("u-kim")) != 0 {
		t.Errorf("another owner has %d subscriptions, want none", len(s.Of("u-kim")))
	}

	w.must(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindMembership, ID: "o-eve"}})
	w.round(s)
	if _, err := s.Get("u-eve", first.ID); !errors.Is(err, ErrNotFound) {
		t.Errorf("after eve left the organization: got %v, want %v", err, ErrNotFound)
	}
}

var byKim = catalog.Actor{Kind: "user", ID: "u-kim", Name: "kim"}

func TestTheAuditLogNamesWhoChangedASubscription(t *testing.T) {
	w := newWorld(t)
	s := w.node()
	sub := w.mustSubscribe(s, kimsSubscription(Webhook, "http://127.0.0.1:1/hook", usualKinds...))
	require.NoError(t, s.Unsubscribe(t.Context(), Recipient, sub.UserID, sub.ID))

	entries := slices.Collect(s.opts.View().Audit(catalog.AuditQuery{ID: sub.ID}))
	require.Len(t, entries, 2, "audit entries")
	assert.Equal(t, Recipient, entries[0].Actor, "who unsubscribed")
	assert.Equal(t, byKim, entries[1].Actor, "who subscribed")
}
