package filter

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/cluster/lib/syntax"
)

var (
	errSyntax   = errors.New("is not a URL query; use one such as country=DE&client!=pip")
	errTooLarge = fmt.Errorf("is too large; use at most %d filters, each with up to %d values of up to %d bytes", MaxFilters, MaxValues, MaxBytes)
	errOthers   = fmt.Errorf("%q combines many rare values, and can't be excluded; filter by the values themselves", report.Others)
)

// Exclusion returns the query that the catalog stores for a new exclusion. Unknown dimensions are left for the catalog to refuse.
func (r Reader) Exclusion(query string) (string, error) {
	query, err := r.rewrite(query)
	if err != nil {
		return "", err
	}

	filters := exclusionFilters(query)
	if slices.ContainsFunc(filters, HasOthers) {
		return "", errOthers
	}
	if err := RefuseInExclusion(filters); err != nil {
		return "", err
	}
	return query, nil
}

// RefuseInExclusion returns an error if a filter is on a dimension that exclusions can't have.
func RefuseInExclusion(filters []report.Filter) error {
	for _, f := range filters {
		if err := catalog.RefuseInExclusion(string(f.Dimension)); err != nil {
			return err
		}
	}
	return nil
}

// HasOthers reports whether a filter's values include [report.Others], which stands for many rare values. No single event has
// that value.
func HasOthers(f report.Filter) bool { return slices.Contains(f.Values, report.Others) }

// Segment returns the query that the catalog stores for a new segment. The query may have been copied from a page's URL, so
// parameters that aren't filters are merely listed in the result "ignored". In strict mode, they are errors. A misspelled filter
// is always an error, because a link to the segment would show more than was meant.
func (r Reader) Segment(query string, strict bool) (stored string, ignored []string, err error) {
	stored, err = r.rewrite(query)
	if err != nil || stored == "" { // the catalog reports an empty query
		return "", nil, err
	}

	parameters, _ := url.ParseQuery(stored) // rewrite has parsed it
	for _, key := range slices.Sorted(maps.Keys(parameters)) {
		d, _ := parseKey(key)
		if d.Known() {
			continue
		}

		isMistake := strict || syntax.Nearest(string(d), dimensionNames()) != ""
		if isMistake && d != "compare" { // "compare" is a page parameter, not a misspelling of "company"
			return "", nil, notAFilter(d)
		}
		ignored = append(ignored, key)
	}

	values := countValues(readStored(parameters))
	switch {
	case values == 0:
		return "", nil, fmt.Errorf("contains no filter; use one such as country=DE. Dimensions are %s and variable:NAME", strings.Join(dimensionNames(), ", "))
	case values > countValues(forPages(segmentFilters(stored))):
		return "", nil, errTooLarge
	}
	return stored, ignored, nil
}

func countValues(filters []report.Filter) (n int) {
	for _, f := range filters {
		n += len(f.Values)
	}
	return n
}

// rewrite translates the values in a query. It keeps the order and all other text, because the exact text of the query is part of
// an exclusion's identity.
func (r Reader) rewrite(query string) (string, error) {
	parameters, err := url.ParseQuery(query)
	if err != nil {
		return "", errSyntax
	}
	if err := RefuseRanges(readStored(parameters)); err != nil {
		return "", err
	}

	var parts []string
	for part := range strings.SplitSeq(query, "&") {
		rawKey, rawText, _ := strings.Cut(part, "=")
		key, _ := url.QueryUnescape(rawKey) // ParseQuery has checked both
		text, _ := url.QueryUnescape(rawText)

		d, _ := parseKey(key)
		if !d.Known() {
			parts = append(parts, part)
			continue
		}

		values, err := r.Values(d, text)
		if err != nil {
			return "", err
		}
		for _, value := range values {
			isListedSynonym := value != values[0] && slices.Contains(parameters[key], value)
			switch {
			case value == text:
				parts = append(parts, part)
			case !isListedSynonym:
				parts = append(parts, rawKey+"="+url.QueryEscape(value))
				parameters.Add(key, value) // another value may have the same synonym
			}
		}
	}
	return strings.Join(parts, "&"), nil
}
