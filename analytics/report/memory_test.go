package report_test

import (
	"context"
	"database/sql"
	"errors"
	"testing"

	"github.com/duckdb/duckdb-go/v2"
	"github.com/stretchr/testify/assert"

	"github.com/tallygate/tallygate/analytics/report"
	"github.com/tallygate/tallygate/analytics/store"
)

// failingStore is a store whose connections fail with err.
type failingStore struct {
	*store.Store
	err error
}

func (s failingStore) Conn(context.Context) (*sql.Conn, error) { return nil, s.err }

func TestReportsTellWhenTheStoreRunsOutOfMemory(t *testing.T) {
	s := openStore(t, 0)
	for fault, want := range map[duckdb.ErrorType]bool{duckdb.ErrorTypeOutOfMemory: true, duckdb.ErrorTypeIO: false} {
		cause := &duckdb.Error{Type: fault, Msg: "test"}
		_, err := report.New(failingStore{s, cause}).Totals(t.Context(), report.Query{})
		assert.ErrorIs(t, err, cause, "error type %d", fault)
		assert.Equal(t, want, errors.Is(err, report.ErrMemory), "error type %d: whether %q is ErrMemory", fault, err)
	}
}
