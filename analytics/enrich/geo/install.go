package geo

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/oschwald/maxminddb-golang/v2"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

const (
	maxDatabase = 4 << 30 // bytes; the largest databases on the market have about 1.5 GiB
	partSuffix  = ".new-" // marks a download in progress; a random number follows
)

// replace checks the database in the response, and then replaces the file with it.
func (o Origin) replace(resp *http.Response) (err error) {
	if err := durable.MkdirAll(filepath.Dir(o.File), 0o755); err != nil {
		return err
	}
	o.removeAbandonedParts()

	f, err := os.CreateTemp(filepath.Dir(o.File), filepath.Base(o.File)+partSuffix+"*")
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()

	if err := errors.Join(unpack(f, resp.Body), f.Chmod(0o644), f.Sync(), f.Close()); err != nil {
		return err
	}
	metadata, err := check(f.Name())
	if err != nil {
		return err
	}

	// Give the file the server's modification time, for the next If-Modified-Since.
	if modified, err := http.ParseTime(resp.Header.Get("Last-Modified")); err == nil {
		if err := os.Chtimes(f.Name(), modified, modified); err != nil {
			return err
		}
	}
	if err := o.credit(metadata); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), o.File); err != nil {
		return err
	}
	return o.saveReceipt()
}

// removeAbandonedParts deletes the temporary files of killed downloads. It keeps files younger than fetchTimeout, because another
// process may still be writing them.
func (o Origin) removeAbandonedParts() {
	dir := filepath.Dir(o.File)
	entries, _ := os.ReadDir(dir) // if the directory is unusable, the download reports that
	for _, entry := range entries {
		info, err := entry.Info()
		isPart := strings.HasPrefix(entry.Name(), filepath.Base(o.File)+partSuffix)
		if err == nil && isPart && time.Since(info.ModTime()) > fetchTimeout {
			_ = os.Remove(filepath.Join(dir, entry.Name())) // the next download tries again
		}
	}
}

// credit saves the provider's attribution next to the database if only the URL names the provider. Otherwise, it deletes any
// attribution that was saved for the previous database.
func (o Origin) credit(m maxminddb.Metadata) error {
	file := o.File + creditSuffix
	if credit := creditIn(o.URL); creditOf(m) == nil && credit != nil {
		return durable.ReplaceReadable(file, []byte(credit.Text+"\n"+credit.URL+"\n"))
	}
	if err := os.Remove(file); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// unpack writes the database of a download, which may be compressed with gzip and in a tar archive.
func unpack(to io.Writer, download io.Reader) error {
	const bufferSize = 64 << 10
	content := bufio.NewReaderSize(download, bufferSize)
	if head, _ := content.Peek(2); bytes.Equal(head, []byte{0x1f, 0x8b}) {
		z, err := gzip.NewReader(content)
		if err != nil {
			return err
		}
		content = bufio.NewReaderSize(z, bufferSize)
	}

	database, err := findDatabase(content)
	if err != nil {
		return err
	}
	n, err := io.Copy(to, io.LimitReader(database, maxDatabase+1))
	if err != nil {
		return err
	}
	if n > maxDatabase {
		return fmt.Errorf("is larger than %d bytes", int64(maxDatabase))
	}

	// Read to the end, so that gzip verifies its checksum.
	_, err = io.Copy(io.Discard, io.LimitReader(content, maxDatabase))
	return err
}

// findDatabase returns the first database in a tar archive. If content isn't a tar archive, it returns content.
func findDatabase(content *bufio.Reader) (io.Reader, error) {
	if head, _ := content.Peek(262); len(head) < 262 || string(head[257:]) != "ustar" { // POSIX.1-1988, the magic of a header
		return content, nil
	}

	archive := tar.NewReader(content)
	for {
		entry, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil, errors.New("the archive has no .mmdb file")
		}
		if err != nil {
			return nil, err
		}

		isAttributes := strings.HasPrefix(path.Base(entry.Name), "._") // the tar of macOS adds these
		if entry.Typeflag == tar.TypeReg && strings.HasSuffix(entry.Name, ".mmdb") && !isAttributes {
			return archive, nil
		}
	}
}

// check reads all records of a database, because the file may be truncated or damaged.
func check(file string) (m maxminddb.Metadata, err error) {
	data, err := os.ReadFile(file)
	if err != nil {
		return m, err
	}
	db, err := parse(data)
	if err != nil {
		return m, err
	}
	for result := range db.reader.Networks() {
		if err := result.Err(); err != nil {
			return m, fmt.Errorf("is damaged: %w", err)
		}
		if _, err := db.lookup(result.Prefix().Addr()); err != nil {
			return m, fmt.Errorf("is damaged: %w", err)
		}
	}
	return db.reader.Metadata, nil
}
