package notify

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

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
		return releases.Advisory{Advisory: catalog.Advisory{ID: id, Affected: "< 1.2", Fixed: "1.2", Published: at}}
	}
	for _, step := range []struct {
		do   func()
		want string // kind, title and text
	}{
		{func() { w.rocket(func(*catalog.Package) {}) }, ""},
		{func() { w.rocket(withdrawing("1.1")) }, "withdrawal acme/rocket: 1.1 was withdrawn. By an operator on 16 December 2026, 12:02 UTC. Its downloads are refused. Reason: Stolen token"},
		{func() { w.rocket(withdrawing("1.1")) }, ""},
		{func() { w.must(catalog.Op{Approve: &catalog.Approval{PackageID: "p-rocket", Version: "1.1"}}) }, "withdrawal-undone acme/rocket: 1.1 is no longer withdrawn."},
		{func() { w.rocket(withdrawing("1.1")) }, "withdrawal acme/rocket: 1.1 was withdrawn."},
		{func() {
			harmless := advisory("NONE", w.now)
			harmless.Affected = "None"
			publish(&releases.List{Advisories: []releases.Advisory{harmless, advisory("OLD", created.Add(-time.Hour)), advisory("NEW", w.now), advisory("NEW", w.now)}})
		}, "advisory acme/rocket: new security advisory NEW. Affected: < 1.2. Fixed in: 1.2."},
		{func() {
			publish(&releases.List{Releases: []releases.Release{{Tag: "v1.2", Files: []releases.File{{Name: "a.tgz", SHA256: digest, Replaced: w.now}}}}})
		}, "file-replaced acme/rocket: a.tgz of 1.2 was replaced after its release. It changed on 16 December 2026, 12:04 UTC. This version has had 1,160 downloads since."},
		{func() {
			w.must(catalog.Op{Approve: &catalog.Approval{PackageID: "p-rocket", Version: "1.2", File: "a.tgz", SHA256: digest}})
		}, "file-confirmed acme/rocket: a.tgz of 1.2 was confirmed."},
		{func() { w.subscribeTo(s, late, WeeklySummary); _, round, _ = w.leader() }, ""},
	} {
		before := len(hook.received())
		step.do()
		w.refused = errors.New("not the leader")
		round()
		w.refused = nil
		round()
		round()
		var got []string
		for _, m := range hook.received()[before:] {
			got = append(got, fmt.Sprint(m["kind"], " ", m["title"], " ", m["text"]))
		}
		if len(got) != min(1, len(step.want)) || !strings.HasPrefix(strings.Join(got, ""), step.want) {
			t.Fatalf("got %q, want %q", got, step.want)
		}
	}
	if got := late.received(); len(got) != 0 {
		t.Errorf("a new subscriber got %v", got)
	}
	q := w.asked[len(w.asked)-1]
	if got := fmt.Sprintln(q.Owner, q.PackageID, q.From.Format(time.TimeOnly), q.Filters); got != "acme p-rocket 12:04:00 [{version [1.2 v1.2 v1.2] false }]\n" {
		t.Errorf("the downloads of the replaced file are those of %s", got)
	}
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
	if len(headers) != 1 || !strings.Contains(headers[0].Get("To"), "lou@example.org") || headers[0].Get("List-Unsubscribe") != "" || !strings.Contains(bodies[0], "you are or were an owner of acme/rocket") {
		t.Errorf("got %v: %q", headers, bodies)
	}
	if len(hook.received()) != 1 || len(s.list("")) != 1 {
		t.Errorf("%d messages to kim's webhook and %d subscriptions, want 1 each", len(hook.received()), len(s.list("")))
	}
}
