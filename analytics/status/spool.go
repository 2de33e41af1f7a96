package status

import "time"

// Spool is the state of the spool, at most a second old.
type Spool struct {
	Stream      string `json:"stream"`
	Incarnation string `json:"incarnation"`
	Error       string `json:"error,omitempty"` // why it can't be written to now
	Messages    uint64 `json:"messages"`
	Bytes       uint64 `json:"bytes"`
	First, Last uint64 `json:"-"`         // sequences
	Pending     uint64 `json:"pending"`   // messages that the slowest known reader hasn't stored
	Unshipped   uint64 `json:"unshipped"` // messages that no analytics node has stored: lost with this disk
	// Oldest is the time of the oldest unshipped message, or zero.
	Oldest  time.Time     `json:"oldest_unshipped,omitzero"`
	Readers []SpoolReader `json:"readers,omitempty"` // by node
}

// SpoolReader is how far an analytics node has read this node's stream.
type SpoolReader struct {
	Node     string    `json:"node"`
	Stored   uint64    `json:"taken"`           // it has stored everything up to this sequence
	Behind   uint64    `json:"behind"`          // messages that it lacks
	Reported time.Time `json:"told,omitzero"`   // when it last reported its position
	Dropped  uint64    `json:"dropped_untaken"` // messages deleted from the full stream before it stored them
}

// Segment is the range of a stream's sequences that belongs to one incarnation: from First to the
// next segment's First - 1.
//
// A reader stores one sequence for each incarnation. It lacks the messages of each segment that
// come after that sequence. If the end of the stream was lost after a reader had read it, the new
// messages with the same sequences are in a segment of another incarnation.
type Segment struct {
	Incarnation string // a random UUID
	First       uint64
}
