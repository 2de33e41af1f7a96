// Package filter reads the filters of pages, reports, segments, exclusions and notifications. All of them use the same syntax:
// "client=pip&client=uv" selects either, "client!=pip" all others, and an empty value means unknown.
//
// A [Reader] reads new input. It translates values into the spelling that events use, and returns an error for a value that no
// event can have: as an exclusion, "sender!=human" would exclude everything. Callers only decide whether to refuse or to warn.
//
// [OfExclusion] and [OfSegment] read what the catalog has stored. They must never be extended to translate more spellings,
// because an upgrade would then change figures and shared links.
package filter

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

// Limits of filters in URLs and segments. The pages never create URLs that exceed these limits, so anything beyond them is ignored.
const (
	MaxFilters = 24
	MaxValues  = 50  // of one filter
	MaxBytes   = 512 // of a name or a value
)

// Reader reads new filters. The zero value doesn't translate package names into IDs.
type Reader struct {
	Packages *Packages // the packages that filters may name
}

// Terms reads filters that aren't percent-encoded, such as "client!=pip".
func (r Reader) Terms(terms []string) (filters []report.Filter, err error) {
	for _, term := range terms {
		key, text, ok := strings.Cut(term, "=")
		if !ok {
			return nil, errors.New("must be DIMENSION=VALUE or DIMENSION!=VALUE, such as country=DE or version=<1.6")
		}

		d, exclude := parseKey(key)
		values, err := r.Values(d, text)
		if err != nil {
			return nil, err
		}
		for _, value := range values {
			filters = report.AddFilter(filters, d, value, exclude)
		}
	}
	return filters, nil
}

// URL reads the filters among the parameters of a page. A value with an error stays as it is, so that users can
// see and remove it.
func (r Reader) URL(parameters url.Values) (filters []report.Filter, errs []error) {
	filters = collect(limited(parameters), func(key, text string) []string {
		d, _ := parseKey(key)
		values, err := r.Values(d, text)
		if err != nil {
			errs = append(errs, err)
			return []string{text}
		}
		return values
	})
	if parameters.Get(onlyFirstPair[0]) == onlyFirstPair[1] {
		filters = onlyFirst(filters)
	}
	return forPages(filters), errs
}

// onlyFirstPair is the URL parameter for [report.Filter.OnlyFirst], with which a page shows what an older segment selects.
var onlyFirstPair = [2]string{"items", "first"}

// Pairs returns filters as the URL parameters that [Reader.URL] reads.
func Pairs(filters []report.Filter) (pairs [][2]string) {
	for _, f := range filters {
		for _, value := range f.Values {
			pairs = append(pairs, [2]string{Key(f), value})
		}
	}
	if ComparesOnlyFirst(filters) {
		pairs = append(pairs, onlyFirstPair)
	}
	return pairs
}

// ComparesOnlyFirst reports whether any filter has [report.Filter.OnlyFirst]. Such filters may select more once they are saved again.
func ComparesOnlyFirst(filters []report.Filter) bool {
	return slices.ContainsFunc(filters, func(f report.Filter) bool { return f.OnlyFirst })
}

// Query returns filters as the query of a new exclusion or segment, in which a filter on a variable matches any item.
func Query(filters []report.Filter) string {
	return display.EncodeQuery(slices.DeleteFunc(Pairs(filters), func(pair [2]string) bool { return pair == onlyFirstPair }))
}

// Key returns the URL parameter of a filter.
func Key(f report.Filter) string {
	if f.Exclude {
		return string(f.Dimension) + "!"
	}
	return string(f.Dimension)
}

func parseKey(key string) (d report.Dimension, exclude bool) {
	name, exclude := strings.CutSuffix(key, "!")
	return report.Dimension(name), exclude
}

func dimensionNames() []string { return slicesx.Strings(report.Dimensions()) }

func notAFilter(d report.Dimension) error {
	return fmt.Errorf("%.60q is not a filter; %s", d, syntax.DidYouMean(string(d), append(dimensionNames(), "variable:NAME")))
}

// collect returns the filters among the parameters, ordered by key. The callback translates the text of each parameter into
// filter values.
func collect(parameters url.Values, read func(key, text string) []string) (filters []report.Filter) {
	for _, key := range slices.Sorted(maps.Keys(parameters)) {
		d, exclude := parseKey(key)
		if !d.Known() {
			continue
		}

		var values []string
		for _, text := range parameters[key] {
			values = appendNew(values, read(key, text)...)
		}
		if len(values) > 0 {
			filters = append(filters, report.Filter{Dimension: d, Values: values, Exclude: exclude})
		}
	}
	return filters
}

func appendNew(list []string, values ...string) []string {
	for _, value := range values {
		if !slices.Contains(list, value) {
			list = append(list, value)
		}
	}
	return list
}

// Readable reports whether a text can be a name or a value in a URL. The database rejects invalid UTF-8.
func Readable(text string) bool { return len(text) <= MaxBytes && utf8.ValidString(text) }

// limited returns the readable parameters, each with at most [MaxValues] values. That bounds the work for a long URL.
func limited(parameters url.Values) url.Values {
	out := url.Values{}
	for key, texts := range parameters {
		for _, text := range texts {
			if Readable(key) && Readable(text) && len(out[key]) < MaxValues {
				out[key] = appendNew(out[key], text)
			}
		}
	}
	return out
}

// forPages sorts filters into the order in which pages show them, and truncates them to [MaxFilters] and [MaxValues].
func forPages(filters []report.Filter) []report.Filter {
	slices.SortStableFunc(filters, func(a, b report.Filter) int {
		return cmp.Or(position(a.Dimension)-position(b.Dimension), cmp.Compare(a.Dimension, b.Dimension))
	})

	for i, f := range filters {
		filters[i].Values = f.Values[:min(len(f.Values), MaxValues)]
	}
	return filters[:min(len(filters), MaxFilters)]
}

// position returns the place of a dimension on pages. Variables come last.
func position(d report.Dimension) int {
	i := slices.IndexFunc(report.LabeledDimensions, func(l report.LabeledDimension) bool { return l.Key == d })
	if i < 0 {
		return len(report.LabeledDimensions)
	}
	return i
}
