package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/keys"
	"github.com/tallygate/tallygate/cluster/lib/text"
)

var (
	// ErrFormat is returned for an archive of a newer version.
	ErrFormat = errors.New("the archive was written by a newer version")
	// ErrDamaged is returned if a file of the archive is missing or damaged.
	ErrDamaged = errors.New("the archive is damaged or incomplete")
)

// Backup reads what an [Archive] has written. It never modifies the archive, and works even while the archive's node is still writing.
type Backup struct {
	// SkipDamaged skips event files and totals files that are missing or damaged, and adds an error for each to Skipped.
	// Without it, such files cause [ErrDamaged].
	SkipDamaged bool
	Skipped     []error

	// UnreadableSalts are the files that [Backup.Salts] couldn't decrypt. A crash during a change of the passphrase leaves such a file.
	UnreadableSalts []string

	// Progress is called with the number of files that a step has processed. It may be nil.
	Progress func(step string, done, total int)

	// StreamsExist is true if the event streams that the archive's node read still exist, so that the restored store will read
	// them again; see [store.Copies.Until].
	StreamsExist bool

	from     Destination
	claim    claim
	list     *fileList
	fetched  map[string]listedFile
	taken    map[string]string           // see [Succession.Files]
	leftOut  map[string][]store.Position // see [Succession.LeftOut]
	catalogs map[string]Object
}

// OpenBackup reads the file list of the archive at an address; see [Open].
func OpenBackup(ctx context.Context, address, credentialsFile string) (*Backup, error) {
	from, err := openForReading(address, credentialsFile)
	if errors.Is(err, ErrURL) {
		return nil, errors.New("the URL of an archive must be like s3://BUCKET/PREFIX or https://HOST/BUCKET/PREFIX?region=REGION")
	}
	if err != nil {
		return nil, err
	}
	b := &Backup{from: from, fetched: map[string]listedFile{}, taken: map[string]string{}, leftOut: map[string][]store.Position{}}

	// A restore needs only the file list, so a damaged claim doesn't prevent it.
	var claimErr error
	b.claim, claimErr = readClaim(ctx, b.from)
	b.list, err = b.readList(ctx)
	switch {
	case err == nil:
		return b, nil
	case errors.Is(err, fs.ErrNotExist) && errors.Is(claimErr, fs.ErrNotExist):
		return nil, fmt.Errorf("there is no archive: %s is missing; name a backup file, or the directory or URL of the node's archive", claimFile)
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%w: %s is missing, so it was removed, or the node never finished its first copy", ErrDamaged, listFile)
	case errors.Is(err, errListDamaged):
		return nil, fmt.Errorf("%w: %w; if its node still runs, that writes it again within 20 minutes", ErrDamaged, err)
	case errors.Is(err, fs.ErrPermission) && !filepath.IsAbs(address):
		return nil, fmt.Errorf("open the archive: %w; set --archive-credentials to a file with keys that may read and list it", err)
	}
	return nil, fmt.Errorf("open the archive: %w", err)
}

// readList returns the archive's file list, and adds the files that a round has written but not listed. Early releases wrote no
// list, so all files of their archives are found this way.
func (b *Backup) readList(ctx context.Context) (*fileList, error) {
	list, err := readList(ctx, b.from)
	earlierRelease := b.claim.Node != "" && !b.claim.Listed
	if errors.Is(err, fs.ErrNotExist) && earlierRelease {
		list, err = &fileList{Files: map[string]listedFile{}}, nil
	}
	if err != nil {
		return nil, err
	}

	objects, err := listObjects(ctx, b.from)
	if err != nil {
		return nil, err
	}
	b.catalogs = map[string]Object{}
	for name, object := range objects {
		if catalogFile.MatchString(name) {
			b.catalogs[name] = object
		}
		if _, listed := list.Files[name]; !listed && isListable(name) && !list.leavesOut(name) {
			list.Files[name] = listedFile{}
		}
	}
	return list, nil
}

// Time returns the time up to which the archive contains all events. It is zero if the archive is from 0.3.0 or older,
// which kept neither a list nor the totals of expired days.
func (b *Backup) Time() time.Time { return b.list.Time }

// Summary describes the node's store as of [Backup.Time].
func (b *Backup) Summary() status.Summary { return b.list.Summary }

// Shortfall returns the events that the node lacked at [Backup.Time].
func (b *Backup) Shortfall() status.Shortfall { return b.list.Shortfall }

// Retention returns the retention of the node that wrote the archive; see [status.CopyInfo].
func (b *Backup) Retention() *time.Duration { return b.list.Retention }

// HasEarlierEvents reports whether the archive contains files from a database other than the one that completed the last round.
// Such files may contain events that [Backup.Summary] doesn't count.
func (b *Backup) HasEarlierEvents() bool {
	for name := range b.list.Files {
		if suffixOf(name) != b.list.Suffix && !b.list.Time.IsZero() {
			return true
		}
	}
	return false
}

