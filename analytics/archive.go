package analytics

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
)

// Archive configures the continuous backup; see [archive.Options]. Without a URL and a Setting, no copy is made.
type Archive struct {
	URL, Credentials string // see [archive.Open]
	Passphrase       string

	// Setting is used if URL is empty. It returns the archive that the catalog assigns to this node, or the zero value for no
	// archive. It is called concurrently, and again after each failure. Transport sends the requests to that archive's bucket.
	Setting   func() (ArchiveSetting, error)
	Transport http.RoundTripper

	IsPaused func() bool // see [archive.Options.IsPaused]

	Catalog archive.Catalog
	OnRound func(status.Shortfall)
}

// ArchiveSetting configures an archive. Unlike [Archive.URL], it may change while the node runs.
type ArchiveSetting struct {
	Bucket     archive.Bucket
	Passphrase string
}

// mayExist reports whether the store must expect an archive. That can't be known for certain, because the store opens before the
// catalog is known.
func (o Archive) mayExist() bool { return o.URL != "" || o.Setting != nil }

// openArchive adds the services that write the archive of the open store.
func (a *Analytics) openArchive(o *Options, storeDir, database string) error {
	options := archive.Options{
		Node:       o.NodeID,
		Database:   database,
		Dir:        storeDir,
		Store:      a.store,
		Retention:  a.retention,
		Clock:      a.clock.Time,
		Passphrase: o.Archive.Passphrase,
		Catalog:    o.Archive.Catalog,
		IsPaused:   o.Archive.IsPaused,
		Salts:      a.salts.Backup,
		Await:      a.awaitArchived,
		Gaps:       a.unproven,
		Triggers:   archive.Triggers{FileLost: a.store.FileLost(), Saved: a.triggers.saved, Imported: a.triggers.imported},
		OnRound:    o.Archive.OnRound,
		Logger:     o.Logger,
		Registerer: o.Registerer,
	}
	a.archiver = archiver{
		options: options, setting: o.Archive.Setting, transport: o.Archive.Transport, store: a.store, database: database,
		reread: make(chan struct{}, 1), changed: make(chan struct{}, 1),
	}

	switch {
	case o.Archive.URL != "":
		return a.openFixedArchive(o, options)
	case o.Archive.Setting != nil:
		a.services = append(a.services, service{"archive setting", a.archiver.follow}, service{"ship", a.archiver.ship})
	}
	return nil
}

// openFixedArchive opens the archive of [Archive.URL], which stays until the node stops.
func (a *Analytics) openFixedArchive(o *Options, options archive.Options) (err error) {
	options.Destination, err = archive.Open(o.Archive.URL, o.Archive.Credentials)
	if err != nil {
		return err
	}
	// Hold the rows right away, so that none expire while the archive can't be reached.
	if archive.KeepsLonger(a.retention.Planned(), o.Retention.Archive) {
		if err := a.store.HoldRows(true); err != nil {
			return err
		}
	}

	options.Place = cmp.Or(archive.Place(o.Archive.URL), o.Archive.URL)
	a.archiver.place = options.Place
	fixed := archive.NewArchive(options)
	a.archiver.running = &runningArchive{Archive: fixed, wanted: context.Background()}
	a.services = append(a.services, service{"ship", fixed.Serve})
	return nil
}

// awaitArchived implements [archive.Options.Await].
func (a *Analytics) awaitArchived(ctx context.Context) status.Shortfall {
	if a.catchUp == nil {
		return status.Shortfall{}
	}
	return a.manager.BeginBackup(ctx, a.catchUp, a.caller).AwaitArchived(ctx)
}

// unproven implements [archive.Options.Gaps].
func (a *Analytics) unproven() []ingest.Gap {
	if a.catchUp == nil {
		return nil
	}
	return a.catchUp.Unproven()
}

// ArchiveStatus returns the state of the archive that this node writes, or nil if there is none.
func (a *Analytics) ArchiveStatus() *status.Archive { return a.archiver.status() }

// ArchiveIsUpdating reports whether this node is updating an archive.
func (a *Analytics) ArchiveIsUpdating() bool {
	running := a.archiver.current()
	return running != nil && running.IsUpdating()
}

// ArchiveLeftovers describes data that the node lacks, and that remains in archives which it no longer writes.
func (a *Analytics) ArchiveLeftovers() ([]archive.Leftover, error) { return a.archiver.leftovers() }

// ArchiveSettingErr returns why [Archive.Setting] can't be used, and since when. The earlier archive continues meanwhile.
func (a *Analytics) ArchiveSettingErr() (since time.Time, err error) { return a.archiver.failure() }

var (
	errNothingToArchive = errors.New("the node stores no statistics; choose an analytics node")
	errHoldsRows        = errors.New("the node holds old events for an archive with --archive-retention; start it with that --archive-url again, " +
		"or stop it and remove analytics/" + store.HoldFile + " from its data directory to give that archive up")
)

// ProbeArchive tests whether this node can write an archive with the given setting; see [archive.Probe].
func (a *Analytics) ProbeArchive(ctx context.Context, setting ArchiveSetting) (err error) {
	switch {
	case a.store == nil:
		return errNothingToArchive
	case a.store.HoldsRows():
		return errHoldsRows
	}

	options := a.archiver.options
	options.Passphrase = setting.Passphrase
	options.Destination, err = setting.Bucket.Open(a.archiver.transport)
	if err != nil {
		return err
	}
	return archive.Probe(ctx, options)
}
