package spool

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/durable"
)

// A reader is an analytics node. [Spool.AddReader] and [Spool.RemoveReader] maintain the list of readers. Each reader reports its
// position by a message on a subject that only that reader may use.

// Durable JetStream consumers can't replace this bookkeeping. The position that counts is the one in the reader's database. It
// goes back when the database is restored or replaced by a copy, but the start of a durable consumer can't be changed. If the
// stream has lost its tail, its consumers would wait for sequences that don't exist yet. And a stream that deletes what all
// consumers have (interest retention) couldn't give these messages to a restored reader again.

// reader is the state of a known reader. It is saved in a file.
type reader struct {
	Stored   uint64    `json:"taken"`
	Reported time.Time `json:"told"`
	Dropped  uint64    `json:"dropped"`

	Retention time.Duration `json:"retention,omitempty"` // see [Position]
	InForce   time.Duration `json:"in_force,omitempty"`
}

// Position is what a reader reports: it has stored everything up to a sequence.
type Position struct {
	// Incarnation is the newest incarnation that the reader knows. If the stream has a newer incarnation, the position may refer
	// to messages that no longer exist.
	Incarnation string `json:"incarnation"`
	Sequence    uint64 `json:"sequence"`
	// Retention is how long the reader keeps events, or [Forever].
	Retention time.Duration `json:"retention,omitempty"`
	// InForce is the retention that applies at present. It is longer than Retention while a shorter setting is pending.
	InForce time.Duration `json:"in_force,omitempty"`
}

// Forever is the retention of a reader that deletes no events.
const Forever time.Duration = math.MaxInt64

// ErrStale is returned for a position that was reported for an old incarnation. The reader then
// inspects the stream again.
var ErrStale = errors.New("the spool was recreated")

// PositionSubject is the subject on which a reader reports its position in a node's stream.
func PositionSubject(node, reader string) string { return "taken." + node + "." + reader }

// The responses to a position.
const (
	positionOK    = "ok"
	positionStale = "stale"
)

// ReportPosition sends a reader's position to the owner of a stream and waits for the response. It
// returns [ErrStale], or an error of the connection.
func ReportPosition(conn *nats.Conn, node, reader string, p Position, timeout time.Duration) error {
	payload, err := json.Marshal(p)
	if err != nil {
		return err
	}
	answer, err := conn.Request(PositionSubject(node, reader), payload, timeout)
	if err != nil {
		return fmt.Errorf("report position: %w", err)
	}
	if string(answer.Data) == positionStale {
		return ErrStale
	}
	return nil
}

// receivePositions receives positions from readers during the session.
func (s *Spool) receivePositions(run *session) error {
	prefix := PositionSubject(s.opts.Node, "")
	_, err := run.conn.Subscribe(prefix+"*", func(m *nats.Msg) {
		var p Position
		reader := strings.TrimPrefix(m.Subject, prefix)
		if err := json.Unmarshal(m.Data, &p); err != nil || !validNode(reader) {
			s.log.Warn("invalid read position", "consumer", reader, "err", err)
			return
		}
		answer := positionOK
		if p.Incarnation != run.incarnation {
			answer = positionStale
		} else {
			s.SetPosition(reader, p.Sequence)
			s.setRetention(reader, p)
		}
		if err := m.Respond([]byte(answer)); err != nil && !errors.Is(err, nats.ErrMsgNoReply) {
			s.log.Debug("cannot confirm a read position", "consumer", reader, "err", err)
		}
	})
	if err != nil {
		return fmt.Errorf("take positions: %w", err)
	}
	return run.conn.Flush()
}

// AddReader adds an analytics node. Until [Spool.RemoveReader] is called, even after a restart, the
// stream keeps the messages that this node hasn't stored, within the limits.
func (s *Spool) AddReader(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.forgotten, id)
	if s.readers[id] == nil {
		s.readers[id] = &reader{}
		s.unsaved = true
	}
}

// RemoveReader removes a node from the readers, because it left, was removed or has no analytics.
// Later positions from it are ignored.
func (s *Spool) RemoveReader(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgotten[id] = true
	if s.readers[id] != nil {
		delete(s.readers, id)
		s.unsaved = true
	}
}

// SetPosition records that a reader has stored everything up to the sequence, in the current
// incarnations of the stream. An unknown reader is added.
func (s *Spool) SetPosition(id string, sequence uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.forgotten[id] {
		return
	}
	r := s.readers[id]
	if r == nil {
		r = &reader{}
		s.readers[id] = r
	}
	r.Stored, r.Reported = sequence, time.Now()
	s.unsaved = true
}

