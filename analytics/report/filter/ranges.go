package filter

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// A range is "1.*", or bounds such as ">=1.2 <1.6". Only the numbers that a bound names are compared, because people ask about
// whole release lines: "<=1.5" includes 1.5.3, and "<1.6" doesn't include 1.6.0-rc.1.
var (
	meantAsRange = regexp.MustCompile(`^[<>^~≤≥][>=]?\s*v?\d|^v?\d[\d.]*(\*| - )`)
	boundText    = regexp.MustCompile(`([<>]=?)\s*v?(\d+(?:\.\d+)*)[\s,]*`)
	lineText     = regexp.MustCompile(`^v?(\d+(?:\.\d+)*)(?:\.\*)+$`)

	// tagOfLine matches a version such as 1.x. That isn't treated as a range, because images have tags of this form.
	tagOfLine = regexp.MustCompile(`^v?(\d+(?:\.\d+)*)(?:\.[xX])+$`)
)

// bound is one condition of a range.
type bound struct {
	operator string // <, <=, >, >= or =
	version  string
}

// parseRange returns the bounds of a filter's value, or nil if the value isn't a range.
func parseRange(d report.Dimension, text string) (bounds []bound) {
	if !takesRanges(d) {
		return nil
	}
	if m := lineText.FindStringSubmatch(text); m != nil {
		return []bound{{"=", m[1]}}
	}
	if boundText.ReplaceAllString(text, "") != "" {
		return nil
	}

	for _, m := range boundText.FindAllStringSubmatch(text, -1) {
		bounds = append(bounds, bound{m[1], m[2]})
	}
	return bounds
}

func takesRanges(d report.Dimension) bool {
	return d == report.ByVersion || d == report.ByResolvedVersion
}

func isVersion(d report.Dimension) bool {
	return takesRanges(d) || d == report.ByMinorVersion || d == report.ByMajorVersion
}

// isMeantAsRange reports whether a value looks like an attempt at a range, even if its syntax is invalid.
func isMeantAsRange(d report.Dimension, text string) bool {
	return isVersion(d) && meantAsRange.MatchString(text)
}

// admits reports whether a recorded version meets the condition.
func (b bound) admits(version string) bool {
	numbers := versioning.Numbers(version)
	if numbers == "" {
		return false
	}

	has, named := strings.Split(numbers, "."), strings.Split(b.version, ".")
	standsForWholeLine := len(has) == 1 && len(named) > 1 && has[0] == named[0] // the tag 1 is neither before nor after 1.6
	if standsForWholeLine {
		return false
	}

	order := versioning.CompareNumbers(strings.Join(has[:min(len(has), len(named))], "."), b.version)
	return strings.Contains(b.operator, map[int]string{-1: "<", 0: "=", 1: ">"}[order])
}

// RefuseRanges returns an error if the filters of an exclusion or a segment contain a range. Exclusions and segments compare
// values literally.
func RefuseRanges(filters []report.Filter) error {
	for _, f := range filters {
		for _, text := range f.Values {
			if isMeantAsRange(f.Dimension, text) {
				return storedRange(text)
			}
		}
	}
	return nil
}

func storedRange(text string) error {
	return fmt.Errorf("exclusions and segments can't have a range such as %.60q; list the versions, or filter by minor_version or major_version", text)
}

// Ranges maps the text of each range to the recorded versions within it. The zero value leaves all filters as they are.
type Ranges map[string][]string

// UnknownTagError reports a version such as 1.x that was never recorded, and was probably meant as a range.
type UnknownTagError string

func (e UnknownTagError) Error() string {
	return fmt.Sprintf("no version is named %.60q; for a range, write %s", string(e), tagOfLine.ReplaceAllString(string(e), "$1.*"))
}

// ReadRanges resolves the ranges in a query's filters. If there are no ranges, it reads nothing. It returns an [UnknownTagError]
// for a version such as 1.x that was never recorded.
func ReadRanges(ctx context.Context, reports *report.Client, q report.Query) (Ranges, error) {
	ranges := Ranges{}
	for _, f := range q.Filters {
		for _, text := range f.Values {
			mayBeMistake := takesRanges(f.Dimension) && tagOfLine.MatchString(text)
			if parseRange(f.Dimension, text) != nil || mayBeMistake {
				ranges[text] = nil
			}
		}
	}
	if len(ranges) == 0 {
		return ranges, nil
	}

	recorded, err := reports.Versions(ctx, q)
	if err != nil {
		return nil, err
	}
	for text := range ranges {
		bounds := parseRange(report.ByVersion, text)
		switch {
		case bounds != nil:
			ranges[text] = within(bounds, recorded)
		case !slices.Contains(recorded, text):
			err = UnknownTagError(text)
		}
	}
	return ranges, err
}

func within(bounds []bound, versions []string) []string {
	versions = slices.Clone(versions)
	for _, b := range bounds {
		versions = slices.DeleteFunc(versions, func(version string) bool { return !b.admits(version) })
	}
	return versions
}

// Apply returns filters with the values of their ranges added. The text of each range stays among the values. Otherwise, a range
// that matches no version would leave the filter empty, and an empty filter selects everything.
func (r Ranges) Apply(filters []report.Filter) []report.Filter {
	if len(r) == 0 {
		return filters
	}

	applied := slices.Clone(filters)
	for i, f := range filters {
		if !takesRanges(f.Dimension) {
			continue
		}
		for _, text := range f.Values {
			applied[i].Values = slices.Concat(applied[i].Values, r[text])
		}
	}
	return applied
}
