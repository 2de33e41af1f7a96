package problems

import (
	"slices"
	"strings"

	"github.com/tallygate/tallygate/cluster/member"
)

// Absence lists the nodes that are away, but not yet for long enough to be a problem. It is shown to people immediately. Metrics,
// messages and the heartbeat ignore it, because otherwise each restart would raise an alarm.
type Absence struct {
	Dead, Stopped []string
}

// AbsenceOf returns the dead and stopped members, except those that the given problems already report as down.
func AbsenceOf(members []member.Member, list List) (a Absence) {
	for i := range members {
		m := &members[i]
		isListed := slices.ContainsFunc(list, func(p Problem) bool { return p.Kind == nodeDown && p.node == m.Name })

		switch {
		case isListed:
		case m.State == member.StateDead:
			a.Dead = append(a.Dead, m.Name)
		case m.State == member.StateStopped:
			a.Stopped = append(a.Stopped, m.Name)
		}
	}
	return a
}

// Names returns the names of all absent nodes.
func (a Absence) Names() []string { return slices.Concat(a.Dead, a.Stopped) }

// Title returns a heading such as "eu2 isn’t responding", or "" if no node is absent.
func (a Absence) Title() string {
	var parts []string
	if len(a.Dead) > 0 {
		parts = append(parts, some(a.Dead)+verb(a.Dead, " isn’t responding", " aren’t responding"))
	}
	if len(a.Stopped) > 0 {
		parts = append(parts, some(a.Stopped)+verb(a.Stopped, " is stopped", " are stopped"))
	}
	return strings.Join(parts, ", and ")
}

// GraceNote explains why an [Absence] isn't among the problems.
const GraceNote = "A node that stays away for a minute is reported as a problem."
