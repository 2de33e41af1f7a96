package peers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAwaitLastsAsLongAsTheStoreGetsCloser(t *testing.T) {
	unread := func(batches time.Duration) (l Lack) {
		l.addUnread("a", uint64(max(batches, 0)))
		return l
	}

	for name, c := range map[string]struct {
		after func(time.Duration) Lack
		want  string
	}{
		"it reads slowly for minutes": {func(d time.Duration) Lack { return unread(20 - d/(StallTime/2)) }, ""},
		"it stalls":                   {func(time.Duration) Lack { return unread(2) }, "2 batches of events of node a, not stored yet"},
		"a file stays missing":        {func(time.Duration) Lack { return Lack{Months: []string{"2026-03"}} }, lacksFiles},
		"gossip gives no reason": {
			func(time.Duration) Lack { return Peer{Name: "b", Incomplete: true}.Announced().WithoutFiles() }, "events that node b lacks",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			got, err := Await(t.Context(), SettleTime, func() (Lack, error) { return c.after(time.Since(start)), nil })
			require.NoError(t, err, name)
			assert.Equal(t, c.want, got.String(), "%s: what the store lacks after the wait", name)
		})
	}
}
