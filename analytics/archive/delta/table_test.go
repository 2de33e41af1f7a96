package delta

import (
	"context"
	"fmt"
	"io/fs"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// memory is a folder in memory, with a clock of its own.
type memory struct {
	files   map[string][]byte
	written map[string]time.Time
	now     time.Time
}

func newMemory() *memory {
	return &memory{files: map[string][]byte{}, written: map[string]time.Time{}, now: time.Date(2026, 11, 1, 0, 0, 0, 0, time.UTC)}
}

func (m *memory) Read(_ context.Context, name string) ([]byte, error) {
	if content, ok := m.files[name]; ok {
		return content, nil
	}
	return nil, fs.ErrNotExist
}

func (m *memory) List(context.Context, string) (map[string]time.Time, error) { return m.written, nil }

func (m *memory) Add(ctx context.Context, name string, content []byte) error {
	if _, exists := m.files[name]; exists {
		return fs.ErrExist
	}
	return m.Replace(ctx, name, content)
}

func (m *memory) Replace(_ context.Context, name string, content []byte) error {
	m.files[name], m.written[name] = content, m.now
	return nil
}

func (m *memory) Remove(_ context.Context, name string) error {
	delete(m.files, name)
	delete(m.written, name)
	return nil
}

func load(t *testing.T, m *memory, columns ...Column) *Table {
	t.Helper()
	table := &Table{Folder: m, Columns: append([]Column{{"time", "TIMESTAMP"}, {"owner", "VARCHAR"}}, columns...), Partitions: []string{"owner"}, TimeColumn: "time", Scratch: t.TempDir()}
	require.NoError(t, table.Load(t.Context()))
	return table
}

func commit(t *testing.T, table *Table, now time.Time, files ...File) {
	t.Helper()
	require.NoError(t, table.Commit(t.Context(), files, now))
}

func TestACommitFollowsTheProtocol(t *testing.T) {
	m := newMemory()
	commit(t, load(t, m), m.now,
		File{Path: "owner=a%20b/1.parquet", Bytes: 9, Rows: 2, Partition: map[string]string{"owner": "a b"}, Oldest: m.now.Add(999 * time.Microsecond), Newest: m.now.Add(1001 * time.Microsecond)},
		File{Path: "none.parquet"})

	for _, want := range []string{
		`{"protocol":{"minReaderVersion":3,"minWriterVersion":7,"readerFeatures":["timestampNtz"],"writerFeatures":["timestampNtz"]}}`,
		`\"type\":\"timestamp_ntz\"`,
		`"partitionColumns":["owner"]`,
		`{"add":{"path":"owner=a%2520b/1.parquet","partitionValues":{"owner":"a b"},"size":9,`,
		`\"maxValues\":{\"time\":\"2026-11-01T00:00:00.002Z\"},\"minValues\":{\"time\":\"2026-11-01T00:00:00.000Z\"}`,
		`"partitionValues":{"owner":null}`,
	} {
		if got := string(m.files[commitName(0)]); !strings.Contains(got, want) {
			t.Errorf("no %s in:\n%s", want, got)
		}
	}
}

func TestALogAtTheLowestProtocolKeepsItsTimestamps(t *testing.T) {
	m := newMemory()
	m.Replace(t.Context(), commitName(0), []byte(`{"protocol":{"minReaderVersion":1,"minWriterVersion":2}}`))
	for i := range checkpointEvery {
		commit(t, load(t, m), m.now, File{Path: fmt.Sprint(i)})
	}
	commit(t, load(t, m, Column{"sender", "VARCHAR"}), m.now)

	s := load(t, m).state
	assert.Equal(t, 1, s.protocol.Reader, "reader version after a checkpoint and a new column")
	assert.Contains(t, s.metadata.Schema, `"type":"timestamp"`, "schema after a checkpoint and a new column")
}

func TestOnlyChangesAreCommitted(t *testing.T) {
	m, f := newMemory(), File{Path: "1.parquet"}
	commit(t, load(t, m), m.now, f)
	commit(t, load(t, m), m.now, f)
	if len(m.files) != 1 {
		t.Errorf("%d files in the log, want 1", len(m.files))
	}

	id := load(t, m).state.metadata.ID
	commit(t, load(t, m, Column{"sender", "VARCHAR"}), m.now, f)
	got := string(m.files[commitName(1)])
	assert.Contains(t, got, "sender", "the commit must have the new column")
	assert.Contains(t, got, id, "the commit must keep the table's ID")
	assert.NotContains(t, got, `"add"`, "the commit of a new column must add no file")
}

func TestTheLogStaysShortAndIsContinuedFromItsCheckpoint(t *testing.T) {
	m, kept := newMemory(), File{Path: "owner=a%20b/kept.parquet"}
	day := func(i int) string { return fmt.Sprint(i, ".parquet") }

	const rounds = 61
	for i := range rounds {
		m.now = m.now.Add(50 * time.Minute)
		table := load(t, m)
		if i > 2 {
			round := fmt.Sprintf("round %d, with the files %v and the removed files %v", i, table.state.files, table.state.removed)
			require.True(t, table.Has(kept.Path), "the table has the kept file in %s", round)
			require.True(t, table.Has(day(i-1)), "the table has the previous round's file in %s", round)
			require.True(t, table.Needs(day(i-2), m.now), "queries need the file that was removed last in %s", round)
			require.False(t, table.Needs(day(i-3), m.now), "queries need a file that was removed earlier in %s", round)
		}
		commit(t, table, m.now, kept, File{Path: day(i)})
	}

	_, exists := m.files[commitName(29)]
	assert.False(t, exists, "the log keeps a commit from before the checkpoint of a day ago: %v", m.written)
	assert.NotNil(t, m.files[commitName(30)], "commit of a day ago, in the log %v", m.written)
	assert.NotNil(t, m.files[checkpointName(30)], "checkpoint of a day ago, in the log %v", m.written)

	assert.Equal(t, `{"size":6,"version":60}`, string(m.files[lastCheckpoint]), "last checkpoint")
}

func TestASecondWriterOverwritesNoCommit(t *testing.T) {
	m := newMemory()
	first, second := load(t, m), load(t, m)
	commit(t, first, m.now, File{Path: "first"})

	err := second.Commit(t.Context(), []File{{Path: "second"}}, m.now)
	assert.Error(t, err, "commit of the second writer")
	assert.True(t, second.Needs("anything", m.now), "after a failed commit, every file counts as needed")

	if !load(t, m).Has("first") {
		t.Error("the first commit is lost")
	}
}

func TestLogsThatCannotBeContinued(t *testing.T) {
	for name, files := range map[string]map[string]string{
		"a gap":             {commitName(1): `{"commitInfo":{}}`},
		"an empty commit":   {commitName(0): ""},
		"a cut checkpoint":  {checkpointName(10): "PAR1…"},
		"another feature":   {commitName(0): `{"protocol":{"minReaderVersion":3,"minWriterVersion":7,"readerFeatures":["timestampNtz"],"writerFeatures":["timestampNtz","rowTracking"]}}`},
		"a higher protocol": {commitName(0): `{"protocol":{"minReaderVersion":3,"minWriterVersion":7}}`},
	} {
		m := newMemory()
		for file, content := range files {
			m.files[file], m.written[file] = []byte(content), m.now
		}
		assert.ErrorIs(t, (&Table{Folder: m}).Load(t.Context()), ErrLog, name)
	}
}
