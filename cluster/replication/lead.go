package replication

import (
	"strconv"
	"time"

	"golang.org/x/time/rate"
)

const (
	// gossipBurst and gossipEvery limit what the leader gossips, in packets. memberlist sends
	// about one packet per 100 ms, and each message two or three times, so more would only queue
	// up on every node. Beyond the limit, only the newest version is announced, and nodes fetch
	// the changes.
	gossipBurst = 2
	gossipEvery = 200 * time.Millisecond
	// headEvery is the minimum time between announcements. A later one replaces an earlier one in
	// every node's queue.
	headEvery = 100 * time.Millisecond
	// repeatAfter is when the newest version is announced again, for nodes that missed it.
	repeatAfter = time.Second
)

// Gossip sends small messages to all members, without a guarantee. Its methods must not block.
type Gossip interface {
	// MaxBroadcast is the maximum size of a key and a message together.
	MaxBroadcast() int
	// Broadcast queues a message. It replaces a queued one with the same key. b isn't modified
	// afterwards.
	Broadcast(key string, b []byte) error
}

// leader gossips changes while this node is the leader. It belongs to one run of Serve.
type leader struct {
	replica   *Replica
	budget    *rate.Limiter // in bytes
	gossiped  uint64        // the newest version that was gossiped, or zero if this node isn't the leader
	head      *Delta
	announced time.Time
	late      bool // nodes may not know the newest version, so it must be announced soon
	announce  alarm
}

func newLeader(r *Replica) *leader {
	l := &leader{replica: r}
	if r.opts.Gossip != nil {
		packet := r.opts.Gossip.MaxBroadcast()
		l.budget = rate.NewLimiter(rate.Limit(float64(packet)/gossipEvery.Seconds()), gossipBurst*packet)
	}
	return l
}

// gossip sends what was committed since the last call. A new leader announces the newest version, because its predecessor may
// have stopped before announcing that version.
func (l *leader) gossip() {
	term := l.replica.term.Load()
	first, last := l.replica.deltas.Range()
	switch {
	case l.budget == nil || last == 0:
		return
	case term == 0:
		l.gossiped = 0
		return
	case l.gossiped == 0:
		l.gossiped, l.late = last-1, true
	}
	for _, d := range l.replica.deltas.from(max(first, l.gossiped+1)) {
		signed := d.signed(l.replica.opts.ClusterID, l.replica.opts.NodeID, term, l.replica.opts.Sign)
		l.replica.deltas.sign(signed)
		l.replica.metrics.signed.Inc()
		l.gossiped, l.head = d.Version, signed.head()
		if !l.gossipDelta(signed) {
			l.late = true
		}
	}
	if l.late {
		l.announce.at(l.announced.Add(headEvery))
	} else {
		l.announce.at(time.Now().Add(repeatAfter))
	}
}

// gossipDelta gossips a complete delta, if it is small enough and not too many were sent.
func (l *leader) gossipDelta(d *Delta) bool {
	if len(d.Command) > l.replica.opts.Gossip.MaxBroadcast() {
		return false
	}
	key, b := d.key(), d.Encode()
	size := len(key) + len(b)
	if size > l.replica.opts.Gossip.MaxBroadcast() || !l.budget.AllowN(time.Now(), size) || l.replica.opts.Gossip.Broadcast(key, b) != nil {
		return false
	}
	l.replica.metrics.gossiped.WithLabelValues("delta").Inc()
	return true
}

// announceHead announces the newest version, and repeats that once.
func (l *leader) announceHead() {
	l.announce.fired()
	if l.gossiped == 0 || l.head == nil { // the log can be reset before the first head was signed
		return
	}
	l.announced = time.Now()
	if err := l.replica.opts.Gossip.Broadcast(l.head.key(), l.head.Encode()); err != nil {
		l.replica.logger.Warn("cannot announce the catalog version", "err", err)
	} else {
		l.replica.metrics.gossiped.WithLabelValues("head").Inc()
	}
	if l.late {
		l.late = false
		l.announce.at(l.announced.Add(repeatAfter))
	}
}

// key returns the delta's broadcast key, which is short because every copy of the message includes it. All heads share one key,
// so that a newer head replaces an older head in the queue.
func (d *Delta) key() string {
	if d.Command == nil {
		return "h"
	}
	return "d" + strconv.FormatUint(d.Version, 36)
}

// alarm is a timer that fires at the earliest requested time. The zero value is not set.
type alarm struct {
	timer *time.Timer
	due   time.Time // zero: not set
}

// C returns the channel of the timer. [alarm.fired] must be called after a receive.
func (a *alarm) C() <-chan time.Time {
	if a.timer == nil {
		return nil
	}
	return a.timer.C
}

func (a *alarm) set() bool { return !a.due.IsZero() }

func (a *alarm) at(t time.Time) {
	if a.set() && !t.Before(a.due) {
		return
	}
	a.due = t
	if a.timer == nil {
		a.timer = time.NewTimer(time.Until(t))
		return
	}
	a.timer.Reset(time.Until(t))
}

func (a *alarm) fired() { a.due = time.Time{} }

func (a *alarm) stop() {
	if a.timer != nil {
		a.timer.Stop()
	}
	a.due = time.Time{}
}
