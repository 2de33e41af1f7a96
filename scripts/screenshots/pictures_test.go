package main

import (
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestOnlyUsedPicturesAreKept(t *testing.T) {
	used, err := choosePictures(fstest.MapFS{
		"README.md":        {Data: []byte(`<source srcset="docs/screenshots/overview-dark.png">`)},
		"docs/guides/a.md": {Data: []byte(`![SQL](../screenshots/sql-light.png)`)},
	}, false)
	if got := slices.Sorted(maps.Keys(used)); err != nil || !slices.Equal(got, []string{"overview-dark.png", "sql-light.png"}) {
		t.Fatalf("chose %v, %v", got, err)
	}

	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{"sql-light.png": {}, "sql-dark.png": {}, "notes.txt": {}}))
	require.NoError(t, removeOthers(dir, used))
	if left, _ := fs.Glob(os.DirFS(dir), "*"); !slices.Equal(left, []string{"notes.txt", "sql-light.png"}) {
		t.Errorf("left %v", left)
	}
}

func TestAnUnknownPictureIsAnError(t *testing.T) {
	_, err := choosePictures(fstest.MapFS{"README.md": {Data: []byte(`![](docs/screenshots/nothing-light.png)`)}}, false)
	if err == nil || !strings.Contains(err.Error(), "README.md uses nothing-light.png") {
		t.Errorf("got %v", err)
	}
}

func TestPicturesOfTheDocsCanBeMade(t *testing.T) {
	if used, err := choosePictures(os.DirFS("../.."), false); err != nil || len(used) == 0 {
		t.Errorf("chose %v, %v", used, err)
	}
}
