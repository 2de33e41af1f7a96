package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"
	"time"
)

// A round may take days, so only the time without progress is limited.
const (
	// idleLimit is how long a request may transfer no data before it is canceled.
	idleLimit = 15 * time.Minute
	// stallLimit is how long a round may make no progress before it is reported as failing. This happens when its requests fail
	// one after another, or it waits for something that can't be canceled, such as a network share.
	stallLimit = 30 * time.Minute
)

var (
	errIdle    = fmt.Errorf("no data was transferred for %.0f minutes", idleLimit.Minutes())
	errStalled = fmt.Errorf("the update has made no progress for %.0f minutes", stallLimit.Minutes())
)

// watchdog calls onStall after stallLimit without progress.
type watchdog struct {
	onStall func()

	mu      sync.Mutex  // guards the rest, and is held during onStall
	timer   *time.Timer // nil while stopped
	failing bool        // the last request has failed
}

func (w *watchdog) start() {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.timer = time.AfterFunc(stallLimit, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.timer != nil {
			w.onStall()
		}
	})
}

func (w *watchdog) stop() {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.timer.Stop()
	w.timer = nil
}

// noteProgress restarts the timer, unless the last request failed. A broken service may accept the data of every upload without
// ever confirming an upload.
func (w *watchdog) noteProgress() {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.timer != nil && !w.failing {
		w.timer.Reset(stallLimit)
	}
}

// noteResult records how a request has ended.
func (w *watchdog) noteResult(err error) {
	w.mu.Lock()
	w.failing = err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, ErrExists)
	w.mu.Unlock()

	w.noteProgress()
}

// watchedDestination ends idle requests, and tells a watchdog about progress.
type watchedDestination struct {
	to       Destination
	watchdog *watchdog
}

// watch runs a request, and cancels it if it is idle for idleLimit. The request must call moved() whenever it transfers data.
func (d watchedDestination) watch(ctx context.Context, request func(ctx context.Context, moved func()) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := time.AfterFunc(idleLimit, func() { cancel(errIdle) })
	defer idle.Stop()

	err := request(ctx, func() {
		idle.Reset(idleLimit)
		d.watchdog.noteProgress()
	})
	d.watchdog.noteResult(err)

	if err != nil && errors.Is(context.Cause(ctx), errIdle) {
		return errIdle
	}
	return err
}

func (d watchedDestination) Read(ctx context.Context, name string) (content []byte, err error) {
	err = d.watch(ctx, func(ctx context.Context, _ func()) (err error) {
		content, err = d.to.Read(ctx, name)
		return err
	})
	return content, err
}

func (d watchedDestination) List(ctx context.Context, prefix string) (files map[string]Object, err error) {
	err = d.watch(ctx, func(ctx context.Context, _ func()) (err error) {
		files, err = d.to.List(ctx, prefix)
		return err
	})
	return files, err
}

func (d watchedDestination) Get(ctx context.Context, name string, w io.Writer) error {
	return d.watch(ctx, func(ctx context.Context, moved func()) error {
		return d.to.Get(ctx, name, watchedWriter{w, moved})
	})
}

func (d watchedDestination) Add(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	return d.watch(ctx, func(ctx context.Context, moved func()) error {
		return d.to.Add(ctx, name, watchedReader{from, moved}, size)
	})
}

func (d watchedDestination) Replace(ctx context.Context, name string, from io.ReaderAt, size int64) error {
	return d.watch(ctx, func(ctx context.Context, moved func()) error {
		return d.to.Replace(ctx, name, watchedReader{from, moved}, size)
	})
}

func (d watchedDestination) Remove(ctx context.Context, name string) error {
	return d.watch(ctx, func(ctx context.Context, _ func()) error { return d.to.Remove(ctx, name) })
}

type watchedReader struct {
	from  io.ReaderAt
	moved func()
}

func (r watchedReader) ReadAt(p []byte, offset int64) (int, error) {
	r.moved()
	return r.from.ReadAt(p, offset)
}

type watchedWriter struct {
	to    io.Writer
	moved func()
}

func (w watchedWriter) Write(p []byte) (int, error) {
	w.moved()
	return w.to.Write(p)
}
