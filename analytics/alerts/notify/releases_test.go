package notify

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/origin/webapi"
	"github.com/tallygate/tallygate/routing/releases"
)

// rocket stores the package acme/rocket after a change, a minute later.
func (w *world) rocket(change func(*catalog.Package)) {
	w.t.Helper()
	p := &catalog.Package{ID: "p-rocket", Owner: "acme", Name: "rocket", Type: catalog.File, Routes: []catalog.Route{
		{ID: "r", IncomingPath: "/{version}/{file}", OutgoingURL: new("https://github.com/acme/rocket/releases/download/v{version}/{file}")},
	}}
	change(p)
	w.now = w.now.Add(time.Minute)
	w.must(catalog.Op{Package: p})
}

func withdrawing(version string) func(*catalog.Package) {
	return func(p *catalog.Package) {
		p.Withdrawn = []catalog.Withdrawal{{Version: version, Reason: "Stolen token"}}
	}
}

// leader returns a node that reads lists of releases, a function for one round of its duty, and one that stores rocket's list.
func (w *world) leader() (s *Service, round func(), publish func(*releases.List)) {
	s = w.node()
	store := &webapi.Store{View: w.store.View, Sealer: plainSealer{}, Actor: s.opts.Actor, ProposeAs: s.opts.ProposeAs}
	s.opts.Releases = releases.NewLists(store, nil)
	w.t.Cleanup(func() { _ = s.opts.Releases.Close(context.Background()) })
	var done uint64
	round = func() {
		done = s.announce(w.t.Context(), 1, done)
		w.round(s)
	}
	return s, round, func(l *releases.List) {
		require.NoError(w.t, store.Save(w.t.Context(), 1, catalog.ReleaseLists+"https://github.com/acme/rocket", l))
	}
}

func TestNewsAboutReleasesAreSentOnce(t *testing.T) {
	w, hook, late := newWorld(t), newWebhook(t), newWebhook(t)
	s, round, publish := w.leader()
	w.subscribeTo(s, hook, WeeklySummary)
	created, digest := w.now, strings.Repeat("ab", 32)
	advisory := func(id string, at time.Time) releases.Advisory {
		return releases.Advisory{ID: id, Affected: "< 1.2", Fixed: "1.2", Published: at}
	}
	for _, step := range []struct {
		name  string
		do    func()
		kind  string // empty: no message
		start string // how the title, followed by the text, begins
	}{
		{name: "a new package", do: func() { w.rocket(func(*catalog.Package) {}) }},
		{
			name:  "a withdrawal",
			do:    func() { w.rocket(withdrawing("1.1")) },
			kind:  "withdrawal",
			start: "acme/rocket: 1.1 was withdrawn. By an operator on 16 December 2026, 12:02 UTC. Its downloads are refused. Reason: Stolen token",
		},
		{name: "the same withdrawal again", do: func() { w.rocket(withdrawing("1.1")) }},
		{
			name:  "the withdrawal is undone",
			do:    func() { w.must(catalog.Op{Approve: &catalog.Approval{PackageID: "p-rocket", Version: "1.1"}}) },
			kind:  "withdrawal-undone",
			start: "acme/rocket: 1.1 is no longer withdrawn.",
		},
		{
			name:  "a second withdrawal",
			do:    func() { w.rocket(withdrawing("1.1")) },
			kind:  "withdrawal",
			start: "acme/rocket: 1.1 was withdrawn.",
		},
		{
			name: "harmless, old and new advisories",
			do: func() {
				harmless := advisory("NONE", w.now)
				harmless.Affected = "None"
				publish(&releases.List{Advisories: []releases.Advisory{harmless, advisory("OLD", created.Add(-time.Hour)), advisory("NEW", w.now), advisory("NEW", w.now)}})
			},
			kind:  "advisory",
			start: "acme/rocket: new security advisory NEW. Affected: < 1.2. Fixed in: 1.2.",
		},
		{
			name: "a replaced file",
			do: func() {
				publish(&releases.List{Releases: []releases.Release{{Tag: "v1.2", Files: []releases.File{{Name: "a.tgz", SHA256: digest, Replaced: w.now}}}}})
			},
			kind:  "file-replaced",
			start: "acme/rocket: a.tgz of 1.2 was replaced after its release. It changed on 16 December 2026, 12:04 UTC. This version has had 1,160 downloads since.",
		},
		{
			name: "the file is confirmed",
			do: func() {
				w.must(catalog.Op{Approve: &catalog.Approval{PackageID: "p-rocket", Version: "1.2", File: "a.tgz", SHA256: digest}})
			},
			kind:  "file-confirmed",
			start: "acme/rocket: a.tgz of 1.2 was confirmed.",
		},
		{name: "a new subscriber and a new leader", do: func() { w.subscribeTo(s, late, WeeklySummary); _, round, _ = w.leader() }},
	} {
		before := len(hook.received())
		step.do()
		w.refused = errors.New("not the leader")
		round()
		w.refused = nil
		round()
		round()

		sent := hook.received()[before:]
		if step.kind == "" {
			require.Empty(t, sent, "%s: messages", step.name)
			continue
		}
		require.Len(t, sent, 1, "%s: messages", step.name)
		require.Equal(t, step.kind, sent[0]["kind"], "%s: kind", step.name)
		require.Regexp(t, "^"+regexp.QuoteMeta(step.start), fmt.Sprint(sent[0]["title"], " ", sent[0]["text"]), step.name)
	}

	if got := late.received(); len(got) != 0 {
		t.Errorf("a new subscriber got %v", got)
	}

	q := w.asked[len(w.asked)-1]
	const query = "query for the downloads of the replaced file"
	assert.Equal(t, "acme", q.Owner, query)
	assert.Equal(t, "p-rocket", q.PackageID, query)
	assert.Equal(t, "12:04:00", q.From.Format(time.TimeOnly), query)
	assert.Equal(t, []report.Filter{{Dimension: report.ByVersion, Values: []string{"1.2", "v1.2", "v1.2"}}}, q.Filters, query)
}

