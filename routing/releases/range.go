package releases

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// Ranges are free text. They have bounds, such as ">= 1.0", and single versions, with or without separators.
var (
	boundText    = regexp.MustCompile(`(?i)(<=|=<|>=|=>|<|>|==?|≤|≥)?\s*\bv?([0-9]+(?:\.[0-9]+)*(?:[-._+]?[a-w][0-9a-z.+-]*|-[0-9][0-9a-z]*\b)?)(\.[x*])?`)
	spanText     = regexp.MustCompile(`(v?[0-9][^\s,<>=]*)(?:\s+(?:-|–|to|through)\s+|-)(v?[0-9]+\.[0-9][^\s,]*)`)
	minorVersion = regexp.MustCompile(`[0-9]+(?:\.[0-9]+)?`)
	fillers      = regexp.MustCompile(`(?i)[\s,;&]|\b(?:and|or|versions?)\b`)
	allVersions  = regexp.MustCompile(`(?i)^\s*(?:\*|all|all versions)\s*$`)

	// clearVersion matches versions that can't be mistaken for a commit (4f2a9c1), a date (2026-01-15) or a build number
	// (20260115).
	clearVersion = regexp.MustCompile(`^[vV]?[0-9]{1,4}(?:$|\.[0-9])`)
	// untagged matches the placeholders of Go and others for a commit without a version.
	untagged = regexp.MustCompile(`^[vV]?0\.0\.0[-+]`)
	// unclearRange matches ranges that are ambiguous: a version with a decimal comma, such as 1,2, or just 0, which may mean all
	// versions.
	unclearRange = regexp.MustCompile(`(?:^|[^.0-9])[0-9]+,[0-9]|^[\s=v]*0(?:\.0)*\s*$`)
)

// isClear reports whether a text is clearly a version, so that it can be compared with others.
func isClear(version string) bool {
	return versioning.IsVersion(version) && clearVersion.MatchString(version) && !untagged.MatchString(version)
}

// versionRange describes the versions that an advisory affects. It contains a version if any of its parts does.
type versionRange []rangePart

// rangePart is one alternative of a range.
type rangePart struct {
	all        bool // the part matches every version
	unreadable bool // the text names no versions, or contains something that isn't understood
	bounds     []bound
}

// bound is one end of a range of versions, or a single version.
type bound struct {
	version          string
	upper, included  bool
	single, wildcard bool // as in "= 1.2" and "1.x"
}

// parseRange reads the text of a range.
func parseRange(text string) (r versionRange) {
	for part := range strings.SplitSeq(spanText.ReplaceAllString(text, ">=$1, <=$2"), "||") {
		r = append(r, parseRangePart(part))
	}
	return r
}

func parseRangePart(text string) (part rangePart) {
	if allVersions.MatchString(text) {
		return rangePart{all: true}
	}

	for _, m := range boundText.FindAllStringSubmatch(text, -1) {
		operator := m[1]
		part.bounds = append(part.bounds, bound{
			version:  m[2],
			upper:    strings.ContainsAny(operator, "<≤"),
			included: strings.ContainsAny(operator, "=≤≥"),
			single:   strings.Trim(operator, "=") == "",
			wildcard: m[3] != "",
		})
	}

	hasOtherWords := fillers.ReplaceAllString(boundText.ReplaceAllString(text, ""), "") != ""
	hasUnclearBound := slices.ContainsFunc(part.bounds, func(b bound) bool { return !isClear(b.version) })
	part.unreadable = part.bounds == nil || hasOtherWords || hasUnclearBound || unclearRange.MatchString(text)
	return part
}

// unreadable reports whether any part of the range couldn't be parsed.
func (r versionRange) unreadable() bool {
	return slices.ContainsFunc(r, func(part rangePart) bool { return part.unreadable })
}

// position is where a version is among the bounds of a range.
type position struct {
	next string // the first higher version that the range excludes, or ""
	past bool   // the version is above all bounds
}

// contains returns whether the range contains a version.
func (r versionRange) contains(version string) (verdict Verdict, at position) {
	at.past = true
	bare := catalog.BareVersion(version)
	for _, part := range r {
		if part.all {
			return Affected, position{}
		}
		if part.unreadable {
			verdict = max(verdict, Unknown)
			continue
		}

		var below, above *bound // the bounds nearest to the version
		for i := range part.bounds {
			b := &part.bounds[i]
			c := versioning.Compare(version, b.version)
			rest, begins := strings.CutPrefix(bare, b.version)
			within := begins && strings.HasPrefix(rest, ".") // as 8.1 is within 8
			if b.wildcard && within {
				c = 0
			}
			at.past = at.past && c > 0

			switch {
			case b.single && c == 0:
				return Affected, position{}
			case c != 0 && differInSuffix(version, b.version):
				verdict = max(verdict, Unknown) // a suffix such as -1 or -p3 may sort before or after the plain version
			case c > 0 && within && (b.single || b.upper == b.included):
				verdict = max(verdict, Unknown) // "<= 8" may mean 8.0 or 8.x
			case b.single:
			case c > 0 || c == 0 && b.upper != b.included:
				if below == nil || versioning.Compare(b.version, below.version) > 0 || versioning.Compare(b.version, below.version) == 0 && !b.upper {
					below = b
				}
			case above == nil || versioning.Compare(b.version, above.version) < 0 || versioning.Compare(b.version, above.version) == 0 && b.upper:
				above = b
			}
		}

		// A version is inside a range if the nearest bound below it is a lower bound, and the nearest bound above it is an upper bound.
		switch fromBelow, fromAbove := below != nil && !below.upper, above != nil && above.upper; {
		case !fromBelow && !fromAbove:
		case below != nil && above != nil && fromBelow != fromAbove:
			verdict = max(verdict, Unknown)
		case above != nil && !above.included:
			return Affected, position{next: above.version}
		default:
			return Affected, position{}
		}
	}
	return verdict, at
}

// differInSuffix reports whether a version and a bound have the same numbers, and suffixes that don't tell their order.
func differInSuffix(version, bound string) bool {
	return versioning.CompareNumbers(version, bound) == 0 && !versioning.IsPreRelease(version) && !versioning.IsPreRelease(bound) && !strings.Contains(bound, "+")
}
