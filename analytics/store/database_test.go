package store

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/duckdb/duckdb-go/v2"
)

// A statement can fail in any of DuckDB's threads.
func TestFailedStatementsKeepTheirErrors(t *testing.T) {
	s := open(t, Options{Threads: 4})
	for range 20 {
		_, err := s.QueryContext(t.Context(), `SELECT sum(CASE WHEN i = 900000 THEN ('x' || i)::INTEGER ELSE 1 END) FROM range(1000000) t(i)`)
		var de *duckdb.Error
		if !errors.As(err, &de) || de.Type != duckdb.ErrorTypeConversion || !strings.HasPrefix(de.Msg, "Conversion Error: Could not convert string 'x900000'") {
			t.Fatalf("got %v", err)
		}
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
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestHeavyWorkWaitsForMemory(t *testing.T) {
	s := open(t, Options{MemoryLimit: 150_000_000}) // enough for one statement
	mustWrite(t, s, onDay(1, 10))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	later := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	err := s.Heavy(t.Context(), func() error {
		if rolled, err := s.Roll(ended, later); rolled || !errors.Is(err, context.Canceled) {
			t.Errorf("rolled up beside a statement: %v, %v", rolled, err)
		}
		return s.Heavy(ended, fail)
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("a second statement didn't wait: %v", err)
	}
	if rolled, err := s.Roll(t.Context(), later); !rolled || err != nil {
		t.Errorf("not rolled up afterwards: %v", err)
	}
}
