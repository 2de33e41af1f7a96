package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/peers"
	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/store"
	"github.com/tallygate/tallygate/cluster/lib/loop"
	"github.com/tallygate/tallygate/node/datadir"
)

// The events in a spool keep the package IDs that they were recorded with. So a restore copies them into the store before it
// joins histories. It then empties the spool, because each new analytics node would read the events again, with the old IDs.

// spoolStallTimeout is how long reading the spool may make no progress before the restore fails.
const spoolStallTimeout = time.Minute

// stageSpool adds the events of the spool that the staged store lacks.
func (r *run) stageSpool(ctx context.Context) (err error) {
	dir := filepath.Join(r.Dir, spoolFolder)
	if !spool.HasStream(dir) {
		return nil
	}
	node, err := datadir.NodeID(r.Dir)
	if err != nil {
		return err
	}

	from, err := spool.OpenToRead(ctx, dir, node)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, from.Close(ctx)) }()

	to, err := store.Open(r.storeIn(r.staged))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close(context.WithoutCancel(ctx))) }()

	r.gaps, err = readToEnd(ctx, node, from, to)
	if len(r.gaps) > 0 {
		r.noteHistory("some events of this node are neither in its database nor in its spool; if another backup has them, restore that with --statistics-only")
	}
	r.spoolIsStaged = err == nil
	return err
}

// readToEnd stores the unread messages of a node's spool. It returns the ranges of unread messages that the spool no longer contained.
func readToEnd(ctx context.Context, node string, from *spool.Spool, to *store.Store) (gaps []ingest.Gap, err error) {
	writer := ingest.NewWriter(to, nil)
	reader := ingest.New(ingest.Options{
		Node:    node,
		Stream:  spool.StreamName(node),
		Connect: func() (*nats.Conn, error) { return from.Connect("restore") },
		Writer:  writer,
		Gap: func(gap ingest.Gap) error {
			gaps = append(gaps, gap)
			return nil
		},
	})

	// Both Serve methods return only the context's error.
	ctx, stop := context.WithCancel(ctx)
	var serving sync.WaitGroup
	serving.Go(func() { _ = writer.Serve(ctx) })
	serving.Go(func() { _ = reader.Serve(ctx) })

	err = awaitSequence(ctx, reader, from.Status().Last)
	stop()
	serving.Wait()
	return gaps, err
}

// awaitSequence waits until a reader has stored the message with the sequence number last.
func awaitSequence(ctx context.Context, reader *ingest.Reader, last uint64) error {
	var reached uint64
	since := time.Now()
	for range loop.NowAndEvery(ctx, 20*time.Millisecond) {
		s := reader.Status()
		switch {
		case s.Sequence >= last:
			return nil
		case s.Sequence > reached:
			reached, since = s.Sequence, time.Now()
		case time.Since(since) > spoolStallTimeout:
			return fmt.Errorf("stopped after message %d of %d: %s", reached, last, cmp.Or(s.Error, "no response"))
		}
	}
	return ctx.Err()
}

// recordGaps saves the gaps that were found in the spool. It must run before the staged store is installed, because that store
// has already moved past the missing messages.
func (r *run) recordGaps() error {
	if len(r.gaps) == 0 {
		return nil
	}

	gaps, err := peers.OpenGaps(filepath.Join(r.storeDir, peers.GapsFile))
	if err != nil {
		return err
	}
	for _, gap := range r.gaps {
		if err := gaps.Add(gap); err != nil {
			return err
		}
	}
	return nil
}

// discardSpool empties the spool if all its events were copied into the installed store.
func (r *run) discardSpool() error {
	if !r.spoolIsStaged {
		return nil
	}

	r.noteHistory("emptied the spool, which had a second copy of this node's recent events; make a new backup once the node runs")
	return spool.Discard(filepath.Join(r.Dir, spoolFolder))
}
