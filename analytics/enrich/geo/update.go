package geo

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// Origin is where a database is downloaded from, and the file where it is stored.
type Origin struct {
	// URL serves the database uncompressed, compressed with gzip, or in a tar archive. The placeholder [Month] is replaced by the
	// current month, such as 2026-11, or by the previous month if the current file isn't published yet. A username and password
	// in the URL are sent with HTTP Basic authentication.
	URL  string
	File string // path of the database
}

// Month is the placeholder for the month in the URL of an [Origin].
const Month = "{month}"

const (
	fetchTimeout = 30 * time.Minute
	stallTimeout = 2 * time.Minute // how long a download may receive nothing
	maxRedirects = 10
)

var errStalled = fmt.Errorf("nothing was received for %.0f minutes", stallTimeout.Minutes())

// client follows redirects without a Referer, because the URL may contain a key.
var client = &http.Client{CheckRedirect: func(next *http.Request, via []*http.Request) error {
	if len(via) >= maxRedirects {
		return errors.New("too many redirects")
	}
	next.Header.Del("Referer")
	return nil
}}

// ErrStatus is returned for a response that is neither a database nor "not modified".
var ErrStatus = errors.New("unexpected response")

// Update downloads the database unless the local file is up to date, verifies the download, and replaces the file. A node that
// uses the file reads it within seconds. changed is false if there was nothing newer.
func (o Origin) Update(ctx context.Context, now time.Time) (d Database, changed bool, err error) {
	return o.update(ctx, now, func(int64, int64) {})
}

// update is [Origin.Update] with a function that receives the progress in bytes. total is -1 if the server sends no length.
func (o Origin) update(ctx context.Context, now time.Time, progress func(received, total int64)) (d Database, changed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()

	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	stalled := time.AfterFunc(stallTimeout, func() { abort(errStalled) })
	defer stalled.Stop()

	resp, err := o.requestLatest(ctx, now)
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

	resp.Body = &progressReader{ReadCloser: resp.Body, total: resp.ContentLength, progress: func(received, total int64) {
		stalled.Reset(stallTimeout)
		progress(received, total)
	}}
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

// requestLatest requests the current month's database, or else the previous month's.
func (o Origin) requestLatest(ctx context.Context, now time.Time) (*http.Response, error) {
	urlOf := func(month time.Time) string { return strings.ReplaceAll(o.URL, Month, month.UTC().Format("2006-01")) }

	resp, err := o.requestNewer(ctx, urlOf(now))
	if err != nil || !strings.Contains(o.URL, Month) {
		return resp, err
	}

	// A bucket without list permission answers 403 for a missing file.
	if resp.StatusCode != http.StatusNotFound && resp.StatusCode != http.StatusForbidden {
		return resp, nil
	}
	_ = resp.Body.Close() // only an error page

	endOfPrevious := now.AddDate(0, 0, -now.UTC().Day())
	return o.requestNewer(ctx, urlOf(endOfPrevious))
}

// receiptSuffix names the file that tells where a database was downloaded from.
const receiptSuffix = ".source"

// receipt identifies a file as a download from the URL. It is a hash, because the URL may contain a key.
func (o Origin) receipt(file os.FileInfo) string {
	return fmt.Sprintf("%x\n", sha256.Sum256(fmt.Appendln(nil, o.URL, file.Size(), file.ModTime().Unix())))
}

func (o Origin) saveReceipt() error {
	info, err := os.Stat(o.File)
	if err != nil {
		return err
	}
	return durable.ReplaceReadable(o.File+receiptSuffix, []byte(o.receipt(info)))
}

// installedVersion returns when the server last modified the installed database. It returns false if the file's modification time
// can't be trusted, because the file is damaged, was copied there, or came from another URL.
func (o Origin) installedVersion() (time.Time, bool) {
	info, err := os.Stat(o.File)
	if err != nil {
		return time.Time{}, false
	}
	saved, err := os.ReadFile(o.File + receiptSuffix)
	if err != nil || string(saved) != o.receipt(info) {
		return time.Time{}, false
	}

	_, err = stateOf(o.File, time.Now())
	return info.ModTime(), err == nil
}

// requestNewer requests the database, unless the local file is up to date.
func (o Origin) requestNewer(ctx context.Context, address string) (*http.Response, error) {
	installed, ok := o.installedVersion()
	if !ok {
		return o.request(ctx, http.MethodGet, address, time.Time{})
	}

	// Check with HEAD first, because MaxMind limits the downloads per day, but doesn't count HEAD requests.
	if resp, err := o.request(ctx, http.MethodHead, address, installed); err == nil {
		_ = resp.Body.Close() // the response to HEAD has no body
		modified, err := http.ParseTime(resp.Header.Get("Last-Modified"))
		if resp.StatusCode == http.StatusOK && err == nil && !modified.After(installed) {
			resp.StatusCode = http.StatusNotModified
		}
		if resp.StatusCode == http.StatusNotModified {
			return resp, nil
		}
	}
	return o.request(ctx, http.MethodGet, address, installed)
}

// request sends a request for a database, with If-Modified-Since unless the given time is zero. Errors contain only the host of
// the URL, because the rest may contain keys.
func (o Origin) request(ctx context.Context, method, address string, since time.Time) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, address, nil)
	if err != nil || req.URL.Host == "" {
		return nil, fmt.Errorf("fetch %s: invalid URL", filepath.Base(o.File))
	}
	if !since.IsZero() {
		req.Header.Set("If-Modified-Since", since.UTC().Format(http.TimeFormat))
	}
	resp, err := client.Do(req)
	if err != nil {
		if wrapped, ok := errors.AsType[*url.Error](err); ok {
			err = wrapped.Err
		}
		return nil, fmt.Errorf("fetch %s from %s: %w", filepath.Base(o.File), req.URL.Host, err)
	}
	return resp, nil
}

// stateOf opens a file and describes it.
func stateOf(path string, now time.Time) (Database, error) {
	f := &file{path: path}
	_, err := f.load()
	return f.status(now), err
}
