package figures

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/analytics/report/filter"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/ui/page"
)

// dimension is a dimension of reports with its labels.
type dimension = report.LabeledDimension

// variablePrefix is the prefix of dimensions that are variables.
const variablePrefix = "variable:"

// dimensionOf returns the dimension with a key.
func dimensionOf(key string) (dimension, bool) {
	if name, ok := strings.CutPrefix(key, variablePrefix); ok && name != "" {
		return dimension{Key: report.Dimension(key), One: "Variable " + name, Many: "Values of " + name}, true
	}
	if key == string(report.ByVariable) { // the variable names can be listed, but not filtered by
		return dimension{Key: report.ByVariable, One: "Variable", Many: "Variables"}, true
	}
	d := slicesx.Find(report.LabeledDimensions, func(d dimension) bool { return string(d.Key) == key })
	return d, d.Key != ""
}

// labeled returns the dimension for a key, with its labels. The key must be valid.
func labeled(key report.Dimension) dimension {
	d, _ := dimensionOf(string(key))
	return d
}

// readFilters reads the filters of a page. Values that no event can have get a notice.
func (st *state) readFilters(cat *catalog.View, v url.Values) {
	visible := func(p *catalog.Package) bool { return cat.MaySee(st.user, p) }
	reader := filter.Reader{Packages: &filter.Packages{View: cat, Owner: st.owner, Visible: visible}}

	var errs []error
	st.filters, errs = reader.URL(withAdded(v))
	if len(errs) > 0 {
		st.wrongFilter = page.Sentence("", errs[0].Error())
		st.notices = append(st.notices, st.wrongFilter)
	}
}

// readRanges resolves the ranges in the filters. It may exceed the page's budget, because no panel is right without them.
func (s *handler) readRanges(ctx context.Context, st *state) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*s.opts.Budget)
	defer cancel()

	var err error
	st.ranges, err = filter.ReadRanges(ctx, s.opts.Reports, st.query())
	switch {
	case errors.As(err, new(filter.UnknownTagError)):
		st.notices = append(st.notices, page.Sentence("", err.Error()))
	case err != nil:
		st.rangesErr = err
		st.notices = append(st.notices, "The versions in this range couldn’t be read, so these figures are wrong. Try again, or filter by minor version.")
	}
}

// parseFilters returns the filters of a URL for links, which pass them on unchecked.
func parseFilters(v url.Values) []report.Filter {
	filters, _ := filter.Reader{}.URL(withAdded(v))
	return filters
}

// withAdded returns the parameters with the filter of the toolbar's form: "add" is the dimension, "value" the
// value, and "is" is "not" to exclude it. The dimension's other values stay.
func withAdded(v url.Values) url.Values {
	name, value := v.Get("add"), strings.TrimSpace(v.Get("value"))
	if !report.Dimension(name).Known() || !page.Readable(value) {
		return v
	}
	present, _ := filter.Reader{}.URL(v)
	if len(present) >= filter.MaxFilters {
		return v
	}

	key := filter.Key(report.Filter{Dimension: report.Dimension(name), Exclude: v.Get("is") == "not"})
	out := maps.Clone(v)
	out[key] = append(slices.Clip(v[key]), value)
	return out
}

// with returns the filters for the link of a row, which includes only its value of the dimension.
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

// without returns the filters for a link, with one value removed from the i-th filter.
func without(filters []report.Filter, i int, value string) []report.Filter {
	out := slices.Clone(filters)
	out[i].Values = slices.DeleteFunc(filter.Shown(out[i]), func(v string) bool { return v == value })
	if len(out[i].Values) == 0 {
		out = slices.Delete(out, i, i+1)
	}
	return out
}

// turned returns the filters with one value of the i-th filter excluded instead of included, or the other way around.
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
	report.ByPath:     func(e *report.Latest) string { return e.Path },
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

// takeFilters removes the filters from the URL parameters of the page of releases, and returns them along with those that the
// page only passes on. See [Kept].
func takeFilters(v url.Values) []report.Filter {
	taken := unpacked(v)
	for key, values := range v {
		if _, isFilter := dimensionOf(strings.TrimSuffix(key, "!")); isFilter {
			taken[key] = values
			delete(v, key)
		}
	}

	taken.Del(string(report.ByPackage)) // it selects the page's package
	return parseFilters(taken)
}

// droppedFilters returns the notice that the page of releases doesn't apply the given filters, or nil if there are none.
func (st state) droppedFilters(names namer, dropped []report.Filter) []string {
	st.filters, st.bots = dropped, false

	var words []string
	for _, c := range st.chips(names) {
		verb := " is "
		if c.Exclude {
			verb = " is not "
		}
		words = append(words, "“"+c.Name+verb+c.Value+"”")
	}

	switch len(words) {
	case 0:
		return nil
	case 1:
		return []string{"This tab shows all downloads, without the filter " + words[0] + "."}
	}
	return []string{"This tab shows all downloads, without the filters " + display.Enumerate(words, "and") + "."}
}