func TestManyNewsWaitAndOldOnesAreLeftOut(t *testing.T) {
	w, hook := newWorld(t), newWebhook(t)
	s, round, _ := w.leader()
	w.rocket(withdrawing("0.9"))
	w.now = w.now.Add(newsAge)
	w.subscribeTo(s, hook, OriginFailure)
	w.rocket(func(p *catalog.Package) {
		for i := range maxPending + 5 {
			p.Withdrawn = append(p.Withdrawn, catalog.Withdrawal{Version: fmt.Sprint("1.", i), Reason: "Broken"})
		}
	})
	round()
	round()
	if n := len(hook.received()); n != maxPending+5 {
		t.Errorf("%d messages, want %d", n, maxPending+5)
	}
	w.must(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "p-rocket"}})
	round()
	if w.store.View().SecretByName(announcedPrefix+"p-rocket") != nil {
		t.Error("the record of a deleted package is still there")
	}
}

func TestFailingSubscriberDelaysNoNews(t *testing.T) {
	w, hook, broken := newWorld(t), newWebhook(t), newWebhook(t)
	s, round, _ := w.leader()
	broken.status = 502
	w.subscribeTo(s, broken, OriginFailure)
	w.subscribeTo(s, hook, WeeklySummary)
	for i := range maxPending {
		w.failures = append(w.failures, Failure{Key: fmt.Sprint("host", i)})
	}
	round()
	w.rocket(withdrawing("1.1"))
	if round(); len(hook.received()) != 1 {
		t.Errorf("got %v, want the withdrawal", hook.received())
	}
}

func TestOwnersWithoutASubscriptionGetEmail(t *testing.T) {
	w, hook, server := newWorld(t), newWebhook(t), &mailServer{}
	for name, role := range map[string]catalog.Role{"lou": catalog.RoleOwner, "max": catalog.RoleOwner, "ada": catalog.RoleAdmin} {
		w.must(catalog.Op{User: &catalog.User{ID: "u-" + name, Name: name}},
			catalog.Op{Membership: &catalog.Membership{ID: "m-" + name, OrganizationID: "o-acme", UserID: "u-" + name, Role: role}})
	}
	for _, name := range []string{"kim", "lou", "ada", "eve"} {
		w.must(catalog.Op{Login: &catalog.Login{ID: "u-" + name, Email: name + "@example.org"}})
	}
	w.disable("u-max", false) // a login without an address
	w.subscribeTo(w.node(), hook, WeeklySummary)
	w.rocket(withdrawing("1.1"))
	p := w.store.View().Package("p-rocket")
	if got := w.node().Unreached(p); !slices.Equal(got, []string{"lou", "max"}) {
		t.Errorf("unreached without a mail server: %v", got)
	}
	w.mail = server.start(t, false)
	s, round, _ := w.leader()
	if got := s.Unreached(p); !slices.Equal(got, []string{"max"}) {
		t.Errorf("unreached: %v", got)
	}
	round()
	if list := s.Of("u-lou"); len(list) != 0 {
		t.Errorf("lou's subscriptions: %v", list)
	}
	for _, sub := range s.list("u-lou/") { // it has no key
		if _, err := s.BySecret("u-lou." + sub.ID + "."); !errors.Is(err, ErrNotFound) {
			t.Errorf("a link to an automatic subscription: %v", err)
		}
	}
	round()

	headers, bodies := server.box.received()
	require.Len(t, headers, 1, "emails")
	assert.Contains(t, headers[0].Get("To"), "lou@example.org", "To")
	assert.Empty(t, headers[0].Get("List-Unsubscribe"), "List-Unsubscribe")
	assert.Contains(t, bodies[0], "you are or were an owner of acme/rocket", "body")

	assert.Len(t, hook.received(), 1, "messages to kim's webhook")
	assert.Len(t, s.list(""), 1, "subscriptions")
}
