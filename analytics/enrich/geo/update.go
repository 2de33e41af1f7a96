package geo

import (
	"archive/tar"
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/oschwald/maxminddb-golang/v2"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// Origin is where a database is downloaded from, and the file where it is stored.
type Origin struct {
	// URL returns the database uncompressed, compressed with gzip, or in a tar archive. [Month]
	// in it is replaced by the current month, such as 2026-11, or by the previous one until
	// there is a new file. A username and password in it are sent with HTTP Basic
	// authentication.
	URL  string
	File string // path of the database
}

// Month is what stands for a month in the URL of an [Origin].
const Month = "{month}"

const (
	maxDatabase  = 4 << 30 // bytes; the largest on the market have about one and a half
	fetchTimeout = 30 * time.Minute
)

// ErrStatus is returned for a response that is neither a database nor "not modified".
var ErrStatus = errors.New("unexpected response")

// Update downloads the database if it is newer than the file, verifies it, and replaces the file. A
// node that uses the file reads it within seconds. changed is false if there was nothing newer.
func (o Origin) Update(ctx context.Context, now time.Time) (d Database, changed bool, err error) {
	return o.update(ctx, now, func(int64, int64) {})
}

// update also reports the progress of a download, in bytes as they are transferred. total
// is -1 if the server doesn't say.
func (o Origin) update(ctx context.Context, now time.Time, progress func(received, total int64)) (d Database, changed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	month := func(at time.Time) string {
		return strings.ReplaceAll(o.URL, Month, at.UTC().Format("2006-01"))
	}
	resp, err := o.requestNewer(ctx, month(now))
	if err == nil && resp.StatusCode == http.StatusNotFound && strings.Contains(o.URL, Month) {
		_ = resp.Body.Close()                                                       // of an error page
		resp, err = o.requestNewer(ctx, month(now.AddDate(0, 0, -now.UTC().Day()))) // the last day of the month before
	}
	if err != nil {
		return d, false, err
	}
	defer resp.Body.Close()
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusNotModified:
		d, err = stateOf(o.File, now)
		return d, false, err
	default:
		return d, false, fmt.Errorf("fetch %s from %s: %w: %s", filepath.Base(o.File), resp.Request.URL.Host, ErrStatus, resp.Status)
	}
	resp.Body = &progressReader{ReadCloser: resp.Body, total: resp.ContentLength, progress: progress}
	if err := o.replace(resp); err != nil {
		return d, false, fmt.Errorf("fetch %s from %s: %w", filepath.Base(o.File), resp.Request.URL.Host, err)
	}
	d, err = stateOf(o.File, now)
	return d, true, err
}

// progressReader reports how much of a response has been read.
type progressReader struct {
	io.ReadCloser
	received, total int64
	progress        func(received, total int64)
}

func (c *progressReader) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	c.received += int64(n)
	c.progress(c.received, c.total)
	return n, err
}

// requestNewer requests the database if it is newer than the file.
func (o Origin) requestNewer(ctx context.Context, address string) (*http.Response, error) {
	// A damaged file may be as new as its origin's, and would stay until there is a newer one.
	info, err := os.Stat(o.File)
	if err == nil {
		_, err = stateOf(o.File, time.Now())
	}
	if err != nil {
		return o.request(ctx, http.MethodGet, address, time.Time{})
	}
	// MaxMind limits the downloads per day, and doesn't count HEAD requests.
	if resp, err := o.request(ctx, http.MethodHead, address, info.ModTime()); err == nil {
		_ = resp.Body.Close() // it is empty
		modified, err := http.ParseTime(resp.Header.Get("Last-Modified"))
		if resp.StatusCode == http.StatusOK && err == nil && !modified.After(info.ModTime()) {
			resp.StatusCode = http.StatusNotModified
		}
		if resp.StatusCode == http.StatusNotModified {
			return resp, nil
		}
	}
	return o.request(ctx, http.MethodGet, address, info.ModTime())
}

// request sends a request for a database that is newer than since, if that isn't zero. Errors contain
// only the host of the URL, because the rest may contain keys.
func (o Origin) request(ctx context.Context, method, address string, since time.Time) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, address, nil)
	if err != nil || req.URL.Host == "" {
		return nil, fmt.Errorf("fetch %s: invalid URL", filepath.Base(o.File))
	}
	if !since.IsZero() {
		req.Header.Set("If-Modified-Since", since.UTC().Format(http.TimeFormat))
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		if wrapped, ok := errors.AsType[*url.Error](err); ok {
			err = wrapped.Err
		}
		return nil, fmt.Errorf("fetch %s from %s: %w", filepath.Base(o.File), req.URL.Host, err)
	}
	return resp, nil
}

