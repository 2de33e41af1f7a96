package e2e

import (
	"encoding/csv"
	"fmt"
	"html"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/scripts/e2e/harness"
)

// TestOnePeriodHasOneTotal reads the downloads of "28 days" wherever they are shown. There are some at both ends of
// the period, and just outside of it.
func TestOnePeriodHasOneTotal(t *testing.T) {
	t.Parallel()
	n := &allTypesNode{Node: harness.StartNodeWith(t, harness.NodeOptions{Env: []string{"TALLYGATE_ADMIN_TOKEN=" + operatorToken}})}
	n.Apply(filesCatalog("https://origin.example"))
	const (
		person     = "Mozilla/5.0 (Macintosh; Intel Mac OS X 10.15; rv:121.0) Gecko/20100101 Firefox/121.0"
		automation = `pip/24.0 {"ci":true,"installer":{"name":"pip","version":"24.0"}}`
		unknown    = "curl/8.5.0"
	)
	midnight := time.Now().UTC().Truncate(24 * time.Hour)
	start := midnight.AddDate(0, 0, -28)

	var events strings.Builder
	for _, group := range []struct {
		at     time.Time
		client string
		count  int
	}{
		{start.AddDate(0, 0, -28), unknown, 3}, // counting began with the previous period
		{start.Add(-time.Second), person, 7},
		{start, person, 700},
		{start.AddDate(0, 0, 9), automation, 500},
		{midnight.Add(-time.Second), unknown, 34},
		{midnight, person, 5},
	} {
		for i := range group.count {
			fmt.Fprintf(&events, `{"$time":%d,"$remote_address":"198.51.100.%d","$user_agent":%q,"$version":"1.%d"}`+"\n", group.at.Unix(), i%250, group.client, i/250)
		}
	}
	file := filepath.Join(t.TempDir(), "events.ndjson")
	require.NoError(t, os.WriteFile(file, []byte(events.String()), 0o600))
	n.Run("import", file, "--owner", "acme", "--package", "rocket")
	n.AwaitEvents()

	get := n.operatorClient(t)
	cards, board, stats := get("/panel/cards?owner=acme"), get("/panel/packages?owner=acme"), n.Run("stats", "acme")
	_, chartTable, _ := strings.Cut(get("/panel/series?owner=acme&by=sender"), "<tbody>")
	example := regexp.MustCompile(`(?s)<textarea id="query".*?>(.*?)</textarea>`).FindStringSubmatch(get("/sql"))[1]
	const tile = `</span>\s*<span class="card-figure" title="([\d,]+)"`
	const part = `</a> <b>[^<]*</b> <span class="wide"><span class="quiet">\(([\d,]+)`
	chartTotal := sumOf(chartTable, `</th>\s*<td[^>]*>([\d,]+)</td>`)

	const period, today, earlier = 1234, 5, 10
	for _, c := range []struct {
		where     string
		got, want int
	}{
		{"tile", sumOf(cards, ">Downloads"+tile), period},
		{"bar of senders", sumOf(cards, ">(?:People|Automation|Unclassified)"+part), period},
		{"its unclassified part", sumOf(cards, ">Unclassified"+part), 34},
		{"table of packages", sumOf(board, `<b>([\d,]+)</b>`), period},
		{"table of versions", sumOf(get("/panel/top/version?owner=acme"), `class="bar-count">([\d,]+)<`), period},
		{"total of the chart", chartTotal, period},
		{"senders of the chart", sumOf(chartTable, `<td[^>]*>([\d,]+)</td>`) - chartTotal, period},
		{"CSV of versions", sumOfColumn(t, get("/download/top/version?owner=acme&format=csv"), 1), period},
		{"stats", sumOf(stats, `(?m)^Downloads +([\d,]+)`), period},
		{"the example in SQL", n.Count("SELECT sum(downloads)::INT AS n FROM (%s)", html.UnescapeString(example)), period},
		{"today", sumOf(get("/panel/today?owner=acme"), `<b>([\d,]+)</b>`), today},
		{"CSV of events, which includes today", strings.Count(get("/download/events?owner=acme&format=csv"), "\n") - 1, period + today},
		{"tile of all time", sumOf(get("/panel/cards?owner=acme&period=all"), ">Downloads"+tile), earlier + period + today},
		{"badge", n.badge(t, "rocket", ""), earlier + period + today},
	} {
		if c.got != c.want && time.Since(midnight) < 24*time.Hour { // afterwards, the period is another one
			t.Errorf("%s: got %d, want %d", c.where, c.got, c.want)
		}
	}

	for _, text := range []string{stats, get("/panel/summary?owner=acme")} {
		if !strings.Contains(text, "Counting began during the previous") {
			t.Errorf("no reason for the missing comparison in:\n%s", text)
		}
	}
}

// sumOf adds up the numbers in the first group of all matches.
func sumOf(text, pattern string) (sum int) {
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		n, _ := strconv.Atoi(strings.ReplaceAll(match[1], ",", "")) // the patterns match only numbers
		sum += n
	}
	return sum
}

// sumOfColumn adds up a column of a CSV file with a header.
func sumOfColumn(t *testing.T, text string, column int) (sum int) {
	t.Helper()
	rows, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	require.NoError(t, err)
	for _, row := range rows[1:] {
		sum += sumOf(row[column], `^(\d+)$`)
	}
	return sum
}
