package store

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/duckdb/duckdb-go/v2"
)

// A statement can fail in any of DuckDB's threads.
func TestFailedStatementsKeepTheirErrors(t *testing.T) {
	s := open(t, Options{Threads: 4})
	for range 50 {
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
