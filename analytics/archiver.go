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

// settingRetry is the pause after the setting couldn't be read. A key may arrive without a change of the catalog.
const settingRetry = time.Second

// archiver starts and stops archives as the setting changes. One actor, follow, reads the setting and cancels an outdated
// archive. The other, ship, runs one archive after another, so two never use the store at once. The zero value has no archive.
type archiver struct {
	options   archive.Options // that all archives share
	setting   func() (ArchiveSetting, error)
	transport http.RoundTripper
	store     *store.Store

	reread  chan struct{} // wakes follow
	changed chan struct{} // wakes ship

	mu          sync.Mutex // guards the rest
	applied     ArchiveSetting
	destination archive.Destination // of applied; nil if that is zero
	place       string              // of applied, or of [Archive.URL]
	database    string              // see [archive.Archive.Close]
	running     *runningArchive     // of applied; nil until ship has started it
	err         error               // of the last attempt to apply the setting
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

// status returns the state of the archive in use, or nil. That includes one that is about to start, because a new
// leader decides on the heartbeat at once.
func (r *archiver) status() *status.Archive {
	if running := r.current(); running != nil {
		return new(running.Status())
	}
	if place := r.wantedPlace(); place != "" {
		return new(archive.SavedStatus(r.options.Dir, place))
	}
	return nil
}

// wantedPlace returns the place that the setting names, even if follow hasn't applied it yet, or else the one in use.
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

// leftovers returns those of all places but the one in use.
func (r *archiver) leftovers() ([]archive.Leftover, error) {
	if r.store == nil {
		return nil, nil
	}

	place := r.wantedPlace()
	list, err := archive.ReadLeftovers(r.options.Dir)
	return slices.DeleteFunc(list, func(l archive.Leftover) bool { return l.IsAt(place) }), err
}

func (r *archiver) catalogChanged() { loop.Wake(r.reread) }

// follow applies the setting until ctx ends. One that can't be read changes nothing, and isn't taken for a removed one.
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

// apply cancels the running archive unless it has a setting, and tells ship what to start.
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

// runOne writes the archive of the applied setting, if it has one, until that changes or ctx ends.
func (r *archiver) runOne(ctx context.Context) {
	running := r.start(ctx)
	if running == nil {
		return
	}
	defer r.stop(running) // also after a panic, since the supervisor starts ship again

	_ = running.Serve(running.wanted) // only the end of its context ends it
}

// start returns a new archive for the applied setting, or nil if that has none.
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

// stop returns when nothing uses an archive anymore.
func (r *archiver) stop(running *runningArchive) {
	running.cancel()
	database := running.Close()

	r.mu.Lock()
	defer r.mu.Unlock()
	r.running, r.database = nil, database

	// If the same place is set again weeks later, its old failure would stop the heartbeat at once.
	if r.destination == nil {
		if err := archive.ForgetFailure(r.options.Dir); err != nil {
			r.options.Logger.Warn("cannot save the state of the archive", "component", "ship", "err", err)
		}
	}
}
