package peers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/tallygate/tallygate/analytics/retention"
	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// ErrNoStore is returned by [Backup.OpenCopy] if there is no store to ask.
var ErrNoStore = errors.New("no analytics node answers")

// Copy is a snapshot of a store, as it arrives. Reading fails if it is cut short.
type Copy struct {
	status.CopyInfo
	io.ReadCloser
}

// Backup records which events a backup must contain: all events that the reachable nodes had when the backup began.
type Backup struct {
	sources  []copySource // sorted by completeness, then by longest retention, then by distance
	nodes    []Peer
	stored   []Coverage // the coverage of each store that answered
	recorded Recorded

	retentions map[string]time.Duration // each node's retention in force, by node ID, if known
}

// copySource is a store that can be copied.
type copySource struct {
	id, node string // the node's ID and name
	own      bool
	lacks    func() Lack // what the store is known to lack, without asking it
	coverage func(ctx context.Context) (Coverage, error)
	serve    func(ctx context.Context, w io.Writer) error
}

// BeginBackup notes which events the stores and streams contain at this moment. The [CatchUp] is nil on a node without a store.
func (m *Manager) BeginBackup(ctx context.Context, own *CatchUp, caller Caller) *Backup {
	m.awaitContact(ctx)
	b := &Backup{nodes: m.opts.Peers.Nodes(), retentions: m.opts.Owner.Retentions()}

	if own != nil {
		b.retentions[m.opts.Self] = m.opts.Retention.InForce()
		b.sources = append(b.sources, own.source(labelOf(b.nodes, m.opts.Self)))
		if ours, err := own.Coverage(ctx); err == nil { // on an error, copying this store fails later and reports the cause
			b.stored = append(b.stored, ours)
		}
	}
	for _, p := range Nearest(b.nodes, m.opts.Self) {
		b.sources = append(b.sources, remoteSource(p, m.opts.Peers, caller))
	}

	// Ask the stores before the streams, so that no noted store is ahead of the noted streams.
	for _, other := range Survey(ctx, caller, b.nodes, m.opts.Self) {
		b.stored = append(b.stored, other.Coverage)
		b.retentions[other.ID] = other.Retention
	}
	b.recorded = m.Recorded(ctx)

	slices.SortStableFunc(b.sources, func(x, y copySource) int {
		return cmp.Or(trueFirst(!x.lacks().Any(), !y.lacks().Any()), b.longerFirst(x, y))
	})
	return b
}

func (b *Backup) longerFirst(x, y copySource) int {
	return trueFirst(b.keepsLonger(x.id, y.id), b.keepsLonger(y.id, x.id))
}

// keepsLonger reports whether one node is known to have a longer retention than another.
func (b *Backup) keepsLonger(node, other string) bool {
	kept, isKnown := b.retentions[node]
	return isKnown && retention.IsLonger(kept, b.retentions[other])
}

func (c *CatchUp) source(name string) copySource {
	return copySource{
		id:       c.opts.Self,
		node:     name,
		own:      true,
		lacks:    c.Lacks,
		coverage: c.awaitedCoverage,
		serve: func(ctx context.Context, w io.Writer) error {
			return c.sendCopy(ctx, w, c.opts.Store.SnapshotWithFiles)
		},
	}
}

func remoteSource(p Peer, peers Peers, caller Caller) copySource {
	return copySource{
		id:   p.ID,
		node: p.label(),
		lacks: func() Lack {
			latest, _ := findPeer(peers.Nodes(), p.ID)
			return latest.Announced()
		},
		coverage: func(ctx context.Context) (Coverage, error) {
			ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
			defer cancel()
			return ask[Coverage](ctx, caller, p.ID, PathPositions, positionsRequest{Waits: true}, io.Discard)
		},
		serve: func(ctx context.Context, w io.Writer) error {
			_, err := ask[struct{}](ctx, caller, p.ID, PathCopy, copyRequest{Backup: true, CarriesFiles: true}, w)
			return err
		},
	}
}

