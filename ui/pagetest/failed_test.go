package pagetest

import (
	"testing"

	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

func TestFailedRequestsListRefusalsAndFailures(t *testing.T) {
	download := func(path, reason string, status int) []event.Event {
		return fake.Times(1, fake.Request("p-agent", 0), func(e *event.Event) {
			e.Domain, e.Path, e.Version, e.OriginHost = "get.acme.example", path, "4.2.0", "files.example"
			e.Uncounted, e.Status = reason, status
		})
	}
	events := having(download("/bad.tgz", event.Withdrawn, 410), download("/get.sh", event.Failed, 503), download("/good.tgz", "", 302))

	page := open(t, events).as(fake.Member).see("/events/failed")
	page.want("Refused: 4.2.0 is withdrawn", "Failed with 503 at files.example")
	page.lacks("/good.tgz")
	equal(t, "link of a row", page.link("get.acme.example/bad.tgz"), "/explain?url=https%3A%2F%2Fget.acme.example%2Fbad.tgz")
}

func TestOnlyAdminsSeeThe404sOfTheirHosts(t *testing.T) {
	const ofAcme, ofOrbit, ofNobody = "/dll/{version}/linux.tgz", "/secret-project.zip", "/wp-login.php"
	s := open(t, nil)

	admin := s.visitor().as(fake.Organizer).see("/events/failed?owner=orbit")
	admin.want(ofOrbit)
	admin.lacks(ofAcme, ofNobody)

	s.visitor().as(fake.Organizer).see("/events/failed?owner=nova").lacks("got 404") // she is only a member there
	s.visitor().as(fake.Operator).see("/events/failed?owner=acme").want(ofAcme)
}

func TestExplainAsksForThePlaceholdersOfAPattern(t *testing.T) {
	s := open(t, nil).as(fake.Operator)
	s.see(s.see("/events/failed?owner=acme").link("/dll/{version}/linux.tgz")).want("Replace {version} with")
}