// OtherCatalogs returns the modification times of all catalog files except the current one, by file name. If the archive's node
// was restored from an old file or disk image, these files contain changes that the current catalog lacks.
func (b *Backup) OtherCatalogs() map[string]time.Time {
	others := map[string]time.Time{}
	for name, object := range b.catalogs {
		if name != b.list.Catalog {
			others[name] = object.Modified
		}
	}
	return others
}

// Catalog returns the backup of the catalog, and when it was last up to date. The backup is nil if the archive lists no catalog.
func (b *Backup) Catalog(ctx context.Context) ([]byte, time.Time, error) {
	if b.list.Catalog == "" {
		return nil, time.Time{}, nil
	}
	var content bytes.Buffer
	err := b.from.Get(ctx, b.list.Catalog, &content)
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: %s is missing; --statistics-only restores the rest", ErrDamaged, b.list.Catalog)
	}
	b.taken[b.list.Catalog] = fmt.Sprintf("%x", sha256.Sum256(content.Bytes()))
	return content.Bytes(), b.list.CatalogTime, fileError("read", b.list.Catalog, err)
}

// HasCatalog reports whether the archive lists a catalog.
func (b *Backup) HasCatalog() bool { return b.list.Catalog != "" }

// Salts returns the salts that belong to the catalog, by month. Check the passphrase against the catalog first: a salt that
// can't be decrypted causes no error, and is only added to UnreadableSalts.
func (b *Backup) Salts(ctx context.Context, passphrase string) (map[string][]byte, error) {
	objects, err := b.from.List(ctx, restoreDir)
	if err != nil {
		return nil, fmt.Errorf("list the archive: %w", err)
	}

	salts := map[string][]byte{}
	for name := range objects {
		month, cluster, ok := parseSaltName(name)
		if !ok || catalogName(cluster) != b.list.Catalog {
			continue
		}
		sealed, err := b.from.Read(ctx, name)
		if err != nil {
			return nil, fileError("read", name, err)
		}

		salt, err := keys.OpenWithPassphrase(passphrase, name, sealed)
		if err != nil {
			b.UnreadableSalts = append(b.UnreadableSalts, name)
			continue
		}
		salts[month] = salt
	}
	return salts, nil
}

// Succession returns what the restored node needs to continue this archive. Call it after [Backup.Rebuild]. The caller sets
// [Succession.Database].
func (b *Backup) Succession() Succession {
	s := Succession{Files: b.taken, LeftOut: b.leftOut}
	if b.claim.Node != "" {
		s.Nodes = []string{b.claim.Node}
	}
	return s
}

// SuccessionOfMerge is [Backup.Succession] for a node that doesn't get the archive's catalog.
func (b *Backup) SuccessionOfMerge() Succession {
	s := Succession{Files: b.taken, LeftOut: b.leftOut}
	if b.claim.Node != "" {
		s.Merged = []string{b.claim.id()}
	}
	return s
}

// Check reads all files of events and totals, and compares them with the checksums in the archive's file list. That includes
// sealed files, which a restore doesn't need.
func (b *Backup) Check(ctx context.Context) error {
	if err := b.fetch(ctx, func(_ string, write func(io.Writer) error) error { return write(io.Discard) }); err != nil {
		return err
	}

	var damage []error
	for i, month := range slices.Sorted(maps.Keys(b.list.Seals.Months)) {
		b.progress("reading sealed months", i, len(b.list.Seals.Months))
		for _, f := range b.list.Seals.Months[month].all() {
			got, err := describe(func(w io.Writer) error { return b.from.Get(ctx, f.Name, w) })
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return fileError("read", f.Name, err)
			}
			if got.SHA256 != f.SHA256 {
				damage = append(damage, fmt.Errorf("the sealed file %s is missing or damaged, and no node can write it again", f.Name))
			}
		}
	}
	return b.damaged(damage...)
}

// KeepsLonger reports whether the archive keeps rows longer than its node did.
func (b *Backup) KeepsLonger() bool {
	return b.list.Retention != nil && KeepsLonger(*b.list.Retention, b.list.Seals.Retention)
}

// ID returns the archive's ID. An archive gets an ID only once it keeps rows longer than its node.
func (b *Backup) ID() string { return b.list.Seals.ID }

// damaged combines the errors of damaged files into one [ErrDamaged]. It returns nil if no file is damaged. With SkipDamaged,
// it adds the errors to Skipped and returns nil.
func (b *Backup) damaged(damage ...error) error {
	if len(damage) == 0 || b.SkipDamaged {
		b.Skipped = append(b.Skipped, damage...)
		return nil
	}
	others := ""
	if len(damage) > 1 {
		others = ", and " + text.Count(len(damage)-1, "other file is", "other files are") + " missing or damaged"
	}
	return fmt.Errorf("%w: %w%s. If its node still runs, move damaged files out of the archive, and within 20 minutes the node rewrites the files that it still has. Otherwise, put intact copies there, or restore the rest with --skip-damaged", ErrDamaged, damage[0], others)
}

func (b *Backup) progress(step string, done, total int) {
	if b.Progress != nil {
		b.Progress(step, done, total)
	}
}
