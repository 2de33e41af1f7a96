package restore

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/backup"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/node/datadir"
)

// Source says where a backup is, and how to open it.
type Source struct {
	// Location is a backup file, the directory or URL of an archive, or - for Stdin.
	Location string
	Stdin    io.Reader

	// FormerPassphrase is tried if Passphrase doesn't open a catalog's backup. It is the passphrase as 0.3.0 and older read
	// it, which differs for some passphrase files.
	Passphrase, FormerPassphrase string

	OldKeyFile  string // the original cluster's key file, for a backup without a passphrase; may be empty
	Credentials string // path of the credentials file for a bucket; may be empty

	StatisticsOnly bool // ignore the catalog
	SkipDamaged    bool // see [archive.Backup]

	// Progress is called with how much of a step is done, in bytes or in files. total is -1 if unknown. Progress may be nil.
	Progress func(step string, done, total int64, inBytes bool)
}

// Contents describes what a backup contains.
type Contents struct {
	Catalog     *backup.Backup // nil if the backup contains no catalog
	CatalogTime time.Time      // when the catalog was last up to date
	Salts       map[string][]byte

	Statistics *Statistics // nil if the backup contains no statistics

	// Set only for an archive:
	Skipped         []error              // damaged files
	UnreadableSalts []string             // names of files
	OtherCatalogs   map[string]time.Time // see [archive.Backup.OtherCatalogs]
}

// Statistics describes the statistics in a backup.
type Statistics struct {
	status.Summary           // without days for a copy from before 0.4.0
	Time           time.Time // when the statistics were up to date; zero for an archive of 0.3.0 or older
	status.Shortfall
	Retention   *time.Duration // see [status.CopyInfo]
	MayHaveMore bool           // files of an earlier database may contain events that Summary doesn't count
}

// opened is a backup whose catalog has been read, but whose statistics haven't been read yet.
type opened struct {
	Source
	Contents

	catalog []byte // the encoded catalog, as input for [backup.Read]

	// The statistics come from either archive or database. Both are nil for a backup without statistics.
	archive  *archive.Backup
	database io.Reader
	copied   status.CopyInfo // describes database

	close func() error
}

// Check reads a backup to its end, and describes its contents. It writes nothing.
func Check(ctx context.Context, s Source) (*Contents, error) {
	b, err := s.open(ctx)
	if err != nil {
		return nil, err
	}
	defer b.close() //nolint:errcheck // it was only read

	switch {
	case b.archive != nil:
		err = b.archive.Check(ctx)
		b.describeArchive()
	case b.database != nil:
		_, err = io.Copy(io.Discard, b.database)
	}
	return &b.Contents, err
}

// isArchive reports whether a location names an archive, which is a directory or a URL, rather than a backup file.
func isArchive(location string) bool {
	info, err := os.Stat(location)
	if err != nil {
		return strings.Contains(location, "://")
	}
	return info.IsDir() && location != "-"
}

func (s Source) open(ctx context.Context) (*opened, error) {
	b := &opened{Source: s, close: func() error { return nil }}
	if b.Progress == nil {
		b.Progress = func(string, int64, int64, bool) {}
	}

	open := b.openFile
	if isArchive(s.Location) {
		open = b.openArchive
	}
	err := open(ctx)
	if err == nil && s.StatisticsOnly && b.Statistics == nil {
		err = errors.New("the backup has no statistics; restore its catalog without --statistics-only")
	}
	if err != nil {
		return nil, errors.Join(err, b.close())
	}
	return b, nil
}

func (b *opened) openFile(ctx context.Context) error {
	from, size := b.Stdin, int64(-1)
	if b.Location != "-" {
		f, err := os.Open(b.Location)
		if err != nil {
			return fmt.Errorf("read the backup: %w", err)
		}
		from, b.close = f, f.Close
		if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
			size = info.Size()
		}
	}
	if size < 0 {
		from = interruptible(ctx, from)
	}
	in := bufio.NewReader(&watchedReader{ctx: ctx, from: from, report: func(done int64) { b.Progress("reading", done, size, true) }})

	if !backup.IsFull(in) {
		return b.readCatalog(in)
	}
	full, err := backup.OpenFull(in, b.Passphrase)
	if err != nil {
		return err
	}
	if err := b.readCatalog(bytes.NewReader(full.Catalog)); err != nil {
		return err
	}
	if err := json.Unmarshal(full.Description, &b.copied); err != nil {
		return fmt.Errorf("%w: the description of its statistics is invalid; copy the file again", backup.ErrDamaged)
	}

	b.database = full.Database
	b.Statistics = &Statistics{Summary: b.copied.Contents.Summary, Time: b.CatalogTime, Shortfall: b.copied.Shortfall, Retention: b.copied.Retention}
	b.Statistics.Events = b.copied.Contents.Rows
	return nil
}

