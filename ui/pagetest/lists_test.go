package pagetest

import (
	"context"
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// export presses an entry of a page's Export menu, and returns the URL of its file.
func (s *site) export(d *doc, label string) string {
	s.t.Helper()
	for _, button := range d.within("#file-menu").all("button") {
		if textOf(button) == label {
			form := url.Values{"format": {"csv"}, "file": {attr(button, "value")}}
			return s.get("/download?" + form.Encode()).Header.Get("Location")
		}
	}
	s.t.Fatalf("no %q in the Export menu", label)
	return ""
}

func TestExportListsWhatThePageShows(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	equal(t, "files", s.see("/?owner=acme").within("#file-menu").texts("button"), []string{"Chart", "Countries", "Companies", "Packages"})
}

func TestExportKeepsFiltersAndFormat(t *testing.T) {
	form := url.Values{"format": {"parquet"}, "file": {"top/variable:a%2Fb?country=DE"}}
	got := open(t, nil).as(fake.Member).get("/download?" + form.Encode()).Header.Get("Location")
	equal(t, "location", got, "/download/top/variable:a%2Fb?country=DE&format=parquet")
}

func TestExportLeadsOnlyToFiles(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	for _, file := range []string{"", "/series", "../account", "%"} {
		s.page("/download?file="+url.QueryEscape(file), http.StatusNotFound)
	}
}

func TestRowsAreSharesOfTheFilteredTotal(t *testing.T) {
	s := open(t, recorded).as(fake.Member)
	for query, want := range map[string]string{"": "5%", "compare=none": "5%", "version=1.5.2": "100%"} {
		assert.Contains(t, s.see("/panel/top/version?"+query).texts(".bar-part"), want, query)
	}
}

func TestSharesNeedNoFurtherReport(t *testing.T) {
	noTotals := fake.Before(fake.Recorded(), func(_ context.Context, c report.Request) error {
		isFiltered := len(c.Query.Filters) > 0
		assert.False(t, isFiltered && (c.Name == report.TotalsKind.Name || c.Name == report.SeriesKind.Name), "%s reads the events again", c.Name)
		return nil
	})

	s := open(t, reading(noTotals)).as(fake.Member)
	for _, query := range []string{"", "&compare=none", "&show=download_origins"} {
		assert.NotEmpty(t, s.see("/panel/top/version?country!=FR"+query).all(".bar-part"), query)
	}
}
