package pagetest

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// aroundRelease returns daily downloads of acme/agent for some days before and after 23 October, when 4.2.1 came out.
func aroundRelease(days int, sender, network string, before, after int) (events []event.Event) {
	const released = 32 // days ago
	for daysAgo := max(released-days, 0); daysAgo <= released+days; daysAgo++ {
		e := fake.Request("p-agent", daysAgo)
		e.Sender, e.NetworkOwner, e.Version = sender, network, "4.2.1"

		n := after
		if daysAgo > released {
			n = before
		}
		events = append(events, fake.Times(n, e)...)
	}
	return events
}

// brokenCI makes automation fall when acme/agent 4.2.1 came out.
var brokenCI = with(fake.Released, havingAll(func() []event.Event {
	return slices.Concat(
		aroundRelease(160, report.Person, "Home", 40, 40),
		aroundRelease(160, report.Automation, "Fennel Cloud", 40, 12),
		aroundRelease(160, report.Automation, "Harbor CI", 20, 6),
	)
}))

func TestPackagePageExplainsAFall(t *testing.T) {
	s := open(t, brokenCI).as(fake.Operator)
	d := s.see(agentPage + "?period=90d")
	equal(t, "summary", d.text("#summary"), "Automation fell by 70% when 4.2.1 came out on 23 Oct. Downloads by people are steady compared with the previous 13 weeks.")
	equal(t, "link of the release", d.within("#summary").link("4.2.1"), agentPage+"?period=90d&release=4.2.1")
	equal(t, "before and after", d.within("#release").texts("td"), []string{
		"280", "280", "was 280", "420", "126", "▼down 70%", "700", "406", "▼down 42%", "−196", "−98",
	})
	s.see(d.within(".chart-over").link("4.2.0")).want("Before and after 4.2.0")
	s.see(d.within("#release").attr(".icon-button", "href")).lacks("Before and after")
	days := s.see(d.within("#series").link("Day")).want("averages of 7 days")
	equal(t, "shaded weekends and sides", len(days.within("#series").all(".band")), 13+2)

	people := s.see(d.within("#cards").link("People"))
	assert.Equal(t, "Requests by People", people.text(".chip"), "filter after a click on the bar of people")
	assert.Empty(t, people.within(".chart").all(".line-8"), "the bar of people must select only their line")
}

func TestPackagePageLeadsToItsInstallLines(t *testing.T) {
	s := open(t, fake.Released).as(fake.Operator)
	s.see(s.see(agentPage).within(".page-tabs").link("Install")).within(".get").want("curl ")
}
