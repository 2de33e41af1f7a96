package pagetest

import (
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// sourceOfEachPackage gives each package a source on npm, which is named after the package's ID.
func sourceOfEachPackage(w *fake.World) {
	w.Figures.Counters = func(p *catalog.Package) []publiccounts.Counter {
		source := publiccounts.Sources(&catalog.Package{PublicCounts: []string{"npm:of-" + p.ID}})[0]
		history := &publiccounts.History{Read: fake.Now, First: fake.Now.Truncate(24*time.Hour).AddDate(0, 0, -4), Days: []int64{70_000, -1, 7_001}}
		return []publiccounts.Counter{{Source: source, History: history}}
	}
	w.Manage.Counters = w.Figures.Counters
}

func TestPublicCountsAreAChoiceOfTheLink(t *testing.T) {
	existing := applying(catalog.Op{Share: &catalog.Share{ID: "old", Owner: "acme", PackageID: "p-server", Hash: access.Hash("old")}})
	s := open(t, with(sourceOfEachPackage, existing)).as(fake.Member)
	visitor := s.visitor()

	preview := s.see("/shares/preview/acme/all").lacks("77,001")
	visitor.see(s.share(preview.fields(".offer"))).lacks("77,001")

	// The choice stays when the period changes.
	preview = s.see(s.see(preview.link("Show public counts")).link("Last 7 days")).want("77,001", "Hide public counts")
	visitor.see(s.share(preview.fields(".offer"))).want("of-p-server", "of-p-telemetry", "77,001").lacks("of-p-site")

	visitor.see("/shared/old?public-counts=on").lacks("77,001")
	s.submit("/shares/public-counts", url.Values{"owner": {"acme"}, "id": {"old"}, "switch": {"on"}}, http.StatusSeeOther).want("Hide public counts")
	visitor.see("/shared/old").want("of-p-server", "77,001").lacks("of-p-telemetry")
}

func TestTheBadgeFormOffersEachSource(t *testing.T) {
	s := open(t, sourceOfEachPackage).as(fake.Member)
	s.see("/badge?package=p-server&kind=npm:of-p-server").want("npm (of-p-server)", "/package/installs-badge/p-server?source=npm")
}
