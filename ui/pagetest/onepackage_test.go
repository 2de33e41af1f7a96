package pagetest

import (
	"testing"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// patched has downloads of acme/agent, whose release 4.2.1 has taken over in the last week, and some of another package.
var patched = with(fake.Released, having(
	longAgo("p-agent"),
	fake.Times(30, fake.Request("p-agent", 20), valued(report.ByVersion, "4.2.0")),
	fake.Times(2, fake.Request("p-agent", 3), valued(report.ByVersion, "4.2.0"), valued(report.ByPlatform, "freebsd")),
	downloadsBy("p-agent", report.ByVersion, tally{"4.2.1": 8}),
	downloadsBy("p-server", report.ByPlatform, tally{"windows": 5}),
))

func TestReleasesShowTheirShareOfSevenDays(t *testing.T) {
	s := open(t, patched).as(fake.Member)
	for _, path := range []string{agentPage, "/releases?package=p-agent"} {
		s.see(path).within("#releases").want("Share last 7 days", "80%", "20%")
	}
	s.see(agentPage + "?platform=freebsd").within("#releases").want("100%")
	s.see(agentPage + "?from=2026-10-01&to=2026-10-20").within("#releases").want("Share 14–20 Oct").lacks("%")
}

func TestAGuestOfOnePackageGetsItsOverview(t *testing.T) {
	d := asGuest(t, patched, catalog.RoleMember, "p-agent").see("/")
	equal(t, "downloads", d.texts(".card-figure")[0], "40")
	equal(t, "link to the package", d.within("#only-package").link("acme/agent"), agentPage)
	d.within("#releases").want("80%")
	d.within("#top-platform").want("freebsd").lacks("windows")
}

func TestTheOverviewOfAnImageHasTheSharesOfItsReleases(t *testing.T) {
	s := asGuest(t, having(
		longAgo("p-server"),
		fake.Times(30, fake.Request("p-server", 20), valued(report.ByVersion, "4.2.0")),
		downloadsBy("p-server", report.ByVersion, tally{"4.2.1": 4, "4.2.1-alpine": 2, "latest": 3, "4.2.0": 1}),
	), catalog.RoleMember, "p-server")

	panel := s.see("/").within("#pulled").want("Share last 7 days")
	for _, d := range []*doc{panel, s.see(attr(panel.root, "hx-get"))} {
		equal(t, "versions", d.texts("bdi"), []string{"4.2.1", "latest", "4.2.0"})
		equal(t, "columns", d.within("thead").texts("th"), []string{"Version", "Downloads this period", "Share last 7 days"})
		equal(t, "downloads and shares", d.texts("td"), []string{"6", "60%", "3", "30%", "31", "10%"})
	}
	s.see(panel.link("All releases")).within("#releases").want("60%", "10%")
	s.see("/?platform=plan9").within("#pulled").want("No downloads")
}

func TestTheOverviewOfOnePackageHasVersionsAndPlatforms(t *testing.T) {
	kite := &catalog.Package{ID: "p-kite", Owner: "ida", Name: "kite", Type: catalog.File}
	ofKite := func(e *event.Event) { e.Owner, e.PackageID, e.Package = kite.Owner, kite.ID, kite.Name }
	s := open(t, with(
		applying(catalog.Op{User: &catalog.User{ID: "u-ida", Name: "ida"}}, catalog.Op{Package: kite}),
		having(
			fake.Times(5, fake.Request("p-agent", 9), ofKite, valued(report.ByVersion, "0.7"), valued(report.ByPlatform, "linux")),
			fake.Times(3, fake.Request("p-agent", 3), ofKite, valued(report.ByVersion, "0.8"), valued(report.ByPlatform, "linux")),
		),
	)).as("ida")

	d := s.see("/")
	d.within("#top-platform").want("linux")
	for _, d := range []*doc{d, s.see("/panel/releases"), s.see(d.link("Clients, domains and more")), s.see(d.link("Share statistics"))} {
		d.within("#top-version").want("0.7", "0.8")
		equal(t, "lists of packages", len(d.all("#packages"))+len(d.all("#top-package")), 0)
	}

	// The other lists have at most one value, so they are folded.
	b := show(t, s, "/", "ida")
	equal(t, "empty space beside the versions", eval[int](b, `document.querySelector(".grid").offsetWidth - document.querySelector("#top-version").offsetWidth`), 0)
}
