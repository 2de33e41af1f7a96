package filter

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/report/company"
	"github.com/tallygate/tallygate/analytics/report/display"
	"github.com/tallygate/tallygate/cluster/catalog"
)

// OfExclusion returns the filters of a stored exclusion.
func OfExclusion(x *catalog.Exclusion) []report.Filter {
	return inFormat(exclusionFilters(x.CurrentQuery()), x.QueryFormat)
}

func exclusionFilters(query string) []report.Filter {
	parameters, _ := url.ParseQuery(query) // the catalog has checked it
	return readStored(parameters)
}

// OfSegment returns the filters of a stored segment, in the order in which pages show them. It returns nil for an invalid query,
// and for a nil segment.
func OfSegment(s *catalog.Segment) []report.Filter {
	if s == nil {
		return nil
	}
	return withNewNames(forPages(inFormat(segmentFilters(s.Query), s.QueryFormat)), s.Moved)
}

// OfShare is [OfSegment] for the filters that a link has of its own.
func OfShare(s *catalog.Share) []report.Filter {
	return withNewNames(forPages(segmentFilters(s.Query)), s.Moved)
}

// withNewNames adds the current names of renamed companies. The former names stay, because expired days and imports keep them.
// A filter that excludes a company follows each of its networks, so that a link never shows what its maker left out.
func withNewNames(filters []report.Filter, moved []catalog.MovedNetwork) []report.Filter {
	for i, f := range filters {
		for _, m := range moved {
			follows := (m.Renamed || f.Exclude) && f.Dimension == report.ByCompany && slices.Contains(f.Values, m.From)
			isNewName := func(name string) bool { return company.Key(name) == company.Key(m.To) }
			if follows && !slices.ContainsFunc(filters[i].Values, isNewName) {
				filters[i].Values = append(filters[i].Values, m.To)
			}
		}
	}
	return filters
}

// Companies returns the companies that the stored query of a segment or a link includes or excludes.
func Companies(query string) (names []string) {
	for _, f := range segmentFilters(query) {
		if f.Dimension == report.ByCompany {
			names = appendNew(names, f.Values...)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" || name == report.Others })
}

func segmentFilters(query string) []report.Filter {
	parameters, err := url.ParseQuery(query)
	if err != nil {
		return nil
	}
	return readStored(limited(parameters))
}

// inFormat gives filters the meaning that they had when they were stored: see [catalog.ListsFormat].
func inFormat(filters []report.Filter, format int) []report.Filter {
	if format >= catalog.ListsFormat {
		return filters
	}
	return onlyFirst(slices.DeleteFunc(filters, func(f report.Filter) bool { return f.Dimension == report.ByPath }))
}

// onlyFirst sets [report.Filter.OnlyFirst] in the filters on variables.
func onlyFirst(filters []report.Filter) []report.Filter {
	for i, f := range filters {
		filters[i].OnlyFirst = f.Dimension.IsVariable()
	}
	return filters
}

// readStored reads stored filters, and translates only the names that pages show, such as Germany. So "type=install" alone means
// package-install. If the query also lists the name's code, as queries written by a [Reader] do, the name is taken literally.
func readStored(parameters url.Values) []report.Filter {
	return collect(parameters, func(key, text string) []string {
		d, _ := parseKey(key)
		listsCode := slices.ContainsFunc(synonyms(d, text), func(code string) bool { return slices.Contains(parameters[key], code) })
		if listsCode {
			return []string{text}
		}
		return []string{display.CodeOf(string(d), text)}
	})
}

// Mistake is a stored value that can never match.
type Mistake struct {
	Err     error // with the remedy
	Negated bool  // it follows "!=", so all events pass
}

// ExclusionMistakes returns the values of a stored exclusion that can never match.
func ExclusionMistakes(query string) []Mistake {
	filters := exclusionFilters(query)
	list := mistakes(filters)
	for _, f := range filters {
		if HasOthers(f) {
			list = append(list, Mistake{errOthers, f.Exclude})
		}
	}
	return list
}

// ExportWarnings returns warnings if another installation would refuse the exported exclusions of these owners, or read them
// differently. Without owners, it looks at all exclusions.
func ExportWarnings(view *catalog.View, owners ...string) []string {
	var mistaken, older []string
	for x := range view.Exclusions() {
		isExported := len(owners) == 0 || slices.Contains(owners, x.Owner)
		if isExported && len(ExclusionMistakes(x.Query)) > 0 && mistaken == nil {
			mistaken = []string{fmt.Sprintf("another installation would refuse or translate exclusions whose values never match, such as %.80q of %s; `tallygate health` lists them", x.Query, x.Owner)}
		}
		if isExported && ComparesOnlyFirst(OfExclusion(x)) && older == nil {
			older = []string{fmt.Sprintf("if you change an older exclusion such as %.80q of %s, or apply it elsewhere, it also matches the later items of a list; check it if that variable is a list", x.Query, x.Owner)}
		}
	}
	return append(mistaken, older...)
}

// SegmentMistakes returns the values of a stored segment that can never match.
func SegmentMistakes(query string) []Mistake { return mistakes(forPages(segmentFilters(query))) }

func mistakes(filters []report.Filter) (list []Mistake) {
	for _, f := range filters {
		for _, stored := range f.Values {
			values, err := Reader{}.Values(f.Dimension, stored)
			if err == nil && !strings.EqualFold(values[0], stored) {
				err = untranslated(f.Dimension, stored, values[0])
			}
			if isMeantAsRange(f.Dimension, stored) {
				err = storedRange(stored)
			}
			if err != nil {
				list = append(list, Mistake{err, f.Exclude})
			}
		}
	}
	return list
}

func untranslated(d report.Dimension, stored, value string) error {
	return fmt.Errorf("no event has the %s %.60q; use %s", d, stored, value)
}
