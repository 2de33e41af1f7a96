package store

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// endingContext ends after it was asked a number of times, so that a test can cancel at each step of the driver.
type endingContext struct {
	context.Context
	left *atomic.Int32
}

func (c endingContext) Err() error {
	if c.left.Add(-1) < 0 {
		return context.Canceled
	}
	return nil
}

// If the canceled statement stays pending, the restart never returns.
func TestStoreOpensAgainAfterACanceledStatement(t *testing.T) {
	s := open(t, Options{Threads: 2})
	mustExec(t, s, "CREATE TABLE numbers AS FROM range(200000)")

	for steps, ran := int32(0), false; !ran; steps++ {
		conn, err := s.Conn(t.Context())
		require.NoError(t, err)

		ctx := endingContext{t.Context(), new(atomic.Int32)}
		ctx.left.Store(steps)
		_, err = conn.ExecContext(ctx, "CREATE OR REPLACE TEMP TABLE groups AS SELECT range % 100 AS n FROM numbers GROUP BY 1")
		ran = err == nil
		require.NoError(t, conn.Close())

		s = restart(t, s)
	}
	expectRows(t, s, "SELECT count(*) FROM numbers", "200000")
}
