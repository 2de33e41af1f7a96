package notify

import (
	"slices"
	"time"

	"github.com/tallygate/tallygate/cluster/catalog"
)

// Unusable returns the time since which all subscriptions to cluster problems have been unusable, and the reasons. The time is
// zero if any such subscription is usable, if there are none, or if this node isn't the leader.
func (s *Service) Unusable() (since time.Time, reasons []string) {
	s.mu.Lock()
	since = s.unusableSince
	s.mu.Unlock()

	if since.IsZero() {
		return since, nil
	}

	// Check again, so that a successful test message or a removed subscription takes effect before the next round.
	reasons = s.whyAllUnusable(s.list(""))
	if len(reasons) == 0 {
		return time.Time{}, nil
	}
	return since, reasons
}

// watchUsable starts or resets the time that [Service.Unusable] returns. Time spent paused after a restore doesn't count.
// Otherwise, the heartbeat could be withheld as soon as it is resumed.
func (s *Service) watchUsable(subscriptions []*Subscription) {
	s.setUnusable(!s.opts.Paused() && len(s.whyAllUnusable(subscriptions)) > 0)
}

func (s *Service) setUnusable(isUnusable bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if !isUnusable {
		s.unusableSince = time.Time{}
	} else if s.unusableSince.IsZero() {
		s.unusableSince = s.opts.Now()
	}
}

// whyAllUnusable returns why the subscriptions to the cluster's problems are unusable, or nil if one is usable or none exists.
func (s *Service) whyAllUnusable(subscriptions []*Subscription) (reasons []string) {
	view := s.opts.View()
	destinations := byDestination(view, subscriptions)
	for _, sub := range subscriptions {
		// A subscription that sends nothing never fails, and would hide that the address refuses messages.
		if !sub.isForCluster(view) || sub.leavesToOlder(view, destinations[sub.destination()], ClusterProblem) {
			continue
		}

		reason := s.whyUnusable(view, sub)
		if reason == "" {
			return nil
		}
		reasons = append(reasons, reason)
	}

	slices.Sort(reasons)
	return slices.Compact(reasons)
}

// isForCluster reports whether the subscription was set up for the cluster's problems, and its user and owner still exist.
func (sub *Subscription) isForCluster(view *catalog.View) bool {
	if !slices.Contains(sub.Kinds, ClusterProblem) || sub.awaitsConfirmation() {
		return false
	}
	return view.User(sub.UserID) != nil && view.OwnerName(sub.ownerNow(view)) != ""
}

// whyUnusable returns why a subscription can't report the cluster's problems, or "". It leaves out addresses and responses,
// because other operators get the text in a message.
func (s *Service) whyUnusable(view *catalog.View, sub *Subscription) string {
	user := view.OwnerName(sub.UserID)
	switch {
	case view.IsDisabled(sub.UserID):
		return "the user " + user + " is disabled"
	case !sub.allows(view, ClusterProblem):
		return "the user " + user + " is no longer an operator"
	case !sub.Confirmed:
		return "the webhook of " + user + " is gone"
	case sub.Channel == Email && !s.SendsMail():
		return "the mail server for messages to " + user + " is paused or not set"
	case sub.Problem != "":
		return "the last message to " + user + " wasn’t delivered"
	}
	return ""
}
