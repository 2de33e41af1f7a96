package pagetest

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

func TestDisablingAUserNamesTokensAndNeedsNoPassword(t *testing.T) {
	s := open(t, nil).as(fake.Operator)

	s.submit("/users/kim", url.Values{"do": {"disable"}, "current": {""}}, http.StatusConflict).want("release pipeline").lacks("Your password")
}

func TestOnlyAdminsManageTheNotificationsOfAnOrganization(t *testing.T) {
	s := open(t, nil)
	form := url.Values{"about": {"owner:orbit"}, "organization": {"orbit"}, "kind": {"weekly-summary"}, "channel": {"slack"}, "address": {"https://team.example/x"}}

	s.as(fake.Member).submit("/notifications", form, http.StatusUnprocessableEntity).want("of which you are an admin")
	s.as(fake.Operator).submit("/notifications", form, http.StatusSeeOther)

	s.as(fake.Organizer).see("/notifications").want("team.example", "belongs to orbit", "created by operator")
	s.as(fake.Member).see("/notifications").lacks("team.example")
}