// slowest returns the sequence up to which all known readers have stored the messages. The second result is false if there are no
// readers. The caller holds mu.
func (s *Spool) slowest() (sequence uint64, known bool) {
	for _, r := range s.readers {
		if !known || r.Stored < sequence {
			sequence, known = r.Stored, true
		}
	}
	return sequence, known
}

func (s *Spool) fastest() (sequence uint64) {
	for _, r := range s.readers {
		sequence = max(sequence, r.Stored)
	}
	return sequence
}

// pendingAfter returns the number of messages in the stream after a sequence. The caller holds mu.
func (s *Spool) pendingAfter(stored uint64) uint64 {
	last := max(s.last.Load(), s.state.LastSeq)
	stored = max(stored, max(s.state.FirstSeq, 1)-1)
	if last <= stored {
		return 0
	}
	return last - stored
}

// Pending returns the number of messages that the slowest known reader hasn't stored, or of all
// messages if there are no readers.
func (s *Spool) Pending() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	stored, _ := s.slowest()
	return s.pendingAfter(stored)
}

// Unshipped returns the number of messages that no reader has stored. They would be lost with this
// disk.
func (s *Spool) Unshipped() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.pendingAfter(s.fastest())
}

// Unopened reports whether the spool may have messages of an earlier run, but couldn't be opened. Its counts are zero until it
// has been opened.
func (s *Spool) Unopened() bool {
	if s.opened.Load() {
		return false
	}
	_, err := os.Stat(s.storeDir())
	return !errors.Is(err, fs.ErrNotExist)
}

// Status returns the current state from memory.
func (s *Spool) Status() status.Spool {
	st := status.Spool{Stream: s.stream, Pending: s.Pending(), Unshipped: s.Unshipped()}
	if err := s.Writable(); err != nil {
		st.Error = err.Error()
	}
	if run := s.running.Load(); run != nil {
		st.Incarnation = run.incarnation
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	st.Messages, st.Bytes, st.First = s.state.Msgs, s.state.Bytes, s.state.FirstSeq
	st.Last = max(s.last.Load(), s.state.LastSeq)
	st.Messages += st.Last - s.state.LastSeq // published since the stream was last checked
	if st.Unshipped > 0 {
		st.Oldest = s.oldest
	}
	for id, r := range s.readers {
		st.Readers = append(st.Readers, status.SpoolReader{Node: id, Stored: r.Stored, Behind: s.pendingAfter(r.Stored), Reported: r.Reported, Dropped: r.Dropped})
	}
	slices.SortFunc(st.Readers, func(a, b status.SpoolReader) int { return strings.Compare(a.Node, b.Node) })
	return st
}

// clampReaders lowers positions to the end of a stream that has lost its tail. New messages will reuse the lost sequences, and
// must not count as already stored. The caller holds mu.
func (s *Spool) clampReaders(last uint64) {
	for _, r := range s.readers {
		if r.Stored > last {
			r.Stored = last
			s.unsaved = true
		}
	}
}

// saveInterval is how often positions are saved. An outdated position is harmless: messages are only kept longer.
const saveInterval = 5 * time.Second

const (
	readersFile         = "readers.json"
	externalReadersFile = "readers-external.json"
)

// readersPath returns the path of the file with the readers' positions. External servers get a separate file, because positions
// in their stream don't apply to the embedded server's stream, which may still have unread messages.
func (s *Spool) readersPath() string {
	if s.opts.URL != "" {
		return filepath.Join(s.opts.Dir, externalReadersFile)
	}
	return filepath.Join(s.opts.Dir, readersFile)
}

// loadReaders loads the readers known before the last stop, so that messages are kept for those
// that are down.
func (s *Spool) loadReaders() {
	readers := map[string]*reader{}
	if err := durable.ReadJSON(s.readersPath(), &readers); err != nil {
		s.log.Error("cannot read the positions of analytics nodes; keeping all events until they report them again", "err", err)
		return
	}
	for id, r := range readers {
		if r != nil && validNode(id) {
			s.readers[id] = r
		}
	}
}

// saveReaders writes the readers to their file, if they have changed.
func (s *Spool) saveReaders() {
	s.mu.Lock()
	if !s.unsaved {
		s.mu.Unlock()
		return
	}
	s.unsaved, s.saved = false, time.Now()
	text, err := json.Marshal(s.readers)
	s.mu.Unlock()
	if err == nil {
		err = durable.Replace(s.readersPath(), text, true)
	}
	if err != nil {
		s.log.Warn("cannot save the positions of analytics nodes", "err", err)
		s.mu.Lock()
		s.unsaved = true
		s.mu.Unlock()
	}
}
