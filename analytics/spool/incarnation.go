package spool

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/tallygate/tallygate/analytics/status"
	"github.com/tallygate/tallygate/cluster/lib/slicesx"
)

// segmentsKey is the key in the stream's metadata. The value is a list of "incarnation:first" in
// ascending order.
const segmentsKey = "tallygate-segments"

// maxSegments keeps the metadata below the server's limit of 128 KiB. Only incarnations with
// messages in the stream need a segment.
const maxSegments = 2000

func formatSegments(segments []status.Segment) string {
	return slicesx.Join(segments, ",", func(seg status.Segment) string { return fmt.Sprintf("%s:%d", seg.Incarnation, seg.First) })
}

// Segments reads the segments of a stream from its metadata. It returns an error if another program
// created the stream.
func Segments(metadata map[string]string) ([]status.Segment, error) {
	var segments []status.Segment
	for entry := range strings.SplitSeq(metadata[segmentsKey], ",") {
		incarnation, first, _ := strings.Cut(entry, ":")
		n, err := strconv.ParseUint(first, 10, 64)
		if err != nil || uuid.Validate(incarnation) != nil || n == 0 {
			return nil, fmt.Errorf("stream metadata: invalid segment %q", entry)
		}
		if k := len(segments); k > 0 && segments[k-1].First >= n {
			return nil, fmt.Errorf("stream metadata: segment %q out of order", entry)
		}
		segments = append(segments, status.Segment{Incarnation: incarnation, First: n})
	}
	return segments, nil
}

// advance adds an incarnation that begins after the stream's last message. It drops segments
// without messages.
func advance(segments []status.Segment, state jetstream.StreamState, incarnation string) []status.Segment {
	next := status.Segment{Incarnation: incarnation, First: state.LastSeq + 1}
	for len(segments) > 0 && segments[len(segments)-1].First >= next.First {
		segments = segments[:len(segments)-1]
	}
	segments = append(segments, next)
	for len(segments) > 1 && (segments[1].First <= state.FirstSeq || len(segments) > maxSegments) {
		segments = segments[1:]
	}
	return segments
}
