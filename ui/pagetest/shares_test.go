package pagetest

import (
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/access"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// share submits the form of a preview, and returns the path of the new link.
func (s *site) share(form url.Values) string {
	s.t.Helper()
	link, err := url.Parse(parsed(s.t, s.post("/shares", form)).text("#secret"))
	require.NoError(s.t, err)
	return link.Path
}

func TestALinkToAllPackagesShowsWhatItsPreviewShowed(t *testing.T) {
	s := open(t, declaring("p-telemetry")).as(fake.Member)
	preview := s.see(s.see("/").link("Share statistics"))
	link := s.share(preview.fields(".offer"))

	visitor := s.visitor()
	shared := visitor.see(link).want("acme-cli", "Active installations").lacks("CERN", "Companies", "Networks", "Variables", "Latest activity")
	for _, id := range []string{"#cards", "#series", "#installations", "#top-package", "#top-country"} {
		equal(t, id, shared.text(id), preview.text(id))
	}

	for _, panel := range []string{"top/company", "top/network_owner", "top/variable", "top/variable:status", "top/page", "values/variable:status", "latest"} {
		if got := visitor.get(link + "/panel/" + panel).StatusCode; got == http.StatusOK {
			t.Errorf("the link serves %s", panel)
		}
	}
	visitor.see(link+"?by=company&company=CERN&in=p-site&owner=orbit").lacks("CERN", "orbit")
}

func TestInstallationsAreAChoiceOfTheLink(t *testing.T) {
	existing := applying(catalog.Op{Share: &catalog.Share{ID: "old", Owner: "acme", PackageID: "p-telemetry", Hash: access.Hash("old")}})
	s := open(t, with(declaring("p-telemetry"), existing)).as(fake.Member)
	visitor := s.visitor()
	shows := func(link string) bool {
		onPage, alone := visitor.see(link).says("Active installations"), visitor.see(link+"/panel/installations").says("On an average day")
		equal(t, link+": the panel alone", alone, onPage)
		return onPage
	}

	preview := s.see("/shares/preview/acme/p-telemetry")
	equal(t, "a new link", shows(s.share(preview.fields(".offer"))), true)

	// The choice stays when the period changes.
	preview = s.see(s.see(preview.link("Hide active installations")).link("Last 7 days")).lacks("On an average day")
	equal(t, "a new link without them", shows(s.share(preview.fields(".offer"))), false)

	equal(t, "an existing link", shows("/shared/old"), false)
	s.submit("/shares/installations", url.Values{"owner": {"acme"}, "id": {"old"}, "switch": {"on"}}, http.StatusSeeOther).want("Hide installations")
	equal(t, "after switching them on", shows("/shared/old"), true)
}

func TestALinkOpensWithThePeriodOfItsPreview(t *testing.T) {
	s := open(t, nil).as(fake.Member)
	form := s.see(s.see("/?period=90d&compare=none").link("Share statistics")).fields(".offer")
	assert.Regexp(t, `\?period=90d&compare=none$`, parsed(t, s.post("/shares", form)).text("#secret"))
}

func TestOnlyAdminsSeeThePreviewOfALink(t *testing.T) {
	s := open(t, staffed)
	for user, want := range map[string]int{fake.Organizer: http.StatusOK, "reader": http.StatusForbidden, fake.Member: http.StatusNotFound} {
		for _, path := range []string{"/shares/preview/orbit/all", "/shares/preview/orbit/p-site/panel/cards"} {
			equal(t, user+": "+path, s.visitor().as(user).get(path).StatusCode, want)
		}
	}

	s.as(fake.Organizer).page("/shares/preview/orbit/p-server", http.StatusNotFound) // of acme
	if to := s.get("/segments?owner=orbit&package=p-site").Header.Get("Location"); !strings.HasSuffix(to, "/orbit/p-site") {
		t.Errorf("a bookmarked form leads to %q", to)
	}
}
