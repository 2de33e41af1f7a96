package pagetest

import (
	"net/http"
	"net/url"
	"slices"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

const eraseEmail = "/erasures/new?in=p-agent&variable=email"

func (s *site) erasures() int { return len(slices.Collect(s.view().Erasures())) }

func TestAdminsEraseAVariable(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	form := s.see(s.see("/top/variable:email?in=p-agent").link("Erase this variable…")).want("This can't be undone", "acme/agent")

	s.send(form, http.StatusUnprocessableEntity, "typed", "mail", "current", fake.Password).want("Type the variable’s name")
	s.send(form, http.StatusForbidden, "typed", "email", "current", "a guess").want("Nothing was erased.")
	equal(t, "erasures after refusals", s.erasures(), 0)

	s.send(form, http.StatusSeeOther, "typed", "email", "current", fake.Password).want("is being erased", "email erased 24 Nov 2026 by acme")
	equal(t, "erasures", s.erasures(), 1)
	s.see(eraseEmail).want("already erased").lacks("to confirm")
	s.see("/audit").want("Erased variable email of acme/agent")
}

func TestErasuresAreRefusedWithTheReason(t *testing.T) {
	s := open(t, excluding(catalog.Exclusion{ID: "x", Query: "variable:email=ci"})).as(fake.Member)
	s.send(s.see(eraseEmail), http.StatusUnprocessableEntity, "typed", "email", "current", fake.Password).want("delete that exclusion first")

	byToken := s.visitor().readOnly()
	byToken.see(eraseEmail).want("tokens can’t do this").lacks("to confirm")
	form := url.Values{"in": {"p-agent"}, "variable": {"email"}, "typed": {"email"}, "current": {fake.Password}}
	byToken.submit("/erasures/new", form, http.StatusForbidden).want("A token can’t do this.")
	equal(t, "erasures", s.erasures(), 0)
}

func TestPagesAboutErasures(t *testing.T) {
	checkCases(t, []pageCase{
		{"values of all packages", fake.Member, "/top/variable:email", nil, []string{"(/erasures/new?owner=acme&variable=email)"}},
		{"then a package is chosen", fake.Organizer, "/erasures/new?owner=orbit&variable=email", nil, []string{"{in=p-worker|p-site|}", "!to confirm"}},
		{"other lists", fake.Member, "/top/version?in=p-agent", nil, []string{"!Erase"}},
		{"settings", fake.Member, agentPage + "?tab=corrections&done=erased", nil, []string{"<Erase this variable…>", "!is being erased"}},
	})
}

func TestErasuresFirstSayWhichEventsHaveTheVariable(t *testing.T) {
	var events []event.Event
	for _, kind := range []string{event.BinaryDownload, event.PixelFetch, event.Custom} {
		e := fake.Request("p-agent", 3)
		e.Type, e.Variables = kind, []event.Variable{{Name: "email", Value: "lou@example.org"}}
		events = append(events, fake.Times(4, e)...)
	}

	inURL := fake.Times(2, fake.Request("p-agent", 3), func(e *event.Event) { e.Page = "https://acme.example/?email=lou" })

	s := open(t, having(events, inURL)).as(fake.Member)
	s.see(eraseEmail).want("is in 12 stored events", "is in a URL of 2 stored events") // 4 of each measure

	form := s.see("/erasures/new?in=p-agent&variable=emial").want("No stored event", `not erased: "email"`)
	s.send(form, http.StatusSeeOther, "typed", "emial", "current", fake.Password).want("is being erased")
}

func TestAdminsEraseAVariableOfADeletedPackage(t *testing.T) {
	s := open(t, applying(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindPackage, ID: "p-agent"}})).as(fake.Member)
	s.see("/erasures/new?owner=acme&variable=email").want(", deleted)")

	form := s.see(eraseEmail).want("acme/agent (deleted)")
	s.send(form, http.StatusSeeOther, "typed", "email", "current", fake.Password).want("was erased from acme/agent")
	equal(t, "erasures", s.erasures(), 1)
}
