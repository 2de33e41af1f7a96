package pagetest

import (
	"io"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

func TestEstimatesAreShownAsEstimates(t *testing.T) {
	download := func(company, domain string) []event.Event {
		return fake.Times(1, fake.Request("p-server", 3), func(e *event.Event) {
			e.NetworkType, e.Company, e.CompanyDomain = "business", company, domain
		})
	}
	s := open(t, having(download("Wegmans Food Markets, Inc.", ""), download("3M", ""), download("1-800 Contacts", "namesake.test"))).as(fake.Member)

	const line = "Estimated: wegmans.com · Retail and wholesale · 10,000+ employees · HQ: United States"
	list := s.see("/companies").want(line, "Estimated: Manufacturing", "model-labelled in 2027", "namesake.test").lacks("1800contacts.com")
	s.see(list.link("Wegmans Food Markets")).want(line, "model-labelled in 2027")
	s.see(list.link("1-800 Contacts")).want("namesake.test").lacks("Estimated")

	response := s.get("/download/companies?format=csv&q=retail")
	defer response.Body.Close()
	file, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	want := regexp.MustCompile(`,company_industry,company_size,company_country,estimated,share\s+` +
		`Wegmans Food Markets,wegmans\.com,.*,Retail and wholesale,10000\+,US,domain industry size country,0\.3+\s+$`)
	assert.Regexp(t, want, string(file), "exported file")
}

func TestOnlyMembersSeeTheDomainFromAnotherPackage(t *testing.T) {
	download := func(packageID, domain string) []event.Event {
		return fake.Times(1, fake.Request(packageID, 3), func(e *event.Event) {
			e.NetworkType, e.Company, e.CompanyDomain = "business", "Wegmans Food Markets", domain
		})
	}
	guest := asGuest(t, having(download("p-server", "grocer.test"), download("p-agent", "")), catalog.RoleMember, "p-agent")
	member := guest.visitor().as(fake.Member)

	for _, path := range []string{"/companies", "/companies/Wegmans%20Food%20Markets", "/download/companies"} {
		member.see(path + "?in=p-agent").want("grocer.test").lacks("wegmans.com")
		guest.see(path + "?in=p-agent").want("wegmans.com").lacks("grocer.test")
	}
	guest.see("/companies?in=p-agent&q=grocer.test").lacks("Wegmans")
}
