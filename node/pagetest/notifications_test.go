package pagetest

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/node/pagetest/fake"
)

func TestSubscribeAndUnsubscribe(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	const hook = "https://chat.example.org/s3cret"
	form := url.Values{"about": {"package:p-server"}, "channel": {"slack"}, "address": {hook}}
	if r := s.post("/notifications", form); r.StatusCode != http.StatusUnprocessableEntity {
		t.Errorf("without a kind of message: %s", r.Status)
	}
	form["kind"] = []string{"weekly-summary"}
	r := s.post("/notifications", form)
	if r.StatusCode != http.StatusSeeOther {
		t.Fatalf("subscribe: %s", r.Status)
	}
	if about := s.page(r.Header.Get("Location"), http.StatusOK).within("#about").all("option")[0]; attr(about, "value") != "package:p-server" {
		t.Errorf("%s: selected subject %s", r.Header.Get("Location"), attr(about, "value"))
	}
	shown := s.page("/notifications", http.StatusOK).text("main")
	if !strings.Contains(shown, "chat.example.org") || strings.Contains(shown, "s3cret") {
		t.Errorf("the page must show the host, but not the full URL:\n%s", shown)
	}
	user := s.opts.Store.View().UserByName(fake.Member)
	list := s.opts.Manage.Notify.Of(user.ID)
	if len(list) != 1 {
		t.Fatalf("%d subscriptions, want 1", len(list))
	}
	if r := s.post("/notifications/test", url.Values{"id": {list[0].ID}}); r.StatusCode != http.StatusSeeOther {
		t.Errorf("test message: %s", r.Status)
	}
	if posted := s.opts.Webhooks.Posted; len(posted) != 1 || !strings.HasPrefix(posted[0], hook+" ") {
		t.Fatalf("%q", posted)
	}

	// Another user can't remove the subscription. The link in the message can, without a session.
	other := open(t, func(w *fake.World) { w.Options = s.opts.Options })
	other.as(fake.Operator).post("/notifications/remove", url.Values{"id": {list[0].ID}})
	if len(s.opts.Manage.Notify.Of(user.ID)) != 1 {
		t.Fatal("another user removed it")
	}
	secret := strings.Join([]string{user.ID, list[0].ID, list[0].Key}, ".")
	visitor := open(t, func(w *fake.World) { w.Options = s.opts.Options })
	visitor.page("/notifications/unsubscribe?secret="+secret, http.StatusOK) // as mail scanners do
	if len(s.opts.Manage.Notify.Of(user.ID)) != 1 {
		t.Fatal("opening the link removed it")
	}
	if r := visitor.post("/notifications/unsubscribe?secret="+secret, url.Values{"List-Unsubscribe": {"One-Click"}}); r.StatusCode != http.StatusOK {
		t.Errorf("one click: %s", r.Status)
	}
	if len(s.opts.Manage.Notify.Of(user.ID)) != 0 {
		t.Error("the subscription wasn't removed")
	}
}

func TestSubscribeToASegment(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	if shown := s.page("/notifications?segment=g-1", http.StatusOK).text("main"); !strings.Contains(shown, "DACH without CI") || strings.Contains(shown, "because of an origin") {
		t.Errorf("the page doesn't offer the segment, or offers messages about origins:\n%s", shown)
	}
	form := url.Values{"about": {"segment:g-1"}, "channel": {"slack"}, "address": {"https://chat.example.org/s3cret"}, "kind": {"origin-failure", "weekly-summary"}}
	if r := s.post("/notifications", form); r.StatusCode != http.StatusSeeOther {
		t.Fatalf("subscribe: %s", r.Status)
	}
	if list := s.opts.Manage.Notify.Of(s.opts.Store.View().UserByName(fake.Member).ID); len(list) != 1 || len(list[0].Kinds) != 1 {
		t.Errorf("%+v", list)
	}
}
