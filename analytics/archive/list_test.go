package archive

import (
	"log/slog"
	"strings"
	"testing"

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

	if got := log.String(); strings.Count(got, "way_back") != 1 || !strings.Contains(got, "data=archive from=2") {
		t.Errorf("got %s", got)
	}
}
