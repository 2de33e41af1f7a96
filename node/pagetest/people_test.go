package pagetest

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"golang.org/x/net/html"

	"github.com/tallygate/tallygate/cluster"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/pagetest/fake"
)

// send posts a form and returns the resulting page, after a redirect if there is one.
func (s *site) send(path string, form url.Values) *doc {
	s.t.Helper()
	answer := s.post(path, form)
	if answer.StatusCode == http.StatusSeeOther {
		return s.page(answer.Header.Get("Location"), http.StatusOK)
	}
	return parsed(s.t, answer)
}

func (s *site) view() *catalog.View { return s.opts.Store.View() }

// roleOf returns a user's role in an organization.
func (s *site) roleOf(user, org string) catalog.Role {
	return s.view().Role(s.view().UserByName(user).ID, org)
}

func TestOrganizationPageDependsOnTheRole(t *testing.T) {
	s := open(t, nil).as(fake.Organizer)
	for _, c := range []struct {
		org                string
		selects, forms     int // menus to change roles; forms to invite and add members
		settings, transfer bool
	}{
		{org: "nova"}, // a member can only leave
		{org: "orbit", selects: 2, forms: 1, settings: true},                 // an admin can change themself and members, but not the owner
		{org: "comet", selects: 1, forms: 1, settings: true, transfer: true}, // the only owner can't change their role
	} {
		d := s.page("/organizations/"+c.org, http.StatusOK)
		if n := len(d.all(".choose")); n != c.selects {
			t.Errorf("%s: %d roles can be changed, want %d", c.org, n, c.selects)
		}
		if n := len(d.all("#invite-role")); n != c.forms {
			t.Errorf("%s: %d forms for invitations, want %d", c.org, n, c.forms)
		}
		if offered := slices.Contains(d.texts("a"), "Settings"); offered != c.settings {
			t.Errorf("%s: link to the settings is %v", c.org, offered)
		}
		if offered := len(d.all("#heir")) > 0; offered != c.transfer {
			t.Errorf("%s: form to transfer ownership is %v", c.org, offered)
		}
	}
	if !s.page("/organizations/nova", http.StatusOK).says("Yes, leave") {
		t.Error("a member can't leave")
	}
	s.page("/organizations/nova/settings", http.StatusForbidden)
	s.page("/audit?owner=nova", http.StatusForbidden)
	s.page("/users", http.StatusForbidden)
	for _, path := range []string{"/organizations/nobody", "/organizations/nobody/settings", "/audit?owner=kim"} {
		s.page(path, http.StatusNotFound)
	}
}

func TestChangeMembers(t *testing.T) {
	s := open(t, nil).as(fake.Organizer)
	if d := s.send("/organizations/comet/members", url.Values{"add": {"yes"}, "member": {" Kim "}, "role": {"admin"}}); !d.says("The role is changed") || s.roleOf("kim", "comet") != catalog.RoleAdmin {
		t.Errorf("kim is %q", s.roleOf("kim", "comet"))
	}
	s.send("/organizations/comet/members", url.Values{"member": {"kim"}, "role": {"member"}})
	if got := s.roleOf("kim", "comet"); got != catalog.RoleMember {
		t.Errorf("kim is %q", got)
	}
	if d := s.send("/organizations/comet/members/remove", url.Values{"member": {"kim"}}); !d.says("The member is removed") || s.roleOf("kim", "comet") != "" {
		t.Error("kim is still a member")
	}
	for _, c := range []struct {
		path string
		form url.Values
		want string
	}{
		{"/organizations/comet/members", url.Values{"add": {"yes"}, "member": {"ghost"}, "role": {"member"}}, "There is no user “ghost”. Invite them with a link, so that they can create an account."},
		{"/organizations/comet/members", url.Values{"add": {"yes"}, "role": {"member"}}, "Enter the name of a user."},
		{"/organizations/comet/members/remove", url.Values{"member": {"ada"}}, `ada is the only owner of "comet"; make another member an owner first.`},
		{"/organizations/orbit/members/remove", url.Values{"member": {"kim"}}, "Only an owner can change or remove owners and admins."},
		{"/organizations/orbit/members", url.Values{"member": {"sam"}, "role": {"owner"}}, "Only an owner can make someone an owner."},
		{"/organizations/comet/owner", url.Values{"member": {"sam"}, "typed": {"come"}}, "Type the organization’s name, comet, to confirm. Nothing was changed."},
	} {
		answer := s.post(c.path, c.form)
		if got := parsed(t, answer).text("#refused"); got != c.want || answer.StatusCode != http.StatusUnprocessableEntity {
			t.Errorf("%s %v: %d %q, want %q", c.path, c.form, answer.StatusCode, got, c.want)
		}
	}
	s.send("/organizations/comet/owner", url.Values{"member": {"sam"}, "typed": {"comet"}})
	if s.roleOf("sam", "comet") != catalog.RoleOwner || s.roleOf("ada", "comet") != catalog.RoleAdmin {
		t.Errorf("after the transfer, sam is %q and ada is %q", s.roleOf("sam", "comet"), s.roleOf("ada", "comet"))
	}
	if d := s.send("/organizations/nova/members/remove", url.Values{"member": {"ada"}}); !d.says("You have left the organization") {
		t.Error("missing notice after leaving")
	}
}

