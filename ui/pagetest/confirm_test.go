package pagetest

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

var (
	withApt   = editing("p-agent", func(p *catalog.Package) { p.Apt = true })
	switchOff = url.Values{"switch": {"off"}}
)

func TestAQuestionLeadsBackOnlyToThisSite(t *testing.T) {
	s := open(t, withApt).as(fake.Member)
	for referer, want := range map[string]string{"": "/", "https://gate.example" + aptPath: aptPath, "https://gate.example//other.example": "/"} {
		equal(t, "Cancel after "+referer, parsed(t, s.post(aptPath, switchOff, "Referer", referer)).link("Cancel"), want)
	}
}

func TestAQuestionIsAskedAgainIfOtherAddressesWouldEnd(t *testing.T) {
	s := open(t, withApt).as(fake.Member)
	question := s.submit(aptPath, switchOff, http.StatusConflict)

	p := *s.view().Package("p-agent")
	p.Domains = []catalog.PackageDomain{{ID: "new", Name: "registry.acme.example"}}
	s.opts.Store.Must(catalog.Op{Package: &p})

	question = s.send(question, http.StatusConflict).want("registry.acme.example/apt/")
	equal(t, "apt before the second answer", s.view().Package("p-agent").Apt, true)
	s.send(question, http.StatusSeeOther)
	equal(t, "apt after it", s.view().Package("p-agent").Apt, false)
}

func TestARouteHidesARepositoryOnlyAfterAConfirmation(t *testing.T) {
	s := open(t, withApt).as(fake.Member)
	v := s.see("/packages/new?type=file").fields("#package-form")
	v.Del("domain") // the repository is on the default host
	v.Set("name", "mirror")
	v.Set("route_path", "/apt/*")
	v.Set("route_url", "https://mirror.example/apt/*")

	s.send(s.submit("/packages/new", v, http.StatusConflict).want("hides the apt repository of acme/agent"), http.StatusSeeOther)
}

func TestAUserTakesAFormerNameOnlyAfterAConfirmation(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	s.submit("/organizations/orbit/settings", url.Values{"name": {"apogee"}}, http.StatusSeeOther)

	question := s.submit("/users", url.Values{"name": {"orbit"}, "current": {fake.Password}}, http.StatusConflict).want("no longer serves the package apogee/worker")
	equal(t, "the user exists before the answer", s.view().UserByName("orbit") != nil, false)
	equal(t, "the password in the page", question.fields("#confirmation")["current"], []string{""})
	s.send(question, http.StatusOK, "current", fake.Password)
	equal(t, "the user exists after it", s.view().UserByName("orbit") != nil, true)
}
