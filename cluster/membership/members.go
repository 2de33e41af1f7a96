package membership

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"
)

// State is the state of a member as seen by a node.
type State string

// The states of members.
const (
	StateAlive    State = "alive"
	StateSuspect  State = "suspect"  // doesn't respond; may still recover
	StateDraining State = "draining" // alive, but gets no new traffic
	StateLeft     State = "left"     // announced that it leaves
	StateDead     State = "dead"     // doesn't respond any more
)

// Present reports whether the state is alive, draining or suspect.
func (s State) Present() bool { return s != StateLeft && s != StateDead }

// Member is a node as seen by this node.
type Member struct {
	Meta // the latest; CatalogVersion and Digest also come from probes and state syncs

	Address netip.AddrPort // of its gossip
	State   State
	Since   time.Time // of the state

	RTT         time.Duration // of the latest direct probe from this node, or 0
	LastContact time.Time     // when it last responded to a probe or state sync of this node, or zero

	// SeenBy is the ID of the node that observed that the member is suspect or dead. It is empty if
	// that is unknown, and in other states.
	SeenBy string

	Self bool // this node
}

// EventKind is the kind of an event.
type EventKind string

// The kinds of events.
const (
	EventJoined  EventKind = "joined"  // joined or returned
	EventUpdated EventKind = "updated" // its metadata changed
	EventSuspect EventKind = "suspect" // doesn't respond
	EventGone    EventKind = "gone"    // dead or left: see Member.State
)

// Event is a change of a member, and the member after it.
type Event struct {
	Kind   EventKind
	Member Member
}

// maxRemembered limits the number of dead and left members that are listed.
const maxRemembered = 4096

// record is the state of one member. Membership.mu guards it.
type record struct {
	meta Meta
	addr netip.AddrPort
	head Head // the latest

	present bool // memberlist considers it alive or suspect
	left    bool // it announced that it leaves
	since   time.Time

	suspect, suspectUntil time.Time // zero: not suspect
	suspectBy             string

	deathBy   string // the node that observed its death
	deathSeen time.Time

	rtt     time.Duration
	contact time.Time

	tries   int // attempts to reach it since it is gone
	nextTry time.Time
}

func (r *record) suspicious(now time.Time) bool {
	return r.present && !r.suspect.IsZero() && now.Before(r.suspectUntil)
}

func (r *record) clearSuspicion() bool {
	was := !r.suspect.IsZero()
	r.suspect, r.suspectUntil, r.suspectBy = time.Time{}, time.Time{}, ""
	return was
}

// member returns the record as a Member.
func (r *record) member(self string, now time.Time) Member {
	mem := Member{
		Meta: r.meta.clone(), Address: r.addr, Since: r.since,
		RTT: r.rtt, LastContact: r.contact, Self: r.meta.ID == self,
	}
	mem.CatalogVersion, mem.Digest = r.head.Version, r.head.Digest

	switch {
	case !r.present && r.left:
		mem.State = StateLeft
	case !r.present:
		mem.State = StateDead
		mem.SeenBy = r.deathBy
	case r.suspicious(now):
		mem.State = StateSuspect
		mem.Since = r.suspect
		mem.SeenBy = r.suspectBy
	case r.meta.Flags&(FlagDraining|FlagLeaving) != 0:
		mem.State = StateDraining
	default:
		mem.State = StateAlive
	}
	return mem
}

// Members returns all known nodes, including this one and those that left or died recently, sorted
// by name and ID.
func (m *Membership) Members() []Member {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.forgetOld(now)
	out := make([]Member, 0, len(m.table))
	for _, r := range m.table {
		out = append(out, m.show(r, now))
	}
	slices.SortFunc(out, func(a, b Member) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return out
}

// Member returns the member with a node ID.
func (m *Membership) Member(id string) (Member, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.table[id]
	if r == nil {
		return Member{}, false
	}
	return m.show(r, time.Now()), true
}

// show returns the record as a Member. It updates the record of this node first.
func (m *Membership) show(r *record, now time.Time) Member {
	if r.meta.ID == m.opts.NodeID {
		r.meta, r.contact, r.head = m.meta, now, m.opts.Head()
	}
	return r.member(m.opts.NodeID, now)
}

// forgetOld deletes members that left or died long ago.
func (m *Membership) forgetOld(now time.Time) {
	gone := 0
	maps.DeleteFunc(m.table, func(_ string, r *record) bool {
		if r.present {
			return false
		}
		gone++
		return now.Sub(r.since) > remember || gone > maxRemembered
	})
}

// Forget removes a member that is gone, so that it is no longer listed or retried.
func (m *Membership) Forget(id string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if r := m.table[id]; r != nil && !r.present {
		delete(m.table, id)
	}
}

// setHead stores the catalog state that a peer announced.
func (m *Membership) setHead(r *record, h Head) {
	if h == (Head{}) || h == r.head {
		return
	}
	r.head = h
	if m.opts.OnHead != nil && r.meta.ID != m.opts.NodeID {
		m.heads[r.meta.ID] = h
		m.events.wake()
	}
}

// event queues an event.
func (m *Membership) event(kind EventKind, r *record, now time.Time) {
	if m.opts.Events != nil && !m.events.put(Event{kind, m.show(r, now)}) {
		m.metrics.eventsDropped.Inc()
	}
}

// addressOf returns the address of a memberlist node.
func addressOf(n *memberlist.Node) netip.AddrPort {
	ip, _ := netip.AddrFromSlice(n.Addr)
	return netip.AddrPortFrom(ip.Unmap(), n.Port)
}
