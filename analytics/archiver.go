package analytics

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/archive"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// settingRetry is the pause before a setting that couldn't be applied is read again. Waiting for the next change of the catalog
// wouldn't do, because the key that decrypts the setting may arrive without such a change.
const settingRetry = time.Second

// archiver starts and stops archives as the setting changes. It has two services: [archiver.follow] reads the setting and cancels
// an outdated archive, and [archiver.ship] runs one archive after another, so that two archives never use the store at once. The
// zero value runs no archive.
type archiver struct {
	options   archive.Options // the options that all archives share
	setting   func() (ArchiveSetting, error)
	transport http.RoundTripper
	store     *store.Store

	reread  chan struct{} // wakes [archiver.follow]
	changed chan struct{} // wakes [archiver.ship]

	mu          sync.Mutex // guards the rest
	applied     ArchiveSetting
	destination archive.Destination // the bucket of the applied setting; nil for no archive
	place       string              // identifies the archive of the applied setting, or of [Archive.URL]
	database    string              // see [archive.Archive.Close]
	running     *runningArchive     // the archive of the applied setting; nil until [archiver.ship] has started it
	err         error               // result of the last attempt to apply the setting
	errSince    time.Time
}

// runningArchive is an archive with its lifetime.
type runningArchive struct {
	*archive.Archive
	wanted context.Context // ends when the archive must stop
	cancel context.CancelFunc
}

// current returns the archive in use, or nil.
func (r *archiver) current() *runningArchive {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.running
}

// status returns the state of the archive in use, or nil. For an archive that is about to start, it returns the saved state,
// because a new leader decides at once whether to send the heartbeat.
func (r *archiver) status() *status.Archive {
	if running := r.current(); running != nil {
		return new(running.Status())
	}
	if place := r.wantedPlace(); place != "" {
		return new(archive.SavedStatus(r.options.Dir, place))
	}
	return nil
}

// wantedPlace returns the [archive.Place] that the setting names, even if [archiver.follow] hasn't applied the setting yet.
// Without a readable setting, it returns the place in use.
func (r *archiver) wantedPlace() string {
	if r.setting != nil {
		if setting, err := r.setting(); err == nil {
			return setting.Bucket.Place()
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	return r.place
}

// leftovers returns the leftovers in all archives except the currently configured archive.
func (r *archiver) leftovers() ([]archive.Leftover, error) {
	if r.store == nil {
		return nil, nil
	}

	place := r.wantedPlace()
	list, err := archive.ReadLeftovers(r.options.Dir)
	return slices.DeleteFunc(list, func(l archive.Leftover) bool { return l.IsAt(place) }), err
}

func (r *archiver) catalogChanged() { loop.Wake(r.reread) }

// follow applies each change of the setting until ctx ends. If the setting can't be read, the current archive keeps running.
func (r *archiver) follow(ctx context.Context) error {
	for {
		setting, err := r.setting()
		if err == nil {
			err = r.apply(setting)
		}
		r.noteFailure(err)

		var retry <-chan time.Time
		if err != nil {
			retry = time.After(settingRetry)
		}
		select {
		case <-retry:
		case <-r.reread:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// apply puts a changed setting into effect: it cancels the running archive, and wakes [archiver.ship] to start the new archive.
func (r *archiver) apply(setting ArchiveSetting) (err error) {
	exists := setting != ArchiveSetting{}
	r.store.SetHasArchive(exists)

	r.mu.Lock()
	defer r.mu.Unlock()
	if setting == r.applied {
		return nil
	}

	var destination archive.Destination
	if exists {
		destination, err = setting.Bucket.Open(r.transport)
		if err != nil {
			return fmt.Errorf("open the bucket of the archive: %w", err)
		}
	}

	if r.running != nil {
		r.running.cancel()
	}
	r.applied, r.destination, r.running = setting, destination, nil
	r.place = setting.Bucket.Place()
	loop.Wake(r.changed)
	return nil
}

// noteFailure records the result of an attempt to apply the setting.
func (r *archiver) noteFailure(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.err == nil {
		r.errSince = time.Now()
	}
	r.err = err
}

func (r *archiver) failure() (since time.Time, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.errSince, r.err
}

// ship writes the archives until ctx ends.
func (r *archiver) ship(ctx context.Context) error {
	for {
		r.runOne(ctx)

		select {
		case <-r.changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// runOne writes the archive of the applied setting, if any, until the setting changes or ctx ends.
func (r *archiver) runOne(ctx context.Context) {
	running := r.start(ctx)
	if running == nil {
		return
	}
	defer r.stop(running) // even after a panic, because the supervisor restarts [archiver.ship]

	_ = running.Serve(running.wanted) // returns only when its context ends
}

// start returns a new archive for the applied setting, or nil if no archive is configured or ctx has ended.
func (r *archiver) start(ctx context.Context) *runningArchive {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.destination == nil || ctx.Err() != nil {
		return nil
	}

	o := r.options
	o.Destination, o.Passphrase, o.Database = r.destination, r.applied.Passphrase, r.database
	o.Place, o.BucketURL = r.place, r.applied.Bucket.URL
	o.Logger.Info("archive started", "component", "ship", "url", r.applied.Bucket.URL)

	wanted, cancel := context.WithCancel(ctx)
	r.running = &runningArchive{Archive: archive.NewArchive(o), wanted: wanted, cancel: cancel}
	return r.running
}

// stop cancels an archive, and waits until it is no longer in use.
func (r *archiver) stop(running *runningArchive) {
	running.cancel()
	database := running.Close()

	r.mu.Lock()
	defer r.mu.Unlock()
	r.running, r.database = nil, database

	// Forget the failure of an archive that was switched off. If the same archive is configured again weeks later, the old failure
	// would stop the heartbeat at once.
	if r.destination == nil {
		if err := archive.ForgetFailure(r.options.Dir); err != nil {
			r.options.Logger.Warn("cannot save the state of the archive", "component", "ship", "err", err)
		}
	}
}
