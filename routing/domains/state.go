package domains

import (
	"net/netip"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Intervals between checks of a domain. They double with every consecutive check that finds a
// problem.
const (
	steadyPause  = 6 * time.Hour    // for verified domains
	firstPause   = 30 * time.Second // for others, because their owners may be changing records now
	longestPause = 6 * time.Hour
	servedPause  = time.Hour // upper limit while a domain is served with only one correct record, so that a change is noticed
)

// unprovedTime is how long an unverified claim lasts.
const unprovedTime = 30 * 24 * time.Hour

// expiryOf returns when an unproved claim expires, or the zero time if it doesn't. Claims that
// packages use don't expire.
func expiryOf(view *catalog.View, d *catalog.Domain) time.Time {
	if d.State.Serves() || view.Attachments(d.Owner, d.Name) > 0 {
		return time.Time{}
	}
	if seen := view.DomainCheck(d.ID); seen != nil && seen.Proof.Outcome == catalog.RecordRight {
		return time.Time{} // the claim is proved; it only waits for DNS to point here, or for another owner to give up the name
	}
	return d.UpdatedAt.Add(unprovedTime)
}

// nextState returns the new state of a claim after a check, and the check's result to store. A missing response doesn't change
// the state, so that a failing name server, ours or theirs, doesn't cost an owner the domain. A ready domain that loses its TXT
// record gets a grace period only if its name already points to the gateway.
func nextState(d *catalog.Domain, before *catalog.DomainCheck, proof, target catalog.DomainFinding, now time.Time, grace time.Duration) (catalog.DomainState, *catalog.DomainCheck) {
	seen := &catalog.DomainCheck{ID: d.ID, At: now.UTC(), Proof: proof, Target: target}
	if before != nil {
		seen.Misses, seen.FailingSince = before.Misses, before.FailingSince
	}
	right := proof.Outcome == catalog.RecordRight && target.Outcome == catalog.RecordRight
	missed := proof.Missed() || target.Missed()
	state := d.State
	switch {
	case state == catalog.Asserted: // a domain that an operator added stays served, whatever DNS returns
	case right:
		state, seen.FailingSince = catalog.Verified, time.Time{}
	case state == catalog.Pending && proof.Outcome == catalog.RecordRight:
		state = catalog.Ready
	case state == catalog.Ready && proof.Missed() && target.Outcome == catalog.RecordRight: // pointed here, but lost its TXT record
		state, seen.FailingSince, seen.Misses = catalog.Failing, now.UTC(), 0
	case state == catalog.Ready && proof.Missed():
		state, seen.Misses = catalog.Pending, 0
	case !missed: // no response, so the cases below don't apply
	case state == catalog.Verified:
		state, seen.FailingSince, seen.Misses = catalog.Failing, now.UTC(), 0
	case state == catalog.Failing && now.Sub(seen.FailingSince) >= grace:
		state = catalog.Lost
	}
	if right {
		seen.Misses = 0
		seen.Next = seen.At.Add(steadyPause)
		return state, seen
	}

	limit := longestPause
	if d.State == catalog.Ready || state == catalog.Failing {
		limit = servedPause
	}
	if left := seen.FailingSince.Add(grace).Sub(now); state == catalog.Failing && left > 0 {
		limit = min(limit, left)
	}
	postpone(seen, limit)
	return state, seen
}

// postpone counts a check that found a problem, and schedules the next one within a limit.
func postpone(seen *catalog.DomainCheck, limit time.Duration) {
	seen.Next = seen.At.Add(min(firstPause<<min(seen.Misses, 16), limit))
	seen.Misses++
}

// write returns the operations that follow from a check, and the new state of the claim.
func (v *Verifier) write(view *catalog.View, d *catalog.Domain, before *catalog.DomainCheck, proof, target catalog.DomainFinding) (ops []catalog.Op, state catalog.DomainState) {
	state, seen := nextState(d, before, proof, target, v.opts.Now(), v.opts.Grace)

	holder := view.ServingDomain(d.Name)
	contested := holder != nil && holder.ID != d.ID && state.Serves()
	switch {
	case state == catalog.Ready && !mayBeReady(d):
		state = d.State
	case contested && hasLostItsProof(view, holder):
		ops = append(ops, change(holder, catalog.Lost))
	case contested:
		if state == catalog.Verified { // the records are right, but another owner holds the name, so check again sooner
			postpone(seen, longestPause)
		}
		state = d.State
		ops = append(ops, recheck(view, holder, seen.At)...)
	}

	// The claim has just become ready, so the owner is about to point the name here. Reset the backoff, however long the claim
	// was pending.
	if state == catalog.Ready && d.State != catalog.Ready {
		seen.Misses = 0
		postpone(seen, servedPause)
	}

	if state != d.State {
		ops = append(ops, change(d, state))
	}
	op := catalog.Op{DomainCheck: seen, IfVersion: new(uint64)}
	if before != nil {
		op.IfVersion = &before.Version
	}
	return append(ops, op), state
}

// mayBeReady reports whether a claim can be in the state [catalog.Ready]. An IP address can't be proved.
func mayBeReady(d *catalog.Domain) bool {
	_, err := netip.ParseAddr(d.Name)
	return err != nil
}

// isUnblocked reports whether a pending claim was proved at the last check, and the owner that kept it from being served has left.
func isUnblocked(view *catalog.View, d *catalog.Domain) bool {
	if d.State != catalog.Pending {
		return false
	}
	last := view.DomainCheck(d.ID)
	return last != nil && last.Proof.Outcome == catalog.RecordRight && view.ServingDomain(d.Name) == nil && mayBeReady(d)
}

// hasLostItsProof reports whether a served claim is failing and its TXT record is missing or wrong. Another owner's proof then
// ends the claim, because the zone has changed hands. It isn't enough that the name points elsewhere.
func hasLostItsProof(view *catalog.View, holder *catalog.Domain) bool {
	last := view.DomainCheck(holder.ID)
	return holder.State == catalog.Failing && last != nil && last.Proof.Missed()
}

// recheck returns the operations that request a new check of the claim that currently holds a name, because its TXT record may be
// gone. It returns nil if that claim was just checked.
func recheck(view *catalog.View, holder *catalog.Domain, now time.Time) []catalog.Op {
	last := view.DomainCheck(holder.ID)
	hadProof := holder.State == catalog.Ready || holder.State == catalog.Verified
	if !hadProof || last == nil || last.Next.IsZero() || now.Sub(last.At) <= firstPause {
		return nil
	}

	request := *last
	request.Next = time.Time{}
	return []catalog.Op{{DomainCheck: &request, IfVersion: &last.Version}}
}

func change(d *catalog.Domain, to catalog.DomainState) catalog.Op {
	changed := *d
	changed.State = to
	return catalog.Op{Domain: &changed, IfVersion: &d.Version}
}
