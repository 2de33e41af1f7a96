package life

import (
	"maps"
	"slices"
)

// An expired day has only totals, so the rule ends there: the day takes no lines and no corrections.
//
// Each node deletes events by itself. A joining node reads an expired day's events from the spools, and keeps them
// for another day. On such a mixed day, a later change applies on some nodes only, so the model accepts both
// results for the events that the change affects. All other events must still count exactly once.

// expire fixes the totals of the days beyond the retention.
func (m *model) expire() {
	old := m.eventsWhere(func(e event) bool { return e.day > retentionDays })
	for _, e := range old {
		e.wasExcluded = m.excluded(e)
		m.store(e)
	}
	for _, e := range old {
		m.expired[e.day] = true
	}
}

// trackMixedDays follows each step. stores is the number of nodes with analytics.
func (m *model) trackMixedDays(stores int) {
	if stores > 1 {
		maps.Copy(m.mixed, m.expired)
	}
	for _, e := range m.events {
		mayBeUndone := e.resent && m.hasUndo(m.packages[e.pkg])
		if m.mixed[e.day] && (m.covered(e) != e.wasExcluded || mayBeUndone) {
			e.optional = true
			m.store(e)
		}
	}
}

func (m *model) hasUndo(p pkg) bool {
	return slices.ContainsFunc(m.exclusions, func(x exclusion) bool { return x.undoes != 0 && x.appliesTo(p) })
}

// arriveAgain takes an event that an import has once more. On a mixed day, the import may ask a node that has deleted
// the row. It takes the line for a new one then, and the other nodes give their row to that import.
func (m *model) arriveAgain(e event) {
	if m.mixed[e.day] {
		e.resent = true
		m.store(e)
	}
}

// arriveLate takes a new or changed event of an expired day.
func (m *model) arriveLate(e event) {
	if m.mixed[e.day] {
		e.optional = true
		m.store(e)
	}
}

// mergeExpired keeps the version of a day that has more events, because totals can't be merged. If both have as
// many, events win over totals.
func (m *model) mergeExpired(other *model, day int) {
	inTotals := func(e event) bool { return e.day == day && !e.noCount }
	ours, theirs := len(m.eventsWhere(inTotals)), len(other.eventsWhere(inTotals))
	isTie := ours == theirs && m.expired[day] && other.expired[day]

	switch {
	case !other.knows(day): // so the empty days of a sealed month stay closed
	case !m.knows(day):
		m.takeDay(other, day)
	case ours > 0 && theirs > 0 && (isTie || m.mixed[day] || other.mixed[day]):
		m.mixDay(other, day)
	case theirs > ours || theirs == ours && m.expired[day]:
		m.takeDay(other, day)
	}
}

// knows reports whether the model has events or totals of a day.
func (m *model) knows(day int) bool {
	return m.expired[day] || len(m.eventsWhere(func(e event) bool { return e.day == day })) > 0
}

func (m *model) takeDay(other *model, day int) {
	maps.DeleteFunc(m.events, func(_ int, e event) bool { return e.day == day })
	for _, e := range other.eventsWhere(func(e event) bool { return e.day == day }) {
		m.store(e)
	}

	delete(m.expired, day)
	if other.expired[day] {
		m.expired[day] = true
	}
	m.mixed[day] = other.mixed[day]
}

// mixDay accepts either version of a day.
func (m *model) mixDay(other *model, day int) {
	onDay := func(e event) bool { return e.day == day }
	both := map[int]event{}
	for _, e := range append(m.eventsWhere(onDay), other.eventsWhere(onDay)...) {
		ours, theirs := m.events[e.number], other.events[e.number]
		differs := ours.imported != theirs.imported || m.excluded(ours) != other.excluded(theirs)
		e.optional, e.wasExcluded = differs || ours.optional || theirs.optional, m.excluded(ours)
		both[e.number] = e
	}

	maps.Copy(m.events, both)
	m.expired[day], m.mixed[day] = true, true
}
