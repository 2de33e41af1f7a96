package peers

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// ErrNoStore is returned by [OpenCopy] if there is no store to ask.
var ErrNoStore = errors.New("no analytics node answers")

// Copy is the database file of a snapshot, as it arrives. Reading fails if it is cut short.
type Copy struct {
	status.CopyInfo
	io.ReadCloser
}

// copySource is a store that can be copied.
type copySource struct {
	node, lacks string
	serve       func(ctx context.Context, w io.Writer) error
}

// OpenCopy returns the copy that analytics nodes make for each other, of the nearest store that can make one.
// Complete stores come first. own is nil on a node without a store.
func OpenCopy(ctx context.Context, own *CatchUp, caller Caller, nodes []Peer, self string) (*Copy, error) {
	var errs []error
	for _, source := range copySources(own, caller, nodes, self) {
		copied, err := source.open(ctx)
		for isCopying(err) && loop.Sleep(ctx, pollInterval) == nil {
			copied, err = source.open(ctx)
		}
		if err == nil {
			return copied, nil
		}
		errs = append(errs, fmt.Errorf("node %s can't copy them: %w", source.node, err))
	}

	if len(errs) == 0 {
		return nil, ErrNoStore
	}
	return nil, errors.Join(errs...)
}

// copySources returns the stores in the order in which [OpenCopy] tries them.
func copySources(own *CatchUp, caller Caller, nodes []Peer, self string) []copySource {
	var complete, incomplete []copySource
	add := func(s copySource) {
		if s.lacks == "" {
			complete = append(complete, s)
		} else {
			incomplete = append(incomplete, s)
		}
	}

	if own != nil {
		name := self
		if p, ok := findPeer(nodes, self); ok {
			name = p.label()
		}
		add(copySource{
			node:  name,
			lacks: own.Lacks(),
			serve: func(ctx context.Context, w io.Writer) error {
				return own.sendCopy(ctx, w, own.opts.Store.SnapshotOfReadable)
			},
		})
	}

	for _, p := range Nearest(nodes, self) {
		source := copySource{
			node: p.label(),
			serve: func(ctx context.Context, w io.Writer) error {
				_, err := ask[struct{}](ctx, caller, p.ID, PathCopy, nil, w)
				return err
			},
		}
		if p.Incomplete {
			source.lacks = "events that it has yet to get from other nodes"
		}
		add(source)
	}
	return append(complete, incomplete...)
}

// open waits until the store has made its copy.
func (s copySource) open(ctx context.Context) (*Copy, error) {
	copied, w := io.Pipe()
	go func() { w.CloseWithError(s.serve(ctx, w)) }() // ends when copied is closed

	var head copyHead
	if err := readHead(copied, &head); err != nil {
		return nil, errors.Join(err, copied.Close())
	}

	info := status.CopyInfo{
		Contents: head.Contents,
		Bytes:    head.Size,
		Node:     s.node,
		Lacks:    s.lacks,
	}
	return &Copy{CopyInfo: info, ReadCloser: copied}, nil
}
