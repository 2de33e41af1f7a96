package archive

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/conversion"
)

const (
	// restoreDir is the folder with what a restore needs besides the events.
	restoreDir = "_restore/"
	// listFile names the files of the archive. It is compressed, because gzip has a checksum.
	listFile = restoreDir + "files.json.gz"
	// listFormat must increase when a released version would restore an archive wrongly, or destroy a part of it.
	// 0.4.0 and 0.5.0 write format 1, and would delete sealed months. Builds before 0.6.0 that write format 2 would overwrite
	// newer files after a return to an old data directory.
	listFormat = 3
)

// Patterns for the file names that a list may contain.
var (
	monthFile   = regexp.MustCompile(`^owner=[^/]+/month=\d{4}-\d{2}/[0-9a-f-]{36}(-[0-9a-f]{8})?\.parquet$`)
	dayFile     = regexp.MustCompile(`^_(recent|restore)/owner=[^/]+/month=\d{4}-\d{2}/\d{4}-\d{2}-\d{2}(-[0-9a-f]{8})?\.parquet$`)
	totalsFile  = regexp.MustCompile(`^_restore/totals-[0-9a-f]{16}(-[0-9a-f]{8})?\.duckdb$`)
	catalogFile = regexp.MustCompile(`^_restore/catalog-[^/]+\.backup$`)
)

func isListable(name string) bool {
	return monthFile.MatchString(name) || dayFile.MatchString(name) || totalsFile.MatchString(name)
}

// fileList is the content of listFile, called "the list" in this package. The listed files always exist, and together contain
// all events up to Time: a file is written before it is listed, and deleted only after it has left the list.
type fileList struct {
	Format  int            `json:"format"`
	Time    time.Time      `json:"time"`
	Summary status.Summary `json:"summary"` // describes the node's store as of Time
	status.Shortfall

	Retention *time.Duration `json:"retention,omitempty"` // see [status.CopyInfo]

	// Suffix identifies the database that completed the last round. Its files contain every event up to Positions.
	Suffix    string           `json:"suffix,omitempty"`
	Positions []store.Position `json:"positions,omitempty"`

	// Written is an upper bound for the events in each database's files, by database suffix; see older.go.
	Written map[string]reach `json:"written,omitempty"`

	// FirstDatabase repeats [claim.Database], in case the claim file is removed.
	FirstDatabase string `json:"first_database"`

	// Catalog is the file name of the catalog's backup, which was up to date at CatalogTime. That file contains its own checksum.
	Catalog        string    `json:"catalog,omitempty"`
	CatalogTime    time.Time `json:"catalog_time,omitzero"`
	CatalogVersion uint64    `json:"catalog_version,omitempty"`
	CatalogDigest  string    `json:"catalog_digest,omitempty"`

	Files map[string]listedFile `json:"files"`

	// Verified is the file after which the next verification continues. Damaged lists the files that failed verification, which
	// the next round reads again. See verify.go.
	Verified string   `json:"verified,omitempty"`
	Damaged  []string `json:"damaged,omitempty"`

	// Kept lists the Files that may contain rows which the node has deleted; see kept.go.
	Kept []string `json:"kept,omitempty"`

	// Retired are obsolete files that queries of the table may still read.
	Retired []string `json:"retired,omitempty"`
	Seals   seals    `json:"seals,omitzero"`
}

// listedFile is the expected size and checksum of a file. It is zero if they are unknown: the file is about to be replaced, or
// was written by a node that kept no list.
type listedFile struct {
	Bytes  int64  `json:"bytes,omitempty"`
	SHA256 string `json:"sha256,omitempty"`
}

// matches reports whether the checksum is known and the object has the expected size. It doesn't compare the content.
func (f listedFile) matches(o Object) bool { return f.SHA256 != "" && f.Bytes == o.Size }

// leavesOut reports whether a file is deliberately absent from Files, because it is sealed or retired.
func (l *fileList) leavesOut(name string) bool {
	return l.Seals.has(name) || slices.Contains(l.Retired, name)
}