func TestInvitationLinksAreShownOnce(t *testing.T) {
	s := open(t, nil).as(fake.Organizer)
	d := s.send("/organizations/comet/invitations", url.Values{"role": {"member"}, "email": {"alex@example.org"}})
	if link := d.text("#secret"); !strings.HasPrefix(link, s.server.URL+"/invitation?secret=tgi_") {
		t.Errorf("the link is %q", link)
	}
	d = s.page("/organizations/comet", http.StatusOK)
	if !d.says("alex@example.org") || d.says("tgi_") {
		t.Error("the invitation isn't listed, or its secret is")
	}
	for i := range s.view().InvitationsOf(s.view().Organization("comet").ID) {
		if !s.send("/organizations/comet/invitations/revoke", url.Values{"id": {i.ID}}).says("is revoked") {
			t.Error("the invitation isn't revoked")
		}
	}
	if s.page("/organizations/comet", http.StatusOK).says("alex@example.org") {
		t.Error("the invitation is still listed")
	}
}

func TestCreateChangeAndDeleteOrganizations(t *testing.T) {
	s := open(t, nil).as(fake.Organizer)
	if d := s.send("/people/organizations", url.Values{"name": {"Rocket"}}); d.text("h1") != "rocket" {
		t.Errorf("heading %q after creating it", d.text("h1"))
	}
	if got := s.send("/people/organizations", url.Values{"name": {"a b"}}).text("#refused"); !strings.Contains(got, "can't be part of a host name") {
		t.Errorf("refused: %q", got)
	}
	form := url.Values{"name": {"rockets"}, "description": {"We make them"}, "website": {"https://rocket.example"}}
	if d := s.send("/organizations/rocket/settings", form); !d.says("Saved") || s.view().Organization("rockets").Description != "We make them" {
		t.Error("not saved")
	}
	form.Set("as_version", "build, release")
	if d := s.send("/organizations/rockets/settings", form); s.view().Organization("rockets").VariableOverrides["release"] != "version" || attr(d.all("#as-version")[0], "value") != "build release" {
		t.Error("the variables are not saved")
	}
	form.Set("as_platform", "{build}")
	refused := s.send("/organizations/rockets/settings", form)
	if got := refused.text("#refused"); !strings.Contains(got, "build can’t count as both version and platform") {
		t.Errorf("error for a variable entered twice: %q", got)
	}
	if got := attr(refused.all("#as-platform")[0], "value"); got != "{build}" || s.view().Organization("rockets").VariableOverrides["build"] != "version" {
		t.Errorf("the form has %q, and the refused change may be saved", got)
	}
	form.Del("as_platform")
	form.Del("as_version")
	form.Set("website", "ftp://x")
	d := s.send("/organizations/rockets/settings", form)
	if got := d.text("#refused"); !strings.HasPrefix(got, "The website ") {
		t.Errorf("refused: %q", got)
	}
	if s.view().Organization("rockets").VariableOverrides["build"] != "version" {
		t.Error("a form without the variables has removed them")
	}
	if got := attr(d.all("#website")[0], "value"); got != "ftp://x" {
		t.Errorf("the input is lost: %q, want \"ftp://x\"", got)
	}
	if got := s.send("/organizations/rockets/delete", url.Values{"typed": {"rocket"}}).text("#refused"); !strings.Contains(got, "Nothing was deleted") {
		t.Errorf("refused: %q", got)
	}
	if !s.send("/organizations/rockets/delete", url.Values{"typed": {"rockets"}}).says("is deleted") {
		t.Error("not deleted")
	}
	owning := open(t, nil).as(fake.Operator).page("/organizations/orbit/settings", http.StatusOK)
	if !owning.says("orbit still owns 2 packages") || len(owning.all("#typed")) > 0 {
		t.Error("an organization with packages can be deleted, or the page doesn't list them")
	}
}

