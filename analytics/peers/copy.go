package peers

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/analytics/store"
)

const (
	copyTimeout = 6 * time.Hour
	// codeCopying is returned while another node copies the store.
	codeCopying = "copying"
)

// isCopying reports whether a request for a copy failed only because the store is busy sending another copy.
func isCopying(err error) bool {
	f, ok := errors.AsType[*Failure](err)
	return ok && f.Code == codeCopying
}

// copyRequest asks for a copy of a store.
type copyRequest struct {
	Backup bool `json:"backup,omitempty"` // the copy is for a backup, so it may lack month files

	// CarriesFiles lets a copy for a backup carry month files unchanged.
	CarriesFiles bool `json:"carries_files,omitempty"`
}

// copyHead is the header that precedes the database file in a copy.
type copyHead struct {
	Contents status.Contents `json:"contents"`
	Gaps     []ingest.Gap    `json:"gaps"`
	Size     int64           `json:"size"`

	Retention *time.Duration `json:"retention,omitempty"` // see [status.CopyInfo]

	Coverage Coverage        `json:"coverage"`          // just before the snapshot
	History  json.RawMessage `json:"history,omitempty"` // see [history]
}

// copyFrom copies another node's store, merges our store into the copy, and replaces our store with the result.
func (c *CatchUp) copyFrom(ctx context.Context, from Other) error {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	start := time.Now()

	// Receive the file and verify it, while the readers continue.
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
	}
	if err != nil {
		return err
	}
	positions, err := c.opts.Store.Verify(ctx, path, head.Contents)
	if err != nil {
		return err
	}

	// Use the copy's own positions and gaps, because the other store may have advanced since the survey.
	from.Positions, from.Gaps = positions, head.Gaps
	if err := c.awaitLastResort(ctx, from); err != nil {
		return err
	}

	// Stop the readers first, so that our store doesn't change. They will report their new
	// positions to the owners of the streams afterwards.
	resume, err := c.opts.Manager.Pause(ctx)
	if err != nil {
		return err
	}
	defer resume()
	if err := c.installCopy(ctx, path, from.Coverage); err != nil {
		return err
	}

	c.log.Info("copied the database of another node",
		"peer", from.ID, "rows", head.Contents.Rows, "bytes", head.Size, "elapsed", time.Since(start))
	return nil
}

// installCopy merges our store into the copy at path, and replaces our store with the copy. The readers must be paused.
func (c *CatchUp) installCopy(ctx context.Context, path string, theirs Coverage) error {
	if err := c.opts.Store.VerifyFiles(ctx); err != nil {
		return err
	}
	ours, err := c.Coverage(ctx)
	if err != nil {
		return err
	}
	if err := c.checkCopy(ours, theirs); err != nil {
		return err
	}

	if err := c.opts.Store.Merge(ctx, path); err != nil {
		return err
	}
	if c.opts.Store.FilesLost() != ours.filesLost {
		return errors.New("a file of old events was lost here during the merge")
	}

	c.noteUnproven(ours, theirs)

	// Until the copy is installed, save the gaps of both the old and the merged database. A crash in between then causes another
	// copy at worst.
	gaps := commonGaps(ours, theirs)
	if err := c.opts.Gaps.Set(append(ours.Gaps, gaps...)); err != nil {
		return err
	}
	if err := c.opts.Store.Restore(ctx, path, ctx.Err); err != nil {
		return err
	}
	return c.opts.Gaps.Set(gaps)
}

// checkCopy returns an error if a store can't be copied, or if ours can't be merged with it.
//
// If our store has lost a month file, a merge can't add that file's rows to the copy, and installing the copy abandons the file
// permanently. So the other store must contain everything that our store had when the loss was noticed. Later events don't matter:
// they aren't in that file, and the merge adds them.
func (c *CatchUp) checkCopy(ours, theirs Coverage) error {
	if theirs.Partial {
		return errors.New("files of old events are missing there")
	}
	if !ours.Partial {
		c.beforeDamage = nil
		return nil
	}

	deletesHeldRows := !ours.missingHeldRow.IsZero() && ours.missingHeldRow.Before(theirs.DeletesUntil)
	if deletesHeldRows {
		return errors.New("it deletes the events of a file that is missing here, and which the archive must keep")
	}

	if c.beforeDamage == nil || c.beforeDamage.filesLost != ours.filesLost {
		c.beforeDamage = &ours
	}
	if !theirs.Contains(*c.beforeDamage) {
		return errors.New("it may lack events of the files that are missing here, and which a copy would give up")
	}
	return nil
}

// encodeHead returns the head in CBOR, after four bytes with its length.
func encodeHead(head copyHead) ([]byte, error) {
	text, err := encoding.Marshal(head)
	if err != nil {
		return nil, fmt.Errorf("encode head of copy: %w", err)
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(text))), text...), nil
}

// maxHead limits the size of a [copyHead] in bytes. The header grows by one position with each start of a node.
const maxHead = 64 << 20

// readHead reads what encodeHead returned.
func readHead(r io.Reader, head *copyHead) error {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return fmt.Errorf("read copy: %w", err)
	}
	if size > maxHead {
		return errors.New("read copy: invalid header")
	}

	var text bytes.Buffer
	if _, err := io.CopyN(&text, r, int64(size)); err != nil {
		return fmt.Errorf("read copy: %w", err)
	}
	return decoding.Unmarshal(text.Bytes(), head)
}

// Handlers returns the handlers with which other analytics nodes copy this node's store, one at
// a time.
func (c *CatchUp) Handlers() map[string]http.Handler {
	return map[string]http.Handler{
		PathPositions: handle(func(ctx context.Context, q positionsRequest, _ io.Writer) (any, error) {
			if q.Verifies {
				if err := c.VerifyFiles(ctx); err != nil {
					return nil, err
				}
			}
			if q.Waits {
				return c.awaitedCoverage(ctx)
			}
			return c.Coverage(ctx)
		}),
		PathTotals: handle(func(ctx context.Context, before time.Time, _ io.Writer) (any, error) {
			return c.opts.Store.DayTotals(ctx, before)
		}),
		PathCopy: handle(func(ctx context.Context, q copyRequest, w io.Writer) (any, error) {
			switch {
			case q.CarriesFiles:
				return nil, c.sendCopy(ctx, w, c.opts.Store.SnapshotWithFiles)
			case q.Backup:
				return nil, c.sendCopy(ctx, w, c.opts.Store.SnapshotOfReadable)
			default:
				return nil, c.sendCopy(ctx, w, c.opts.Store.Snapshot)
			}
		}),
	}
}

// sendCopy writes a copy of the store to w. It fails with codeCopying while another copy is being sent.
func (c *CatchUp) sendCopy(ctx context.Context, w io.Writer, snapshot func(context.Context) (string, status.Contents, error)) (err error) {
	select {
	case c.copies <- struct{}{}:
		defer func() { <-c.copies }()
	default:
		return &Failure{Code: codeCopying, Message: "sending a copy of the database to another node"}
	}

	before, err := c.Coverage(ctx) // read first: if a gap is filled later, the snapshot may still lack its events
	if err != nil {
		return err
	}
	path, contents, err := snapshot(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(path)) }() // the file is already gone if this node has installed a copy

	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}

	held, err := c.historyOf(ctx, before)
	if err != nil {
		return err
	}
	head, err := encodeHead(copyHead{
		Contents:  contents,
		Gaps:      joinGaps(slices.Concat(before.Gaps, c.opts.Gaps.List())),
		Size:      info.Size(),
		Retention: &before.Retention,
		Coverage:  before,
		History:   held,
	})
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
