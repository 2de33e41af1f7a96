package pagetest

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/publiccounts"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/pagetest/fake"
)

// countedByGitHub gives each package a repository that has been read once.
func countedByGitHub(w *fake.World) {
	source := publiccounts.Sources(&catalog.Package{PublicCounts: []string{"github:acme/agent"}})[0]
	w.Figures.Counters = func(*catalog.Package) []publiccounts.Counter {
		return []publiccounts.Counter{{Source: source, History: &publiccounts.History{
			Read: fake.Now, Total: 9000,
			Versions:  map[string]int64{"v4.2.1": 7654, "<b>nightly": 1346},
			Platforms: map[string]int64{"linux/amd64": 6000, "windows": 2100, "": 400},
		}}}
	}
}

func TestPublicCountsByVersionAndPlatform(t *testing.T) {
	s := open(t, with(fake.Released, countedByGitHub)).as(fake.Member)
	totals := s.see(agentPage).within(".public-totals")
	assert.Equal(t, []string{"v4.2.1", "<b>nightly", "linux amd64", "windows", "Unknown"}, totals.texts("bdi"))
	assert.Equal(t, []string{"7,654", "85%", "1,346", "15%", "6,000", "67%", "2,100", "23%", "900", "10%"}, totals.texts("td"))

	s.see(agentReleases).within(".releases").want("Through the gateway", "GitHub releases", "7,654")
}

func TestFiltersHidePublicCounts(t *testing.T) {
	s := open(t, countedByGitHub).as(fake.Member)
	s.see("/panel/elsewhere?in=p-agent&country=DE").want("filtered only by package").lacks("9,000", "7,654")
}
