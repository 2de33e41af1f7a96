package fake

import (
	"fmt"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/event"
)

// Recorded returns the reports of a small store with round figures and a company in each stage.
var Recorded = sync.OnceValue(func() *report.Client { return Record(companyEvents) })

// ManyCompanies is the path of a list of 201 companies.
const ManyCompanies = "/companies?owner=nova&from=2025-01-01&to=2025-01-31"

// OddCompanies have one download of the organization comet each, on 2025-01-15.
var OddCompanies = []string{"Novo A/S", "a//b/../c", ".", "..", "/", "-", "100% %2F", "a?b#c+d", "شركة النفط (1)", `"><script>alert(1)</script>`}

// companyEvents returns 200 downloads of acme and 7 views of its pixel in the 28 days before [Now], and earlier ones.
func companyEvents() (events []event.Event) {
	add := func(count int, e event.Event) {
		e.Countable, e.Status, e.EndpointID = true, 200, [16]byte{1}
		events = append(events, Times(count, e)...)
	}

	for _, c := range []struct {
		name, domain, version string
		downloads             [3]int // long ago, in the previous period, and in this one
	}{
		{"Deutsche Bahn", "bahn.example", "1.10.0", [3]int{1, 58, 60}},
		{"CERN", "cern.example", "1.10.0", [3]int{0, 0, 40}},
		{"Volvo Group", "volvo.example", "1.5.0", [3]int{1, 35, 0}},
		{"Stadt Oslo", "oslo.example", "1.6.0", [3]int{1, 1, 30}},
		{"ETH Zurich", "eth.example", "1.5.2", [3]int{1, 50, 10}},
		{"", "", "1.6.0", [3]int{1, 54, 60}},
	} {
		download := event.Event{
			Type: event.BinaryDownload, Owner: Member, PackageID: "p-server", Package: "server", Version: c.version, Client: "docker",
			Company: c.name, CompanyDomain: c.domain, NetworkType: "business",
		}
		if c.name == "" {
			download.NetworkType = "isp"
		}

		for i, daysAgo := range []int{200, 35, 3} {
			download.Time = Now.AddDate(0, 0, -daysAgo)
			add(c.downloads[i], download)
		}
	}

	add(7, event.Event{Time: Now.AddDate(0, 0, -2), Type: event.PixelFetch, Owner: Member, PixelID: "px-docs", Page: "/guide"})

	addOld := func(owner, company string) {
		at := time.Date(2025, 1, 15, 12, 0, 0, 0, time.UTC)
		add(1, event.Event{Time: at, Type: event.BinaryDownload, Owner: owner, PackageID: "p-" + owner, Package: owner, Company: company, NetworkType: "business"})
	}
	for _, name := range OddCompanies {
		addOld("comet", name)
	}
	for i := range 201 {
		addOld("nova", fmt.Sprintf("Firm %03d", i))
	}
	return events
}
