package peers

import (
	"testing"
	"time"

	"github.com/tallygate/tallygate/analytics/store"
)

func TestOnlyARetentionMayEndTheEventsOfABackup(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2026, 6, 1, 3, 0, 0, 0, time.UTC)
	ago := func(days time.Duration) time.Time { return now.Add(-days * day).Truncate(day) }
	expiredUntil := func(days time.Duration) []store.Period { return []store.Period{{From: ago(100), To: ago(days)}} }
	at := func(incarnation string, sequence uint64) store.Position {
		return store.Position{Node: "a", Incarnation: incarnation, Sequence: sequence}
	}

	read := history{LastRows: []store.LastRow{{Position: at("first", 50), Time: ago(10)}}}
	imported := history{LastRows: append([]store.LastRow{{Position: at("first", 51), Time: ago(31)}}, read.LastRows...), Retention: 30 * day}
	forever := history{KeptSince: ago(100)}
	month := history{KeptSince: ago(32), Expired: expiredUntil(33), Retention: 30 * day}
	for _, c := range []struct {
		name   string
		backup history
		store  Coverage
		isLoss bool
	}{
		{"new events", read, Coverage{Positions: []store.Position{at("first", 60)}}, false},
		{"an empty data directory", read, Coverage{}, true},
		{"an old disk image after an import of old events", imported, Coverage{Positions: []store.Position{at("first", 5)}}, true},
		{"an archive without an expired stream", read, Coverage{RetainsFrom: ago(9)}, false},
		{"an old disk image with new events", read, Coverage{Positions: []store.Position{at("first", 5), at("second", 90)}}, true},
		{"the copy of a node with a shorter retention", forever, Coverage{Expired: expiredUntil(30)}, true},
		{"a shortened retention", forever, Coverage{Expired: expiredUntil(30), RetainsFrom: ago(30)}, false},
		{"daily expiry", month, Coverage{Expired: expiredUntil(30), RetainsFrom: ago(30)}, false},
		{"expiry, and then a longer retention", month, Coverage{Expired: expiredUntil(30)}, false},
		{"an import from before expired days", history{KeptSince: ago(200), Expired: expiredUntil(30)}, Coverage{Expired: expiredUntil(30)}, false},
	} {
		if got := c.backup.isMissingFrom(c.store, now); got != c.isLoss {
			t.Errorf("%s: is a loss: %t", c.name, got)
		}
	}
}

func TestALaterBackupNeedsEachMonthThatCounted(t *testing.T) {
	had := history{Months: map[string]bool{"2019-05": true, "2019-06": false}}
	for later, want := range map[string]bool{`{"months": {"2019-05": false}}`: false, `{"months": {"2019-06": true}}`: true, `{"months": {}}`: true, ``: false} {
		if got := had.hasMonthsMissingFrom([]byte(later)); got != want {
			t.Errorf("%s: got %t", later, got)
		}
	}
}
