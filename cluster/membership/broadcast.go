package membership

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/memberlist"

	"github.com/tallygate/tallygate/cluster/lib/loop"
)

// Errors of broadcasts.
var (
	// ErrTooLarge is returned for a broadcast that doesn't fit into a packet.
	ErrTooLarge = errors.New("broadcast is too large")
	// ErrKind is returned for a kind that is zero or reserved.
	ErrKind = errors.New("broadcast has a reserved kind")

	errMessage = errors.New("invalid broadcast")
)

const (
	// KindReserved is the first of the kinds that are reserved for this package.
	KindReserved byte = 0xf0

	kindObservation = KindReserved

	// packetBytes is the packet size in memberlist's configuration. memberlist adds a checksum of
	// five bytes that it doesn't count, so packets have at most 1,400 bytes, which its
	// documentation calls safe. With the headers of IPv6 and UDP, they fit through tunnels with
	// an MTU of 1,448.
	packetBytes = 1400 - 5

	maxQueued     = 4096    // broadcasts waiting to be sent
	maxInbox      = 8192    // received broadcasts waiting for their handler
	maxInboxBytes = 8 << 20 // their size
	retransmit    = 4       // × ceil(log10(nodes + 1)): transmissions of each broadcast
	maxKeyBytes   = 255     // of a broadcast's key
)

// Message is a received broadcast.
type Message struct {
	Kind    byte
	Key     string // what the sender gave to [Membership.Broadcast]
	Payload []byte // may be modified by the receiver
}

func (msg Message) size() int { return len(msg.Key) + len(msg.Payload) }

// encode returns the kind, the length of the key, the key, and the payload.
func (msg Message) encode() []byte {
	b := append(make([]byte, 0, 2+msg.size()), msg.Kind, byte(len(msg.Key)))
	return append(append(b, msg.Key...), msg.Payload...)
}

// decodeMessage copies the data, because memberlist reuses the buffer.
func decodeMessage(b []byte) (Message, error) {
	if len(b) < 2 || b[0] == 0 || len(b) < 2+int(b[1]) {
		return Message{}, errMessage
	}
	end := 2 + int(b[1])
	return Message{b[0], string(b[2:end]), append([]byte(nil), b[end:]...)}, nil
}

// outbox holds broadcasts until they have been sent often enough.
type outbox struct {
	queue memberlist.TransmitLimitedQueue
	limit int // maximum size of key and payload

	mu      sync.Mutex // held while making room and queueing
	dropped atomic.Uint64
}

func newOutbox(label string, nodes func() int) *outbox {
	const (
		compound   = 2 + 2 // memberlist's header of several messages, and its length of each
		encryption = 29    // version, nonce, tag
		header     = 1 + 2 // memberlist's type of user messages; our kind and length of the key
		labelled   = 1 + 1 // type and length of the label
	)
	return &outbox{
		queue: memberlist.TransmitLimitedQueue{NumNodes: nodes, RetransmitMult: retransmit},
		limit: packetBytes - compound - encryption - header - labelled - len(label),
	}
}

func (o *outbox) send(msg Message) error {
	if len(msg.Key) > maxKeyBytes || msg.size() > o.limit {
		return fmt.Errorf("%w: key and payload have %d bytes, but the limit is %d", ErrTooLarge, msg.size(), o.limit)
	}
	b := msg.encode()

	o.mu.Lock()
	defer o.mu.Unlock()

	n := o.queue.NumQueued()
	if n >= maxQueued {
		// Drop those that were sent most often, because other nodes already have them.
		o.queue.Prune(maxQueued - 1)
		o.dropped.Add(uint64(n - maxQueued + 1))
	}

	if msg.Key == "" {
		o.queue.QueueBroadcast(singleBroadcast(b))
	} else {
		o.queue.QueueBroadcast(replacingBroadcast{string([]byte{msg.Kind}) + msg.Key, b})
	}
	return nil
}

// singleBroadcast is a broadcast that doesn't replace others.
type singleBroadcast []byte

func (singleBroadcast) Invalidates(memberlist.Broadcast) bool { return false }
func (u singleBroadcast) Message() []byte                     { return u }
func (singleBroadcast) Finished()                             {}
func (singleBroadcast) UniqueBroadcast()                      {}