func TestSettingsKeepUnsupportedVariables(t *testing.T) {
	s := open(t, nil).as(fake.Organizer)
	form := url.Values{"name": {"comet"}, "as_version": {"build"}, "as_platform": {attr(s.page("/organizations/comet/settings", http.StatusOK).all("#as-platform")[0], "value")}}
	s.send("/organizations/comet/settings", form)
	if got, want := s.view().Organization("comet").VariableOverrides, map[string]string{"os name": "platform", "build": "version"}; !maps.Equal(got, want) {
		t.Errorf("saved %v, want %v", got, want)
	}
}

func TestConvertUserToOrganization(t *testing.T) {
	s := open(t, nil).as(fake.Organizer)
	if !s.send("/people/convert", url.Values{"typed": {"ada"}, "new_name": {"kim"}}).says("choose another") {
		t.Error("a name that is already used isn't refused")
	}
	if d := s.send("/people/convert", url.Values{"typed": {"ada"}, "new_name": {"ada-kim"}}); !d.says("everything you owned") {
		t.Error("not converted")
	}
	if s.view().Organization("ada") == nil || s.view().UserByName("ada-kim") == nil {
		t.Error("the organization or user is missing")
	}
}

func TestOperatorsManageUsers(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	if link := s.send("/users", url.Values{"name": {"Lee"}}).text("#secret"); !strings.Contains(link, "/sign-in/link?secret=") {
		t.Errorf("the link is %q", link)
	}
	if !s.send("/users", url.Values{"name": {"lee"}}).says("Another user already has this name") {
		t.Error("a name that is already used isn't refused")
	}
	if n := len(s.page("/users?q=kim@example.org", http.StatusOK).within("table").all("tr")); n != 2 {
		t.Errorf("%d rows for the email address, want 2", n)
	}
	for do, want := range map[string]string{"disable": "All sessions have ended", "enable": "The user is enabled", "link": "Send this link to kim", "reset": "Send this link to kim", "x": "Unknown action"} {
		if !s.send("/users/kim", url.Values{"do": {do}}).says(want) {
			t.Errorf("%s: missing text %q", do, want)
		}
	}
}

