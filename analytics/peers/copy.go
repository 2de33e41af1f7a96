package peers

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"time"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/store"
)

const (
	maxCopy = 6 * time.Hour
	// codeCopying is returned while another node copies the store.
	codeCopying = "copying"
)

// isCopying reports whether a request for a copy failed only because another one is being made.
func isCopying(err error) bool {
	f, ok := errors.AsType[*Failure](err)
	return ok && f.Code == codeCopying
}

// copyHead comes before the file.
type copyHead struct {
	Contents store.Contents `json:"contents"`
	Gaps     []ingest.Gap   `json:"gaps"`
	Size     int64          `json:"size"`
}

// copyFrom replaces our store with a copy of another node's, to which it adds what only ours has.
func (c *CatchUp) copyFrom(ctx context.Context, from Other) error {
	ctx, cancel := context.WithTimeout(ctx, maxCopy)
	defer cancel()
	start := time.Now()
	receiving, done := c.opts.Store.Disposable(ctx)
	defer done()
	copied, w := io.Pipe()
	defer func() { _ = copied.Close() }()
	go func() {
		_, err := ask[struct{}](receiving, c.opts.Caller, from.ID, PathCopy, nil, w)
		w.CloseWithError(err)
	}()
	var head copyHead
	if err := readHead(copied, &head); err != nil {
		return err
	}
	path, err := c.opts.Store.Receive(copied) // a truncated response returns an error
	if errors.Is(context.Cause(receiving), store.ErrDisk) {
		return store.ErrDisk
	} else if err != nil {
		return err
	}
	positions, err := c.opts.Store.Verify(ctx, path, head.Contents)
	if err != nil {
		return err
	}
	from.Positions, from.Gaps = positions, head.Gaps
	if err := c.awaitLastResort(ctx, from); err != nil {
		return err
	}
	// Stop the readers first, so that our store no longer changes. They will report their new
	// positions to the owners of the streams afterwards.
	resume, err := c.opts.Manager.Pause(ctx)
	if err != nil {
		return err
	}
	defer resume()
	if err := c.opts.Store.Merge(ctx, path); err != nil {
		return err
	}
	ours, err := c.Coverage(ctx)
	if err != nil {
		return err
	}
	theirs := from.Coverage
	if err := c.checkCopy(ours, theirs); err != nil {
		return err
	}
	// The gaps must be right for either database: if the process ends in between, that causes another copy at worst.
	gaps := commonGaps(ours, theirs)
	if err := c.opts.Gaps.Set(append(ours.Gaps, gaps...)); err != nil {
		return err
	}
	if err := c.opts.Store.Restore(ctx, path, ctx.Err); err != nil {
		return err
	}
	if err := c.opts.Gaps.Set(gaps); err != nil {
		return err
	}
	c.log.Info("copied the database of another node", "peer", from.ID, "rows", head.Contents.Rows, "bytes", head.Size, "elapsed", time.Since(start))
	return nil
}

// checkCopy returns an error if a store can't be copied, or if ours can't be merged with it.
func (c *CatchUp) checkCopy(ours, theirs Coverage) error {
	switch {
	case theirs.Partial:
		return errors.New("files of old events are missing there")
	case !ours.Partial:
		c.beforeDamage = nil
		return nil
	case c.beforeDamage == nil:
		c.beforeDamage = &ours
	}
	if !theirs.Contains(*c.beforeDamage) {
		return errors.New("it may lack events of the files that are missing here, and which a copy would give up")
	}
	return nil
}

func encodeHead(head copyHead) ([]byte, error) {
	text, err := encoding.Marshal(head)
	if err != nil {
		return nil, fmt.Errorf("encode head of copy: %w", err)
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(text))), text...), nil
}

func readHead(r io.Reader, head *copyHead) error {
	var size uint32
	err := binary.Read(r, binary.BigEndian, &size)
	if err == nil && size > maxRequest {
		err = errors.New("invalid header")
	}
	text := make([]byte, min(size, maxRequest))
	if err == nil {
		_, err = io.ReadFull(r, text)
	}
	if err != nil {
		return fmt.Errorf("read copy: %w", err)
	}
	return decoding.Unmarshal(text, head)
}

// Handlers returns the handlers with which other analytics nodes copy this node's store, one at
// a time.
func (c *CatchUp) Handlers() map[string]http.Handler {
	return map[string]http.Handler{
		PathPositions: handle(func(ctx context.Context, _ struct{}, _ io.Writer) (any, error) { return c.Coverage(ctx) }),
		PathTotals: handle(func(ctx context.Context, before time.Time, _ io.Writer) (any, error) {
			return c.opts.Store.DayTotals(ctx, before)
		}),
		PathCopy: handle(func(ctx context.Context, _ struct{}, w io.Writer) (any, error) {
			return nil, c.serve(ctx, w, c.opts.Store.Snapshot)
		}),
	}
}

// serve writes a copy of the store, unless it is writing another one.
func (c *CatchUp) serve(ctx context.Context, w io.Writer, snapshot func(context.Context) (string, store.Contents, error)) (err error) {
	select {
	case c.copies <- struct{}{}:
		defer func() { <-c.copies }()
	default:
		return &Failure{Code: codeCopying, Message: "sending a copy of the database to another node"}
	}

	gaps := c.opts.Gaps.List() // a copy of another store may fill them after the snapshot
	path, contents, err := snapshot(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(path)) }() // a copy that this node installs removes it, too
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	head, err := encodeHead(copyHead{contents, joinGaps(append(gaps, c.opts.Gaps.List()...)), info.Size()})
	if err != nil {
		return err
	}
	if _, err := w.Write(head); err != nil {
		return err
	}
	n, err := io.Copy(w, file)
	if err == nil && n != info.Size() {
		err = io.ErrUnexpectedEOF
	}
	return err
}
