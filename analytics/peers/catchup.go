package peers

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/tallygate/tallygate/analytics/ingest"
	"github.com/tallygate/tallygate/analytics/store"
)

// CatchUpStatus describes what the store lacks, and what is done about it.
type CatchUpStatus struct {
	Gaps    int       `json:"gaps"`              // parts of streams that were skipped
	From    string    `json:"from,omitempty"`    // the node whose database is being copied
	Copied  time.Time `json:"copied,omitzero"`   // time of the last copy
	Problem string    `json:"problem,omitempty"` // why missing events can't be copied
	Lacks   string    `json:"lacks,omitempty"`   // events that other nodes have, or may have, and this store doesn't
}

// CatchUpOptions configure a [CatchUp].
type CatchUpOptions struct {
	Self    string
	Peers   Peers
	Caller  Caller
	Store   *store.Store
	Gaps    *Gaps
	Manager *Manager // paused while a copy replaces the store
	// Announce tells the other nodes whether this store is complete. If nil, no node is
	// notified.
	Announce func(complete bool)
	Logger   *slog.Logger
}

// CatchUp copies events that this node's store lacks. A node that is new, or was down for longer than
// streams keep messages, lacks rows that no stream has. It copies the whole database of another
// analytics node, with rows and positions from the same moment, and continues reading the streams
// from there. It does so only if the other store has everything that this one has, or can still read
// it. The copy is one file, which is used only after it is complete and verified.
type CatchUp struct {
	opts CatchUpOptions
	log  *slog.Logger

	mu      sync.Mutex // guards the fields below
	status  CatchUpStatus
	unknown map[string]time.Time // nodes that only others have events of, by the time when that was first seen
	longer  map[string]bool      // see KeptLonger

	copies chan struct{} // capacity 1; held while another node copies this store
	queued bool          // used by Serve: waiting for the copy of another node, which was logged
}

// codeCopying is returned while another node copies the store.
const codeCopying = "copying"

// NewCatchUp returns a service. Serve its [CatchUp.Handlers] to other nodes.
func NewCatchUp(o CatchUpOptions) *CatchUp {
	c := &CatchUp{
		opts: o, log: o.Logger.With("component", "catch-up"),
		unknown: map[string]time.Time{}, longer: map[string]bool{}, copies: make(chan struct{}, 1),
	}
	if positions, err := o.Store.Positions(context.Background()); err == nil && len(positions) == 0 {
		c.setLacks("events recorded before this node started storing events")
	}
	return c
}

func (c *CatchUp) setLacks(lacks string) {
	if err := c.opts.Gaps.SetLacks(lacks); err != nil {
		c.log.Warn("cannot save whether the store is complete", "err", err)
	}
}

// Lacks describes events that other nodes have, or may have, and this store doesn't.
func (c *CatchUp) Lacks() string {
	if c.opts.Store.Partial() {
		return "files of old events"
	}
	if !slices.ContainsFunc(c.opts.Peers.Nodes(), func(p Peer) bool { return p.ID != c.opts.Self && !p.gone() }) {
		return ""
	}
	if c.opts.Store.Err() != nil {
		return "all events, because the database can't be read"
	}
	return c.opts.Gaps.Lacks()
}

func (c *CatchUp) String() string { return "catch-up" }

// Status returns the current state.
func (c *CatchUp) Status() CatchUpStatus {
	c.mu.Lock()
	defer c.mu.Unlock()
	st := c.status
	st.Gaps, st.Lacks = len(c.opts.Gaps.List()), c.Lacks()
	return st
}

func (c *CatchUp) update(f func(*CatchUpStatus)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(&c.status)
}

const (
	unknownFor = 30 * time.Second // how long an unknown node counts as new, and not as removed
	maxCopy    = 6 * time.Hour
)

