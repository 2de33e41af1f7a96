package corrections

import (
	"cmp"
	"encoding/json"
	"slices"

	"github.com/tallygate/tallygate/routing/event"
)

// EraseFinal is [Rules.Judge] for an event whose totals are final. It applies only the erasures. Today's networks and
// exclusions would make the event differ from its totals.
func (r *Rules) EraseFinal(e *event.Event, owner, recorded string) (stillRecorded string) {
	var facts judged
	if recorded == "" || json.Unmarshal([]byte(recorded), &facts) != nil {
		r.erase(e, owner)
		return recorded
	}

	before := *e
	facts.set(e)
	r.erase(e, owner)
	erased := judgedOf(e)

	// Restore each value that the last judgement had put in place of a recorded value.
	again := func(field *string, fact, judgement string) {
		if judgement != fact {
			*field = judgement
		}
	}
	again(&e.NetworkType, facts.NetworkType, before.NetworkType)
	again(&e.Company, facts.Company, before.Company)
	again(&e.CompanyDomain, facts.CompanyDomain, before.CompanyDomain)
	again(&e.Confidence, facts.Confidence, before.Confidence)
	again(&e.Sender, facts.Sender, before.Sender)

	switch {
	case before.Version == facts.Version:
	case hasLostValue(e, &before, before.Version):
		r.fillVersion(e, owner)
	default:
		e.Version = cmp.Or(e.Version, before.Version)
	}
	return erased.replacedIn(e)
}

// hasLostValue reports whether a variable that had the given value in the original event was removed or changed in e.
func hasLostValue(e, before *event.Event, value string) bool {
	return slices.ContainsFunc(before.Variables, func(v event.Variable) bool { return v.Value == value && e.Variable(v.Name) != value })
}
