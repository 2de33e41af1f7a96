package figures

import (
	"net/url"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/ui/page"
)

var operator = &catalog.User{Name: "operator", Operator: true}

func stateOf(t testing.TB, s string) state {
	t.Helper()
	st := state{user: operator, now: noon, measure: measures[0], filters: parseFilters(query(t, s))}
	st.period, _ = parsePeriod(query(t, s), noon)
	return st
}

func TestParseFilters(t *testing.T) {
	got := parseFilters(query(t, "country=DE&client=pip&client=uv&client=pip&version!=latest&platform=&variable:page=x&nonsense=1&variable:=y"))
	want := []report.Filter{
		{Dimension: "version", Values: []string{"latest"}, Exclude: true},
		{Dimension: "platform", Values: []string{""}},
		{Dimension: "client", Values: []string{"pip", "uv"}},
		{Dimension: "country", Values: []string{"DE"}},
		{Dimension: "variable:page", Values: []string{"x"}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v\nwant %v", got, want)
	}
}

func TestFiltersAreLimited(t *testing.T) {
	v := url.Values{"client": {strings.Repeat("x", page.MaxValue+1), "pip"}}
	for i := range 100 {
		v.Add("country", strings.Repeat("c", i))
		v.Add("variable:"+strings.Repeat("v", i+1), "1")
	}
	got := parseFilters(v)
	require.Len(t, got, filter.MaxFilters, "filters")
	assert.Equal(t, []string{"pip"}, got[0].Values, "values of the first filter")
	assert.Len(t, got[1].Values, filter.MaxValues, "values of the second filter")

	if more := parseFilters(query(t, v.Encode()+"&add=arch&value=arm64")); !reflect.DeepEqual(more, got) {
		t.Errorf("adding one more changed the filters to %v", more)
	}
}

func TestFilterLinks(t *testing.T) {
	st := stateOf(t, "client=pip&client=uv&country!=DE")
	for _, c := range []struct {
		name, got, want string
	}{
		{"add a filter", st.withFilters(with(st.filters, "platform", "linux")).href(), "/?platform=linux&client=pip&client=uv&country!=DE"},
		{"select one of several values", st.withFilters(with(st.filters, "client", "uv")).href(), "/?client=uv&country!=DE"},
		{"filter by unknown", st.withFilters(with(nil, "client", "")).href(), "/?client="},
		{"remove one value", st.withFilters(without(st.filters, 0, "pip")).href(), "/?client=uv&country!=DE"},
		{"remove the last value", st.withFilters(without(st.filters, 1, "DE")).href(), "/?client=pip&client=uv"},
		{"remove a name along with its code", st.withFilters(without(stateOf(t, "type=pull&type=event").filters, 0, "pull")).href(), "/?type=event"},
		{"invert a filter", st.withFilters(turned(st.filters, 1, "DE")).href(), "/?client=pip&client=uv&country=DE"},
		{"invert one of several values", st.withFilters(turned(st.filters, 0, "uv")).href(), "/?client=pip&client!=uv&country!=DE"},
		{"escape special characters", st.withFilters(with(nil, "variable:a b", "x&y=z")).href(), "/?variable%3Aa+b=x%26y%3Dz"},
	} {
		// Parsing the URL sorts the filters.
		again := stateOf(t, strings.TrimPrefix(c.got, "/?")).href()
		if c.name != "escape special characters" && again != c.want {
			t.Errorf("%s: %s, want %s", c.name, again, c.want)
		}
		if c.name == "escape special characters" && c.got != c.want {
			t.Errorf("%s: %s, want %s", c.name, c.got, c.want)
		}
	}
	if got := st.href(); got != "/?client=pip&client=uv&country!=DE" {
		t.Errorf("creating links changed the state: %s, want /?client=pip&client=uv&country!=DE", got)
	}
}

func TestLiveEventsAreFiltered(t *testing.T) {
	event := report.Latest{PackageID: "p", Owner: "acme", Client: "pip", Country: "", Domain: "d", Version: "1", Platform: "linux", Type: "event"}
	for filters, want := range map[string]bool{
		"":                          true,
		"client=pip":                true,
		"client=uv&client=pip":      true,
		"client!=pip":               false,
		"country=":                  true,
		"country!=":                 false,
		"client=pip&version=2":      false,
		"package=p&domain=d&type!=": true,
		"platform=linux":            true,
		"region=eu":                 false,
	} {
		st := stateOf(t, filters)
		if got := st.arrives(&event); got != want {
			t.Errorf("filters %q: event included is %t, want %t", filters, got, want)
		}
		if got, want := streamable(st.filters), filters != "region=eu"; got != want {
			t.Errorf("filters %q: streamable is %t, want %t", filters, got, want)
		}
	}
	st := stateOf(t, "")
	st.owner = "orbit"
	if st.arrives(&event) {
		t.Error("an event of another owner is included")
	}
	st = stateOf(t, "")
	st.pkg = &catalog.Package{ID: "other"}
	if st.arrives(&event) {
		t.Error("an event of another package is included")
	}
}

func FuzzFilters(f *testing.F) {
	f.Add("client=pip&client!=uv&country=")
	f.Add("variable:x!!=1&variable:x!=2&variable:x=3")
	f.Add("version=%00&page=%ff")
	f.Fuzz(func(t *testing.T, s string) {
		filters := parseFilters(query(t, s))
		// Encoding and parsing the filters must not change them.
		again := parseFilters(query(t, display.EncodeQuery(filter.Pairs(filters))))
		if len(filters)+len(again) > 0 && !reflect.DeepEqual(filters, again) {
			t.Fatalf("%v became %v", filters, again)
		}
		for i, f := range filters {
			for _, v := range f.Values {
				without(filters, i, v)
				turned(turned(filters, i, v), 0, f.Values[0])
			}
		}
	})
}

func TestParametersStayOnOtherPages(t *testing.T) {
	for address, want := range map[string][2]string{
		"/?period=7d&q=x&client=pip&add=country&value=Germany": {"period=7d&client=pip&country=DE", "period=7d&filters=client%3Dpip%26country%3DDE"},
		"/packages/acme/file/agent?version=1&tab=settings":     {"version=1", "filters=version%3D1"},
		"/packages/edit?package=p&bots=1":                      {"bots=1", "bots=1"}, // its own parameters are no filters
		"/audit?type=x&filters=type%3Dy%26period%3D1y":         {"type=y", "filters=type%3Dy"},
	} {
		u, _ := url.Parse(address)
		statistics, others := Kept(u)
		if got := [2]string{display.EncodeQuery(statistics), display.EncodeQuery(others)}; got != want {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
}