// replacingBroadcast is a broadcast that replaces the previous one with the same name.
type replacingBroadcast struct {
	name    string
	message []byte
}

func (k replacingBroadcast) Invalidates(other memberlist.Broadcast) bool {
	o, ok := other.(replacingBroadcast)
	return ok && o.name == k.name
}
func (k replacingBroadcast) Message() []byte { return k.message }
func (replacingBroadcast) Finished()         {}
func (k replacingBroadcast) Name() string    { return k.name }

// MaxBroadcast returns the maximum total size of a broadcast's key (at most 255 bytes) and payload.
func (m *Membership) MaxBroadcast() int { return m.outbox.limit }

// Broadcast sends a message to some members, whose handlers may forward it. With a key, it replaces
// a queued message of the same kind and key. If the queue is full, the message that was sent most
// often is dropped and counted. payload is copied. Errors: [ErrTooLarge], [ErrKind].
func (m *Membership) Broadcast(kind byte, key string, payload []byte) error {
	if kind == 0 || kind >= KindReserved {
		return fmt.Errorf("%w: %d", ErrKind, kind)
	}
	return m.outbox.send(Message{kind, key, payload})
}

// OnBroadcast sets the function that receives messages of a kind. Call it before Join. Messages
// wait in a bounded queue and are delivered one at a time on a separate goroutine. If the
// receivers are too slow, messages are dropped and counted. memberlist delivers queued messages
// in reverse order.
func (m *Membership) OnBroadcast(kind byte, handle func(Message)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.handlers[kind] = handle
}

// received queues a broadcast for its handler.
func (m *Membership) received(b []byte) {
	msg, err := decodeMessage(b)
	switch {
	case err != nil:
		m.metrics.messages.WithLabelValues("unreadable").Inc()
	case msg.Kind == kindObservation:
		o, err := decodeObservation(msg.Payload)
		if err == nil && m.observe(o) {
			m.outbox.send(msg) //nolint:errcheck // it arrived in a packet of the same size
		}
	case m.inbox.put(msg):
		m.metrics.messages.WithLabelValues("taken").Inc()
	default:
		m.metrics.messages.WithLabelValues("dropped").Inc()
	}
}

func (m *Membership) handleMessage(msg Message) {
	m.mu.Lock()
	handle := m.handlers[msg.Kind]
	m.mu.Unlock()
	if handle != nil {
		handle(msg)
	}
}

// mailbox is a queue limited by count and size, between memberlist's goroutines, which must
// never block, and one of ours that runs callbacks. Items that don't fit are rejected; the
// sender counts them.
type mailbox[T any] struct {
	limit, sizeLimit int
	size             func(T) int // nil to limit only the count
	woken            chan struct{}

	mu    sync.Mutex
	items []T
	bytes int
}

func newMailbox[T any](limit, sizeLimit int, size func(T) int) *mailbox[T] {
	return &mailbox[T]{limit: limit, sizeLimit: sizeLimit, size: size, woken: make(chan struct{}, 1)}
}

// put adds an item and reports whether it fit.
func (b *mailbox[T]) put(item T) bool {
	size := 0
	if b.size != nil {
		size = b.size(item)
	}

	b.mu.Lock()
	fits := len(b.items) < b.limit && (b.sizeLimit == 0 || b.bytes+size <= b.sizeLimit)
	if fits {
		b.items = append(b.items, item)
		b.bytes += size
	}
	b.mu.Unlock()

	if fits {
		b.wake()
	}
	return fits
}

func (b *mailbox[T]) wake() {
	loop.Wake(b.woken)
}

// takeAll empties the mailbox.
func (b *mailbox[T]) takeAll() []T {
	b.mu.Lock()
	defer b.mu.Unlock()
	items := b.items
	b.items, b.bytes = nil, 0
	return items
}

// run calls f with each item, in order, until ctx ends.
func (b *mailbox[T]) run(ctx context.Context, f func(T)) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-b.woken:
		}

		for _, item := range b.takeAll() {
			if ctx.Err() != nil {
				return
			}
			f(item)
		}
	}
}
