package exports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sync"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// outbox is a temporary file that buffers an export for its client. A slow client would otherwise keep the export's transaction
// open, which blocks other exports and lets the database's log grow.
type outbox struct {
	file *os.File

	mu      sync.Mutex // guards the fields below
	written int64
	ended   bool          // nothing more is written
	changed chan struct{} // capacity 1
}

func newOutbox(dir string) (*outbox, error) {
	f, err := os.CreateTemp(dir, "send-*")
	if err != nil {
		return nil, fmt.Errorf("export: %w", err)
	}
	return &outbox{file: f, changed: make(chan struct{}, 1)}, nil
}

func (o *outbox) Write(b []byte) (int, error) {
	n, err := o.file.Write(b)
	o.update(n, false)
	return n, err
}

func (o *outbox) update(n int, ended bool) {
	o.mu.Lock()
	o.written, o.ended = o.written+int64(n), o.ended || ended
	o.mu.Unlock()
	loop.Wake(o.changed)
}

// startSending copies the outbox to w in the background. The returned context ends if sending fails.
//
// The caller must call finish once, with the result of writing to the outbox. finish waits until everything is sent, or stops
// sending if writeErr isn't nil. It then deletes the file, and returns writeErr or else the error of sending.
func (o *outbox) startSending(ctx context.Context, w io.Writer) (_ context.Context, finish func(writeErr error) error) {
	ctx, cancel := context.WithCancelCause(ctx)
	sent := make(chan error, 1)
	go func() {
		err := o.send(ctx, w)
		if err != nil {
			cancel(err) // the rest can't be delivered, so stop the export
		}
		sent <- err
	}()

	return ctx, func(writeErr error) error {
		defer cancel(nil)
		if writeErr != nil {
			cancel(writeErr)
		}
		o.update(0, true)
		sendErr := <-sent
		return errors.Join(cmp.Or(writeErr, sendErr), o.close())
	}
}

// send copies the file to w as it grows, until writing has ended and everything is sent.
func (o *outbox) send(ctx context.Context, w io.Writer) error {
	for sent := int64(0); ; {
		o.mu.Lock()
		written, ended := o.written, o.ended
		o.mu.Unlock()
		if sent < written {
			// Parts are small, so that the context is checked often.
			n, err := io.Copy(w, io.NewSectionReader(o.file, sent, min(written-sent, 1<<20)))
			if sent += n; err != nil {
				return err
			}
		} else if ended {
			return nil
		} else {
			select {
			case <-o.changed:
			case <-ctx.Done():
			}
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
}

func (o *outbox) close() error { return errors.Join(o.file.Close(), os.Remove(o.file.Name())) }