// errListDamaged is returned by readList if the list can't be decoded.
var errListDamaged = errors.New(listFile + " is damaged")

// readList returns the list of an archive. The error matches [fs.ErrNotExist] if the list is missing, errListDamaged if it is
// invalid, and [ErrFormat] if its format is too new.
func readList(ctx context.Context, from Destination) (*fileList, error) {
	list := &fileList{Files: map[string]listedFile{}}
	err := readPacked(ctx, from, listFile, list)
	if errors.Is(err, errDamagedFile) {
		return nil, fmt.Errorf("%w: %w", errListDamaged, err)
	}
	if err != nil {
		return nil, err
	}
	if list.Format > listFormat {
		return nil, fmt.Errorf("%w: it has format %d, but this version reads up to %d; install a newer version", ErrFormat, list.Format, listFormat)
	}

	// Validate the names, because a restore builds local paths from them.
	for _, name := range slices.AppendSeq(slices.Clone(list.Retired), maps.Keys(list.Files)) {
		if !isListable(name) {
			return nil, fmt.Errorf("%w: it names %q", errListDamaged, name)
		}
	}
	if list.Catalog != "" && !catalogFile.MatchString(list.Catalog) {
		return nil, fmt.Errorf("%w: it names %q", errListDamaged, list.Catalog)
	}
	return list, nil
}

// announceFormat logs once that the round converts an archive of an older format. 0.3.0 and older wrote no list.
func (r *round) announceFormat() {
	hasOlderList := r.earlier.Format > 0 && r.earlier.Format < listFormat
	neverHadList := r.earlier.Format == 0 && !r.claimed.Listed
	if (hasOlderList || neverHadList) && !r.announced {
		r.announced = true
		conversion.Announce(r.log, "archive", r.earlier.Format, listFormat)
	}
}

// errDamagedFile is returned by readPacked.
var errDamagedFile = errors.New("it can't be decoded")

// readPacked decodes a file of gzipped JSON. It returns errDamagedFile if the file can be read but not decoded.
func readPacked(ctx context.Context, from Destination, name string, into any) error {
	var packed bytes.Buffer
	if err := from.Get(ctx, name, &packed); err != nil {
		return fileError("read", name, err)
	}
	if err := unpackJSON(&packed, into); err != nil {
		return fmt.Errorf("%w: %w", errDamagedFile, err)
	}
	return nil
}

func unpackJSON(packed io.Reader, into any) error {
	unpacked, err := gzip.NewReader(packed)
	if err != nil {
		return err
	}
	text, err := io.ReadAll(unpacked) // the checksum is at the end
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

func writePacked(ctx context.Context, to Destination, name string, value any) error {
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	if err := errors.Join(json.NewEncoder(packer).Encode(value), packer.Close()); err != nil {
		return err
	}
	return replaceBytes(ctx, to, name, packed.Bytes())
}

func replaceBytes(ctx context.Context, to Destination, name string, content []byte) error {
	err := to.Replace(ctx, name, bytes.NewReader(content), int64(len(content)))
	return fileError("write", name, err)
}

// listObjects returns the files in the folders of an archive.
func listObjects(ctx context.Context, from Destination) (map[string]Object, error) {
	all := map[string]Object{}
	for _, prefix := range []string{"owner=", recentDir, restoreDir} {
		some, err := from.List(ctx, prefix)
		if err != nil {
			return nil, fmt.Errorf("list the archive: %w", err)
		}
		maps.Copy(all, some)
	}
	return all, nil
}

// describe calls write, and returns the size and checksum of its output.
func describe(write func(io.Writer) error) (listedFile, error) {
	sum, size := sha256.New(), new(byteCount)
	err := write(io.MultiWriter(sum, size))
	return listedFile{Bytes: int64(*size), SHA256: hex.EncodeToString(sum.Sum(nil))}, err
}

type byteCount int64

func (c *byteCount) Write(b []byte) (int, error) {
	*c += byteCount(len(b))
	return len(b), nil
}
