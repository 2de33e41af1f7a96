package store

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// crashed returns the directory of a store as a crash leaves it: message 1 is in the database file, and
// messages 2 to 21 are in its log.
func crashed(t *testing.T) (dir string, messages []Message) {
	t.Helper()
	for i := range 21 {
		messages = append(messages, message(uint64(i+1), pullOf("img", byte(i+1), time.Now())))
	}
	s := open(t, Options{})
	mustWrite(t, s, messages[0])
	s = restart(t, s)
	for _, m := range messages[1:] {
		mustWrite(t, s, m)
	}

	dir = t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(s.opts.Dir)))
	return dir, messages
}

func changeFile(t *testing.T, path string, change func([]byte) []byte) []byte {
	t.Helper()
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	content = change(content)
	require.NoError(t, os.WriteFile(path, content, 0o600))
	return content
}

func TestDamagedLogCostsOnlyWhatTheSpoolRepeats(t *testing.T) {
	original, messages := crashed(t)

	for name, c := range map[string]struct {
		damage    func(log []byte) []byte
		leastRows int
		isKept    bool // DuckDB refuses the log, so the store keeps a copy
	}{
		"zeros after its end":   {func(log []byte) []byte { return append(log, make([]byte, 4096)...) }, 21, true},
		"zeros in its last row": {func(log []byte) []byte { clear(log[len(log)-100:]); return log }, 20, true},
		"a wrong bit near its end": {
			func(log []byte) []byte { log[bytes.LastIndex(log, []byte("manifest-fetch"))] ^= 1; return log }, 20, true,
		},
		"a lost page before its last": {func(log []byte) []byte { clear(log[len(log)-8192 : len(log)-4096]); return log }, 15, true},
		"only zeros":                  {func(log []byte) []byte { clear(log); return log }, 1, false},
		"other data":                  {func(log []byte) []byte { return bytes.Repeat([]byte("text"), 2000) }, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			require.NoError(t, os.CopyFS(dir, os.DirFS(original)))
			log := changeFile(t, filepath.Join(dir, DatabaseFile+".wal"), c.damage)

			s := open(t, Options{Dir: dir})
			require.NoError(t, s.Err())
			rows, _ := strconv.Atoi(query(t, s, "SELECT count(*) FROM events"))
			if rows < c.leastRows {
				t.Errorf("%d rows are left, want at least %d", rows, c.leastRows)
			}

			if c.isKept {
				aside, _ := filepath.Glob(filepath.Join(dir, "*.damaged-*"))
				require.Len(t, aside, 1, "copies of the damaged log")
				assert.Equal(t, int64(len(log)), fileSize(aside[0]), "size of the copy")
			}

			mustWrite(t, s, messages...)
			expectRows(t, restart(t, s), "SELECT count(*), count(DISTINCT id) FROM events", "21,21")
		})
	}
}

func TestLogOfADamagedDatabaseStaysInPlace(t *testing.T) {
	dir, _ := crashed(t)
	size := fileSize(filepath.Join(dir, DatabaseFile+".wal"))
	changeFile(t, filepath.Join(dir, DatabaseFile), func(file []byte) []byte { clear(file[:12288]); return file })

	s := open(t, Options{Dir: dir})
	aside, _ := filepath.Glob(filepath.Join(dir, "*.damaged-*"))
	assert.Error(t, s.Err(), "opening a damaged database")
	assert.Empty(t, aside, "copies of the log")
	assert.Equal(t, size, fileSize(s.opts.logPath()), "size of the log")
}

// The spool keeps events for some days only, so a quiet node must not leave them in the log.
func TestSmallLogIsMergedWhenItIsOld(t *testing.T) {
	s := open(t, Options{})
	mustWrite(t, s, message(1, pullOf("img", 1, time.Now())))
	if s.engine.checkpointIfDue(t.Context()); fileSize(s.opts.logPath()) == 0 {
		t.Fatal("a new log was merged")
	}

	s.engine.checkpoints.last = time.Now().Add(-checkpointAge)
	if s.engine.checkpointIfDue(t.Context()); fileSize(s.opts.logPath()) > 0 {
		t.Error("an old log wasn't merged")
	}
}
