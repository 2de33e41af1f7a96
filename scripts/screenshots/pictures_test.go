package main

import (
	"io/fs"
	"maps"
	"os"
	"slices"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestOnlyUsedPicturesAreKept(t *testing.T) {
	used, err := choosePictures(fstest.MapFS{
		"README.md":        {Data: []byte(`<source srcset="docs/screenshots/overview-dark.png">`)},
		"docs/guides/a.md": {Data: []byte(`![SQL](../screenshots/sql-light.png)`)},
	}, false)
	require.NoError(t, err)
	require.Equal(t, []string{"overview-dark.png", "sql-light.png"}, slices.Sorted(maps.Keys(used)), "chosen pictures")

	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{"sql-light.png": {}, "sql-dark.png": {}, "notes.txt": {}}))
	require.NoError(t, removeOthers(dir, used))
	left, _ := fs.Glob(os.DirFS(dir), "*")
	assert.Equal(t, []string{"notes.txt", "sql-light.png"}, left, "remaining files")
}

func TestAnUnknownPictureIsAnError(t *testing.T) {
	_, err := choosePictures(fstest.MapFS{"README.md": {Data: []byte(`![](docs/screenshots/nothing-light.png)`)}}, false)
	assert.ErrorContains(t, err, "README.md uses nothing-light.png")
}

func TestPicturesOfTheDocsCanBeMade(t *testing.T) {
	used, err := choosePictures(os.DirFS("../.."), false)
	require.NoError(t, err)
	assert.NotEmpty(t, used, "pictures that the docs use")
}