// replace checks the database in the response, and then replaces the file with it.
func (o Origin) replace(resp *http.Response) (err error) {
	if err := os.MkdirAll(filepath.Dir(o.File), 0o755); err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(o.File), filepath.Base(o.File)+".new-*")
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(f.Name()))
		}
	}()
	from, err := decompress(resp.Body)
	if err == nil {
		var n int64
		if n, err = io.Copy(f, io.LimitReader(from, maxDatabase+1)); err == nil && n > maxDatabase {
			err = fmt.Errorf("is larger than %d bytes", int64(maxDatabase))
		}
	}
	if err = errors.Join(err, f.Chmod(0o644), f.Sync(), f.Close()); err != nil {
		return err
	}
	metadata, err := check(f.Name())
	if err != nil {
		return err
	}
	// The time of the file is that of its origin, for the next If-Modified-Since.
	if modified, err := http.ParseTime(resp.Header.Get("Last-Modified")); err == nil {
		if err := os.Chtimes(f.Name(), modified, modified); err != nil {
			return err
		}
	}
	if err := o.credit(metadata); err != nil {
		return err
	}
	return os.Rename(f.Name(), o.File)
}

// credit saves the provider's attribution if the database doesn't contain it, and otherwise removes
// that of the previous database.
func (o Origin) credit(m maxminddb.Metadata) error {
	path := o.File + creditSuffix
	if credit := creditIn(o.URL); creditOf(m) == nil && credit != nil {
		return os.WriteFile(path, []byte(credit.Text+"\n"+credit.URL+"\n"), 0o644)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// decompress decompresses gzip and finds the database in a tar archive.
func decompress(r io.Reader) (io.Reader, error) {
	b := bufio.NewReaderSize(r, 64<<10)
	if head, _ := b.Peek(2); bytes.Equal(head, []byte{0x1f, 0x8b}) {
		z, err := gzip.NewReader(b)
		if err != nil {
			return nil, err
		}
		b = bufio.NewReaderSize(z, 64<<10)
	}
	if head, _ := b.Peek(262); len(head) < 262 || string(head[257:]) != "ustar" { // POSIX.1-1988, the magic of a header
		return b, nil
	}
	for archive := tar.NewReader(b); ; {
		entry, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil, errors.New("the archive has no .mmdb file")
		}
		if err != nil {
			return nil, err
		}
		if entry.Typeflag == tar.TypeReg && strings.HasSuffix(entry.Name, ".mmdb") {
			return archive, nil
		}
	}
}

// check reads all records of a database, because the file may be truncated or damaged.
func check(path string) (m maxminddb.Metadata, err error) {
	data, err := os.ReadFile(path)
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

// stateOf opens a file and describes it.
func stateOf(path string, now time.Time) (Database, error) {
	f := &file{path: path}
	_, err := f.load()
	return f.status(now), err
}

// Times of [Updater].
const (
	updateEvery = 24 * time.Hour
	retryAfter  = time.Hour
	firstAfter  = 10 * time.Minute // if no file is missing, so that a node that restarts repeatedly sends no requests
)

// Free databases, used if no others are configured: IP to Country Lite and IP to ASN Lite by DB-IP
// (CC BY 4.0). Pages show the attribution.
const (
	freeCountry = "https://download.db-ip.com/free/dbip-country-lite-" + Month + ".mmdb.gz"
	freeASN     = "https://download.db-ip.com/free/dbip-asn-lite-" + Month + ".mmdb.gz"
)

// Updater keeps the databases that have a URL up to date. It is safe for concurrent use.
type Updater struct {
	// Free makes it also keep the files without a URL up to date, as [FreeOrigins] allows. Set it before Serve.
	Free bool

	origins   [2]Origin // of countries and of networks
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

// NewUpdater returns an updater whose downloads are used by databases immediately. The logger
// may be nil.
func NewUpdater(log *slog.Logger, databases *Databases, country, asn Origin) *Updater {
	log = cmp.Or(log, slog.New(slog.DiscardHandler))
	return &Updater{
		origins: [2]Origin{country, asn}, databases: databases, log: log.With("component", "geo"), asked: make(chan struct{}, 1),
	}
}

// Fetch starts to download the missing databases: from their URLs, or free ones if they have
// none. [Updater.State] reports the progress.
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
	for {
		select {
		case <-time.After(wait):
			wait = updateEvery
			if u.downloadNewer(ctx) != nil {
				wait = retryAfter
			}
		case <-u.asked:
			u.downloadMissing(ctx)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// regularOrigins returns the origins that are checked each day.
func (u *Updater) regularOrigins() (origins []Origin) {
	var free []Origin
	if u.Free {
		free, _ = FreeOrigins(u.origins[0].File, u.origins[1].File) // other databases stay, and are reported once they are old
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

// downloadMissing gets the missing databases, from their URLs or else the free ones.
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