// readCatalog reads and checks a backup of the catalog alone.
func (b *opened) readCatalog(from io.Reader) (err error) {
	// Keep the bytes, because [cluster.Restore] reads them again. A file that isn't a backup is refused after its first bytes,
	// so it doesn't fill the memory.
	var content bytes.Buffer
	b.Catalog, err = backup.Read(io.TeeReader(from, &content), b.Passphrase)
	if errors.Is(err, keys.ErrPassphrase) && b.FormerPassphrase != b.Passphrase {
		b.Passphrase = b.FormerPassphrase
		b.Catalog, err = backup.Read(bytes.NewReader(content.Bytes()), b.Passphrase)
	}
	if err != nil {
		return err
	}
	b.catalog, b.CatalogTime = content.Bytes(), b.Catalog.Created

	b.Salts = map[string][]byte{}
	for name, salt := range b.Catalog.Attachments {
		if month, ok := strings.CutPrefix(name, datadir.SaltAttachment); ok {
			b.Salts[month] = salt
		}
	}

	if b.OldKeyFile == "" {
		return nil
	}
	key, err := keys.ReadKey(b.OldKeyFile)
	if err != nil {
		return err
	}
	return b.Catalog.Unlock(key)
}

func (b *opened) openArchive(ctx context.Context) (err error) {
	address := b.Location
	if !strings.Contains(address, "://") {
		if address, err = filepath.Abs(address); err != nil {
			return err
		}
	}
	if b.archive, err = archive.OpenBackup(ctx, address, b.Credentials); err != nil {
		return err
	}
	b.archive.SkipDamaged = b.SkipDamaged
	b.archive.Progress = func(step string, done, total int) { b.Progress(step, int64(done), int64(total), false) }
	b.describeArchive()
	if b.StatisticsOnly {
		return nil
	}

	catalog, upToDate, err := b.archive.Catalog(ctx)
	if err != nil || upToDate.IsZero() {
		return err
	}
	err = b.readCatalog(bytes.NewReader(catalog))
	if errors.Is(err, backup.ErrDamaged) {
		return fmt.Errorf("the catalog in the archive is damaged (%s); --statistics-only restores the rest", err.Error())
	}
	if err != nil {
		return fmt.Errorf("the catalog in the archive: %w", err)
	}
	b.CatalogTime = upToDate
	b.Salts, err = b.archive.Salts(ctx, b.Passphrase)
	b.UnreadableSalts = b.archive.UnreadableSalts
	return err
}

// describeArchive updates b.Contents from the archive. Call it again after reading the files, because the archive's node may
// have finished another round meanwhile.
func (b *opened) describeArchive() {
	b.Statistics = &Statistics{
		Summary:     b.archive.Summary(),
		Time:        b.archive.Time(),
		Shortfall:   b.archive.Shortfall(),
		Retention:   b.archive.Retention(),
		MayHaveMore: b.archive.HasEarlierEvents(),
	}
	b.Skipped, b.OtherCatalogs = b.archive.Skipped, b.archive.OtherCatalogs()
}

// watchedReader reports how many bytes were read, and fails once its context ends.
type watchedReader struct {
	ctx    context.Context
	from   io.Reader
	done   int64
	report func(done int64)
}

func (r *watchedReader) Read(b []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.from.Read(b)
	r.done += int64(n)
	r.report(r.done)
	return n, err
}

// interruptible returns a reader of a pipe whose Read returns when ctx ends, even if the pipe is silent.
func interruptible(ctx context.Context, pipe io.Reader) io.Reader {
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
	go func() {
		_, err := io.Copy(w, pipe)
		w.CloseWithError(err)
	}()
	return r
}
