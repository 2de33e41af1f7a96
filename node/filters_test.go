package node

import (
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/modelcontextprotocol/go-sdk/mcp"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/alerts/notify"
	"github.com/tallygate/tallygate/analytics/corrections"
	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event"
)

func TestAFilterMeansTheSameAtEveryEntrance(t *testing.T) {
	t.Parallel()
	n := startFilterNode(t)
	entrances := map[string]func(query string) (downloads int64, err error){
		"page": n.onPage, "report": n.inReport, "assistant": n.forAssistant,
		"shared segment": n.inSharedSegment, "notification": n.inNotification,
		"exclusion by API": n.excludedByAPI, "exclusion by form": n.excludedByForm, "exclusion by file": n.excludedByFile,
	}

	// Exclusions take longest, because the store applies each. In short tests, their entrances take turns.
	exclusions := []string{"exclusion by API", "exclusion by form", "exclusion by file"}

	for i, c := range []struct {
		query     string
		downloads int64
		refusal   string
	}{
		{query: "platform=macos", downloads: 1},
		{query: "platform=Darwin", downloads: 1},
		{query: "platform!=osx", downloads: 14},
		{query: "platform=solaris", downloads: 12},
		{query: "platform=sunos", downloads: 12},
		{query: "arch=x86_64", downloads: 2},
		{query: "country=norway&country=gb", downloads: 3},
		{query: "country=", downloads: 12},
		{query: "sender=People", downloads: 1},
		{query: "sender!=PERSON&country!=", downloads: 2},
		{query: "network_type=Internet+provider", downloads: 1},
		{query: "type=Download", downloads: 3},
		{query: "type=install", downloads: 12},
		{query: "type!=package-install", downloads: 11},
		{query: "package=kite", downloads: 3},
		{query: "package!=hackage/kite", downloads: 12},
		{query: "sender!=human", refusal: "use one of person, automation"},
		{query: "network_type=home", refusal: "use one of business"},
		{query: "country!=Norge", refusal: "such as DE"},
		{query: "country=UK", refusal: "use GB"},
		{query: "platform!=linux-x64", refusal: "platform linux and arch amd64"},
		{query: "minor_version!=1.4.2", refusal: "use 1.4"},
		{query: "package!=kyte", refusal: "has no package"},
	} {
		for name, enter := range entrances {
			awaitsItsTurn := c.refusal == "" && slices.Contains(exclusions, name) && name != exclusions[i%len(exclusions)]
			if testing.Short() && awaitsItsTurn {
				continue
			}

			got, err := enter(c.query)
			if c.refusal != "" {
				assert.ErrorContains(t, err, c.refusal, "%s, %s: got %d downloads", c.query, name, got)
			} else if assert.NoError(t, err, "%s, %s", c.query, name) {
				assert.Equal(t, c.downloads, got, "%s, %s: downloads", c.query, name)
			}
		}
	}

	// Commands would store a query unread.
	for _, kind := range []string{"exclusion", "segment"} {
		_, err := n.call("POST", "/v1/commands", `{"ops":[{"`+kind+`":{"id":"x","owner":"acme","query":"sender!=human"}}]}`)
		if !strings.Contains(fmt.Sprint(err), "other kinds have their own API operations") {
			t.Errorf("%s in a command: got %v, want a refusal", kind, err)
		}
	}
}

func TestOnlyExclusionsRefuseResolvedVersions(t *testing.T) {
	t.Parallel()
	n := startFilterNode(t)
	const query = "resolved_version!=9.9.9"
	type entrances map[string]func(query string) (downloads int64, err error)

	for name, enter := range (entrances{"page": n.onPage, "report": n.inReport, "assistant": n.forAssistant, "segment": n.inSharedSegment}) {
		got, err := enter(query)
		require.NoError(t, err)
		if got != 15 {
			t.Errorf("%s: got %d downloads, want 15", name, got)
		}
	}

	for name, enter := range (entrances{"API": n.excludedByAPI, "form": n.excludedByForm, "file": n.excludedByFile}) {
		if _, err := enter(query); !strings.Contains(fmt.Sprint(err), "filter by version instead") {
			t.Errorf("exclusion by %s: got %v, want a refusal", name, err)
		}
	}
}

