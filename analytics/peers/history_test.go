package peers

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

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
		{name: "new events", backup: read, store: Coverage{Positions: []store.Position{at("first", 60)}}},
		{name: "an empty data directory", backup: read, store: Coverage{}, isLoss: true},
		{
			name:   "an old disk image after an import of old events",
			backup: imported,
			store:  Coverage{Positions: []store.Position{at("first", 5)}},
			isLoss: true,
		},
		{name: "an archive without an expired stream", backup: read, store: Coverage{RetainsFrom: ago(9)}},
		{
			name:   "an old disk image with new events",
			backup: read,
			store:  Coverage{Positions: []store.Position{at("first", 5), at("second", 90)}},
			isLoss: true,
		},
		{name: "the copy of a node with a shorter retention", backup: forever, store: Coverage{Expired: expiredUntil(30)}, isLoss: true},
		{name: "a shortened retention", backup: forever, store: Coverage{Expired: expiredUntil(30), RetainsFrom: ago(30)}},
		{name: "daily expiry", backup: month, store: Coverage{Expired: expiredUntil(30), RetainsFrom: ago(30)}},
		{name: "expiry, and then a longer retention", backup: month, store: Coverage{Expired: expiredUntil(30)}},
		{
			name:   "an import from before expired days",
			backup: history{KeptSince: ago(200), Expired: expiredUntil(30)},
			store:  Coverage{Expired: expiredUntil(30)},
		},
	} {
		assert.Equal(t, c.isLoss, c.backup.isMissingFrom(c.store, now), "%s: the store has lost events of the backup", c.name)
	}
}

func TestALaterBackupNeedsEachMonthThatCounted(t *testing.T) {
	had := history{Months: map[string]bool{"2019-05": true, "2019-06": false}}
	for later, want := range map[string]bool{`{"months": {"2019-05": false}}`: false, `{"months": {"2019-06": true}}`: true, `{"months": {}}`: true, ``: false} {
		assert.Equal(t, want, had.hasMonthsMissingFrom([]byte(later)), "months are missing from the later backup %#q", later)
	}
}
