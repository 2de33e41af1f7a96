package pagetest

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/node/pagetest/fake"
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
		d := s.page(tt.path, http.StatusOK)
		if got := d.within(".owners").text(".menu-name"); got != tt.current {
			t.Errorf("%s shows statistics of %q, want %s", tt.path, got, tt.current)
		}
	}
	if got := s.get("/?period=7d").Header.Get("Location"); got != "/?owner=acme&period=7d" {
		t.Errorf("without an owner, the overview leads to %q, want acme, which has more downloads", got)
	}
	if got := s.page("/?owner=orbit", http.StatusOK).within(".owners").link("acme"); got != "/?owner=acme" {
		t.Errorf("link to choose acme: %q, want \"/?owner=acme\"", got)
	}
	if got := s.page("/packages/orbit/docker/worker", http.StatusOK).text("h1"); !strings.Contains(got, "worker") {
		t.Errorf("heading of a package of orbit: %q", got)
	}
	for _, path := range []string{"/packages/orbit/docker/worker", "/releases?package=p-worker", "/events?in=p-worker", "/people?owner=orbit"} {
		if got := s.page(path, http.StatusOK).within(".nav").link("Overview"); got != "/?owner=orbit" {
			t.Errorf("%s links to the overview %q, want that of orbit", path, got)
		}
	}
	if d := s.page("/?owner=acme", http.StatusOK); !d.says("acme-cli") || d.says("worker") {
		t.Error("the list isn't limited to packages of acme")
	}
}

func TestMembersDoNotSeeOtherOrganizations(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	if d := s.page("/?owner=orbit", http.StatusOK); len(d.all(".owners")) != 0 || d.says("orbit") {
		t.Error("the page shows orbit to a user who isn't a member")
	}
	s.page("/packages/orbit/docker/worker", http.StatusNotFound)
}

func TestPackagePermissionsShowOnlyThatPackage(t *testing.T) {
	s := open(t, func(o *fake.World) {
		o.Store.Must(
			catalog.Op{Package: &catalog.Package{ID: "k-worker", Owner: "kim", Name: "worker", Type: catalog.NPM}},
			catalog.Op{Package: &catalog.Package{ID: "k-site", Owner: "kim", Name: "site", Type: catalog.NPM}},
			catalog.Op{Permission: &catalog.Permission{ID: "m", UserID: fake.MemberID, PackageID: "k-worker", Level: catalog.RoleMember}})
	}).as(fake.Member)
	s.page("/packages/kim/npm/worker", http.StatusOK)
	s.page("/packages/kim/npm/site", http.StatusNotFound)
	if d := s.page("/", http.StatusOK); !d.says("worker") || d.says("site") {
		t.Error("the list doesn't match the permissions")
	}
	companies := s.page("/panel/top/company?in=k-worker", http.StatusOK)
	if got := companies.link("CERN"); got != "/packages/kim/npm/worker?company=CERN" {
		t.Errorf("link of a company is %q, want the package's page", got)
	}
}

func TestOperatorsChooseAnyOrganization(t *testing.T) {
	d := open(t, nil).as(fake.Operator).page("/?country=DE", http.StatusOK)
	var names []string
	for _, a := range d.within(".owners").all("a") {
		names = append(names, textOf(a)+" "+attr(a, "href"))
	}
	want := []string{"All organizations /?country=DE", "comet /?owner=comet&country=DE", "nova /?owner=nova&country=DE", "orbit /?owner=orbit&country=DE"}
	if !slices.Equal(names, want) {
		t.Errorf("organizations in the menu: %q, want %q", names, want)
	}
}
