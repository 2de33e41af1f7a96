package membership

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/hashicorp/memberlist"
)

// delegate implements the interfaces that memberlist calls. Most calls are made under memberlist's
// lock, so they must not block or call memberlist.
type delegate struct{ m *Membership }

var (
	_ memberlist.Delegate         = delegate{}
	_ memberlist.EventDelegate    = delegate{}
	_ memberlist.AliveDelegate    = delegate{}
	_ memberlist.ConflictDelegate = delegate{}
	_ memberlist.PingDelegate     = delegate{}
	_ memberlist.MergeDelegate    = delegate{}
)

var (
	errOtherID   = errors.New("its metadata belongs to another node")
	errAddress   = errors.New("its address is not valid for a node")
	errNameTaken = errors.New("another node has its name")
)

// NodeMeta implements [memberlist.Delegate].
func (d delegate) NodeMeta(int) []byte {
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	return d.m.encoded
}

// NotifyMsg receives a broadcast.
func (d delegate) NotifyMsg(b []byte) { d.m.received(b) }

// GetBroadcasts returns the broadcasts for the next packet.
func (d delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.m.outbox.queue.GetBroadcasts(overhead, limit)
}

// LocalState returns the data that is added to state syncs.
func (d delegate) LocalState(bool) []byte { return encodeSync(d.m.opts.NodeID, d.m.opts.Head()) }

// MergeRemoteState receives the data that a peer added to a state sync.
func (d delegate) MergeRemoteState(b []byte, _ bool) {
	id, h, err := decodeSync(b)
	if err != nil {
		d.m.logs.Warn("sync", "cannot read the catalog state announced by a peer; check that it runs a compatible version")
		return
	}
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	if r := d.m.table[id]; r != nil {
		r.contact = time.Now()
		d.m.setHead(r, h)
	}
}

// AckPayload returns the data that is added to probe responses.
func (d delegate) AckPayload() []byte { return encodeAck(d.m.opts.Head()) }

// NotifyPingComplete receives the round-trip time of a probe.
func (d delegate) NotifyPingComplete(n *memberlist.Node, rtt time.Duration, payload []byte) {
	now := time.Now()
	h, err := decodeAck(payload)

	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	r := d.m.table[n.Name]
	if r == nil {
		return
	}

	r.rtt = rtt
	r.contact = now
	wasSuspect := r.clearSuspicion()
	if wasSuspect && r.present {
		d.m.event(EventUpdated, r, now)
	}
	if err == nil {
		d.m.setHead(r, h)
	}
}

// NotifyAlive returns an error to reject a node.
func (d delegate) NotifyAlive(n *memberlist.Node) error {
	if n.Name == d.m.opts.NodeID {
		return nil // this node, or a conflict of addresses, which memberlist finds
	}
	err := d.admit(n)
	if err != nil {
		d.m.metrics.refused.Inc()
		d.m.logs.Warn("refused "+n.Name, "rejected a node", "peer", n.Name, "address", addressOf(n).String(), "err", err)
	}
	return err
}

func (d delegate) admit(n *memberlist.Node) error {
	meta, err := decodeMeta(n.Meta)
	if err != nil {
		return err
	}
	if meta.ID != n.Name {
		return fmt.Errorf("%w: id %q", errOtherID, meta.ID)
	}

	at := addressOf(n)
	isUnicast := at.IsValid() && !at.Addr().IsUnspecified() && !at.Addr().IsMulticast()
	if !isUnicast {
		return fmt.Errorf("%w: %x", errAddress, []byte(n.Addr))
	}

	if d.m.opts.Refuse != nil {
		if err := d.m.opts.Refuse(meta.clone()); err != nil {
			return err
		}
	}

	now := time.Now()
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	r := d.m.table[n.Name]
	if r != nil {
		wasSuspect := r.clearSuspicion()
		if wasSuspect && r.present {
			d.m.event(EventUpdated, r, now) // probably a response to the suspicion
		}
		if r.present && r.meta.Name == meta.Name {
			return nil
		}
	}

	// If two nodes claim a name, the member that is already present keeps it. Once the catalog has decided who owns the name,
	// Options.Refuse enforces that decision.
	id, taken := d.m.names[meta.Name]
	if taken && id != n.Name {
		return fmt.Errorf("%w: %q is the name of node %s; start one of them with another --name", errNameTaken, meta.Name, id)
	}
	return nil
}

// NotifyJoin is called when a node joins or returns.
func (d delegate) NotifyJoin(n *memberlist.Node) {
	meta, err := decodeMeta(n.Meta)
	if err != nil || meta.ID != n.Name {
		return // NotifyAlive refused it
	}

	now := time.Now()
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	r := d.m.table[n.Name]
	if r == nil {
		r = &record{meta: Meta{ID: n.Name}}
		d.m.table[n.Name] = r
	}

	if !r.present {
		d.m.present.Add(1)
	}
	if !r.present && !r.since.IsZero() {
		d.m.logs.Log(slog.LevelInfo, "back "+n.Name, "member is back", "peer", n.Name, "away", now.Sub(r.since).Round(time.Second))
	}

	d.setName(r, meta.Name)
	r.meta = meta
	r.addr = addressOf(n)
	r.present = true
	r.left = false
	r.since = now

	r.deathBy = ""
	r.deathSeen = time.Time{}
	r.tries = 0
	r.nextTry = time.Time{}
	r.clearSuspicion()

	d.m.event(EventJoined, r, now)
	d.m.setHead(r, meta.Head())
}

// setName updates the names of present members, before r changes. name is empty if the member is
// gone.
func (d delegate) setName(r *record, name string) {
	if d.m.names[r.meta.Name] == r.meta.ID {
		delete(d.m.names, r.meta.Name)
	}
	if name != "" {
		d.m.names[name] = r.meta.ID
	}
}

