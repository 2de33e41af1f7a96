package archive

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnlyTheConversionOfAnOlderListIsAnnounced(t *testing.T) {
	to, _ := newDirectory(t)
	a := newArchive(t, to, "n1", &fakeStore{dir: t.TempDir()}, 0)
	var log strings.Builder
	a.log = slog.New(slog.NewTextHandler(&log, nil))
	settle(t, a)

	list, err := readList(t.Context(), to)
	require.NoError(t, err)
	list.Format = 2
	require.NoError(t, writePacked(t.Context(), to, listFile, list))
	settle(t, a)

	got := log.String()
	assert.Equal(t, 1, strings.Count(got, "way_back"), "announcements of a conversion in the log:\n%s", got)
	assert.Contains(t, got, "data=archive from=2", "log")
}