func TestStoredFiltersKeepTheirMeaning(t *testing.T) {
	t.Parallel()
	n := startFilterNode(t)

	for query, want := range map[string]int64{"platform=darwin": 0, "sender!=human": 15, "country=Norway": 1, "type=install": 4} {
		segment := &catalog.Segment{ID: catalog.NewID(), Owner: "acme", Name: query, Query: query}
		n.propose(catalog.Op{Segment: segment}, catalog.Op{Exclusion: &catalog.Exclusion{ID: catalog.NewID(), Owner: "acme", Query: query, To: longAgo}})

		diff := n.must("POST", "/v1/apply?name=c.yaml&prune=true", n.must("GET", "/v1/export", ""))
		if !strings.HasPrefix(diff, "no changes") {
			t.Errorf("%s: the export changes the catalog: %s", query, diff)
		}

		shared, errShared := n.shared(segment.ID)
		notified, errNotified := n.notified(segment.ID)
		excluded, errExcluded := n.excludedByFile(query)
		require.NoError(t, errors.Join(errShared, errNotified, errExcluded))
		assert.Equal(t, want, shared, "%s: shared downloads", query)
		assert.Equal(t, want, notified, "%s: downloads in a notification", query)
		assert.Equal(t, want, excluded, "%s: excluded downloads", query)
	}
}

// longAgo ends the exclusions of these tests, so that they don't change the figures of other entrances.
const longAgo = "2001-01-01"

// filterNode is a node with 1, 2, 4 and 8 downloads of four kinds in the last week, so that a sum identifies the selected kinds.
type filterNode struct {
	*testNode
	browser   *browser
	assistant *mcp.ClientSession
}

func startFilterNode(t *testing.T) *filterNode {
	n := &filterNode{testNode: startTestNode(t)}
	n.apply("owner: acme\norganizations: [{name: acme}]\npackages: [{name: kite, type: hackage, id: p-kite}, {name: sail, type: npm, id: p-sail}]")

	var events []*event.Event
	for i, kind := range []event.Event{
		{PackageID: "p-kite", Type: event.BinaryDownload, Platform: "macos", Country: "NO", Sender: event.Person, NetworkType: "isp"},
		{PackageID: "p-kite", Type: event.BinaryDownload, Platform: "linux", Arch: "amd64", Country: "GB", Sender: event.Automation},
		{PackageID: "p-sail", Type: event.PackageInstall, Platform: "solaris"},
		{PackageID: "p-sail", Type: "install", Platform: "sunos"},
	} {
		for range 1 << i {
			e := kind
			e.ID, e.Time, e.Owner, e.Countable = uuid.Must(uuid.NewV7()), time.Now().UTC().AddDate(0, 0, -7), "acme", true
			events = append(events, &e)
		}
	}
	require.NoError(t, n.analytics.Recorder().Store(t.Context(), events))
	n.awaitEvents(len(events))

	n.browser = n.operator()
	var err error
	n.assistant, err = mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil).Connect(t.Context(), &mcp.StreamableClientTransport{
		Endpoint: "http://" + n.AdminAddress() + "/v1/mcp", HTTPClient: &http.Client{Transport: withToken(n.token("operator", `"read"`))},
	}, nil)
	require.NoError(t, err)
	t.Cleanup(func() { n.assistant.Close() })
	return n
}

var (
	downloadsOnCard = regexp.MustCompile(`(?s)aria-current="true">.*?class="card-figure" title="(\d+)"`)
	downloadsInJSON = regexp.MustCompile(`"downloads":(\d+)`)
	filterNotice    = regexp.MustCompile(`role="(?:status|alert)"[^>]*>[^<]*(?:filter|package)[^<]*`)
)

// downloadsIn returns the number that a pattern finds, or else the text as an error.
func downloadsIn(pattern *regexp.Regexp, text string) (int64, error) {
	found := pattern.FindStringSubmatch(text)
	if found == nil {
		return 0, errors.New(text)
	}
	return strconv.ParseInt(found[1], 10, 64)
}

// terms returns the values of the parameter "filter" for a query.
func terms(query string) []string { return strings.Split(strings.ReplaceAll(query, "+", " "), "&") }