// Serve checks periodically until ctx ends.
func (c *CatchUp) Serve(ctx context.Context) error {
	for {
		select {
		case <-time.After(pollInterval): // also after a start, for the streams to be opened
			c.copyFromPeer(ctx)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// copyFromPeer asks the other analytics nodes what they have, and copies from the first suitable
// one.
func (c *CatchUp) copyFromPeer(ctx context.Context) {
	nodes := c.opts.Peers.Nodes()
	if !slices.ContainsFunc(nodes, func(p Peer) bool { return p.ID == c.opts.Self }) {
		return // this node hasn't joined its cluster yet
	}
	defer c.announce()
	problem, lacks, waiting := "", "", false
	// The store is complete if a complete one, or no other one, has more events. A missing node that
	// never announced an address may store events, too.
	complete, unsure := false, slices.ContainsFunc(nodes, func(p Peer) bool {
		return p.ID != c.opts.Self && !p.gone() && !p.Alive && (p.Analytics || p.NATSAddress == "")
	})
	others, all := c.survey(ctx, nodes)
	unsure = unsure || !all
	for _, p := range others {
		theirs := p.Coverage
		result, reason, err := c.compareWith(ctx, theirs, c.opts.Manager.Streams())
		if errors.Is(err, store.ErrUnavailable) {
			return // the store reports the error
		}
		if err != nil {
			c.log.Warn("cannot read this node's positions", "err", err)
			return
		}
		switch result {
		case nothingLacking:
			complete = complete || p.Complete
		case notYetKnown:
			waiting = true
		case neitherHasAll:
			lacks = reason
			problem = fmt.Sprintf("node %s has the missing events, but doesn't have others: %s", p.ID, reason)
		case helps:
			lacks = reason
			c.setLacks(lacks)
			c.announce() // the copy may take hours
			if c.prefers(others, theirs) {
				continue
			}
			if !c.queued {
				c.log.Info("events are missing that are no longer in any stream; copying the database of another node", "peer", p.ID, "detail", reason)
			}
			c.update(func(s *CatchUpStatus) { s.From = p.ID })
			err := c.copyFrom(ctx, p.ID)
			c.update(func(s *CatchUpStatus) { s.From = "" })
			if err == nil {
				c.queued = false
				c.update(func(s *CatchUpStatus) { s.Copied, s.Problem = time.Now(), "" })
				return
			}
			if f := (*Failure)(nil); errors.As(err, &f) && f.Code == codeCopying {
				if !c.queued {
					c.log.Info("another node is already copying that database; waiting", "peer", p.ID)
				}
				c.queued = true
				continue
			}
			c.queued = false
			c.log.Error("cannot copy the database of another node; retrying", "peer", p.ID, "err", err)
			problem = err.Error()
		}
	}
	if lacks != "" || !waiting && (complete || !unsure) {
		c.setLacks(lacks)
	}
	c.update(func(s *CatchUpStatus) {
		if problem != "" && s.Problem != problem {
			c.log.Warn("events are missing, and no node has a complete copy", "detail", problem)
		}
		s.Problem = problem
	})
}

// otherStore is the store of another node.
type otherStore struct {
	Peer
	Coverage
}

// survey asks the other analytics nodes what they have, nearest first. all is false if one didn't answer.
func (c *CatchUp) survey(ctx context.Context, nodes []Peer) (list []otherStore, all bool) {
	all = true
	for _, p := range Nearest(nodes, c.opts.Self) {
		theirs, err := c.coverageOf(ctx, p.ID)
		if err != nil {
			all = false
			c.log.Debug("cannot get the read positions of an analytics node", "peer", p.ID, "err", err)
			continue
		}
		list = append(list, otherStore{p, theirs})
		c.mu.Lock()
		c.longer[p.ID] = theirs.keepsLonger(Coverage{DeletesUntil: c.opts.Store.DeletesUntil(time.Now())})
		c.mu.Unlock()
	}
	return list, all
}

// prefers reports whether both this store and a complete one keep rows longer than a candidate for a copy.
func (c *CatchUp) prefers(others []otherStore, candidate Coverage) bool {
	return Coverage{DeletesUntil: c.opts.Store.DeletesUntil(time.Now())}.keepsLonger(candidate) &&
		slices.ContainsFunc(others, func(o otherStore) bool { return o.Complete && o.keepsLonger(candidate) })
}

// KeptLonger reports whether a node kept rows longer than this store, when it last answered.
func (c *CatchUp) KeptLonger(node string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.longer[node]
}

func (c *CatchUp) announce() {
	if c.opts.Announce != nil {
		c.opts.Announce(c.Lacks() == "")
	}
}

// CopiedElsewhere reports whether another node has a complete store, has stored the streams up to some positions, and
// keeps rows as long as this one. It asks that node, which may have called its store complete while this one was down.
// What is only in a stream doesn't count: its node may be lost.
func (c *CatchUp) CopiedElsewhere(ctx context.Context, upTo []store.Position) bool {
	return slices.ContainsFunc(Nearest(c.opts.Peers.Nodes(), c.opts.Self), func(p Peer) bool {
		if !p.Complete {
			return false
		}
		theirs, err := c.coverageOf(ctx, p.ID)
		if err != nil || slices.ContainsFunc(upTo, func(at store.Position) bool { return position(theirs, at.Node, "") < at.Sequence }) {
			return false
		}
		ours, err := c.ownCoverage(ctx, theirs)
		if err != nil {
			return errors.Is(err, store.ErrUnavailable) // nothing can be copied from here anyway
		}
		result, _ := c.compare(theirs, ours, c.opts.Manager.Streams())
		return result == nothingLacking && !ours.outlasts(theirs)
	})
}

func (c *CatchUp) coverageOf(ctx context.Context, node string) (Coverage, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return ask[Coverage](ctx, c.opts.Caller, node, PathPositions, nil, io.Discard)
}

// Coverage returns which events this node's store has.
func (c *CatchUp) Coverage(ctx context.Context) (Coverage, error) {
	positions, err := c.opts.Store.Positions(ctx)
	return Coverage{Positions: positions, Gaps: c.opts.Gaps.List(), Partial: c.opts.Store.Partial(), DeletesUntil: c.opts.Store.DeletesUntil(time.Now())}, err
}

// ownCoverage is Coverage with KeptSince, which costs a query. That is only needed if the other store deletes more.
func (c *CatchUp) ownCoverage(ctx context.Context, other Coverage) (Coverage, error) {
	ours, err := c.Coverage(ctx)
	if err == nil && other.DeletesUntil.After(ours.DeletesUntil) {
		ours.KeptSince, err = c.opts.Store.KeptSince(ctx, time.Now())
	}
	return ours, err
}

func (c *CatchUp) compareWith(ctx context.Context, theirs Coverage, open []ingest.Status) (comparison, string, error) {
	ours, err := c.ownCoverage(ctx, theirs)
	if err != nil {
		return 0, "", err
	}
	result, reason := c.compare(ours, theirs, open)
	return result, reason, nil
}

// compare calls [compare] with what this node knows about the streams and their nodes.
func (c *CatchUp) compare(ours, theirs Coverage, open []ingest.Status) (comparison, string) {
	streams := map[string]ingest.Status{}
	for _, s := range open {
		streams[s.Node] = s
	}
	gone := map[string]bool{}
	for _, p := range c.opts.Peers.Nodes() {
		gone[p.ID] = !p.readable()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return compare(ours, theirs, streams, func(node string) bool {
		if left, known := gone[node]; known {
			return left
		}
		first, seen := c.unknown[node]
		if !seen {
			c.unknown[node] = time.Now()
			return false
		}
		return time.Since(first) > unknownFor
	})
}

// copyHead comes before the file.
type copyHead struct {
	Contents store.Contents `json:"contents"`
	Gaps     []ingest.Gap   `json:"gaps"`
	Size     int64          `json:"size"`
}

// copyFrom replaces our store with a copy of another node's.
func (c *CatchUp) copyFrom(ctx context.Context, node string) error {
	ctx, cancel := context.WithTimeout(ctx, maxCopy)
	defer cancel()
	start := time.Now()
	receiving, done := c.opts.Store.Disposable(ctx)
	defer done()
	copied, w := io.Pipe()
	defer func() { _ = copied.Close() }()
	go func() {
		_, err := ask[struct{}](receiving, c.opts.Caller, node, PathCopy, nil, w)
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
	theirs := Coverage{Positions: positions, Gaps: head.Gaps} // its retention was compared before
	// Stop the readers first, so that positions no longer change. They will report their new
	// positions to the owners of the streams afterwards.
	resume, err := c.opts.Manager.Pause(ctx)
	if err != nil {
		return err
	}
	defer resume()
	result, _, err := c.compareWith(ctx, theirs, c.opts.Manager.PresentStreams(ctx))
	if err != nil {
		return err
	}
	if result != helps {
		return errors.New("the copy became outdated while it was made")
	}
	// Save the gaps of both first: if the process ends in between, that causes another copy at worst.
	gaps := c.opts.Gaps.List()
	if err := c.opts.Gaps.Set(append(slices.Clone(gaps), head.Gaps...)); err != nil {
		return err
	}
	if err := c.opts.Store.Restore(ctx, path, func() error { return ctx.Err() }); err != nil {
		return err
	}
	if err := c.opts.Gaps.Set(head.Gaps); err != nil {
		return err
	}
	c.log.Info("copied the database of another node", "peer", node, "rows", head.Contents.Rows, "bytes", head.Size, "elapsed", time.Since(start))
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
		PathCopy: handle(func(ctx context.Context, _ struct{}, w io.Writer) (any, error) {
			select {
			case c.copies <- struct{}{}:
				defer func() { <-c.copies }()
			default:
				return nil, &Failure{Code: codeCopying, Message: "sending a copy of the database to another node"}
			}
			return nil, c.serve(ctx, w)
		}),
	}
}

func (c *CatchUp) serve(ctx context.Context, w io.Writer) (err error) {
	path, contents, err := c.opts.Store.Snapshot(ctx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(path)) }()
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	head, err := encodeHead(copyHead{contents, c.opts.Gaps.List(), info.Size()})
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
