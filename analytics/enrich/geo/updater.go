package geo

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// Times of [Updater].
const (
	updateEvery = 24 * time.Hour
	firstRetry  = time.Hour        // doubles with each failure, because providers limit the downloads per day
	askEvery    = 5 * time.Second  // how often [Updater.Free] is checked for a change
	firstAfter  = 10 * time.Minute // delay of the first update if no file is missing, so that a crash loop sends no requests
)

// Free databases, used if no others are configured: IP to Country Lite and IP to ASN Lite by DB-IP
// (CC BY 4.0). Pages show the attribution.
const (
	freeCountry = "https://download.db-ip.com/free/dbip-country-lite-" + Month + ".mmdb.gz"
	freeASN     = "https://download.db-ip.com/free/dbip-asn-lite-" + Month + ".mmdb.gz"
)

// Updater keeps the databases that have a URL up to date. It is safe for concurrent use.
type Updater struct {
	// Free reports whether files without a URL may be updated from the free databases; see [FreeOrigins]. If Free is nil, they may
	// not. Set it before calling Serve.
	Free func() bool

	origins   [2]Origin // the country database, then the network database
	databases *Databases
	log       *slog.Logger
	asked     chan struct{}

	mu    sync.Mutex // guards state
	state Download
}

// Download is the state of the latest download of databases.
type Download struct {
	File     string // name of the file that is being downloaded; empty: none
	Received int64  // bytes
	Total    int64  // bytes; -1: unknown
	Err      error  // why a database could not be downloaded; nil if there is no such problem
}

// NewUpdater returns an updater that reloads the given [Databases] right after each download. The logger may be nil.
func NewUpdater(log *slog.Logger, databases *Databases, country, asn Origin) *Updater {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	return &Updater{
		origins: [2]Origin{country, asn}, databases: databases, log: log.With("component", "geo"), asked: make(chan struct{}, 1),
	}
}

// Fetch starts to download the missing databases: each from its URL or, without a URL, from the free provider. [Updater.State]
// reports the progress.
func (u *Updater) Fetch() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.state.File != "" {
		return // in progress
	}
	u.state = Download{File: filepath.Base(u.origins[0].File), Total: -1}
	loop.Wake(u.asked)
}

// State returns the state of the latest download.
func (u *Updater) State() Download {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.state
}

func (u *Updater) set(d Download) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.state = d
}

// Serve downloads databases that have a URL: missing ones immediately, and newer ones once a
// day. It also does what [Updater.Fetch] asks for.
func (u *Updater) Serve(ctx context.Context) error {
	u.set(Download{}) // a panic may have ended a download
	wait := time.Duration(0)
	if len(u.databases.Missing()) == 0 {
		wait = firstAfter
	}

	next, retry := time.NewTimer(wait), firstRetry
	defer next.Stop()
	asking, wasAllowed := time.NewTicker(askEvery), u.mayUseFree()
	defer asking.Stop()

	for {
		select {
		case <-next.C:
			if u.downloadNewer(ctx) == nil {
				wait, retry = updateEvery, firstRetry
			} else {
				wait, retry = retry, min(2*retry, updateEvery)
			}
			next.Reset(wait)
		case <-asking.C:
			isAllowed := u.mayUseFree()
			if isAllowed && !wasAllowed && len(u.databases.Missing()) > 0 {
				next.Reset(0)
			}
			wasAllowed = isAllowed
		case <-u.asked:
			u.downloadMissing(ctx)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (u *Updater) mayUseFree() bool { return u.Free != nil && u.Free() }

// regularOrigins returns the origins that are checked each day.
func (u *Updater) regularOrigins() (origins []Origin) {
	var free []Origin
	if u.mayUseFree() {
		free, _ = FreeOrigins(u.origins[0].File, u.origins[1].File) // other kinds of databases are kept, with a warning once stale
	}

	for _, o := range u.origins {
		i := slices.IndexFunc(free, func(f Origin) bool { return f.File == o.File })
		switch {
		case o.URL != "":
			origins = append(origins, o)
		case i >= 0:
			origins = append(origins, free[i])
		}
	}
	return origins
}

// downloadMissing downloads each missing database from its URL or, without a URL, from the free provider.
func (u *Updater) downloadMissing(ctx context.Context) {
	var errs []error
	free := [...]string{freeCountry, freeASN}
	for i, o := range u.origins {
		if !slices.Contains(u.databases.Missing(), o.File) {
			continue
		}

		other := u.origins[1-i]
		if o.File == other.File {
			o.URL = cmp.Or(o.URL, other.URL)
		}
		o.URL = cmp.Or(o.URL, free[i])
		errs = append(errs, u.update(ctx, o))
	}
	u.set(Download{Err: errors.Join(errs...)})
}

// downloadNewer updates the databases of the regular origins.
func (u *Updater) downloadNewer(ctx context.Context) error {
	var errs []error
	for _, o := range u.regularOrigins() {
		errs = append(errs, u.update(ctx, o))
	}

	err := errors.Join(errs...)
	if len(errs) > 0 {
		u.set(Download{Err: err})
	}
	return err
}

// update downloads one database if there is a newer one.
func (u *Updater) update(ctx context.Context, o Origin) error {
	name := filepath.Base(o.File)
	u.set(Download{File: name, Total: -1})
	d, changed, err := o.update(ctx, time.Now(), func(received, total int64) { u.set(Download{File: name, Received: received, Total: total}) })
	switch {
	case ctx.Err() != nil:
	case err != nil:
		u.log.Warn("cannot update the network database", "file", o.File, "err", err)
		return err
	case changed:
		u.log.Info("network database updated", "file", o.File, "type", d.Type, "built", d.Built)
		u.databases.check()
	}
	return nil
}
