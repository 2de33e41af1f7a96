package spool

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/tallygate/tallygate/analytics/status"
)

// History is what a stream's metadata records about the stream's messages. It lets a reader detect messages that damage has
// destroyed at either end of the stream, where they leave no visible gap.
type History struct {
	Segments []status.Segment
	// Deleted is the last sequence that the spool has deleted on purpose. Later messages that are
	// missing were lost.
	Deleted uint64
	Cuts    []Cut
}

// Cut is a range of acknowledged messages that the stream has lost at its end. A later incarnation
// uses their sequences again.
type Cut struct {
	Incarnation string `json:"incarnation"`
	// From is the first sequence and To the one after the last.
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
	// Next is the sequence at which the stream continues.
	Next uint64 `json:"next"`
}

// The other keys in the stream's metadata. 0.3.0 and older didn't write them.
const (
	deletedKey = "tallygate-deleted"
	cutsKey    = "tallygate-cuts"
)

// maxCuts keeps the metadata below the server's limit, together with maxSegments.
const maxCuts = 100

// ReadHistory reads the metadata of a stream, given the sequence of its first message. It returns an error if another program
// created the stream.
func ReadHistory(metadata map[string]string, first uint64) (History, error) {
	segments, err := Segments(metadata)
	if err != nil {
		return History{}, err
	}
	h := History{Segments: segments, Deleted: max(first, 1) - 1}

	if text, ok := metadata[deletedKey]; ok {
		if h.Deleted, err = strconv.ParseUint(text, 10, 64); err != nil {
			return History{}, fmt.Errorf("stream metadata: invalid sequence %q", text)
		}
	}
	if text, ok := metadata[cutsKey]; ok {
		if err := json.Unmarshal([]byte(text), &h.Cuts); err != nil {
			return History{}, fmt.Errorf("stream metadata: invalid cuts: %w", err)
		}
	}
	return h, nil
}

func (h History) metadata() map[string]string {
	metadata := map[string]string{segmentsKey: formatSegments(h.Segments), deletedKey: strconv.FormatUint(h.Deleted, 10)}
	if len(h.Cuts) > 0 {
		text, _ := json.Marshal(h.Cuts) // encoding strings and numbers can't fail
		metadata[cutsKey] = string(text)
	}
	return metadata
}

// cutsAfter returns the ranges of acknowledged messages that are missing from the end of a stream. The arguments are the stream's
// last sequence, and the last sequence that was acknowledged.
func (h History) cutsAfter(last, acknowledged uint64) (cuts []Cut) {
	for i, seg := range h.Segments {
		cut := Cut{Incarnation: seg.Incarnation, From: max(seg.First, last+1, h.Deleted+1), To: acknowledged + 1, Next: last + 1}
		if i+1 < len(h.Segments) {
			cut.To = min(cut.To, h.Segments[i+1].First)
		}
		if cut.From < cut.To {
			cuts = append(cuts, cut)
		}
	}
	return cuts
}

// begin returns the history with a new incarnation after the stream's last message.
func (h History) begin(state jetstream.StreamState, incarnation string) History {
	next := History{
		Segments: advance(slices.Clone(h.Segments), state, incarnation),
		Deleted:  min(h.Deleted, max(state.FirstSeq, 1)-1),
	}

	for _, cut := range h.Cuts[max(0, len(h.Cuts)-maxCuts):] {
		cut.Next = min(cut.Next, state.LastSeq+1)
		if cut.Next > next.Deleted {
			next.Cuts = append(next.Cuts, cut)
		}
	}
	return next
}
