package releases

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/event/variables"
)

// Verdict is whether a version has a vulnerability. Greater ones are graver.
type Verdict int

// The verdicts. Unknown must never be shown as safe.
const (
	NotAffected Verdict = iota
	Unknown
	Affected
)

// Security is what advisories say about a version.
type Security struct {
	Verdict Verdict

	// Advisories affect the version. The first one was repaired last: in Fixed, which is empty if any wasn't.
	Advisories []catalog.Advisory
	Fixed      string
}

// Advisories returns the entries that concern the package, and whether there can be no others. Those of the
// package itself replace published ones with the same ID.
func (k Known) Advisories() (list []catalog.Advisory, complete bool) {
	list = slices.Clone(k.Package.Advisories)
	if k.List == nil {
		return list, k.Project == "" && len(list) > 0
	}
	byID := map[string][]Advisory{}
	for _, a := range k.List.Advisories {
		byID[a.ID] = append(byID[a.ID], a)
	}
	for _, a := range k.List.Advisories {
		all := byID[a.ID]
		if delete(byID, a.ID); all == nil || slices.ContainsFunc(k.Package.Advisories, func(own catalog.Advisory) bool { return own.ID == a.ID }) {
			continue
		}
		for _, entry := range k.concerning(all) {
			list = append(list, entry.Advisory)
		}
	}
	return list, k.List.AdvisoriesRead || len(k.Package.Advisories) > 0 && !strings.HasPrefix(string(k.Project), gitHub)
}

var moduleVersion = regexp.MustCompile(`/v[0-9]+$`)

// concerning returns the entries of one advisory that are about the package. If that can't be told, it returns
// one whose versions are unknown.
func (k Known) concerning(entries []Advisory) []Advisory {
	nameOf := func(text string) string {
		return catalog.NormalizePythonProject(path.Base(moduleVersion.ReplaceAllString(strings.TrimRight(text, "-_@/"), "")))
	}
	product, _ := SplitTag(k.Before + "1.0")
	names := []string{k.Package.Name, product}
	if product == "" {
		names[1] = k.Project.Name()
	}
	for _, name := range names {
		if own := slices.DeleteFunc(slices.Clone(entries), func(a Advisory) bool { return nameOf(a.Package) != nameOf(name) }); len(own) > 0 {
			return own
		}
	}
	if !slices.ContainsFunc(entries, func(a Advisory) bool { return a.Package != entries[0].Package }) && !k.Shares(k.List.recent()) {
		return entries
	}
	unknown := entries[0]
	unknown.Affected, unknown.Fixed = "", ""
	return []Advisory{unknown}
}

// Security matches a version with all advisories.
func (k Known) Security(version string) Security {
	list, complete := k.Advisories()
	var s Security
	if !complete || !IsVersion(version) {
		s.Verdict = Unknown
	}
	unrepaired := false
	for _, a := range list {
		verdict, fixed := match(a, version)
		if s.Verdict = max(s.Verdict, verdict); verdict != Affected || slices.ContainsFunc(s.Advisories, func(o catalog.Advisory) bool { return o.ID == a.ID }) {
			continue
		}
		if !unrepaired && (fixed == "" || Compare(fixed, s.Fixed) > 0) {
			s.Advisories, s.Fixed, unrepaired = slices.Insert(s.Advisories, 0, a), fixed, fixed == ""
		} else {
			s.Advisories = append(s.Advisories, a)
		}
	}
	return s
}

// Ranges are free text. They have bounds, such as ">= 1.0", and single versions, with or without separators.
var (
	boundText    = regexp.MustCompile(`(?i)(<=|=<|>=|=>|<|>|==?|≤|≥)?\s*\bv?([0-9]+(?:\.[0-9]+)*(?:[-._+]?[a-w][0-9a-z.+-]*|-[0-9][0-9a-z]*\b)?)(\.[x*])?`)
	spanText     = regexp.MustCompile(`(v?[0-9][^\s,<>=]*)(?:\s+(?:-|–|to|through)\s+|-)(v?[0-9]+\.[0-9][^\s,]*)`)
	minorVersion = regexp.MustCompile(`[0-9]+(?:\.[0-9]+)?`)
	fillers      = regexp.MustCompile(`(?i)[\s,;&]|\b(?:and|or|versions?)\b`)
)

