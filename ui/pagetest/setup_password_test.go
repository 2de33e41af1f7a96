package pagetest

import (
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// submitWithoutPassword submits the archive's form as a browser does that wasn't asked for the password.
func (s *site) submitWithoutPassword(path string, status int) *doc {
	s.t.Helper()
	form := archiveForm()
	form.Del("current")
	return s.submit(path, form, status)
}

func TestTheSetupAsksForNoPasswordAfterASignInLink(t *testing.T) {
	s := open(t, with(withSteps, fake.Unguarded)).as(fake.Operator)
	s.post("/account/password", url.Values{"password": {"a new long password"}})

	for _, path := range []string{"/setup/archive", "/setup/mail", "/setup/heartbeat", "/setup/backup"} {
		s.see(path).lacks("Your sign-in password")
	}
	s.submitWithoutPassword("/setup/archive", http.StatusSeeOther).want("Saved.").lacks("Your sign-in password")
}

func TestPagesOutsideTheSetupAskForThePasswordAfterASignInLink(t *testing.T) {
	s := open(t, with(withSteps, fake.Unguarded)).as(fake.Operator)
	for _, path := range []string{"/safeguards/archive", "/backup"} {
		s.submitWithoutPassword(path, http.StatusForbidden).want("Your sign-in password")
	}
}

func TestTheSetupAsksOtherSessionsForThePassword(t *testing.T) {
	s := open(t, fake.Unguarded).signIn("/sign-in", url.Values{"name": {fake.Operator}, "password": {fake.Password}})
	s.submitWithoutPassword("/setup/archive", http.StatusForbidden).want("Your sign-in password")
}

func TestTheSetupAsksForThePasswordAfter15Minutes(t *testing.T) {
	now := fake.Now
	s := open(t, with(fake.Unguarded, func(o *fake.World) {
		o.Access = access.New(access.Options{Catalog: o.Store, Now: func() time.Time { return now }})
	})).as(fake.Operator)

	now = now.Add(16 * time.Minute)
	d := s.submitWithoutPassword("/setup/archive", http.StatusForbidden).want("more than 15 minutes ago", "Your sign-in password")
	equal(t, "the open form gets the field", d.attr("#presence", "hx-swap-oob"), "true")
}
