package store

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/routing/event"
)

// setRapidChecks makes rapid run n checks, or a quarter of them with -short, unless the command line sets a
// number. Each check fills its own stores. `make fuzz` runs more.
func setRapidChecks(t *testing.T, n int) {
	t.Helper()
	checks := flag.Lookup("rapid.checks").Value.String()
	if checks != flag.Lookup("rapid.checks").DefValue {
		return
	}
	if testing.Short() {
		n /= 4
	}
	require.NoError(t, flag.Set("rapid.checks", strconv.Itoa(n)))
	t.Cleanup(func() { flag.Set("rapid.checks", checks) })
}

// repeat calls step, which is [Store.Roll] or [Store.MoveMonth], until there is nothing left to do.
func repeat(t *testing.T, step func(context.Context, time.Time) (bool, error), now time.Time) {
	t.Helper()
	for {
		done, err := step(t.Context(), now)
		require.NoError(t, err)
		if !done {
			return
		}
	}
}

func open(t testing.TB, o Options) *Store {
	t.Helper()
	if o.Dir == "" {
		o.Dir = t.TempDir()
	}
	if o.Threads == 0 {
		o.Threads = 1 // DuckDB's threads busy-wait for each other when the CPU is loaded
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	}
	s, err := Open(o)
	require.NoError(t, err)
	t.Cleanup(func() { s.Close(context.Background()) })
	return s
}

func message(sequence uint64, events ...*event.Event) Message {
	return Message{Node: "n1", Incarnation: [16]byte{15: 1}, Sequence: sequence, Events: events}
}

func mustWrite(t testing.TB, s *Store, messages ...Message) Result {
	t.Helper()
	r, err := s.Write(context.Background(), messages)
	require.NoError(t, err)
	return r
}

// query returns all values of a result as text, rows separated by "; ".
func query(t testing.TB, s *Store, sql string, args ...any) string {
	t.Helper()
	rows, err := s.QueryContext(context.Background(), sql, args...)
	require.NoError(t, err)
	defer rows.Close()
	columns, err := rows.Columns()
	require.NoError(t, err)
	var out []string
	for rows.Next() {
		values := make([]any, len(columns))
		pointers := make([]any, len(columns))
		for i := range values {
			pointers[i] = &values[i]
		}
		require.NoError(t, rows.Scan(pointers...))
		var row []string
		for _, v := range values {
			if v == nil {
				v = "NULL"
			}
			row = append(row, fmt.Sprint(v))
		}
		out = append(out, strings.Join(row, ","))
	}
	require.NoError(t, rows.Err())
	return strings.Join(out, "; ")
}

// expectRows compares the result of a query. See [query].
func expectRows(t testing.TB, s *Store, sql, want string) {
	t.Helper()
	if got := query(t, s, sql); got != want {
		t.Errorf("%s\ngot  %s\nwant %s", sql, got, want)
	}
}

func mustExec(t testing.TB, s *Store, statement string) {
	t.Helper()
	s.engine.mu.Lock()
	defer s.engine.mu.Unlock()
	_, err := s.engine.writer.ExecContext(t.Context(), statement)
	require.NoError(t, err)
}

func mustClose(t testing.TB, s *Store) {
	t.Helper()
	require.NoError(t, s.Close(t.Context()))
}

// restart closes a store and opens it with the same options.
func restart(t testing.TB, s *Store) *Store {
	t.Helper()
	mustClose(t, s)
	return open(t, s.opts)
}

// openCopy opens a copy of a closed store, with the same options.
func openCopy(t testing.TB, closed *Store) *Store {
	t.Helper()
	o := closed.opts
	o.Dir, o.Logger = t.TempDir(), nil
	require.NoError(t, os.CopyFS(o.Dir, os.DirFS(closed.opts.Dir)))
	return open(t, o)
}

// serve runs [Store.Serve] until the test ends.
func serve(t *testing.T, s *Store) {
	ended := make(chan error)
	go func() { ended <- s.Serve(t.Context()) }()
	t.Cleanup(func() { <-ended })
}

// once returns an [Options.Fault] that calls f when a step is first reached.
func once(step string, f func() error) func(string) error {
	var done atomic.Bool
	return func(at string) error {
		if at != step || done.Swap(true) {
			return nil
		}
		return f()
	}
}

func fail() error { return errors.New("simulated failure") }

// trusted is an [Options.Clock] that is never in doubt.
func trusted(now time.Time) (time.Time, error) { return now, nil }

// filesIn returns the files in the directories of the months.
func filesIn(t *testing.T, s *Store) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(s.MonthFilesDir(), "*", "*", "*"))
	require.NoError(t, err)
	return names
}
