package e2e

import (
	"fmt"
	"html"
	"net/http"
	"regexp"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// downloadsCard matches the number of downloads on a page of statistics.
const downloadsCard = `>Downloads</span>\s*<span class="card-figure" title="([\d,]+)"`

// startWithDatabases returns a node with three downloads from Orbit in Germany, and two from Globex in France.
func startWithDatabases(t *testing.T) *harness.Node {
	countries := harness.CountryDatabase(t, map[string]string{"203.0.113.0/24": "DE", "198.51.100.0/24": "FR"})
	companies := harness.CompanyDatabase(t, map[string]harness.Business{
		"203.0.113.0/24": {ASN: 64500, Name: "Orbit GmbH"}, "198.51.100.0/24": {ASN: 64501, Name: "Globex SARL"},
	})
	n := harness.StartNode(t, "--trusted-proxies", "127.0.0.1", "--geo-country", countries, "--geo-asn", companies)
	n.Apply(filesCatalog("https://origin.example"))

	for _, address := range []string{"203.0.113.1", "203.0.113.2", "203.0.113.3", "198.51.100.1", "198.51.100.2"} {
		downloadFrom(n, address)
	}
	n.AwaitEvents()
	return n
}

func downloadFrom(n *harness.Node, address string) {
	n.Get("GET", "get.acme.test", "/dl/1.2/linux.tgz", "X-Forwarded-For", address, "User-Agent", "curl/8.5.0")
}

// awaitDownloads waits until a page shows a number of downloads, and returns the page.
func awaitDownloads(t *testing.T, get func(path string) string, path string, want int) (page string) {
	t.Helper()
	harness.WaitFor(t, "the downloads at "+path, func() error {
		page = get(path)
		if got := sumOf(page, downloadsCard); got != want {
			return fmt.Errorf("there are %d, want %d", got, want)
		}
		return nil
	})
	return html.UnescapeString(page)
}

func TestPagesShowCountriesAndCompaniesFromDatabaseFiles(t *testing.T) {
	t.Parallel()
	get := startWithDatabases(t).SignIn().Page

	const view = "?owner=acme&period=all"
	awaitDownloads(t, get, "/panel/cards"+view+"&country=DE", 3)
	awaitDownloads(t, get, "/companies/Globex"+view, 2)
	assert.Regexp(t, `(?s)Germany.*France`, get("/panel/top/country"+view))
	assert.Regexp(t, `(?s)>Orbit<.*>Globex<`, get("/panel/top/company"+view))
}

// The catalog doesn't know the first name, which is the database's.
func TestLinksFollowACompanyThroughEveryRename(t *testing.T) {
	t.Parallel()
	n := startWithDatabases(t)

	var segment, network struct{ ID string }
	var ofSegment, filtered struct{ Path string }
	require.NoError(t, n.Call(http.MethodPost, "/v1/owners/acme/segments", map[string]any{"name": "Customer", "query": "company=Orbit"}, &segment))
	require.NoError(t, n.Call(http.MethodPost, "/v1/owners/acme/shares", map[string]any{"segment_id": segment.ID}, &ofSegment))
	require.NoError(t, n.Call(http.MethodPost, "/v1/owners/acme/shares", map[string]any{"all_packages": true, "query": "company=Orbit"}, &filtered))

	downloads := 3
	expectOneMore := func(company string) {
		t.Helper()
		downloads++
		downloadFrom(n, fmt.Sprint("203.0.113.", downloads))
		n.AwaitEvents()
		require.Positive(t, n.Count("select count(*) from events where company = '%s'", company), "events of %s", company)

		for _, link := range []string{ofSegment.Path, filtered.Path} {
			page := awaitDownloads(t, func(path string) string { _, body := n.GetAdmin(path); return body }, link+"?period=all", downloads)
			assert.Empty(t, regexp.MustCompile(`\b(Orbit|Nova|Vega|Lyra)\b`).FindString(page), "company on the shared page")
		}
	}

	entry := map[string]any{"asn": 64500, "network_type": "business", "company": "Nova"}
	require.NoError(t, n.Call(http.MethodPost, "/v1/networks", entry, &network))
	expectOneMore("Nova")

	n.Apply("networks: [{asn: 64500, network_type: business, company: Vega}]")
	expectOneMore("Vega")

	entry["id"], entry["company"] = network.ID, "Lyra"
	_, err := n.Fetch(http.MethodPost, "/v1/commands", map[string]any{"ops": []any{map[string]any{"network": entry}}}) // as the page does
	require.NoError(t, err)
	expectOneMore("Lyra")
}