func (n *filterNode) page(path string) string {
	return html.UnescapeString(n.browser.ask(n.testNode, "GET", path, nil).text)
}

func (n *filterNode) onPage(query string) (int64, error) {
	if notice := filterNotice.FindString(n.page("/top/version?owner=acme&" + query)); notice != "" {
		return 0, errors.New(notice)
	}
	return downloadsIn(downloadsOnCard, n.page("/panel/cards?owner=acme&"+query))
}

func (n *filterNode) inReport(query string) (int64, error) {
	return downloadsIn(downloadsInJSON, n.shows("/v1/reports/acme/totals?"+url.Values{"filter": terms(query)}.Encode())())
}

func (n *filterNode) forAssistant(query string) (int64, error) {
	arguments := map[string]any{"owner": "acme", "report": "totals", "filter": terms(query)}
	result, err := n.assistant.CallTool(n.t.Context(), &mcp.CallToolParams{Name: "report", Arguments: arguments})
	require.NoError(n.t, err)
	return downloadsIn(downloadsInJSON, result.Content[0].(*mcp.TextContent).Text)
}

func (n *filterNode) inSharedSegment(query string) (int64, error) {
	return n.inSegment(query, n.shared)
}

func (n *filterNode) inNotification(query string) (int64, error) {
	return n.inSegment(query, n.notified)
}

func (n *filterNode) inSegment(query string, count func(segmentID string) (int64, error)) (int64, error) {
	name := catalog.NewID()
	if _, err := n.call("POST", "/v1/owners/acme/segments", fmt.Sprintf(`{"name":%q,"query":%q}`, name, query)); err != nil {
		return 0, err
	}
	return count(n.cluster.View().SegmentByName("acme", name).ID)
}

func (n *filterNode) shared(segmentID string) (int64, error) {
	var link struct{ Path string }
	require.NoError(n.t, json.Unmarshal([]byte(n.must("POST", "/v1/owners/acme/shares", `{"segment_id":"`+segmentID+`"}`)), &link))
	return downloadsIn(downloadsOnCard, n.page(link.Path+"/panel/cards"))
}

func (n *filterNode) notified(segmentID string) (int64, error) {
	messages, err := n.notify.Preview(n.t.Context(), &notify.Subscription{UserID: n.cluster.View().OwnerID("operator"), SegmentID: segmentID})
	if err != nil {
		return 0, err
	}
	weekly := messages[len(messages)-2].Summary
	return weekly.Count + weekly.Previous, nil // the week may have ended meanwhile
}

func (n *filterNode) excludedByAPI(query string) (int64, error) {
	if _, err := n.call("POST", "/v1/owners/acme/exclusions", fmt.Sprintf(`{"query":%q,"to":%q}`, query, longAgo)); err != nil {
		return 0, err
	}
	return n.takeExclusion()
}

func (n *filterNode) excludedByForm(query string) (int64, error) {
	got := n.browser.submit(n.testNode, "/exclusions/new", "owner", "acme", "query", query, "to", longAgo, "reason", "Tests")
	if got.StatusCode != http.StatusSeeOther {
		return 0, errors.New(filterNotice.FindString(got.text))
	}
	return n.takeExclusion()
}

func (n *filterNode) excludedByFile(query string) (int64, error) {
	file := fmt.Sprintf("exclusions: [{owner: acme, query: %q, to: %s}]", query, longAgo)
	if _, err := n.call("POST", "/v1/apply?name=c.yaml", file); err != nil {
		return 0, err
	}
	n.apply(file) // must find its entry
	return n.takeExclusion()
}

// takeExclusion deletes the only exclusion, and returns the downloads that pass its filters.
func (n *filterNode) takeExclusion() (int64, error) {
	all := slices.Collect(n.cluster.View().Exclusions())
	if len(all) != 1 {
		n.t.Fatalf("got %d exclusions, want 1", len(all))
	}
	n.must("DELETE", "/v1/owners/acme/exclusions/"+all[0].ID, "")

	found, err := n.analytics.Reports().Preview(n.t.Context(), report.Selection{Owner: "acme", Filters: corrections.Selection(all[0]).Filters})
	return found.Total().Downloads, err
}