// bound is one end of a range of versions.
type bound struct {
	version         string
	upper, included bool
}

// match returns whether an entry affects a version, and the first repaired version after it, if it names one.
func match(a catalog.Advisory, version string) (verdict Verdict, fixed string) {
	if strings.EqualFold(a.Affected, "none") {
		return NotAffected, ""
	}
	if !IsVersion(version) {
		return Unknown, ""
	}
	verdict, above := inRange(a.Affected, version)
	repaired := false // in the version's own line, or in all
	for _, m := range boundText.FindAllStringSubmatch(a.Fixed, -1) {
		switch patch := m[2]; {
		case Compare(patch, version) > 0:
			if fixed == "" || Compare(patch, fixed) < 0 {
				fixed = patch
			}
			line := minorVersion.FindString(patch)
			if inside, _ := inRange(a.Affected, patch); verdict == NotAffected && line == minorVersion.FindString(version) &&
				(inside == Affected || !strings.Contains(a.Affected, line)) {
				verdict = Unknown // its own line was repaired, although the range says that it needn't be
			}
		default:
			repaired = true
			if inside, _ := inRange(a.Affected, patch); inside == Affected && verdict == Affected {
				verdict = Unknown // the range is open, or ignores a backport
			}
		}
	}
	switch {
	case verdict == Affected && fixed == "":
		fixed = above.next
	case verdict == NotAffected && above.past && fixed != "" && !repaired:
		verdict = Unknown // the range ends before the repair
	}
	return verdict, fixed
}

// position is where a version is among the bounds of a range.
type position struct {
	next string // the first version above it that the range excludes, or ""
	past bool   // it is above all bounds
}

var allVersions = regexp.MustCompile(`(?i)^\s*(?:\*|all|all versions)\s*$`)

// rangeParts returns the alternatives of a range.
func rangeParts(text string) []string {
	return strings.Split(spanText.ReplaceAllString(text, ">=$1, <=$2"), "||")
}

// unreadable reports whether a part of a range names no versions, or has other words.
func unreadable(part string) bool {
	return !allVersions.MatchString(part) && (!boundText.MatchString(part) || fillers.ReplaceAllString(boundText.ReplaceAllString(part, ""), "") != "")
}

// inRange returns whether a range contains a version.
func inRange(text, version string) (verdict Verdict, at position) {
	at.past = true
	for _, part := range rangeParts(text) {
		if allVersions.MatchString(part) {
			return Affected, position{}
		}
		if unreadable(part) {
			verdict = max(verdict, Unknown)
			continue
		}
		var below, above *bound // the nearest ones
		for _, m := range boundText.FindAllStringSubmatch(part, -1) {
			operator, c := m[1], Compare(version, m[2])
			within := strings.HasPrefix(catalog.BareVersion(version), m[2]+".") // as 8.1 is within 8
			b := &bound{m[2], strings.ContainsAny(operator, "<≤"), strings.ContainsAny(operator, "=≤≥")}
			if m[3] != "" && within {
				c = 0
			}
			at.past = at.past && c > 0
			switch single := strings.Trim(operator, "=") == ""; {
			case single && c == 0:
				return Affected, position{}
			case c != 0 && variables.CompareVersions(version, m[2]) == 0 && !IsPreRelease(version) && !IsPreRelease(m[2]) && !strings.Contains(m[2], "+"):
				verdict = max(verdict, Unknown) // suffixes such as -1 and -M3 come before a version or after it
			case c > 0 && within && (single || b.upper == b.included):
				verdict = max(verdict, Unknown) // "<= 8" may mean 8.0 or 8.x
			case single:
			case c > 0 || c == 0 && b.upper != b.included:
				if below == nil || Compare(b.version, below.version) > 0 || Compare(b.version, below.version) == 0 && !b.upper {
					below = b
				}
			case above == nil || Compare(b.version, above.version) < 0 || Compare(b.version, above.version) == 0 && b.upper:
				above = b
			}
		}
		// Inside a range, the nearest bound below is a lower one, and the nearest above an upper one.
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