// NotifyUpdate is called when a node announces new metadata.
func (d delegate) NotifyUpdate(n *memberlist.Node) {
	meta, err := decodeMeta(n.Meta)
	if err != nil || meta.ID != n.Name {
		return
	}

	now := time.Now()
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	r := d.m.table[n.Name]
	if r == nil {
		return
	}

	was := r.meta
	d.setName(r, meta.Name)
	r.meta = meta
	r.addr = addressOf(n)
	stateChanged := (was.Flags^meta.Flags)&(FlagDraining|FlagLeaving) != 0
	if stateChanged {
		r.since = now
	}

	if meta.CatalogVersion > r.head.Version {
		d.m.setHead(r, meta.Head())
	}
	if !equalExceptHead(was, meta) {
		d.m.event(EventUpdated, r, now)
	}
}

// NotifyLeave is called for a node that died or left; memberlist doesn't distinguish these.
func (d delegate) NotifyLeave(n *memberlist.Node) {
	now := time.Now()
	d.m.mu.Lock()
	defer d.m.mu.Unlock()
	r := d.m.table[n.Name]
	if r == nil || !r.present {
		return
	}

	d.m.present.Add(-1)
	d.setName(r, "")
	r.present = false
	r.left = r.meta.Flags.Has(FlagLeaving)
	r.since = now
	if now.Sub(r.deathSeen) > observationFresh {
		r.deathBy = ""
	}
	r.clearSuspicion()

	d.m.event(EventGone, r, now)
}

// NotifyConflict is called if a node ID is announced at two addresses. memberlist keeps the known
// one until it is dead.
func (d delegate) NotifyConflict(existing, other *memberlist.Node) {
	if existing.Name == d.m.opts.NodeID {
		d.m.moved.Store(true)
	}
	d.m.logs.Warn("conflict "+existing.Name,
		"a node announces two addresses. If it has not just moved, a copy of its data directory is running; stop that one, and start it with an empty --data-dir",
		"peer", existing.Name, "address", addressOf(existing).String(), "other", addressOf(other).String())
}

// NotifyMerge is called with the members that a peer knows. A peer that knows this node at a previous address accepts the new
// address only after it has marked the old address as dead. Until then, this node keeps retrying.
func (d delegate) NotifyMerge(peers []*memberlist.Node) error {
	own := d.m.Address()
	for _, p := range peers {
		if p.Name == d.m.opts.NodeID && addressOf(p) != own {
			d.m.moved.Store(true)
		}
	}
	return nil
}

// equalExceptHead reports whether a and b are equal except for the catalog's state.
func equalExceptHead(a, b Meta) bool {
	a.CatalogVersion, a.Digest = b.CatalogVersion, b.Digest
	x, errA := a.encode()
	y, errB := b.encode()
	return errA == nil && errB == nil && string(x) == string(y)
}

// observationFresh is how long a report of a member's death stays valid. If memberlist declares the member dead within that time,
// the reporting node is shown as the observer. Further reports of the death within that time aren't forwarded.
const observationFresh = 30 * time.Second

// observation is a suspicion or death that a node observed. memberlist distributes these too, but
// doesn't report suspicions, nor the observer.
type observation struct {
	state State  // StateSuspect or StateDead
	id    string // of the observed node
	by    string // ID of the observer
}

// encode returns a byte for the state, the length of the first ID, and both IDs.
func (o observation) encode() []byte {
	b := make([]byte, 0, 2+len(o.id)+len(o.by))
	if o.state == StateDead {
		b = append(b, 1)
	} else {
		b = append(b, 0)
	}
	b = append(b, byte(len(o.id)))
	return append(append(b, o.id...), o.by...)
}

func decodeObservation(b []byte) (observation, error) {
	if len(b) < 3 || b[0] > 1 || b[1] == 0 || len(b) <= 2+int(b[1]) {
		return observation{}, errMessage
	}
	end := 2 + int(b[1])
	o := observation{StateSuspect, string(b[2:end]), string(b[end:])}
	if b[0] == 1 {
		o.state = StateDead
	}
	return o, nil
}

// observed stores and broadcasts an observation that this node has made about another node.
func (m *Membership) observed(state State, id string) {
	o := observation{state, id, m.opts.NodeID}
	if len(id) <= 255 && m.observe(o) {
		m.outbox.send(Message{Kind: kindObservation, Key: string(state) + id, Payload: o.encode()}) //nolint:errcheck // two ids fit
	}
}

// observe stores an observation and reports whether it is new.
func (m *Membership) observe(o observation) bool {
	if o.id == m.opts.NodeID {
		return false // memberlist refutes it
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.table[o.id]
	if r == nil {
		return false
	}

	now := time.Now()
	switch o.state {
	case StateSuspect:
		if !r.present || r.suspicious(now) {
			return false
		}
		r.suspect = now
		r.suspectUntil = now.Add(m.suspicionTime())
		r.suspectBy = o.by
		m.event(EventSuspect, r, now)
	case StateDead:
		alreadyKnown := r.deathBy != "" && now.Sub(r.deathSeen) < observationFresh
		if alreadyKnown {
			return false
		}
		r.deathBy = o.by
		r.deathSeen = now
	}
	return true
}

// suspicionTime returns the maximum duration of a suspicion: memberlist's timeout without any
// confirmation, and some time for the message to arrive.
func (m *Membership) suspicionTime() time.Duration {
	scale := max(1, math.Log10(float64(max(m.present.Load(), 1)))) // as memberlist does
	return time.Duration(suspicionMaxMult*suspicionMult*scale*float64(probeInterval)) + 5*time.Second
}
