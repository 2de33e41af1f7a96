package store

import (
	"context"
	"database/sql"
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/report"
)

// A commit copies the new rows into the table, so they need twice their memory.
func TestACommitThatRanOutOfMemoryIsRecognized(t *testing.T) {
	db, err := sql.Open("duckdb", "?memory_limit=32MB&threads=1")
	require.NoError(t, err)
	defer db.Close()
	conn, err := db.Conn(t.Context())
	require.NoError(t, err)
	defer conn.Close()

	require.NoError(t, run(t.Context(), conn, `SET temp_directory = ''`, `CREATE TABLE t AS SELECT 'first' AS s`,
		`BEGIN`, `INSERT INTO t SELECT repeat('x', 200) || i FROM range(100_000) r(i)`))
	if err := run(t.Context(), conn, `COMMIT`); !errors.Is(MemoryError(err), report.ErrMemory) {
		t.Errorf("the commit returned %v, want a lack of memory", err)
	}

	err = run(t.Context(), conn, `COMMIT`)
	assert.Error(t, err, "a commit without a transaction")
	assert.NotErrorIs(t, MemoryError(err), report.ErrMemory, "a commit without a transaction")
}

// The bubble's clock advances only while the query waits.
func TestACopyThatRanOutOfMemoryIsRepeatedWhileQueriesWait(t *testing.T) {
	const (
		tooLarge = `SELECT len(list(i)) FROM range(100_000_000) t(i)`
		invalid  = `SELECT nothing`
		small    = `SELECT 1`
	)
	for name, c := range map[string]struct {
		attempts           []string
		queryWaits         []bool
		fails, lacksMemory bool
	}{
		"enough memory alone": {attempts: []string{tooLarge, small}, queryWaits: []bool{false, true}},
		"too little even so":  {attempts: []string{tooLarge, tooLarge, small}, queryWaits: []bool{false, true}, fails: true, lacksMemory: true},
		"another error":       {attempts: []string{invalid, small}, queryWaits: []bool{false}, fails: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := open(t, Options{MemoryLimit: 200_000_000})
			queryWaits := func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				return s.Heavy(ctx, func() error { return nil }) != nil
			}

			var waits []bool
			_, err := s.writeDatabaseInTurn(t.Context(), func(conn *sql.Conn, _ string) error {
				statement := c.attempts[len(waits)]
				waits = append(waits, queryWaits())
				return run(t.Context(), conn, statement)
			})

			assert.Equal(t, c.fails, err != nil, "%s: the copy fails; it returned %v", name, err)
			assert.Equal(t, c.lacksMemory, errors.Is(MemoryError(err), report.ErrMemory), "%s: the copy lacks memory; it returned %v", name, err)

			assert.Equal(t, c.queryWaits, waits, "%s: whether queries waited during each attempt", name)
			assert.False(t, queryWaits(), "%s: queries still wait after the copy", name)

			files, _ := os.ReadDir(s.ExportDir())
			if c.fails {
				assert.Empty(t, files, "%s: files left by the failed copy", name)
			} else {
				assert.LessOrEqual(t, len(files), 1, "%s: files besides the copy are left: %v", name, files)
			}
		})
	}
}

// Closing waits for the connection of an export, which waits for a slot, whose holder waits for closing to end.
func TestAWaitForMemoryEndsWithTheDatabase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := open(t, Options{MemoryLimit: 128_000_000})
		statement := func() error { return nil }
		release := occupy(s, needsQuery)

		ended := make(chan error)
		go func() { ended <- s.Heavy(t.Context(), statement) }()
		synctest.Wait()

		s.engine.cancelInstance() // as closing does first
		assert.ErrorIs(t, <-ended, ErrUnavailable, "the statement that waited")

		release()
		if err := s.Heavy(t.Context(), statement); err != nil {
			t.Errorf("a running export can't finish, although a slot is free: %v", err)
		}
	})
}
