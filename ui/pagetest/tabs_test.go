package pagetest

import (
	"testing"

	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

func TestEveryPageOfAPackageHasItsTabs(t *testing.T) {
	s := open(t, fake.Released).as(fake.Operator)
	for tab, paths := range map[string][]string{
		"Statistics": {agentPage, "/top/country?in=p-agent", "/notes?in=p-agent"},
		"Releases":   {"/releases?package=p-agent", "/releases/withdraw?package=p-agent&version=4.2.1"},
		"Install": {
			agentPage + "?tab=install", "/releases/installer?package=p-agent", "/releases/apt?package=p-agent",
			"/releases/readme?package=p-agent", "/badge?package=p-agent",
		},
		"Settings": {
			agentPage + "?tab=settings", "/packages/edit?package=p-agent", "/telemetry?in=p-agent", agentPage + "?tab=corrections",
			"/erasures/new?in=p-agent&variable=email", "/packages/access?package=p-agent", "/packages/tokens?package=p-agent",
			"/history?package=p-agent",
		},
	} {
		for _, path := range paths {
			d := s.see(path)
			equal(t, path+": headings", d.texts("h1"), []string{"agent File"})
			equal(t, path+": tabs", d.within(".page-tabs").linkTexts(), []string{"Statistics", "Releases", "Install", "Settings"})
			equal(t, path+": current tab", currentTabs(d), []string{tab})
		}
	}
}

func TestSettingsOfferWhatTheUserMayOpen(t *testing.T) {
	s := open(t, shareWith("u3", "p-agent"))
	settings := func(user string) string { return s.as(user).see(agentPage).within(".page-tabs").link("Settings") }

	form := s.see(settings(fake.Member))
	equal(t, "forms of an admin", len(form.all("#package-form")), 1)
	equal(t, "parts of an admin", form.within(".package-parts").linkTexts(), []string{"General", "Telemetry", "Corrections", "Access", "Tokens", "History"})

	facts := s.see(settings("kim")).want("Configuration")
	equal(t, "parts of a guest", len(facts.all(".package-parts")), 0)
}

func TestTabsKeepThePeriodAndTheFilters(t *testing.T) {
	const start = agentPage + "?period=7d&country=DE"
	s := open(t, fake.Released).as(fake.Operator)

	path := start
	for _, tab := range []string{"Releases", "Install", "Settings", "Statistics"} {
		path = s.see(path).within(".page-tabs").link(tab)
	}
	equal(t, "statistics after the other tabs", path, start)
}

func TestStatisticsShowNoConfiguration(t *testing.T) {
	open(t, nil).as(fake.Operator).see(agentPage+"?saved=true").want("Saved.").lacks("Configuration", "curl -fLO")
}

func currentTabs(d *doc) (labels []string) {
	for _, a := range d.within(".page-tabs").all("a") {
		if has(a, "aria-current") {
			labels = append(labels, textOf(a))
		}
	}
	return labels
}
