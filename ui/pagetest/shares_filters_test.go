package pagetest

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

func TestALinkHasTheFiltersOfItsPage(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	for _, path := range []string{"/", display.PackagePath(s.view().Package("p-server"))} {
		page := s.see(path + "?country=DE&company=CERN&period=7d")
		preview := s.see(s.see(page.link("Share statistics")).link("Last 28 days"))
		preview.want("It is limited to Country Germany · Company CERN")
		link := s.share(preview.fields(".offer"))

		// Readers can't replace the filters, or read one that names a company.
		shared := s.visitor().see(link + "?period=7d&country=FR&filters=country%3DFR")
		shared.want("Filtered by Country Germany · other filters").lacks("CERN", "without filters")
		equal(t, path, shared.text(".card-figure"), page.text(".card-figure"))
	}

	s.see("/segments").want("Country Germany · Company CERN", "UTC by "+fake.Member)
}

func TestAPreviewSaysWhatALinkCannotHave(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	page := s.see("/?country=DE&bots=1&version=" + url.QueryEscape("<1.6"))
	preview := s.see(s.see(page.link("Share statistics")).link("Last 7 days"))
	preview.want("Links don’t support the filter “Version <1.6”", "A link can’t include bots")
	assert.Equal(t, "country=DE", preview.fields(".offer").Get("query"))
}

func TestASegmentKeepsThePackageOrCompanyOfItsPage(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	server := display.PackagePath(s.view().Package("p-server"))
	for _, tt := range []struct{ name, path, query, opens string }{
		{"Of a package", server + "?country=DE", "package=p-server&country=DE", server + "?country=DE"},
		{"Of a company", "/companies/CERN", "company=CERN", "/?company=CERN"},
	} {
		form := s.see(tt.path).within("#filter-menu").fields(".owners-form")
		form.Set("name", tt.name)
		require.Equal(t, http.StatusSeeOther, s.post("/segments", form).StatusCode)

		assert.Equal(t, tt.query, s.view().SegmentByName(fake.Member, tt.name).Query)
		assert.Equal(t, tt.opens, s.see("/segments").link(tt.name))
	}
}

func TestTheListOfSegmentsSaysThatACompanyWasMerged(t *testing.T) {
	moved := []catalog.MovedNetwork{{Network: "AS64500", From: "Orbit", To: "Globex"}, {Network: "AS64501", From: "Orbit", To: "Nova", Renamed: true}}
	segment := &catalog.Segment{ID: "g-customer", Owner: "acme", Name: "Customer", Query: "company=Orbit", Moved: moved}

	open(t, applying(catalog.Op{Segment: segment})).as(fake.Member).see("/segments?owner=acme").
		want("Networks of Orbit were moved to Globex, whose downloads aren’t included.").lacks("moved to Nova")
}
