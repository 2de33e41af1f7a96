package store

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/duckdb/duckdb-go/v2"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A statement can fail in any of DuckDB's threads.
func TestFailedStatementsKeepTheirErrors(t *testing.T) {
	s := open(t, Options{Threads: 4})
	for range 20 {
		_, err := s.QueryContext(t.Context(), `SELECT sum(CASE WHEN i = 900000 THEN ('x' || i)::INTEGER ELSE 1 END) FROM range(1000000) t(i)`)
		var de *duckdb.Error
		require.ErrorAs(t, err, &de)
		require.Equal(t, duckdb.ErrorTypeConversion, de.Type, "type of the error %q", err)
		require.Regexp(t, `^Conversion Error: Could not convert string 'x900000'`, de.Msg)
	}
}

func TestStatementsStopWithTheirContext(t *testing.T) {
	s := open(t, Options{Threads: 4})
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		_, err := s.QueryContext(ctx, `SELECT count(*) FROM range(100000000) a(i), range(100000000) b(j) WHERE hash(i, j) = 0`)
		ended <- err
	}()
	cancel()
	assert.ErrorIs(t, <-ended, context.Canceled)
}

func TestHeavyWorkWaitsForMemory(t *testing.T) {
	s := open(t, Options{MemoryLimit: 150_000_000}) // enough for one statement
	mustWrite(t, s, onDay(1, 10))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	later := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	err := s.Heavy(t.Context(), func() error {
		rolled, err := s.Roll(ended, later)
		assert.False(t, rolled, "rolled up while a statement has the memory")
		assert.ErrorIs(t, err, context.Canceled, "the rollup must wait for the statement")

		return s.Heavy(ended, fail)
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("a second statement didn't wait: %v", err)
	}
	rolled, err := s.Roll(t.Context(), later)
	assert.NoError(t, err)
	assert.True(t, rolled, "rolled up after the statement")
}
