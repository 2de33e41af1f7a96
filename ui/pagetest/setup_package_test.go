package pagetest

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

const pastedInSetup = "/setup/package/new?owner=acme&paste=https://git.example/acme/rocket"

// inSetup checks that a page has the steps instead of the menu.
func inSetup(t *testing.T, d *doc) *doc {
	t.Helper()
	assert.Len(t, d.texts(".first-sequence"), 1, "lists of the setup's steps on the page %q", d.texts("h1"))
	assert.Empty(t, d.texts(".nav"), "menu on the setup's page %q", d.texts("h1"))

	return d
}

func isAdjusting(d *doc) bool { return has(d.within("#adjust").root, "open") }

func TestPastingStaysInTheSetup(t *testing.T) {
	for pasted, next := range map[string]string{
		"https://git.example/acme/rocket":                  "/install",
		"https://files.example/rocket-1.2-linux-amd64.tgz": "/1.2/linux-amd64.tgz",
		"docker pull ghcr.io/acme/rocket":                  "/acme/rocket",
		"pip install rocket":                               "/simple/ rocket",
		"helm repo add rocket https://charts.example":      "curl",
		"npm install rocket":                               "shows how it is counted",
		"cabal install rocket":                             "shows how it is counted",
	} {
		t.Run(pasted, func(t *testing.T) {
			s := open(t, with(withSteps, withRelease)).as(fake.Operator)
			path := s.see("/setup/package").attr("form", "action") + "?paste=" + url.QueryEscape(pasted)

			form := inSetup(t, s.see(path))
			form.within("#commands").want(next)
			equal(t, "Adjust is open", isAdjusting(form), false)
			equal(t, "main buttons", form.texts(".button-main"), []string{"Create package"})

			for range 2 { // a double click
				inSetup(t, s.sendIn(form, "#edit", http.StatusSeeOther)).want("Try a download", next)
			}

			back := s.see(path).want("already exists")
			s.see(back.link("Continue with it")).want("Try a download", next)
		})
	}
}

func TestThePreviewHasTheCommandsOfTheNextPage(t *testing.T) {
	list := &releases.List{Releases: []releases.Release{
		{Tag: "v1.2", Files: []releases.File{{Name: "rocket-1.2-linux-amd64.tgz"}, {Name: "rocket-1.2-windows-amd64.zip"}}},
	}}
	s := open(t, with(withSteps, func(o *fake.World) {
		o.Manage.Releases = func(ctx context.Context, p releases.Project, _ func([]releases.Release) bool) ([]releases.Release, error) {
			return list.Releases, o.Secrets().Save(ctx, 1, catalog.ReleaseLists+string(p), list) // as the leader will
		}
	})).as(fake.Operator)

	for _, tt := range []struct{ name, installer, path string }{
		{"rocket", "/install.ps1", "/dl/{version}/{file}"},
		{"second", "/install/second.ps1", "/adjusted/{version}/{file}"},
	} {
		form := s.see("/setup/package/new?owner=acme&paste=https://git.example/acme/" + tt.name)
		form.within("#commands").want(tt.installer, "In PowerShell", "/latest/rocket-latest-linux-amd64.tgz")

		form = s.sendIn(form, "#edit", http.StatusOK, "do", "try", "route_path", tt.path)
		next := s.sendIn(form, "#edit", http.StatusSeeOther)
		equal(t, "commands of "+tt.name, form.within("#commands").texts("pre"), next.texts("pre"))
	}
}

func TestTheSetupReportsATakenNameOnce(t *testing.T) {
	s := open(t, with(withSteps, withRelease)).as(fake.Operator)
	for do, status := range map[string]int{"try": http.StatusOK, "save": http.StatusUnprocessableEntity} {
		d := s.sendIn(s.see(pastedInSetup), "#edit", status, "do", do, "name", "agent").lacks("p-agent")
		d.within("#commands").want("acme/agent already exists") // typing updates this part
		equal(t, "reports after "+do, strings.Count(textOf(d.root), "already"), 1)
		equal(t, "refusal after "+do, d.says("Not saved"), do == "save")
	}

	s.sendIn(s.see(pastedRepository+"&owner=acme"), "#edit", http.StatusOK, "do", "try", "name", "agent").want("with this name").lacks("p-agent")
}

func TestAdjustOpensOnlyForItsOwnFields(t *testing.T) {
	s := open(t, with(withSteps, withRelease)).as(fake.Operator)
	form := s.see(pastedInSetup)

	for _, tt := range []struct {
		field, value string
		status       int
		opens        bool
	}{
		{field: "program", value: "lift off", status: http.StatusUnprocessableEntity},
		{field: "name", value: "", status: http.StatusUnprocessableEntity},
		{field: "route_path", value: "/{version", status: http.StatusUnprocessableEntity, opens: true},
		{field: "domain", value: "not a domain", status: http.StatusUnprocessableEntity, opens: true},
		{field: "do", value: "add-route", status: http.StatusOK, opens: true},
	} {
		d := inSetup(t, s.sendIn(form, "#edit", tt.status, tt.field, tt.value))
		equal(t, "Adjust is open after "+tt.field, isAdjusting(d), tt.opens)
	}

	other := inSetup(t, s.see(form.link("/rocket/{version}/{file}")))
	equal(t, "Adjust is open for another path", isAdjusting(other), true)
}

func TestTheSetupOffersTheTypesForUnreadableText(t *testing.T) {
	s := open(t, withSteps).as(fake.Operator)
	d := inSetup(t, s.see("/setup/package/new?paste=what+is+this"))
	equal(t, "field is invalid", d.attr("#paste", "aria-invalid"), "true")

	for _, link := range d.within(".kinds").all("a") {
		equal(t, "Adjust is open", isAdjusting(inSetup(t, s.see(attr(link, "href")))), true)
	}
	s.as(fake.Member).page(pastedInSetup, http.StatusForbidden)
}

func TestTheSetupAsksForTheKeysOfARepository(t *testing.T) {
	s := open(t, with(withSteps, withRelease)).as(fake.Operator)
	d := inSetup(t, s.sendIn(s.see(pastedInSetup), "#edit", http.StatusSeeOther, "offer", "apt")).want("needs signing keys")

	spare := s.sendIn(d.lacks("Your password"), "#apt-keys", http.StatusOK)
	equal(t, "menus beside the spare key", len(spare.all(".nav")), 0)

	d = inSetup(t, s.see(spare.link("Done"))).lacks("needs signing keys")
	s.see(d.link("Continue the setup")).want("Try a download")
}
