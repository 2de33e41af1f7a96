package archive

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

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
			t.Errorf("read a missing file: %v", err)
		}
		if err := to.Remove(t.Context(), name); err != nil {
			t.Errorf("remove a missing file: %v", err)
		}
		if err := to.Add(t.Context(), name, strings.NewReader("one"), 3); err != nil || read() != "one" {
			t.Errorf("add: %v", err)
		}
		if err := to.Add(t.Context(), name, strings.NewReader("two"), 3); !errors.Is(err, ErrExists) || read() != "one" {
			t.Errorf("add again: %v", err)
		}
		if err := to.Replace(t.Context(), name, strings.NewReader("three"), 5); err != nil || read() != "three" {
			t.Errorf("replace: %v", err)
		}
		if info, err := os.Stat(filepath.Join(dir, name)); to == folder && (err != nil || info.Mode().Perm() != 0o640) {
			t.Errorf("the file is not readable for exactly its owner and group: %v", err)
		}
		for prefix, want := range map[string]int{"": 1, "owner=": 1, "owner=a/": 1, "other=": 0, "other/": 0} {
			if files, err := to.List(t.Context(), prefix); err != nil || len(files) != want || want > 0 && files[name].Size != 5 {
				t.Errorf("list %q: %v, %v", prefix, files, err)
			}
		}
		if err := to.Remove(t.Context(), name); err != nil {
			t.Errorf("remove: %v", err)
		}
		if files, err := to.List(t.Context(), ""); err != nil || len(files) > 0 {
			t.Errorf("after remove: %v, %v", files, err)
		}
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
	if one != nil || !errors.Is(other, ErrExists) {
		t.Errorf("concurrent adds: %v, %v", one, other)
	}
	var got bytes.Buffer
	if err := to.Get(t.Context(), "a/large", &got); err != nil || got.Len() != size || bytes.Index(got.Bytes(), []byte("ab")) != partSize-1 {
		t.Errorf("got %d bytes or other content, want %d: %v", got.Len(), size, err)
	}
	to.name = "nowhere"
	if err := to.Add(t.Context(), "a/b", large, 1); err == nil || errors.Is(err, ErrExists) {
		t.Errorf("add to a missing bucket: %v", err)
	}
	if _, err := to.Read(t.Context(), "a/b"); err == nil || errors.Is(err, fs.ErrNotExist) {
		t.Errorf("read from a missing bucket: %v", err)
	}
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
	if !slices.Equal(got, wantFiles) {
		t.Errorf("objects %q", got)
	}
	text, err := os.ReadFile(filepath.Join(dir, "of/mine", wantFiles[4]))
	if err != nil || string(text) != "head\nacme\nacme\nacme\n" {
		t.Errorf("object %q, %v", text, err)
	}
}

func TestOpenChecksTheAddress(t *testing.T) {
	for address, ok := range map[string]bool{
		"https://s3.test/b": true, "https://s3.test/b/p/q?region=eu": true, "http://127.0.0.1:1/b": true, t.TempDir() + "/new": true,
		"s3:///b": false, "ftp://s3.test/b": false, "https:///b": false, "https://s3.test/": false, "https://k:s@s3.test/b": false, "": false, "relative": false, "://": false,
	} {
		if _, err := Open(address, ""); (err == nil) != ok || err != nil && !errors.Is(err, ErrURL) {
			t.Errorf("%q: %v", address, err)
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
		if got := addWriteRemedy("/exports", err); !errors.Is(got, err) || strings.Contains(got.Error(), "ReadWritePaths=/exports") != remedy {
			t.Errorf("%v: got %v", err, got)
		}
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

	if files, err := directory(root).List(t.Context(), "owner="); err != nil || files["owner=acme/a.parquet"].Size != 4 {
		t.Errorf("got %v, %v", files, err)
	}
}