// OpenCopy returns a copy of the best store that contains all required events. If an earlier backup is given, its events are
// required too. If no store is complete, the copy's Shortfall describes what is missing.
func (b *Backup) OpenCopy(ctx context.Context, earlier *status.EarlierBackup) (*Copy, error) {
	if len(b.sources) == 0 {
		return nil, ErrNoStore
	}

	var errs []error
	var incomplete []copySource
	for _, source := range b.sources {
		if b.await(ctx, source).Any() || b.isOutlasted(source) {
			incomplete = append(incomplete, source)
			continue
		}

		copied, err := b.copyOf(ctx, source, earlier, "")
		switch {
		case err != nil:
			errs = append(errs, err)
		case copied.Lacks != "" && len(b.sources) > 1: // making the copy has revealed a damaged file or lost events
			_ = copied.Close() // closing a pipe can't fail
			incomplete = append(incomplete, source)
		default:
			return copied, nil
		}
	}

	for _, source := range b.fullestFirst(ctx, incomplete) {
		lacks := b.compare(ctx, source).String()
		if lacks != "" && len(errs) > 0 {
			lacks += ", and " + errs[0].Error()
		}

		copied, err := b.copyOf(ctx, source, earlier, lacks)
		if err == nil {
			return copied, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// isOutlasted reports whether another running node has a longer retention than source. If so, source may have only totals for days
// whose rows the other node keeps.
func (b *Backup) isOutlasted(source copySource) bool {
	return slices.ContainsFunc(b.sources, func(other copySource) bool { return b.keepsLonger(other.id, source.id) })
}

// fullestFirst sorts incomplete stores: stores that lack nothing but month files come first, and then the longest retention wins.
// A store with a missing month file is assumed to keep more old events than a store with a shorter retention.
func (b *Backup) fullestFirst(ctx context.Context, sources []copySource) []copySource {
	isUpToDate := map[string]bool{}
	for _, source := range sources {
		isUpToDate[source.id] = !b.compare(ctx, source).WithoutFiles().Any()
	}

	slices.SortStableFunc(sources, func(x, y copySource) int {
		return cmp.Or(trueFirst(isUpToDate[x.id], isUpToDate[y.id]), b.longerFirst(x, y))
	})
	return sources
}

// AwaitArchived waits for this node's store to catch up, and returns what its archive will still lack. The node must have a store.
func (b *Backup) AwaitArchived(ctx context.Context) status.Shortfall {
	own := slices.IndexFunc(b.sources, func(s copySource) bool { return s.own })
	lack, _ := Await(ctx, SettleTime, func() (Lack, error) {
		return b.compare(ctx, b.sources[own]).WithoutFiles(), nil // the archive keeps its own copies of lost month files
	})
	return b.shortfall(lack.String())
}

// await waits until a store contains all required events or stops making progress. It returns what is still missing.
func (b *Backup) await(ctx context.Context, source copySource) Lack {
	lack, _ := Await(ctx, SettleTime, func() (Lack, error) { return b.compare(ctx, source), nil })
	return lack
}

// compare returns which of the required events a store lacks.
func (b *Backup) compare(ctx context.Context, source copySource) Lack {
	has, err := source.coverage(ctx)
	if err != nil {
		return Lack{Unknown: "an unknown number of events (" + err.Error() + ")"}
	}

	lack := b.recorded.Lack(has)
	if len(lack.Unread) > 0 {
		return lack
	}
	for _, other := range b.stored {
		missing := has.missing(other)
		if len(missing) > 0 {
			lack.Gaps = "events of node " + labelOf(b.nodes, missing[0].Node) + " that another analytics node has"
		}
	}
	return lack
}

func (b *Backup) shortfall(lacks string) status.Shortfall {
	s := status.Shortfall{Lacks: lacks}
	for _, node := range b.recorded.Away {
		s.Away = append(s.Away, labelOf(b.nodes, node))
	}
	slices.Sort(s.Away)
	return s
}

// copyOf opens a copy of a store. If the store is busy sending another copy, copyOf waits for its turn.
func (b *Backup) copyOf(ctx context.Context, source copySource, earlier *status.EarlierBackup, lacks string) (*Copy, error) {
	copied, err := source.open(ctx, earlier)
	if err != nil && !source.own && loop.Sleep(ctx, pollInterval) == nil { // retry once, because connections break while nodes join
		copied, err = source.open(ctx, earlier)
	}
	for isCopying(err) && loop.Sleep(ctx, pollInterval) == nil {
		copied, err = source.open(ctx, earlier)
	}
	if err != nil {
		return nil, fmt.Errorf("node %s can't copy them: %w", source.node, err)
	}

	copied.Shortfall = b.shortfall(cmp.Or(lacks, copied.Lacks))
	for _, p := range b.nodes {
		switch {
		case p.gone() || !b.keepsLonger(p.ID, source.id):
		case p.Alive: // its store may be damaged, so this backup mustn't replace earlier backups that could repair it
			copied.Lacks = cmp.Or(copied.Lacks, "the old events of node "+p.label()+", which keeps them longer but has no complete copy")
		default:
			copied.Longer = append(copied.Longer, p.label())
		}
	}
	return copied, nil
}

// open requests a copy of the store, and returns once the copy's header has arrived.
func (s copySource) open(ctx context.Context, earlier *status.EarlierBackup) (*Copy, error) {
	copied, w := io.Pipe()
	go func() { w.CloseWithError(s.serve(ctx, w)) }() // ends when copied is closed

	var head copyHead
	if err := readHead(copied, &head); err != nil {
		return nil, errors.Join(err, copied.Close())
	}

	lacks, err := head.lostHistory(earlier)
	if err != nil {
		return nil, errors.Join(err, copied.Close())
	}
	if head.Contents.Partial {
		lacks = cmp.Or(lacks, lacksFiles)
	}

	info := status.CopyInfo{
		Contents:  head.Contents,
		Bytes:     head.Size,
		Node:      s.node,
		Lacks:     lacks,
		Retention: head.Retention,
		History:   head.History,
	}
	return &Copy{CopyInfo: info, ReadCloser: copied}, nil
}
