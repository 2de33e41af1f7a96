package archive

import (
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/tallygate/tallygate/analytics/store"
)

// fixtureLifetime limits how long a fixture is used, because its times age. It is far below clockSkew and delta.Grace. It also
// divides a day, so no test gets a fixture in which [daysAgo] meant other days.
const fixtureLifetime = 10 * time.Minute

// fixture is a history and its archive, from which several tests start. Copying them is much cheaper than building them.
type fixture struct {
	build func(t *testing.T) (h *history, dir string)

	mu                       sync.Mutex // guards the fields below
	period                   time.Time  // when it was built, rounded down to fixtureLifetime
	options                  store.Options
	node                     string
	sequence                 uint64
	storeFiles, archiveFiles fs.FS
}

// open returns the history as after a restart, and the directory of its archive. Both belong to the test alone.
func (f *fixture) open(t *testing.T) (h *history, dir string) {
	t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()

	period := time.Now().Truncate(fixtureLifetime)
	if !period.Equal(f.period) {
		original, originalDir := f.build(t)
		require.NoError(t, original.Close(t.Context()))

		f.options, f.node, f.sequence = original.options, original.node, original.sequence
		f.storeFiles, f.archiveFiles = inMemory(t, filepath.Dir(original.Path())), inMemory(t, originalDir)
		f.period = period
	}

	o := f.options
	o.Dir, dir = t.TempDir(), t.TempDir()
	require.NoError(t, os.CopyFS(o.Dir, f.storeFiles))
	require.NoError(t, os.CopyFS(dir, f.archiveFiles))

	h = newHistory(t, f.node, o)
	h.sequence = f.sequence
	return h, dir
}

// inMemory returns a copy of the files below dir that outlives the test.
func inMemory(t *testing.T, dir string) fs.FS {
	t.Helper()
	files := fstest.MapFS{}
	for _, name := range listFiles(t, dir) {
		content, err := os.ReadFile(filepath.Join(dir, name))
		require.NoError(t, err)
		files[name] = &fstest.MapFile{Data: content}
	}
	return files
}
