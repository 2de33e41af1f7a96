package ingest

import (
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/tallygate/tallygate/analytics/spool"
	"github.com/tallygate/tallygate/analytics/status"
)

// Messages can be missing at three places of a stream. At the beginning, the stream starts after the reader's position. In the
// middle, a message has a higher sequence than expected. At the end, there is no trace in the stream, so the node that owns the
// stream lists the lost ranges as cuts in the stream's history.

// Gap is a range of a stream that was skipped because its messages no longer exist.
type Gap struct {
	Node string `json:"node"`
	// Incarnation is the incarnation of the first message after the gap. Only this incarnation's position moves past the gap; the
	// positions of earlier incarnations stay where they are. If it is empty, the gap may be in any incarnation.
	Incarnation string `json:"incarnation,omitempty"`
	// From is the first sequence and To the one after the last.
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
}

// skipBeginning reports and counts the messages that the store lacks, and that precede the stream's first remaining message.
func (r *Reader) skipBeginning(history spool.History, first uint64, start startPosition) error {
	segment := segmentAt(history.Segments, start.next)
	from := start.next - start.missing

	skipped := min(from, segment.First)
	if len(r.offsets) == 0 {
		skipped = 1
	}
	if err := r.reportGap(incarnationOf(segment), skipped, start.next); err != nil {
		return err
	}

	// A reader that is new to the stream counts only messages that damage has destroyed, not messages that the spool deleted on purpose.
	isNew := start.missing == 0 && lastStored(history.Segments, r.offsets) < 0
	if isNew && start.next == first {
		from = max(history.Deleted, newest(r.offsets, first)) + 1
	}
	r.countLost(from, start.next)
	return nil
}

// countCuts counts the messages that the stream has lost at its end before the store got them.
func (r *Reader) countCuts(cuts []spool.Cut, start startPosition) {
	for _, cut := range cuts {
		passed := start.next-start.missing > cut.Next
		if passed {
			continue
		}

		stored := r.offsets[incarnationOf(status.Segment{Incarnation: cut.Incarnation})]
		lost := Gap{Incarnation: cut.Incarnation, From: max(cut.From, stored+1), To: cut.To}
		r.count(lost, lost.From)
	}
}

// countLost counts a range of messages that the stream no longer has.
func (r *Reader) countLost(from, to uint64) {
	r.count(Gap{From: from, To: to}, max(from, r.deleted+1))
}

// count counts and logs missing messages, unless an earlier session has done so. Messages from the sequence destroyedFrom on count
// as destroyed, because the spool didn't delete them on purpose.
func (r *Reader) count(lost Gap, destroyedFrom uint64) {
	if lost.From >= lost.To || r.counted[lost] {
		return
	}
	r.counted[lost] = true

	n := lost.To - lost.From
	r.opts.Metrics.lost.Add(float64(n))
	r.update(func(s *status.Stream) {
		s.Lost += int64(n)
		if destroyedFrom < lost.To {
			s.Destroyed += int64(lost.To - destroyedFrom)
			s.DestroyedAt = time.Now()
		}
	})
	r.log.Error("events are missing from a node's stream; they are lost unless another analytics node has them", "sequence", lost.From, "messages", n)
}

// reportGap passes the skipped messages in [from, to) to [Options.Gap], except for messages that are already stored. Another node
// may still have them. incarnation belongs to the first message after the gap.
func (r *Reader) reportGap(incarnation [16]byte, from, to uint64) error {
	g := Gap{Node: r.opts.Node, From: max(from, r.offsets[incarnation]+1), To: to}
	if incarnation != [16]byte{} {
		g.Incarnation = uuid.UUID(incarnation).String()
	}
	if r.opts.Gap == nil || g.From >= g.To {
		return nil
	}
	if err := r.opts.Gap(g); err != nil {
		return fmt.Errorf("record what is missing: %w", err)
	}
	return nil
}
