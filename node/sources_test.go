package node

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/routing/event"
)

// startNodeWithReaders returns a node with two weeks on which one machine of a company downloads, two others send events,
// and four people read a page.
func startNodeWithReaders(t *testing.T) *testNode {
	n := startTestNode(t)
	n.apply("owner: acme\norganizations: [{name: acme}]\npackages: [{name: kite, type: npm, id: p-kite}]")

	download := event.Event{Type: event.PackageInstall, PackageID: "p-kite", Sender: event.Automation}
	beat := event.Event{Type: event.Custom, PackageID: "p-kite"}
	view := event.Event{Type: event.PixelFetch, PixelID: "x-docs", Sender: event.Person}

	var events []*event.Event
	for day := range 15 {
		for i, e := range []event.Event{download, beat, beat, view, view, view, view} {
			e.Time = time.Now().UTC().AddDate(0, 0, -day)
			e.ID, e.SourceID = event.NewID(e.Time), [16]byte{byte(i + 1)}
			e.Owner, e.Company, e.Countable = "acme", "Birchwood", true
			events = append(events, &e)
		}
	}
	require.NoError(t, n.analytics.Recorder().Store(t.Context(), events))
	n.awaitEvents(len(events))
	return n
}

func TestSourcesBelongToTheirMeasure(t *testing.T) {
	t.Parallel()
	n := startNodeWithReaders(t)
	browser := n.operator()
	expect := func(what, text, pattern string) {
		t.Helper()
		if !regexp.MustCompile(pattern).MatchString(text) {
			t.Errorf("%s lacks %s:\n%s", what, pattern, text)
		}
	}

	for path, pattern := range map[string]string{
		"/panel/cards?":                             `(?s)>Sources per day</span>\s*<[^>]*>1<.*Automation</a> <b>100%`,
		"/panel/cards?show=views":                   `(?s)>All sources per day</span>\s*<[^>]*>7<.*People</a> <b>100%`,
		"/panel/series?show=download_origins":       `Sources per day \(UTC\).*Total up to 1\b`,
		"/panel/series?show=unique_origins":         `All sources per day \(UTC\).*Total up to 7\b`,
		"/panel/top/company?show=download_origins":  `(?s)Birchwood.*>1 source.*100% of downloads`,
		"/download/top/company?format=csv":          `Birchwood,7,1,1,,\s`,
		"/download/companies?format=csv":            `Birchwood,.*,7,28,14,1,.*,1\.00,7\.00,7,,,,,1\s`,
		"/download/companies?format=csv&show=views": `Birchwood,.*,7,28,14,4,.*,4\.00,7\.00,7,,,,,1\s`,
	} {
		expect(path, browser.ask(n, "GET", path+"&owner=acme&period=7d", nil).text, pattern)
	}

	for path, pattern := range map[string]string{
		"summary":   `"daily_origins":{"per_day":7,.*"daily_download_origins":{"per_day":1,`,
		"totals":    `"unique_origins":7,`,
		"companies": `"unique_origins":7,"measure_origins":{"per_day":1,"unique":1}`,

		"top?by=company&measure=download_origins": `"label":"Birchwood","count":1,`,
	} {
		expect(path, n.must("GET", "/v1/reports/acme/"+path, ""), pattern)
	}

	expect("totals", n.shows("/v1/reports/acme/totals?measure=download_origins")(), "must not be download_origins")

	messages, err := n.notify.Preview(t.Context(), &notify.Subscription{UserID: n.cluster.View().OwnerID("operator"), PackageID: "p-kite"})
	require.NoError(t, err)
	weekly := messages[len(messages)-2]
	expect("the weekly summary", weekly.Text, `had 1 source\b`)
	if weekly.Summary.Sources != 3 {
		t.Errorf("the weekly summary has %v for all sources, want 3", weekly.Summary.Sources)
	}
}
