package corrections

import "github.com/tallygate/tallygate/routing/event"

// Excludes reports whether a store will exclude a new event. It doesn't change the event.
func (r *Rules) Excludes(e *event.Event) bool {
	if len(r.exclusions[e.Owner]) == 0 {
		return e.Exclusion == event.ByCIDR
	}

	judged := *e
	r.Judge(&judged, e.Owner, "")
	return judged.Exclusion != ""
}

// IsUndone reports whether an event belongs to an undone import. e.Owner must be the event's current owner.
func (r *Rules) IsUndone(e *event.Event) bool {
	exclusions := r.exclusions[e.Owner]
	for i := range exclusions {
		if exclusions[i].kind == event.ByImport && exclusions[i].events.Has(e) {
			return true
		}
	}
	return false
}
