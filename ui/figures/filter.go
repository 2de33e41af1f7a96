package figures

import (
	"net/url"
	"slices"
	"sort"
	"strings"

	"github.com/tallygate/tallygate/analytics/display"
	"github.com/tallygate/tallygate/analytics/report"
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
	i := slices.IndexFunc(dimensions, func(d dimension) bool { return string(d.Key) == key })
	if i < 0 {
		return dimension{}, false
	}
	return dimensions[i], true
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
	sort.Slice(filters, func(i, j int) bool {
		a, b := filters[i], filters[j]
		if ai, bi := rank(a.Dimension), rank(b.Dimension); ai != bi {
			return ai < bi
		}
		if a.Dimension != b.Dimension {
			return a.Dimension < b.Dimension
		}
		return !a.Exclude && b.Exclude
	})
	if len(filters) > maxFilters {
		filters = filters[:maxFilters]
	}
	return filters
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
		return excluding(filters, d.Key, value)
	}
	return with(filters, d.Key, value)
}

// excluding returns the filters with the value excluded as well.
func excluding(filters []report.Filter, d report.Dimension, value string) []report.Filter {
	out := cloneFilters(filters)
	for i, f := range out {
		if f.Dimension == d && f.Exclude {
			if !slices.Contains(f.Values, value) {
				out[i].Values = append(f.Values, value)
			}
			return out
		}
	}
	return append(out, report.Filter{Dimension: d, Values: []string{value}, Exclude: true})
}

func rank(d report.Dimension) int {
	i := slices.IndexFunc(dimensions, func(x dimension) bool { return x.Key == d })
	if i < 0 {
		return len(dimensions)
	}
	return i
}

// with returns the filters with one more value to include.
func with(filters []report.Filter, d report.Dimension, value string) []report.Filter {
	out := cloneFilters(filters)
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
	out := cloneFilters(filters)
	out[i].Values = slices.DeleteFunc(out[i].Values, func(v string) bool { return v == value })
	if len(out[i].Values) == 0 {
		out = slices.Delete(out, i, i+1)
	}
	return out
}

// turned returns the filters with one value of the i-th excluded instead of included, or the
// other way around.
func turned(filters []report.Filter, i int, value string) []report.Filter {
	d, exclude := filters[i].Dimension, filters[i].Exclude
	out := without(filters, i, value)
	for j, f := range out {
		if f.Dimension == d && f.Exclude == !exclude {
			if !slices.Contains(f.Values, value) {
				out[j].Values = append(f.Values, value)
			}
			return out
		}
	}
	return append(out, report.Filter{Dimension: d, Values: []string{value}, Exclude: !exclude})
}

func cloneFilters(filters []report.Filter) []report.Filter {
	out := slices.Clone(filters)
	for i := range out {
		out[i].Values = slices.Clone(out[i].Values)
	}
	return out
}

// valueOf returns an arriving event's value of a dimension. ok is false if arriving events don't
// have the dimension.
func valueOf(d report.Dimension, e *report.Latest) (value string, ok bool) {
	switch d {
	case report.ByPackage:
		return e.PackageID, true
	case report.ByVersion:
		return e.Version, true
	case report.ByPlatform:
		return e.Platform, true
	case report.ByClient:
		return e.Client, true
	case report.ByCountry:
		return e.Country, true
	case report.ByDomain:
		return e.Domain, true
	case report.ByType:
		return e.Type, true
	default:
		return "", false
	}
}

// streamable reports whether the filters apply to arriving events.
func streamable(filters []report.Filter) bool {
	return !slices.ContainsFunc(filters, func(f report.Filter) bool {
		_, ok := valueOf(f.Dimension, &report.Latest{})
		return !ok
	})
}

// matches reports whether an arriving event passes the filters.
func matches(filters []report.Filter, e *report.Latest) bool {
	for _, f := range filters {
		value, ok := valueOf(f.Dimension, e)
		same := func(v string) bool { return v == value || f.Dimension.IgnoresCase() && strings.EqualFold(v, value) }
		if !ok || slices.ContainsFunc(f.Values, same) == f.Exclude {
			return false
		}
	}
	return true
}
