package pagetest

import (
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// zoneOf returns the time zone in which a page is shown.
func zoneOf(d *doc) string { return d.within(".toolbar-range").text(".quiet") }

// chooseZone sends the form of the period menu, and returns the address to which it leads.
func (s *site) chooseZone(zone string) string {
	form := s.see("/companies").fields("#zone-form")
	form.Set("tz", zone)
	return s.get("/companies?" + form.Encode()).Header.Get("Location")
}

func TestALinkSetsOnlyTheFirstTimeZone(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	for _, step := range [][2]string{
		{"/?tz=UTC", "UTC"},
		{"/panel/cards?tz=Asia/Tokyo", "UTC"},
		{"/?tz=Asia/Tehran", "Asia/Tehran"},
		{"/?tz=Asia/Tokyo", "Asia/Tehran"},
		{"/?tz=Mars", "Asia/Tehran"},
		{"/?tz=UTC", "Asia/Tehran"},
	} {
		s.see(step[0])
		equal(t, "zone after "+step[0], zoneOf(s.see("/companies")), step[1])
	}
}

func TestTheMenuReplacesTheTimeZone(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	for _, zone := range []string{"Asia/Tehran", "Asia/Tokyo", "UTC"} {
		s.chooseZone(zone)
		s.see("/?tz=Europe/Berlin")
		equal(t, "zone", zoneOf(s.see("/companies")), zone)
	}
}

func TestTheAddressAfterTheMenuIsAnOrdinaryLink(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	copied := s.chooseZone("Asia/Tokyo")
	s.chooseZone("Asia/Tehran")

	equal(t, "zone of the link", zoneOf(s.see(copied)), "Asia/Tokyo")
	equal(t, "zone of the next visit", zoneOf(s.see("/companies")), "Asia/Tehran")
}

func TestAPageInUTCLinksToPagesInUTC(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	s.chooseZone("Asia/Tehran")
	equal(t, "zone", zoneOf(s.see(s.see("/companies?tz=UTC").link("Last 7 days"))), "UTC")
}

// withExpiredDays makes the store report that each period has expired days.
func withExpiredDays(o *fake.World) {
	o.Figures.Reports = delayedTotals(o.Figures.Reports, report.Backlog{KeptFrom: time.Date(2026, 11, 10, 0, 0, 0, 0, time.UTC)})
}

func TestExpiredDaysAreShownInUTC(t *testing.T) {
	const period = "from=2026-11-01&to=2026-11-20&tz=Asia%2FKolkata"
	s := open(t, withExpiredDays).as(fake.Member)

	for _, path := range []string{serverPage, "/companies", "/top/version", "/shared/" + fake.PackageLink} {
		d := s.see(path + "?" + period)
		equal(t, path, d.text(".toolbar-range"), "1 Nov – 20 Nov 2026 UTC, because older days are kept only in UTC")
		equal(t, path+": zone of the menu", d.fields("#zone-form").Get("tz"), "Asia/Kolkata")
		assert.Contains(t, d.link("Last 7 days"), "tz=Asia%2FKolkata", path)
	}

	equal(t, "file", s.text("/download/series?"+period), s.text("/download/series?from=2026-11-01&to=2026-11-20"))
}

func TestHoursOfAnExpiredDayLinkToUTC(t *testing.T) {
	d := open(t, withExpiredDays).as(fake.Member).see(serverPage + "?from=2026-11-05&to=2026-11-05&tz=Asia/Kolkata")
	assert.Contains(t, d.attr(".chart", "data-zoom"), "tz=UTC")
}

func TestReleasesNameTheFiltersThatTheyDrop(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	s.see("/releases?package=p-server").lacks("without the filter")
	s.see("/releases?package=p-server&country=DE").want("without the filter “Country is Germany”.")
	s.see("/releases?package=p-server&filters="+url.QueryEscape("country=DE&client!=pip")).want("without the filters", "“Client is not pip”")
}
