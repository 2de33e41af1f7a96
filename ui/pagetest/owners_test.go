package pagetest

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// inOrbit adds the member to the organization orbit.
func inOrbit(o *fake.World) {
	o.Store.Must(catalog.Op{Membership: &catalog.Membership{ID: "m-orbit", UserID: fake.MemberID, OrganizationID: "o1", Role: catalog.RoleMember}})
}

func TestMembersOfSeveralOrganizationsChooseOne(t *testing.T) {
	s := open(t, inOrbit).as(fake.Member)
	for _, tt := range []struct{ path, current string }{
		{"/?owner=acme", "acme"},
		{"/?owner=others", "orbit"},
	} {
		d := s.see(tt.path)
		if got := d.within(".owners").text(".menu-name"); got != tt.current {
			t.Errorf("%s shows statistics of %q, want %s", tt.path, got, tt.current)
		}
	}
	equal(t, "without an owner, the overview", s.get("/?period=7d").Header.Get("Location"), "/?owner=acme&period=7d")
	equal(t, "link to choose acme", s.see("/?owner=orbit").within(".owners").link("acme"), "/?owner=acme")
	s.see("/packages/orbit/docker/worker").within("h1").want("worker")
	for _, path := range []string{"/packages/orbit/docker/worker", "/releases?package=p-worker", "/events?in=p-worker", "/people?owner=orbit"} {
		assert.Equal(t, "/?owner=orbit", s.see(path).within(".nav").link("Overview"), "link to the overview on %s", path)
	}
	s.see("/?owner=acme").want("acme-cli").lacks("worker")
}

func TestPackagePermissionsShowOnlyThatPackage(t *testing.T) {
	s := open(t, func(o *fake.World) {
		having(fake.Times(1, fake.Request("k-worker", 3), valued(report.ByCompany, "CERN"), func(e *event.Event) { e.Owner = "kim" }))(o)
		o.Store.Must(
			catalog.Op{Package: &catalog.Package{ID: "k-worker", Owner: "kim", Name: "worker", Type: catalog.NPM}},
			catalog.Op{Package: &catalog.Package{ID: "k-site", Owner: "kim", Name: "site", Type: catalog.NPM}},
			catalog.Op{Permission: &catalog.Permission{ID: "m", UserID: fake.MemberID, PackageID: "k-worker", Level: catalog.RoleMember}})
	}).as(fake.Member)
	s.see("/packages/kim/npm/worker")
	s.page("/packages/kim/npm/site", http.StatusNotFound)
	s.see("/").want("worker").lacks("site")
	companies := s.see("/panel/top/company?in=k-worker")
	equal(t, "link of a company", companies.link("CERN"), "/companies/CERN?in=k-worker")
	s.see(companies.link("CERN")).want("worker").lacks("site")
}

func TestOperatorsEnterOrganizationsThatTheMenuLacks(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	for i := range 10 { // the sample has three
		equal(t, "fields with up to twelve organizations", len(s.see("/people").within(".owners").all("form")), 0)
		s.opts.Store.Must(catalog.Op{Organization: &catalog.Organization{ID: fmt.Sprint("z", i), Name: fmt.Sprint("z", i)}})
	}
	menu := s.see("/domains?owner=z9&period=7d").within(".owners")
	equal(t, "form", menu.attr("form", "action")+"?"+menu.fields("form").Encode(), "/domains?owner=&period=7d")
	equal(t, "the chosen organization", menu.link("z9"), "/domains?owner=z9&period=7d")
	equal(t, "entries", len(menu.all("a")), 1+12+1)
}
