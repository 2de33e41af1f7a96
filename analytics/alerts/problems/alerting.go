package problems

import "time"

// alertingGrace is how long messages or the heartbeat may fail before that is a problem.
const alertingGrace = time.Hour

// NotificationFaults returns a fault if all subscriptions to cluster problems have been unusable for an hour. The parameter
// "since" is when that began, or zero if a subscription is usable.
func NotificationFaults(since time.Time, reasons []string, now time.Time) []Fault {
	if since.IsZero() || now.Sub(since) < alertingGrace {
		return nil
	}
	return []Fault{{Kind: NotificationsUnusable, Detail: "no notification about the gateway’s problems works: " + some(reasons), At: since}}
}

// HeartbeatFaults returns a fault if requests to the monitor have failed for an hour. reason must not contain the URL.
func HeartbeatFaults(failedFor time.Duration, reason string) []Fault {
	if failedFor < alertingGrace {
		return nil
	}
	return []Fault{{Kind: HeartbeatFails, Detail: reason, OfSafeguard: true}}
}
