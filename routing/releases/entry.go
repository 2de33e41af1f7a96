package releases

import (
	"strings"

	"github.com/tallygate/tallygate/cluster/catalog"
	"github.com/tallygate/tallygate/routing/releases/versioning"
)

// entry is an entry of an advisory with its texts parsed. It is immutable.
type entry struct {
	catalog.Advisory
	affected versionRange
	repairs  []repair
}

// repair is a version that an advisory names as fixed.
type repair struct {
	version, line string
	inRange       bool // the affected range contains this version although it is fixed
	explained     bool // the affected range has a bound in this release line, and excludes this version
}

// candidate is a version that is checked against advisory entries.
type candidate struct {
	version, line string
	clear         bool
}

func newCandidate(version string) candidate {
	return candidate{version, minorVersion.FindString(version), isClear(version)}
}

func parseEntry(a catalog.Advisory) *entry {
	e := &entry{Advisory: a, affected: parseRange(a.Affected)}
	for _, m := range boundText.FindAllStringSubmatch(a.Fixed, -1) {
		if c := newCandidate(m[2]); c.clear {
			verdict, _ := e.affected.contains(c.version)
			inRange := verdict == Affected
			e.repairs = append(e.repairs, repair{c.version, c.line, inRange, !inRange && strings.Contains(a.Affected, c.line)})
		}
	}
	return e
}

// repairs describes an advisory's fixed versions relative to a candidate version.
type repairs struct {
	next        repair // the lowest fix above the candidate, or zero
	nextInLine  bool   // next is in the candidate's release line
	past        bool   // some fix is at or below the candidate
	pastInRange bool   // some fix at or below the candidate is within the affected range
	pastInLine  bool   // some fix at or below the candidate is in the candidate's release line
}

func (e *entry) repairsFrom(c candidate) (r repairs) {
	for _, one := range e.repairs {
		inLine := one.line == c.line
		if versioning.Compare(one.version, c.version) <= 0 {
			r.past, r.pastInRange, r.pastInLine = true, r.pastInRange || one.inRange, r.pastInLine || inLine
		} else if r.next.version == "" || versioning.Compare(one.version, r.next.version) < 0 {
			r.next, r.nextInLine = one, inLine
		}
	}
	return r
}

// match returns whether the entry affects a version, and the first later version with a fix, if the entry names any.
func (e *entry) match(c candidate) (verdict Verdict, fixed string) {
	if strings.EqualFold(e.Affected, "none") {
		return NotAffected, ""
	}
	if !c.clear {
		return Unknown, ""
	}

	verdict, at := e.affected.contains(c.version)
	r := e.repairsFrom(c)
	fixed = r.next.version

	switch {
	case verdict == Affected && r.pastInRange && (r.pastInLine || fixed == ""):
		verdict = Unknown // the range ignores the fix in this release line, or is open-ended
	case verdict == NotAffected && r.nextInLine && !r.next.explained:
		verdict = Unknown // its release line got a fix, although the range excludes it
	case verdict == NotAffected && at.past && fixed != "" && !r.past:
		verdict = Unknown // the range ends before the repair
	}

	// A single range rarely describes several release lines well, but a line gets a fix only if it is affected. So a version that
	// precedes its own line's fix counts as affected.
	awaitsOwnRepair := len(e.repairs) > 1 && r.nextInLine && !r.pastInLine
	if verdict == Unknown && awaitsOwnRepair {
		verdict = Affected
	}

	if verdict == Affected && fixed == "" {
		return verdict, at.next
	}
	return verdict, fixed
}
