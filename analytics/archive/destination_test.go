package archive

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// newBucket returns an S3 bucket and the directory of its objects.
func newBucket(t *testing.T) (to *s3, dir string) {
	t.Helper()
	address, credentials, dir := startS3(t, "exports")
	place, err := Open("http://"+address+"/exports/of/mine?region=us-east-1", credentials)
	require.NoError(t, err)
	return place.(*s3), dir
}

func newDirectory(t *testing.T) (to Destination, dir string) {
	t.Helper()
	dir = t.TempDir()
	to, err := Open(dir, "")
	require.NoError(t, err)
	return to, dir
}

func TestDestinations(t *testing.T) {
	bucket, _ := newBucket(t)
	folder, dir := newDirectory(t)
	require.NoError(t, os.WriteFile(filepath.Join(dir, unfinished+"1"), nil, 0o600)) // isn't listed
	if err := folder.Add(t.Context(), "short", strings.NewReader("x"), 2); err == nil {
		t.Error("an incomplete file was added")
	}
	for _, to := range []Destination{bucket, folder} {
		const name = "owner=a/b.csv"
		read := func() string {
			text, err := to.Read(t.Context(), name)
			if err != nil {
				t.Errorf("read: %v", err)
			}
			return string(text)
		}
		if _, err := to.Read(t.Context(), name); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("read a missing file: %v, want %v", err, fs.ErrNotExist)
		}
		if err := to.Remove(t.Context(), name); err != nil {
			t.Errorf("remove a missing file: %v", err)
		}

		err := to.Add(t.Context(), name, strings.NewReader("one"), 3)
		require.NoError(t, err, "add")
		assert.Equal(t, "one", read(), "content after Add")

		err = to.Add(t.Context(), name, strings.NewReader("two"), 3)
		assert.ErrorIs(t, err, ErrExists, "add again")
		assert.Equal(t, "one", read(), "content after the refused Add")

		err = to.Replace(t.Context(), name, strings.NewReader("three"), 5)
		require.NoError(t, err, "replace")
		assert.Equal(t, "three", read(), "content after Replace")

		if to == folder {
			info, err := os.Stat(filepath.Join(dir, name))
			require.NoError(t, err)
			assert.Equal(t, "-rw-r-----", info.Mode().Perm().String(), "permissions of the file")
		}

		for prefix, want := range map[string]int{"": 1, "owner=": 1, "owner=a/": 1, "other=": 0, "other/": 0} {
			files, err := to.List(t.Context(), prefix)
			require.NoError(t, err, "list %q", prefix)
			require.Len(t, files, want, "files with the prefix %q", prefix)
			if want > 0 {
				assert.EqualValues(t, 5, files[name].Size, "size of the file, listed with the prefix %q", prefix)
			}
		}

		if err := to.Remove(t.Context(), name); err != nil {
			t.Errorf("remove: %v", err)
		}
		files, err := to.List(t.Context(), "")
		require.NoError(t, err, "after remove")
		assert.Empty(t, files, "files after Remove")
	}
}

func TestConcurrentAddsOfALargeObject(t *testing.T) {
	to, _ := newBucket(t)
	large, err := os.Create(filepath.Join(t.TempDir(), "f"))
	require.NoError(t, err)
	defer large.Close()
	const size = partSize + 1<<20 // uploaded in parts
	require.NoError(t, large.Truncate(size))
	large.WriteAt([]byte("ab"), partSize-1)
	errs := make(chan error)
	for range 2 {
		go func() { errs <- to.Add(t.Context(), "a/large", large, size) }()
	}
	one, other := <-errs, <-errs
	if one != nil {
		one, other = other, one
	}
	require.NoError(t, one, "one of the concurrent adds must succeed")
	assert.ErrorIs(t, other, ErrExists, "the other add")

	var got bytes.Buffer
	require.NoError(t, to.Get(t.Context(), "a/large", &got))
	assert.Equal(t, size, got.Len(), "size of the object")
	assert.Equal(t, partSize-1, bytes.Index(got.Bytes(), []byte("ab")), "offset of the bytes that span two parts")

	to.name = "nowhere"
	err = to.Add(t.Context(), "a/b", large, 1)
	assert.Error(t, err, "add to a missing bucket")
	assert.NotErrorIs(t, err, ErrExists, "add to a missing bucket")

	_, err = to.Read(t.Context(), "a/b")
	assert.Error(t, err, "read from a missing bucket")
	assert.NotErrorIs(t, err, fs.ErrNotExist, "read from a missing bucket")
}

func TestExportToABucket(t *testing.T) {
	to, dir := newBucket(t)
	r := &fakeExports{rows: map[string]int64{"acme": 3, "other": 1}}
	require.NoError(t, newExport(t, r, to, fixedClock(noon)).Once(t.Context()))
	var got []string
	for _, name := range listFiles(t, dir) {
		if rest, ok := strings.CutPrefix(name, "of/mine/"); ok {
			got = append(got, rest)
		}
	}
	assert.Equal(t, wantFiles, got, "objects in the bucket")

	text, err := os.ReadFile(filepath.Join(dir, "of/mine", wantFiles[4]))
	require.NoError(t, err)
	assert.Equal(t, "head\nacme\nacme\nacme\n", string(text), "content of %s", wantFiles[4])
}

func TestOpenChecksTheAddress(t *testing.T) {
	for address, ok := range map[string]bool{
		"https://s3.test/b": true, "https://s3.test/b/p/q?region=eu": true, "http://127.0.0.1:1/b": true, t.TempDir() + "/new": true,
		"s3:///b": false, "ftp://s3.test/b": false, "https:///b": false, "https://s3.test/": false, "https://k:s@s3.test/b": false, "": false, "relative": false, "://": false,
	} {
		_, err := Open(address, "")
		if ok {
			assert.NoError(t, err, "address %q", address)
		} else {
			assert.ErrorIs(t, err, ErrURL, "address %q", address)
		}
	}
	wide := filepath.Join(t.TempDir(), "credentials")
	require.NoError(t, os.WriteFile(wide, []byte("[\x00d\x00"), 0o600))
	for file, want := range map[string]string{"/does/not/exist": "bucket credentials", wide: "UTF-16"} {
		if _, err := Open("https://s3.test/b", file); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", file, err, want)
		}
	}
	for err, remedy := range map[error]bool{syscall.EROFS: true, syscall.EACCES: true, syscall.ENOSPC: false} {
		got := addWriteRemedy("/exports", err)
		require.ErrorIs(t, got, err)
		assert.Equal(t, remedy, strings.Contains(got.Error(), "ReadWritePaths=/exports"), "the error %q has the remedy", got)
	}
}

func TestFilesBehindSymbolicLinksAreListed(t *testing.T) {
	root, disk := filepath.Join(t.TempDir(), "archive"), t.TempDir()
	err := errors.Join(
		os.Symlink(t.TempDir(), root),
		os.Symlink(disk, filepath.Join(root, "owner=acme")),
		os.WriteFile(filepath.Join(disk, "a.parquet"), []byte("rows"), 0o600),
	)
	require.NoError(t, err)

	files, err := directory(root).List(t.Context(), "owner=")
	require.NoError(t, err)
	assert.EqualValues(t, 4, files["owner=acme/a.parquet"].Size, "size of the linked file in %v", files)
}
