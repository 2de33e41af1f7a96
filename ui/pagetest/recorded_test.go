package pagetest

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// recorded has the events of [fake.Recorded].
var recorded = reading(fake.Recorded())

func TestARangeOfVersionsHasItsShareAndItsCompanies(t *testing.T) {
	s := open(t, recorded).as(fake.Member)
	for versions, want := range map[string]string{"<1.6": "5% of 200", "1.*": "100% of 200", "<1": "0% of 200"} {
		equal(t, versions, s.see("/panel/cards?version="+url.QueryEscape(versions)).text(".card-share"), want+" without filters")
	}
	equal(t, "companies", s.see("/companies?version=%3C1.6").within("tbody").texts("bdi"), []string{"ETH Zurich", "Volvo Group"})

	s.see("/companies?version=1.x").want("for a range, write 1.*")
	equal(t, "hint", s.see("/panel/cards?version=1.5").link("Show 1.5.*"), "/?version=1.5.%2A")
	s.see("/exclusions/new?version=%3C1.6").want("can't have a range")
	s.submit("/segments", url.Values{"owner": {"acme"}, "name": {"Old"}, "query": {"version=%3C1.6"}}, http.StatusUnprocessableEntity).want("can't have a range")
}

func TestASharedSegmentIsLiteralAndHasNoShare(t *testing.T) {
	s := open(t, with(recorded, applying(
		catalog.Op{Segment: &catalog.Segment{ID: "g", Owner: fake.Member, Name: "Some", Query: "version=1.*&version=1.5.2"}},
		catalog.Op{Share: &catalog.Share{ID: "s", Owner: fake.Member, SegmentID: "g", Hash: access.Hash("some")}},
	)))
	equal(t, "downloads", s.see("/shared/some/panel/cards").lacks("without filters").text(".card-figure"), "10")
}

func TestPixelsAndPackagesHaveTheirCounts(t *testing.T) {
	s := open(t, recorded).as(fake.Member)
	packages := s.see("/packages")
	equal(t, "downloads", packages.within("tbody").text("b"), "200")
	equal(t, "link that sorts", packages.within("thead").link("Package"), "/packages?sort=name")

	s.see(packages.link("Pixels")).want("7 in the last 28 days", "/guide 7")
}

func TestTheOnlyOrganizationIsSelected(t *testing.T) {
	s := open(t, func(o *fake.World) {
		o.Store.Clear()
		for _, id := range []string{"o2", "o3"} {
			o.Store.Must(catalog.Op{Delete: &catalog.Ref{Kind: catalog.KindOrganization, ID: id}})
		}
	}).as(fake.Operator)

	equal(t, "owner", s.see("/").lacks("All organizations").text(".org"), "orbit")
	equal(t, "fields for the owner", len(s.see("/packages/new?type=file").all("#owner")), 0)

	s.opts.Store.Must(catalog.Op{Package: &catalog.Package{ID: "p", Owner: "kim", Type: catalog.NPM, Name: "notes"}})
	s.see("/").want("All organizations")
}

func TestActivityNamesTheColumnOfReasonsOnlyIfItIsShown(t *testing.T) {
	const hint = "“Why not counted” column"
	s := open(t, nil).as(fake.Operator)
	s.see(s.see("/events").lacks(hint).link("Show why")).want(hint)
}

func TestOnlyAnImageWithCountsClaimsThem(t *testing.T) {
	for downloads, claims := range map[int64]bool{0: false, 3: true} {
		s := open(t, afterReports(func(answer any) any {
			if _, ok := answer.(report.Totals); ok {
				return report.Totals{Downloads: downloads}
			}
			return answer
		})).as(fake.Operator)

		form := s.see("/packages/new?owner=acme&paste=docker+pull+ghcr.io/acme/rocket").fields("#package-form")
		created := s.submit("/packages/new", form, http.StatusSeeOther).want("Package created.")
		assert.Equal(t, claims, created.says("keeps the counts"), "with %d downloads", downloads)
	}
}
