package store

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/event"
)

// The first release ignored versions: of all pulls of an image and source within a minute, one counted.
func TestPullsCountedByAnOlderReleaseAreRecounted(t *testing.T) {
	s := open(t, Options{})
	random := rand.New(rand.NewPCG(1, 2))
	at := time.Now().AddDate(0, -4, 0).Truncate(time.Second) // it moves to files
	var events []*event.Event
	for range 100 {
		at = at.Add(time.Duration(random.IntN(40)) * time.Second)
		if random.IntN(10) == 0 {
			at = at.Add(6 * time.Hour)
		}
		e := pullOf("img", byte(1+random.IntN(2)), at)
		e.Version = []string{"", "1.0", "1.1"}[random.IntN(3)]
		events = append(events, e)
	}
	mustWrite(t, s, message(1, events...))
	const rows = `SELECT epoch_us(time), origin_id, version, counted, (SELECT sum(downloads) FROM daily) FROM events ORDER BY ALL`
	want := query(t, s, rows)

	old := map[[16]byte]time.Time{} // the last counted pull by source
	statement := "UPDATE events_raw SET counted = position IN (-1"
	for i, e := range events {
		if last, ok := old[e.SourceID]; !ok || e.Time.Sub(last) > time.Minute {
			old[e.SourceID] = e.Time
			statement += fmt.Sprintf(", %d", i)
		}
	}
	mustExec(t, s, statement+")")
	repeat(t, s.MoveMonth, time.Now().AddDate(0, 0, 1))
	repeat(t, s.Roll, time.Now())
	s = restart(t, s)
	if got := query(t, s, rows); got == want {
		t.Fatal("both releases would count the same pulls; the test needs others")
	}
	s.opts.Fault = once("recounting", func() error {
		if s.engine.runner.free[rewriteSlot] > 0 {
			t.Error("a recount doesn't keep other rewrites out")
		}
		return nil
	})
	n, err := s.RecountPulls(t.Context())
	require.NoError(t, err)
	require.NotZero(t, n, "corrected pulls")

	assert.Equal(t, want, query(t, s, rows), "rows")
	n, err = s.RecountPulls(t.Context())
	assert.NoError(t, err, "second recount")
	assert.Zero(t, n, "pulls corrected by a second recount")
}
