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

	if s.Fixed != "" {
		s.Fixed = firstSafe(s.Advisories, s.Fixed)
	}
	if k.Package.Withdrawal(s.Fixed) != nil {
		s.Fixed = k.servedAfter(s.Fixed, s.Advisories)
	}
	return s
}

// servedAfter returns the lowest stable version above a withdrawn repair that is served, and that none of the advisories
// affects, or "".
func (k Known) servedAfter(repair string, advisories []catalog.Advisory) (lowest string) {
	for _, r := range k.Releases() {
		version := r.Version()
		isCloser := Compare(version, repair) > 0 && (lowest == "" || Compare(version, lowest) < 0)
		if isCloser && r.Stable() && k.Withdrawal(r) == nil && firstSafe(advisories, version) == version {
			lowest = version
		}
	}
	return lowest
}

// firstSafe returns the first version from fixed on that none of the advisories affects, or "". The repair of one in an old
// line may be followed by lines that have it again, and one of these may be the repair of another.
func firstSafe(advisories []catalog.Advisory, fixed string) string {
	for range maxRepairs {
		next := fixed
		for _, a := range advisories {
			if verdict, later := match(a, next); verdict == Affected {
				next = later
			}
		}
		if next == fixed || next == "" {
			return next
		}
		fixed = next
	}
	return ""
}

const maxRepairs = 100

// Ranges are free text. They have bounds, such as ">= 1.0", and single versions, with or without separators.
var (
	boundText    = regexp.MustCompile(`(?i)(<=|=<|>=|=>|<|>|==?|≤|≥)?\s*\bv?([0-9]+(?:\.[0-9]+)*(?:[-._+]?[a-w][0-9a-z.+-]*|-[0-9][0-9a-z]*\b)?)(\.[x*])?`)
	spanText     = regexp.MustCompile(`(v?[0-9][^\s,<>=]*)(?:\s+(?:-|–|to|through)\s+|-)(v?[0-9]+\.[0-9][^\s,]*)`)
	minorVersion = regexp.MustCompile(`[0-9]+(?:\.[0-9]+)?`)
	fillers      = regexp.MustCompile(`(?i)[\s,;&]|\b(?:and|or|versions?)\b`)

	// clearVersion matches what can't be a commit, a date or the number of a build, as 4f2a9c1, 2026-01-15 and 20260115 can.
	clearVersion = regexp.MustCompile(`^[vV]?[0-9]{1,4}(?:$|\.[0-9])`)
	// untagged matches the placeholders of Go and others for a commit without a version.
	untagged = regexp.MustCompile(`^[vV]?0\.0\.0[-+]`)
	// unclearRange matches ranges that only look like versions: one with a decimal comma, and zero, which may mean all.
	unclearRange = regexp.MustCompile(`(?:^|[^.0-9])[0-9]+,[0-9]|^[\s=v]*0(?:\.0)*\s*$`)
)

// isClear reports whether a text is clearly a version, so that it can be compared with others.
func isClear(version string) bool {
	return IsVersion(version) && clearVersion.MatchString(version) && !untagged.MatchString(version)
}

// bound is one end of a range of versions.
type bound struct {
	version         string
	upper, included bool
}

// repairs are the repaired versions of an advisory, seen from one version.
type repairs struct {
	all         []string
	next        string // the lowest above it, or ""
	nextInLine  bool   // that is of its own line
	past        bool   // one is at or below it
	pastInRange bool   // and the range contains such a one
	pastInLine  bool   // one at or below it is of its own line
}

func repairsOf(a catalog.Advisory, version string) (r repairs) {
	for _, m := range boundText.FindAllStringSubmatch(a.Fixed, -1) {
		repair := m[2]
		if !isClear(repair) {
			continue
		}
		r.all = append(r.all, repair)
		inLine := minorVersion.FindString(repair) == minorVersion.FindString(version)

		if Compare(repair, version) <= 0 {
			inside, _ := inRange(a.Affected, repair)
			r.past, r.pastInRange, r.pastInLine = true, r.pastInRange || inside == Affected, r.pastInLine || inLine
		} else if r.next == "" || Compare(repair, r.next) < 0 {
			r.next, r.nextInLine = repair, inLine
		}
	}
	return r
}

// match returns whether an entry affects a version, and the first repaired version after it, if it names one.
func match(a catalog.Advisory, version string) (verdict Verdict, fixed string) {
	if strings.EqualFold(a.Affected, "none") {
		return NotAffected, ""
	}
	if !isClear(version) {
		return Unknown, ""
	}

	verdict, at := inRange(a.Affected, version)
	r := repairsOf(a, version)

	switch {
	case verdict == Affected && r.pastInRange && (r.pastInLine || r.next == ""):
		verdict = Unknown // the range ignores the repair of its line, or is open
	case verdict == NotAffected && r.nextInLine && !explainsLine(a.Affected, r.next):
		verdict = Unknown // its own line was repaired, although the range says that it needn't be
	case verdict == NotAffected && at.past && r.next != "" && !r.past:
		verdict = Unknown // the range ends before the repair
	}

	// One range rarely describes several lines well, but a line gets a repair only if it is affected.
	awaitsOwnRepair := len(r.all) > 1 && r.nextInLine && !r.pastInLine
	if verdict == Unknown && awaitsOwnRepair {
		verdict = Affected
	}

	if verdict == Affected && r.next == "" {
		return verdict, at.next
	}
	return verdict, r.next
}

// explainsLine reports whether a range has a bound in the line of a repair, and leaves the repair itself out.
func explainsLine(affected, repair string) bool {
	inside, _ := inRange(affected, repair)
	return inside != Affected && strings.Contains(affected, minorVersion.FindString(repair))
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

// unreadable reports whether a part of a range names no versions, or has anything else.
func unreadable(part string) bool {
	if allVersions.MatchString(part) {
		return false
	}

	bounds := boundText.FindAllStringSubmatch(part, -1)
	hasOtherWords := fillers.ReplaceAllString(boundText.ReplaceAllString(part, ""), "") != ""
	hasUnclearBound := slices.ContainsFunc(bounds, func(m []string) bool { return !isClear(m[2]) })
	return bounds == nil || hasOtherWords || hasUnclearBound || unclearRange.MatchString(part)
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
				verdict = max(verdict, Unknown) // suffixes such as -1 and -p3 come before a version or after it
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
