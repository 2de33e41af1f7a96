package figures

import (
	"cmp"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/ui/page"
)

// dimension is a dimension of reports with its labels.
type dimension struct {
	Key  report.Dimension
	One  string // "Country"
	Many string // "Countries"
}

// dimensions are in the order of URL parameters.
var dimensions = []dimension{
	{Key: report.ByPackage, One: "Package", Many: "Packages"},
	{Key: report.ByVersion, One: "Version", Many: "Versions"},
	{Key: report.ByMinorVersion, One: "Minor version", Many: "Minor versions"},
	{Key: report.ByMajorVersion, One: "Major version", Many: "Major versions"},
	{Key: report.ByPlatform, One: "Platform", Many: "Platforms"},
	{Key: report.ByClient, One: "Client", Many: "Clients"},
	{Key: report.BySender, One: "Requests by", Many: "People and automation"},
	{Key: report.ByCountry, One: "Country", Many: "Countries"},
	{Key: report.ByDomain, One: "Domain", Many: "Domains"},
	{Key: report.ByArch, One: "Architecture", Many: "Architectures"},
	{Key: report.ByCompany, One: "Company", Many: "Companies"},
	{Key: report.ByNetworkOwner, One: "Network", Many: "Networks"},
	{Key: report.ByNetworkType, One: "Network type", Many: "Network types"},
	{Key: report.ByState, One: "State", Many: "States"},
	{Key: report.ByCity, One: "City", Many: "Cities"},
	{Key: report.ByRegion, One: "Region", Many: "Regions"},
	{Key: report.ByPage, One: "Page", Many: "Pages"},
	{Key: report.ByType, One: "Type", Many: "Types"},
	{Key: report.ByVariable, One: "Variable", Many: "Variables"},
}

// variablePrefix is the prefix of dimensions that are variables.
const variablePrefix = "variable:"

// dimensionOf returns the dimension with a key.
func dimensionOf(key string) (dimension, bool) {
	if name, ok := strings.CutPrefix(key, variablePrefix); ok && name != "" {
		return dimension{Key: report.Dimension(key), One: "Variable " + name, Many: "Values of " + name}, true
	}
	d := slicesx.Find(dimensions, func(d dimension) bool { return string(d.Key) == key })
	return d, d.Key != ""
}

// labeled returns a dimension that is known to exist with its labels.
func labeled(key report.Dimension) dimension {
	d, _ := dimensionOf(string(key))
	return d
}

// Limits of filters in a URL. The pages create no URLs beyond them, so the rest is ignored.
const (
	maxFilters = 24
	maxValues  = 50
)

// parseFilters reads the filters of a URL: "client=pip&client=uv" keeps rows of either,
// "client!=pip" excludes rows. The value "" means unknown. Values are codes or their names.
func parseFilters(v url.Values) []report.Filter {
	var filters []report.Filter
	for key, values := range v {
		name, exclude := strings.CutSuffix(key, "!")
		d, ok := dimensionOf(name)
		if !ok || d.Key == report.ByVariable || !page.Readable(key) {
			continue
		}
		f := report.Filter{Dimension: d.Key, Exclude: exclude}
		for _, value := range values {
			value = display.CodeOf(name, value)
			if page.Readable(value) && len(f.Values) < maxValues && !slices.Contains(f.Values, value) {
				f.Values = append(f.Values, value)
			}
		}
		if len(f.Values) > 0 {
			filters = append(filters, f)
		}
	}
	// Maps have no order, but URLs and chips need one.
	slices.SortFunc(filters, func(a, b report.Filter) int {
		return cmp.Or(rank(a.Dimension)-rank(b.Dimension), cmp.Compare(a.Dimension, b.Dimension), cmp.Compare(filterKey(a), filterKey(b)))
	})
	return filters[:min(len(filters), maxFilters)]
}

// filterKey returns the URL parameter of a filter.
func filterKey(f report.Filter) string {
	if f.Exclude {
		return string(f.Dimension) + "!"
	}
	return string(f.Dimension)
}

// rank returns the position of a dimension in URLs. Variables come last.
func rank(d report.Dimension) int {
	if i := slices.IndexFunc(dimensions, func(x dimension) bool { return x.Key == d }); i >= 0 {
		return i
	}
	return len(dimensions)
}

// added returns the filters with that of the toolbar's form: "add" is the dimension, "value" the
// value, and "is" is "not" to exclude it.
func added(filters []report.Filter, v url.Values) []report.Filter {
	d, ok := dimensionOf(v.Get("add"))
	value := strings.TrimSpace(v.Get("value"))
	if !ok || d.Key == report.ByVariable || !page.Readable(value) || len(filters) >= maxFilters {
		return filters
	}
	value = display.CodeOf(string(d.Key), value)
	if v.Get("is") == "not" {
		return report.AddFilter(filters, d.Key, value, true)
	}
	return with(filters, d.Key, value)
}

// with returns the filters with one more value to include.
func with(filters []report.Filter, d report.Dimension, value string) []report.Filter {
	out := slices.Clone(filters)
	for i, f := range out {
		if f.Dimension == d && !f.Exclude {
			// A list shows only values that the filter includes, so choosing one of several
			// narrows the filter to it.
			out[i].Values = []string{value}
			return out
		}
	}
	return append(out, report.Filter{Dimension: d, Values: []string{value}})
}

// without returns the filters without one value of the i-th.
func without(filters []report.Filter, i int, value string) []report.Filter {
	out := slices.Clone(filters)
	out[i].Values = slices.DeleteFunc(slices.Clone(out[i].Values), func(v string) bool { return v == value })
	if len(out[i].Values) == 0 {
		out = slices.Delete(out, i, i+1)
	}
	return out
}

// turned returns the filters with one value of the i-th excluded instead of included, or the
// other way around.
func turned(filters []report.Filter, i int, value string) []report.Filter {
	return report.AddFilter(without(filters, i, value), filters[i].Dimension, value, !filters[i].Exclude)
}

// liveValues has the dimensions that arriving events have, each with the function that returns its value.
var liveValues = map[report.Dimension]func(e *report.Latest) string{
	report.ByPackage:  func(e *report.Latest) string { return e.PackageID },
	report.ByVersion:  func(e *report.Latest) string { return e.Version },
	report.ByPlatform: func(e *report.Latest) string { return e.Platform },
	report.ByClient:   func(e *report.Latest) string { return e.Client },
	report.ByCountry:  func(e *report.Latest) string { return e.Country },
	report.ByDomain:   func(e *report.Latest) string { return e.Domain },
	report.ByType:     func(e *report.Latest) string { return e.Type },
}

// streamable reports whether the filters apply to arriving events.
func streamable(filters []report.Filter) bool {
	return !slices.ContainsFunc(filters, func(f report.Filter) bool { return liveValues[f.Dimension] == nil })
}

// matches reports whether an arriving event passes the filters.
func matches(filters []report.Filter, e *report.Latest) bool {
	for _, f := range filters {
		valueOf := liveValues[f.Dimension]
		same := func(v string) bool {
			return v == valueOf(e) || f.Dimension.IgnoresCase() && strings.EqualFold(v, valueOf(e))
		}
		if valueOf == nil || slices.ContainsFunc(f.Values, same) == f.Exclude {
			return false
		}
	}
	return true
}
