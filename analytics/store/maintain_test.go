package store

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/event"
)

func TestServeMaintainsTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // it is 1 January 2000
		var ahead atomic.Int64
		s := open(t, Options{Retention: 200 * 24 * time.Hour, Clock: func(now time.Time) (time.Time, error) {
			if ahead.Load() == 0 {
				return now.AddDate(5, 0, 0), fail()
			}
			return now.Add(time.Duration(ahead.Load())), nil
		}})
		aside := message(2)
		aside.Unreadable, aside.Reason = event.AppendPacked(nil, event.AppendBatch(nil, []*event.Event{pullOf("aside", 1, time.Now())})), event.ErrVersion.Error()
		mustWrite(t, s, message(1, pullOf("old", 1, time.Now().AddDate(0, -4, 0)), pullOf("expired", 1, time.Now().AddDate(-1, 0, 0))), aside)
		serve(t, s)
		after := func(d time.Duration, want string) {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			expectRows(t, s, `SELECT (SELECT count(*) FROM rolled_days) || ' days, ' || (SELECT count(*) FROM rolled_months) || ' months, ' ||
				(SELECT count(*) FROM archive_files) || ' files: ' || string_agg(package_id, ' ' ORDER BY time) FROM events`, want)
		}
		after(time.Second, "0 days, 0 months, 0 files: expired old aside") // an import may go on
		after(time.Second, "2 days, 2 months, 0 files: expired old aside")
		after(12*time.Minute, "2 days, 2 months, 0 files: expired old aside") // the clock is in doubt
		ahead.Store(1)
		after(oldRowsInterval+time.Second, "2 days, 2 months, 2 files: expired old aside")
		ahead.Store(int64(25 * time.Hour))
		after(oldRowsInterval, "2 days, 2 months, 1 files: old aside")

		// Without writes, nothing else opens the database after a failure.
		s.engine.mu.Lock()
		err := s.engine.closeInstance(t.Context(), s.engine.db.Swap(nil))
		s.engine.mu.Unlock()
		require.NoError(t, err)
		require.ErrorIs(t, s.Err(), ErrUnavailable)

		after(time.Second, "2 days, 2 months, 1 files: old aside")
	})
}

// A copy may be made by an older release while the node runs.
func TestServeRecountsPullsAlsoOfACopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fill := func() *Store {
			s, at := open(t, Options{}), time.Now().Add(-48*time.Hour)
			first, second := pullOf("img", 1, at), pullOf("img", 1, at.Add(20*time.Second))
			first.Version, second.Version = "2.0", "2.1"
			mustWrite(t, s, message(1, first, second))
			mustExec(t, s, `UPDATE events_raw SET counted = (version = '2.0')`) // as the first release counted
			return s
		}
		s, other := fill(), fill()
		serve(t, s)
		recounted := func() {
			t.Helper()
			time.Sleep(2 * maintainInterval)
			synctest.Wait()
			expectRows(t, s, `SELECT count(*) FROM events WHERE counted`, "2")
		}
		recounted()
		replaceBy(t, s, other)
		recounted()
	})
}

func TestServeRecountsPullsBeforeItMovesThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, Options{Clock: trusted})
		pull := pullOf("img", 1, time.Now().AddDate(-1, 0, 0))
		pull.Version = "2.0"
		mustWrite(t, s, message(1, pull))
		mustExec(t, s, `UPDATE events_raw SET counted = false`)
		time.Sleep(quietBeforeMove)

		s.opts.Fault = once("maintain", func() error {
			time.Sleep(oldRowsInterval) // a move has time to come first
			return nil
		})
		serve(t, s)
		time.Sleep(2 * quietBeforeMove)
		synctest.Wait()

		expectRows(t, s, `SELECT count(*) FILTER (counted), (SELECT count(*) FROM archive_gone) FROM events_archived`, "1,0")
	})
}