func TestAuditLog(t *testing.T) {
	s := open(t, nil).as(fake.Organizer)
	d := s.page("/audit?owner=orbit&kind=package&by=kim", http.StatusOK)
	for _, want := range []string{"Changed package orbit/site", "with the token “release pipeline”", "Website", "https://orbit.example/site"} {
		if !d.says(want) {
			t.Errorf("missing text %q", want)
		}
	}
	if got := attr(d.all("a")[slices.Index(d.texts("a"), "CSV of these changes")], "href"); got != "/v1/audit/export?bom=true&by=kim&format=csv&kind=package&owner=orbit" {
		t.Errorf("the download is %s", got)
	}
	if !s.page("/audit?owner=orbit&to=2020-01-01", http.StatusOK).says("No changes match") {
		t.Error("changes are listed before the first one")
	}
	if !s.page("/audit?owner=orbit&from=yesterday", http.StatusOK).says("“yesterday” is not a date") {
		t.Error("missing error for an invalid date")
	}
	for i := range 60 {
		s.send("/organizations/comet/members", url.Values{"member": {"sam"}, "role": {[]string{"admin", "member"}[i%2]}})
	}
	if rows := len(s.page(s.page("/audit?owner=comet", http.StatusOK).link("Older"), http.StatusOK).all("time")); rows < 10 || rows > 50 {
		t.Errorf("%d older changes", rows)
	}
}

func TestAuditPageStaysSmall(t *testing.T) {
	s := open(t, func(w *fake.World) {
		for i := range 51 {
			text := strings.Repeat([]string{"+", `"`}[i%2], 1000) // five times as long in HTML
			p := &catalog.Package{ID: "big", Owner: "orbit", Name: "big", Type: catalog.File, ShortDescription: text, LongDescription: strings.Repeat(text, 10)}
			for j := range 100 {
				p.Routes = append(p.Routes, catalog.Route{ID: fmt.Sprint(j), IncomingPath: fmt.Sprint("/big/", i, "/", j)})
			}
			w.Store.Must(catalog.Op{Package: p})
		}
	}).as(fake.Organizer)
	body, err := io.ReadAll(s.get("/audit?owner=orbit").Body)
	if err != nil || len(body) >= 1e6 {
		t.Errorf("the page has %d bytes: %v", len(body), err)
	}
	d := s.page("/audit?owner=orbit", http.StatusOK)
	if whole := d.link("Whole change as JSON"); !strings.HasPrefix(whole, "/v1/audit?before=") || d.link("Older") == "" {
		t.Errorf("the page doesn't lead to what it leaves out: %q", whole)
	}
}

func TestRefusedFormsKeepTheInput(t *testing.T) {
	s := open(t, nil).as(fake.Organizer)
	for _, c := range []struct {
		path   string
		form   url.Values
		folded bool // whether the form is inside <details>
	}{
		{"/people/convert", url.Values{"new_name": {"ada-kim"}, "typed": {"ad"}}, true},
		{"/organizations/comet/owner", url.Values{"member": {"sam"}, "typed": {"come"}}, true},
		{"/organizations/comet/delete", url.Values{"typed": {"come"}}, true},
		{"/organizations/comet/invitations", url.Values{"role": {"admin"}, "email": {strings.Repeat("k", 300)}}, false},
		{"/organizations/comet/members", url.Values{"add": {"yes"}, "role": {"admin"}, "member": {"ghost"}}, false},
		{"/account/tokens", url.Values{"token_name": {" "}, "days": {"365"}, "scope": {"write"}}, false},
	} {
		d := s.send(c.path, c.form)
		c.form.Del("add") // a button
		again := slices.IndexFunc(d.all("form"), func(form *html.Node) bool {
			return attr(form, "action") == c.path && fieldsOf(form).Encode() == c.form.Encode()
		})
		if again < 0 {
			t.Errorf("%s: no form contains the input %v", c.path, c.form)
		} else if c.folded && !has(d.all("form")[again].Parent, "open") {
			t.Errorf("%s: the refused form is hidden", c.path)
		}
	}
}

func TestChangesWithoutALeader(t *testing.T) {
	s := open(t, nil).as(fake.Organizer)
	s.opts.Store.Fail = cluster.ErrNoLeader
	if answer := s.post("/people/organizations", url.Values{"name": {"x"}}); answer.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("%s", answer.Status)
	}
	s.opts.Store.Fail = errors.New("disk")
	if answer := s.post("/people/organizations", url.Values{"name": {"x"}}); answer.StatusCode != http.StatusInternalServerError {
		t.Errorf("%s", answer.Status)
	}
}
